//! The commands of feature level 12 for replication. They come first, because a session's id depends on its log index.

use crate::{
    Command, SyncObject,
    tests::{level, objects::object, replication::*},
};
use model::{
    Change, ComparedRange, CurrentVersion, PauseReason, ReplicaAction, ReplicationAction,
    ReplicationStep, Version, VersionPosition,
};

pub(super) fn commands() -> Vec<Command> {
    let mut partition = super::partition_at(level::REPLICATION);
    partition.audited(accept(true));
    let session = partition.open_session(open(peer(0), false));
    let current =
        CurrentVersion::Version { version: Version(1), since: Some(2), until: Some(u64::MAX) };
    let (number, cursor) = (partition.index + 4, Some(VersionPosition::end_of(object())));
    let range = ComparedRange {
        number,
        cursor,
        versions: 3,
        differing: vec![object()],
        ..Default::default()
    };
    let outcome = Change::new(object(), 0, number + 3, u64::MAX).outcome(failure());
    vec![
        accept(true),
        open(peer(0), false),
        SyncObject {
            object: "r".parse().unwrap(),
            current,
            ..sync(session, &[2], Some(synced(1)))
        }
        .into(),
        set_replica(ReplicaAction::Progress { session, complete_up_to: Some(7), checkpoint: 8 }),
        set_replica(ReplicaAction::Promote),
        start("c"),
        step(TAKE),
        connected(peer(1)),
        step(ReplicationStep::Compared(range)),
        step(ReplicationStep::Settle(vec![outcome])),
        step(ReplicationStep::Renew { lease: 5 }),
        step(ReplicationStep::Compare),
        opened(0, 8),
        step(ReplicationStep::Release { pause: 0, idle: 9, error: failure() }),
        step(TAKE),
        step(ReplicationStep::Pause(PauseReason::Diverged)),
        set_rule(ReplicationAction::Resume { discard: true }),
        set_rule(ReplicationAction::Verify),
        set_rule(ReplicationAction::Stop),
    ]
}
