//! Rules of jobs and events.

use super::{
    buckets::put_document,
    harness::{DAY, Machine, delete},
    objects::*,
};
use crate::{Answer, Command, RecordJob, StoreObject, machine::job::MAX_WAITING, read};
use model::{
    Condition, DocumentKind, ErrorKind, Event, EventKind, Job, JobCounts, JobId,
    JobKind::{self, Lifecycle, Notifications},
    JobStep, Rules, VersionId, Versioning, Via, Which,
};

const COUNTS: JobCounts = JobCounts { seen: 3, done: 2, failed: 1 };

pub(super) fn hold(lease: u64) -> JobStep {
    JobStep::Hold { lease, cursor: vec![7], counts: COUNTS }
}

pub(super) fn end(pause: u64) -> JobStep {
    JobStep::End { counts: COUNTS, pause }
}

pub(super) fn step(job: &Job, holder: u8, step: JobStep) -> Command {
    let ((container, kind), holder) = (job.place(), JobId([holder; 16]));
    Command::RecordJob(Box::new(RecordJob { container, kind, seen: job.into(), holder, step }))
}

impl Machine {
    fn with_document(kind: DocumentKind, versioning: Versioning) -> Self {
        let mut machine = Self::raised(versioning);
        machine.ok(put_document(kind, Some(b"rules")));
        machine
    }

    pub(super) fn job(&self, kind: JobKind) -> Job {
        let jobs = read::jobs_of(&self.memory, &container()).unwrap();
        jobs.into_iter().find(|job| job.kind == kind).unwrap()
    }

    /// The jobs that are due, as a node finds them that has asked before.
    fn due_jobs(&self, from: &mut u64) -> Vec<Job> {
        let (jobs, next) = read::due_jobs(&self.memory, *from, self.time, 9).unwrap();
        *from = next;
        jobs
    }

    fn deliver_events(&mut self) -> Vec<Event> {
        let events = read::events(&self.memory, &container(), usize::MAX).unwrap();
        if let Some(last) = events.last() {
            self.ok(Command::EventsDone { container: container(), through: last.id });
        }
        events
    }
}

#[test]
fn a_job_has_one_holder_and_the_next_goes_on_at_its_cursor() {
    let mut machine = Machine::with_document(DocumentKind::Lifecycle, Versioning::Suspended);
    let from = &mut 0;
    let free = machine.due_jobs(from).remove(0);
    assert_eq!(machine.refused_as(step(&free, 1, hold(301 * SECOND))), ErrorKind::Invalid);
    machine.ok(step(&free, 1, hold(SECOND)));
    let held = machine.job(Lifecycle);
    for seen in [&free, &held] {
        assert_eq!(machine.refused_as(step(seen, 2, hold(SECOND))), ErrorKind::Conflict);
    }
    assert_eq!(machine.due_jobs(from), []);

    machine.time += SECOND;
    assert_eq!(machine.due_jobs(from)[0].cursor, [7]);
    machine.ok(step(&held, 2, hold(SECOND)));
    assert_eq!(machine.refused_as(step(&held, 1, end(DAY))), ErrorKind::Conflict);
    machine.ok(step(&machine.job(Lifecycle), 2, end(DAY)));
    assert_eq!(machine.due_jobs(from), []);
    machine.time += DAY;
    let next = machine.due_jobs(from).remove(0);
    assert_eq!((next.holder, next.cursor, next.last.unwrap().counts), (None, vec![], COUNTS));
}

#[test]
fn a_new_document_starts_the_pass_anew() {
    let mut machine = Machine::with_document(DocumentKind::Lifecycle, Versioning::Suspended);
    machine.ok(step(&machine.job(Lifecycle), 1, hold(SECOND)));
    let held = machine.job(Lifecycle);
    machine.ok(put_document(DocumentKind::Lifecycle, Some(b"other rules")));
    assert_eq!(machine.refused_as(step(&held, 1, end(DAY))), ErrorKind::Conflict);
    assert!(machine.due_jobs(&mut 0)[0].cursor.is_empty());
    machine.ok(put_document(DocumentKind::Lifecycle, None));
    assert!(!machine.has_bucket_records());
}

#[test]
fn a_delivery_is_due_while_events_wait() {
    let mut machine = Machine::with_document(DocumentKind::Notifications, Versioning::Suspended);
    let from = &mut 0;
    assert_eq!(machine.due_jobs(from), []);
    machine.store(Rules::S3, 1);
    machine.ok(step(&machine.due_jobs(from)[0], 1, hold(SECOND)));
    let held = machine.job(Notifications);
    assert_eq!(machine.deliver_events().len(), 1);
    // An event between the holder's last look and its end is not forgotten.
    machine.store(Rules::S3, 2);
    machine.ok(step(&held, 1, end(0)));
    assert_eq!(machine.due_jobs(from)[0].waiting, 1);
    assert_eq!(machine.deliver_events()[0].size, 2);
    assert_eq!(machine.due_jobs(from), []);
}

#[test]
fn changes_of_every_protocol_make_events() {
    use EventKind::{Marked, Removed, Stored};
    let mut start = Machine::with_document(DocumentKind::Notifications, Versioning::Unlimited);
    let old = start.store(Rules::S3, 1);
    start.stored(StoreObject { delete_at: Some(NOW + 9), ..start.upload(Rules::S3, 2) });
    let first = start.deliver_events().remove(0);
    assert_eq!((first.version, first.etag), (Some(VersionId::Number(old)), Some("07".repeat(32))));
    let refused = StoreObject { conditions: vec![Condition::Absent], ..start.upload(Rules::S3, 3) };
    let table: [(Command, &[EventKind]); 12] = [
        (start.commit(&container(), "o", 3).into(), &[Stored]),
        (start.upload(Rules::Swift, 3).into(), &[Stored]),
        (make_current(old, None).into(), &[Stored]),
        (remove(Rules::Swift, Which::Current).into(), &[Marked]),
        (remove(Rules::S3, Which::Number(old)).into(), &[Removed]),
        (delete(&container(), "o", None), &[Marked]),
        (delete(&container(), "o", Some(old)), &[Removed]),
        (purge(1, None).into(), &[Removed]),
        (flush(9).into(), &[Removed, Removed]),
        (remove(Rules::S3, Which::Null).into(), &[]),
        (describe(Rules::S3, Which::Current).into(), &[]),
        (refused.into(), &[]),
    ];
    for (command, expected) in table {
        let mut machine = start.clone();
        let _ = machine.run(command.clone());
        let kinds: Vec<_> = machine.deliver_events().iter().map(|event| event.kind).collect();
        assert_eq!(kinds, expected, "{command:?}");
    }
    start.expire_at(NOW + 10);
    let expired = start.deliver_events().remove(0);
    assert_eq!((expired.kind, expired.cause.via), (Removed, Via::Lifecycle));
}

#[test]
fn a_full_queue_drops_its_oldest_events_and_is_removed_in_steps() {
    let mut full = Machine::with_document(DocumentKind::Notifications, Versioning::Suspended);
    for size in 0..=MAX_WAITING {
        full.store(Rules::S3, size);
    }
    full.ok(remove(Rules::S3, Which::Current));
    let job = full.job(Notifications);
    assert_eq!((job.waiting, job.dropped), (MAX_WAITING, 2));
    assert_eq!(read::events(&full.memory, &container(), 1).unwrap()[0].size, 2);
    let mut other = full.clone();
    for complete in [false, true] {
        let removed = full.run(put_document(DocumentKind::Notifications, None));
        assert_eq!(removed, Ok(Answer::DocumentPut { complete }));
        let deleted = other.run(Command::DeleteContainer { container: container() });
        assert_eq!(deleted, Ok(Answer::ContainerDeleted { complete }));
    }
    assert!(!full.has_bucket_records() && !other.has_bucket_records());
}
