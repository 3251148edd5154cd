//! The `Recoveries` service: backups of the metadata, and the recovery after a restore.
//!
//! Restored metadata is older than the chunks on the volumes. During the recovery, each partition searches the volumes
//! in *passes*. An operator then salvages the *unclaimed* blobs, which the metadata does not know, drops the versions
//! whose data is lost, and finishes the recovery, which enables garbage collection again.
//!
//! A *verdict* says whether a version with lost data is dropped, or why it stays.

use crate::worker::{
    reconcile::{
        listing::{VolumeArea, list_chunks},
        reconcile_listing,
    },
    recovery::{
        claimable_blobs,
        lost::{self, find_lost, losses_of},
        note_losses,
        open_parts::open_parts,
        relies_on_lost_volume,
        servers::unregistered_servers,
    },
};
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use meta::{
    Services,
    upkeep::{PartitionLeader, RequestError, error_status, parse_container},
};
use model::{
    Administrative, BlobId, ClusterMap, Error, ErrorKind, Liveness, Losses, PartitionId, Recovery,
    RecoveryNote, Subject, VolumeId,
};
use proto::v1::{
    self,
    drop_lost_response::{Entry, Verdict},
};
use state::{
    Command,
    read::{self, DataOwner, Holder},
};
use std::collections::BTreeSet;
use tonic::Status;

/// A page of unclaimed blobs ends with the blob that brings it to this many chunks.
const PAGE_CHUNKS: usize = 1000;

/// The removals of lost versions that are proposed at once, so that they share entries of the log.
const MAX_CONCURRENT_REMOVALS: usize = 128;

pub(crate) type BackupStream = BoxStream<'static, Result<v1::BackupPart, Status>>;

/// Whether a call drops the lost versions, or only reports what it would drop.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DropMode {
    Plan,
    Apply,
}

pub(crate) async fn backup(
    services: &Services,
    _: v1::Empty,
) -> Result<BackupStream, RequestError> {
    services.node.directory().check_is_leader()?;
    let parts = services.node.backup()?;
    Ok(parts.map(|part| part.map(|data| v1::BackupPart { data }).map_err(error_status)).boxed())
}

pub(crate) async fn get_recovery(
    services: &Services,
    message: v1::GetRecoveryRequest,
) -> Result<v1::GetRecoveryResponse, RequestError> {
    let Some(recovery) = current_recovery(services, message.partition).await? else {
        return Ok(v1::GetRecoveryResponse::default());
    };
    let partition = services.node.partition(PartitionId(message.partition))?;
    let mut note = read::recovery_note(&*partition.local_view(), &recovery)?;
    let mut unregistered = Vec::new();
    if recovery.finished.is_none() {
        unregistered = unregistered_servers(&services.node).await?;
        let map = services.node.registry.map()?;
        if recovery.pass.as_ref().is_some_and(|pass| relies_on_lost_volume(&map, pass)) {
            note.losses = Losses::Droppable;
        }
    }
    let unregistered = unregistered.into_iter().map(|server| v1::UnregisteredServer {
        address: server.address,
        volumes: server.volumes,
        unopened: server.unopened,
    });
    let older_generation = services.node.workers.older_generation.lock().clone();
    Ok(v1::GetRecoveryResponse {
        recovery: Some(recovery.into()),
        disobeying: older_generation.volumes.into_iter().map(|id| id.0).collect(),
        obeyed: older_generation.nodes.into_iter().collect(),
        unregistered: unregistered.collect(),
        losses: v1::Losses::from(note.losses).into(),
        salvaged: note.salvaged.is_some(),
        salvaged_volumes: note.salvaged.into_iter().flatten().map(|id| id.0).collect(),
    })
}

async fn current_recovery(
    services: &Services,
    partition: u32,
) -> Result<Option<Recovery>, RequestError> {
    read::recovery(&*services.node.partition(PartitionId(partition))?.linearizable_view().await?)
        .map_err(RequestError::from)
}

pub(crate) async fn finish_recovery(
    services: &Services,
    message: v1::FinishRecoveryRequest,
) -> Result<v1::Empty, RequestError> {
    let recovery =
        current_recovery(services, message.partition).await?.ok_or_else(never_restored)?;
    let partition = services.node.partition(PartitionId(message.partition))?;
    let is_in_progress = recovery.finished.is_none();
    if is_in_progress {
        check_searched(services, partition.id(), &recovery).await?;
        check_finish(&recovery, message.force).map_err(conflict)?;
    }
    if message.dry {
        return Ok(v1::Empty {});
    }
    services.propose(partition, &message.request_id, Command::FinishRecovery).await?;
    // The directory finishes last, so the whole recovery ends here. All stored backups are from before the restore,
    // so the cluster needs a new one.
    if is_in_progress
        && partition.id() == PartitionId::DIRECTORY
        && let Err(error) = services.node.request_backup().await
    {
        let error = Error::from(error);
        tracing::warn!(%error, "cannot request a backup after the recovery; the schedule stores one");
    }
    Ok(v1::Empty {})
}

/// Rejects a step that destroys data or metadata, while a disk may hold chunks that the recovery has not seen.
async fn check_searched(
    services: &Services,
    id: PartitionId,
    recovery: &Recovery,
) -> Result<(), RequestError> {
    services.node.catch_up(services.node.directory()).await?;
    // Check the servers before reading the map, so that a volume which registers meanwhile is in the map.
    if let Some(server) = unregistered_servers(&services.node).await?.first() {
        let why = format!(
            "not every disk has been searched yet: {}",
            diagnosis::unregistered_text(server)
        );
        return Err(conflict(why).into());
    }
    // The directory has no chunks, and searches no volumes.
    if id != PartitionId::DIRECTORY {
        check_volumes(&*services.node.registry.map()?, recovery).map_err(conflict)?;
    }
    Ok(())
}

pub(crate) async fn record_salvage(
    services: &Services,
    message: v1::RecordSalvageRequest,
) -> Result<v1::Empty, RequestError> {
    let recovery =
        current_recovery(services, PartitionId::DIRECTORY.0).await?.ok_or_else(never_restored)?;
    let directory = services.node.directory();
    let map = services.node.registry.logged_map()?;
    let volumes = message.volumes.into_iter().map(VolumeId);
    let salvaged = Some(volumes.filter(|id| map.volume(*id).is_some()).collect());
    let note = RecoveryNote { era: recovery.era, losses: Losses::None, salvaged };
    services.propose(directory, &message.request_id, Command::NoteRecovery(note)).await?;
    Ok(v1::Empty {})
}

pub(crate) async fn plan_drop_lost(
    services: &Services,
    message: v1::DropLostRequest,
) -> Result<v1::DropLostResponse, RequestError> {
    lost_page(services, message, DropMode::Plan).await
}

pub(crate) async fn drop_lost(
    services: &Services,
    message: v1::DropLostRequest,
) -> Result<v1::DropLostResponse, RequestError> {
    lost_page(services, message, DropMode::Apply).await
}

/// Finds a page of the versions and uploads whose data is lost, with a verdict on whether each can be dropped.
async fn lost_page(
    services: &Services,
    message: v1::DropLostRequest,
    mode: DropMode,
) -> Result<v1::DropLostResponse, RequestError> {
    let id = PartitionId(message.partition);
    if id == PartitionId::DIRECTORY {
        return Err(Error::invalid("the cluster partition has no objects").into());
    }
    let recovery = current_recovery(services, id.0).await?.ok_or_else(never_restored)?;
    if recovery.finished.is_some() {
        let why = "the recovery is finished: `cairn cluster lost` lists what is unreadable now";
        return Err(conflict(why.to_owned()).into());
    }
    check_searched(services, id, &recovery).await?;
    let partition = services.node.partition(id)?.clone();
    let leader = PartitionLeader { node: services.node.clone(), partition };
    let has_unread = recovery.pass.as_ref().is_some_and(|pass| pass.unread_packs > 0);
    // Without `force`, versions are kept if their data may be in a blob that could not be read.
    let spares_unread = has_unread && !message.force;
    let from = first_blob(&message.from)?;
    let map = services.node.registry.map()?;
    let page = find_lost(&leader, &map, &recovery, spares_unread, from).await?;

    let leader = &leader;
    let settle = |(owner, verdict): (DataOwner, Verdict)| async move {
        let is_dropped = mode == DropMode::Apply && verdict == Verdict::Dropped;
        let verdict = if is_dropped { lost::drop_lost(leader, &owner).await? } else { verdict };
        Ok::<_, RequestError>(entry_to_proto(owner, verdict))
    };
    let settled = Vec::from_iter(page.entries.into_iter().map(settle));
    let entries: Vec<Entry> =
        stream::iter(settled).buffered(MAX_CONCURRENT_REMOVALS).try_collect().await?;
    // The losses that remain after this page and the earlier ones. The maximum is the kind that an operator must
    // deal with first.
    let mut left: Losses = message.left().into();
    for entry in &entries {
        if entry.verdict() != Verdict::Dropped {
            left = left.max(losses_of(entry.verdict()));
        }
    }
    let is_last_page = page.next.is_none();
    if mode == DropMode::Apply && is_last_page {
        note_losses(leader, &recovery, left).await?;
    }
    Ok(v1::DropLostResponse {
        entries,
        next: page.next.map(|blob| blob.0.to_vec()).unwrap_or_default(),
        left: v1::Losses::from(left).into(),
    })
}

/// Only validates the call: the supervisor writes its audit line.
pub(crate) async fn claim_recovered(
    services: &Services,
    message: v1::ClaimRecoveredRequest,
) -> Result<v1::Empty, RequestError> {
    parse_container(&message.account, &message.container)?;
    current_recovery(services, PartitionId::DIRECTORY.0).await?.ok_or_else(never_restored)?;
    Ok(v1::Empty {})
}

pub(crate) async fn find_deletion(
    services: &Services,
    message: v1::FindDeletionRequest,
) -> Result<v1::FindDeletionResponse, RequestError> {
    let container = model::ContainerId::try_from(&message.container_id[..])?;
    let object: Option<model::ObjectName> =
        message.object.as_deref().map(str::parse).transpose()?;
    let view = services.node.partition_for_container(&container)?.linearizable_view().await?;
    let recovery = read::recovery(&*view)?.ok_or_else(never_restored)?;
    let deletion = BlobId::of_deletion(&container, object.as_ref());
    let deleted = read::is_deleted_since_restore(&*view, &deletion, &recovery);
    Ok(v1::FindDeletionResponse { deleted: deleted? })
}

/// Lists a page of the blobs that have chunks on the volumes, but are unknown to the metadata. Such chunks are
/// *strays*.
pub(crate) async fn list_unclaimed(
    services: &Services,
    message: v1::ListUnclaimedRequest,
) -> Result<v1::ListUnclaimedResponse, RequestError> {
    let recovery =
        current_recovery(services, message.partition).await?.ok_or_else(never_restored)?;
    let leader = PartitionLeader {
        node: services.node.clone(),
        partition: services.node.partition(PartitionId(message.partition))?.clone(),
    };
    let map = services.node.registry.map()?;
    let from = first_blob(&message.from)?;
    let Some(listing) =
        list_chunks(&leader, &map, map.volumes.iter(), VolumeArea::Chunks, from).await
    else {
        return Ok(v1::ListUnclaimedResponse::default());
    };
    if recovery.finished.is_none() {
        check_listed(&map, &recovery, &listing.volumes)?;
    }
    let read::ReconcileResult { mut strays, mut next, .. } =
        reconcile_listing(&leader, listing.clone()).await?;
    let starts_blob = |index: &usize| strays[index - 1].chunk.blob != strays[*index].chunk.blob;
    if let Some(end) = (PAGE_CHUNKS..strays.len()).find(starts_blob) {
        next = Some(strays[end].chunk.blob);
        strays.truncate(end);
    }
    let page = read::ReconcileResult { strays, next, ..Default::default() };
    let mut blobs = Vec::new();
    if message.with_open_parts {
        blobs = open_parts(&leader, &map, &listing, next).await?;
    }
    blobs.extend(claimable_blobs(&leader, &map, &recovery, listing, &page).await?);
    Ok(v1::ListUnclaimedResponse {
        blobs: blobs.into_iter().map(Into::into).collect(),
        next: next.map(|blob| blob.0.to_vec()).unwrap_or_default(),
    })
}

fn first_blob(from: &[u8]) -> Result<BlobId, Error> {
    if from.is_empty() { Ok(BlobId::NONE) } else { BlobId::try_from(from) }
}

fn entry_to_proto(owner: DataOwner, verdict: Verdict) -> Entry {
    let entry = Entry {
        account: owner.account.to_string(),
        container: owner.container.to_string(),
        object: owner.object.to_string(),
        verdict: verdict.into(),
        ..Entry::default()
    };
    match owner.holder {
        Holder::Version { version, is_current, successor, older, .. } => Entry {
            version: version.0,
            current: is_current,
            successor: successor.map(|version| version.0),
            older: older.map(|version| version.0),
            ..entry
        },
        Holder::Upload(upload) => Entry { upload: upload.0.to_vec(), ..entry },
    }
}

/// Rejects a volume that the last pass has not listed, unless it is out and down.
fn check_volumes(map: &ClusterMap, recovery: &Recovery) -> Result<(), String> {
    let pass = recovery.pass.clone().unwrap_or_default();
    let needed = map.volumes.iter().filter(|volume| {
        volume.administrative != Administrative::Out
            || (volume.exists() && volume.liveness == Liveness::Up)
    });
    let unsearched: Vec<_> = needed
        .filter(|volume| !pass.volumes.contains(&volume.id))
        .map(|volume| volume.id.to_string())
        .collect();
    if !unsearched.is_empty() || recovery.pass.is_none() {
        return Err(format!(
            "not every volume has been searched yet ({}): `cairn recovery show` says why",
            unsearched.join(", ")
        ));
    }
    Ok(())
}

/// Rejects a listing that lacks a searched volume. A salvage would miss the objects on that volume, and
/// finishing the recovery would then delete them.
fn check_listed(
    map: &ClusterMap,
    recovery: &Recovery,
    listed: &BTreeSet<VolumeId>,
) -> Result<(), Error> {
    let searched = recovery.pass.iter().flat_map(|pass| &pass.volumes);
    let is_in = |id: &&VolumeId| {
        map.volume(**id).is_some_and(|volume| volume.administrative != Administrative::Out)
    };
    match searched.filter(is_in).find(|id| !listed.contains(id)) {
        None => Ok(()),
        Some(id) => Err(Error::unavailable(format!(
            "volume {id} no longer lists its chunks: start its server, or if the disk is dead, run \
             `cairn volume rebuild {id} --no-wait`"
        ))),
    }
}

/// Rejects finishing a recovery, which enables garbage collection, while some of the garbage may still be needed.
fn check_finish(recovery: &Recovery, force: bool) -> Result<(), String> {
    if force {
        return Ok(());
    }
    let pass = recovery.pass.clone().unwrap_or_default();
    if pass.unread_packs > 0 {
        let why = "some unclaimed packs or re-encoded blobs cannot be used, but may hold objects of the \
                   backup: bring their volumes back, or abandon them with --force";
        return Err(why.to_owned());
    }
    if pass.locked > 0 {
        let why = "some unclaimed chunks belong to buckets with object lock: salvage their objects \
                   with `cairn recovery put-back` or `cairn recovery claim BUCKET`, then finish with --force";
        return Err(why.to_owned());
    }
    Ok(())
}

fn never_restored() -> Error {
    conflict("the cluster was never restored, so there is no recovery".to_owned())
}

fn conflict(why: String) -> Error {
    Error::new(ErrorKind::Conflict, Subject::Request, why)
}
