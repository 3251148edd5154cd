//! Filtered and ranked listings, compared with the plain listing that they reduce.

use super::{Item, item, name, queries};
use crate::{
    Command, Failure, read,
    tests::harness::{TestPartition, delete},
};
use model::{
    ContainerId, ErrorKind, ListQuery, ListedName, ObjectEntry, ObjectFilter, ObjectOrder, Ranking,
    TagCondition, Versioning, wildcard,
};
use proptest::{prelude::*, sample::select, test_runner::RngSeed};
use std::cmp::Reverse;

type Row = ListedName<ObjectEntry>;

/// Stores a version, without the harness's check of the whole state.
fn put(partition: &mut TestPartition, container: &ContainerId, name: &str, size: u64) {
    let commit = partition.build_commit(container, name, size);
    partition.run(Command::Commit(Box::new(commit))).unwrap();
}

/// Each page of a search, with the name of its marker.
fn pages(
    partition: &TestPartition,
    container: &ContainerId,
    query: &ListQuery,
    filter: &ObjectFilter,
    ranking: Option<Ranking>,
) -> Vec<(Vec<Row>, Option<String>)> {
    let mut query = query.clone();
    let mut pages = Vec::new();
    loop {
        let page =
            read::search_objects(&partition.memory, container, &query, filter, ranking).unwrap();
        assert!(page.items.len() <= query.limit as usize);
        assert!(ranking.is_none_or(|ranking| page.items.len() <= ranking.count as usize));
        pages.push((page.items, page.next.clone().map(|(name, _)| name)));
        let Some(next) = page.next else { return pages };
        (query.marker, query.marker_version) = next;
    }
}

fn name_of(row: &Row) -> &str {
    match row {
        ListedName::Entry(entry) => entry.name.as_str(),
        ListedName::Prefix(prefix) => prefix,
    }
}

fn size_of(row: &Row) -> Option<u64> {
    row.clone().entry().filter(|entry| !entry.marker).map(|entry| entry.size)
}

fn time_of(row: &Row) -> Option<u64> {
    row.clone().entry().map(|entry| entry.modified)
}

fn meets(filter: &ObjectFilter, prefix: &str, row: &Row) -> bool {
    let name = name_of(row);
    let last_part = name.split('/').rfind(|part| !part.is_empty()).unwrap_or_default();
    let is_named = filter.names.iter().any(|pattern| wildcard::matches(pattern, last_part));
    (filter.names.is_empty() || is_named)
        && filter.path.iter().all(|pattern| wildcard::matches(pattern, &name[prefix.len()..]))
        && filter.larger_than.iter().all(|bound| size_of(row).is_some_and(|size| size > *bound))
        && filter.smaller_than.iter().all(|bound| size_of(row).is_some_and(|size| size < *bound))
        && filter.modified_after.iter().all(|bound| time_of(row).is_some_and(|time| time > *bound))
        && filter.modified_before.iter().all(|bound| time_of(row).is_some_and(|time| time < *bound))
}

/// The best of some rows. Equal rows keep their order.
fn best(mut rows: Vec<Row>, ranking: Ranking) -> Vec<Row> {
    match ranking.order {
        ObjectOrder::Largest => rows.sort_by_key(|row| Reverse(size_of(row))),
        ObjectOrder::Smallest => rows.sort_by_key(|row| size_of(row).unwrap_or(u64::MAX)),
        ObjectOrder::Newest => rows.sort_by_key(|row| Reverse(time_of(row))),
        ObjectOrder::Oldest => rows.sort_by_key(|row| time_of(row).unwrap_or(u64::MAX)),
    }
    rows.truncate(ranking.count as usize);
    rows
}

prop_compose! {
    /// The times are indexes into the stored versions.
    fn filters()(
        names in prop::collection::vec("[ab*?é\0]{1,3}", 0..3),
        path in prop::option::weighted(0.3, "[ab/*?]{0,2}\\*[ab/*]?"),
        larger_than in prop::option::weighted(0.2, 0..4u64),
        smaller_than in prop::option::weighted(0.2, 0..5u64),
        modified_after in prop::option::weighted(0.2, 0..1000u64),
        modified_before in prop::option::weighted(0.2, 0..1000u64),
    ) -> ObjectFilter {
        ObjectFilter {
            names, path, larger_than, smaller_than, modified_after, modified_before,
            ..ObjectFilter::default()
        }
    }
}

fn rankings() -> impl Strategy<Value = Option<Ranking>> {
    use ObjectOrder::{Largest, Newest, Oldest, Smallest};
    let orders = select(&[Largest, Smallest, Newest, Oldest][..]);
    prop::option::of((orders, 1..6u32).prop_map(|(order, count)| Ranking { order, count }))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, rng_seed: RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn searches_only_remove_rows_from_the_listing(
        writes in prop::collection::vec((name(), prop::collection::vec(0..5u64, 1..4), any::<bool>()), 1..70),
        searches in prop::collection::vec((queries(), any::<bool>(), filters(), rankings()), 40),
    ) {
        let (mut partition, container) = TestPartition::with_container(Versioning::Unlimited);
        for (name, sizes, is_deleted) in &writes {
            sizes.iter().for_each(|size| put(&mut partition, &container, name, *size));
            if *is_deleted {
                partition.run(delete(&container, name, None)).unwrap();
            }
        }
        let listed = |query: &ListQuery| {
            let query = ListQuery { limit: 1000, ..query.clone() };
            let page = read::list_objects(&partition.memory, &container, &query).unwrap();
            assert_eq!(page.next, None);
            page.items
        };
        let versions = listed(&ListQuery { versions: true, ..ListQuery::default() });
        let time_at = |index: u64| time_of(&versions[index as usize % versions.len()]).unwrap();
        let identities = |rows: Vec<Row>| rows.into_iter().map(item).collect::<Vec<Item>>();

        for (mut query, is_whole_bucket, mut filter, ranking) in searches {
            if is_whole_bucket {
                query.prefix.clear();
            }
            filter.modified_after = filter.modified_after.map(time_at);
            filter.modified_before = filter.modified_before.map(time_at);
            let mut expected = listed(&query);
            let mut found = Vec::new();
            for (rows, marker) in pages(&partition, &container, &query, &filter, ranking) {
                let is_listed = |marker: &String| expected.iter().any(|row| name_of(row) == marker);
                prop_assert!(marker.iter().all(is_listed), "{marker:?} is hidden in {query:?}");
                found.extend(rows);
            }
            expected.retain(|row| meets(&filter, &query.prefix, row));
            if let Some(ranking) = ranking {
                expected = best(expected, ranking);
                found = best(found, ranking);
            }
            prop_assert_eq!(identities(found), identities(expected), "{:?} {:?} {:?}", query, filter, ranking);
        }
    }
}

#[test]
fn a_page_ends_after_bounded_work() {
    let (mut partition, container) = TestPartition::with_container(Versioning::Suspended);
    for number in 0..200 {
        put(&mut partition, &container, &format!("{}{number:03}", "a".repeat(500)), number);
    }
    let plain = ListQuery { limit: 1000, ..ListQuery::default() };
    let count = |query: &ListQuery, pattern: &str, ranking| {
        let filter = ObjectFilter { names: vec![pattern.to_owned()], ..ObjectFilter::default() };
        pages(&partition, &container, query, &filter, ranking).len()
    };
    let without_matches = count(&plain, "b", None);
    assert!((5..10).contains(&without_matches), "{without_matches}");
    // Rows that match count too, also if a ranking drops them.
    let ranked = count(&plain, "*", Some(Ranking { order: ObjectOrder::Largest, count: 1 }));
    assert!(ranked > without_matches);
    assert!(count(&ListQuery { tags: true, ..plain.clone() }, "*", None) > 2 * ranked);
    assert!(count(&plain, &format!("*{}b*", "?".repeat(250)), None) >= 100);
}

#[test]
fn a_filter_does_not_look_into_a_common_prefix() {
    let (mut partition, container) = TestPartition::with_container(Versioning::Suspended);
    put(&mut partition, &container, "folder/secret", 5);
    let query = ListQuery { delimiter: "/".into(), limit: 9, ..ListQuery::default() };
    let found = |filter| pages(&partition, &container, &query, &filter, None).remove(0).0;
    assert_eq!(found(ObjectFilter::for_search("secret")), []);
    assert_eq!(found(ObjectFilter { larger_than: Some(1), ..ObjectFilter::default() }), []);
    assert_eq!(found(ObjectFilter::for_search("fold")), [ListedName::Prefix("folder/".into())]);
}

#[test]
fn invalid_searches_are_rejected() {
    let (partition, container) = TestPartition::with_container(Versioning::Suspended);
    let query = ListQuery { limit: 1, ..ListQuery::default() };
    let tags = vec![TagCondition { key: "k".into(), value: None }];
    for (filter, ranking) in [
        // The rights of a call follow from its query.
        (ObjectFilter { tags, ..ObjectFilter::default() }, None),
        (ObjectFilter::for_search(&"a".repeat(5000)), None),
        (ObjectFilter::default(), Some(Ranking { order: ObjectOrder::Oldest, count: 0 })),
    ] {
        let result = read::search_objects(&partition.memory, &container, &query, &filter, ranking);
        assert!(
            matches!(result, Err(Failure::Rejected(error)) if error.kind == ErrorKind::Invalid)
        );
    }
}
