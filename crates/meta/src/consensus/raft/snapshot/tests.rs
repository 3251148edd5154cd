//! Snapshot files on a disk of which each use is seen.

use super::*;
use disk::OsDisk;
use std::ops::Bound::Unbounded;
use store::MemoryStore;

/// A file that notes what is done with it.
struct Watched(Arc<dyn File>, Arc<Mutex<Vec<&'static str>>>);

impl Watched {
    fn note(&self, what: &'static str) {
        let mut seen = self.1.lock();
        if seen.last() != Some(&what) {
            seen.push(what);
        }
    }
}

impl File for Watched {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.note("read");
        self.0.read_at(buf, offset)
    }

    fn write_all_at(&self, bufs: &[IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.note("write");
        self.0.write_all_at(bufs, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.note("sync");
        self.0.sync_data()
    }

    fn start_writeback(&self, offset: u64, len: u64) -> io::Result<()> {
        assert_eq!((offset, len), (0, self.len()?));
        self.note("drop from memory");
        self.0.start_writeback(offset, len)
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        self.0.allocate(len)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }

    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }
}

/// A directory with one snapshot, of index 7.
fn with_snapshot() -> (tempfile::TempDir, SnapshotDir, Meta, SnapshotFile) {
    let dir = tempfile::tempdir().unwrap();
    let snapshots = SnapshotDir::open(Arc::new(OsDisk), dir.path().join("p1")).unwrap();
    let leader = openraft::CommittedLeaderId::new(1, 1);
    let last_log_id = Some(openraft::LogId::new(leader, 7));
    let meta = Meta { last_log_id, last_membership: Default::default(), snapshot_id: "7".into() };
    let store = MemoryStore::default();
    store.write((1..100).map(|n| (vec![n], Some(vec![n; 1000]))).collect()).unwrap();
    let file = snapshots.write(Format::Plain, &meta, &*store.snapshot()).unwrap();
    (dir, snapshots, meta, file)
}

#[test]
fn a_snapshot_is_verified_from_the_disk() {
    let (_dir, snapshots, meta, file) = with_snapshot();
    let received = snapshots.receive().unwrap();
    let seen = Arc::default();
    let watched = Watched(received.file.clone(), Arc::clone(&seen));
    let received = SnapshotFile { file: Arc::new(watched), ..received };
    let bytes = std::fs::read(file.path()).unwrap();
    received.file.write_all_at(&[IoSlice::new(&bytes)], 0).unwrap();
    snapshots.keep(received, &meta).unwrap();
    assert_eq!(*seen.lock(), ["write", "sync", "drop from memory", "read"]);
}

#[test]
fn a_snapshot_is_verified_once_unless_it_is_doubted() {
    let (_dir, snapshots, meta, file) = with_snapshot();
    let mut bytes = std::fs::read(file.path()).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(file.path(), bytes).unwrap();
    let (found, newest) = snapshots.newest().unwrap().expect("it is not read");
    assert_eq!(found, meta);
    newest.doubt();
    assert!(snapshots.newest().unwrap().is_none(), "it is damaged");
}

#[test]
fn both_formats_restore_the_same_pairs() {
    let (_dir, snapshots, meta, plain) = with_snapshot();
    let (first, second) = (MemoryStore::default(), MemoryStore::default());
    restore(&plain, &first, Vec::new()).unwrap();
    let compressed = snapshots.write(Format::Compressed, &meta, &*first.snapshot()).unwrap();
    assert!(compressed.file.len().unwrap() < plain.file.len().unwrap() / 10);
    restore(&compressed, &second, Vec::new()).unwrap();
    let view = second.snapshot();
    let pairs = view.range(Unbounded, Unbounded, false).map(Result::unwrap);
    assert!(pairs.eq((1..100).map(|n| (vec![n], vec![n; 1000]))));
    assert_eq!(Format::at_level(state::SMALL_LEVEL - 1), Format::Plain);
}

#[test]
fn a_copy_of_a_damaged_snapshot_allows_no_cut() {
    let (_dir, snapshots, _, file) = with_snapshot();
    file.file.write_all_at(&[IoSlice::new(b"rot")], 5000).unwrap();
    snapshots.copy_newest().expect_err("the copy is verified");
    assert_eq!(snapshots.cut().unwrap(), None);
}
