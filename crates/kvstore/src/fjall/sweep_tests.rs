//! Sweeps and growing tables in miniature: tables and buffers have about a hundredth of their size.

use super::{Config, FjallDatabase, compaction_tests::wait_until, strategy};
use crate::{Change, Store};
use ::fjall::{AbstractTree, Database, Keyspace, KeyspaceCreateOptions, compaction::Leveled};
use std::{collections::BTreeSet, fs, ops::Bound::Unbounded, sync::Arc};
use tempfile::TempDir;

const CONFIG: Config = Config { cache_bytes: 1 << 20, memtables_bytes: 240 << 10 };
const TABLE_BYTES: u64 = 64 << 10;
const PLENTY: u64 = u64::MAX;

/// The records of a batch fill most of a buffer.
const BATCH_RECORDS: usize = 400;

fn key(number: u64) -> Vec<u8> {
    number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes().repeat(4)
}

/// A record with a scattered key, and a value of 400 bytes that cannot be compressed.
fn insertion(number: u64) -> Change {
    let next = |word: &u64| Some(word.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1));
    let words = std::iter::successors(Some(number), next).take(50);
    (key(number), Some(words.flat_map(u64::to_be_bytes).collect()))
}

fn removal(number: u64) -> Change {
    (key(number), None)
}

fn nine_tenths(count: u64) -> impl Iterator<Item = u64> {
    (0..count).filter(|number| number % 10 != 0)
}

struct SmallPartition {
    store: Arc<dyn Store>,
    keyspace: Keyspace,
    database: FjallDatabase,
}

impl SmallPartition {
    /// Creates the keyspace with the engine alone, as an earlier release did.
    fn create(directory: &TempDir, table_bytes: u64) -> Self {
        let database = Database::builder(directory.path()).open().unwrap();
        let leveled = Arc::new(Leveled::default().with_table_target_size(table_bytes));
        let options = || KeyspaceCreateOptions::default().compaction_strategy(leveled);
        drop(database.keyspace("small#0", options).unwrap());
        drop(database);
        Self::open(directory)
    }

    fn open(directory: &TempDir) -> Self {
        let database = FjallDatabase::open(directory.path(), CONFIG).unwrap();
        let keyspace = database.shared.create_keyspace("small#0").unwrap();
        Self { store: database.partition("small").unwrap(), keyspace, database }
    }

    fn write(&self, changes: impl Iterator<Item = Change>) {
        for batch in changes.collect::<Vec<_>>().chunks(BATCH_RECORDS) {
            self.store.write(batch.to_vec()).unwrap();
            self.store.sync().unwrap();
            // A real pause would make the result depend on the machine's speed.
            wait_until(|| self.keyspace.tree.l0_run_count() < 8);
        }
    }

    fn wait_for_compactor(&self) {
        wait_until(|| !self.database.shared.compactor.has_work(&self.keyspace));
    }

    fn sweep(&self, spare_bytes: u64) {
        self.store.sweep(spare_bytes).unwrap();
        self.wait_for_compactor();
    }

    /// Includes the tables that were replaced but not deleted.
    fn file_bytes(&self) -> u64 {
        let files = fs::read_dir(self.keyspace.path().join("tables")).unwrap();
        files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum()
    }

    fn assert_has(&self, numbers: impl Iterator<Item = u64>) {
        let mut expected: Vec<_> = numbers.map(insertion).collect();
        expected.sort();
        let pairs = self.store.scan(Unbounded, Unbounded).map(Result::unwrap);
        assert!(pairs.map(|(key, value)| (key, Some(value))).eq(expected));
        let version = self.keyspace.tree.current_version();
        assert!(version.iter_levels().skip(1).all(|level| level.run_count() <= 1));
    }
}

#[test]
fn a_large_tree_shrinks_in_steps_while_writes_continue() {
    const RECORDS: u64 = 80_000;
    const LATER: u64 = 4_000;
    let directory = TempDir::new().unwrap();
    let partition = SmallPartition::create(&directory, TABLE_BYTES);
    partition.write((0..RECORDS).map(insertion));
    partition.wait_for_compactor();
    let full = partition.file_bytes();
    partition.write(nine_tenths(RECORDS).map(removal));
    partition.wait_for_compactor();
    assert!(partition.file_bytes() > full / 2, "regular compactions free little");

    partition.store.sweep(PLENTY).unwrap();
    partition.write((RECORDS..RECORDS + LATER).map(insertion));
    partition.wait_for_compactor();
    let left = partition.file_bytes();
    let tombstones = partition.keyspace.tree.tombstone_count();
    assert!(left < full / 5, "{left} of {full} bytes are left");
    assert!(tombstones < RECORDS / 20, "{tombstones} tombstones are left");
    assert!(!partition.database.shared.compactor.has_taken_over(&partition.keyspace));
    drop(partition);
    let kept = (0..RECORDS).step_by(10).chain(RECORDS..RECORDS + LATER);
    SmallPartition::open(&directory).assert_has(kept);
}

#[test]
fn a_sweep_waits_for_free_space_and_begins_anew_after_a_restart() {
    const RECORDS: u64 = 16_000;
    let directory = TempDir::new().unwrap();
    let partition = SmallPartition::create(&directory, TABLE_BYTES);
    partition.write((0..RECORDS).map(insertion).chain(nine_tenths(RECORDS).map(removal)));
    partition.wait_for_compactor();
    let full = partition.store.size();
    partition.sweep(4 * TABLE_BYTES);
    assert_eq!(partition.store.size(), full);
    partition.store.sweep(PLENTY).unwrap();
    drop(partition);

    let partition = SmallPartition::open(&directory);
    // Less than the tree needs at once, but enough to merge what the steps leave. Each call allows as much again.
    wait_until(|| {
        partition.sweep(40 * TABLE_BYTES);
        partition.file_bytes() < full / 4
    });
    partition.assert_has((0..RECORDS).step_by(10));
}

#[test]
fn a_small_tree_loses_all_tombstones_also_those_of_the_journal() {
    let directory = TempDir::new().unwrap();
    let database = FjallDatabase::open(directory.path(), Config::default()).unwrap();
    let keyspace = database.shared.create_keyspace("small#0").unwrap();
    let partition =
        SmallPartition { store: database.partition("small").unwrap(), keyspace, database };
    partition.store.write((0..3000).map(insertion).collect()).unwrap();
    partition.store.sync().unwrap();
    let held = partition.store.snapshot();
    partition.write((1..3000).map(removal));
    assert_eq!(partition.keyspace.tree.tombstone_count(), 0, "they are in the memtable");
    partition.sweep(PLENTY);
    assert_eq!(held.range(Unbounded, Unbounded, false).count(), 3000);
    assert!(partition.file_bytes() > 1 << 20);
    drop(held);
    wait_until(|| {
        partition.sweep(PLENTY);
        partition.file_bytes() < 16 << 10
    });
    assert_eq!(partition.keyspace.tree.tombstone_count(), 0);
    drop(partition);
    SmallPartition::open(&directory).assert_has(0..1);
}

#[test]
fn few_tombstones_are_swept_only_as_the_remainder_of_a_large_deletion() {
    let directory = TempDir::new().unwrap();
    let partition = SmallPartition::create(&directory, TABLE_BYTES);
    partition.write((0..16_000).map(insertion).chain((0..1200).map(removal)));
    partition.wait_for_compactor();
    let next_file = partition.keyspace.tree.next_table_id();
    partition.sweep(PLENTY);
    assert_eq!(partition.keyspace.tree.next_table_id(), next_file);

    // The first sweep runs in steps, which may leave two tables of tombstones above 3,300 values. The tree is then
    // small enough to be merged whole.
    for (numbers, max_records) in [(1200..13_000, 7000), (13_000..15_000, 1500)] {
        partition.write(numbers.map(removal));
        wait_until(|| {
            partition.sweep(PLENTY);
            partition.store.size() < max_records * 450
        });
    }
    // Removals of keys that never existed, which stay below a tenth of the entries.
    let tiny = (0..20_000).map(|number| (key(100_000 + number), Some(Vec::new())));
    partition.write(tiny.chain((200_000..201_200).map(removal)));
    wait_until(|| {
        partition.sweep(PLENTY);
        partition.keyspace.tree.tombstone_count() < 1000
    });
}

#[test]
fn a_few_large_values_are_swept() {
    let directory = TempDir::new().unwrap();
    let partition = SmallPartition::create(&directory, 8 * TABLE_BYTES);
    let large = |number: u64| {
        let values = (0..100).flat_map(|part| insertion(100 * number + part).1.unwrap());
        (key(number), Some(values.collect()))
    };
    partition.write((10_000..10_100).map(large).chain((0..4000).map(insertion)));
    let full = partition.store.size();
    partition.write((10_000..10_100).map(removal));
    wait_until(|| {
        partition.sweep(PLENTY);
        partition.file_bytes() < full / 2
    });
    partition.assert_has(0..4000);
}

#[test]
fn the_tables_of_an_existing_tree_grow_with_it() {
    const RECORDS: u64 = 12_000;
    const STORED_TABLE_BYTES: u64 = 1 << 10;
    let directory = TempDir::new().unwrap();
    let partition = SmallPartition::create(&directory, STORED_TABLE_BYTES);
    assert!(!strategy::has_outgrown_tables(&partition.keyspace));
    partition.store.write((0..10_000).map(insertion).collect()).unwrap();
    partition.store.sync().unwrap();
    assert_eq!(strategy::table_bytes(&partition.keyspace), 8 * STORED_TABLE_BYTES);
    partition.write((10_000..RECORDS).map(insertion));
    partition.wait_for_compactor();
    assert!(partition.keyspace.tree.l0_run_count() < 4);
    let version = partition.keyspace.tree.current_version();
    let upper_levels = || version.iter_levels().take(strategy::LAST_LEVEL).skip(1);
    let tables: usize = upper_levels().map(|level| level.table_count()).sum();
    let bytes: u64 = upper_levels().map(|level| level.size()).sum();
    // With the stored size, each table would have one block of 4 KiB.
    assert!(bytes / tables as u64 > 8 << 10, "{tables} tables have {bytes} bytes");
    drop(version);
    drop(partition);
    SmallPartition::open(&directory).assert_has(0..RECORDS);
}

#[test]
fn sweeps_among_writes_and_restarts_neither_lose_nor_revive_a_key() {
    const KEYS: u64 = 6000;
    let directory = TempDir::new().unwrap();
    let mut partition = SmallPartition::create(&directory, TABLE_BYTES / 8);
    let mut present = BTreeSet::new();
    let mut state = 1_u64;
    let mut below = |limit: u64| {
        state = state.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1);
        (state >> 33) % limit
    };
    for round in 0..200 {
        let removed_percent = if round % 100 < 50 { 10 } else { 80 };
        // The small batches go through the journal.
        let length = if below(2) == 0 { 3 } else { BATCH_RECORDS };
        partition.write((0..length).map(|_| {
            let number = below(KEYS);
            if below(100) < removed_percent {
                present.remove(&number);
                return removal(number);
            }
            present.insert(number);
            insertion(number)
        }));
        partition.store.sweep(PLENTY).unwrap();
        if round % 40 == 39 {
            partition.assert_has(present.iter().copied());
            drop(partition);
            partition = SmallPartition::open(&directory);
            let view = partition.store.snapshot();
            let found = (0..KEYS).filter(|number| view.get(&key(*number)).unwrap().is_some());
            assert!(found.eq(present.iter().copied()));
        }
    }
    assert!(partition.database.shared.database.keyspace_exists("barrier"), "no sweep took steps");
}
