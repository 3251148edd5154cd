//! Accepting and promoting a replica, and who may write it.

use super::*;
use crate::{
    Date, SetBucketSite, SetFrozen,
    tests::{buckets::put_configuration, uploads},
};
use model::{
    DocumentKind, ErrorKind, Frozen, JobKind, Rules, Which,
    sites::{BucketChange, Contents},
};

#[test]
fn a_replica_takes_no_write_expiry_or_lifecycle_until_it_is_promoted() {
    let (mut replica, session) = TestPartition::replica();
    let mut expired = synced(1);
    expired.attributes.delete_at = Some(1);
    replica.audited(sync(session, &[], Some(expired)));
    replica.audited(put_configuration(DocumentKind::Lifecycle, Some(b"rules")));
    replica.audited(lock_container(None));
    for command in [
        replica.build_store(Rules::Swift, 1).into(),
        remove(Rules::S3, Which::Current).into(),
        update_metadata(Rules::S3, Which::Current).into(),
        lock_object(Which::Current).into(),
        make_current(Version(1), None).into(),
        discard_data(None).into(),
        purge(1, None).into(),
        empty_container(9).into(),
        uploads::create().into(),
        set_versioning(Versioning::Keep(2)).into(),
        expire(vec![(object(), Version(1))]),
        Command::DeleteContainer { container: container() },
        start("c"),
    ] {
        assert_eq!(replica.refusal(command), ReplicaRefusal::ReadOnly);
    }
    assert_eq!(
        (replica.build_expire(), replica.job(JobKind::Lifecycle).due),
        (expire(vec![]), None)
    );

    replica.audited(set_replica(ReplicaAction::Promote));
    assert_eq!(replica.job(JobKind::Lifecycle).due, Some(replica.time));
    assert_eq!(replica.refusal(sync(session, &[1], None)), ReplicaRefusal::NotReplica);
    assert_eq!(replica.refusal(open(peer(0), true)), ReplicaRefusal::NotReplica);
    replica.audited(replica.build_expire());
    replica.store(Rules::S3, 2);
    assert_eq!(replica.version_summary(), "[2]");
}

#[test]
fn a_session_ends_with_the_next_one_a_restore_or_another_user() {
    let other = ReplicaAction::Accept { user: "a:v".parse().unwrap(), discard: false };
    for (command, is_same) in [
        (open(peer(0), false), true),
        (set_replica(other), true),
        (restore(), false),
        (accept(true), false),
    ] {
        let (mut replica, session) = TestPartition::replica();
        replica.audited(accept(false));
        let before = read::replica_session(&replica.memory, &container(), session).unwrap();
        replica.audited(command);
        let progress = set_replica(ReplicaAction::Progress {
            session,
            complete_up_to: Some(1),
            checkpoint: 2,
        });
        for late in [progress, sync(session, &[], None).into()] {
            assert_eq!(replica.refusal(late), ReplicaRefusal::SessionEnded);
        }
        let query = DetailsQuery { job: Some(session), ..Default::default() };
        assert!(read::version_details(&replica.memory, &container(), &query).is_err());
        let after = read::replicas(&replica.memory, None, 9).unwrap();
        assert_eq!(after[0].identity == before.identity, is_same);
    }
}

#[test]
fn a_replica_follows_one_source_in_one_generation() {
    let (mut replica, _) = TestPartition::replica();
    assert_eq!(replica.refusal(open(Peer::named(b"x"), true)), ReplicaRefusal::OtherSource);
    assert_eq!(replica.refusal(open(peer(1), false)), ReplicaRefusal::SourceRestored);
    replica.audited(open(peer(1), true));
    assert_eq!(replica.refusal(open(peer(0), true)), ReplicaRefusal::OtherSource);
    replica.audited(accept(true));
    replica.audited(open(Peer::named(b"x"), false));
}

#[test]
fn a_used_container_becomes_a_replica_only_of_its_complete_mirror() {
    let mut site = TestPartition::at_highest_level(Versioning::Unlimited);
    site.store(Rules::S3, 1);
    assert_eq!(site.expect_error_kind(accept(false)), ErrorKind::Conflict);
    site.start_job();
    site.expect_error(accept(false));
    site.end_comparison(&["o"]);
    site.settle_all(&site.queue(false), failure());
    assert!(site.expect_error(accept(false)).message.contains("unsent changes of 1 object:"));
    site.settle_all(&site.queue(true), None);

    let mut copied = site.clone();
    copied.audited(step(ReplicationStep::Connected { mode: ReplicationMode::Copy, peer: peer(0) }));
    copied.end_comparison(&[]);
    copied.expect_error(accept(false));

    site.audited(Command::SetFrozen(SetFrozen {
        container: container(),
        frozen: Frozen::Forever,
        job: None,
    }));
    site.audited(accept(false));
    assert_eq!(site.refusal(open(Peer::named(b"x"), false)), ReplicaRefusal::OtherSource);
    let session = site.open_session(open(peer(0), false));
    site.audited(sync(session, &[], Some(synced(2))));
    assert_eq!(site.version_summary(), "[1] 2");
}

#[test]
fn a_container_is_no_older_than_the_versions_from_a_source_whose_clock_is_ahead() {
    let (mut replica, session) = TestPartition::replica();
    let (mut ahead, time) = (synced(2), replica.time + SECOND);
    ahead.attributes.created = time;
    replica.audited(sync(session, &[], Some(ahead)));
    replica.audited(sync(session, &[], Some(synced(1))));
    replica.audited(set_replica(ReplicaAction::Promote));
    let record = crate::kv::containers::container::read(&replica.memory, &container());
    assert_eq!(record.unwrap().unwrap().modified, Date::from_micros(time));
}

/// The harness also checks that the plan covers what the command reads.
#[test]
fn a_mirror_plans_the_scans_of_accepting_and_promoting_a_container() {
    let user = "a:u".parse().unwrap();
    let mut partition = TestPartition::at_highest_level(Versioning::OFF);
    for change in [
        BucketChange::Accept { user, contents: Contents::Sent },
        BucketChange::Promote { is_drill: false },
    ] {
        let set = SetBucketSite { container: container(), incarnation: 1, order: None, change };
        let command = Command::SetBucketSite(Box::new(set));
        assert!(crate::scans_container(&command), "{command:?}");
        assert_eq!(partition.audited(command), CommandResponse::Progress { complete: true });
    }
}
