//! Pages of version details.

use super::*;
use crate::tests::harness::delete;
use model::{ObjectName, VersionPosition};

#[test]
fn each_page_has_exactly_the_versions_and_queued_names_of_its_range() {
    let (mut source, id) = (TestPartition::source(), container());
    for name in ["b", "b", "f", "h"] {
        source.put(&id, name, 1);
    }
    source.settle_all(&source.queue(false), None);
    source.put(&id, "b", 1);
    for name in ["a", "b\0", "d", "e", "i", "j"] {
        let version = source.put(&id, name, 1);
        source.audited(delete(&id, name, Some(version)));
    }
    let queued =
        ["a", "b", "b\0", "d", "e", "i", "j"].map(|name| name.parse::<ObjectName>().unwrap());
    let all = source.details(DetailsQuery::default());
    assert_eq!(all.len(), 5);
    let ends = queued.iter().cloned().map(VersionPosition::end_of);
    for through in all.iter().map(VersionDetails::position).chain(ends).map(Some).chain([None]) {
        for limit in 1..4 {
            let mut query = DetailsQuery { through: through.clone(), limit, ..Default::default() };
            loop {
                let page = read::version_details(&source.memory, &id, &query).unwrap();
                let last = page.next.as_ref().or(through.as_ref());
                let (mut versions, mut names) = (all.clone(), queued.to_vec());
                versions.retain(|at| {
                    query.after < Some(at.position())
                        && last.is_none_or(|last| at.position() <= *last)
                });
                names.retain(|name| {
                    query.after < Some(VersionPosition::end_of(name.clone()))
                        && last.is_none_or(|last| *name <= last.name)
                });
                assert!(versions.len().max(names.len()) <= limit as usize);
                assert_eq!((page.versions, page.queued), (versions, names), "{query:?}");
                let Some(next) = page.next else { break };
                query.after = Some(next);
            }
        }
    }
}

#[test]
fn inline_data_counts_against_the_size_of_a_page() {
    let mut partition = TestPartition::at_highest_level(Versioning::OFF);
    for name in 0..17 {
        partition.apply_store(partition.build_small_store(&name.to_string(), 128 << 10));
    }
    for (data, count) in [(false, 17), (true, 16)] {
        let query = DetailsQuery { data, ..Default::default() };
        let page = read::version_details(&partition.memory, &container(), &query).unwrap();
        assert_eq!((page.versions.len(), page.next.is_some()), (count, data));
        assert_eq!(page.versions[0].data.is_some(), data);
    }
}
