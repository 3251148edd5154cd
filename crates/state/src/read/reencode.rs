//! Queries for re-encoding: queued transitions, the extents to rewrite, and the blobs that a recovery can adopt.

mod adoption;

pub use adoption::{Adoptable, adoptable};

use super::{
    SmallObjectInfo, blob_owner, extents_of, inline::SmallObjectReader, object::extent_record,
};
use crate::{
    Failure, Fatal, LogTime, PartId, ReplaceExtent, SmallVersion, VersionKey,
    kv::{
        self,
        chunks::{chunk_map, owner::BlobOwner},
        containers::container::{self, ContainerRecord},
        multipart::{
            layout::{self, UploadStage},
            part,
        },
        objects::{
            metadata,
            transition::{self as queue, TransitionRecord},
            version::{self, ExtentRecord, VersionRecord},
        },
        partition::PartitionRecord,
    },
};
use kvstore::Read;
use model::{
    AccountName, BlobId, ContainerName, ContentId, Extent, Hash, Lock, PolicyName, Version,
};
use std::ops::Bound;

/// A request to move a version to another policy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transition {
    /// The version, which may have been deleted since.
    pub at: VersionKey,
    /// The requested policy.
    pub policy: PolicyName,
    /// Log time of the request.
    pub queued: LogTime,
}

/// Up to `limit` requests after that of a version, by container, object and descending version.
pub fn transitions(
    view: &dyn Read,
    after: Option<&VersionKey>,
    limit: usize,
) -> Result<Vec<Transition>, Failure> {
    // The scan of an empty queue would step over all removed requests.
    if PartitionRecord::read(view)?.transitions == 0 {
        return Ok(Vec::new());
    }
    let from = after.map_or_else(queue::all, queue::key);
    let end = queue::all().successor();
    let pairs = view.range(Bound::Excluded(from.as_bytes()), Bound::Excluded(&end), false);
    let mut page = Vec::new();
    for pair in pairs.take(limit) {
        let (key, value) = pair?;
        let (container, object, version) = version::parse(&key)?;
        let TransitionRecord { policy, queued, .. } = kv::decode(&key, &value)?;
        page.push(Transition { at: VersionKey { container, object, version }, policy, queued });
    }
    Ok(page)
}

/// The request of a version.
pub fn transition(view: &dyn Read, at: &VersionKey) -> Result<Option<Transition>, Failure> {
    let record = kv::get(view, queue::key(at).as_bytes())?;
    let Some(TransitionRecord { policy, queued, .. }) = record else { return Ok(None) };
    Ok(Some(Transition { at: at.clone(), policy, queued }))
}

/// Where the data of a version is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionContent {
    /// Inline or in a pack.
    Small(Box<SmallObjectInfo>),
    /// In these extents or parts, in order. There are none if the version is empty, drained or gone.
    Blobs(Vec<BlobId>),
}

/// Where the data of a version is, even if the version has expired or its container is hidden.
pub fn version_content(view: &dyn Read, at: &VersionKey) -> Result<VersionContent, Failure> {
    let VersionKey { container, object, version } = at.clone();
    let Some(record) = version::exact(view, &container, &object, version)? else {
        return Ok(VersionContent::Blobs(Vec::new()));
    };
    if let Some(location) = record.small_location() {
        let at = SmallVersion { container, object, version, location };
        let small = SmallObjectReader::new(view).describe(at, record)?;
        return Ok(VersionContent::Small(Box::new(small)));
    }
    let blobs = extents_of(view, &record)?.iter().map(|extent| extent.blob).collect();
    Ok(VersionContent::Blobs(blobs))
}

/// The lock and the policy of a version, even if the version has expired or its container is hidden.
pub fn lock_and_policy(
    view: &dyn Read,
    at: &VersionKey,
) -> Result<Option<(Lock, PolicyName)>, Failure> {
    let record = version::exact(view, &at.container, &at.object, at.version)?;
    let Some(record) = record else { return Ok(None) };
    Ok(Some((record.visible_lock(view)?, record.policy)))
}

/// The extent of a version or of a part.
pub(crate) struct OwnedExtent {
    pub(crate) owner: BlobOwner,
    pub(crate) extent: ExtentRecord,
    /// `None` for a part that belongs to no version.
    pub(crate) version: Option<(VersionKey, VersionRecord)>,
}

impl OwnedExtent {
    /// `None` for a pack, and for a blob that has no extent.
    pub(crate) fn read(view: &dyn Read, blob: &BlobId) -> Result<Option<Self>, Failure> {
        let Some(owner) = blob_owner(view, blob)? else { return Ok(None) };
        if owner.is_pack() {
            return Ok(None);
        }
        let Some(extent) = owner.extent(view, blob)? else { return Ok(None) };
        let Some(version) = version_of(view, &owner)? else {
            return Ok(Some(Self { owner, extent, version: None }));
        };
        let at = VersionKey { container: owner.container, object: owner.object.clone(), version };
        let record = kv::required(view, &version::key(&at.container, at.object.as_str(), version))?;
        Ok(Some(Self { owner, extent, version: Some((at, record)) }))
    }
}

/// The version that owns a blob, itself or through a part. Only the layout of the upload knows a part's version.
fn version_of(view: &dyn Read, owner: &BlobOwner) -> Result<Option<Version>, Fatal> {
    let Some(part) = owner.part else { return Ok(Some(owner.version)) };
    let layout = layout::referenced(view, &part.upload)?;
    match layout.stage {
        UploadStage::Completed { version, .. } if layout.has(part.number) => Ok(Some(version)),
        _ => Ok(None),
    }
}

/// An extent of a version, with all that is needed to verify it and to write it again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExtentSource {
    pub at: VersionKey,
    pub account: AccountName,
    pub container: ContainerName,
    /// The version's content id.
    pub content: ContentId,
    /// The part that the extent holds.
    pub part: Option<PartId>,
    /// Whether a gateway encrypted the data.
    pub encrypted: bool,
    pub extent: Extent,
    /// The BLAKE3 of the extent, if it is a whole part, or a whole version with a hash.
    pub hash: Option<Hash>,
    /// The policy that is requested for the version.
    pub request: Option<PolicyName>,
    /// The extents that count against [`MAX_EXTENTS`](crate::MAX_EXTENTS): those of the version, or the part alone.
    pub version_extents: usize,
    /// The number of their metachunks.
    pub version_metachunks: u32,
}

impl ExtentSource {
    /// The command that replaces all but the first `keep` metachunks with `extent`.
    pub fn replace(&self, keep: u32, extent: Extent, delete_grace: u64) -> ReplaceExtent {
        let request = self.request.clone();
        ReplaceExtent { request, delete_grace, ..replacement(&self.extent, keep, extent) }
    }
}

fn replacement(old: &Extent, keep: u32, extent: Extent) -> ReplaceExtent {
    ReplaceExtent {
        old: old.blob,
        old_policy: old.policy.clone(),
        old_metachunks: old.metachunks.len() as u32,
        request: None,
        keep,
        extent,
        delete_grace: 0,
        adopt: false,
    }
}

/// The extent of a blob; `None` unless it belongs to a version, itself or as a part.
pub fn extent_source(view: &dyn Read, blob: &BlobId) -> Result<Option<ExtentSource>, Failure> {
    let Some(OwnedExtent { owner, extent, version }) = OwnedExtent::read(view, blob)? else {
        return Ok(None);
    };
    let Some((at, record)) = version else { return Ok(None) };
    let ContainerRecord { account, name, .. } = kv::required(view, &container::key(&at.container))?;
    let is_whole_version = extent.bytes == record.size;
    let hash = match owner.part {
        Some(id) => part::read(view, id)?.map(|part| part.hash),
        None if is_whole_version => record.hash,
        None => None,
    };
    let counted_extents =
        if owner.part.is_some() { std::slice::from_ref(&extent) } else { record.extents() };
    let key = kv::properties::object_key(&at.container, &at.object, at.version);
    let (_, access) = metadata::read_all(view, &key, &record)?;
    Ok(Some(ExtentSource {
        account,
        container: name,
        content: record.content,
        part: owner.part,
        encrypted: access.encryption.is_some(),
        extent: chunk_map::read(view, &extent)?,
        hash,
        request: queue::requested(view, &at)?,
        version_extents: counted_extents.len(),
        version_metachunks: counted_extents.iter().map(|extent| extent.metachunk_count).sum(),
        at,
    }))
}

/// The extent of a blob, if a version, part or pack has one.
pub fn blob_extent(view: &dyn Read, blob: &BlobId) -> Result<Option<Extent>, Failure> {
    let Some(extent) = extent_record(view, blob)? else { return Ok(None) };
    Ok(Some(chunk_map::read(view, &extent)?))
}
