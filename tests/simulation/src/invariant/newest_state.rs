//! 42. A recovery keeps every change that a surviving node or backup has, unless its data is gone.
//!
//! So a partition with a current survivor loses nothing, and nothing that was deleted returns there. Any other
//! partition is as new as its newest source. A version keeps its number and its lock. A later upload whose chunks
//! are there is put back. It is set aside only for a reason that the record confirms, and the bytes of a link are kept.
//! A renamed object that the state has under its old name is readable under one of the two.

use crate::disasters::{
    data::Data,
    inventory::{Content, Found},
    operator::Outcome,
    record::{MissingChange, ObjectPath, Record, Resource, Way, Write},
    remains::Remains,
    writer::METACHUNK,
};
use model::PartitionId;
use recovery::salvage::Reason;

/// Describes a change that the recovered cluster lacks, although a source had it.
pub fn check(record: &Record, remains: &Remains, outcome: &Outcome) -> Option<String> {
    let found = &outcome.finished;
    let checker = Checker { record, remains, outcome };
    let mut missing = record.missing_changes(found, &remains.newest).into_iter();
    if let Some(change) = missing.find(|change| !checker.is_excused(change)) {
        return Some(format!("{change}, although the sources reach {:?}", remains.newest));
    }
    if let Some(fault) = record.writes.iter().find_map(|write| checker.check_salvage(write)) {
        return Some(fault);
    }
    record.writes.iter().find_map(|write| {
        let newest = remains.newest[&write.path.bucket.partition()];
        let is_in_source = write.lifetime.is_live() && write.lifetime.was_created_before(newest);
        let kept = found.find(write).filter(|_| is_in_source)?;
        let is_same = Some(kept.version) == write.version && kept.is_locked == write.is_locked;
        (!is_same).then(|| format!("{write} is now {kept}"))
    })
}

struct Checker<'a> {
    record: &'a Record,
    remains: &'a Remains,
    outcome: &'a Outcome,
}

impl Checker<'_> {
    fn is_excused(&self, change: &MissingChange<'_>) -> bool {
        match change {
            MissingChange::LostWrite(write) => {
                self.remains.data.of(&write.path, write.version) == Data::Gone
                    || self.lacks_key(write)
            }
            MissingChange::LostResource(Resource::OpenUpload(_, id)) => {
                self.remains.data.broken_uploads.contains(id)
            }
            MissingChange::ReturnedWrite(write) => {
                self.outcome.printed.earlier.contains(&write.path)
            }
            _ => false,
        }
    }

    /// Whether a write needs the master key, and no source of the directory is known to have that.
    fn lacks_key(&self, write: &Write) -> bool {
        write.is_encrypted
            && !self.record.has_master_key(self.remains.newest[&PartitionId::DIRECTORY])
    }

    /// Chunks do not record the place of an appended or truncated piece, so nothing can join those.
    fn check_salvage(&self, write: &Write) -> Option<String> {
        let Outcome { printed, finished, aside, .. } = self.outcome;
        let is_listed_as_keyless = printed.lacks_master_key
            || self.record.names_of(write).any(|name| printed.keys_lost.contains(name));
        let data = self.remains.data.of(&write.path, write.version);
        let can_return = write.lifetime.is_live()
            && matches!(data, Data::Chunks | Data::Pack)
            && !write.is_in_pieces
            && !(self.lacks_key(write) && is_listed_as_keyless);
        let is_kept =
            finished.find(write).is_some() || self.outcome.leaves_open(self.record, write);
        if !can_return || is_kept {
            return None;
        }
        if let Some(source) = self.source_to_heal(write).filter(|_| data == Data::Chunks) {
            let is_back = finished.find(source).is_some();
            return (!is_back).then(|| format!("the renamed {source} is under neither name"));
        }
        if write.way == Way::Link {
            let content = Content::Bytes(write.bytes.clone()?);
            let is_kept = finished.all().chain(aside.all()).any(|(_, it)| it.content == content);
            return (!is_kept)
                .then(|| format!("{write} has its chunks, but its bytes are nowhere"));
        }
        if !self.outcome.set_aside(&write.path).any(|found| found.is(write)) {
            return Some(format!("{write} has its chunks, but is neither put back nor set aside"));
        }
        (!self.may_stay_aside(write)).then(|| format!("{write} is set aside without a reason"))
    }

    /// The write that the restored state has in place of a renamed one, unless its name has been used again. Re-encoding
    /// gives a link chunks of its own.
    fn source_to_heal(&self, link: &Write) -> Option<&Write> {
        let number = link.renamed_from.filter(|_| !link.is_reencoded)?;
        let source = &self.record.writes[number];
        let Outcome { searched, printed, .. } = self.outcome;
        let is_source = |found: &Found| Some(found.version) == source.version;
        if !searched.versions(&source.path).iter().any(is_source) {
            return self.source_to_heal(source);
        }
        let is_other_upload =
            |(path, reason): &(ObjectPath, Reason)| *path == source.path && *reason != Reason::Copy;
        let is_reused = self.record.writes[number + 1..].iter().any(|it| it.path == source.path)
            || printed.left.iter().any(is_other_upload)
            || printed.unknown_completion.contains(&source.path);
        (!is_reused).then_some(source)
    }

    /// The sources have an earlier bucket of that name, which kept no versions.
    fn passes_for_overwritten(&self, write: &Write) -> bool {
        let bucket = &write.path.bucket;
        let newest = self.remains.newest[&bucket.partition()];
        let is_unknown = match &self.record.resources[&Resource::Bucket(bucket.clone())][..] {
            [_, .., last] => !last.was_created_before(newest),
            _ => false,
        };
        is_unknown && self.outcome.printed.left.contains(&(write.path.clone(), Reason::Overwritten))
    }

    fn may_stay_aside(&self, write: &Write) -> bool {
        let is_long = write.bytes.as_ref().is_some_and(|bytes| bytes.len() as u64 > METACHUNK);
        let has_unknown_end = write.way == Way::Multipart || is_long && write.is_reencoded;
        let source = self.outcome.printed.source_times.get(&write.path.bucket.partition());
        let overlaps_source = source.is_some_and(|time| write.began <= *time);
        let mut others = self.record.writes.iter().filter(|other| other.path == write.path);
        let is_superseded = others.any(|other| other.began > self.remains.time);
        has_unknown_end || overlaps_source || is_superseded || self.passes_for_overwritten(write)
    }
}
