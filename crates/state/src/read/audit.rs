//! Consistency checks of all records about small objects, and of the count of transitions. They read the whole
//! partition, so they are only for verification.

use super::{
    SmallCounters, SmallObjectInfo, StoredPack, blob_owner, find_pack, inline::SmallObjectReader,
    pack_objects,
};
use crate::{
    Failure, LogTime, SmallVersion,
    kv::{
        self, RecordKind,
        key::RecordKey,
        objects::version::{self, VersionRecord},
        packs::{
            inline::{self, MIN_WEIGHT},
            pack, pack_index,
        },
        partition::PartitionRecord,
    },
};
use kvstore::Read;
use model::{BlobId, SmallPlace};
use std::collections::BTreeMap;

/// All versions with inline or packed data, including those in hidden containers.
pub fn small_objects(view: &dyn Read) -> Result<Vec<SmallObjectInfo>, Failure> {
    let mut objects = Vec::new();
    let mut reader = SmallObjectReader::new(view);
    for pair in kv::scan(view, &RecordKey::new(RecordKind::Head)) {
        let (key, value) = pair?;
        let record: VersionRecord = kv::decode(&key, &value)?;
        let Some(location) = record.small_location() else { continue };
        let (container, object, version) = version::parse(&key)?;
        let at = SmallVersion { container, object, version, location };
        objects.push(reader.describe(at, record)?);
    }
    Ok(objects)
}

/// Returns one message for each record or counter about small objects that does not match the version records.
pub fn audit_small(view: &dyn Read) -> Result<Vec<String>, Failure> {
    let stored = PartitionRecord::read(view)?.small;
    // The version records do not determine these two counters, so the count starts with their stored values.
    let counted = SmallCounters {
        moved_bytes: stored.moved_bytes,
        lowest_unpacked: stored.lowest_unpacked,
        ..SmallCounters::default()
    };
    let mut audit =
        SmallObjectAudit { view, counted, fragmented_packs: 0, index_pages: 0, faults: Vec::new() };
    let mut packs: BTreeMap<BlobId, Vec<PackedObject>> = BTreeMap::new();
    for content in small_objects(view)? {
        match content.at.location {
            SmallPlace::Waiting { number } => audit.check_inline(number, &content)?,
            SmallPlace::Packed { pack, offset } => {
                packs.entry(pack).or_default().push(PackedObject { offset, info: content });
            }
        }
    }
    for (id, contents) in packs {
        audit.check_pack(&id, contents)?;
    }
    audit.check_totals(stored)
}

struct PackedObject {
    offset: u64,
    info: SmallObjectInfo,
}

/// Whether each object ends before the next one begins, and the last one within the pack.
fn fit_without_overlap(by_offset: &[PackedObject], pack_length: u64) -> bool {
    let mut end = 0;
    for object in by_offset {
        if object.offset < end {
            return false;
        }
        end = object.offset + object.info.size;
    }
    end <= pack_length
}

/// The totals of the objects and packs that were checked so far, and the faults among them.
struct SmallObjectAudit<'a> {
    view: &'a dyn Read,
    counted: SmallCounters,
    fragmented_packs: u64,
    index_pages: u64,
    faults: Vec<String>,
}

fn describe(counters: &SmallCounters) -> String {
    let SmallCounters { unpacked, unpacked_bytes, unpacked_weight, lowest_unpacked, .. } = counters;
    let SmallCounters { packs, pack_bytes, packed, packed_bytes, moved_bytes, .. } = counters;
    format!(
        "{unpacked} inline objects ({unpacked_bytes} bytes, weight {unpacked_weight}, from number \
         {lowest_unpacked}), {packed} packed objects ({packed_bytes} bytes, {moved_bytes} moved) and \
         {packs} packs ({pack_bytes} bytes)"
    )
}

impl SmallObjectAudit<'_> {
    fn check_inline(&mut self, number: u64, content: &SmallObjectInfo) -> Result<(), Failure> {
        self.counted.unpacked += 1;
        self.counted.unpacked_bytes += content.size;
        self.counted.unpacked_weight += content.size.max(MIN_WEIGHT);
        self.counted.lowest_unpacked = self.counted.lowest_unpacked.min(number);
        let at = &content.at;
        let matches = inline::read(self.view, number)?.is_some_and(|record| {
            record.container == at.container
                && record.object == at.object
                && record.version == at.version
                && record.size as u64 == content.size
                && blake3::hash(&record.bytes) == content.hash.0
        });
        if !matches {
            self.faults.push(format!(
                "the bytes of version {} of {} in container {} are missing or wrong",
                at.version, at.object, at.container
            ));
        }
        Ok(())
    }

    fn check_pack(&mut self, id: &BlobId, mut contents: Vec<PackedObject>) -> Result<(), Failure> {
        let Some(StoredPack { extent, usage, .. }) = find_pack(self.view, id)? else {
            self.faults.push(format!(
                "pack {id} is missing, but the number of versions that reference it is {}",
                contents.len()
            ));
            return Ok(());
        };
        contents.sort_by_key(|object| object.offset);
        let bytes: u64 = contents.iter().map(|object| object.info.size).sum();
        self.counted.packs += 1;
        self.counted.pack_bytes += extent.length();
        self.counted.packed += contents.len() as u64;
        self.counted.packed_bytes += bytes;
        if usage.is_fragmented() {
            self.fragmented_packs += 1;
        }
        self.index_pages += self.count(&pack_index::all(id))?;

        let listed = pack_objects(self.view, id, usize::MAX)?;
        let is_indexed = self.view.get(pack::fragmented_key(id).as_bytes())?.is_some();
        let checks = [
            ("use", usage.objects as usize == contents.len() && usage.bytes == bytes),
            // An update leaves correct timestamps as they are, whatever the time.
            ("utilization timestamp", usage == usage.with_timestamps(LogTime::MIN)),
            ("layout", fit_without_overlap(&contents, extent.length())),
            ("policy", contents.iter().all(|object| object.info.policy == extent.policy)),
            ("roster", listed.iter().eq(contents.iter().map(|object| &object.info))),
            ("entry in the compaction index", is_indexed == usage.is_fragmented()),
            ("owner", blob_owner(self.view, id)?.is_some_and(|owner| owner.is_pack())),
        ];
        for (subject, is_correct) in checks {
            if !is_correct {
                self.faults.push(format!("the {subject} of pack {id} is wrong"));
            }
        }
        Ok(())
    }

    fn check_totals(mut self, stored: SmallCounters) -> Result<Vec<String>, Failure> {
        let counted = self.counted;
        if counted != stored {
            self.faults.push(format!(
                "the partition counts {}, but its version records add up to {}",
                describe(&stored),
                describe(&counted)
            ));
        }
        for (kind, name, needed) in [
            (RecordKind::Waiting, "inline data", counted.unpacked),
            (RecordKind::Pack, "packs", counted.packs),
            (RecordKind::PackUse, "the use of packs", counted.packs),
            (RecordKind::Roster, "index pages", self.index_pages),
            (RecordKind::Worn, "fragmented packs", self.fragmented_packs),
            (RecordKind::Transition, "transitions", PartitionRecord::read(self.view)?.transitions),
        ] {
            let found = self.count(&RecordKey::new(kind))?;
            if found != needed {
                self.faults.push(format!(
                    "the number of records for {name} is {found}, but should be {needed}"
                ));
            }
        }
        Ok(self.faults)
    }

    fn count(&self, prefix: &RecordKey) -> Result<u64, kvstore::Error> {
        let mut records = 0;
        for pair in kv::scan(self.view, prefix) {
            pair?;
            records += 1;
        }
        Ok(records)
    }
}
