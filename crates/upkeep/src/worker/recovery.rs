//! After a restore: finds the chunks that have moved since the backup, and counts those that the backup does not know.
//!
//! A backup references chunks at their old locations. A pass lists all volumes, and updates each chunk map to the
//! chunks that exist now. Re-encoded blobs replace their extents, and small objects that moved to packs unknown to the
//! backup are packed again. The pass is repeated whenever another volume comes up, and a new leader restarts it.
//! Nothing is deleted meanwhile. At its end, a pass notes whether there are lost versions for an operator to drop.
//!
//! A *stray* is a listed chunk that no chunk map references. An *unclaimed* blob is one that the backup does not know.
//!
//! The *remains* of a blob are its label and chunk map, as the footers of its chunks describe them. To *salvage* a blob
//! is to pack those of its small objects again that the backup references. An *unread* blob may hold data of the
//! backup, but could not be used; `unread_packs` counts these.

pub(crate) mod lost;
pub(crate) mod open_parts;
mod reencoded;
pub(crate) mod servers;

use super::reconcile::{
    listing::{VolumeArea, list_chunks},
    reconcile_listing,
};
use futures::{StreamExt, TryStreamExt, stream};
use lost::find_lost;
use meta::upkeep::{IDLE, PartitionLeader, find_volume, internal_error};
use model::{
    Administrative, BlobId, ChunkName, ClusterMap, ContainerId, Error, ErrorKind, Label, Liveness,
    Losses, Recovery, RecoveryNote, RecoveryPass, Remains, SYSTEM_ACCOUNT, VolumeId,
};
use proto::v1;
use reencoded::{Coverage, ReencodedCopies};
use state::{
    Command,
    read::{self, ListedChunks, ReconcileResult, StrayChunk},
};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;
use work::{BackgroundTask, NextStep, WorkMeter};

/// A pass starts once the set of volumes that are up has been stable for this long.
const SETTLE_TIME: Duration = Duration::from_secs(3);

/// The time between passes while a blob with data of the backup cannot be used.
const RETRY_DELAY: Duration = Duration::from_secs(30);

/// Metachunks per command. Each needs at most a kilobyte.
const METACHUNKS_PER_COMMAND: usize = 200;

/// Maximum concurrent reads of footers.
const MAX_CONCURRENT_FOOTERS: usize = 16;

/// An incomplete blob younger than this many milliseconds counts as an upload in progress. A complete blob counts at
/// any age, because the old nodes may have written until a moment ago.
const UPLOAD_WINDOW_MILLIS: u64 = 60_000;

pub(super) struct RecoveryWorker {
    leader: PartitionLeader,
    up: BTreeSet<VolumeId>,
    /// When `up` last changed, or the last pass finished.
    since: Instant,
    current_pass: Option<(RecoveryPass, PassStage)>,
}

/// How far a pass has come.
#[derive(Clone, Copy)]
enum PassStage {
    /// The pass searches the volumes, from this blob on.
    Search(BlobId),
    /// The pass looks for lost versions from this blob on, and has found these losses so far. This stage follows the
    /// whole search, because the search may find a packed object in a later blob.
    Losses(BlobId, Losses),
    /// The pass records its result.
    Record(Losses),
}

impl BackgroundTask for RecoveryWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let Some(recovery) = self.leader.partition.recovery() else { return Ok(IDLE) };
        let map = self.leader.node.registry.map()?;
        let Some((mut pass, stage)) = self.current_pass.clone() else {
            let is_due = self.is_due(&map, &recovery);
            self.current_pass = is_due.then(|| {
                let pass = RecoveryPass { volumes: self.up.clone(), ..RecoveryPass::default() };
                (pass, PassStage::Search(BlobId::NONE))
            });
            return Ok(if self.current_pass.is_some() { NextStep::More } else { IDLE });
        };
        let leader = &self.leader;
        let next_stage = match stage {
            PassStage::Search(from) => {
                match recover_next_blobs(leader, &map, &recovery, &mut pass, from).await? {
                    Some(next) => PassStage::Search(next),
                    None if may_have_losses(leader, &map, &pass)? => {
                        PassStage::Losses(BlobId::NONE, Losses::None)
                    }
                    None => PassStage::Record(Losses::None),
                }
            }
            PassStage::Losses(from, before) => {
                let page = find_lost(leader, &map, &recovery, pass.unread_packs > 0, from).await?;
                // `Droppable` is the greatest value, so further pages cannot change it.
                let losses = before.max(page.losses());
                match page.next {
                    Some(next) if losses != Losses::Droppable => PassStage::Losses(next, losses),
                    _ => PassStage::Record(losses),
                }
            }
            PassStage::Record(losses) => {
                tracing::info!(partition = %leader.partition.id(), pass.chunks, pass.missing, pass.unclaimed, "finished searching the volumes for the recovery");
                note_losses(leader, &recovery, losses).await?;
                leader.propose(Command::RecordRecovery(pass)).await?;
                leader.node.workers.census.note_change(leader.partition.id());
                self.current_pass = None;
                self.since = Instant::now();
                return Ok(NextStep::More);
            }
        };
        self.current_pass = Some((pass, next_stage));
        Ok(NextStep::More)
    }
}

/// Whether a volume that a pass has listed was given up since, so that more may be lost than the pass has noted.
pub(crate) fn relies_on_lost_volume(map: &ClusterMap, pass: &RecoveryPass) -> bool {
    let mut listed = pass.volumes.iter().filter_map(|id| map.volume(*id));
    listed.any(|volume| {
        volume.administrative == Administrative::Out && volume.liveness != Liveness::Up
    })
}

impl RecoveryWorker {
    pub(super) fn new(leader: PartitionLeader) -> Self {
        Self { leader, up: BTreeSet::new(), since: Instant::now(), current_pass: None }
    }

    /// Whether a pass is due, which it is only after the volumes have settled. The first pass needs a volume to search,
    /// unless all volumes are out. A later pass needs a reason to expect another result. Also updates `up`.
    fn is_due(&mut self, map: &ClusterMap, recovery: &Recovery) -> bool {
        let up = map
            .volumes
            .iter()
            .filter(|volume| volume.liveness == Liveness::Up)
            .map(|volume| volume.id)
            .collect();
        if self.up != up {
            self.up = up;
            self.since = Instant::now();
        }
        let is_needed = match &recovery.pass {
            Some(last) => {
                let has_unsearched_volume = !self.up.is_subset(&last.volumes);
                let is_retry_due = last.unread_packs > 0 && self.since.elapsed() >= RETRY_DELAY;
                has_unsearched_volume || relies_on_lost_volume(map, last) || is_retry_due
            }
            None => {
                !self.up.is_empty()
                    || map.volumes.iter().all(|volume| volume.administrative == Administrative::Out)
            }
        };
        is_needed && self.since.elapsed() >= SETTLE_TIME
    }
}

/// Whether a blob is a pack, or belongs to a user's account. The system account is left out because it stores the
/// backups: no backup contains its own blob, so that blob is always unclaimed.
fn is_user_data(blob: &Remains) -> bool {
    blob.extent.blob.is_pack() || blob.label.account.as_str() != SYSTEM_ACCOUNT
}

fn require_complete(blob: &Remains) -> Result<(), Error> {
    match blob.written() {
        Some(_) => Ok(()),
        None => Err(Error::unavailable("too few of its chunks are on volumes that respond")),
    }
}

/// Whether any version can be lost. The search has queued the missing chunks of its volumes for repair, so none is
/// lost if the queue is empty and all volumes were searched.
fn may_have_losses(
    leader: &PartitionLeader,
    map: &ClusterMap,
    pass: &RecoveryPass,
) -> Result<bool, Error> {
    let status = read::status(&*leader.partition.local_view()).map_err(internal_error)?;
    let lacks_volume =
        map.volumes.iter().any(|volume| volume.exists() && !pass.volumes.contains(&volume.id));
    Ok(status.repairs > 0 || lacks_volume)
}

/// Records whether lost versions remain to be dropped.
pub(crate) async fn note_losses(
    leader: &PartitionLeader,
    recovery: &Recovery,
    losses: Losses,
) -> Result<(), Error> {
    let note = RecoveryNote { era: recovery.era, losses, salvaged: None };
    leader.propose(Command::NoteRecovery(note)).await?;
    Ok(())
}

/// Processes the next blobs, and returns the blob at which to continue.
async fn recover_next_blobs(
    leader: &PartitionLeader,
    map: &ClusterMap,
    recovery: &Recovery,
    pass: &mut RecoveryPass,
    from: BlobId,
) -> Result<Option<BlobId>, Error> {
    let volumes = map.volumes.iter().filter(|volume| volume.exists());
    let Some(listing) = list_chunks(leader, map, volumes, VolumeArea::Chunks, from).await else {
        return Ok(None);
    };
    let mut reconciled = reconcile_listing(leader, listing.clone()).await?;
    // First point the chunk maps at the strays that are their moved chunks, and compare again.
    let adoptions = read::adoptions(&*leader.partition.local_view(), &listing, &reconciled.strays)
        .map_err(internal_error)?;
    if !adoptions.is_empty() {
        for batch in adoptions.chunks(METACHUNKS_PER_COMMAND) {
            leader.propose(Command::Adopt(batch.to_vec())).await?;
        }
        reconciled =
            reconcile_listing(leader, ListedChunks { to: reconciled.next, ..listing.clone() })
                .await?;
    }
    pass.chunks += reconciled.seen.values().sum::<u64>();
    // Then adopt the unclaimed blobs that are re-encoded copies of extents, and salvage the others.
    let unclaimed = unclaimed_blobs(leader, map, recovery, &reconciled.strays).await?;
    let mut copies =
        ReencodedCopies::find(leader, (map, recovery), (listing, &reconciled), &unclaimed).await?;
    pass.volumes.retain(|id| copies.volumes.contains(id));
    copies.adopt().await?;
    for (remains, chunks) in unclaimed {
        count_and_salvage(leader, &remains, chunks, &copies, recovery, pass).await?;
    }
    // Finally queue the chunks that are still missing for repair.
    note_last_copies(leader, &reconciled.strays)?;
    pass.missing += leader.confirm_damage(&reconciled.unlisted).await?.lost.len() as u64;
    Ok(reconciled.next)
}

/// Counts an unclaimed blob in `pass` and salvages its small objects, if the blob holds users' data which the
/// metadata cannot read.
async fn count_and_salvage(
    leader: &PartitionLeader,
    remains: &Remains,
    chunks: u64,
    copies: &ReencodedCopies<'_>,
    recovery: &Recovery,
    pass: &mut RecoveryPass,
) -> Result<(), Error> {
    let coverage = copies.coverage(remains)?;
    if coverage == Coverage::Readable || !is_user_data(remains) {
        return Ok(());
    }
    if coverage == Coverage::CopyOfUnreadableExtent {
        let Label { account, container, object, .. } = &remains.label;
        tracing::warn!(
            blob = %remains.extent.blob, %account, %container, %object,
            "an object of the backup is unreadable, and its re-encoded data cannot be adopted"
        );
        pass.unread_packs += 1;
    }
    match salvage_blob(leader, remains, recovery).await {
        // The metadata has every object of this blob, inline or in a pack.
        Ok(containers) if containers.is_empty() => return Ok(()),
        Ok(containers) if is_any_locked(leader, &containers)? => pass.locked += chunks,
        Ok(_) => {}
        Err(error) => {
            tracing::warn!(blob = %remains.extent.blob, %error, "cannot search an unclaimed blob");
            pass.unread_packs += 1;
        }
    }
    pass.unclaimed += chunks;
    Ok(())
}

/// Remembers the unreferenced chunks of known blobs, which may be the last copies of their positions.
fn note_last_copies(leader: &PartitionLeader, strays: &[StrayChunk]) -> Result<(), Error> {
    for StrayChunk { chunk, volume, .. } in strays {
        let view = leader.partition.local_view();
        if read::blob_owner(&*view, &chunk.blob).map_err(internal_error)?.is_some()
            && read::find_chunk(&*view, chunk).map_err(internal_error)? != Some(*volume)
        {
            leader.node.repairs.last_copies.add(*chunk, *volume);
        }
    }
    Ok(())
}

/// The blobs of a page that hold users' data which the metadata cannot read.
pub(crate) async fn claimable_blobs(
    leader: &PartitionLeader,
    map: &ClusterMap,
    recovery: &Recovery,
    listing: ListedChunks,
    page: &ReconcileResult,
) -> Result<Vec<Remains>, Error> {
    let unclaimed = unclaimed_blobs(leader, map, recovery, &page.strays).await?;
    let copies =
        ReencodedCopies::find(leader, (map, recovery), (listing, page), &unclaimed).await?;
    let mut claimable = Vec::new();
    for (blob, _) in unclaimed {
        if is_user_data(&blob) && copies.coverage(&blob)? != Coverage::Readable {
            claimable.push(blob);
        }
    }
    Ok(claimable)
}

/// The blobs among `strays` that are unknown to the backup, each with its number of chunks.
async fn unclaimed_blobs(
    leader: &PartitionLeader,
    map: &ClusterMap,
    recovery: &Recovery,
    strays: &[StrayChunk],
) -> Result<Vec<(Remains, u64)>, Error> {
    // An incomplete blob is no upload in progress if it predates the recovery, or is older than the upload window.
    let cutoff_millis = (recovery.began / 1000)
        .max(leader.log_time().as_millis().saturating_sub(UPLOAD_WINDOW_MILLIS));
    let view = leader.partition.local_view();
    let strays: Vec<_> = strays.iter().map(|stray| (stray.chunk, stray.volume)).collect();
    let blobs: Vec<_> = strays.chunk_by(|(a, _), (b, _)| a.blob == b.blob).collect();
    let mut reads = Vec::new();
    for chunks in blobs {
        let (first_chunk, _) = chunks[0];
        if read::is_unclaimed(&*view, &first_chunk.blob, recovery).map_err(internal_error)? {
            reads.push(gather_blob(leader, map, chunks, cutoff_millis));
        }
    }
    let gathered: Vec<_> =
        stream::iter(reads).buffered(MAX_CONCURRENT_FOOTERS).try_collect().await?;
    Ok(gathered.into_iter().flatten().collect())
}

/// Assembles one blob from its footers, and counts its chunks. Returns `None` if no footer is readable, or if the
/// blob may be an upload in progress: it is incomplete, and has no chunk from before `cutoff_millis`.
async fn gather_blob(
    leader: &PartitionLeader,
    map: &ClusterMap,
    chunks: &[(ChunkName, VolumeId)],
    cutoff_millis: u64,
) -> Result<Option<(Remains, u64)>, Error> {
    let gathered =
        Remains::gather(chunks, |chunk, volume| read_label(leader, map, chunk, volume)).await?;
    let Some(remains) = gathered else { return Ok(None) };
    let is_old = chunks.iter().any(|(chunk, _)| chunk.write.millis() < cutoff_millis);
    let is_complete = remains.written().is_some();
    if !is_old && !is_complete {
        return Ok(None);
    }
    Ok(Some((remains, chunks.len() as u64)))
}

async fn read_label(
    leader: &PartitionLeader,
    map: &ClusterMap,
    chunk: ChunkName,
    volume: VolumeId,
) -> Result<Option<Label>, Error> {
    let request =
        v1::VerifyChunkRequest { volume: volume.0, chunk: chunk.to_string(), origin: vec![] };
    let call = leader.node.call_volume(find_volume(map, volume)?, |mut server| async move {
        server.describe_chunk(request).await
    });
    match call.await {
        Ok(response) => response.label.map(Label::try_from).transpose(),
        Err(error) if error.kind == ErrorKind::Unavailable => Err(error),
        Err(_) => Ok(None),
    }
}

/// Salvages the backup's small objects from a blob. Returns the containers of the blob's other objects, which the
/// backup does not know.
async fn salvage_blob(
    leader: &PartitionLeader,
    blob: &Remains,
    recovery: &Recovery,
) -> Result<BTreeSet<ContainerId>, Error> {
    let Remains { label, extent } = blob;
    let recover = |only_object| {
        leader.node.recover_pack(&leader.partition, extent.clone(), only_object, recovery.began)
    };
    if extent.blob.is_pack() {
        require_complete(blob)?;
        return recover(None).await;
    }
    // A small object may have been moved to its own chunks since the backup: for an append, for an old client,
    // or on its way to a provider.
    let container = ContainerId::of(&label.account, &label.container);
    let small = read::small_object(
        &*leader.partition.local_view(),
        &container,
        &label.object,
        label.reencoded_version(),
    )
    .ok()
    .flatten();
    if let Some(small_object) = small {
        let is_reencoded = label.reencoded_version().is_some();
        if is_reencoded {
            require_complete(blob)?;
        }
        if small_object.size == extent.length() {
            recover(Some(small_object)).await?;
            // A re-encoded blob is only a copy of that version. Any other blob may be a newer object.
            if is_reencoded {
                return Ok(BTreeSet::new());
            }
        }
    }
    Ok([container].into())
}

fn is_any_locked(
    leader: &PartitionLeader,
    containers: &BTreeSet<ContainerId>,
) -> Result<bool, Error> {
    for id in containers {
        let container =
            read::find_container(&*leader.node.partition_for_container(id)?.local_view(), id)
                .map_err(internal_error)?;
        if container.is_some_and(|container| container.lock.is_some()) {
            return Ok(true);
        }
    }
    Ok(false)
}
