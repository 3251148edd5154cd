//! 44. A recovery reports every loss, and its orders remove nothing that is readable or locked.
//!
//! The restore's plan covers the changes after the time that it states for a partition. Any other loss must be listed
//! by name, and so must a later upload whose chunks are there but which does not return. A version that stays
//! unreadable must be listed too.

use crate::disasters::{
    inventory::{Content, Found},
    operator::{Outcome, Printed},
    record::{MissingChange, ObjectPath, Record, Resource, Way, Write},
    remains::{Data, Remains},
};
use model::Version;

/// Describes a loss that the operator was not told of, or that an order has caused.
pub fn check(record: &Record, remains: &Remains, outcome: &Outcome) -> Option<String> {
    check_orders(record, outcome)
        .or_else(|| check_plan(record, outcome))
        .or_else(|| check_salvage(record, remains, outcome))
        .or_else(|| check_unreadable(outcome))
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
            && (successor > before.number(record, path)
                || printed.is_replaced_on_request(path, Some(before.version)));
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
}

/// Locked versions alone give drop-lost nothing to do, so then only the list of lost objects has them.
fn is_listed_as_staying(key: &(ObjectPath, Version), is_locked: bool, printed: &Printed) -> bool {
    printed.kept.contains(key) || is_locked && printed.still_lost.contains(key)
}

/// The end of the recovery deletes the chunks of whatever has not returned.
fn check_salvage(record: &Record, remains: &Remains, outcome: &Outcome) -> Option<String> {
    let Outcome { printed, finished, .. } = outcome;
    let mut copies = printed.copies;
    let mut overwritten = printed.overwritten;
    for write in record.writes.iter().filter(|write| write.lifetime.is_live()) {
        let data = remains.data_of(&write.path, write.version);
        let is_settled = finished.find(write).is_some() || is_listed_as_lost(write, printed);
        if is_settled || !matches!(data, Data::Chunks | Data::Pack) {
            continue;
        }
        let is_covered = printed.left.contains(&write.path)
            || write.way == Way::Link && take_one(&mut copies)
            || was_put_back(&write.path, outcome) && take_one(&mut overwritten);
        if !is_covered {
            return Some(format!(
                "{write} has its data ({data:?}), but is neither back nor listed"
            ));
        }
    }
    None
}

fn was_put_back(path: &ObjectPath, outcome: &Outcome) -> bool {
    let newest = |versions: &[Found]| versions.first().map(|found| found.version);
    newest(outcome.finished.versions(path)) > newest(outcome.searched.versions(path))
}

fn take_one(count: &mut usize) -> bool {
    count.checked_sub(1).map(|rest| *count = rest).is_some()
}

fn check_unreadable(outcome: &Outcome) -> Option<String> {
    let (path, found) = outcome.finished.all().find(|(path, found)| {
        let key = ((*path).clone(), found.version);
        matches!(found.content, Content::Unreadable(_))
            && !is_listed_as_staying(&key, found.is_locked, &outcome.printed)
    })?;
    Some(format!("{path} stays unreadable, which no list has: {found}"))
}
