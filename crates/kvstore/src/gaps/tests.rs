use super::*;
use proptest::{collection::vec, prelude::*};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// A map that keeps all tombstones, and counts the entries that scans pass.
#[derive(Default)]
struct CountingMap {
    is_live: BTreeMap<Vec<u8>, bool>,
    gaps: GapCache,
    passed: AtomicUsize,
}

impl CountingMap {
    fn set(&mut self, key: &[u8], is_live: bool) {
        if is_live {
            self.gaps.record_write(key);
        }
        self.is_live.insert(key.to_vec(), is_live);
    }

    fn first(&self, range: KeyRange, descending: bool, count: usize) -> Vec<Vec<u8>> {
        scan(self, range, descending).take(count).map(|pair| pair.unwrap().0).collect()
    }
}

impl ScanSource for CountingMap {
    fn read(&self, range: &KeyRange, descending: bool) -> Pairs<'_> {
        let mut entries = self.is_live.range(range.clone());
        let ordered = move || if descending { entries.next_back() } else { entries.next() };
        Box::new(std::iter::from_fn(ordered).filter_map(|(key, is_live)| {
            self.passed.fetch_add(1, Relaxed);
            is_live.then(|| Ok((key.clone(), Vec::new())))
        }))
    }

    fn first_gap(&self, range: &KeyRange, descending: bool) -> Option<KeyRange> {
        self.gaps.first_in(range, descending)
    }

    fn add_gap(&self, gap: KeyRange, cost: Duration) {
        self.gaps.add(gap, cost);
    }

    fn measure(&self, step: &mut dyn FnMut()) -> Option<Duration> {
        step();
        Some(Duration::ZERO)
    }
}

#[test]
fn repeatedly_removing_the_first_or_second_key_takes_linear_time() {
    const KEYS: u16 = 1000;
    for (descending, kept) in [(false, 0), (false, 1), (true, 0), (true, 1)] {
        let mut map = CountingMap::default();
        (0..KEYS).for_each(|number| map.set(&number.to_be_bytes(), true));
        while let Some(key) = map.first(vec![]..vec![255], descending, 2).get(kept) {
            map.set(key, false);
        }
        assert_eq!(map.is_live.values().filter(|is_live| **is_live).count(), kept);
        assert!(map.passed.into_inner() <= 3 * usize::from(KEYS));
    }
}

#[test]
fn new_keys_at_the_end_of_a_queue_leave_the_gap_at_its_front() {
    let mut gaps = GapCache::default();
    gaps.add(vec![0]..vec![255], Duration::ZERO);
    (100..200).for_each(|key| gaps.record_write(&[key]));
    assert_eq!(gaps.first_in(&(vec![0]..vec![255]), false), Some(vec![0]..vec![100]));
    assert_eq!(gaps.first_in(&(vec![100]..vec![255]), false), None);
}

#[test]
fn several_new_versions_in_one_batch_leave_a_costly_gap_behind_them() {
    let mut gaps = GapCache::default();
    gaps.add(vec![0]..vec![255], Duration::from_secs(1));
    (1..=4).for_each(|key| gaps.record_write(&[key]));
    assert_eq!(gaps.first_in(&(vec![0]..vec![255]), true), Some(vec![4, 0]..vec![255]));
}

#[test]
fn a_costly_gap_outlasts_cheap_ones_for_as_long_as_scans_use_it() {
    let gaps = GapCache::default();
    let costly = vec![0]..vec![1];
    gaps.add(costly.clone(), Duration::from_millis(100));
    let mut numbers = 0_u32..;
    let mut add_cheap_gaps = |count: usize| {
        for number in numbers.by_ref().take(count) {
            let key = [&[2], &number.to_be_bytes()[..]].concat();
            gaps.add(key.clone()..successor(&key), Duration::from_millis(10));
        }
    };
    for _ in 0..10 {
        add_cheap_gaps(2 * MAX_GAPS);
        assert_eq!(gaps.first_in(&costly, false), Some(costly.clone()));
    }
    add_cheap_gaps(20 * MAX_GAPS);
    assert_eq!(gaps.first_in(&costly, false), None);
}

#[test]
fn a_scan_of_a_thousand_versions_skips_the_run_of_tombstones_behind_each() {
    for descending in [false, true] {
        let mut map = CountingMap::default();
        let key = |number: u16| number.to_be_bytes().to_vec();
        (0..=10_000).for_each(|number| map.set(&key(number), number % 10 == 0));
        for locked in (0..10_000).step_by(10) {
            map.gaps.add(successor(&key(locked))..key(locked + 10), Duration::from_millis(1));
        }
        assert_eq!(map.first(vec![]..vec![255], descending, 1000).len(), 1000);
        assert_eq!(map.passed.into_inner(), 1000);
    }
}

fn key() -> impl Strategy<Value = Vec<u8>> {
    vec(0..4_u8, 1..4)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..Default::default() })]

    #[test]
    fn a_scan_finds_the_same_keys_with_gaps_as_without(
        steps in vec((key(), any::<bool>(), key(), key(), any::<bool>(), 1..8_usize), 1..150),
    ) {
        let mut map = CountingMap::default();
        for (key, is_live, start, end, descending, count) in steps {
            map.set(&key, is_live);
            let range = start..end;
            let live = map.is_live.iter().filter(|(key, is_live)| **is_live && range.contains(*key));
            let mut expected: Vec<_> = live.map(|(key, _)| key.clone()).collect();
            if descending {
                expected.reverse();
            }
            expected.truncate(count);
            prop_assert_eq!(map.first(range, descending, count), expected);
        }
    }
}
