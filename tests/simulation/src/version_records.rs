//! The heads of all containers, followed from log entry to log entry for the checkers of revisions.

use crate::{
    invariant::{Invariant, counters::entries, delivered, indexed, locked, null, numbered},
    versions::{self, ledger::Ledger, request::Request},
    workload::{ACCOUNT, containers},
};
use model::{Container, ContainerId, Event, ListQuery, ObjectEntry, Versioning};
use state::{Failure, read};
use std::collections::BTreeMap;
use store::Read;

/// A container and its revisions at one moment.
pub struct Heads {
    /// The container.
    pub container: Container,
    /// By name, the newest first.
    pub revisions: Vec<ObjectEntry>,
    /// The events that wait.
    pub events: Vec<Event>,
    /// Events that were dropped.
    pub dropped: u64,
}

impl Heads {
    /// Of a container, if this partition has it.
    pub fn read(view: &dyn Read, id: &ContainerId) -> Result<Option<Self>, Failure> {
        let Some(container) = read::find_container(view, id)? else { return Ok(None) };
        let page = |query| read::list_objects(view, id, &ListQuery { versions: true, ..query });
        let events = read::events(view, id, usize::MAX)?;
        let dropped = read::jobs_of(view, id)?.iter().map(|job| job.dropped).sum();
        Ok(Some(Self { container, revisions: entries(page)?, events, dropped }))
    }

    /// The revisions of each object.
    pub fn objects(&self) -> impl Iterator<Item = &[ObjectEntry]> {
        self.revisions.chunk_by(|one, other| one.name == other.name)
    }
}

/// A revision across one log entry, which may hold several commands.
pub struct Step<'a> {
    /// The revision before.
    pub before: &'a ObjectEntry,
    /// The revision afterwards, unless it is gone.
    pub after: Option<&'a ObjectEntry>,
    /// The versioning of its container before.
    pub versioning: Versioning,
    /// The requests about its object that may be in the entry.
    pub open: &'a [Request],
    /// Log time afterwards, in seconds since 1970. Nothing that ends later has ended.
    pub now: u64,
}

/// The heads of the containers that the ledger tells of, as of the last log entry.
#[derive(Default)]
pub struct Watch(BTreeMap<&'static str, Heads>);

impl Watch {
    /// Checks the containers whose ids are in the keys that a log entry has changed.
    pub fn check(
        &mut self,
        view: &dyn Read,
        keys: &[Vec<u8>],
        ledger: &Ledger,
    ) -> Result<Vec<(Invariant, String)>, Failure> {
        let mut faults = Vec::new();
        for name in containers() {
            let id = ContainerId::of(&ACCOUNT.parse()?, &name.parse()?);
            if !keys.iter().any(|key| key.windows(id.0.len()).any(|part| part == id.0)) {
                continue;
            }
            let Some(heads) = Heads::read(view, &id)? else { continue };
            let mut tell = |invariant, fault: Option<String>| {
                faults.extend(fault.map(|fault| (invariant, format!("container {name}: {fault}"))));
            };
            tell(Invariant::Null, null::check(view, &heads));
            tell(Invariant::Indexed, indexed::check(&heads, &read::expiry_entries(view)?));
            if let Some(last @ Heads { container, revisions, .. }) = self.0.get(name) {
                tell(Invariant::Delivered, delivered::check(last, &heads, &ledger.delivered));
                let now = read::status(view)?.log_time / 1_000_000;
                for before in revisions {
                    let after = heads.revisions.iter().find(|it| it.version == before.version);
                    let open = &ledger.open(name, before.name.as_str());
                    let step = Step { before, after, versioning: container.versioning, open, now };
                    tell(Invariant::Locked, locked::check(&step));
                    tell(Invariant::Numbered, numbered::check(&step));
                }
            }
            if versions::CONTAINERS.iter().any(|(container, ..)| *container == name) {
                self.0.insert(name, heads);
            }
        }
        Ok(faults)
    }
}
