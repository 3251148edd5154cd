//! Replication: builders for its commands, and their tests. `histories::mirror` mirrors random histories.

mod details;
mod healing;
mod queues;
pub(super) mod renames;
mod replicas;
mod rollbacks;
mod sessions;

use super::{harness::TestPartition, objects::*};
use crate::{
    BeginRecovery, Command, CommandResponse, ImportBody, LogTime, RecordReplication, SetReplica,
    SetReplication, SyncObject, SyncedVersion, read,
};
use model::{
    Change, ChangesQuery, Checkpoints, ComparedRange, ContainerLock, ContentId, CurrentVersion,
    DetailsQuery, FailureReason, Hash, JobId, Node, NodeId, Peer, ReplicaAction, ReplicaRefusal,
    ReplicationAction, ReplicationFailure, ReplicationMode, ReplicationRule, ReplicationStatus,
    ReplicationStep, SmallBytes, Version, VersionAttributes, VersionDetails, Versioning,
};

const HOLDER: JobId = JobId([1; 16]);
pub(super) const TAKE: ReplicationStep = ReplicationStep::Take { lease: SECOND };

pub(super) fn set_rule(action: ReplicationAction) -> Command {
    Command::SetReplication(SetReplication { container: container(), incarnation: 1, action })
}

pub(super) fn start(bucket: &str) -> Command {
    set_rule(ReplicationAction::Start(ReplicationRule::new(
        "b".into(),
        bucket.into(),
        "<r/>".into(),
    )))
}

pub(super) fn step(step: ReplicationStep) -> Command {
    Command::RecordReplication(RecordReplication { container: container(), holder: HOLDER, step })
}

/// The other site, after `generation` restores.
pub(super) fn peer(generation: u64) -> Peer {
    Peer::new(Hash([2; 32]), generation, 0)
}

pub(super) fn opened(received: u64, required: u64) -> Command {
    step(ReplicationStep::Opened { peer: peer(0), checkpoints: Checkpoints { received, required } })
}

pub(super) fn connected(peer: Peer) -> Command {
    step(ReplicationStep::Connected { mode: ReplicationMode::Mirror, peer })
}

pub(super) fn failure() -> Option<ReplicationFailure> {
    Some(ReplicationFailure::new(FailureReason::Full, "full"))
}

pub(super) fn set_replica(action: ReplicaAction) -> Command {
    Command::SetReplica(SetReplica { container: container(), incarnation: 1, action })
}

pub(super) fn accept(discard: bool) -> Command {
    set_replica(ReplicaAction::Accept { user: "a:u".parse().unwrap(), discard })
}

pub(super) fn open(source: Peer, discard: bool) -> Command {
    let lock = Some(ContainerLock::default());
    set_replica(ReplicaAction::Open { source, discard, versioning: Versioning::Unlimited, lock })
}

fn restore() -> Command {
    let node = Node { id: NodeId(9), address: "restored:1".into() };
    Command::BeginRecovery(BeginRecovery { generation: 5, backup_time: 4, node })
}

pub(super) fn sync(session: JobId, remove: &[u64], write: Option<SyncedVersion>) -> SyncObject {
    SyncObject {
        container: container(),
        session,
        object: object(),
        remove: remove.iter().copied().map(Version).collect(),
        write,
        current: CurrentVersion::Unchanged,
        delete_grace: 1000,
        timeline: None,
    }
}

/// A version whose number is also its size, and gives its alias: `v1`.
pub(super) fn synced(number: u64) -> SyncedVersion {
    let mut attributes = VersionAttributes { version: Version(number), ..Default::default() };
    attributes.foreign.id = Some(format!("v{number}"));
    let (content, bytes) =
        (ContentId(u128::from(number).to_be_bytes()), SmallBytes(vec![0; number as usize].into()));
    let body = ImportBody::Bytes { content, hash: Hash([7; 32]), md5: None, bytes };
    SyncedVersion { attributes, body: Some(("EC22".parse().unwrap(), body)) }
}

impl TestPartition {
    /// A source whose job is held, and whose target is complete.
    fn source() -> Self {
        let mut partition = Self::at_highest_level(Versioning::Unlimited);
        partition.start_job();
        partition.end_comparison(&[]);
        partition
    }

    pub(super) fn replica() -> (Self, JobId) {
        let mut partition = Self::at_highest_level(Versioning::OFF);
        partition.audited(accept(false));
        let session = partition.open_session(open(peer(0), false));
        (partition, session)
    }

    pub(super) fn open_session(&mut self, open: Command) -> JobId {
        match self.audited(open) {
            CommandResponse::Session { session, .. } => session,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn start_job(&mut self) {
        for command in [start("c"), step(TAKE), connected(peer(0))] {
            self.audited(command);
        }
    }

    /// Applies a command that must be accepted, and checks the records of replication.
    pub(super) fn audited(&mut self, command: impl Into<Command>) -> CommandResponse {
        let response = self.run(command).unwrap();
        assert_eq!(read::audit_replication(&self.memory).unwrap(), [""; 0]);
        response
    }

    fn refusal(&mut self, command: impl Into<Command>) -> ReplicaRefusal {
        let error = self.expect_error(command);
        let Some(model::ErrorCause::Replica(refusal)) = error.cause else { panic!("{error}") };
        refusal
    }

    pub(super) fn replication(&self) -> ReplicationStatus {
        read::replication(&self.memory, &container(), LogTime::from_micros(self.time))
            .unwrap()
            .unwrap()
    }

    fn end_comparison(&mut self, differing: &[&str]) {
        let number = self.replication().comparison.unwrap().number;
        let differing = differing.iter().map(|name| name.parse().unwrap()).collect();
        let range = ComparedRange { number, ended: true, differing, ..Default::default() };
        self.audited(step(ReplicationStep::Compared(range)));
    }

    /// A whole list of the queue, read in pages of one name.
    pub(super) fn queue(&self, failed: bool) -> Vec<Change> {
        let (mut all, mut query) =
            (Vec::new(), ChangesQuery { failed, limit: 1, ..Default::default() });
        while let Some(change) = read::changes(&self.memory, &container(), &query).unwrap().pop() {
            query.after = Some((change.since, change.name.clone()));
            all.push(change);
        }
        all
    }

    pub(super) fn settle_all(&mut self, changes: &[Change], failure: Option<ReplicationFailure>) {
        let outcomes = changes.iter().map(|change| change.outcome(failure.clone()));
        self.audited(step(ReplicationStep::Settle(outcomes.collect())));
    }

    /// The versions of all pages.
    pub(super) fn details(&self, mut query: DetailsQuery) -> Vec<VersionDetails> {
        let mut all = Vec::new();
        loop {
            let page = read::version_details(&self.memory, &container(), &query).unwrap();
            all.extend(page.versions);
            if page.next.is_none() {
                return all;
            }
            assert!(page.next > query.after);
            query.after = page.next;
        }
    }
}
