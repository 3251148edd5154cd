//! Listings, read page by page and compared with a naive model.

mod searches;

use super::harness::{TestPartition, container_id, create_container, delete};
use crate::{Command, ContainerCounters, ContainerState, read};
use model::{
    ContainerId, ErrorKind, ListQuery, ListedName, Listing, ObjectEntry, PartitionId, Version,
    Versioning,
};
use proptest::prelude::*;
use std::collections::BTreeMap;

/// The model's objects: each with its versions, newest first, and whether they are markers.
type Objects = BTreeMap<String, Vec<(Version, bool)>>;

/// A listing item, reduced to its identity.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Item {
    Entry { name: String, version: Version, latest: bool, marker: bool },
    Prefix(String),
}

fn item(listed: ListedName<ObjectEntry>) -> Item {
    match listed {
        ListedName::Entry(e) => Item::Entry {
            name: e.name.to_string(),
            version: e.version,
            latest: e.latest,
            marker: e.marker,
        },
        ListedName::Prefix(prefix) => Item::Prefix(prefix),
    }
}

/// Everything that matches a query, ignoring its limit, by plain filtering and folding.
fn expected_items(objects: &Objects, query: &ListQuery) -> Vec<Item> {
    let mut items = Vec::new();
    let mut all: Vec<_> = objects.iter().collect();
    if query.reverse {
        all.reverse();
    }
    // Whether name `a` comes before name `b` in the direction of the listing.
    let before = |a: &str, b: &str| if query.reverse { a > b } else { a < b };
    for (name, versions) in all {
        let listed = match (query.deleted, query.versions) {
            (true, _) => versions[0].1,
            (false, true) => true,
            (false, false) => query.with_deleted || !versions[0].1,
        };
        let inside = name.starts_with(&query.prefix)
            && (query.end_marker.is_empty() || before(name, &query.end_marker));
        if !listed || !inside {
            continue;
        }
        let listed_versions = if query.versions { &versions[..] } else { &versions[..1] };
        let mut listed_versions: Vec<_> = listed_versions.iter().enumerate().collect();
        if query.reverse {
            listed_versions.reverse();
        }
        for (index, (version, marker)) in listed_versions {
            let after_version = query.versions
                && *name == query.marker
                && query.marker_version.is_some_and(|last| match query.reverse {
                    true => *version > last,
                    false => *version < last,
                });
            if !query.marker.is_empty() && !before(&query.marker, name) && !after_version {
                continue;
            }
            let rest = &name[query.prefix.len()..];
            let cut = rest.find(&query.delimiter).filter(|_| !query.delimiter.is_empty());
            let (version, marker) = (*version, *marker);
            let next = match cut {
                Some(cut) => {
                    let end = query.prefix.len() + cut + query.delimiter.len();
                    Item::Prefix(name[..end].to_owned())
                }
                None => Item::Entry { name: name.clone(), version, latest: index == 0, marker },
            };
            let bounds = [&query.marker, &query.end_marker].map(|name| Item::Prefix(name.clone()));
            if !bounds.contains(&next) && (items.last() != Some(&next) || cut.is_none()) {
                items.push(next);
            }
        }
    }
    items
}

/// Reads all pages. None may be empty, and only the last may be short.
fn list_all_pages(
    partition: &TestPartition,
    container: &ContainerId,
    query: &ListQuery,
) -> Vec<Item> {
    let mut query = query.clone();
    let mut items = Vec::new();
    loop {
        let page: Listing<_> = read::list_objects(&partition.memory, container, &query).unwrap();
        assert!(page.items.len() <= query.limit as usize);
        let count = page.items.len();
        items.extend(page.items.into_iter().map(item));
        let Some((marker, version)) = page.next else { return items };
        assert_eq!(count, query.limit as usize, "a page that is not the last is full");
        (query.marker, query.marker_version) = (marker, version);
    }
}

/// Names from a small alphabet that includes the delimiters and NUL.
fn name() -> impl Strategy<Value = String> {
    "[ab/\0é]{1,5}"
}

fn name_prefix() -> impl Strategy<Value = String> {
    "[ab/\0é]{0,2}"
}

prop_compose! {
    fn queries()(
        prefix in name_prefix(),
        delimiter in prop_oneof![3 => Just(String::new()), 3 => Just("/".to_owned()),
            1 => Just("a/".to_owned()), 1 => Just("\0".to_owned()), 1 => Just("é".to_owned())],
        marker in prop_oneof![2 => Just(String::new()), 3 => name()],
        marker_version in prop::option::weighted(0.3, 0..400u64),
        end_marker in prop_oneof![3 => Just(String::new()), 1 => name()],
        limit in prop_oneof![1..4u32, Just(1000u32)],
        versions: bool,
        deleted in prop::bool::weighted(0.25),
        with_deleted in prop::bool::weighted(0.25),
        reverse: bool,
    ) -> ListQuery {
        let marker_version = marker_version.map(|n| Version(super::harness::START + n * 10));
        ListQuery {
            prefix, delimiter, marker, marker_version, end_marker, limit, versions, deleted,
            with_deleted, properties: false, tags: false, rules: None, reverse,
        }
    }
}

/// Creates objects with these names. Some get several versions, and some a delete marker.
fn partition_with_objects(shape: &[(String, u8, bool)]) -> (TestPartition, ContainerId, Objects) {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let mut objects = Objects::new();
    for (name, count, deleted) in shape {
        for _ in 0..*count {
            let commit = partition.build_commit(&c, name, 0);
            partition.run(Command::Commit(Box::new(commit))).unwrap();
        }
        if *deleted {
            partition.run(delete(&c, name, None)).unwrap();
        }
    }
    for (name, ..) in shape {
        let mut versions: Vec<_> = Vec::new();
        for pair in
            crate::kv::scan(&partition.memory, &crate::kv::objects::version::versions(&c, name))
        {
            let (key, value) = pair.unwrap();
            let record: crate::kv::objects::version::VersionRecord =
                crate::kv::decode(&key, &value).unwrap();
            versions
                .push((crate::kv::objects::version::split(&key).unwrap().1, record.is_marker()));
        }
        objects.insert(name.clone(), versions);
    }
    (partition, c, objects)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]

    #[test]
    fn listings_match_the_naive_model(
        shape in prop::collection::vec((name(), 1..4u8, any::<bool>()), 0..25),
        queries in prop::collection::vec(queries(), 30),
    ) {
        let (partition, c, objects) = partition_with_objects(&shape);
        for query in queries {
            prop_assert_eq!(list_all_pages(&partition, &c, &query), expected_items(&objects, &query), "{:?}", query);
        }
    }

    #[test]
    fn container_listings_match_the_naive_model(
        names in prop::collection::btree_set(name(), 0..20), query in queries(),
    ) {
        let mut partition = TestPartition::new();
        let account: model::AccountName = "x".parse().unwrap();
        let properties = Default::default();
        partition.apply_ok(Command::CreateAccount { account: account.clone(), properties });
        let states = names.iter().zip(1..).map(|(name, index)| ContainerState {
            index,
            account: account.clone(),
            container: name.parse().unwrap(),
            counters: Some(ContainerCounters {
                objects: 1,
                bytes: 2,
                live_objects: 1,
                live_bytes: 2,
                modified: 3,
            }),
        });
        let states = states.collect();
        partition.apply_ok(Command::ApplyContainerStates { source: PartitionId(1), states });
        let mut query = ListQuery { versions: false, deleted: false, ..query };
        let objects = names.into_iter().map(|name| (name, vec![(Version(0), false)])).collect();
        let want: Vec<_> = expected_items(&objects, &query).into_iter().map(|item| match item {
            Item::Entry { name, .. } => (name, false),
            Item::Prefix(prefix) => (prefix, true),
        }).collect();
        let mut got = Vec::new();
        loop {
            let page = read::list_containers(&partition.memory, &account, &query).unwrap();
            got.extend(page.items.into_iter().map(|item| match item {
                ListedName::Entry(entry) => (entry.name.to_string(), false),
                ListedName::Prefix(prefix) => (prefix, true),
            }));
            let Some((marker, version)) = page.next else { break };
            prop_assert_eq!(version, None);
            query.marker = marker;
        }
        prop_assert_eq!(got, want);
    }
}

#[test]
fn listings_seek_past_many_versions_and_common_prefixes() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    for name in ["dir/a", "dir/b", "e"] {
        for _ in 0..300 {
            let commit = partition.build_commit(&c, name, 0);
            partition.run(Command::Commit(Box::new(commit))).unwrap();
        }
    }
    let query = ListQuery { delimiter: "/".into(), limit: 1, ..Default::default() };
    let first = read::list_objects(&partition.memory, &c, &query).unwrap();
    assert_eq!(
        first.items.into_iter().map(item).collect::<Vec<_>>(),
        [Item::Prefix("dir/".into())]
    );
    assert_eq!(first.next, Some(("dir/".into(), None)));
    let query = ListQuery { marker: "dir/".into(), ..query };
    let second = read::list_objects(&partition.memory, &c, &query).unwrap();
    assert!(matches!(&second.items[..], [ListedName::Entry(e)] if e.name.as_str() == "e"));
    assert_eq!(second.next, None);
    // The same backwards, and within a name from the oldest version to the newest.
    let query = ListQuery { marker: String::new(), reverse: true, ..query };
    let first = read::list_objects(&partition.memory, &c, &query).unwrap();
    assert!(matches!(&first.items[..], [ListedName::Entry(e)] if e.name.as_str() == "e"));
    let query = ListQuery { marker: first.next.unwrap().0, ..query };
    let second = read::list_objects(&partition.memory, &c, &query).unwrap();
    assert_eq!((second.items.len(), second.next), (1, None));
    let all = ListQuery { versions: true, limit: 7, ..Default::default() };
    let mut forward = list_all_pages(&partition, &c, &all);
    forward.reverse();
    assert_eq!(list_all_pages(&partition, &c, &ListQuery { reverse: true, ..all }), forward);
}

#[test]
fn a_prefix_that_is_a_marker_is_not_listed() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    for name in ["a", "b/1", "b/2", "c"] {
        partition.put(&c, name, 0);
    }
    let names = |marker: &str, end_marker: &str, reverse| {
        let (marker, end_marker) = (marker.into(), end_marker.into());
        let limit = 9;
        let delimiter = "/".into();
        let query =
            ListQuery { marker, end_marker, delimiter, limit, reverse, ..Default::default() };
        let page = read::list_objects(&partition.memory, &c, &query).unwrap();
        let name = |listed| match item(listed) {
            Item::Entry { name, .. } | Item::Prefix(name) => name,
        };
        page.items.into_iter().map(name).collect::<Vec<_>>()
    };
    assert_eq!(names("b/", "", false), ["c"]);
    assert_eq!(names("", "b/", true), ["c"]);
    assert_eq!(names("", "b", true), ["c", "b/"]);
}

#[test]
fn a_prefix_of_nothing_but_deleted_names_is_not_listed() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    for name in ["x/1", "x/2", "y/1"] {
        partition.put(&c, name, 0);
    }
    partition.apply_ok(delete(&c, "x/1", None));
    partition.apply_ok(delete(&c, "x/2", None));
    let query = ListQuery { delimiter: "/".into(), limit: 9, ..Default::default() };
    let items = |query: &ListQuery| {
        let page = read::list_objects(&partition.memory, &c, query).unwrap();
        page.items.into_iter().map(item).collect::<Vec<_>>()
    };
    assert_eq!(items(&query), [Item::Prefix("y/".into())]);
    let deleted = ListQuery { deleted: true, ..query };
    assert_eq!(items(&deleted), [Item::Prefix("x/".into())]);
}

#[test]
fn pages_are_bounded_in_bytes() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    for number in 0..4000 {
        let name = format!("{}{number:04}", "n".repeat(1020));
        let commit = partition.build_commit(&c, &name, 0);
        partition.run(Command::Commit(Box::new(commit))).unwrap();
    }
    let mut query = ListQuery { limit: 10_000, ..Default::default() };
    let first = read::list_objects(&partition.memory, &c, &query).unwrap();
    let bytes: usize = first.items.len() * 1024;
    assert!(
        bytes < model::cost::MAX_PAGE_ENTRY_BYTES && bytes > model::cost::MAX_PAGE_ENTRY_BYTES / 2
    );
    query.marker = first.next.unwrap().0;
    let second = read::list_objects(&partition.memory, &c, &query).unwrap();
    assert_eq!((first.items.len() + second.items.len(), second.next), (4000, None));
}

#[test]
fn invalid_listings_are_rejected() {
    let (partition, c) = TestPartition::with_container(Versioning::Suspended);
    let kind = |result: Result<Listing<ObjectEntry>, crate::Failure>| match result {
        Err(crate::Failure::Rejected(error)) => error.kind,
        other => panic!("{other:?}"),
    };
    let zero_limit = ListQuery::default();
    assert_eq!(kind(read::list_objects(&partition.memory, &c, &zero_limit)), ErrorKind::Invalid);
    let query = ListQuery { limit: 1, ..zero_limit };
    let unknown_container = container_id("a", "missing");
    assert_eq!(
        kind(read::list_objects(&partition.memory, &unknown_container, &query)),
        ErrorKind::NotFound
    );
    let account = "missing".parse().unwrap();
    assert!(read::list_containers(&partition.memory, &account, &query).is_err());
    let _ = create_container("a", "b", Versioning::Suspended);
}

#[test]
fn a_page_ends_early_in_a_long_run_of_deleted_names() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    for n in 0..350 {
        let name = format!("gone/{n:06}");
        // Skips the check of the state hash, which gets slower with each object.
        let commit = partition.build_commit(&c, &name, 0);
        partition.run(Command::Commit(Box::new(commit))).unwrap();
        partition.run(delete(&c, &name, None)).unwrap();
    }
    partition.put(&c, "here", 0);
    partition.put(&c, "a first one", 0);
    for (delimiter, reverse) in [("", false), ("/", false), ("", true), ("/", true)] {
        let (ahead, behind) = ("here", "a first one");
        let (ahead, behind) = if reverse { (behind, ahead) } else { (ahead, behind) };
        let mut query = ListQuery {
            delimiter: delimiter.into(),
            limit: 1000,
            reverse,
            marker: behind.into(),
            ..ListQuery::default()
        };
        let first = read::list_objects(&partition.memory, &c, &query).unwrap();
        assert_eq!(first.items, []);
        (query.marker, query.marker_version) =
            first.next.expect("the listing must have another page");
        let second = read::list_objects(&partition.memory, &c, &query).unwrap();
        let names: Vec<_> = second.items.into_iter().map(item).collect();
        assert!(matches!(&names[..], [Item::Entry { name, .. }] if name == ahead), "{names:?}");
        assert_eq!(second.next, None);
    }
}

#[test]
fn a_page_that_ends_among_deleted_names_hides_no_folder() {
    let (mut partition, container) = TestPartition::with_container(Versioning::Unlimited);
    partition.put(&container, "folder/kept", 0);
    let mut has_ended_early = false;
    // Each further name moves the end of the first page, which so passes the deleted `folder/`.
    let earlier_names = (0..260).map(|number| format!("deleted/{number}"));
    for name in ["folder/".to_owned()].into_iter().chain(earlier_names) {
        partition.put(&container, &name, 0);
        partition.apply_ok(delete(&container, &name, None));
        let mut query = ListQuery { delimiter: "/".into(), limit: 10, ..ListQuery::default() };
        let mut page = read::list_objects(&partition.memory, &container, &query).unwrap();
        if let Some((marker, _)) = page.next {
            has_ended_early = true;
            query.marker = marker;
            page = read::list_objects(&partition.memory, &container, &query).unwrap();
        }
        assert_eq!(
            Vec::from_iter(page.items.into_iter().map(item)),
            [Item::Prefix("folder/".into())]
        );
    }
    assert!(has_ended_early);
}
