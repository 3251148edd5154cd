//! Rules of jobs and events.

use super::{
    buckets::put_configuration,
    harness::{DAY, TestPartition, delete},
    level,
    objects::*,
};
use crate::{
    Command, CommandResponse, LogTime, RecordJob, StoreObject, UpdateContainer,
    machine::containers::job::MAX_PENDING_EVENTS, read,
};
use model::{
    Condition, DocumentKind, ErrorKind, Event, EventKind, Job, JobCounts, JobId,
    JobKind::{self, Lifecycle, Notifications},
    JobStep, Rules, VersionId, Versioning, Via, Which,
};

const COUNTS: JobCounts = JobCounts { seen: 3, done: 2, failed: 1 };

pub(super) fn hold_lease(lease: u64) -> JobStep {
    JobStep::Hold { lease, cursor: vec![7], counts: COUNTS }
}

pub(super) fn end_pass(pause: u64) -> JobStep {
    JobStep::End { counts: COUNTS, pause }
}

pub(super) fn record_step(job: &Job, holder: u8, step: JobStep) -> Command {
    let ((container, kind), holder) = (job.place(), JobId([holder; 16]));
    Command::RecordJob(Box::new(RecordJob { container, kind, expected: job.into(), holder, step }))
}

impl TestPartition {
    fn with_configuration(kind: DocumentKind, versioning: Versioning) -> Self {
        let mut partition = Self::at_highest_level(versioning);
        partition.apply_ok(put_configuration(kind, Some(b"rules")));
        partition
    }

    pub(super) fn job(&self, kind: JobKind) -> Job {
        let jobs = read::jobs_of(&self.memory, &container()).unwrap();
        jobs.into_iter().find(|job| job.kind == kind).unwrap()
    }

    /// The due jobs, as a node finds them when it resumes from an earlier query.
    fn due_jobs(&self, from: &mut u64) -> Vec<Job> {
        let (jobs, next) = read::due_jobs(
            &self.memory,
            LogTime::from_micros(*from),
            LogTime::from_micros(self.time),
            9,
        )
        .unwrap();
        *from = next.as_micros();
        jobs
    }

    fn deliver_events(&mut self) -> Vec<Event> {
        let events = read::events(&self.memory, &container(), usize::MAX).unwrap();
        if let Some(last) = events.last() {
            self.apply_ok(Command::EventsDone { container: container(), through: last.id });
        }
        events
    }
}

#[test]
fn a_job_has_one_holder_and_the_next_resumes_at_its_cursor() {
    let mut partition =
        TestPartition::with_configuration(DocumentKind::Lifecycle, Versioning::Suspended);
    let from = &mut 0;
    let unleased = partition.due_jobs(from).remove(0);
    assert_eq!(
        partition.expect_error_kind(record_step(&unleased, 1, hold_lease(301 * SECOND))),
        ErrorKind::Invalid
    );
    partition.apply_ok(record_step(&unleased, 1, hold_lease(SECOND)));
    let leased = partition.job(Lifecycle);
    for seen in [&unleased, &leased] {
        assert_eq!(
            partition.expect_error_kind(record_step(seen, 2, hold_lease(SECOND))),
            ErrorKind::Conflict
        );
    }
    assert_eq!(partition.due_jobs(from), []);

    partition.time += SECOND;
    assert_eq!(partition.due_jobs(from)[0].cursor, [7]);
    partition.apply_ok(record_step(&leased, 2, hold_lease(SECOND)));
    assert_eq!(
        partition.expect_error_kind(record_step(&leased, 1, end_pass(DAY))),
        ErrorKind::Conflict
    );
    partition.apply_ok(record_step(&partition.job(Lifecycle), 2, end_pass(DAY)));
    assert_eq!(partition.due_jobs(from), []);
    partition.time += DAY;
    let next = partition.due_jobs(from).remove(0);
    assert_eq!((next.holder, next.cursor, next.last.unwrap().counts), (None, vec![], COUNTS));
}

#[test]
fn a_new_configuration_restarts_the_pass() {
    let mut partition =
        TestPartition::with_configuration(DocumentKind::Lifecycle, Versioning::Suspended);
    partition.apply_ok(record_step(&partition.job(Lifecycle), 1, hold_lease(SECOND)));
    let leased = partition.job(Lifecycle);
    partition.apply_ok(put_configuration(DocumentKind::Lifecycle, Some(b"other rules")));
    assert_eq!(
        partition.expect_error_kind(record_step(&leased, 1, end_pass(DAY))),
        ErrorKind::Conflict
    );
    assert!(partition.due_jobs(&mut 0)[0].cursor.is_empty());
    partition.apply_ok(put_configuration(DocumentKind::Lifecycle, None));
    assert!(!partition.has_bucket_records());
}

#[test]
fn a_delivery_is_due_while_events_are_pending() {
    let mut partition =
        TestPartition::with_configuration(DocumentKind::Notifications, Versioning::Suspended);
    let from = &mut 0;
    assert_eq!(partition.due_jobs(from), []);
    partition.store(Rules::S3, 1);
    partition.apply_ok(record_step(&partition.due_jobs(from)[0], 1, hold_lease(SECOND)));
    let leased = partition.job(Notifications);
    assert_eq!(partition.deliver_events().len(), 1);
    // An event between the holder's last read and the end of its pass is not lost.
    partition.store(Rules::S3, 2);
    partition.apply_ok(record_step(&leased, 1, end_pass(0)));
    assert_eq!(partition.due_jobs(from)[0].waiting, 1);
    assert_eq!(partition.deliver_events()[0].size, 2);
    assert_eq!(partition.due_jobs(from), []);
}

#[test]
fn changes_through_every_protocol_emit_events() {
    use EventKind::{Marked, Removed, Stored};
    let mut initial =
        TestPartition::with_configuration(DocumentKind::Notifications, Versioning::Unlimited);
    let old = initial.store(Rules::S3, 1);
    initial
        .apply_store(StoreObject { delete_at: Some(NOW + 9), ..initial.build_store(Rules::S3, 2) });
    let first = initial.deliver_events().remove(0);
    assert_eq!((first.version, first.etag), (Some(VersionId::Number(old)), Some("07".repeat(32))));
    let rejected_put =
        StoreObject { conditions: vec![Condition::Absent], ..initial.build_store(Rules::S3, 3) };
    let table: [(Command, &[EventKind]); 12] = [
        (initial.build_commit(&container(), "o", 3).into(), &[Stored]),
        (initial.build_store(Rules::Swift, 3).into(), &[Stored]),
        (make_current(old, None).into(), &[Stored]),
        (remove(Rules::Swift, Which::Current).into(), &[Marked]),
        (remove(Rules::S3, Which::Number(old)).into(), &[Removed]),
        (delete(&container(), "o", None), &[Marked]),
        (delete(&container(), "o", Some(old)), &[Removed]),
        (purge(1, None).into(), &[Removed]),
        (empty_container(9).into(), &[Removed, Removed]),
        (remove(Rules::S3, Which::Null).into(), &[]),
        (update_metadata(Rules::S3, Which::Current).into(), &[]),
        (rejected_put.into(), &[]),
    ];
    for (command, expected) in table {
        let mut partition = initial.clone();
        let _ = partition.run(command.clone());
        let kinds: Vec<_> = partition.deliver_events().iter().map(|event| event.kind).collect();
        assert_eq!(kinds, expected, "{command:?}");
    }
    initial.expire_at(NOW + 10);
    let expired = initial.deliver_events().remove(0);
    assert_eq!((expired.kind, expired.cause.via), (Removed, Via::Lifecycle));
}

fn touch_container() -> Command {
    Command::UpdateContainer(UpdateContainer {
        container: container(),
        properties: Default::default(),
        policy: None,
        versioning: None,
        quota: None,
    })
}

#[test]
fn from_level_12_a_touch_repeats_the_event_of_a_version() {
    let (mut partition, _) = TestPartition::with_container_at(level::FIRST, Versioning::Unlimited);
    partition.apply_ok(Command::RaiseFeatureLevel { level: level::TOUCHES - 1 });
    partition.apply_ok(put_configuration(DocumentKind::Notifications, Some(b"rules")));
    let old = partition.store(Rules::S3, 1);
    partition.store(Rules::S3, 2);
    let created = partition.deliver_events();
    partition.apply_ok(touch(None));
    partition.apply_ok(touch_container());
    assert_eq!(partition.due_jobs(&mut 0), []);

    partition.upgrade();
    partition.apply_ok(touch(Some(old)));
    partition.apply_ok(touch(None));
    let repeated = partition.deliver_events();
    assert_eq!(repeated.len(), 2);
    for (first, again) in created.into_iter().zip(repeated) {
        assert_eq!(Event { id: again.id, time: again.time, ..first }, again);
    }
}

#[test]
fn a_touch_of_the_container_waits_until_a_delivery_has_seen_it_and_succeeded() {
    let mut partition =
        TestPartition::with_configuration(DocumentKind::Notifications, Versioning::Suspended);
    let run_delivery = |partition: &mut TestPartition, meanwhile: Option<Command>, pause: u64| {
        partition.apply_ok(record_step(&partition.due_jobs(&mut 0)[0], 1, hold_lease(SECOND)));
        let leased = partition.job(Notifications);
        assert_eq!(leased.cursor, b"sending");
        if let Some(command) = meanwhile {
            partition.apply_ok(command);
        }
        partition.apply_ok(record_step(&leased, 1, end_pass(pause)));
        partition.time += pause;
    };
    partition.apply_ok(touch_container());
    partition.apply_ok(put_configuration(DocumentKind::Notifications, Some(b"other rules")));
    run_delivery(&mut partition, None, SECOND);
    run_delivery(&mut partition, Some(touch_container()), 0);
    run_delivery(&mut partition, None, 0);
    assert_eq!(partition.due_jobs(&mut 0), []);
    assert_eq!(partition.deliver_events(), []);
}

#[test]
fn a_webhook_is_failing_until_it_accepts_an_event_and_its_dropped_events_are_counted() {
    let mut partition =
        TestPartition::with_configuration(DocumentKind::Notifications, Versioning::Suspended);
    partition.store(Rules::S3, 1);
    let mut end = |done, failed, pause| {
        let step = JobStep::End { counts: JobCounts { seen: done + failed, done, failed }, pause };
        partition.time += DAY;
        partition.apply_ok(record_step(&partition.job(Notifications), 1, step));
        let queue = read::event_queue(&partition.memory, &container()).unwrap().unwrap();
        (queue.failing_since, queue.job.dropped)
    };
    let (since, _) = end(0, 1, SECOND);
    assert!(since.is_some());
    assert_eq!(end(0, 1, SECOND), (since, 0));
    assert_eq!(end(3, 7, 0), (since, 7));
    assert_eq!(end(1, 1, SECOND), (None, 7));
}

#[test]
fn from_level_15_a_long_queue_drops_nothing_and_is_removed_in_steps() {
    let (mut full, _) = TestPartition::with_container_at(level::FIRST, Versioning::Suspended);
    full.apply_ok(Command::RaiseFeatureLevel { level: level::EVENT_BACKLOG - 1 });
    full.apply_ok(put_configuration(DocumentKind::Notifications, Some(b"rules")));
    for size in 0..=MAX_PENDING_EVENTS {
        full.store(Rules::S3, size);
    }
    full.upgrade();
    full.apply_ok(remove(Rules::S3, Which::Current));
    let job = full.job(Notifications);
    assert_eq!((job.waiting, job.dropped), (MAX_PENDING_EVENTS + 1, 1));
    assert_eq!(read::events(&full.memory, &container(), 1).unwrap()[0].size, 1);
    full.apply_ok(put_configuration(DocumentKind::Notifications, None));
    for complete in [false, true] {
        let deleted = full.run(Command::DeleteContainer { container: container() });
        assert_eq!(deleted, Ok(CommandResponse::ContainerDeleted { complete }));
    }
    assert!(!full.has_bucket_records());
}

/// Two events of the configuration `rules` and one of `other`, which was deleted.
pub(super) fn with_former_rules() -> TestPartition {
    let mut partition =
        TestPartition::with_configuration(DocumentKind::Notifications, Versioning::Suspended);
    partition.store(Rules::S3, 1);
    partition.store(Rules::S3, 2);
    partition.apply_ok(put_configuration(DocumentKind::Notifications, Some(b"other")));
    partition.store(Rules::S3, 3);
    partition.apply_ok(put_configuration(DocumentKind::Notifications, None));
    partition
}

#[test]
fn events_leave_in_any_order_and_keep_their_rules_until_then() {
    let mut partition = with_former_rules();
    let queued = |partition: &TestPartition| {
        let events = read::events(&partition.memory, &container(), 9).unwrap();
        Vec::from_iter(events.iter().map(|event| event.id))
    };
    let former = |partition: &TestPartition| read::former_rules(&partition.memory, &container());
    let dequeue = |events| Command::RemoveEvents { container: container(), events };
    partition.store(Rules::S3, 4);
    let [first, second, third] = queued(&partition)[..] else { panic!("not three events") };
    let rules = [(second, b"rules".to_vec()), (third, b"other".to_vec())];
    let later = read::events_after(&partition.memory, &container(), Some(second), 9).unwrap();
    assert_eq!((later.len(), later[0].id), (1, third));

    partition.apply_ok(dequeue(vec![second, second]));
    assert_eq!((queued(&partition), partition.job(Notifications).waiting), (vec![first, third], 2));
    assert_eq!(former(&partition).unwrap(), rules);
    partition.apply_ok(dequeue(vec![first]));
    assert_eq!(former(&partition).unwrap(), rules[1..]);
    partition.apply_ok(dequeue(vec![third]));
    assert_eq!(read::jobs_of(&partition.memory, &container()).unwrap(), []);
    assert_eq!((former(&partition).unwrap(), partition.due_jobs(&mut 0)), (vec![], vec![]));
}
