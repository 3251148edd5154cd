use super::{property, round_trip, round_trip_except};
use crate::{
    convert::versioning_to,
    v1::{self, container::Frozen, default_retention::Period, listed_container::Item},
};
use model::{
    Account, Claim, Container, ContainerEntry, Event, Job, JobStep, ListQuery, Listing, Versioning,
};

pub(super) fn container_lock(period: Period) -> v1::ContainerLock {
    let mode = v1::LockMode::Governance.into();
    v1::ContainerLock { retention: Some(v1::DefaultRetention { mode, period: Some(period) }) }
}

#[test]
fn accounts_and_claims_round_trip() {
    round_trip::<Account, _>(v1::Account {
        name: "acme".into(),
        containers: 1,
        objects: 2,
        bytes: 3,
        created: 4,
        properties: vec![property("k", "v")],
        live_objects: 5,
        live_bytes: 6,
        suspended: true,
    });
    round_trip::<Claim, _>(v1::Claim { account: "acme".into(), time: 1 });
}

#[test]
fn containers_round_trip() {
    let lease = v1::FreezeLease { job: vec![16; 16], until: 17 };
    for frozen in [Frozen::FrozenUntil(lease), Frozen::FrozenForever(true)] {
        round_trip::<Container, _>(v1::Container {
            id: vec![1; 32],
            account: "acme".into(),
            name: "photos".into(),
            incarnation: 2,
            created: 3,
            modified: 4,
            policy: Some("WIDE".into()),
            versioning: Versioning::Newest(5).number(),
            exact_versioning: Some(versioning_to(Versioning::Newest(5))),
            quota: Some(6),
            objects: 7,
            bytes: 8,
            properties: vec![property("k", "v")],
            snapshot_of: Some(vec![9; 32]),
            live_objects: 10,
            live_bytes: 11,
            lock: Some(container_lock(Period::Days(12))),
            uploading: 13,
            documents: vec![v1::DocumentRevision {
                kind: v1::DocumentKind::Cors.into(),
                revision: 14,
            }],
            frozen: Some(frozen),
            role: None,
            lost_history: Vec::new(),
            history_since: None,
        });
    }
}

#[test]
fn filters_and_rankings_round_trip() {
    round_trip::<model::ObjectFilter, _>(v1::ObjectFilter {
        names: vec!["*.jpg".into()],
        path: Some("2025/*".into()),
        ignore_case: true,
        larger_than: Some(1),
        smaller_than: Some(2),
        modified_after: Some(3),
        modified_before: Some(4),
        tags: vec![v1::TagCondition { key: "k".into(), value: Some("v".into()) }],
    });
    for order in 1..=4 {
        round_trip::<model::Ranking, _>(v1::Ranking { order, count: 5 });
    }
}

#[test]
fn listings_of_containers_round_trip() {
    round_trip::<ListQuery, _>(v1::ListQuery {
        prefix: "prefix".into(),
        delimiter: "/".into(),
        marker: "first".into(),
        marker_version: Some(3),
        end_marker: "last".into(),
        limit: 4,
        versions: true,
        deleted: true,
        properties: true,
        with_deleted: true,
        reverse: true,
        tags: true,
        rules: v1::Rules::Swift.into(),
    });
    let entry = v1::ContainerEntry {
        name: "photos".into(),
        objects: 1,
        bytes: 2,
        modified: 3,
        live_objects: 4,
        live_bytes: 5,
        created: Some(6),
    };
    let items = [Item::Entry(entry), Item::Prefix("prefix".into())];
    round_trip::<Listing<ContainerEntry>, _>(v1::ListContainersResponse {
        items: items.map(|item| v1::ListedContainer { item: Some(item) }).into(),
        next_marker: Some("next".into()),
    });
}

#[test]
fn jobs_round_trip() {
    let counts = Some(v1::JobCounts { seen: 1, done: 2, failed: 3 });
    for kind in [v1::DocumentKind::Lifecycle, v1::DocumentKind::Notifications] {
        let job = v1::Job {
            kind: kind.into(),
            account: "acme".into(),
            container: "photos".into(),
            document: 4,
            holder: Some(vec![5; 16]),
            due: Some(6),
            cursor: vec![7],
            counts,
            last_ended: Some(8),
            last_counts: Some(v1::JobCounts { seen: 9, done: 10, failed: 11 }),
            waiting: 12,
            dropped: 13,
        };
        round_trip::<Vec<Job>, _>(v1::Jobs { jobs: vec![job] });
    }
    for cursor in [Some(vec![4]), None] {
        round_trip::<JobStep, _>(v1::JobStep { counts, cursor, wait: 5 });
    }
}

#[test]
fn events_round_trip() {
    let event = v1::Event {
        id: Some(v1::EventId { sequence: 11, number: 12 }),
        kind: v1::EventKind::Marked.into(),
        time: 13,
        object: "cat".into(),
        version_kind: v1::IdKind::Number.into(),
        version: 14,
        size: 15,
        etag: Some("etag".into()),
        cause: Some(v1::Cause {
            user: Some("acme:ann".into()),
            address: Some("192.0.2.1".into()),
            via: 2,
        }),
        alias: None,
    };
    for kind in 1..=4 {
        round_trip::<Event, _>(v1::Event { kind, ..event.clone() });
    }
    let unversioned = v1::Event { version_kind: v1::IdKind::None.into(), version: 0, ..event };
    round_trip_except::<Event, _>(unversioned, &["version"]);
}
