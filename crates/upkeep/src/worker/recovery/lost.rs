//! Finds the versions and open uploads whose data is gone, and drops them.
//!
//! The repair queue and the census lag behind the volumes, and do not know the unreferenced chunks that a repair could
//! use. So each page lists the volumes again, and the chunk servers verify every chunk that a verdict depends on.
//!
//! This runs after a restore. For each page of blobs:
//!
//! 1. The listing gives the *candidates*: the blobs with *doubtful* metachunks, which may have too few chunks.
//! 2. The chunks of those metachunks are verified, unless they are known to exist.
//! 3. Each *owner* of a candidate's bytes, a version or an upload, gets a verdict if its bytes are not intact.
//!    `Dropped` means that the owner may be dropped, and any other verdict says why it is kept.

use super::{reencoded::ReencodedCopies, unclaimed_blobs};
use crate::worker::reconcile::{
    listing::{VolumeArea, list_chunks},
    reconcile_listing,
};
use futures::{StreamExt, future::join_all, stream};
use meta::upkeep::{PartitionLeader, RequestError, VerifyResult, internal_error};
use model::{
    Action, Administrative, BlobId, ChunkName, ClusterMap, ContainerId, Error, ErrorKind, Extent,
    Liveness, Losses, Recovery, Rules, VersionId, Which,
};
use proto::v1::drop_lost_response::Verdict;
use state::{
    AbortUpload, Command, RemoveObject,
    read::{self, DataOwner, Holder, ListedChunks, LostCandidate},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::Duration,
};
use stripe::StripeGeometry;
use tokio::time::{Instant, timeout};

/// A page compares at least this many metachunks with the listing.
const PAGE_METACHUNKS: usize = 4096;

/// A page ends with the blob that brings it to this many entries, or takes it past this time.
const PAGE_ENTRIES: usize = 1000;
const PAGE_TIME: Duration = Duration::from_secs(1);

/// The blobs that are verified at once.
const MAX_CONCURRENT_BLOBS: usize = 16;

/// A chunk server that takes longer has given no verdict.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(5);

/// The unreadable versions and uploads in a range of blobs.
#[derive(Default)]
pub(crate) struct LostPage {
    pub(crate) entries: Vec<(DataOwner, Verdict)>,
    pub(crate) next: Option<BlobId>,
}

impl LostPage {
    /// The most that an operator could drop from this page, now or later.
    pub(crate) fn losses(&self) -> Losses {
        self.entries.iter().map(|(_, verdict)| losses_of(*verdict)).max().unwrap_or_default()
    }
}

pub(crate) fn losses_of(verdict: Verdict) -> Losses {
    match verdict {
        Verdict::Dropped | Verdict::Unverified => Losses::Droppable,
        Verdict::Unread => Losses::InUnreadBlobs,
        _ => Losses::None,
    }
}

/// The state of a chunk, or of bytes that need several chunks. Ordered from best to worst, so `max` picks the worse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum DataState {
    Intact,
    /// Some blocks may still be readable.
    Damaged,
    Unverified,
    Gone,
}

/// The states of the chunks of a candidate's doubtful metachunks, by metachunk and position.
type ChunkStates = BTreeMap<u32, Vec<DataState>>;

/// Judges the versions and uploads of the blobs from `from` on. With `spares_unread`, a version is not to be
/// dropped if its bytes may be in an *unread* blob: one that the recovery has found, but could not use.
pub(crate) async fn find_lost(
    leader: &PartitionLeader,
    map: &ClusterMap,
    recovery: &Recovery,
    spares_unread: bool,
    from: BlobId,
) -> Result<LostPage, Error> {
    let volumes = map.volumes.iter().filter(|volume| volume.exists());
    let Some(listing) = list_chunks(leader, map, volumes, VolumeArea::Chunks, from).await else {
        return Ok(LostPage::default());
    };
    let view = leader.partition.linearizable_view().await?;
    let compare = move || {
        let limit = listing.chunks.len().max(PAGE_METACHUNKS);
        let (candidates, next) = read::lost_candidates(&*view, &listing, limit)?;
        Ok((candidates, ListedChunks { to: next, ..listing }))
    };
    let (candidates, listing) = leader.run_long_read(compare).await?;
    let mut page = LostPage { entries: Vec::new(), next: listing.to };
    let mut unread = BTreeSet::new();
    if spares_unread && !candidates.is_empty() {
        unread = blobs_with_unread_copies(leader, map, recovery, listing, &candidates).await?;
    }
    let started = Instant::now();
    let checks =
        Vec::from_iter(candidates.iter().map(|candidate| verify_candidate(leader, map, candidate)));
    let mut checks = stream::iter(checks).buffered(MAX_CONCURRENT_BLOBS);
    for (index, LostCandidate { extent, .. }) in candidates.iter().enumerate() {
        let is_full = page.entries.len() >= PAGE_ENTRIES || started.elapsed() > PAGE_TIME;
        if index > 0 && is_full {
            page.next = Some(extent.blob);
            break;
        }
        let Some(states) = checks.next().await else { break };
        let owners = read::owners_of_data(&*leader.partition.local_view(), &extent.blob);
        for owner in owners.map_err(internal_error)? {
            let state = state_of_bytes(extent, &states, owner.range.clone());
            if let Some(verdict) = verdict(leader, &owner, state, unread.contains(&extent.blob)) {
                page.entries.push((owner, verdict));
            }
        }
    }
    Ok(page)
}

/// The candidates whose bytes may be in an unread blob: those with a re-encoded copy, and all packs, because an
/// unread pack may hold any object.
async fn blobs_with_unread_copies(
    leader: &PartitionLeader,
    map: &ClusterMap,
    recovery: &Recovery,
    listing: ListedChunks,
    candidates: &[LostCandidate],
) -> Result<BTreeSet<BlobId>, Error> {
    let mut page = reconcile_listing(leader, listing.clone()).await?;
    // `ReencodedCopies::find` seeks copies of the blobs in `unlisted`: those with referenced chunks that the
    // listing lacks. That omits the chunks on volumes that are out, so one chunk of each candidate is added to have
    // its blob examined too.
    page.unlisted.extend(candidates.iter().filter_map(|candidate| {
        candidate.extent.chunks().next().map(|(volume, chunk)| (chunk, volume))
    }));
    let unclaimed = unclaimed_blobs(leader, map, recovery, &page.strays).await?;
    let copies =
        ReencodedCopies::find(leader, (map, recovery), (listing, &page), &unclaimed).await?;
    let blobs = candidates.iter().map(|candidate| candidate.extent.blob);
    Ok(blobs.filter(|blob| blob.is_pack() || copies.has_copy_of(blob)).collect())
}

async fn verify_candidate(
    leader: &PartitionLeader,
    map: &ClusterMap,
    candidate: &LostCandidate,
) -> ChunkStates {
    let extent = &candidate.extent;
    let mut states = ChunkStates::new();
    for (&number, &present) in &candidate.present {
        let positions = 0..extent.metachunks[number as usize].volumes.len() as u8;
        let checks = positions.map(|position| async move {
            let is_known_to_exist = present >> position & 1 == 1;
            if is_known_to_exist {
                return DataState::Intact;
            }
            verify_position(leader, map, extent, number, position).await
        });
        let chunks = join_all(checks).await;
        let is_gone = state_of_metachunk(&chunks, extent.method.data()) == DataState::Gone;
        states.insert(number, chunks);
        // One lost metachunk decides about a whole blob, except in a pack, whose objects are judged one by one.
        if is_gone && !extent.blob.is_pack() {
            break;
        }
    }
    states
}

async fn verify_position(
    leader: &PartitionLeader,
    map: &ClusterMap,
    extent: &Extent,
    metachunk: u32,
    position: u8,
) -> DataState {
    let locations = &extent.metachunks[metachunk as usize];
    let Some(id) = locations.volumes[usize::from(position)] else { return DataState::Gone };
    let Some(volume) = map.volume(id) else { return DataState::Unverified };
    if !volume.exists() || volume.liveness != Liveness::Up {
        let is_given_up = !volume.exists() || volume.administrative == Administrative::Out;
        return if is_given_up { DataState::Gone } else { DataState::Unverified };
    }
    let write = locations.write_of(position);
    let name = ChunkName { blob: extent.blob, metachunk, position, write };
    match timeout(VERIFY_TIMEOUT, leader.node.verify_chunk(volume, name, extent.origin)).await {
        Ok(VerifyResult::Intact) => DataState::Intact,
        Ok(VerifyResult::Missing) => DataState::Gone,
        Ok(VerifyResult::Damaged(_)) => DataState::Damaged,
        Ok(VerifyResult::Unknown(_)) | Err(_) => DataState::Unverified,
    }
}

/// Whether a version or upload is to be dropped, or why not. `None` if its data is readable.
fn verdict(
    leader: &PartitionLeader,
    owner: &DataOwner,
    state: DataState,
    is_unread: bool,
) -> Option<Verdict> {
    let role = owner.role;
    // A version is never dropped if its bucket takes part in replication, as a replica or as a source with a rule.
    let is_replica = role.replica || role.fenced;
    let (is_locked, is_replicated) = match owner.holder {
        Holder::Version { lock, .. } => {
            (leader.node.lock_clock().binds(lock), is_replica || role.rule.is_some())
        }
        // A source does not send its open uploads.
        Holder::Upload(_) => (false, is_replica),
    };
    Some(match state {
        DataState::Intact => return None,
        _ if is_replicated => Verdict::Replicated,
        _ if is_locked => Verdict::Locked,
        _ if owner.frozen.at(leader.log_time().as_micros()) => Verdict::Frozen,
        DataState::Damaged => Verdict::Damaged,
        DataState::Unverified => Verdict::Unverified,
        DataState::Gone if is_unread => Verdict::Unread,
        DataState::Gone => Verdict::Dropped,
    })
}

/// Removes a version by its number, so that no delete marker is written, or aborts an upload. Returns the final
/// verdict, because the state machine may still find the version locked or its container frozen.
pub(crate) async fn drop_lost(
    leader: &PartitionLeader,
    owner: &DataOwner,
) -> Result<Verdict, RequestError> {
    let container = ContainerId::of(&owner.account, &owner.container);
    let object = owner.object.clone();
    let (command, action, version) = match owner.holder {
        Holder::Version { version, .. } => {
            let removal = RemoveObject {
                container,
                object,
                conditions: Vec::new(),
                rules: Rules::S3,
                which: Which::Number(version),
                marker_policy_if_missing: None,
                bypass: false,
                delete_grace: leader.node.config.delete_grace.as_micros() as u64,
                cause: None,
            };
            let id = s3::version::text(VersionId::Number(version));
            (Command::RemoveObject(removal), Action::DeleteObjectVersion, Some(id))
        }
        Holder::Upload(upload) => {
            let abort = AbortUpload { container, object, upload, reserved: None };
            (Command::AbortUpload(abort), Action::AbortMultipartUpload, None)
        }
    };
    match leader.propose(command).await {
        Ok(_) => {}
        Err(RequestError::Failed(error)) if error.kind == ErrorKind::NotFound => {
            return Ok(Verdict::Dropped);
        }
        Err(RequestError::Failed(error)) if model::Frozen::refused(&error) => {
            return Ok(Verdict::Frozen);
        }
        Err(RequestError::Failed(error)) if error.kind == ErrorKind::Denied => {
            return Ok(Verdict::Locked);
        }
        Err(error) => return Err(error),
    }
    leader.node.workers.census.note_change(leader.partition.id());
    leader.node.config.audit.record(&audit::Event {
        kind: audit::Kind::Deletion,
        api: "recovery",
        action: action.name(),
        account: Some(owner.account.as_str()),
        bucket: Some(owner.container.as_str()),
        object: Some(owner.object.as_str()),
        version: version.as_deref(),
        ..Default::default()
    });
    Ok(Verdict::Dropped)
}

/// The state of a metachunk that needs `needed` of its chunks: that of the worst among its best `needed` chunks.
fn state_of_metachunk(chunks: &[DataState], needed: usize) -> DataState {
    let mut best_first = chunks.to_vec();
    best_first.sort();
    best_first.get(needed.saturating_sub(1)).copied().unwrap_or(DataState::Gone)
}

/// The state of a `range` of a pack, or with `None` of a whole blob: the worst state in any doubtful metachunk.
fn state_of_bytes(extent: &Extent, states: &ChunkStates, range: Option<Range<u64>>) -> DataState {
    let geometry = StripeGeometry::new(extent.method);
    let state_in = |(&number, chunks): (&u32, &Vec<DataState>)| {
        let decoded = state_of_metachunk(chunks, geometry.data());
        let Some(range) = &range else { return decoded };
        let earlier = &extent.metachunks[..number as usize];
        let start: u64 = earlier.iter().map(|metachunk| metachunk.length).sum();
        let within = range.start.saturating_sub(start)..range.end.saturating_sub(start);
        let row = &extent.metachunks[number as usize];
        let stored = stripe::frame::stored_range(extent.origin, number, row, within);
        // Unless it must be decoded, a packed object needs only the data chunks that hold its bytes.
        let mut direct = DataState::Intact;
        for stripe in geometry.range(row.stored_length(), stored) {
            for (position, _) in stripe.fragments() {
                direct = direct.max(chunks.get(position).copied().unwrap_or(DataState::Gone));
            }
        }
        // The better way of reading counts.
        direct.min(decoded)
    };
    states.iter().map(state_in).max().unwrap_or(DataState::Intact)
}

#[cfg(test)]
mod tests {
    use super::{DataState::*, *};

    #[test]
    fn a_metachunk_is_gone_only_if_no_answer_could_save_it() {
        assert_eq!(state_of_metachunk(&[Gone, Intact, Intact], 2), Intact);
        assert_eq!(state_of_metachunk(&[Gone, Damaged, Intact], 2), Damaged);
        assert_eq!(state_of_metachunk(&[Unverified, Gone, Intact], 2), Unverified);
        assert_eq!(state_of_metachunk(&[Gone, Gone, Unverified], 2), Gone);
    }
}
