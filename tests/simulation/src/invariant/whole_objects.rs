//! 43. A recovery returns only whole objects of clients, in their order, or says that it cannot tell.
//!
//! Each readable version has the bytes that a client committed, or tried to commit, under that name. The exception is
//! the first parts or metachunks of an upload, if the operator was told that its completion is unknown. A copy that is
//! marked as partial has only bytes that a client sent.

use crate::disasters::{
    inventory::{Content, Found, Inventory},
    operator::Outcome,
    record::{ObjectPath, Record, Way},
    writer::METACHUNK,
};
use bytes::Bytes;

/// Describes a version that no client wrote, or that is out of order, before or after the operator's orders.
pub fn check(record: &Record, outcome: &Outcome) -> Option<String> {
    let listed = &outcome.printed.unknown_completion;
    check_inventory(record, &outcome.searched, &[])
        .or_else(|| check_inventory(record, &outcome.finished, listed))
        .or_else(|| check_set_aside(record, outcome))
}

/// The name of a copy that was set aside is that of its object, with a suffix if the copy is a link or only a piece.
fn check_set_aside(record: &Record, outcome: &Outcome) -> Option<String> {
    outcome.aside.objects.iter().find_map(|(copy, versions)| {
        let name = copy.name.as_str();
        let foreign = if let Some(name) = name.strip_suffix(".partial") {
            contents(versions).find(|(_, bytes)| !is_piece(record, name, bytes))?.0
        } else {
            let name = name.strip_suffix(".copy").unwrap_or(name);
            find_foreign(record, name, versions, &outcome.printed.unknown_aside)?
        };
        Some(format!("no client wrote {copy}: {foreign}"))
    })
}

fn check_inventory(record: &Record, found: &Inventory, listed: &[ObjectPath]) -> Option<String> {
    found.objects.iter().find_map(|(path, versions)| {
        match find_foreign(record, &path.full_name(), versions, listed) {
            Some(foreign) => Some(format!("no client wrote {path}: {foreign}")),
            None => check_order(record, path, versions),
        }
    })
}

fn contents(versions: &[Found]) -> impl Iterator<Item = (&Found, &Bytes)> {
    versions.iter().filter_map(|found| match &found.content {
        Content::Bytes(bytes) => Some((found, bytes)),
        Content::Marker | Content::Unreadable(_) => None,
    })
}

/// A version that is neither a write to `name`, nor the start of one that is `listed` as of unknown completion.
fn find_foreign<'a>(
    record: &Record,
    name: &str,
    versions: &'a [Found],
    listed: &[ObjectPath],
) -> Option<&'a Found> {
    let mut entries = listed.iter().filter(|path| path.full_name() == name);
    let mut unwritten = contents(versions).filter(|(found, _)| {
        !record.writes.iter().any(|write| found.is(write) && write.path.full_name() == name)
    });
    let foreign =
        unwritten.find(|(_, bytes)| !is_start(record, name, bytes) || entries.next().is_none());
    foreign.map(|(found, _)| found)
}

/// Whether the bytes are the first metachunks of a write to `name`, or the first parts of an upload.
fn is_start(record: &Record, name: &str, bytes: &Bytes) -> bool {
    let mut is_link = false;
    for write in record.writes.iter().filter(|write| write.path.full_name() == name) {
        if write.bytes.as_ref().is_some_and(|all| all.starts_with(bytes)) {
            if bytes.len() as u64 == METACHUNK {
                return true;
            }
            // A link to a multipart object has the parts of that upload.
            is_link |= write.way == Way::Link;
        }
    }
    let mut uploads =
        record.parts.iter().filter(|((path, _), _)| is_link || path.full_name() == name);
    uploads.any(|(_, parts)| {
        let numbers = part_numbers(parts, bytes);
        numbers.is_some_and(|numbers| numbers.iter().copied().eq(1..=numbers.len() as u32))
    })
}

/// Whether the bytes are a range of a write to `name`, or some parts of an upload in their order.
fn is_piece(record: &Record, name: &str, bytes: &Bytes) -> bool {
    let writes = record.writes.iter().filter(|write| write.path.full_name() == name);
    let has_range = |all: &Bytes| all.windows(bytes.len().max(1)).any(|range| range == bytes);
    let has_parts = |parts: &Vec<_>| part_numbers(parts, bytes).is_some_and(|it| it.is_sorted());
    writes.filter_map(|write| write.bytes.as_ref()).any(has_range)
        || record.parts.values().any(has_parts)
}

/// The numbers of the parts that make up the bytes, if any do.
fn part_numbers(parts: &[(u32, Bytes)], mut bytes: &[u8]) -> Option<Vec<u32>> {
    let mut numbers = Vec::new();
    while !bytes.is_empty() {
        let (number, part) = parts.iter().find(|(_, part)| bytes.starts_with(part))?;
        numbers.push(*number);
        bytes = &bytes[part.len()..];
    }
    (!numbers.is_empty()).then_some(numbers)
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
