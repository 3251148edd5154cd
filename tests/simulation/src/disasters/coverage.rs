//! Counts what a seed has really tried, so that a pass without a loss or without a salvage shows.

use super::{
    data::Data,
    operator::Outcome,
    record::{MissingChange, Record, Resource, Write},
    remains::Remains,
};
use crate::observer::Observer;

/// Adds a recovery to the observer's totals.
pub fn count(record: &Record, remains: &Remains, outcome: &Outcome, observer: &Observer) {
    let mut ages = Vec::new();
    for (partition, time) in &remains.newest {
        let age = match time {
            _ if remains.is_current(*partition) => "a current survivor",
            0 => "no source",
            _ => "an older source",
        };
        observer.count(&format!("partitions with {age}"));
        ages.push(age);
    }
    if ages.iter().any(|age| *age != ages[0]) {
        observer.count("restores of current and older partitions together");
    }
    for write in &record.writes {
        count_write(write, record, remains, outcome, observer);
    }
    for (resource, lifetimes) in &record.resources {
        if let (Resource::OpenUpload(path, _), [lifetime]) = (resource, &lifetimes[..]) {
            let time = remains.newest[&path.bucket.partition()];
            if lifetime.was_created_before(time) && lifetime.removed.is_some_and(|end| end > time) {
                observer.count("multipart uploads across the newest source");
            }
        }
    }
    let at_disaster = remains.newest.keys().map(|id| (*id, remains.time + 1)).collect();
    for change in record.missing_changes(&outcome.finished, &at_disaster) {
        observer.count(match change {
            MissingChange::LostWrite(_) => "versions lost",
            MissingChange::ReturnedWrite(_) => "removed versions that return",
            MissingChange::LostResource(_) => "users, buckets, policies and uploads lost",
            MissingChange::ReturnedResource(_) => {
                "removed users, buckets, policies and uploads that return"
            }
        });
    }
    let printed = &outcome.printed;
    printed.earlier.iter().for_each(|_| observer.count("put back: older than the state"));
    printed.dropped.iter().for_each(|_| observer.count("versions dropped"));
    printed.dropped_uploads.iter().for_each(|_| observer.count("uploads dropped"));
    printed.replaced.iter().for_each(|_| observer.count("versions replaced by putting back"));
    printed
        .unknown_completion
        .iter()
        .for_each(|_| observer.count("put back: of unknown completion"));
}

fn count_write(
    write: &Write,
    record: &Record,
    remains: &Remains,
    outcome: &Outcome,
    observer: &Observer,
) {
    let is_late = write.lifetime.created.is_some_and(|created| created > remains.time);
    if is_late {
        return;
    }
    let data = remains.data.of(&write.path, write.version);
    if write.lifetime.is_live() && data == Data::Gone {
        observer.count("versions whose data is gone");
    }
    if outcome.set_aside(&write.path).any(|found| found.is(write)) {
        observer.count(&format!("set aside: {:?}", write.way));
    }
    if write.lifetime.is_live() && outcome.leaves_open(record, write) {
        observer.count("completed uploads that stay open");
    }
    if outcome.finished.find(write).is_none() {
        return;
    }
    let fate = if outcome.searched.find(write).is_some() { "kept" } else { "put back" };
    observer.count(&format!("{fate}: {:?}", write.way));
    for (has_trait, name) in [
        (write.is_encrypted, "encrypted"),
        (write.is_locked, "locked"),
        (write.is_reencoded, "re-encoded"),
        (data == Data::Pack, "packed"),
    ] {
        if has_trait {
            observer.count(&format!("{fate}: {name}"));
        }
    }
}
