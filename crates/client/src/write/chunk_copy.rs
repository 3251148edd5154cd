//! Copies each chunk of a version to a new name on the same volume.

use crate::{
    Error,
    error::VolumeFailure,
    rpc::{
        capabilities::CapabilitySet,
        chunk_servers::{ChunkClient, ChunkCopyError, ChunkPutError, VolumeRef},
        context::ClientContext,
    },
    write::orphans::OrphanGuard,
};
use futures::{StreamExt, stream};
use model::{BlobId, ChunkName, Extent, Metachunk, VolumeId, WriteId};
use std::{collections::BTreeMap, sync::Arc};

/// Maximum number of concurrent chunk copies.
const MAX_CONCURRENT_COPIES: usize = 64;

/// The blob IDs and the write ID for the copies.
pub(crate) struct CopyTarget {
    /// Distinguishes the container from earlier and later ones with the same name.
    pub(crate) incarnation: u64,
    /// One per extent, and at least one.
    pub(crate) blobs: Vec<BlobId>,
    pub(crate) write: WriteId,
    /// Capabilities to make the copies.
    pub(crate) capabilities: CapabilitySet,
}

/// Identifies the chunks of an extent, wherever they are. Re-encoding and truncation change it.
pub(crate) fn layout_of(extent: &Extent) -> (BlobId, usize) {
    (extent.blob, extent.metachunks.len())
}

/// A chunk to copy.
#[derive(Debug, Clone)]
struct ChunkCopyTask {
    extent: usize,
    metachunk: usize,
    position: usize,
    volume: VolumeRef,
    from: ChunkName,
    to: ChunkName,
}

/// The progress of copying a version's chunks.
pub(crate) struct ExtentCopy<'a> {
    client: &'a Arc<ClientContext>,
    target: &'a CopyTarget,
    orphans: &'a OrphanGuard,
    extents: Vec<Extent>,
    failures: Vec<VolumeFailure>,
    found_missing_chunk: bool,
    /// Copies that were reported as failed. Their servers may still create the chunks.
    failed_tasks: Vec<ChunkCopyTask>,
}

impl<'a> ExtentCopy<'a> {
    /// Prepares a copy of these extents.
    pub(crate) fn new(
        client: &'a Arc<ClientContext>,
        target: &'a CopyTarget,
        orphans: &'a OrphanGuard,
        sources: &[Extent],
    ) -> Self {
        let without_chunks = |metachunk: &Metachunk| Metachunk {
            length: metachunk.length,
            write: target.write,
            volumes: vec![None; metachunk.volumes.len()],
            rewritten: Vec::new(),
            compression: metachunk.compression.clone(),
        };
        let extents = sources.iter().zip(&target.blobs).map(|(extent, blob)| Extent {
            blob: *blob,
            metachunks: extent.metachunks.iter().map(without_chunks).collect(),
            ..extent.clone()
        });
        let extents = extents.collect();
        Self {
            client,
            target,
            orphans,
            extents,
            failures: Vec::new(),
            found_missing_chunk: false,
            failed_tasks: Vec::new(),
        }
    }

    /// Whether a chunk was missing from its recorded volume, so that the version should be located again.
    pub(crate) fn has_missing_chunks(&self) -> bool {
        self.found_missing_chunk
    }

    /// Copies the remaining chunks. Call it again with a fresh chunk map to follow chunks that have moved. The
    /// [`layout_of`] each extent must be unchanged, or the copy would mix the chunks of two codes.
    pub(crate) async fn run(&mut self, sources: &[Extent], volumes: &[VolumeRef]) {
        let volumes = volumes.iter().map(|v| (v.id, v)).collect();
        let tasks = self.plan_tasks(sources, &volumes);
        self.found_missing_chunk = false;
        let servers: Arc<ChunkClient> = self.client.chunk_servers.clone();
        let capabilities = self.target.capabilities.clone();
        let mut copies = stream::iter(tasks)
            .map(move |task| {
                let (servers, capabilities) = (servers.clone(), capabilities.clone());
                async move {
                    let result =
                        servers.copy(&task.volume, &task.from, &task.to, &capabilities).await;
                    (task, result)
                }
            })
            .buffer_unordered(MAX_CONCURRENT_COPIES);
        while let Some((task, result)) = copies.next().await {
            let ChunkCopyTask { extent, metachunk: number, position, ref volume, .. } = task;
            let ChunkPutError { reason, full, lacks_memory, fault } = match result {
                Ok(()) => {
                    let metachunk = &mut self.extents[extent].metachunks[number];
                    metachunk.volumes[position] = Some(volume.id);
                    continue;
                }
                Err(ChunkCopyError::Missing) => {
                    self.found_missing_chunk = true;
                    ChunkPutError::new("the chunk is missing")
                }
                Err(ChunkCopyError::Failed(cause)) => cause,
            };
            let address = volume.address.clone();
            self.failures.push(VolumeFailure {
                volume: volume.id,
                address,
                reason,
                full,
                unreachable: false,
                lacks_memory,
                fault,
                trace: None,
            });
            self.failed_tasks.push(task);
        }
    }

    fn plan_tasks(
        &self,
        sources: &[Extent],
        volumes: &BTreeMap<VolumeId, &VolumeRef>,
    ) -> Vec<ChunkCopyTask> {
        let mut tasks = Vec::new();
        for (index, (source, copy)) in sources.iter().zip(&self.extents).enumerate() {
            for (number, (metachunk, copied)) in
                source.metachunks.iter().zip(&copy.metachunks).enumerate()
            {
                for (position, volume) in metachunk.volumes.iter().enumerate() {
                    let needs_copy = copied.volumes.get(position).is_some_and(Option::is_none);
                    // After chunks have moved, this volume may already hold the copy of another position. It must not
                    // get a second one.
                    let is_in_use = |id: &VolumeId| copied.volumes.contains(&Some(*id));
                    let volume = volume.filter(|id| !is_in_use(id)).and_then(|id| volumes.get(&id));
                    let volume = volume.filter(|_| needs_copy);
                    let from = source.chunk_name(number as u32, position as u8);
                    let (Some(volume), Some(from)) = (volume, from) else { continue };
                    let (blob, write) = (copy.blob, self.target.write);
                    let to = ChunkName { blob, write, ..from };
                    let volume = VolumeRef::clone(volume);
                    let capabilities = self.target.capabilities.clone();
                    self.orphans.add(VolumeRef { capabilities, ..volume.clone() }, to);
                    tasks.push(ChunkCopyTask {
                        extent: index,
                        metachunk: number,
                        position,
                        volume,
                        from,
                        to,
                    });
                }
            }
        }
        tasks
    }

    /// Returns the new extents and any volume failures, provided that every metachunk has its write quorum.
    pub(crate) fn finish(self) -> Result<(Vec<Extent>, Vec<VolumeFailure>), Error> {
        for extent in &self.extents {
            let needed = extent.method.quorum();
            for (number, metachunk) in (0u32..).zip(&extent.metachunks) {
                if metachunk.durable() < needed {
                    let error = Error::BelowQuorum {
                        metachunk: number,
                        durable: metachunk.durable(),
                        needed,
                        failures: self.failures,
                    };
                    return Err(self.client.chunk_servers.with_network_advice(error));
                }
            }
        }
        let is_unreferenced = |task: &ChunkCopyTask| {
            let metachunk = &self.extents[task.extent].metachunks[task.metachunk];
            metachunk.volumes[task.position] != Some(task.volume.id)
        };
        let copy_location = |task: ChunkCopyTask| {
            (VolumeRef { capabilities: self.target.capabilities.clone(), ..task.volume }, task.to)
        };
        self.orphans.mark_unreferenced(
            self.failed_tasks.into_iter().filter(is_unreferenced).map(copy_location),
        );
        Ok((self.extents, self.failures))
    }
}
