//! Checks of all records about small contents. Not bounded: for verifying a store.

use super::{
    SmallContent, SmallCounters, StoredPack, blob_owner, find_pack, pack_contents, small::Describer,
};
use crate::{
    Failure, SmallVersion,
    kv::{
        self, Kind,
        head::{self, Head},
        key::Key,
        pack,
        partition::Partition,
        roster,
        waiting::{self, MIN_WEIGHT},
    },
};
use model::{BlobId, SmallPlace};
use std::collections::BTreeMap;
use store::Read;

/// The small contents of all versions, those of hidden containers too.
pub fn small_contents(view: &dyn Read) -> Result<Vec<SmallContent>, Failure> {
    let (mut contents, mut describer) = (Vec::new(), Describer::new(view));
    for pair in kv::scan(view, &Key::new(Kind::Head)) {
        let (key, value) = pair?;
        let head: Head = kv::decode(&key, &value)?;
        let Some(place) = head.small_place() else { continue };
        let (container, object, version) = head::parse(&key)?;
        contents
            .push(describer.describe(SmallVersion { container, object, version, place }, head)?);
    }
    Ok(contents)
}

/// One sentence for each record or counter about small contents that does not fit the heads.
pub fn audit_small(view: &dyn Read) -> Result<Vec<String>, Failure> {
    let kept = Partition::read(view)?.small;
    let SmallCounters { moved_bytes, lowest_waiting, .. } = kept;
    let counted = SmallCounters { moved_bytes, lowest_waiting, ..SmallCounters::default() };
    let mut audit = Audit { view, counted, worn: 0, pages: 0, faults: Vec::new() };
    let mut packs = BTreeMap::<_, Vec<_>>::new();
    for content in small_contents(view)? {
        match content.at.place {
            SmallPlace::Waiting { number } => audit.waiting(number, &content)?,
            SmallPlace::Packed { pack, offset } => {
                packs.entry(pack).or_default().push((offset, content))
            }
        }
    }
    for (id, contents) in packs {
        audit.pack(&id, contents)?;
    }
    audit.totals(kept)
}

struct Audit<'a> {
    view: &'a dyn Read,
    counted: SmallCounters,
    worn: u64,
    pages: u64,
    faults: Vec<String>,
}

impl Audit<'_> {
    fn waiting(&mut self, number: u64, content: &SmallContent) -> Result<(), Failure> {
        self.counted.waiting += 1;
        self.counted.waiting_bytes += content.size;
        self.counted.waiting_weight += content.size.max(MIN_WEIGHT);
        self.counted.lowest_waiting = self.counted.lowest_waiting.min(number);
        let at = &content.at;
        let fits = waiting::read(self.view, number)?.is_some_and(|it| {
            (it.container, &it.object, it.version) == (at.container, &at.object, at.version)
                && it.size as u64 == content.size
                && blake3::hash(&it.bytes) == content.hash.0
        });
        if !fits {
            self.faults.push(format!("the bytes of {at:?} are missing or wrong"));
        }
        Ok(())
    }

    fn pack(&mut self, id: &BlobId, mut contents: Vec<(u64, SmallContent)>) -> Result<(), Failure> {
        let Some(StoredPack { extent, used, .. }) = find_pack(self.view, id)? else {
            self.faults.push(format!("pack {id} is gone, and {} heads name it", contents.len()));
            return Ok(());
        };
        contents.sort_by_key(|(offset, _)| *offset);
        let bytes: u64 = contents.iter().map(|(_, content)| content.size).sum();
        self.counted.packs += 1;
        self.counted.pack_bytes += extent.length();
        self.counted.packed += contents.len() as u64;
        self.counted.packed_bytes += bytes;
        self.worn += u64::from(used.is_worn());
        self.pages += self.count(&roster::all(id))?;
        let ends = contents.iter().map(|(offset, content)| offset + content.size);
        let starts = contents.iter().skip(1).map(|(offset, _)| *offset).chain([extent.length()]);
        let listed = pack_contents(self.view, id, usize::MAX)?;
        let is_indexed = self.view.get(pack::worn_key(id).as_bytes())?.is_some();
        let checks = [
            ("use", (used.contents as usize, used.bytes) == (contents.len(), bytes)),
            ("age of the use", used == used.dated(0)),
            ("layout", ends.zip(starts).all(|(end, next)| end <= next)),
            ("roster", listed.iter().eq(contents.iter().map(|(_, content)| content))),
            ("entry among the worn packs", is_indexed == used.is_worn()),
            ("owner", blob_owner(self.view, id)?.is_some_and(|owner| owner.is_pack())),
        ];
        let failed = checks.iter().filter(|(_, holds)| !holds);
        self.faults.extend(failed.map(|(part, _)| format!("the {part} of pack {id} is wrong")));
        Ok(())
    }

    fn totals(mut self, kept: SmallCounters) -> Result<Vec<String>, Failure> {
        let counted = self.counted;
        if counted != kept {
            self.faults.push(format!("the partition has {kept:?}; its heads make {counted:?}"));
        }
        for (kind, needed) in [
            (Kind::Waiting, counted.waiting),
            (Kind::Pack, counted.packs),
            (Kind::PackUse, counted.packs),
            (Kind::Roster, self.pages),
            (Kind::Worn, self.worn),
        ] {
            let found = self.count(&Key::new(kind))?;
            if found != needed {
                self.faults
                    .push(format!("there are {found} {kind:?} records; heads need {needed}"));
            }
        }
        Ok(self.faults)
    }

    fn count(&self, prefix: &Key) -> Result<u64, store::Error> {
        kv::scan(self.view, prefix).map(|pair| pair.map(|_| 1u64)).sum()
    }
}
