//! A scan of all chunk maps in the order of their records, which reads no record twice.

use crate::{
    Failure, Fatal, PartId,
    kv::{
        self, RecordKind,
        chunks::{chunk_map, owner},
        key::{KeyParser, RecordKey},
        multipart::{
            layout::{self, UploadLayout, UploadStage},
            part::{self, PartRecord},
        },
        objects::version::{self, ExtentRecord, VersionBody, VersionRecord},
        packs::pack::{self, PackRecord, PackUse},
    },
};
use kvstore::{Pair, Read};
use model::{
    BlobId, ChunkName, DataKind, Extent, ExtentUse, Lock, LockedData, PolicyName, UploadId,
    VolumeId,
};
use std::ops::Bound;

/// The kinds of records that have chunk maps, in the order of their keys.
const KINDS: [RecordKind; 3] = [RecordKind::Head, RecordKind::Part, RecordKind::Pack];

/// The last record that a scan has visited. The default is the start.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChunkMapCursor(Vec<u8>);

impl ChunkMapCursor {
    /// The position after all versions and parts, and before the packs.
    pub fn before_packs() -> Self {
        Self(RecordKey::new(RecordKind::Pack).into_bytes())
    }

    /// The position after all records.
    pub fn end() -> Self {
        Self(RecordKey::new(RecordKind::Pack).successor())
    }
}

/// A page of chunk maps.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ChunkMapPage {
    /// Complete chunk maps of versions, parts and packs.
    pub extents: Vec<Extent>,
    /// The objects in each of `extents`.
    pub uses: Vec<ExtentUse>,
    /// Policy, size and lock of each version whose data is inline.
    pub inline: Vec<(PolicyName, u64, Lock)>,
    /// The data of the versions that have a lock, by extent or pack. A pack itself comes in a later page.
    pub locks: Vec<(BlobId, Lock, LockedData)>,
    /// Where the next page starts; `None` at the end.
    pub next: Option<ChunkMapCursor>,
}

/// The chunk maps after a cursor. A page ends with the record at which records plus metachunks reach `limit`.
pub fn chunk_maps(
    view: &dyn Read,
    after: &ChunkMapCursor,
    limit: usize,
) -> Result<ChunkMapPage, Failure> {
    chunk_maps_between(view, after, &ChunkMapCursor::end(), limit)
}

/// As [`chunk_maps`], up to and including the record at `last`.
pub fn chunk_maps_between(
    view: &dyn Read,
    after: &ChunkMapCursor,
    last: &ChunkMapCursor,
    limit: usize,
) -> Result<ChunkMapPage, Failure> {
    let mut builder = PageBuilder::new(view);
    for kind in KINDS {
        let (first, end) = (RecordKey::new(kind).into_bytes(), RecordKey::new(kind).successor());
        if after.0 >= end {
            continue;
        }
        let from = first.max(after.0.clone());
        for pair in view.range(Bound::Excluded(&from), Bound::Excluded(&end), false) {
            let (key, value) = pair?;
            if key > last.0 {
                return Ok(builder.page);
            }
            builder.add_record(kind, &key, &value)?;
            if builder.seen >= limit {
                return Ok(ChunkMapPage { next: Some(ChunkMapCursor(key)), ..builder.page });
            }
        }
    }
    Ok(builder.page)
}

/// Whether [`chunk_maps_of_records`] needs the record with this key.
pub fn has_chunk_maps(key: &[u8]) -> bool {
    kind_of(key).is_some()
}

/// The chunk maps of some records of the view. The layout of a completed upload stands for its parts.
pub fn chunk_maps_of_records(view: &dyn Read, records: &[Pair]) -> Result<ChunkMapPage, Failure> {
    let mut builder = PageBuilder::new(view);
    for (key, value) in records {
        let Some(kind) = kind_of(key) else { continue };
        if kind != RecordKind::Layout {
            builder.add_record(kind, key, value)?;
            continue;
        }
        let UploadStage::Completed { .. } = kv::decode::<UploadLayout>(key, value)?.stage else {
            continue;
        };
        let upload = UploadId(KeyParser::of(key).fixed().ok_or_else(|| kv::malformed_key(key))?);
        for entry in part::from(view, upload, 0) {
            let (number, record) = entry?;
            builder.add_part(PartId { upload, number }, record)?;
        }
    }
    Ok(builder.page)
}

fn kind_of(key: &[u8]) -> Option<RecordKind> {
    KINDS.into_iter().chain([RecordKind::Layout]).find(|kind| key.first() == Some(&(*kind as u8)))
}

struct PageBuilder<'a> {
    view: &'a dyn Read,
    page: ChunkMapPage,
    /// Records plus metachunks.
    seen: usize,
    /// The upload of the last part, and the lock of its version.
    upload: Option<(UploadId, UploadLayout, Lock)>,
}

impl<'a> PageBuilder<'a> {
    fn new(view: &'a dyn Read) -> Self {
        Self { view, page: ChunkMapPage::default(), seen: 0, upload: None }
    }

    fn add_record(&mut self, kind: RecordKind, key: &[u8], value: &[u8]) -> Result<(), Fatal> {
        self.seen += 1;
        match kind {
            RecordKind::Part => self.add_part(part::parse(key)?, kv::decode(key, value)?)?,
            RecordKind::Pack => {
                let extent = kv::decode::<PackRecord>(key, value)?.extent;
                let PackUse { objects, bytes, .. } =
                    kv::required(self.view, &pack::use_key(&extent.blob))?;
                self.push(
                    &extent,
                    ExtentUse { kind: DataKind::Packed, objects: objects.into(), bytes },
                )?;
            }
            _ => {
                let record: VersionRecord = kv::decode(key, value)?;
                if let VersionBody::Waiting { .. } = record.body {
                    self.page.inline.push((record.policy.clone(), record.size, record.lock));
                }
                if let VersionBody::Packed { pack, .. } = record.body {
                    self.add_lock(pack, record.lock, true, record.size);
                }
                for (index, extent) in record.extents().iter().enumerate() {
                    let kind = self.plain_or_linked(extent)?;
                    self.add_lock(extent.blob, record.lock, index == 0, extent.bytes);
                    self.push(
                        extent,
                        ExtentUse { kind, objects: (index == 0).into(), bytes: extent.bytes },
                    )?;
                }
            }
        }
        Ok(())
    }

    fn add_part(&mut self, id: PartId, record: PartRecord) -> Result<(), Fatal> {
        let Some(extent) = record.extent else { return Ok(()) };
        let (layout, lock) = match self.upload.take() {
            Some((upload, layout, lock)) if upload == id.upload => (layout, lock),
            _ => self.layout_and_lock(&id.upload)?,
        };
        let kind = match layout.stage {
            UploadStage::Completed { .. } if layout.has(id.number) => {
                self.plain_or_linked(&extent)?
            }
            _ => DataKind::Upload,
        };
        let is_first = layout
            .sizes()
            .find(|(_, size)| *size > 0)
            .is_some_and(|(number, _)| number == id.number);
        self.upload = Some((id.upload, layout, lock));
        if kind != DataKind::Upload {
            self.add_lock(extent.blob, lock, is_first, extent.bytes);
        }
        self.push(&extent, ExtentUse { kind, objects: is_first.into(), bytes: extent.bytes })
    }

    fn layout_and_lock(&self, upload: &UploadId) -> Result<(UploadLayout, Lock), Fatal> {
        let layout = layout::referenced(self.view, upload)?;
        let UploadStage::Completed { version, .. } = layout.stage else {
            return Ok((layout, Lock::default()));
        };
        let record = version::exact(self.view, &layout.container, &layout.object, version)?;
        Ok((layout, record.map(|record| record.lock).unwrap_or_default()))
    }

    fn add_lock(&mut self, blob: BlobId, lock: Lock, begins_version: bool, bytes: u64) {
        if !lock.is_empty() {
            self.page.locks.push((
                blob,
                lock,
                LockedData { objects: begins_version.into(), bytes },
            ));
        }
    }

    /// A link counts as plain once its source is gone, as after a rename. A source in another slot may be in another
    /// partition, and is assumed to exist.
    fn plain_or_linked(&self, extent: &ExtentRecord) -> Result<DataKind, Fatal> {
        let ExtentRecord { blob, origin, .. } = extent;
        let is_shared = blob != origin
            && (blob.slot() != origin.slot()
                || self.view.get(owner::key(origin).as_bytes())?.is_some());
        Ok(if is_shared { DataKind::Linked } else { DataKind::Plain })
    }

    fn push(&mut self, extent: &ExtentRecord, usage: ExtentUse) -> Result<(), Fatal> {
        self.seen += extent.metachunk_count as usize;
        self.page.extents.push(chunk_map::read(self.view, extent)?);
        self.page.uses.push(usage);
        Ok(())
    }
}

/// Every chunk that a version, a part or a pack references, with its volume. Reads the whole partition, so it is only
/// for verification.
pub fn referenced_chunks(view: &dyn Read) -> Result<Vec<(VolumeId, ChunkName)>, Failure> {
    let all = chunk_maps(view, &ChunkMapCursor::default(), usize::MAX)?;
    Ok(all.extents.iter().flat_map(Extent::chunks).collect())
}
