//! Creates one pack: gathers the objects, writes the pack, reads it back, and commits it.

use crate::{
    Config,
    blobs::BlobAccess,
    compaction::{self, CompactionBatch},
    draft::PackDraft,
};
use meta::packs::{BlobPurpose, PackMove, PartitionHandle, SmallObjectInfo, StoredPack};
use model::{BlobId, Error, Extent, Policy, PolicyName, SmallPlace};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

/// After this time a job reads no further source pack, because the partition's next inline objects wait for the job.
const READ_TIME_LIMIT: Duration = Duration::from_secs(10);

/// Inline objects that are read and hashed before the task yields.
const READ_BATCH: usize = 32;

/// The sources of a new pack.
pub(crate) struct PackJob {
    /// The policy definition with which all source packs were written.
    pub(crate) policy: Policy,
    pub(crate) purpose: BlobPurpose,
    /// The sequence numbers of inline objects.
    pub(crate) inline: Vec<u64>,
    /// Packs to compact. A pack that cannot be read or does not fit is deferred to a later review.
    pub(crate) packs: Vec<BlobId>,
    /// Thin packs, smallest first. Each is merged only if at least as much data was gathered before it.
    pub(crate) thin: Vec<BlobId>,
}

impl From<CompactionBatch> for PackJob {
    fn from(CompactionBatch { policy, packs, weight, frees_space }: CompactionBatch) -> Self {
        let purpose =
            if frees_space { BlobPurpose::FreeSpace { bytes: weight } } else { BlobPurpose::Pack };
        Self { policy, purpose, inline: Vec::new(), packs, thin: Vec::new() }
    }
}

impl PackJob {
    pub(crate) fn for_inline(policy: Policy, inline: Vec<u64>) -> Self {
        Self { policy, purpose: BlobPurpose::Pack, inline, packs: Vec::new(), thin: Vec::new() }
    }

    /// Returns the new pack's ID, unless no object remained for it. After a success, none of the job's objects is still
    /// inline, except corrupt ones.
    pub(crate) async fn run(
        &self,
        blobs: &BlobAccess,
        config: &Config,
    ) -> Result<Option<BlobId>, Error> {
        let policy = blobs.partition.policy_for_inline(&self.policy, &self.inline)?;
        let placer = blobs.partition.begin_blob(policy, self.purpose).await?;
        let mut draft = self.gather(blobs, config).await?;
        let parts = draft.take_parts()?;
        let Some((_, first)) = draft.objects().first() else { return Ok(None) };
        let written = blobs.write(placer, first, None, parts).await?;
        let extent = written.extent().clone();
        let storing = async {
            check_redundancy(&blobs.partition, draft.objects(), &extent)?;
            store(&blobs.partition, config, &extent, draft.objects(), &[]).await
        };
        let stored = written.commit_or_abort(storing).await?;
        if stored {
            record_metrics(draft.objects());
            let (partition, objects) = (blobs.partition.id(), draft.objects().len());
            tracing::debug!(%partition, pack = %extent.blob, contents = objects, "a pack was stored");
        }
        Ok(stored.then_some(extent.blob))
    }

    async fn gather(&self, blobs: &BlobAccess, config: &Config) -> Result<PackDraft, Error> {
        let mut draft = PackDraft::default();
        for numbers in self.inline.chunks(READ_BATCH) {
            for inline in blobs.partition.unpacked_among(numbers)? {
                if !draft.add(inline.object, inline.bytes.0) {
                    blobs.partition.note_corrupt(inline.number);
                }
            }
            tokio::task::yield_now().await;
        }
        let (began, achievable) = (Instant::now(), blobs.partition.redundancy_for(&self.policy)?);
        for id in self.packs.iter().chain(&self.thin) {
            let Some(pack) = blobs.partition.pack(id)? else { continue };
            if self.thin.contains(id) && compaction::weight(&pack) > draft.packed_bytes() {
                continue;
            }
            // Skip a pack that has more redundancy than the new pack can get now. `check_redundancy` would reject the
            // whole job, including its inline objects.
            if self.purpose == BlobPurpose::Pack
                && !achievable.covers(blobs.partition.redundancy_of(&pack.extent)?)
            {
                continue;
            }
            if let Err(error) = add_pack(&mut draft, blobs, config, &pack).await {
                tracing::warn!(pack = %id, %error, "cannot read a fragmented pack; it will be compacted later");
            }
            if began.elapsed() >= READ_TIME_LIMIT {
                break;
            }
        }
        Ok(draft)
    }
}

/// Rejects a new pack with less redundancy than a pack that it replaces. A cluster that is full, or short of hosts or
/// volumes, could not repair it.
fn check_redundancy(
    partition: &PartitionHandle,
    objects: &[(u64, SmallObjectInfo)],
    new: &Extent,
) -> Result<(), Error> {
    let packs = objects.iter().filter_map(|(_, object)| match object.at.location {
        SmallPlace::Packed { pack, .. } => Some(pack),
        SmallPlace::Waiting { .. } => None,
    });
    let new = partition.redundancy_of(new)?;
    for id in packs.collect::<BTreeSet<_>>() {
        if let Some(old) = partition.pack(&id)?
            && !new.covers(partition.redundancy_of(&old.extent)?)
        {
            return Err(Error::unavailable(format!(
                "pack {id} would have fewer chunks or hosts than before: add a volume, or \
                 bring one back"
            )));
        }
    }
    Ok(())
}

async fn add_pack(
    draft: &mut PackDraft,
    blobs: &BlobAccess,
    config: &Config,
    pack: &StoredPack,
) -> Result<(), Error> {
    let objects = blobs.partition.pack_objects(&pack.extent.blob)?;
    if draft.fits(&objects, config.pack_bytes) {
        let bytes = blobs.read(&pack.extent, &objects).await?;
        for (object, bytes) in objects.into_iter().zip(bytes) {
            draft.add(object, bytes);
        }
    }
    Ok(())
}

/// Commits the objects' new locations, one command at a time, so that users' commands can run in between. Returns
/// whether any object was moved.
pub(crate) async fn store(
    partition: &PartitionHandle,
    config: &Config,
    extent: &Extent,
    objects: &[(u64, SmallObjectInfo)],
    relabel: &[PolicyName],
) -> Result<bool, Error> {
    let data_bytes = objects.iter().map(|(_, object)| object.size).sum();
    let mut stored = false;
    for batch in objects.chunks(config.moves_per_command) {
        let moves: Vec<_> = batch
            .iter()
            .map(|(offset, object)| PackMove { from: object.at.clone(), offset: *offset })
            .collect();
        let moved = partition.store_pack(extent, data_bytes, &moves, relabel).await?;
        if moved < moves.len() && any_still_inline(partition, &moves)? {
            return Err(Error::unavailable(format!(
                "pack {} was closed before all its objects were moved",
                extent.blob
            )));
        }
        stored |= moved > 0;
    }
    Ok(stored)
}

fn any_still_inline(partition: &PartitionHandle, moves: &[PackMove]) -> Result<bool, Error> {
    let numbers = moves.iter().filter_map(|pack_move| match pack_move.from.location {
        SmallPlace::Waiting { number } => Some(number),
        SmallPlace::Packed { .. } => None,
    });
    Ok(!partition.unpacked_among(&numbers.collect::<Vec<_>>())?.is_empty())
}

fn record_metrics(objects: &[(u64, SmallObjectInfo)]) {
    let (mut inline, mut packed) = (0, 0);
    for (_, object) in objects {
        match object.at.location {
            SmallPlace::Waiting { .. } => inline += object.size,
            SmallPlace::Packed { .. } => packed += object.size,
        }
    }
    metrics::counter!("cairn_packs_written_total").increment(1);
    metrics::counter!("cairn_packed_bytes_total", "from" => "waiting").increment(inline);
    metrics::counter!("cairn_packed_bytes_total", "from" => "pack").increment(packed);
}
