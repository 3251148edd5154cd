//! The history of client operations, with their times and results: the ground truth of the checkers.

use crate::{
    contents::{ContentId, ContentStore, Observation},
    invariant::Invariant,
    observer::Observer,
};
use bytes::Bytes;
use model::Version;
use parking_lot::{Mutex, MutexGuard};
use std::{collections::BTreeMap, ops::Range, sync::Arc};

/// An operation on one object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Stores data, by upload or as a link.
    Put(ContentId),
    /// Stores data by a multipart upload, which leaves the version without a hash.
    PutInParts(ContentId),
    /// Stores data that expires at a given second of log time.
    PutUntil(ContentId, u64),
    /// The expiry of a `PutUntil`. No client requests it: in the history it starts with the put, and never returns.
    Expire(ContentId, u64),
    /// Appends data, creating the object if necessary.
    Append(ContentId),
    /// Truncates the object to this size.
    Truncate(u64),
    /// Discards the object's data, and keeps its metadata.
    Drain,
    /// Deletes the object. The flag requests a delete marker even if the object does not exist.
    Delete(bool),
    /// Removes one version.
    Remove(Version),
    /// Removes all but this number of newest versions.
    Purge(u32),
    /// Observes the object by GET, HEAD or a listing.
    Read,
    /// Observes one version.
    ReadVersion(Version),
}

impl Action {
    /// Whether the action changes nothing.
    pub fn is_read(self) -> bool {
        matches!(self, Self::Read | Self::ReadVersion(_))
    }

    fn is_resize(self) -> bool {
        matches!(self, Self::Append(_) | Self::Truncate(_))
    }

    /// The action's name in summaries.
    pub fn name(self) -> &'static str {
        match self {
            Self::Put(_) => "put",
            Self::PutInParts(_) => "put in parts",
            Self::PutUntil(..) => "put until",
            Self::Expire(..) => "expire",
            Self::Append(_) => "append",
            Self::Truncate(_) => "truncate",
            Self::Drain => "drain",
            Self::Delete(_) => "delete",
            Self::Remove(_) => "remove",
            Self::Purge(_) => "purge",
            Self::Read => "read",
            Self::ReadVersion(_) => "read version",
        }
    }
}

/// The result of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The operation succeeded.
    Done,
    /// The operation definitely had no effect, and reveals nothing about the object.
    Rejected,
    /// The operation may have taken effect, or may still do so.
    Unknown,
    /// The object has this data.
    Found(ContentId),
    /// The object's data matches this observation.
    Observed(Observation),
    /// The object exists, and must not be overwritten.
    Exists,
    /// The object is shorter than the size to truncate it to.
    TooShort,
    /// The object's data was discarded.
    Drained,
    /// There is no such object, or no such version.
    Missing,
}

/// A client's operation on an object. `invoked` and `returned` are positions in the global order of events.
#[derive(Debug, Clone)]
pub struct Operation {
    /// The client's name.
    pub client: String,
    /// The object, `container/name`.
    pub object: String,
    /// The request.
    pub action: Action,
    /// When the operation started.
    pub invoked: u64,
    /// When the operation returned, or [`u64::MAX`] if its outcome is unknown.
    pub returned: u64,
    /// The result.
    pub outcome: Outcome,
    /// The version that the operation created or changed, if the response included it.
    pub version: Option<Version>,
    /// The simulated times of the request and the response, in microseconds.
    pub at: (u64, u64),
    /// Whether the operation is part of the final read of all objects, after faults have stopped.
    pub is_final_read: bool,
}

impl Operation {
    fn container(&self) -> Option<&str> {
        self.object.split('/').next()
    }
}

impl std::fmt::Display for Operation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { client, object, action, outcome, at, invoked, returned, .. } = self;
        let (from, to) = (at.0 as f64 / 1e6, at.1 as f64 / 1e6);
        write!(f, "{from:.3}-{to:.3} [{invoked}-")?;
        match *returned {
            u64::MAX => write!(f, "...]")?,
            returned => write!(f, "{returned}]")?,
        }
        write!(f, " {client} {action:?} {object}: {outcome:?}")?;
        match self.version {
            Some(version) => write!(f, " version {version}"),
            None => Ok(()),
        }
    }
}

/// Identifies an operation in progress.
#[derive(Debug, Clone, Copy)]
pub struct Ticket(usize);

/// The operations of all clients. Cheap to clone; clones share the same history.
#[derive(Clone)]
pub struct History {
    observer: Observer,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    clock: u64,
    operations: Vec<Operation>,
    contents: ContentStore,
    versions: Vec<(String, Version, ContentId)>,
    /// Each object's size according to the last acknowledged write.
    sizes: BTreeMap<String, u64>,
    in_final_read: bool,
}

impl History {
    /// Creates an empty history that also reports each operation to an observer.
    pub fn new(observer: Observer) -> Self {
        Self { observer, state: Arc::default() }
    }

    /// The observer that this history reports to.
    pub fn observer(&self) -> &Observer {
        &self.observer
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Marks all later operations as part of the final read.
    pub fn begin_final_read(&self) {
        self.state().in_final_read = true;
    }

    /// Records the start of an operation.
    pub fn invoke(&self, client: &str, object: &str, action: Action) -> Ticket {
        self.observer.note(format_args!("{client} {action:?} {object} ..."));
        if action.is_resize() {
            self.begin_resize(object);
        }
        let state = &mut *self.state();
        state.clock += 1;
        state.operations.push(Operation {
            client: client.to_owned(),
            object: object.to_owned(),
            action,
            invoked: state.clock,
            returned: u64::MAX,
            outcome: Outcome::Unknown,
            version: None,
            at: (self.observer.now(), 0),
            is_final_read: state.in_final_read,
        });
        Ticket(state.operations.len() - 1)
    }

    /// Records the result of an operation.
    pub fn complete(&self, ticket: Ticket, outcome: Outcome, reason: &dyn std::fmt::Display) {
        self.complete_at(ticket, outcome, None, reason);
    }

    /// Records the result of an operation, with the version that it created or changed.
    pub fn complete_at(
        &self,
        ticket: Ticket,
        outcome: Outcome,
        version: Option<Version>,
        reason: &dyn std::fmt::Display,
    ) {
        let state = &mut *self.state();
        state.clock += 1;
        let now = self.observer.now();
        let Some(operation) = state.operations.get_mut(ticket.0) else { return };
        (operation.outcome, operation.version) = (outcome, version);
        operation.at.1 = now;
        if outcome != Outcome::Unknown {
            operation.returned = state.clock;
            if operation.action.is_resize() {
                self.end_resize(&operation.object);
            }
        }
        self.observer.note(format_args!("{operation} {reason}"));
    }

    /// Records that an append or a truncation may change an object from now on.
    pub fn begin_resize(&self, object: &str) {
        *self.observer.layouts().resizes.entry(object.to_owned()).or_default() += 1;
    }

    /// Records that an append or a truncation has a definite result.
    pub fn end_resize(&self, object: &str) {
        self.observer.layouts().resizes.entry(object.to_owned()).and_modify(|count| *count -= 1);
    }

    /// Registers data that is about to be stored.
    pub fn register(&self, bytes: Bytes) -> ContentId {
        self.state().contents.register(bytes)
    }

    /// All data that clients have stored.
    pub fn contents(&self) -> ContentStore {
        self.state().contents.clone()
    }

    /// Records an acknowledged version of an object.
    pub fn record_version(&self, object: &str, version: Version, content: ContentId) {
        self.state().versions.push((object.to_owned(), version, content));
    }

    /// The acknowledged versions in a container, with their data at that time.
    pub fn versions(&self, container: &str) -> Vec<(String, Version, ContentId)> {
        let in_container = |object: &str| object.split('/').next() == Some(container);
        let versions = self.state().versions.clone();
        versions.into_iter().filter(|(object, ..)| in_container(object)).collect()
    }

    /// Records the reported size of an object.
    pub fn record_size(&self, object: &str, bytes: u64) {
        self.state().sizes.insert(object.to_owned(), bytes);
    }

    /// The last reported size of an object.
    pub fn size(&self, object: &str) -> u64 {
        self.state().sizes.get(object).copied().unwrap_or(0)
    }

    /// Checks that the bytes a client received are the given range of `content`.
    pub fn check_read(&self, object: &str, content: ContentId, range: Range<u64>, bytes: &[u8]) {
        let expected = self.state().contents.get(content).cloned();
        if let Some(message) =
            crate::invariant::read_integrity::check(object, expected.as_ref(), &range, bytes)
        {
            self.observer.report_violation(Invariant::ReadIntegrity, message);
        }
    }

    /// All operations, grouped by object, in the order in which they started.
    pub fn by_object(&self) -> BTreeMap<String, Vec<Operation>> {
        let mut objects: BTreeMap<String, Vec<Operation>> = BTreeMap::new();
        let operations = &self.state().operations;
        for operation in operations {
            let mut operation = operation.clone();
            if let Action::Expire(_, second) = operation.action {
                // Versions are log times, so an expiry cannot precede a request that got an earlier version.
                let before = |o: &&Operation| {
                    o.container() == operation.container()
                        && o.version.is_some_and(|version| version.0 < second * 1_000_000)
                };
                let invocations = operations.iter().filter(before).map(|o| o.invoked);
                operation.invoked = invocations.fold(operation.invoked, u64::max);
            }
            objects.entry(operation.object.clone()).or_default().push(operation);
        }
        objects
    }

    /// Counts operations by outcome, and those with a definite result by action.
    pub fn counts(&self) -> (BTreeMap<&'static str, u64>, BTreeMap<&'static str, u64>) {
        let (mut outcomes, mut completed) = (BTreeMap::new(), BTreeMap::new());
        for operation in &self.state().operations {
            let outcome = match operation.outcome {
                Outcome::Rejected => "rejected",
                Outcome::Unknown => "unknown",
                _ => {
                    *completed.entry(operation.action.name()).or_default() += 1;
                    "definite"
                }
            };
            *outcomes.entry(outcome).or_default() += 1;
        }
        (outcomes, completed)
    }
}
