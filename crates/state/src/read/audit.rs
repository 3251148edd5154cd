//! Consistency checks of all records about small objects, and of the count of transitions. They read the whole
//! partition, so they are only for verification.

use super::{
    SmallCounters, SmallObjectInfo, StoredPack, blob_owner, find_pack, inline::SmallObjectReader,
    pack_objects,
};
use crate::{
    Failure, SmallVersion,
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
    let (mut contents, mut reader) = (Vec::new(), SmallObjectReader::new(view));
    for pair in kv::scan(view, &RecordKey::new(RecordKind::Head)) {
        let (key, value) = pair?;
        let record: VersionRecord = kv::decode(&key, &value)?;
        let Some(place) = record.small_location() else { continue };
        let (container, object, version) = version::parse(&key)?;
        contents.push(
            reader
                .describe(SmallVersion { container, object, version, location: place }, record)?,
        );
    }
    Ok(contents)
}

/// Returns one message for each record or counter about small objects that does not match the version records.
pub fn audit_small(view: &dyn Read) -> Result<Vec<String>, Failure> {
    let stored = PartitionRecord::read(view)?.small;
    let SmallCounters { moved_bytes, lowest_unpacked: lowest_waiting, .. } = stored;
    let counted =
        SmallCounters { moved_bytes, lowest_unpacked: lowest_waiting, ..SmallCounters::default() };
    let mut audit = SmallObjectAudit { view, counted, fragmented: 0, pages: 0, faults: Vec::new() };
    let mut packs = BTreeMap::<_, Vec<_>>::new();
    for content in small_objects(view)? {
        match content.at.location {
            SmallPlace::Waiting { number } => audit.check_inline(number, &content)?,
            SmallPlace::Packed { pack, offset } => {
                packs.entry(pack).or_default().push((offset, content))
            }
        }
    }
    for (id, contents) in packs {
        audit.check_pack(&id, contents)?;
    }
    audit.check_totals(stored)
}

struct SmallObjectAudit<'a> {
    view: &'a dyn Read,
    counted: SmallCounters,
    fragmented: u64,
    pages: u64,
    faults: Vec<String>,
}

impl SmallObjectAudit<'_> {
    fn check_inline(&mut self, number: u64, content: &SmallObjectInfo) -> Result<(), Failure> {
        self.counted.unpacked += 1;
        self.counted.unpacked_bytes += content.size;
        self.counted.unpacked_weight += content.size.max(MIN_WEIGHT);
        self.counted.lowest_unpacked = self.counted.lowest_unpacked.min(number);
        let at = &content.at;
        let matches = inline::read(self.view, number)?.is_some_and(|record| {
            (record.container, &record.object, record.version)
                == (at.container, &at.object, at.version)
                && record.size as u64 == content.size
                && blake3::hash(&record.bytes) == content.hash.0
        });
        if !matches {
            self.faults.push(format!("the bytes of {at:?} are missing or wrong"));
        }
        Ok(())
    }

    fn check_pack(
        &mut self,
        id: &BlobId,
        mut contents: Vec<(u64, SmallObjectInfo)>,
    ) -> Result<(), Failure> {
        let Some(StoredPack { extent, usage: used, .. }) = find_pack(self.view, id)? else {
            self.faults.push(format!(
                "pack {id} is missing, but the number of versions that reference it is {}",
                contents.len()
            ));
            return Ok(());
        };
        contents.sort_by_key(|(offset, _)| *offset);
        let bytes: u64 = contents.iter().map(|(_, content)| content.size).sum();
        self.counted.packs += 1;
        self.counted.pack_bytes += extent.length();
        self.counted.packed += contents.len() as u64;
        self.counted.packed_bytes += bytes;
        self.fragmented += u64::from(used.is_fragmented());
        self.pages += self.count(&pack_index::all(id))?;
        let ends = contents.iter().map(|(offset, content)| offset + content.size);
        let starts = contents.iter().skip(1).map(|(offset, _)| *offset).chain([extent.length()]);
        let listed = pack_objects(self.view, id, usize::MAX)?;
        let is_indexed = self.view.get(pack::fragmented_key(id).as_bytes())?.is_some();
        let checks = [
            ("use", (used.objects as usize, used.bytes) == (contents.len(), bytes)),
            ("utilization timestamp", used == used.with_timestamps(0)),
            ("layout", ends.zip(starts).all(|(end, next)| end <= next)),
            ("policy", contents.iter().all(|(_, content)| content.policy == extent.policy)),
            ("roster", listed.iter().eq(contents.iter().map(|(_, content)| content))),
            ("entry in the compaction index", is_indexed == used.is_fragmented()),
            ("owner", blob_owner(self.view, id)?.is_some_and(|owner| owner.is_pack())),
        ];
        let failed = checks.iter().filter(|(_, holds)| !holds);
        self.faults.extend(failed.map(|(part, _)| format!("the {part} of pack {id} is wrong")));
        Ok(())
    }

    fn check_totals(mut self, stored: SmallCounters) -> Result<Vec<String>, Failure> {
        let counted = self.counted;
        if counted != stored {
            self.faults.push(format!(
                "the partition has {stored:?}, but its version records add up to {counted:?}"
            ));
        }
        for (kind, needed) in [
            (RecordKind::Waiting, counted.unpacked),
            (RecordKind::Pack, counted.packs),
            (RecordKind::PackUse, counted.packs),
            (RecordKind::Roster, self.pages),
            (RecordKind::Worn, self.fragmented),
            (RecordKind::Transition, PartitionRecord::read(self.view)?.transitions),
        ] {
            let found = self.count(&RecordKey::new(kind))?;
            if found != needed {
                self.faults.push(format!(
                    "the number of {kind:?} records is {found}, but should be {needed}"
                ));
            }
        }
        Ok(self.faults)
    }

    fn count(&self, prefix: &RecordKey) -> Result<u64, kvstore::Error> {
        kv::scan(self.view, prefix).map(|pair| pair.map(|_| 1u64)).sum()
    }
}
