//! Checkpoints tell a site that was rolled back from one that only crashed.

use super::*;
use crate::kv::RecordKind;
use model::{PauseReason, Rules};

impl TestPartition {
    fn checkpoint(&mut self) -> u64 {
        self.audited(connected(peer(0)));
        self.replication().connected.unwrap()
    }

    /// Sends a new version, and returns the checkpoint after it.
    fn send_version(&mut self) -> u64 {
        self.store(Rules::S3, 1);
        let checkpoint = self.checkpoint();
        self.settle_all(&self.queue(false), None);
        checkpoint
    }

    fn status_after(&self, command: Command) -> ReplicationStatus {
        let mut site = self.clone();
        site.audited(command);
        site.replication()
    }

    /// Removes the rule, mirrors to another target, and sets the first rule again.
    fn replace_rule(&mut self) {
        let (stop, other) = (set_rule(ReplicationAction::Stop), connected(Peer::named(b"d")));
        for command in [stop, start("d"), step(TAKE), other, start("c"), step(TAKE)] {
            self.audited(command);
        }
    }
}

#[test]
fn an_unknown_checkpoint_pauses_a_source_in_spite_of_a_failed_name_or_a_new_rule() {
    let mut source = TestPartition::source();
    source.store(Rules::S3, 1);
    let last = source.checkpoint();
    source.settle_all(&source.queue(false), failure());
    for _ in 0..2 {
        assert_eq!(source.status_after(opened(last, 0)).paused, None);
        assert_eq!(source.status_after(opened(last + 1, 0)).paused, Some(PauseReason::Diverged));
        source.replace_rule();
    }
}

#[test]
fn discard_does_not_cover_what_the_replica_receives_afterwards() {
    let mut source = TestPartition::source();
    let unknown = source.checkpoint() + 1;
    let resume = set_rule(ReplicationAction::Resume { discard: true });
    for command in [opened(unknown, 0), resume, step(TAKE), opened(unknown, 0)] {
        source.audited(command);
    }
    let last = source.checkpoint();
    assert!(source.replication().discard);
    assert_eq!(source.status_after(opened(unknown, 0)).paused, None);
    assert_eq!(source.status_after(opened(last + 1, 0)).paused, Some(PauseReason::Diverged));
}

#[test]
fn a_pause_that_needs_discard_outlasts_the_rule() {
    for cause in [restore(), step(ReplicationStep::Pause(PauseReason::Diverged))] {
        let mut source = TestPartition::source();
        source.audited(cause);
        let paused = source.replication().paused;
        for _ in 0..2 {
            source.replace_rule();
            source.audited(connected(peer(0)));
            assert_eq!(source.replication().paused, paused);
        }
        source.audited(set_rule(ReplicationAction::Resume { discard: true }));
        source.start_job();
        source.replace_rule();
        assert_eq!(source.status_after(connected(peer(0))).paused, None);
    }
}

#[test]
fn only_a_replica_that_lacks_a_settled_write_is_compared_from_the_start() {
    let mut source = TestPartition::source();
    let settled = source.send_version();
    source.audited(step(ReplicationStep::Compare));
    // A crash loses this one.
    source.checkpoint();
    assert!(source.status_after(opened(settled, 0)).complete_up_to.is_some());
    source.audited(opened(settled - 1, 0));
    let status = source.replication();
    assert_eq!((status.complete_up_to, status.paused), (None, None));
    assert_eq!(status.comparison.unwrap().number, source.index);
    source.expect_error(accept(false));
}

#[test]
fn a_failback_pauses_only_if_the_promoted_replica_lacks_a_settled_write() {
    let mut former = TestPartition::source();
    let settled = former.send_version();
    former.checkpoint();
    former.audited(accept(false));
    let status = read::replica(&former.memory, &container()).unwrap().unwrap();
    for (checkpoint, paused) in [(settled, None), (settled - 1, Some(PauseReason::Diverged))] {
        let (mut site, session) = TestPartition::replica();
        let progress = ReplicaAction::Progress { session, complete_up_to: None, checkpoint };
        for command in
            [set_replica(progress), set_replica(ReplicaAction::Promote), start("c"), step(TAKE)]
        {
            site.audited(command);
        }
        assert_eq!(site.status_after(opened(0, status.checkpoints.required)).paused, paused);
    }
}

#[test]
fn the_peers_are_deleted_with_their_container() {
    let mut source = TestPartition::source();
    assert_eq!(source.count_records(&[RecordKind::ReplicationPeers]), 1);
    source.audited(Command::DeleteContainer { container: container() });
    assert_eq!(source.count_records(&[RecordKind::ReplicationPeers]), 0);
}
