//! The state of each chunk of an object, and the losses that the object survives.

use crate::{ChunkState, Client, Error, LocatedChunk, Placed};
use boxed::boxed;
use diagnosis::{Explanation, UsableChunks};
use model::{AccountName, ClusterMap, ContainerName, ObjectName, Version};
use serde::Serialize;

/// An object's chunks, and the conclusion from their states.
#[derive(Debug, Clone)]
pub struct Explained {
    /// The place of its content.
    pub placed: Placed,
    /// The state of each chunk of `placed`.
    pub states: Vec<Fitness>,
    /// The losses that it survives; `None` if it has no chunks.
    pub explanation: Option<Explanation>,
}

/// Whether a chunk can be counted on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Fitness {
    /// Its server has it, and nobody found it damaged.
    Present,
    /// It was lost or found damaged, and waits for repair.
    InRepair,
    /// Its server cannot read it.
    Damaged,
    /// It is not on its volume, or its position has no chunk.
    Missing,
    /// Its volume is out, or does not answer.
    Off,
}

impl Client {
    /// Asks for every chunk of an object, or of a version of it. Only the chunks of a pack are read and
    /// verified. The call changes nothing.
    #[boxed]
    pub async fn explain_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        version: Option<Version>,
    ) -> Result<Explained, Error> {
        let place = self.place_of_object(account, container, object).ask_servers(true);
        let placed = match version {
            Some(version) => place.version(version).await?,
            None => place.await?,
        };
        let repair = self.repair_object(account, container, object);
        let queued = match repair.ask(Some(placed.located.object.entry.version), None).await {
            // Only writers see the repair queue.
            Err(Error::Denied(_)) => Vec::new(),
            answer => answer?.queued,
        };
        let map = self.cluster().map().await?;
        let is_queued = |LocatedChunk { name, .. }: &LocatedChunk| {
            let mut of_row =
                queued.iter().filter(|it| it.blob == name.blob.0 && it.metachunk == name.metachunk);
            of_row.any(|it| it.positions >> name.position & 1 == 1)
        };
        let chunks = &placed.located.chunks;
        let state = |chunk| if is_queued(chunk) { Fitness::InRepair } else { fitness(&map, chunk) };
        let states: Vec<_> = chunks.iter().map(state).collect();

        let all: Vec<_> = chunks.iter().zip(&states).collect();
        let extents = placed.located.object.extents();
        let needed = |chunk: &LocatedChunk| {
            let method = placed.pack_method.or_else(|| Some(extents.get(chunk.extent)?.method));
            method.map_or(usize::from(u8::MAX), |it| it.data())
        };
        let row_of = |chunk: &LocatedChunk| (chunk.extent, chunk.name.metachunk);
        let rows = all.chunk_by(|a, b| row_of(a.0) == row_of(b.0)).map(|row| {
            let present = row.iter().filter(|(_, state)| **state == Fitness::Present);
            let volumes =
                present.filter_map(|(chunk, _)| Some(chunk.volume.as_ref()?.id)).collect();
            UsableChunks { needed: needed(row[0].0), volumes }
        });
        let explanation = Explanation::of(&map, &rows.collect::<Vec<_>>());
        Ok(Explained { placed, states, explanation })
    }
}

fn fitness(map: &ClusterMap, chunk: &LocatedChunk) -> Fitness {
    let Some(volume) = &chunk.volume else { return Fitness::Missing };
    let is_out = |it: &model::Volume| it.administrative == model::Administrative::Out;
    match &chunk.state {
        _ if map.volume(volume.id).is_none_or(is_out) => Fitness::Off,
        Some(ChunkState::Present { .. }) => Fitness::Present,
        Some(ChunkState::Damaged { .. }) => Fitness::Damaged,
        Some(ChunkState::Missing) => Fitness::Missing,
        Some(ChunkState::Unknown { .. }) | None => Fitness::Off,
    }
}
