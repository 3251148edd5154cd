//! Tests of snapshot files, on a disk that records each operation.

use super::*;
use disk::OsDisk;
use kvstore::MemoryStore;
use std::ops::Bound::Unbounded;

/// A file that records the operations on it.
struct RecordingFile {
    file: Arc<dyn File>,
    calls: Arc<Mutex<Vec<&'static str>>>,
}

impl RecordingFile {
    fn note(&self, operation: &'static str) {
        let mut calls = self.calls.lock();
        if calls.last() != Some(&operation) {
            calls.push(operation);
        }
    }
}

impl File for RecordingFile {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.note("read");
        self.file.read_at(buf, offset)
    }

    fn write_all_at(&self, bufs: &[IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.note("write");
        self.file.write_all_at(bufs, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.note("sync");
        self.file.sync_data()
    }

    fn start_writeback(&self, offset: u64, len: u64) -> io::Result<()> {
        assert_eq!((offset, len), (0, 0), "the whole file");
        self.note("drop from memory");
        self.file.start_writeback(offset, len)
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        self.file.allocate(len)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }
}

fn pairs() -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
    (1..100).map(|n| (vec![n], vec![n; 1000]))
}

/// The bytes of a snapshot of [`pairs`] in the format `CAIRNSP1`.
fn plain_snapshot(meta: &Meta) -> Vec<u8> {
    let length = |bytes: &[u8]| (bytes.len() as u32).to_le_bytes();
    let header = postcard::to_vec(meta).unwrap();
    let mut block = Vec::new();
    for part in pairs().flat_map(|(key, value)| [key, value]) {
        block.extend(length(&part));
        block.extend(part);
    }
    let mut bytes = [&b"CAIRNSP1"[..], &length(&header), &header].concat();
    for block in [block, Vec::new()] {
        bytes.extend(length(&block));
        bytes.extend(crc32fast::hash(&block).to_le_bytes());
        bytes.extend(block);
    }
    let hash = blake3::hash(&bytes);
    bytes.extend(hash.as_bytes());
    bytes
}

/// A directory with one snapshot, of index 7.
fn with_snapshot() -> (tempfile::TempDir, SnapshotDir, Meta, SnapshotFile) {
    let dir = tempfile::tempdir().unwrap();
    let snapshots = SnapshotDir::open(Arc::new(OsDisk), dir.path().join("p1")).unwrap();
    let last_log_id = Some(crate::consensus::raft::log_id(1, 1, 7));
    let meta = Meta { last_log_id, last_membership: Default::default() };
    let store = MemoryStore::default();
    store.write(pairs().map(|(key, value)| (key, Some(value))).collect()).unwrap();
    let file = snapshots.write(&meta, store.scan(Unbounded, Unbounded)).unwrap();
    (dir, snapshots, meta, file)
}

#[test]
fn a_snapshot_is_verified_from_the_disk() {
    let (_dir, snapshots, meta, file) = with_snapshot();
    let received = snapshots.receive().unwrap();
    let calls = Arc::default();
    let recording = RecordingFile { file: received.file.clone(), calls: Arc::clone(&calls) };
    let received = SnapshotFile { file: Arc::new(recording), ..received };
    let bytes = std::fs::read(file.path()).unwrap();
    received.file.write_all_at(&[IoSlice::new(&bytes)], 0).unwrap();
    snapshots.verify_and_retain(received, &meta).unwrap();
    assert_eq!(*calls.lock(), ["write", "sync", "drop from memory", "read"]);
}

#[test]
fn a_snapshot_is_verified_once_unless_reverification_is_required() {
    let (_dir, snapshots, meta, file) = with_snapshot();
    let mut bytes = std::fs::read(file.path()).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(file.path(), bytes).unwrap();
    let (newest_meta, newest) = snapshots.newest().unwrap().expect("the file is not read again");
    assert_eq!(newest_meta, meta);
    newest.require_verification();
    assert!(snapshots.newest().unwrap().is_none(), "the snapshot is damaged");
}

#[test]
fn both_formats_restore_the_same_pairs() {
    let (_dir, snapshots, meta, compressed) = with_snapshot();
    let plain = snapshots.receive().unwrap();
    plain.file.write_all_at(&[IoSlice::new(&plain_snapshot(&meta))], 0).unwrap();
    assert!(compressed.file.len().unwrap() < plain.file.len().unwrap() / 10);
    for file in [plain, compressed] {
        let store = MemoryStore::default();
        restore(&file, &store, Vec::new()).unwrap();
        let view = store.snapshot();
        assert!(view.range(Unbounded, Unbounded, false).map(Result::unwrap).eq(pairs()));
    }
}

#[test]
fn a_copy_of_a_damaged_snapshot_allows_no_log_purge() {
    let (_dir, snapshots, _, file) = with_snapshot();
    let middle = file.file.len().unwrap() / 2;
    file.file.write_all_at(&[IoSlice::new(b"rot")], middle).unwrap();
    snapshots.copy_newest().expect_err("the copy is verified");
    assert_eq!(snapshots.purge_limit().unwrap(), None);
}
