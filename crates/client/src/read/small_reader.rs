//! Reading a small content. It is read whole and verified before a caller sees any byte of it.

use super::{hash_of, short};
use crate::{
    Damage, Damages, Download, Error, VolumeRef,
    client::Inner,
    container::Place,
    counters::Counters,
    get::OfMetadata,
    locate::{Found, Want, find},
    reader::{self, Contents, ReadContext, Section, Whereabouts, wrong_hash},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use model::{Body, Object, Which};
use proto::v1;
use std::{ops::Range, sync::Arc};
use tokio::time::Instant;

/// Moves of a content that one read follows.
const MOST_MOVES: usize = 3;

/// Reads the small content of an answer to `Locate`, as it is stored.
pub(crate) async fn read_located(
    client: &Arc<Inner>,
    place: Place,
    answer: v1::LocateResponse,
) -> Result<Bytes, Error> {
    SmallRead::new(client, &place, &Found::of(answer, Instant::now())?).run().await
}

/// The read of a version that was located as a small content.
pub(crate) struct SmallRead<'a> {
    client: &'a Inner,
    place: &'a Place,
    found: &'a Found,
    damages: Option<Damages>,
}

impl<'a> SmallRead<'a> {
    pub(crate) fn new(client: &'a Inner, place: &'a Place, found: &'a Found) -> Self {
        Self { client, place, found, damages: None }
    }

    /// Notes the damages that the read meets in this list.
    pub(crate) fn noting(self, damages: Damages) -> Self {
        Self { damages: Some(damages), ..self }
    }

    pub(crate) async fn run(self) -> Result<Bytes, Error> {
        match self.read(self.found).await {
            Ok(bytes) => Ok(bytes),
            Err(error) => Box::pin(self.follow(error)).await,
        }
    }

    /// Reads again if the content has moved: its pack was emptied, or it got chunks of its own.
    async fn follow(&self, mut error: Error) -> Result<Bytes, Error> {
        let entry = &self.found.object.entry;
        let mut tried = self.found.small_place();
        for _ in 0..MOST_MOVES {
            let now =
                find(self.place, &entry.name, Which::Number(entry.version), Want::Bytes).await?;
            if now.small_place() == tried {
                break;
            }
            tried = now.small_place();
            error = match self.read(&now).await {
                Ok(bytes) => return Ok(bytes),
                // After an append the first bytes are still the content; after a cut they are not.
                Err(_) if now.object.entry.hash != entry.hash => {
                    Error::unavailable("the object was replaced while it was read")
                }
                Err(error) => error,
            };
        }
        Err(error.traced(self.client.servers.trace.as_ref()))
    }

    async fn read(&self, at: &Found) -> Result<Bytes, Error> {
        let (small, size) = (at.small.as_ref(), self.found.object.entry.size);
        if let Some(bytes) = small.and_then(|small| small.bytes.clone()) {
            return self.verified(bytes);
        }
        let packed = small.and_then(|small| small.in_pack(size));
        if let Some((pack, range)) = packed.clone()
            && let Some(bytes) = short::read(&self.client.servers, &at.volumes, pack, range).await
            && let Ok(bytes) = self.verified(bytes)
        {
            return Ok(bytes);
        }
        let range = packed.map_or(0..size, |(_, range)| range);
        self.verified(Box::pin(self.read_blocks(at, range)).await?)
    }

    fn verified(&self, bytes: Bytes) -> Result<Bytes, Error> {
        let entry = &self.found.object.entry;
        match bytes.len() as u64 == entry.size && Some(hash_of(&bytes)) == entry.hash {
            true => Ok(bytes),
            false => Err(wrong_hash(&entry.name)),
        }
    }

    /// Uses the ordinary reader, which verifies blocks, decodes and reports damage.
    async fn read_blocks(&self, at: &Found, range: Range<u64>) -> Result<Bytes, Error> {
        let (object, volumes) = with_chunks(at.clone());
        let contents = Arc::new(OfPack(OfMetadata::new(self.place.clone(), &object)));
        // The download counts the bytes that its caller gets.
        let counters = Arc::<Counters>::default();
        let damages = self.damages.clone().unwrap_or_default();
        let context = ReadContext {
            servers: self.client.servers.clone(),
            memory: self.client.memory.clone(),
            counters: counters.clone(),
            contents: contents.clone(),
            damages: damages.clone(),
        };
        let (whereabouts, ranges) = (Whereabouts::new(object.clone(), volumes), vec![range]);
        let sections = Section::only(contents, whereabouts, &ranges, false);
        let (parts, task) = reader::start(context, sections);
        let bytes = Download::new(object, ranges, damages, parts, task).bytes().await;
        Counters::add(&self.client.counters.stripes_decoded, counters.stripes_decoded());
        Counters::add(&self.client.counters.fetches_hedged, counters.fetches_hedged());
        bytes
    }
}

/// A version as the ordinary reader needs it: a pack stands in for its extents.
fn with_chunks(Found { mut object, volumes, small }: Found) -> (Object, Vec<VolumeRef>) {
    if let Some(pack) = small.and_then(|small| small.pack) {
        object.body = Body::Extents(vec![pack]);
    }
    (object, volumes)
}

/// A version whose content may be in a pack, and stays there.
struct OfPack(OfMetadata);

impl Contents for OfPack {
    fn locate(&self) -> BoxFuture<'static, Result<(Object, Vec<VolumeRef>), Error>> {
        let found = self.0.find(Want::Place);
        Box::pin(async move { found.await.map(with_chunks) })
    }

    fn report(&self, damages: Vec<Damage>) -> BoxFuture<'static, Result<(), Error>> {
        self.0.report(damages)
    }
}
