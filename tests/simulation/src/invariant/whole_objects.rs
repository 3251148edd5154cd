//! 43. A recovery returns only whole objects of clients, in their order, or says that it cannot tell.
//!
//! Each readable version has the bytes that a client committed, or tried to commit, under that name. The exception is
//! the start of an upload in several parts or metachunks, if the operator was told that its completion is unknown.

use crate::disasters::{
    inventory::{Content, Found, Inventory},
    operator::Outcome,
    record::{ObjectPath, Record, Resource, StateTimes, Way},
    remains::Remains,
    writer::METACHUNK,
};

/// Describes a version that no client wrote, or that is out of order, before or after the operator's orders.
pub fn check(record: &Record, remains: &Remains, outcome: &Outcome) -> Option<String> {
    let listed = &outcome.printed.unknown_completion;
    check_inventory(record, &outcome.searched, &[], &remains.newest)
        .or_else(|| check_inventory(record, &outcome.finished, listed, &remains.newest))
        .or_else(|| check_set_aside(record, outcome))
}

/// The name of a copy that was set aside is that of its object, with a suffix if the copy is a link or only a piece.
fn check_set_aside(record: &Record, outcome: &Outcome) -> Option<String> {
    outcome.aside.objects.iter().find_map(|(copy, versions)| {
        let name = copy.name.as_str();
        if name.ends_with(".partial") {
            return None;
        }
        let name = name.strip_suffix(".copy").unwrap_or(name);
        let is_written = |found: &&Found| {
            record.writes.iter().any(|write| found.is(write) && write.path.full_name() == name)
        };
        let listed = outcome.printed.unknown_aside.iter().filter(|it| it.full_name() == name);
        let foreign = versions.iter().filter(|found| !is_written(found)).nth(listed.count())?;
        Some(format!("no client wrote {copy}: {foreign}"))
    })
}

fn check_inventory(
    record: &Record,
    found: &Inventory,
    unknown_completion: &[ObjectPath],
    newest: &StateTimes,
) -> Option<String> {
    found.objects.iter().find_map(|(path, versions)| {
        let listed = unknown_completion.iter().filter(|listed| *listed == path).count();
        let allowed = listed.min(count_undecided_uploads(record, path, newest));
        let is_foreign = |found: &&Found| match &found.content {
            Content::Bytes(bytes) => record.find(path, bytes).is_none(),
            Content::Marker | Content::Unreadable(_) => false,
        };
        if let Some(foreign) = versions.iter().filter(is_foreign).nth(allowed) {
            return Some(format!("no client wrote {path}: {foreign}"));
        }
        check_order(record, path, versions)
    })
}

/// The uploads of an object in several parts or metachunks, whose end no source has recorded.
fn count_undecided_uploads(record: &Record, path: &ObjectPath, newest: &StateTimes) -> usize {
    let time = newest[&path.bucket.partition()];
    let undecided = record.resources.iter().filter(|(resource, lifetimes)| {
        matches!(resource, Resource::OpenUpload(object, _) if object == path)
            && !lifetimes.iter().any(|lifetime| lifetime.was_removed_before(time))
    });
    let others = record.writes.iter().filter(|write| {
        let is_long = write.bytes.as_ref().is_some_and(|bytes| bytes.len() as u64 > METACHUNK);
        // A link to a multipart object is a multipart upload.
        let has_pieces = is_long || write.way == Way::Link;
        write.path == *path && has_pieces && !write.lifetime.was_created_before(time)
    });
    undecided.count() + others.count()
}

fn check_order(record: &Record, path: &ObjectPath, versions: &[Found]) -> Option<String> {
    if versions.iter().skip(1).any(|found| found.is_current) {
        return Some(format!("the current version of {path} is not its newest"));
    }
    let numbers: Vec<_> = versions.iter().filter_map(|found| found.number(record, path)).collect();
    for (position, upper) in numbers.iter().enumerate() {
        for lower in &numbers[position + 1..] {
            let (above, below) = (&record.writes[*upper], &record.writes[*lower]);
            if upper == lower {
                return Some(format!("{above} exists twice"));
            }
            if *upper < below.predecessors {
                return Some(format!("{above} now follows the later {below}"));
            }
        }
    }
    None
}
