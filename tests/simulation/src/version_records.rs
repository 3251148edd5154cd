//! Tracks the version records of all containers across log entries, for the versioning checkers. A *revision* is an
//! object version or a delete marker.

use crate::{
    invariant::{
        Invariant, counters::collect_pages, event_delivery, expiry_index, null_version,
        numbered_versions, object_lock,
    },
    versions::{self, ledger::Ledger, request::Request},
    workload::{ACCOUNT, containers},
};
use kvstore::Read;
use model::{Container, ContainerId, Event, ListQuery, ObjectEntry, Versioning};
use state::{Failure, read};
use std::collections::BTreeMap;

/// A container and its revisions at one moment.
pub struct ContainerRecords {
    /// The container.
    pub container: Container,
    /// Sorted by name, then newest first.
    pub revisions: Vec<ObjectEntry>,
    /// The queued notification events.
    pub events: Vec<Event>,
    /// The number of dropped events.
    pub dropped: u64,
}

impl ContainerRecords {
    /// Reads a container, if it is in this partition.
    pub fn read(view: &dyn Read, id: &ContainerId) -> Result<Option<Self>, Failure> {
        let Some(container) = read::find_container(view, id)? else { return Ok(None) };
        let page = |query| read::list_objects(view, id, &ListQuery { versions: true, ..query });
        let events = read::events(view, id, usize::MAX)?;
        let dropped = read::jobs_of(view, id)?.iter().map(|job| job.dropped).sum();
        Ok(Some(Self { container, revisions: collect_pages(page)?, events, dropped }))
    }

    /// The revisions of each object.
    pub fn objects(&self) -> impl Iterator<Item = &[ObjectEntry]> {
        self.revisions.chunk_by(|one, other| one.name == other.name)
    }
}

/// A revision before and after one log entry, which may contain several commands.
pub struct RevisionChange<'a> {
    /// The revision before the entry.
    pub before: &'a ObjectEntry,
    /// The revision after the entry, unless it was removed.
    pub after: Option<&'a ObjectEntry>,
    /// The container's versioning before the entry.
    pub versioning: Versioning,
    /// The in-flight requests for the object, any of which may be in the entry.
    pub in_flight: &'a [Request],
    /// The log time after the entry, in Unix seconds. Later deadlines have not passed.
    pub now: u64,
}

/// The version records of the ledger's containers, as of the last log entry.
#[derive(Default)]
pub struct RecordWatcher(BTreeMap<&'static str, ContainerRecords>);

impl RecordWatcher {
    /// Checks the containers whose ids occur in the keys that a log entry changed. Returns the violations.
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
            let Some(records) = ContainerRecords::read(view, &id)? else { continue };
            let mut report = |invariant, fault: Option<String>| {
                faults.extend(fault.map(|fault| (invariant, format!("container {name}: {fault}"))));
            };
            report(Invariant::Null, null_version::check(view, &records));
            report(
                Invariant::ExpiryIndex,
                expiry_index::check(&records, &read::expiry_entries(view)?),
            );
            if let Some(last @ ContainerRecords { container, revisions, .. }) = self.0.get(name) {
                report(
                    Invariant::EventDelivery,
                    event_delivery::check(last, &records, &ledger.delivered),
                );
                let now = read::status(view)?.log_time.assumed_date().second().as_secs();
                for before in revisions {
                    let after = records
                        .revisions
                        .iter()
                        .find(|revision| revision.version == before.version);
                    let in_flight = &ledger.in_flight(name, before.name.as_str());
                    let step = RevisionChange {
                        before,
                        after,
                        versioning: container.versioning,
                        in_flight,
                        now,
                    };
                    report(Invariant::Locked, object_lock::check(&step));
                    report(Invariant::NumberedVersions, numbered_versions::check(&step));
                }
            }
            if versions::CONTAINERS.iter().any(|(container, ..)| *container == name) {
                self.0.insert(name, records);
            }
        }
        Ok(faults)
    }
}
