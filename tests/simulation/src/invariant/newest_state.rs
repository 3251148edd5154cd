//! 42. A recovery keeps every change that a surviving node or backup has, unless its data is gone.
//!
//! So a partition with a current survivor loses nothing, and nothing that was deleted returns there. Any other
//! partition is as new as its newest source. A version keeps its number and its lock. A later upload whose chunks
//! are there is put back, or set aside.

use crate::disasters::{
    operator::Outcome,
    record::{MissingChange, Record, Resource, Way, Write},
    remains::{Data, Remains},
};
use model::PartitionId;

/// Describes a change that the recovered cluster lacks, although a source had it.
pub fn check(record: &Record, remains: &Remains, outcome: &Outcome) -> Option<String> {
    let found = &outcome.finished;
    let mut missing = record.missing_changes(found, &remains.newest).into_iter();
    if let Some(change) = missing.find(|change| !is_excused(change, remains, outcome)) {
        return Some(format!("{change}, although the sources reach {:?}", remains.newest));
    }
    if let Some(write) = record.writes.iter().find(|write| is_given_up(write, remains, outcome)) {
        return Some(format!("{write} has its chunks, but is neither put back nor set aside"));
    }
    record.writes.iter().find_map(|write| {
        let newest = remains.newest[&write.path.bucket.partition()];
        let is_in_source = write.lifetime.is_live() && write.lifetime.was_created_before(newest);
        let kept = found.find(write).filter(|_| is_in_source)?;
        let is_same = Some(kept.version) == write.version && kept.is_locked == write.is_locked;
        (!is_same).then(|| format!("{write} is now {kept}"))
    })
}

/// Chunks record neither the name of a link nor the place of an appended or truncated piece.
fn is_given_up(write: &Write, remains: &Remains, outcome: &Outcome) -> bool {
    let is_upload = matches!(write.way, Way::Plain | Way::Small | Way::Multipart);
    let has_chunks =
        matches!(remains.data_of(&write.path, write.version), Data::Chunks | Data::Pack);
    let is_kept = outcome.finished.find(write).is_some()
        || outcome.set_aside(&write.path).any(|found| found.is(write));
    let lacks_key = write.is_encrypted
        && !remains.is_current(PartitionId::DIRECTORY)
        && outcome.printed.keys_lost.contains(&write.path);
    let is_replaced = outcome.printed.is_replaced_on_request(&write.path, write.version);
    write.lifetime.is_live() && is_upload && has_chunks && !(is_kept || lacks_key || is_replaced)
}

fn is_excused(change: &MissingChange<'_>, remains: &Remains, outcome: &Outcome) -> bool {
    match change {
        MissingChange::LostWrite(write) => {
            let is_current = remains.is_current(write.path.bucket.partition());
            remains.data_of(&write.path, write.version) == Data::Gone
                || !is_current && outcome.printed.is_replaced_on_request(&write.path, write.version)
        }
        // A part is on a lost disk, or was uploaded again after the time of the source.
        MissingChange::LostResource(Resource::OpenUpload(path, id)) => {
            let may_lack_parts =
                remains.has_lost_chunks || !remains.is_current(path.bucket.partition());
            may_lack_parts && outcome.printed.dropped_uploads.contains(id)
        }
        _ => false,
    }
}
