//! 44. A recovery reports every loss, and its orders remove nothing that is readable or locked.
//!
//! The restore's plan covers the changes after the time that it states for a partition. Any other loss must be listed
//! by name, and so must a later upload whose chunks are there but which does not return. A version that stays
//! unreadable must be listed too.

use crate::disasters::{
    data::Data,
    inventory::{Content, Found},
    operator::{Outcome, Printed},
    record::{MissingChange, ObjectPath, Record, Resource, Way, Write},
    remains::Remains,
};
use model::Version;
use recovery::salvage::Reason;
use std::collections::{BTreeMap, BTreeSet};

/// Describes a loss that the operator was not told of, or that an order has caused.
pub fn check(record: &Record, remains: &Remains, outcome: &Outcome) -> Option<String> {
    check_orders(record, outcome)
        .or_else(|| check_plan(record, outcome))
        .or_else(|| check_salvage(record, remains, outcome))
        .or_else(|| check_unreadable(record, outcome))
}

/// Compares the cluster before and after the orders.
fn check_orders(record: &Record, outcome: &Outcome) -> Option<String> {
    let Outcome { printed, searched, finished, deleted, .. } = outcome;
    for (path, before) in searched.all() {
        let is_expendable = matches!(before.content, Content::Unreadable(_)) && !before.is_locked;
        let remains = |after: &Found| {
            let is_unreadable = matches!(before.content, Content::Unreadable(_));
            after.version == before.version && (is_unreadable || after.content == before.content)
        };
        if is_expendable || finished.versions(path).iter().any(remains) {
            continue;
        }
        let successor = finished.versions(path).first().and_then(|it| it.number(record, path));
        let is_overwritten = printed.replaced.contains(&(path.clone(), before.version))
            && successor > before.number(record, path);
        if before.is_locked || !is_overwritten {
            return Some(format!("an order has removed or damaged {path}: {before}"));
        }
    }
    let returned = deleted.iter().find(|path| !finished.versions(path).is_empty())?;
    Some(format!("{returned} is back, although a client deleted it after the restore"))
}

fn check_plan(record: &Record, outcome: &Outcome) -> Option<String> {
    let printed = &outcome.printed;
    let is_listed = |change: &MissingChange<'_>| match change {
        MissingChange::LostWrite(write) => is_listed_as_lost(write, printed),
        MissingChange::ReturnedWrite(write) => printed.earlier.contains(&write.path),
        MissingChange::LostResource(Resource::OpenUpload(_, id)) => {
            printed.dropped_uploads.contains(id)
        }
        _ => false,
    };
    let mut missing = record.missing_changes(&outcome.finished, &printed.state_times).into_iter();
    let change = missing.find(|change| !is_listed(change))?;
    Some(format!("{change}, which no list has, and the plan reaches {:?}", printed.state_times))
}

fn is_listed_as_lost(write: &Write, printed: &Printed) -> bool {
    let Some(version) = write.version else { return false };
    let key = (write.path.clone(), version);
    printed.dropped.contains(&key)
        || printed.replaced.contains(&key)
        || is_listed_as_staying(&key, write.is_locked, printed)
        || write.is_encrypted && printed.lacks_master_key
}

/// Locked versions alone give drop-lost nothing to do, so then only the list of lost objects has them.
fn is_listed_as_staying(key: &(ObjectPath, Version), is_locked: bool, printed: &Printed) -> bool {
    printed.kept.contains(key) || is_locked && printed.still_lost.contains(key)
}

/// The end of the recovery deletes the chunks of whatever has not returned.
fn check_salvage(record: &Record, remains: &Remains, outcome: &Outcome) -> Option<String> {
    let Outcome { printed, finished, .. } = outcome;
    let is_given_up = |write: &&Write| {
        let data = remains.data.of(&write.path, write.version);
        let is_settled = finished.find(write).is_some()
            || is_listed_as_lost(write, printed)
            || outcome.leaves_open(record, write);
        write.lifetime.is_live() && matches!(data, Data::Chunks | Data::Pack) && !is_settled
    };
    let mut list = List { record, entries: &printed.left, covered: BTreeMap::new() };
    let mut writes = record.writes.iter().filter(is_given_up);
    let unlisted = writes.find(|write| !list.cover(write, &mut BTreeSet::new()))?;
    Some(format!("{unlisted} has its data, but is neither back nor listed"))
}

/// The uploads that were not put back. Each entry stands for one write.
struct List<'a> {
    record: &'a Record,
    entries: &'a [(ObjectPath, Reason)],
    /// By the index of the entry.
    covered: BTreeMap<usize, &'a Write>,
}

impl<'a> List<'a> {
    /// Finds an entry for a write. A link fits several, so an earlier write may have to take another one.
    fn cover(&mut self, write: &'a Write, tried: &mut BTreeSet<usize>) -> bool {
        for (index, (path, reason)) in self.entries.iter().enumerate() {
            let fits = if *reason == Reason::Copy {
                write.way == Way::Link && self.record.names_of(write).any(|name| name == path)
            } else {
                *path == write.path
            };
            if !fits || !tried.insert(index) {
                continue;
            }
            let other = self.covered.get(&index).copied();
            if other.is_none_or(|other| self.cover(other, tried)) {
                self.covered.insert(index, write);
                return true;
            }
        }
        false
    }
}

fn check_unreadable(record: &Record, outcome: &Outcome) -> Option<String> {
    let printed = &outcome.printed;
    let (path, found) = outcome.finished.all().find(|(path, found)| {
        let key = ((*path).clone(), found.version);
        let is_encrypted = record.writes.iter().any(|write| {
            let may_be_it = write.version.is_none_or(|version| version == found.version);
            write.path == **path && may_be_it && write.is_encrypted
        });
        let is_listed = is_listed_as_staying(&key, found.is_locked, printed)
            || is_encrypted && printed.lacks_master_key;
        matches!(found.content, Content::Unreadable(_)) && !is_listed
    })?;
    Some(format!("{path} stays unreadable, which no list has: {found}"))
}
