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
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, ops::Bound};

/// The kinds of records that have chunk maps, in the order of their keys.
const KINDS: [RecordKind; 3] = [RecordKind::Head, RecordKind::Part, RecordKind::Pack];

/// A record counts once more for each this many bytes, so that a page's limit bounds its bytes too.
const RECORD_BYTES: usize = 16 << 10;

/// The last record that a scan has visited. The default is the start.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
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
    /// The bytes that authenticated encryption adds to the versions that have data.
    pub encryption: u64,
    /// The sizes of the versions whose data was discarded.
    pub discarded: u64,
    /// The parts among `extents` that belong to neither a version nor an open upload, and wait for their removal.
    pub dropped_parts: BTreeSet<BlobId>,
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
        let first = RecordKey::new(kind).into_bytes();
        let end = RecordKey::new(kind).successor();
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
        match kind_of(key) {
            Some(RecordKind::Layout) => builder.add_parts_if_completed(key, value)?,
            Some(kind) => builder.add_record(kind, key, value)?,
            None => {}
        }
    }
    Ok(builder.page)
}

/// The kind of a record, if that is one of [`KINDS`] or the layout of an upload.
fn kind_of(key: &[u8]) -> Option<RecordKind> {
    let first_byte = *key.first()?;
    if first_byte == RecordKind::Layout as u8 {
        return Some(RecordKind::Layout);
    }
    KINDS.into_iter().find(|kind| *kind as u8 == first_byte)
}

/// What all parts of an upload have in common.
struct UploadInfo {
    id: UploadId,
    layout: UploadLayout,
    /// The lock of the version that the upload became; empty if there is no such version.
    lock: Lock,
}

impl UploadInfo {
    fn read(view: &dyn Read, id: UploadId) -> Result<Self, Fatal> {
        let layout = layout::referenced(view, &id)?;
        let mut lock = Lock::default();
        if let UploadStage::Completed { version, .. } = layout.stage
            && let Some(record) = version::exact(view, &layout.container, &layout.object, version)?
        {
            lock = record.lock;
        }
        Ok(Self { id, layout, lock })
    }

    fn version_has_part(&self, number: u32) -> bool {
        matches!(self.layout.stage, UploadStage::Completed { .. }) && self.layout.has(number)
    }

    fn first_nonempty_part(&self) -> Option<u32> {
        let (number, _) = self.layout.sizes().find(|(_, size)| *size > 0)?;
        Some(number)
    }
}

struct PageBuilder<'a> {
    view: &'a dyn Read,
    page: ChunkMapPage,
    /// Records plus metachunks.
    seen: usize,
    /// The upload of the last part. Its parts are adjacent, so the upload is read once for all of them.
    last_upload: Option<UploadInfo>,
}

impl<'a> PageBuilder<'a> {
    fn new(view: &'a dyn Read) -> Self {
        Self { view, page: ChunkMapPage::default(), seen: 0, last_upload: None }
    }

    /// Adds a record of one of [`KINDS`].
    fn add_record(&mut self, kind: RecordKind, key: &[u8], value: &[u8]) -> Result<(), Fatal> {
        self.seen += 1 + value.len() / RECORD_BYTES;
        match kind {
            RecordKind::Part => self.add_part(part::parse(key)?, kv::decode(key, value)?),
            RecordKind::Pack => self.add_pack(kv::decode(key, value)?),
            _ => self.add_version(kv::decode(key, value)?),
        }
    }

    fn add_version(&mut self, record: VersionRecord) -> Result<(), Fatal> {
        if record.is_drained() {
            self.page.discarded = self.page.discarded.saturating_add(record.clear_size());
        } else {
            self.page.encryption = self.page.encryption.saturating_add(record.overhead);
        }
        if let VersionBody::Waiting { .. } = record.body {
            self.page.inline.push((record.policy.clone(), record.size, record.lock));
        }
        if let VersionBody::Packed { pack, .. } = record.body {
            self.add_lock(pack, record.lock, LockedData { objects: 1, bytes: record.size });
        }
        for (index, extent) in record.extents().iter().enumerate() {
            let kind = self.plain_or_linked(extent)?;
            // A version is counted once, in its first extent.
            let objects = if index == 0 { 1 } else { 0 };
            self.add_lock(extent.blob, record.lock, LockedData { objects, bytes: extent.bytes });
            self.push(extent, ExtentUse { kind, objects, bytes: extent.bytes })?;
        }
        Ok(())
    }

    fn add_pack(&mut self, record: PackRecord) -> Result<(), Fatal> {
        let extent = record.extent;
        let PackUse { objects, bytes, .. } = kv::required(self.view, &pack::use_key(&extent.blob))?;
        self.push(&extent, ExtentUse { kind: DataKind::Packed, objects: objects.into(), bytes })
    }

    /// Takes the key and the value of an upload's layout.
    fn add_parts_if_completed(&mut self, key: &[u8], value: &[u8]) -> Result<(), Fatal> {
        let layout: UploadLayout = kv::decode(key, value)?;
        if !matches!(layout.stage, UploadStage::Completed { .. }) {
            return Ok(());
        }
        let upload = UploadId(KeyParser::of(key).fixed().ok_or_else(|| kv::malformed_key(key))?);
        let view = self.view;
        for entry in part::from(view, upload, 0) {
            let (number, record) = entry?;
            self.add_part(PartId { upload, number }, record)?;
        }
        Ok(())
    }

    fn add_part(&mut self, id: PartId, record: PartRecord) -> Result<(), Fatal> {
        let Some(extent) = record.extent else { return Ok(()) };
        let upload = match self.last_upload.take() {
            Some(last) if last.id == id.upload => last,
            _ => UploadInfo::read(self.view, id.upload)?,
        };
        // A version is counted once, in its first part with data.
        let objects = if upload.first_nonempty_part() == Some(id.number) { 1 } else { 0 };
        let mut kind = DataKind::Upload;
        if upload.version_has_part(id.number) {
            kind = self.plain_or_linked(&extent)?;
            self.add_lock(extent.blob, upload.lock, LockedData { objects, bytes: extent.bytes });
        } else if !matches!(upload.layout.stage, UploadStage::Open) {
            self.page.dropped_parts.insert(extent.blob);
        }
        self.last_upload = Some(upload);
        self.push(&extent, ExtentUse { kind, objects, bytes: extent.bytes })
    }

    fn add_lock(&mut self, blob: BlobId, lock: Lock, data: LockedData) {
        if !lock.is_empty() {
            self.page.locks.push((blob, lock, data));
        }
    }

    /// A link counts as plain once its source is gone, as after a rename. A source in another slot may be in another
    /// partition, and is assumed to exist.
    fn plain_or_linked(&self, extent: &ExtentRecord) -> Result<DataKind, Fatal> {
        let ExtentRecord { blob, origin, .. } = extent;
        if blob == origin {
            return Ok(DataKind::Plain);
        }
        if blob.slot() != origin.slot() {
            return Ok(DataKind::Linked);
        }
        let source_exists = self.view.get(owner::key(origin).as_bytes())?.is_some();
        Ok(if source_exists { DataKind::Linked } else { DataKind::Plain })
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
