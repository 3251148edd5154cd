use super::*;
use crate::{MemoryStore, Store};
use proptest::{collection::vec, prelude::*};

#[derive(Debug, Clone)]
enum Query {
    Get(Vec<u8>),
    Scan { from: Bound<Vec<u8>>, to: Bound<Vec<u8>>, descending: bool, limit: usize },
}

impl Query {
    fn run(&self, view: &dyn Read) -> Result<Vec<Pair>, Error> {
        match self {
            Self::Get(key) => Ok(Vec::from_iter(view.get(key)?.map(|value| (key.clone(), value)))),
            Self::Scan { from, to, descending, limit } => {
                let from = from.as_ref().map(Vec::as_slice);
                let to = to.as_ref().map(Vec::as_slice);
                view.range(from, to, *descending).take(*limit).collect()
            }
        }
    }
}

/// Few letters, so that ranges often touch.
fn key() -> impl Strategy<Value = Vec<u8>> {
    vec(0..3_u8, 1..4)
}

fn bound() -> impl Strategy<Value = Bound<Vec<u8>>> {
    prop_oneof![
        key().prop_map(Bound::Included),
        key().prop_map(Bound::Excluded),
        Just(Bound::Unbounded)
    ]
}

fn query() -> impl Strategy<Value = Query> {
    let scan = (bound(), bound(), any::<bool>(), 0..8_usize)
        .prop_map(|(from, to, descending, limit)| Query::Scan { from, to, descending, limit });
    prop_oneof![key().prop_map(Query::Get), scan]
}

proptest! {
    #[test]
    fn recorded_reads_repeat_and_others_are_right_or_fail(
        keys in vec(key(), 0..20),
        recorded in vec(query(), 0..6),
        others in vec(query(), 20),
        lost_bytes in 1..30_usize,
    ) {
        let store = MemoryStore::new();
        store.write(keys.into_iter().map(|key| (key.clone(), Some(key))).collect()).unwrap();
        let view = store.snapshot();
        let recorder = Recorder::new(&*view);
        for query in &recorded {
            prop_assert_eq!(query.run(&recorder).unwrap(), query.run(&*view).unwrap());
        }
        let bytes = recorder.finish();
        let whole = Excerpt::decode(&bytes).unwrap();
        for query in &recorded {
            prop_assert_eq!(query.run(&whole).unwrap(), query.run(&*view).unwrap());
        }
        let truncated = Excerpt::decode(&bytes[..bytes.len().saturating_sub(lost_bytes)]);
        for excerpt in truncated.into_iter().chain([whole]) {
            for query in &others {
                if let Ok(pairs) = query.run(&excerpt) {
                    prop_assert_eq!(pairs, query.run(&*view).unwrap());
                }
            }
        }
    }
}

#[test]
fn a_scan_that_exceeds_the_limit_covers_only_the_returned_pairs() {
    let store = MemoryStore::new();
    let large = vec![0; MAX_EXCERPT_BYTES];
    store.write(vec![(vec![1], Some(vec![1])), (vec![2], Some(large))]).unwrap();
    let view = store.snapshot();
    let recorder = Recorder::new(&*view);
    let scan = recorder.range(Bound::Unbounded, Bound::Unbounded, false);
    assert_eq!(scan.map(|pair| pair.is_ok()).collect::<Vec<_>>(), [true, false]);
    let excerpt = Excerpt::decode(&recorder.finish()).unwrap();
    assert_eq!(excerpt.get(&[1]).unwrap(), Some(vec![1]));
    assert!(excerpt.get(&[2]).is_err());
}
