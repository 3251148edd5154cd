//! The locations and states of an object's chunks.

use crate::{
    Client, Error,
    api::repair::RepairObject,
    builder::{awaitable, names_revision},
    read::{
        locate::{LocateMode, LocatedRevision, locate_revision},
        parts::{LocatedParts, PartPager},
        small::{metachunk_ranges, verified_state},
        version::report_states,
    },
    rpc::{
        chunk_servers::{ChunkState, VolumeRef},
        container_handle::ContainerHandle,
        context::ClientContext,
    },
};
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use model::{
    AccountName, Body, ChunkName, ContainerName, Extent, Method, Object, ObjectName, SmallPlace,
    VolumeId, Which,
};
use serde::Serialize;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

impl Client {
    /// Returns where an object's data is: in chunks of its own, in a pack, or inline in the metadata. Changes nothing.
    pub fn place_of_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> PlaceOfObject {
        PlaceOfObject {
            locate: self.locate_object(account, container, object),
            which: Which::Current,
            verifies: false,
        }
    }

    /// Returns the locations of an object's chunks. A small object is first moved permanently into chunks of its
    /// own; [`Self::place_of_object`] does not move it.
    pub fn locate_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> LocateObject {
        LocateObject {
            client: self.inner.clone(),
            handle: self.handle(account, container),
            object: object.clone(),
            which: Which::Current,
            ask_servers: false,
        }
    }
}

/// Consecutive extents, and their volumes with read capabilities.
pub(crate) type LocatedExtents = (Vec<Extent>, Vec<VolumeRef>);

/// Streams all chunk maps of a located version. Those of a multipart version are fetched page by page.
pub(crate) fn chunk_maps(
    handle: &ContainerHandle,
    object: &Object,
    volumes: Vec<VolumeRef>,
) -> BoxStream<'static, Result<LocatedExtents, Error>> {
    let extents_of_page = |mut page: LocatedParts| (page.take_extents(), page.volumes);
    match PartPager::of(handle, &object.entry) {
        Some(parts) => parts.pages(0..object.entry.size).map_ok(extents_of_page).boxed(),
        None => stream::iter([Ok((object.extents().to_vec(), volumes))]).boxed(),
    }
}

/// An object and a list of its chunks.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Located {
    /// The object with its chunk maps. If the object is encrypted, they may cover more than its size.
    pub object: Object,
    /// Every position of every metachunk, in the order of the data.
    pub chunks: Vec<LocatedChunk>,
}

/// A position of a metachunk.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct LocatedChunk {
    /// The chunk's name.
    pub name: ChunkName,
    /// The index of the chunk's extent.
    pub extent: usize,
    /// Bytes of object data in the chunk's metachunk.
    pub metachunk_length: u64,
    /// The chunk's volume; `None` if the position has no durable chunk.
    pub volume: Option<VolumeRef>,
    /// The state reported by its chunk server, if requested.
    pub state: Option<ChunkState>,
    /// Whether the state rests on a read of all the chunk's data, and not only of its footer.
    #[serde(skip)]
    pub is_verified: bool,
}

/// Locates an object when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct LocateObject {
    client: Arc<ClientContext>,
    handle: ContainerHandle,
    object: ObjectName,
    which: Which,
    ask_servers: bool,
}

awaitable!(LocateObject => Located);
names_revision!(LocateObject);

/// The location of an object's data.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Placed {
    /// The location of a small object's data; `None` if the object is empty or has chunks of its own.
    pub small: Option<SmallPlace>,
    /// How long inline data has waited to be packed.
    pub waited: Option<Duration>,
    /// The erasure code or replication of a packed object's pack.
    pub pack_method: Option<Method>,
    /// The object and its chunks. An object with inline data has no chunks. A packed object has no extents, and lists
    /// the chunks of the pack's metachunks that hold its data.
    pub located: Located,
}

/// Returns the location of an object's data when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct PlaceOfObject {
    locate: LocateObject,
    which: Which,
    verifies: bool,
}

awaitable!(PlaceOfObject => Placed);
names_revision!(PlaceOfObject);

impl PlaceOfObject {
    /// Whether to fetch each chunk's state, like [`LocateObject::ask_servers`]. A pack's chunks are verified in full,
    /// and returned without footers.
    pub fn ask_servers(self, ask: bool) -> Self {
        Self { locate: self.locate.ask_servers(ask), ..self }
    }

    /// Like [`Self::ask_servers`], and the servers also read and verify each chunk, if the caller may repair the
    /// object. [`LocatedChunk::is_verified`] tells whether they did.
    pub fn verify(self, verifies: bool) -> Self {
        Self { verifies, ..self.ask_servers(verifies) }
    }

    async fn run(self) -> Result<Placed, Error> {
        let locate = self.locate;
        let mode =
            if locate.ask_servers { LocateMode::ChunkStates } else { LocateMode::LocationOnly };
        let located = locate_revision(&locate.handle, &locate.object, self.which, mode).await?;
        let clear_size = located.clear_size();
        let LocatedRevision { mut object, volumes, small: Some(small), .. } = located else {
            let mut located = locate.list_own_chunks(located).await?;
            if self.verifies {
                Box::pin(locate.verify_chunks(&mut located)).await?;
            }
            return Ok(Placed { small: None, waited: None, pack_method: None, located });
        };
        let mut chunks = Vec::new();
        if let Some((pack, range)) = small.pack_range(object.entry.size) {
            let numbers: Vec<_> = metachunk_ranges(pack, range).map(|(number, _)| number).collect();
            chunks = chunks_of(0, std::slice::from_ref(pack), volumes);
            chunks.retain(|chunk| numbers.contains(&chunk.name.metachunk));
        }
        for chunk in &mut chunks {
            chunk.state = small.state(chunk.name.metachunk, chunk.name.position);
            chunk.is_verified = chunk.state.as_ref().is_some_and(is_known);
        }
        object.entry.size = clear_size;
        Ok(Placed {
            small: Some(small.place),
            waited: small.unpacked_for,
            pack_method: small.pack_range(object.entry.size).map(|(pack, _)| pack.method),
            located: Located { object, chunks },
        })
    }
}

/// Maximum number of concurrent requests to chunk servers.
const MAX_CONCURRENT_INSPECTIONS: usize = 32;

impl LocateObject {
    /// Whether to fetch each chunk's state and footer from its server. Missing or damaged chunks are queued for
    /// repair.
    pub fn ask_servers(mut self, ask: bool) -> Self {
        self.ask_servers = ask;
        self
    }

    async fn run(self) -> Result<Located, Error> {
        let located =
            locate_revision(&self.handle, &self.object, self.which, LocateMode::OwnChunks);
        self.list_own_chunks(located.await?).await
    }

    async fn list_own_chunks(&self, located: LocatedRevision) -> Result<Located, Error> {
        let clear_size = located.clear_size();
        let LocatedRevision { mut object, volumes, .. } = located;
        let mut pages = chunk_maps(&self.handle, &object, volumes);
        let (mut all_extents, mut chunks) = (Vec::new(), Vec::new());
        while let Some((extents, volumes)) = pages.try_next().await? {
            chunks.extend(self.with_states(chunks_of(all_extents.len(), &extents, volumes)).await);
            all_extents.extend(extents);
        }
        let states = chunks
            .iter()
            .filter_map(|chunk| Some((chunk.name, chunk.volume.as_ref()?.id, chunk.state.clone()?)))
            .collect();
        report_states(&self.handle, &object, states).await;
        if let Body::Extents(extents) = &mut object.body {
            *extents = all_extents;
        }
        object.entry.size = clear_size;
        Ok(Located { object, chunks })
    }

    /// Has the servers verify the chunks that are present.
    async fn verify_chunks(&self, located: &mut Located) -> Result<(), Error> {
        let repair = RepairObject::new(self.handle.clone(), self.object.clone());
        let checked = match repair.verify_all(Some(located.object.entry.version)).await {
            Err(Error::Denied(_)) => return Ok(()),
            response => response?,
        };
        let (verified, faulty) = (checked.verified, checked.lost + checked.unknown);
        // A leader of release 0.5 sends only the counts.
        if verified.is_empty() && faulty > 0 {
            let message = format!(
                "{faulty} of the object's chunks are missing, damaged or unreachable: repair the object"
            );
            return Err(Error::unavailable(message));
        }
        let mut results = BTreeMap::new();
        for chunk in &verified {
            results.insert((&chunk.blob[..], chunk.metachunk, chunk.position), &chunk.state);
        }
        for chunk in &mut located.chunks {
            let ChunkName { blob, metachunk, position, .. } = chunk.name;
            let result = results.get(&(&blob.0[..], metachunk, position.into())).copied();
            if let Some(Some(result)) = result
                && let Some(present @ ChunkState::Present { .. }) = chunk.state.clone()
            {
                let state = verified_state(result.clone(), present);
                chunk.is_verified = is_known(&state);
                chunk.state = Some(state);
            }
        }
        Ok(())
    }

    async fn with_states(&self, mut chunks: Vec<LocatedChunk>) -> Vec<LocatedChunk> {
        if self.ask_servers {
            let inspect = |mut chunk: LocatedChunk| async move {
                if let Some(volume) = &chunk.volume {
                    chunk.state =
                        Some(self.client.chunk_servers.inspect(volume, &chunk.name).await);
                }
                chunk
            };
            chunks = stream::iter(chunks)
                .map(inspect)
                .buffered(MAX_CONCURRENT_INSPECTIONS)
                .collect()
                .await;
        }
        chunks
    }
}

fn is_known(state: &ChunkState) -> bool {
    !matches!(state, ChunkState::Unknown { .. })
}

/// Lists every position of every metachunk of consecutive extents, starting at the extent index `first`.
fn chunks_of(first: usize, extents: &[Extent], volumes: Vec<VolumeRef>) -> Vec<LocatedChunk> {
    let volumes: BTreeMap<_, _> = volumes.into_iter().map(|v| (v.id, v)).collect();
    let extents = (first..).zip(extents);
    extents.flat_map(|(index, extent)| chunks_of_extent(index, extent, &volumes)).collect()
}

fn chunks_of_extent(
    index: usize,
    extent: &Extent,
    volumes: &BTreeMap<VolumeId, VolumeRef>,
) -> Vec<LocatedChunk> {
    let mut chunks = Vec::new();
    for (number, metachunk) in (0u32..).zip(&extent.metachunks) {
        for (position, volume) in (0u8..).zip(&metachunk.volumes) {
            let Some(name) = extent.chunk_name(number, position) else { continue };
            chunks.push(LocatedChunk {
                name,
                extent: index,
                metachunk_length: metachunk.length,
                volume: volume
                    .map(|id| volumes.get(&id).cloned().unwrap_or(VolumeRef::unknown(id))),
                state: None,
                is_verified: false,
            });
        }
    }
    chunks
}
