//! Compares random sequences of operations with an ordered map.

use super::Engine;
use kvstore::{Change, Pair, Read};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use std::collections::BTreeMap;
use std::ops::Bound::{self, Excluded, Included, Unbounded};

#[derive(Clone, Debug)]
enum StoreOperation {
    Write(Vec<Change>),
    Get(Vec<u8>),
    Range(Bound<Vec<u8>>, Bound<Vec<u8>>, bool),
    HoldSnapshot,
    ReleaseSnapshot(usize),
    Sync,
    Reopen,
    Clear,
}

/// Short keys over few byte values, so that keys and bounds often coincide.
fn key() -> impl Strategy<Value = Vec<u8>> {
    vec(prop_oneof![Just(0), Just(1), Just(b'a'), Just(254), Just(255)], 1..4)
}

fn bound() -> impl Strategy<Value = Bound<Vec<u8>>> {
    prop_oneof![key().prop_map(Included), key().prop_map(Excluded), Just(Unbounded)]
}

fn step() -> impl Strategy<Value = StoreOperation> {
    let value = proptest::option::weighted(0.7, vec(any::<u8>(), 0..40));
    prop_oneof![
        12 => vec((key(), value), 0..12).prop_map(StoreOperation::Write),
        6 => key().prop_map(StoreOperation::Get),
        8 => (bound(), bound(), any::<bool>()).prop_map(|(a, b, descending)| StoreOperation::Range(a, b, descending)),
        3 => Just(StoreOperation::HoldSnapshot),
        2 => any::<usize>().prop_map(StoreOperation::ReleaseSnapshot),
        1 => Just(StoreOperation::Sync),
        1 => Just(StoreOperation::Reopen),
        1 => Just(StoreOperation::Clear),
    ]
}

type Map = BTreeMap<Vec<u8>, Vec<u8>>;

fn expected(map: &Map, from: &Bound<Vec<u8>>, to: &Bound<Vec<u8>>, descending: bool) -> Vec<Pair> {
    let inside = |key: &Vec<u8>| {
        (match from {
            Included(from) => key >= from,
            Excluded(from) => key > from,
            Unbounded => true,
        }) && match to {
            Included(to) => key <= to,
            Excluded(to) => key < to,
            Unbounded => true,
        }
    };
    let pairs = map.iter().filter(|(key, _)| inside(key)).map(|(k, v)| (k.clone(), v.clone()));
    let mut pairs: Vec<_> = pairs.collect();
    if descending {
        pairs.reverse();
    }
    pairs
}

fn read_range(
    snapshot: &dyn Read,
    from: &Bound<Vec<u8>>,
    to: &Bound<Vec<u8>>,
    descending: bool,
) -> Vec<Pair> {
    let range = snapshot.range(
        from.as_ref().map(Vec::as_slice),
        to.as_ref().map(Vec::as_slice),
        descending,
    );
    range.map(|pair| pair.expect("reads")).collect()
}

fn check_all(snapshot: &dyn Read, map: &Map) {
    assert_eq!(
        read_range(snapshot, &Unbounded, &Unbounded, false),
        expected(map, &Unbounded, &Unbounded, false)
    );
}

fn run<E: Engine>(steps: Vec<StoreOperation>) {
    let mut engine = E::create();
    let mut map = Map::new();
    let mut held: Vec<(Box<dyn Read>, Map)> = Vec::new();
    for step in steps {
        let store = engine.store();
        match step {
            StoreOperation::Write(batch) => {
                store.write(batch.clone()).expect("writes");
                for (key, value) in batch {
                    match value {
                        Some(value) => map.insert(key, value),
                        None => map.remove(&key),
                    };
                }
            }
            StoreOperation::Get(key) => {
                assert_eq!(store.snapshot().get(&key).expect("reads").as_ref(), map.get(&key));
            }
            StoreOperation::Range(from, to, descending) => {
                let snapshot = store.snapshot();
                assert_eq!(
                    read_range(&*snapshot, &from, &to, descending),
                    expected(&map, &from, &to, descending)
                );
                for (snapshot, map) in &held {
                    assert_eq!(
                        read_range(&**snapshot, &from, &to, descending),
                        expected(map, &from, &to, descending)
                    );
                }
            }
            StoreOperation::HoldSnapshot => held.push((store.snapshot(), map.clone())),
            StoreOperation::ReleaseSnapshot(index) => {
                if !held.is_empty() {
                    let (snapshot, map) = held.swap_remove(index % held.len());
                    check_all(&*snapshot, &map);
                }
            }
            StoreOperation::Sync => store.sync().expect("syncs"),
            StoreOperation::Reopen => {
                held.clear();
                store.sync().expect("syncs");
                drop(store);
                engine = engine.reopen();
            }
            StoreOperation::Clear => {
                store.clear().expect("clears");
                map.clear();
            }
        }
    }
    for (snapshot, map) in &held {
        check_all(&**snapshot, map);
    }
    check_all(&*engine.store().snapshot(), &map);
}

/// A store behaves like a map, and its snapshots like copies of the map.
pub fn behaves_like_a_map<E: Engine>(cases: u32) {
    let config = Config { cases, failure_persistence: None, ..Config::default() };
    TestRunner::new(config)
        .run(&vec(step(), 1..80), |steps| {
            run::<E>(steps);
            Ok(())
        })
        .expect("the store matches the map in every history");
}
