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
use model::{ContainerId, PauseReason};
use std::collections::BTreeSet;

/// The disagreements between queue entries, pointers, counts, containers' roles and aliases. Unbounded: for tests.
pub fn audit_replication(view: &dyn Read) -> Result<Vec<String>, Failure> {
    let (mut faults, mut expected) = (Vec::new(), Vec::new());
    for pair in kv::scan(view, &RecordKey::new(RecordKind::Container)) {
        let (key, value) = pair?;
        let ContainerRecord { account, name, role, .. } = kv::decode(&key, &value)?;
        let id = &ContainerId::of(&account, &name);
        let record = source::read(view, id)?;
        if record.is_some() {
            expected.extend([source::key(id), source::document_key(id)]);
            if recount(view, id, &mut expected)? != Queue::read(view, id)? {
                faults.push(format!("the counts of the queue of {name} differ from its names"));
            }
        }
        let rule = record.filter(|record| record.paused != Some(PauseReason::Stopping));
        if role.rule != rule.map(|rule| rule.revision) || role.replica && role.rule.is_some() {
            faults.push(format!("container {name} has the wrong role {role:?}"));
        }
        expected.extend(role.replica.then(|| replica::key(id)));
        for pair in kv::scan(view, &version::all(id)) {
            let (key, value) = pair?;
            let Some(text) = kv::decode::<VersionRecord>(&key, &value)?.foreign.id else {
                continue;
            };
            let (_, object, version) = version::parse(&key)?;
            if !role.aliases || alias::read(view, id, &object, &text)? != Some(version) {
                faults.push(format!("alias {text} does not lead to version {version} of {object}"));
            }
            expected.push(alias::key(id, &object, &text));
        }
    }
    let mut expected: BTreeSet<_> = expected.into_iter().map(RecordKey::into_bytes).collect();
    let describe =
        |key: &[u8]| format!("the {} record {}", RecordKind::name(key[0]), key.escape_ascii());
    let [first, last] = [RecordKind::Replication, RecordKind::VersionAlias].map(RecordKey::new);
    for pair in kv::between(view, &first, &last) {
        let (key, _) = pair?;
        if !expected.remove(&key) {
            faults.push(format!("{} is left over", describe(&key)));
        }
    }
    faults.extend(expected.iter().map(|key| format!("{} is missing", describe(key))));
    Ok(faults)
}

/// Computes a queue's summary from its pointers, and adds the keys that the queue must have.
fn recount(view: &dyn Read, id: &ContainerId, keys: &mut Vec<RecordKey>) -> Result<Queue, Failure> {
    let mut counted = Queue::default();
    for pair in kv::scan(view, &queue::pointers(id)) {
        let (key, value) = pair?;
        let ChangePointer { since, failure, .. } = kv::decode(&key, &value)?;
        let ((_, name), failed) = (queue::parse_pointer(&key)?, failure.is_some());
        counted.list(failed).add(since);
        keys.extend([queue::pointer_key(id, &name), queue::entry_key(id, failed, since, &name)]);
    }
    keys.extend(counted.oldest().map(|_| Queue::key(id)));
    Ok(counted)
}
