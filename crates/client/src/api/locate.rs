//! Where the chunks of objects are, and whether they are there.

mod found;

pub(crate) use found::{Found, Want, find, locate, show};

use crate::{
    ChunkState, Client, Error, VolumeRef,
    changes::{awaitable, names_revision},
    client::Inner,
    container::Place,
    parts::{Page, Parts},
    small::rows,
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
    /// Where the content of an object is: in chunks of its own, in a pack, or in the metadata. The call
    /// changes nothing.
    pub fn place_of_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> PlaceOfObject {
        PlaceOfObject {
            locate: self.locate_object(account, container, object),
            which: Which::Current,
        }
    }

    /// Where the chunks of an object are. A small content is given chunks of its own first, and keeps
    /// them; [`Self::place_of_object`] leaves it where it is.
    pub fn locate_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> LocateObject {
        LocateObject {
            client: self.inner.clone(),
            place: self.place(account, container),
            object: object.clone(),
            which: Which::Current,
            ask_servers: false,
        }
    }
}

/// Extents that follow each other, and their volumes with the capabilities to read them.
pub(crate) type Tables = (Vec<Extent>, Vec<VolumeRef>);

/// All chunk tables of a version that was located.
pub(crate) fn tables(
    place: &Place,
    object: &Object,
    volumes: Vec<VolumeRef>,
) -> BoxStream<'static, Result<Tables, Error>> {
    let of_page = |mut page: Page| (page.take_extents(), page.volumes);
    match Parts::of(place, &object.entry) {
        Some(parts) => parts.pages(0..object.entry.size).map_ok(of_page).boxed(),
        None => stream::iter([Ok((object.extents().to_vec(), volumes))]).boxed(),
    }
}

/// An object, and its chunks one by one.
#[derive(Debug, Clone, Serialize)]
pub struct Located {
    /// The object with its chunk tables.
    pub object: Object,
    /// Every position of every metachunk, in the order of the content.
    pub chunks: Vec<LocatedChunk>,
}

/// A position of a metachunk.
#[derive(Debug, Clone, Serialize)]
pub struct LocatedChunk {
    /// The chunk's name.
    pub name: ChunkName,
    /// Index of its extent.
    pub extent: usize,
    /// Bytes of content in its metachunk.
    pub metachunk_length: u64,
    /// Where it is; `None` if the position has no durable chunk.
    pub volume: Option<VolumeRef>,
    /// What its chunk server says, if it was asked.
    pub state: Option<ChunkState>,
}

/// Locates an object when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct LocateObject {
    client: Arc<Inner>,
    place: Place,
    object: ObjectName,
    which: Which,
    ask_servers: bool,
}

awaitable!(LocateObject => Located);
names_revision!(LocateObject);

/// The place of a content.
#[derive(Debug, Clone, Serialize)]
pub struct Placed {
    /// The place of a small content; `None` for one that is empty or has chunks of its own.
    pub small: Option<SmallPlace>,
    /// How long a waiting content has waited for a pack.
    pub waited: Option<Duration>,
    /// The method of a packed content's pack.
    pub pack_method: Option<Method>,
    /// The object and its chunks. A waiting content has none. A packed one has those of the pack's
    /// metachunks that hold it, and the object has no extents.
    pub located: Located,
}

/// Tells the place of a content when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct PlaceOfObject {
    locate: LocateObject,
    which: Which,
}

awaitable!(PlaceOfObject => Placed);
names_revision!(PlaceOfObject);

impl PlaceOfObject {
    /// As [`LocateObject::ask_servers`]. The chunks of a pack are verified whole, and come without
    /// footers.
    pub fn ask_servers(self, ask: bool) -> Self {
        Self { locate: self.locate.ask_servers(ask), ..self }
    }

    async fn run(self) -> Result<Placed, Error> {
        let locate = self.locate;
        let want = if locate.ask_servers { Want::States } else { Want::Place };
        let Found { object, volumes, small } =
            find(&locate.place, &locate.object, self.which, want).await?;
        let Some(small) = small else {
            let located = locate.own_chunks(object, volumes).await?;
            return Ok(Placed { small: None, waited: None, pack_method: None, located });
        };
        let mut chunks = Vec::new();
        if let Some((pack, range)) = small.in_pack(object.entry.size) {
            let numbers: Vec<_> = rows(pack, range).map(|(number, _)| number).collect();
            chunks = chunks_of(0, std::slice::from_ref(pack), volumes);
            chunks.retain(|chunk| numbers.contains(&chunk.name.metachunk));
        }
        for chunk in &mut chunks {
            chunk.state = small.state(chunk.name.metachunk, chunk.name.position);
        }
        Ok(Placed {
            small: Some(small.place),
            waited: small.waited,
            pack_method: small.in_pack(object.entry.size).map(|(pack, _)| pack.method),
            located: Located { object, chunks },
        })
    }
}

/// Chunk servers asked at the same time.
const ASKED_AT_ONCE: usize = 32;

impl LocateObject {
    /// Whether chunk servers are asked what they say of each chunk, and what the chunk says of
    /// itself.
    pub fn ask_servers(mut self, ask: bool) -> Self {
        self.ask_servers = ask;
        self
    }

    async fn run(self) -> Result<Located, Error> {
        let (object, volumes) = locate(&self.place, &self.object, self.which).await?;
        self.own_chunks(object, volumes).await
    }

    async fn own_chunks(
        &self,
        mut object: Object,
        volumes: Vec<VolumeRef>,
    ) -> Result<Located, Error> {
        let mut tables = tables(&self.place, &object, volumes);
        let (mut all, mut chunks) = (Vec::new(), Vec::new());
        while let Some((extents, volumes)) = tables.try_next().await? {
            chunks.extend(self.with_states(chunks_of(all.len(), &extents, volumes)).await);
            all.extend(extents);
        }
        if let Body::Extents(extents) = &mut object.body {
            *extents = all;
        }
        Ok(Located { object, chunks })
    }

    async fn with_states(&self, mut chunks: Vec<LocatedChunk>) -> Vec<LocatedChunk> {
        if self.ask_servers {
            let asked = |mut chunk: LocatedChunk| async move {
                if let Some(volume) = &chunk.volume {
                    chunk.state = Some(self.client.servers.inspect(volume, &chunk.name).await);
                }
                chunk
            };
            chunks = stream::iter(chunks).map(asked).buffered(ASKED_AT_ONCE).collect().await;
        }
        chunks
    }
}

/// Every position of every metachunk of some extents, of which the first has the index `first`.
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
            });
        }
    }
    chunks
}
