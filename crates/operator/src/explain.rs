//! The state of each chunk of an object, and the losses that the object survives.

use crate::cluster::Cluster;
use boxed::boxed;
use client::{
    Client, Error,
    admin::{ChunkState, LocatedChunk, Placed},
};
use diagnosis::{Explanation, UsableChunks};
use model::{AccountName, ClusterMap, ContainerName, ObjectName, Version};
use serde::Serialize;

/// The states of an object's chunks, and the object's resulting loss tolerance.
#[derive(Debug, Clone)]
pub struct Explained {
    /// The location of the object's data.
    pub placed: Placed,
    /// The state of each chunk of `placed`.
    pub states: Vec<Fitness>,
    /// The losses that the object survives; `None` if it has no chunks.
    pub explanation: Option<Explanation>,
}

/// Whether a chunk is usable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Fitness {
    /// The server has the chunk, and no damage is known.
    Present,
    /// The chunk is lost or damaged, and queued for repair.
    InRepair,
    /// The server cannot read the chunk.
    Damaged,
    /// The chunk is not on its volume, or the position has no chunk.
    Missing,
    /// The chunk's volume is marked out, or does not respond.
    Off,
}

/// Checks every chunk of an object or version with its server. Only a pack's chunks are read and verified in
/// full. Missing or damaged chunks are queued for repair.
#[boxed]
pub async fn explain_object(
    client: &Client,
    account: &AccountName,
    container: &ContainerName,
    object: &ObjectName,
    version: Option<Version>,
) -> Result<Explained, Error> {
    // Fetch the repair queue first. Inspecting the chunks queues the damaged ones for repair, and those should
    // appear as `Missing` or `Damaged`, not as `InRepair`.
    let queue = client.repair_object(account, container, object).check_chunks(version, None).await;
    let place = client.place_of_object(account, container, object).ask_servers(true);
    let placed = match version {
        Some(version) => place.version(version).await?,
        None => place.await?,
    };
    let queued = match queue {
        // A caller without write permission cannot see the repair queue.
        Err(Error::Denied(_)) => Vec::new(),
        response => response?.queued,
    };
    let map = Cluster::of(client).map().await?;
    let is_queued = |LocatedChunk { name, .. }: &LocatedChunk| {
        let mut entries = queued
            .iter()
            .filter(|entry| entry.blob == name.blob.0 && entry.metachunk == name.metachunk);
        entries.any(|entry| entry.positions >> name.position & 1 == 1)
    };
    let chunks = &placed.located.chunks;
    let state = |chunk| if is_queued(chunk) { Fitness::InRepair } else { fitness(&map, chunk) };
    let states: Vec<_> = chunks.iter().map(state).collect();

    let chunk_states: Vec<_> = chunks.iter().zip(&states).collect();
    let extents = placed.located.object.extents();
    let chunks_needed = |chunk: &LocatedChunk| {
        let method = placed.pack_method.or_else(|| Some(extents.get(chunk.extent)?.method));
        method.map_or(usize::from(u8::MAX), |method| method.data())
    };
    let metachunk_of = |chunk: &LocatedChunk| (chunk.extent, chunk.name.metachunk);
    let metachunks =
        chunk_states.chunk_by(|a, b| metachunk_of(a.0) == metachunk_of(b.0)).map(|metachunk| {
            let present_chunks = metachunk.iter().filter(|(_, state)| **state == Fitness::Present);
            let volumes =
                present_chunks.filter_map(|(chunk, _)| Some(chunk.volume.as_ref()?.id)).collect();
            UsableChunks { needed: chunks_needed(metachunk[0].0), volumes }
        });
    let explanation = Explanation::of(&map, &metachunks.collect::<Vec<_>>());
    Ok(Explained { placed, states, explanation })
}

fn fitness(map: &ClusterMap, chunk: &LocatedChunk) -> Fitness {
    let Some(volume) = &chunk.volume else { return Fitness::Missing };
    let is_out = |volume: &model::Volume| volume.administrative == model::Administrative::Out;
    match &chunk.state {
        _ if map.volume(volume.id).is_none_or(is_out) => Fitness::Off,
        Some(ChunkState::Present { .. }) => Fitness::Present,
        Some(ChunkState::Damaged { .. }) => Fitness::Damaged,
        Some(ChunkState::Missing) => Fitness::Missing,
        Some(ChunkState::Unknown { .. }) | None => Fitness::Off,
    }
}
