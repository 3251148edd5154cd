//! Queries for re-encoding: queued transitions, the extents to rewrite, and the blobs that a recovery can adopt.

use super::{SmallObjectInfo, blob_owner, extents_of, inline::SmallObjectReader};
use crate::{
    Failure, Fatal, MAX_METACHUNKS, PartId, ReplaceExtent, SmallVersion, VersionKey,
    kv::{
        self,
        chunks::{
            chunk_map,
            owner::{self, BlobOwner},
        },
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
    AccountName, BLOCK_BYTES, BlobId, ContainerId, ContainerName, ContentId, Extent, Hash, Lock,
    MAX_CHUNK_BLOCKS, MAX_WIDTH, PolicyName, Remains,
};
use std::{collections::BTreeSet, ops::Bound};

/// No extent is longer. This is less than 1/100,000 of all addresses.
const MAX_EXTENT_BYTES: u64 =
    MAX_METACHUNKS as u64 * MAX_WIDTH as u64 * MAX_CHUNK_BLOCKS as u64 * BLOCK_BYTES;

/// A request to move a version to another policy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transition {
    /// The version, which may have been deleted since.
    pub at: VersionKey,
    /// The requested policy.
    pub policy: PolicyName,
    /// Log time of the request, in microseconds.
    pub queued: u64,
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
    let (from, end) = (after.map_or_else(queue::all, queue::key), queue::all().successor());
    let pairs = view.range(Bound::Excluded(from.as_bytes()), Bound::Excluded(&end), false);
    let page = pairs.take(limit).map(|pair| {
        let (key, value) = pair?;
        let (container, object, version) = version::parse(&key)?;
        let TransitionRecord { policy, queued, .. } = kv::decode(&key, &value)?;
        Ok(Transition { at: VersionKey { container, object, version }, policy, queued })
    });
    page.collect()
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
    pub(crate) fn read(view: &dyn Read, blob: &BlobId) -> Result<Option<Self>, Failure> {
        let owner = blob_owner(view, blob)?.filter(|owner| !owner.is_pack());
        let Some(owner) = owner else { return Ok(None) };
        let Some(extent) = owner.extent(view, blob)? else { return Ok(None) };
        let BlobOwner { container, object, mut version, part } = owner.clone();
        if let Some(id) = part {
            let layout = layout::referenced(view, &id.upload)?;
            version = match layout.stage {
                UploadStage::Completed { version, .. } if layout.has(id.number) => version,
                _ => return Ok(Some(Self { owner, extent, version: None })),
            };
        }
        let record = kv::required(view, &version::key(&container, object.as_str(), version))?;
        let version = Some((VersionKey { container, object, version }, record));
        Ok(Some(Self { owner, extent, version }))
    }
}

/// An extent of a version, with all that is needed to verify it and to write it again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExtentSource {
    /// The version.
    pub at: VersionKey,
    /// The account.
    pub account: AccountName,
    /// The container's name.
    pub container: ContainerName,
    /// The version's content id.
    pub content: ContentId,
    /// The part that the extent holds.
    pub part: Option<PartId>,
    /// Whether a gateway encrypted the data.
    pub encrypted: bool,
    /// The extent.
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
    let owned = OwnedExtent::read(view, blob)?;
    let Some(OwnedExtent { owner, extent, version: Some((at, record)) }) = owned else {
        return Ok(None);
    };
    let ContainerRecord { account, name, .. } = kv::required(view, &container::key(&at.container))?;
    let key = kv::properties::object_key(&at.container, &at.object, at.version);
    let (hash, counted) = match owner.part {
        Some(id) => (part::read(view, id)?.map(|part| part.hash), std::slice::from_ref(&extent)),
        None => (record.hash.filter(|_| extent.bytes == record.size), record.extents()),
    };
    Ok(Some(ExtentSource {
        account,
        container: name,
        content: record.content,
        part: owner.part,
        encrypted: metadata::read_all(view, &key, &record)?.1.encryption.is_some(),
        extent: chunk_map::read(view, &extent)?,
        hash,
        request: queue::requested(view, &at)?,
        version_extents: counted.len(),
        version_metachunks: counted.iter().map(|extent| extent.metachunk_count).sum(),
        at,
    }))
}

/// The extent of a blob, if a version, part or pack has one.
pub fn blob_extent(view: &dyn Read, blob: &BlobId) -> Result<Option<Extent>, Failure> {
    let Some(owner) = blob_owner(view, blob)? else { return Ok(None) };
    Ok(owner.extent(view, blob)?.map(|extent| chunk_map::read(view, &extent)).transpose()?)
}

/// An unclaimed blob that holds re-encoded bytes of a restored extent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adoptable {
    /// The extent that has the blob's first address.
    pub current: Extent,
    /// The offset of that address in the extent.
    pub offset: u64,
    /// The adoption, without a grace period. `None` unless the blob is readable, begins with a metachunk of the
    /// extent and ends where the extent ends. So the segments of an extent are adopted last first.
    pub command: Option<ReplaceExtent>,
}

/// Finds the extent or part that an unclaimed blob was re-encoded from.
pub fn adoptable(view: &dyn Read, remains: &Remains) -> Result<Option<Adoptable>, Failure> {
    let Some(current) = extent_with_address(view, remains)? else { return Ok(None) };
    let (current, mut new) = (chunk_map::read(view, &current)?, remains.extent.clone());
    // An abandoned rebuild may have left a second chunk of a metachunk on one volume.
    for metachunk in &mut new.metachunks {
        let mut used = BTreeSet::new();
        for volume in &mut metachunk.volumes {
            *volume = volume.filter(|volume| used.insert(*volume));
        }
    }
    let (offset, mut end) = (current.blob.offset_of(new.blob.address(0)), 0);
    let keep = current.metachunks.iter().position(|metachunk| {
        end += metachunk.length;
        end - metachunk.length == offset
    });
    let is_complete = new.length() == current.length() - offset
        && new.metachunks.iter().all(|metachunk| metachunk.durable() >= new.method.data());
    let command = (keep.filter(|_| is_complete))
        .map(|keep| ReplaceExtent { adopt: true, ..replacement(&current, keep as u32, new) });
    Ok(Some(Adoptable { current, offset, command }))
}

/// Owners sort by slot and address, so only those shortly before the blob's address are read.
fn extent_with_address(
    view: &dyn Read,
    Remains { label, extent: found }: &Remains,
) -> Result<Option<ExtentRecord>, Fatal> {
    if found.blob.is_pack() || found.origin != found.blob {
        return Ok(None);
    }
    let container = ContainerId::of(&label.account, &label.container);
    let key = |address| owner::all().bytes(&found.blob.0[..2]).u64(address);
    let address = found.blob.address(0);
    let ranges = match address.overflowing_sub(MAX_EXTENT_BYTES) {
        (lowest, false) => vec![(lowest, address)],
        (lowest, true) => vec![(0, address), (lowest, u64::MAX)],
    };
    for (first, last) in ranges {
        let (from, end) = (key(first).into_bytes(), key(last).successor());
        for pair in view.range(Bound::Included(&from), Bound::Excluded(&end), true) {
            let (key, value) = pair?;
            let (blob, owner) = (owner::parse(&key)?, kv::decode::<BlobOwner>(&key, &value)?);
            if (owner.container, &owner.object) == (container, &label.object)
                && let Some(extent) = owner.extent(view, &blob)?
                && blob.offset_of(address) < extent.bytes
            {
                return Ok(Some(extent).filter(|_| blob != found.blob));
            }
        }
    }
    Ok(None)
}
