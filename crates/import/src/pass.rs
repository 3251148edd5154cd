//! One pass over a bucket. Three stages run concurrently: the walk over both listings, the requests to the source, and
//! the batches to the replica.

use crate::{
    error::{Failure, at_replica},
    names::{ListedObject, MAX_VERSIONS, ReplicaNames, SourceNames},
    order,
    plan::{self, Step, StepKind},
    retry::Backoff,
    source::Attributes,
    transfer::{Reading, Transfers},
    witness::{ListingSummary, PROOF_PAGE},
};
use futures::{StreamExt, TryStreamExt};
use http::Method;
use model::{Error, ObjectName};
use provider::api::ListEntry;
use replication::{Action, Change, Current, Data, Entry, Position};
use s3::time::seconds;
use std::{cell::RefCell, collections::BTreeSet, rc::Rc, time::Duration};
use tokio::sync::{Mutex, mpsc};
use tokio_stream::wrappers::ReceiverStream;

/// The walk stays a page ahead, so that transfers continue while it waits for the next.
const QUEUED_TASKS: usize = 1000;

/// The changes in a batch, and how long it waits for them. Each may carry 256 KiB.
const BATCH: (usize, Duration) = (128, Duration::from_millis(100));
const BATCHES_AT_ONCE: usize = 3;

/// How closely a pass looks at the versions that the replica has.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd)]
pub enum Depth {
    /// Compares what the listing shows.
    Listing,
    /// Also reads the attributes that the listing does not show.
    Attributes,
    /// Also reads the bytes that no MD5 proves. Any change is a difference.
    Proof,
}

enum Task {
    /// A step, with the lock on its object's upload.
    Step(Box<Step>, Rc<Mutex<()>>),
    /// An object that the source does not list, with its entries at the replica.
    Unlisted(ObjectName, Vec<Entry>),
    /// An object that the source lists without a current version.
    NoCurrent { name: ObjectName, replica_has_one: bool },
}

type Changes = mpsc::Sender<(Change, Data)>;

pub struct Pass<'a> {
    pub transfers: Transfers<'a>,
    pub depth: Depth,
    /// Names to look up even if neither side lists them.
    pub hidden: &'a BTreeSet<String>,
    /// The versions that the cluster knows to be unreadable.
    pub lost: BTreeSet<Position>,
    pub has_locks: bool,
    /// Whether the proof also reads the bytes that an MD5 has proved.
    pub read_data: bool,
    pub concurrency: usize,
    /// The source's listing as the proof has read it.
    pub summary: RefCell<ListingSummary>,
}

impl Pass<'_> {
    pub async fn run(&self) -> Result<(), Error> {
        let (tasks, queued_tasks) = mpsc::channel(QUEUED_TASKS);
        let (changes, queued_changes) = mpsc::channel(BATCH.0);
        let work = async move {
            let tasks = ReceiverStream::new(queued_tasks).map(Ok);
            tasks.try_for_each_concurrent(self.concurrency, |task| self.work(task, &changes)).await
        };
        let batches = tokio_stream::StreamExt::chunks_timeout(
            ReceiverStream::new(queued_changes),
            BATCH.0,
            BATCH.1,
        );
        let send =
            batches.map(Ok).try_for_each_concurrent(BATCHES_AT_ONCE, |batch| self.send(batch));
        futures::try_join!(self.walk(tasks), work, send)?;
        // After a failed transfer, the next run continues with the stored parts.
        if self.transfers.report.borrow().difference_count == 0 {
            self.transfers.session.abort_uploads().await.map_err(at_replica)?;
        }
        Ok(())
    }

    async fn walk(&self, tasks: mpsc::Sender<Task>) -> Result<(), Error> {
        let Transfers { source, session, report, .. } = &self.transfers;
        let is_proof = self.depth == Depth::Proof;
        let mut source_names = SourceNames::new(source, is_proof.then_some(PROOF_PAGE));
        let mut replica_names = ReplicaNames::default();
        let mut next_listed = source_names.next().await?;
        let mut next_stored = replica_names.next(session).await?;
        if next_listed.is_none() && !next_stored.is_empty() {
            let reason =
                "the source is now empty; the copied objects are kept, in case it has lost them";
            report.borrow_mut().bucket_differs(reason.into());
            return Ok(());
        }
        let mut hidden = self.hidden.iter().map(String::as_str).peekable();
        let mut has_checked_rights = false;
        loop {
            let stored_name = next_stored.first().map(|entry| entry.name.as_str());
            let names = [
                next_listed.as_ref().map(|object| object.name.as_str()),
                stored_name,
                hidden.peek().copied(),
            ];
            let Some(name) = names.into_iter().flatten().min().map(str::to_owned) else {
                return Ok(());
            };
            hidden.next_if(|hidden| *hidden == name);
            let stored = match stored_name == Some(&name) {
                true => std::mem::replace(&mut next_stored, replica_names.next(session).await?),
                false => Vec::new(),
            };
            let listed = next_listed.take_if(|object| object.name == name);
            if let Some(object) = &listed {
                report.borrow_mut().count(&object.versions);
                if is_proof {
                    self.summary.borrow_mut().add(&object.versions);
                }
                next_listed = source_names.next().await?;
                if !has_checked_rights
                    && let Some(version) = object.versions.iter().find(|version| !version.is_marker)
                {
                    has_checked_rights = true;
                    for denied in source.denied_attributes(version, self.has_locks).await {
                        report.borrow_mut().bucket_differs(format!(
                            "the key may not read the {denied} of objects"
                        ));
                    }
                }
            }
            for task in self.tasks(&name, listed, stored)? {
                // The receiver is dropped only together with this future.
                let _ = tasks.send(task).await;
            }
        }
    }

    fn tasks(
        &self,
        key: &str,
        listed: Option<ListedObject>,
        stored: Vec<Entry>,
    ) -> Result<Vec<Task>, Error> {
        let name = match key.parse::<ObjectName>() {
            Ok(name) => name,
            Err(error) => {
                return self
                    .fail(key, None, Failure::Differs(error.to_string()))
                    .map(|()| Vec::new());
            }
        };
        let Some(listed) = listed else { return Ok(vec![Task::Unlisted(name, stored)]) };
        if listed.has_changed {
            self.fail(key, None, Failure::Changed)?;
        }
        if listed.is_truncated {
            self.fail(
                key,
                None,
                Failure::Differs(format!("only {MAX_VERSIONS} of its versions are copied")),
            )?;
        }
        if listed.has_doubtful_order {
            let reason =
                "the order of its versions contradicts their times; the copy has the listed order";
            self.fail(key, None, Failure::Differs(reason.into()))?;
        }
        let replica_has_one = stored.iter().any(|entry| entry.current.is_some());
        let lacks_current = !listed.versions.iter().any(|version| version.is_latest);
        let upload = Rc::<Mutex<()>>::default();
        let steps = plan::steps(&name, listed.versions, stored).into_iter();
        let tasks = steps.map(|step| Task::Step(Box::new(step), upload.clone()));
        Ok(tasks
            .chain(lacks_current.then_some(Task::NoCurrent { name, replica_has_one }))
            .collect())
    }

    async fn work(&self, task: Task, changes: &Changes) -> Result<(), Error> {
        match task {
            Task::Step(step, upload) => self.run_step(&step, &upload, changes).await?,
            Task::NoCurrent { name, replica_has_one } => {
                match self.transfers.source.current(name.as_str()).await {
                    Err(error) => self.fail(name.as_str(), None, error.into())?,
                    Ok(Some(current)) if !current.is_marker => {
                        self.fail(name.as_str(), None, Failure::Changed)?
                    }
                    Ok(_) if replica_has_one => {
                        let change =
                            Change { name, remove: Vec::new(), action: Action::ClearCurrent };
                        let _ = changes.send((change, Data::None)).await;
                    }
                    Ok(_) => {}
                }
            }
            Task::Unlisted(name, stored) => match Box::pin(self.look_up(&name, &stored)).await {
                Err(failure) => self.fail(name.as_str(), None, failure)?,
                Ok(versions) => {
                    self.transfers.report.borrow_mut().count(&versions);
                    self.summary.borrow_mut().add_unlisted(&versions);
                    for step in plan::steps(&name, versions, stored) {
                        self.run_step(&step, &Mutex::new(()), changes).await?;
                    }
                }
            },
        }
        Ok(())
    }

    /// The versions of an unlisted object that can be found: those of a listing with its name as the prefix, or else
    /// the current one and those that the replica knows. MinIO does not list `a/b` while `a` exists.
    async fn look_up(
        &self,
        name: &ObjectName,
        stored: &[Entry],
    ) -> Result<Vec<ListEntry>, Failure> {
        let source = self.transfers.source;
        if let Some(mut versions) = source.versions_of(name.as_str()).await? {
            if !order::newest_first(&mut versions) {
                return Err(Failure::Differs(
                    "the order of its versions contradicts their times".into(),
                ));
            }
            return Ok(versions);
        }
        let Some(mut current) = source.current(name.as_str()).await? else { return Ok(Vec::new()) };
        let mut versions = Vec::new();
        for known in stored.iter().filter(|entry| plan::is_imported(entry)).map(plan::as_listed) {
            if known.version_id != current.version_id {
                versions.extend(source.exists(&known).await?.then_some(known));
            } else if [0, seconds(known.modified_micros)]
                .contains(&seconds(current.modified_micros))
            {
                current.modified_micros = known.modified_micros;
            }
        }
        if current.modified_micros == 0 {
            // A later time is the safe guess: lifecycle rules count from it.
            current.modified_micros = source.store.connected;
        }
        versions.insert(0, current);
        Ok(versions)
    }

    async fn run_step(
        &self,
        step: &Step,
        upload: &Mutex<()>,
        changes: &Changes,
    ) -> Result<(), Error> {
        let mut backoff = Backoff::default();
        loop {
            let failure = match self.attempt(step, upload).await {
                Err(failure) => failure,
                Ok(None) => return Ok(()),
                Ok(Some(change)) => {
                    let _ = changes.send(change).await;
                    return Ok(());
                }
            };
            match failure.cause() {
                Some(cause) if backoff.allows(cause) => backoff.pause(cause).await,
                _ => {
                    return self.fail(&step.listed.key, step.listed.version_id.as_deref(), failure);
                }
            }
        }
    }

    /// Does a step, and returns the change that remains for a batch.
    async fn attempt(
        &self,
        Step { listed, entry, kind }: &Step,
        upload: &Mutex<()>,
    ) -> Result<Option<(Change, Data)>, Failure> {
        let replaces = match *kind {
            StepKind::Copy { replaces } => replaces,
            StepKind::Remove
                if plan::is_imported(entry) && self.transfers.source.exists(listed).await? =>
            {
                return Err(Failure::Changed);
            }
            StepKind::Remove => {
                return Ok(Some((
                    Change::remove(entry.name.clone(), vec![entry.version]),
                    Data::None,
                )));
            }
            StepKind::Compare => return self.compare(listed, entry, upload).await,
        };
        let change = Box::pin(self.transfers.copy(listed, entry.clone(), replaces, upload)).await?;
        if change.is_none() {
            self.transfers.report.borrow_mut().copied += 1;
            self.note_change(&listed.key, listed.version_id.as_deref());
        }
        Ok(change)
    }

    /// Checks a version that the replica has, and returns the change of its attributes.
    async fn compare(
        &self,
        listed: &ListEntry,
        stored: &Entry,
        upload: &Mutex<()>,
    ) -> Result<Option<(Change, Data)>, Failure> {
        let damage = if !self.lost.is_empty() && self.lost.contains(&stored.position()) {
            "Cairn has lost the data".to_owned()
        } else {
            if let Some(updated) = self.updated(listed, stored).await? {
                return Ok(Some((Change::update(updated), Data::None)));
            }
            let needs_reading = !plan::is_proved(stored) || (self.read_data && stored.has_data());
            if self.depth < Depth::Proof || !needs_reading {
                return Ok(None);
            }
            match Box::pin(self.transfers.compare_bytes(listed, stored)).await? {
                Reading::Same => return Ok(None),
                Reading::Different => "the bytes differ".to_owned(),
                Reading::Unreadable(why) => format!("the copy cannot be read ({why})"),
            }
        };
        match Box::pin(self.transfers.repair(listed, stored, upload)).await {
            // The proof that follows covers the new copy.
            Ok(()) if self.depth < Depth::Proof => Ok(None),
            Ok(()) => {
                Err(Failure::Differs(format!("{damage}; the version was copied again, so repeat")))
            }
            Err(Failure::Differs(why)) => Err(Failure::Differs(format!(
                "{damage}, and the version cannot be copied again: {why}"
            ))),
            Err(failure) => Err(failure),
        }
    }

    /// The stored entry with the source's attributes, if these differ.
    async fn updated(&self, listed: &ListEntry, stored: &Entry) -> Result<Option<Entry>, Failure> {
        let mut entry = stored.clone();
        // A version that was once hidden has its time in whole seconds.
        if ![listed.modified_micros, seconds(listed.modified_micros) * 1_000_000]
            .contains(&stored.modified)
        {
            entry.modified = listed.modified_micros;
        }
        // MinIO lists tags only since March 2023, so a listing without any proves nothing.
        let trusts_listing = listed.tags.is_some() || self.depth == Depth::Listing;
        let is_unchanged = || {
            trusts_listing
                && Attributes::listing_matches(listed, stored)
                    .unwrap_or(self.depth == Depth::Listing)
        };
        if !listed.is_marker && (entry.modified != stored.modified || !is_unchanged()) {
            let response = self.transfers.source.read(Method::HEAD, listed).await?;
            entry = self.transfers.attributes(listed, &response).await?.applied_to(entry);
        }
        // A version stops being current through the step of its successor.
        let differs = entry != *stored || (listed.is_latest && stored.current.is_none());
        Ok(differs.then(|| Entry { current: listed.is_latest.then(Current::default), ..entry }))
    }

    async fn send(&self, mut batch: Vec<(Change, Data)>) -> Result<(), Error> {
        // The replica skips the changes that follow a failed current version.
        batch.sort_by_key(|(change, _)| change.sets_current());
        let mut backoff = Backoff::default();
        loop {
            let mut retried_for = None;
            let results = match self.transfers.session.sync(batch.clone()).await {
                Err(error) if error.kind == replication::ErrorKind::Busy => {
                    vec![Err(error); batch.len()]
                }
                other => other.map_err(at_replica)?,
            };
            for ((change, data), result) in std::mem::take(&mut batch).into_iter().zip(results) {
                let id = change.entry().and_then(|entry| entry.foreign_id.as_deref());
                match result.map_err(Failure::from) {
                    Err(failure) => match failure.cause() {
                        Some(cause) if backoff.allows(cause) => {
                            retried_for = Some(cause);
                            batch.push((change, data));
                        }
                        _ => self.fail(change.name.as_str(), id, failure)?,
                    },
                    Ok(()) => {
                        self.count(&change);
                        self.note_change(change.name.as_str(), id);
                    }
                }
            }
            let Some(cause) = retried_for else { return Ok(()) };
            backoff.pause(cause).await;
        }
    }

    fn count(&self, change: &Change) {
        let mut report = self.transfers.report.borrow_mut();
        match &change.action {
            Action::Write(entry) => {
                report.copied += 1;
                report.copied_bytes += entry.size;
            }
            Action::None => report.removed += 1,
            Action::Update(_) | Action::ClearCurrent => report.updated += 1,
        }
    }

    /// Changes are expected while the source is in use, but not during the proof.
    fn note_change(&self, name: &str, id: Option<&str>) {
        if self.depth == Depth::Proof {
            let reason =
                "changed during the comparison, or is listed wrongly: stop all writers, and repeat"
                    .to_owned();
            self.transfers.report.borrow_mut().object_differs(name, id, reason);
        }
    }

    /// Records a failure, or returns it if it ends the pass.
    fn fail(&self, name: &str, id: Option<&str>, failure: Failure) -> Result<(), Error> {
        match failure {
            Failure::Changed if self.depth == Depth::Proof => self.note_change(name, id),
            Failure::Changed => self.transfers.report.borrow_mut().leave_out(name),
            Failure::Transient(reason) | Failure::Busy(reason) | Failure::Differs(reason) => {
                self.transfers.report.borrow_mut().object_differs(name, id, reason)
            }
            Failure::Fatal(error) => return Err(error),
        }
        Ok(())
    }
}
