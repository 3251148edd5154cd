//! The paths that changes take from the write buffer to the disk.

use super::{Config, FjallDatabase, PartitionStore};
use crate::gaps::ScanSource;
use crate::{Change, Error, RESERVED_KEY, Read, Store, SyncNeed};
use std::{
    fs,
    ops::Bound::{Excluded, Included, Unbounded},
    os::unix::fs::MetadataExt,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tempfile::TempDir;

/// With these limits, buffers of 10 KiB or more are written as tables instead of to the journal.
const CONFIG: Config = Config { cache_bytes: 1 << 20, memtables_bytes: 960 << 10 };

fn open(directory: &TempDir) -> Arc<dyn Store> {
    FjallDatabase::open(directory.path(), CONFIG).unwrap().partition("partition").unwrap()
}

/// An insertion of 16 KiB that cannot be compressed.
fn large_insert(key: u8) -> Change {
    let next = |word: &u64| Some(word.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1));
    let words = std::iter::successors(Some(u64::from(key)), next);
    (vec![key], Some(words.map(|word| (word >> 56) as u8).take(16 << 10).collect()))
}

fn removal(key: u8) -> Change {
    (vec![key], None)
}

fn keys(store: &dyn Store) -> Vec<u8> {
    store.snapshot().range(Unbounded, Unbounded, false).flat_map(|pair| pair.unwrap().0).collect()
}

fn bytes_on_disk(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.map(|entry| bytes_on_disk(&entry.unwrap().path())).sum(),
        Err(_) => fs::metadata(path).map_or(0, |file| file.blocks() * 512),
    }
}

fn any_file_has(path: &Path, part: &[u8]) -> bool {
    match fs::read_dir(path) {
        Ok(mut entries) => entries.any(|entry| any_file_has(&entry.unwrap().path(), part)),
        Err(_) => {
            // A journal is sparse beyond this, and has 64 MiB.
            let mut bytes = Vec::new();
            if let Ok(file) = fs::File::open(path) {
                std::io::Read::read_to_end(&mut std::io::Read::take(file, 1 << 20), &mut bytes)
                    .unwrap();
            }
            bytes.windows(part.len()).any(|at| at == part)
        }
    }
}

#[test]
fn a_requested_sweep_and_a_new_journal_leave_no_removed_value() {
    let directory = TempDir::new().unwrap();
    let database = FjallDatabase::open(directory.path(), CONFIG).unwrap();
    let (store, other) = (database.partition("a").unwrap(), database.partition("b").unwrap());
    let in_table = large_insert(1).1.unwrap();
    let in_journal = large_insert(2).1.unwrap()[..100].to_vec();
    for (key, value) in [(1, in_table.clone()), (2, in_journal.clone()), (3, vec![3])] {
        store.write(vec![(vec![key], Some(value))]).unwrap();
        store.sync().unwrap();
    }
    other.write(vec![(vec![4], Some(vec![4]))]).unwrap();
    other.sync().unwrap();
    store.write(vec![removal(1), removal(2)]).unwrap();
    let found =
        || [&in_table, &in_journal].map(|value| any_file_has(directory.path(), &value[40..60]));
    assert_eq!(found(), [true, true]);

    store.request_sweep().unwrap();
    super::compaction_tests::wait_until(|| {
        store.sweep(u64::MAX).unwrap();
        !store.is_sweeping()
    });
    database.replace_journal().unwrap();
    drop((store, other, database));
    assert!(bytes_on_disk(directory.path()) < 4 << 20);
    let database = FjallDatabase::open(directory.path(), CONFIG).unwrap();
    assert_eq!(["a", "b"].map(|name| keys(&*database.partition(name).unwrap())), [[3], [4]]);
    assert_eq!(found(), [false, false]);
}

#[test]
fn a_new_journal_leaves_no_padding_while_a_snapshot_is_open() {
    let directory = TempDir::new().unwrap();
    let database = FjallDatabase::open(directory.path(), CONFIG).unwrap();
    let store = database.partition("a").unwrap();
    store.write(vec![(vec![1], Some(vec![1]))]).unwrap();
    store.sync().unwrap();
    let _snapshot = store.snapshot();
    database.replace_journal().unwrap();
    assert!(bytes_on_disk(directory.path()) < 1 << 20);
}

#[test]
fn values_that_are_removed_before_a_sync_reach_no_file() {
    let directory = TempDir::new().unwrap();
    let store = open(&directory);
    store.write(vec![large_insert(0)]).unwrap();
    let first = store.snapshot();
    for key in 1..=200 {
        store.write(vec![large_insert(key), removal(key - 1)]).unwrap();
        assert_eq!(store.sync_need(), SyncNeed::None);
    }
    store.sync().unwrap();
    assert!(bytes_on_disk(directory.path()) < 256 << 10);
    assert_eq!(keys(&*store), [200]);
    let seen: Vec<_> = first.range(Unbounded, Unbounded, true).map(Result::unwrap).collect();
    assert_eq!(seen, [(vec![0], large_insert(0).1.unwrap())]);
}

#[test]
fn a_snapshot_of_a_new_database_does_not_hide_later_snapshots_from_garbage_collection() {
    let directory = TempDir::new().unwrap();
    let store = open(&directory);
    let empty = store.snapshot();
    // The engine visits its snapshots in the order of their hashes, so the test tries many.
    for key in 1..=40 {
        store.write(vec![large_insert(key), removal(key - 1)]).unwrap();
        store.sync().unwrap();
        let held = store.snapshot();
        let mut later = Vec::new();
        for _ in 0..4 {
            store.write(vec![large_insert(255), removal(key)]).unwrap();
            store.sync().unwrap();
            later.push(store.snapshot());
        }
        assert_eq!(held.get(&[key]).unwrap(), large_insert(key).1);
    }
    assert_eq!(empty.range(Unbounded, Unbounded, false).count(), 0);
}

#[test]
fn a_full_buffer_requests_a_sync_and_later_forces_one() {
    let directory = TempDir::new().unwrap();
    let store = open(&directory);
    store.write((0..90).map(large_insert).collect()).unwrap();
    assert_eq!(store.sync_need(), SyncNeed::Due);
    store.write((90..110).map(large_insert).collect()).unwrap();
    assert_eq!((store.sync_need(), store.size()), (SyncNeed::Overdue, 0));
    store.write((110..130).map(large_insert).collect()).unwrap();
    assert!(store.sync_need() == SyncNeed::None && store.size() > 2 << 20);
}

#[test]
fn a_compaction_reclaims_the_space_of_removed_values() {
    let directory = TempDir::new().unwrap();
    let store = open(&directory);
    store.write((0..64).map(large_insert).collect()).unwrap();
    store.sync().unwrap();
    store.write((1..64).map(removal).collect()).unwrap();
    store.compact().unwrap();
    assert!(bytes_on_disk(directory.path()) < 256 << 10);
    drop(store);
    assert_eq!(keys(&*open(&directory)), [0]);
}

#[test]
fn the_journal_does_not_bring_back_a_key_that_a_table_has_removed() {
    let directory = TempDir::new().unwrap();
    let store = open(&directory);
    for batch in
        [vec![(vec![1], Some(vec![1]))], vec![removal(1), large_insert(2)], vec![removal(2)]]
    {
        store.write(batch).unwrap();
        store.sync().unwrap();
    }
    store.compact().unwrap();
    drop(store);
    let store = open(&directory);
    assert_eq!(keys(&*store), []);
    assert_eq!(store.snapshot().get(RESERVED_KEY).unwrap(), None);
    store.write(vec![(RESERVED_KEY.to_vec(), None)]).expect_err("the key is reserved");
}

#[test]
fn a_concurrent_sync_hides_no_batch_and_no_removal() {
    let directory = TempDir::new().unwrap();
    let store = open(&directory);
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for key in 1..=200 {
                let added =
                    if key % 2 == 0 { large_insert(key) } else { (vec![key], Some(vec![])) };
                store.write(vec![added, removal(key - 1)]).unwrap();
                assert_eq!(keys(&*store), [key]);
            }
        });
        while !writer.is_finished() {
            store.sync().unwrap();
        }
    });
    drop(store);
    assert_eq!(keys(&*open(&directory)), [200]);
}

#[test]
fn a_store_is_read_only_after_a_failed_sync() {
    let directory = TempDir::new().unwrap();
    let store = open(&directory);
    store.write(vec![(vec![1], Some(vec![]))]).unwrap();
    store.sync().unwrap();
    store.write(vec![large_insert(1)]).unwrap();
    let tables = directory.path().join("keyspaces/1/tables");
    fs::remove_dir(&tables).unwrap();
    store.sync().expect_err("no table can be created");
    fs::create_dir(&tables).unwrap();
    store.sync().expect_err("a failed sync is not repeated");
    store
        .write(vec![large_insert(2)])
        .expect_err("a write is rejected, because it could never be synced");
    assert_eq!(keys(&*store), [1]);
}

#[test]
fn skipping_tombstones_hides_no_key_from_an_earlier_or_a_later_view() {
    let key = |number: u16| number.to_be_bytes().to_vec();
    let first = |view: &dyn Read| {
        view.range(Unbounded, Excluded(&[255]), false).next().map(|pair| pair.unwrap().0)
    };
    let directory = TempDir::new().unwrap();
    let store = open(&directory);
    store.write((0..=3000).map(|number| (key(number), Some(vec![]))).collect()).unwrap();
    store.sync().unwrap();
    let full = store.snapshot();
    store.write((0..3000).map(|number| (key(number), None)).collect()).unwrap();
    let emptied = store.snapshot();
    assert_eq!(first(&*emptied), Some(key(3000)));
    assert_eq!(first(&*full), Some(key(0)));

    store.sync().unwrap();
    store.write(vec![(key(7), Some(vec![]))]).unwrap();
    assert_eq!(first(&*emptied), Some(key(3000)));
    assert_eq!(first(&*store.snapshot()), Some(key(7)));
}

#[test]
fn a_sync_keeps_the_known_gaps() {
    let directory = TempDir::new().unwrap();
    let database = FjallDatabase::open(directory.path(), CONFIG).unwrap();
    let store = PartitionStore::open(database.shared.clone(), "partition").unwrap();
    store.write(vec![(vec![9], Some(vec![]))]).unwrap();
    store.view().add_gap(vec![1]..vec![9], Duration::ZERO);
    store.sync().unwrap();
    assert_eq!(store.view().first_gap(&(vec![0]..vec![255]), false), Some(vec![1]..vec![9]));
}

#[test]
fn a_scan_records_the_stored_tombstones_behind_any_number_of_stored_or_buffered_pairs() {
    for (descending, is_buffered, pairs_read) in
        [(false, false, 11), (true, false, 11), (false, true, 2), (true, true, 2)]
    {
        let key = |number: u16| if descending { !number } else { number }.to_be_bytes().to_vec();
        let directory = TempDir::new().unwrap();
        let database = FjallDatabase::open(directory.path(), CONFIG).unwrap();
        let store = PartitionStore::open(database.shared.clone(), "partition").unwrap();
        for value in [Some(vec![]), None] {
            let changes = (100..50_000).map(|number| (key(number), value.clone()));
            store.write(changes.collect()).unwrap();
            store.sync().unwrap();
        }
        store.write((10..20).map(|number| (key(number), Some(vec![]))).collect()).unwrap();
        if !is_buffered {
            store.sync().unwrap();
        }
        let scan = |limit| {
            let view = store.view();
            let pairs = view.range(Included(&[0]), Excluded(&[255; 3]), descending).take(limit);
            pairs.map(|pair| pair.unwrap().0).collect::<Vec<_>>()
        };
        scan(pairs_read);

        let (first, last) = (key(100), key(49_999));
        let removed = if descending { last..first } else { first..last };
        let gap = store.view().first_gap(&removed, descending).unwrap();
        assert!(gap.contains(&removed.start) && gap.contains(&removed.end), "{gap:?}");
        assert_eq!(scan(usize::MAX), (10..20).map(key).collect::<Vec<_>>());
    }
}

#[test]
fn a_scan_keeps_its_pairs_but_no_later_garbage() {
    let directory = TempDir::new().unwrap();
    let store = open(&directory);
    store.write(vec![large_insert(0), large_insert(1)]).unwrap();
    store.sync().unwrap();
    store.write(vec![removal(0), large_insert(2)]).unwrap();
    let scan = store.scan(Unbounded, Unbounded);
    store.write((3..130).map(large_insert).collect()).unwrap();
    store.sync().unwrap();
    store.write((0..130).map(removal).collect()).unwrap();
    store.compact().unwrap();
    assert!(bytes_on_disk(directory.path()) < 256 << 10);
    store.clear().unwrap();
    let scanned = scan.map(Result::unwrap).map(|(key, value)| (key, Some(value)));
    assert!(scanned.eq([1, 2].map(large_insert)));
}

#[test]
fn a_partition_has_no_files_until_it_syncs_a_change() {
    let directory = TempDir::new().unwrap();
    let store = open(&directory);
    store.write(vec![large_insert(1)]).unwrap();
    let before_clear = store.snapshot();
    store.clear().unwrap();
    store.sync().unwrap();
    store.compact().unwrap();
    assert!(!directory.path().join("keyspaces/1").exists());

    store.write(vec![large_insert(2)]).unwrap();
    store.sync().unwrap();
    assert!(directory.path().join("keyspaces/1").exists());
    assert_eq!(before_clear.get(&[1]).unwrap(), large_insert(1).1);
    assert_eq!(before_clear.get(&[2]).unwrap(), None);
    drop((before_clear, store));
    assert_eq!(keys(&*open(&directory)), [2]);
}

#[test]
fn a_sync_fails_if_the_keyspace_cannot_be_created() {
    let directory = TempDir::new().unwrap();
    let store = open(&directory);
    store.write(vec![large_insert(1)]).unwrap();
    fs::remove_dir_all(directory.path().join("keyspaces")).unwrap();
    store.sync().expect_err("the database has vanished");
    store.write(vec![large_insert(2)]).expect_err("the write could never be synced");
    assert_eq!(keys(&*store), [1]);
}

#[test]
fn a_sync_is_not_begun_without_space_and_succeeds_later() {
    let directory = TempDir::new().unwrap();
    let database = FjallDatabase::open(directory.path(), CONFIG).unwrap();
    let has_space = Arc::new(AtomicBool::new(false));
    let flag = has_space.clone();
    database.set_space_check(Box::new(move |_| flag.load(Ordering::SeqCst)));
    let store = database.partition("partition").unwrap();
    store.sync().expect("nothing is to be written");

    // Enough for a write to sync by itself.
    for key in 1..=200 {
        store.write(vec![large_insert(key)]).unwrap();
    }
    assert!(matches!(store.sync(), Err(Error::NoSpace { bytes }) if bytes >= 200 << 14));
    assert_eq!((store.sync_need(), store.size()), (SyncNeed::Overdue, 0));
    assert_eq!(keys(&*store).len(), 200);

    has_space.store(true, Ordering::SeqCst);
    store.sync().unwrap();
    assert_eq!(store.sync_need(), SyncNeed::None);
    has_space.store(false, Ordering::SeqCst);
    drop((store, database));
    assert_eq!(keys(&*open(&directory)).len(), 200);
}
