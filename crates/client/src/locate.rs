//! Where the chunks of objects are, and whether they are there.

use crate::{
    ChunkState, Client, Error, VolumeRef,
    capabilities::volumes_with_capabilities,
    changes::{awaitable, names_revision},
    client::Inner,
    container::Place,
    level::REVISIONS,
    metadata::ask,
    parts::{Page, Parts},
};
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use model::{
    AccountName, Body, ChunkName, ContainerName, Extent, Object, ObjectName, VolumeId, Which,
};
use proto::{
    convert::rules_to,
    v1::{self, metadata_client::MetadataClient},
};
use serde::Serialize;
use std::{collections::BTreeMap, sync::Arc};
use tokio::time::Instant;

impl Client {
    /// Where the chunks of an object are.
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

fn request(place: &Place, object: &ObjectName, which: Which) -> v1::LocateRequest {
    v1::LocateRequest {
        account: place.account.to_string(),
        container: place.container.to_string(),
        object: object.to_string(),
        version: which.number().map(|v| v.0),
        null: which == Which::Null,
        rules: rules_to(place.rules),
        markers: false,
        pages: true,
        cipher_text: true,
    }
}

/// A revision of an object without its chunk tables. With `markers`, a delete marker is found in
/// place of the current version.
pub(crate) async fn show(
    place: &Place,
    object: &ObjectName,
    which: Which,
    markers: bool,
) -> Result<Object, Error> {
    let request = v1::LocateRequest { markers, ..request(place, object, which) };
    let (metadata, route) = (&place.metadata, place.route());
    let answer = if request.null || markers {
        ask!(metadata, route, Read, MetadataClient::show_revision, request, REVISIONS).await?
    } else {
        ask!(metadata, route, Read, MetadataClient::show_object, request).await?
    };
    Ok(answer.try_into()?)
}

/// A version of an object and where its volumes are reached. One that is made of parts comes without
/// extents: [`tables`] and [`Parts`] have them.
pub(crate) async fn locate(
    place: &Place,
    object: &ObjectName,
    which: Which,
) -> Result<(Object, Vec<VolumeRef>), Error> {
    let request = request(place, object, which);
    let (metadata, route, asked) = (&place.metadata, place.route(), Instant::now());
    let answer = if request.null {
        ask!(metadata, route, Read, MetadataClient::locate_revision, request, REVISIONS).await?
    } else {
        ask!(metadata, route, Read, MetadataClient::locate, request).await?
    };
    let object = answer
        .object
        .ok_or_else(|| Error::internal("an object was located without being described"))?;
    let (given, seconds) = (answer.capabilities, answer.capability_seconds);
    let volumes = volumes_with_capabilities(answer.volumes, given, seconds, asked);
    Ok((object.try_into()?, volumes))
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
        let (mut object, volumes) = locate(&self.place, &self.object, self.which).await?;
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
            let servers = &self.client.servers;
            let asked = |mut chunk: LocatedChunk| async move {
                if let Some(volume) = &chunk.volume {
                    chunk.state = Some(servers.inspect(volume, &chunk.name).await);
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
