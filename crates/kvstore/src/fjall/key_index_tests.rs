//! Scans that skip tombstones, by an index or by gaps, return what any other scan would.

use super::{Config, FjallDatabase, PartitionStore, key_index::KeyIndex};
use crate::gaps::{KeyRange, PlannedScan};
use crate::{Read, Store};
use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Included};
use tempfile::TempDir;

fn open(directory: &TempDir) -> (FjallDatabase, PartitionStore) {
    let database = FjallDatabase::open(directory.path(), Config::default()).unwrap();
    let store = PartitionStore::open(database.shared.clone(), "partition").unwrap();
    (database, store)
}

fn key(number: u16) -> Vec<u8> {
    number.to_be_bytes().to_vec()
}

fn put(store: &PartitionStore, numbers: impl IntoIterator<Item = u16>) {
    store.write(numbers.into_iter().map(|number| (key(number), Some(vec![]))).collect()).unwrap();
}

fn remove(store: &PartitionStore, numbers: impl IntoIterator<Item = u16>) {
    store.write(numbers.into_iter().map(|number| (key(number), None)).collect()).unwrap();
}

/// The numbers that a scan returns, in ascending order.
fn numbers(view: &dyn Read, range: &KeyRange, descending: bool) -> Vec<u16> {
    let pairs = view.range(Included(&range.start), Excluded(&range.end), descending);
    let mut numbers: Vec<_> =
        pairs.map(|pair| u16::from_be_bytes(pair.unwrap().0.try_into().unwrap())).collect();
    if descending {
        numbers.reverse();
    }
    numbers
}

/// Builds an index and keeps it, however fast the scan is. `meanwhile` runs after the scan's view is taken.
fn index(store: &PartitionStore, scan: &PlannedScan, meanwhile: impl FnOnce()) {
    let built = store.build_index(KeyIndex::new(scan, scan.pairs), |view, index| {
        meanwhile();
        view.fill_index(index, scan, scan.pairs).map(|_| true)
    });
    built.unwrap();
}

#[test]
fn a_prepared_scan_passes_none_of_many_runs_of_tombstones() {
    for descending in [false, true] {
        let directory = TempDir::new().unwrap();
        let (database, store) = open(&directory);
        let is_kept = |number: &u16| number.is_multiple_of(1000);
        put(&store, 0..50_000);
        store.sync().unwrap();
        remove(&store, (0..50_000).filter(|number| !is_kept(number)));
        store.sync().unwrap();
        let scan = PlannedScan { keys: key(0)..key(60_000), descending, pairs: 100 };
        store.prepare_scan(&scan).unwrap();

        // The store knows nothing of these keys, so only a scan that passes the tombstones can meet them.
        let keyspace = database.shared.create_keyspace("partition#0").unwrap();
        for number in (500..50_000).step_by(1000) {
            keyspace.insert(key(number), []).unwrap();
        }
        assert_eq!(store.scan(Included(&key(0)), Excluded(&key(60_000))).count(), 100);
        let kept: Vec<_> = (0..50_000).filter(is_kept).collect();
        assert_eq!(numbers(&store.view(), &scan.keys, descending), kept);
    }
}

#[test]
fn scans_see_all_writes_during_and_after_the_building_of_an_index() {
    for descending in [false, true] {
        let directory = TempDir::new().unwrap();
        let (_database, store) = open(&directory);
        let mut expected: BTreeSet<u16> = (0..40).step_by(4).collect();
        put(&store, expected.clone());
        let mut views = Vec::new();
        // The first index ends within its range, and the second is built from the first.
        for (pairs, added, removed) in [(4, [5, 33], [8, 32]), (99, [8, 19], [5, 20])] {
            views.push((store.view(), expected.clone()));
            index(&store, &PlannedScan { keys: key(3)..key(35), descending, pairs }, || {
                put(&store, added);
                store.sync().unwrap();
                remove(&store, removed);
                expected.extend(added);
                expected.retain(|number| !removed.contains(number));
                views.push((store.view(), expected.clone()));
            });
            views.push((store.view(), expected.clone()));
            let later = added.map(|number| number + 1);
            put(&store, later);
            expected.extend(later);
        }
        views.push((store.view(), expected));

        for (view, expected) in &views {
            for (from, to) in (0..40).flat_map(|from| (from..40).map(move |to| (from, to))) {
                let expected: Vec<_> = expected.range(from..to).copied().collect();
                assert_eq!(numbers(view, &(key(from)..key(to)), false), expected);
                assert_eq!(numbers(view, &(key(from)..key(to)), true), expected);
            }
        }
    }
}

#[test]
fn many_writes_shorten_an_index_and_hide_no_key() {
    for descending in [false, true] {
        let directory = TempDir::new().unwrap();
        let (_database, store) = open(&directory);
        let scan = PlannedScan { keys: key(0)..key(12_000), descending, pairs: 10 };
        index(&store, &scan, || {});
        put(&store, 0..12_000);

        let view = store.view();
        let mut unread = scan.keys.clone();
        let indexed = std::iter::from_fn(|| view.indexes[0].next_key(&mut unread, descending));
        assert_eq!(indexed.count(), 10_010);
        assert!(numbers(&view, &scan.keys, descending).into_iter().eq(0..12_000));
    }
}

#[test]
fn keys_that_come_and_go_during_the_building_do_not_shorten_an_index() {
    let directory = TempDir::new().unwrap();
    let (_database, store) = open(&directory);
    put(&store, [20_000]);
    let scan = PlannedScan { keys: key(0)..key(30_000), descending: false, pairs: 10 };
    index(&store, &scan, || {
        for first in (0..12_000).step_by(1000) {
            put(&store, first..first + 1000);
            remove(&store, first..first + 1000);
        }
    });
    let first_key = store.view().indexes[0].next_key(&mut scan.keys.clone(), false);
    assert_eq!(first_key, Some(key(20_000)));
}

#[test]
fn a_partition_keeps_few_indexes_and_none_after_it_is_cleared() {
    let directory = TempDir::new().unwrap();
    let (_database, store) = open(&directory);
    put(&store, [1]);
    store.sync().unwrap();
    let scan = |from, to| PlannedScan { keys: key(from)..key(to), descending: false, pairs: 10 };
    for from in 0..20 {
        index(&store, &scan(from, from + 1), || {});
    }
    assert_eq!(store.view().indexes.len(), 8);
    index(&store, &scan(0, 20), || {});
    assert_eq!(store.view().indexes.len(), 1, "an index replaces those within its range");

    index(&store, &scan(0, 30), || {
        store.clear().unwrap();
        put(&store, [2]);
    });
    assert_eq!(numbers(&store.view(), &(key(0)..key(30)), false), [2]);
}

#[test]
fn gaps_among_long_runs_of_tombstones_hide_no_stored_or_buffered_key() {
    for descending in [false, true] {
        let directory = TempDir::new().unwrap();
        let (_database, store) = open(&directory);
        let mut live: BTreeSet<u16> = (10_000..50_000).step_by(10_000).collect();
        put(&store, 0..50_000);
        store.sync().unwrap();
        remove(&store, (0..50_000).filter(|number| !live.contains(number)));
        store.sync().unwrap();
        let range = key(0)..key(60_000);
        // The first scan meets runs with no buffered key, one, several, and with one at each end.
        let batches: [&[u16]; 3] =
            [&[15_000, 22_000, 25_000, 28_000, 30_001, 39_999], &[0, 9_999, 15_001], &[59_999]];
        for batch in batches {
            let earlier = store.view();
            let live_earlier = Vec::from_iter(live.clone());
            put(&store, batch.iter().copied());
            live.extend(batch);
            for _ in 0..2 {
                assert_eq!(
                    numbers(&store.view(), &range, descending),
                    Vec::from_iter(live.clone())
                );
                assert_eq!(numbers(&earlier, &range, descending), live_earlier);
            }
        }
    }
}
