//! Checks the records of replication against each other.

use crate::{
    Failure,
    kv::{
        self, RecordKind,
        containers::container::ContainerRecord,
        key::RecordKey,
        objects::version::{self, VersionRecord},
        replication::{
            alias,
            queue::{self, ChangePointer, Queue},
            replica, source,
        },
    },
};
use kvstore::Read;
use model::{ContainerId, ContainerName, ContainerRole, PauseReason};
use std::collections::BTreeSet;

/// The disagreements between queue entries, pointers, counts, containers' roles and aliases. Unbounded: for tests.
pub fn audit_replication(view: &dyn Read) -> Result<Vec<String>, Failure> {
    let mut audit = ReplicationAudit { view, expected_keys: BTreeSet::new(), faults: Vec::new() };
    for pair in kv::scan(view, &RecordKey::new(RecordKind::Container)) {
        let (key, value) = pair?;
        let ContainerRecord { account, name, role, .. } = kv::decode(&key, &value)?;
        let id = ContainerId::of(&account, &name);
        audit.check_queue_and_role(&id, &name, role)?;
        audit.check_aliases(&id, role)?;
    }
    audit.check_keys()?;
    Ok(audit.faults)
}

struct ReplicationAudit<'a> {
    view: &'a dyn Read,
    /// The keys of the records that the checked containers must have.
    expected_keys: BTreeSet<Vec<u8>>,
    faults: Vec<String>,
}

impl ReplicationAudit<'_> {
    fn expect_key(&mut self, key: RecordKey) {
        self.expected_keys.insert(key.into_bytes());
    }

    fn check_queue_and_role(
        &mut self,
        id: &ContainerId,
        name: &ContainerName,
        role: ContainerRole,
    ) -> Result<(), Failure> {
        let mut expected_rule = None;
        if let Some(record) = source::read(self.view, id)? {
            self.expect_key(source::key(id));
            self.expect_key(source::document_key(id));
            if self.recount_queue(id)? != Queue::read(self.view, id)? {
                self.faults
                    .push(format!("the counts of the queue of {name} differ from its names"));
            }
            // A container loses its role in the first step of removing the rule.
            if record.paused != Some(PauseReason::Stopping) {
                expected_rule = Some(record.revision);
            }
        }
        let is_source_and_replica = role.rule.is_some() && role.replica;
        if role.rule != expected_rule || is_source_and_replica {
            self.faults
                .push(format!("the role of container {name} does not fit its replication rule"));
        }
        if role.replica {
            self.expect_key(replica::key(id));
        }
        Ok(())
    }

    /// Computes a queue's summary from its pointers, and notes the keys that the queue must have.
    fn recount_queue(&mut self, id: &ContainerId) -> Result<Queue, Failure> {
        let mut counted = Queue::default();
        for pair in kv::scan(self.view, &queue::pointers(id)) {
            let (key, value) = pair?;
            let ChangePointer { since, failure, .. } = kv::decode(&key, &value)?;
            let (_, name) = queue::parse_pointer(&key)?;
            let failed = failure.is_some();
            counted.list(failed).add(since);
            self.expect_key(queue::pointer_key(id, &name));
            self.expect_key(queue::entry_key(id, failed, since, &name));
        }
        // An empty queue has no record.
        if counted.oldest().is_some() {
            self.expect_key(Queue::key(id));
        }
        Ok(counted)
    }

    fn check_aliases(&mut self, id: &ContainerId, role: ContainerRole) -> Result<(), Failure> {
        for pair in kv::scan(self.view, &version::all(id)) {
            let (key, value) = pair?;
            let record: VersionRecord = kv::decode(&key, &value)?;
            let Some(text) = record.foreign.id else { continue };
            let (_, object, version) = version::parse(&key)?;
            let leads_to_version =
                role.aliases && alias::read(self.view, id, &object, &text)? == Some(version);
            if !leads_to_version {
                self.faults
                    .push(format!("alias {text} does not lead to version {version} of {object}"));
            }
            self.expect_key(alias::key(id, &object, &text));
        }
        Ok(())
    }

    /// Compares the expected keys with the stored ones, whose kinds have consecutive numbers.
    fn check_keys(&mut self) -> Result<(), Failure> {
        let first_kind = RecordKey::new(RecordKind::Replication);
        let last_kind = RecordKey::new(RecordKind::VersionAlias);
        for pair in kv::between(self.view, &first_kind, &last_kind) {
            let (key, _) = pair?;
            let is_expected = self.expected_keys.remove(&key);
            if !is_expected {
                self.faults.push(format!("{} is left over", describe(&key)));
            }
        }
        for key in &self.expected_keys {
            self.faults.push(format!("{} is missing", describe(key)));
        }
        Ok(())
    }
}

fn describe(key: &[u8]) -> String {
    format!("the {} record {}", RecordKind::name(key[0]), key.escape_ascii())
}
