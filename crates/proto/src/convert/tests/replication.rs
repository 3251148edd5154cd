use super::{
    containers::container_lock,
    objects::{description, entry, lock, protection},
    round_trip,
};
use crate::{
    convert::{current_from, current_to},
    v1::{
        self,
        default_retention::Period,
        record_replication_request::{Compared, Connected, Opened, Release, Settle, Step},
    },
};
use model::{
    Change, ContainerRole, CurrentVersion, DetailsPage, DetailsQuery, ReplicaStatus,
    ReplicationStatus, ReplicationStep, Version, VersionAttributes,
};

fn peer(generation: u64) -> Option<v1::ReplicationPeer> {
    Some(v1::ReplicationPeer { container: vec![51; 32], generation, accepted: 52 })
}

fn checkpoints() -> Option<v1::ReplicaCheckpoints> {
    Some(v1::ReplicaCheckpoints { received: 53, required: 54 })
}

fn position(version: u64) -> Option<v1::VersionPosition> {
    Some(v1::VersionPosition { name: "position".into(), version })
}

fn failure() -> Option<v1::ReplicationFailure> {
    Some(v1::ReplicationFailure { reason: 3, message: "denied".into(), time: 55, attempts: 56 })
}

fn comparison(ended: u64) -> Option<v1::ReplicationComparison> {
    Some(v1::ReplicationComparison {
        number: 57,
        initial: true,
        started: 58,
        ended: Some(ended),
        cursor: position(59),
        versions: 60,
        skipped: 61,
        differing: 62,
        extra: 63,
        names: vec!["cat".into()],
    })
}

fn status() -> v1::ReplicationStatus {
    v1::ReplicationStatus {
        account: "acme".into(),
        container: "photos".into(),
        rule: Some(v1::ReplicationRule {
            remote: "remote".into(),
            bucket: "target".into(),
            document: "document".into(),
        }),
        mode: Some(1),
        paused: Some(2),
        revision: 3,
        started: 4,
        time: 5,
        identity: peer(6),
        versioning: 7,
        lock: Some(container_lock(Period::Years(8))),
        discard: true,
        peer: peer(9),
        connected: Some(10),
        error: failure(),
        holder: Some(vec![11; 16]),
        due: Some(12),
        queued: 13,
        failed: 14,
        behind_since: Some(15),
        complete_up_to: Some(16),
        comparison: comparison(17),
        compared: comparison(18),
        confirmed: 19,
        date: Some(20),
        connected_date: Some(21),
        compared_date: Some(22),
        data_check: Some(v1::DataCheck {
            number: 23,
            reads_data: true,
            versions_read: 24,
            source_losses: true,
            target_losses: true,
        }),
        worker_paused: true,
        fenced: true,
        warnings: vec!["warning".into()],
        superseded_count: 25,
        superseded_latest: vec![v1::Fingerprint { size: 26, md5: Some(vec![27; 16]) }],
    }
}

#[test]
fn statuses_of_sources_and_replicas_round_trip() {
    round_trip::<ReplicationStatus, _>(status());
    round_trip::<ReplicaStatus, _>(v1::ReplicaStatus {
        account: "acme".into(),
        container: "photos".into(),
        user: "acme:ann".into(),
        identity: peer(1),
        source: peer(2),
        contact: Some(3),
        complete_up_to: Some(4),
        checkpoints: checkpoints(),
        leader: 5,
    });
    round_trip::<ContainerRole, _>(v1::ContainerRole {
        rule: Some(1),
        replica: true,
        aliases: true,
        fenced: true,
    });
}

#[test]
fn changes_and_steps_round_trip() {
    let change = v1::Change {
        name: "cat".into(),
        since: 1,
        stamp: 2,
        read: 3,
        sent: Some(4),
        failure: failure(),
        changed: Some(5),
        lowest: Some(6),
    };
    round_trip::<Change, _>(change.clone());
    for step in [
        Step::Take(1),
        Step::Renew(2),
        Step::Opened(Opened { peer: peer(1), checkpoints: checkpoints() }),
        Step::Connected(Connected { mode: 1, peer: peer(2) }),
        Step::Settle(Settle {
            outcomes: vec![v1::Change { since: 0, changed: None, lowest: None, ..change }],
        }),
        Step::Compare(v1::Empty {}),
        Step::Compared(Compared {
            number: 1,
            cursor: position(2),
            ended: true,
            versions: 3,
            skipped: 4,
            extra: 5,
            differing: vec!["cat".into()],
        }),
        Step::Pause(2),
        Step::Release(Release { pause: 1, idle: 2, error: failure() }),
    ] {
        round_trip::<ReplicationStep, _>(step);
    }
}

#[test]
fn writes_of_sessions_round_trip() {
    round_trip::<VersionAttributes, _>(v1::VersionAttributes {
        version: 1,
        null: true,
        created: 2,
        modified: 3,
        delete_at: Some(4),
        description: Some(description()),
        protection: Some(protection()),
        lock: Some(lock()),
        foreign_id: Some("foreign id".into()),
        foreign_etag: Some("foreign etag".into()),
    });
    for current in [
        CurrentVersion::Unchanged,
        CurrentVersion::Newest,
        CurrentVersion::None,
        CurrentVersion::Version { version: Version(1), since: Some(2), until: Some(3) },
    ] {
        assert_eq!(current_from(current_to(current)), current);
    }
}

#[test]
fn listings_of_details_round_trip() {
    let query = v1::DetailsQuery {
        job: Some(vec![1; 16]),
        names: vec!["cat".into()],
        after: position(2),
        through: position(3),
        limit: 4,
        current: true,
        data: true,
        per_name: 5,
    };
    assert_eq!(v1::DetailsQuery::from(&DetailsQuery::try_from(query.clone()).unwrap()), query);
    let details = v1::VersionDetails {
        entry: Some(entry()),
        null: true,
        stored_size: 1,
        description: Some(description()),
        protection: Some(protection()),
        foreign_id: Some("foreign id".into()),
        foreign_etag: Some("foreign etag".into()),
        timeline: Some(v1::Timeline {
            turns: (1..=3).map(|kind| v1::Turn { kind, date: 4, log_time: 5 }).collect(),
            forgotten_until: 6,
            edited: Some(7),
        }),
        data: Some(v1::SmallBytes { bytes: "data".into() }),
    };
    round_trip::<DetailsPage, _>(v1::DetailsPage {
        versions: vec![details],
        queued: vec!["dog".into()],
        next: position(2),
    });
}
