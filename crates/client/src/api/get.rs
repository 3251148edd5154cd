//! Reading an object: locate, then stream.

mod sections;

use crate::{
    ByteRange, Damage, Damages, Download, Error, VolumeRef,
    changes::{awaitable, names_revision},
    client::Inner,
    container::Place,
    counters::Counters,
    locate::{Found, Want, find},
    metadata::ask,
    parts::{Page, Parts, Wanted},
    reader::{self, Contents, ReadContext, Section, Whereabouts},
    small::SmallRead,
    timings::{Stopwatch, Timings},
};
use boxed::boxed;
use futures::{
    StreamExt, TryStreamExt,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use model::{Object, ObjectName, Part, Subject, Version, Which};
use proto::v1::{self, metadata_client::MetadataClient};
use sections::Paged;
use std::{ops::Range, sync::Arc};

/// Reads an object when awaited: what is known of it, and its bytes as a stream.
#[must_use = "nothing happens until it is awaited"]
pub struct GetObject {
    pub(crate) client: Arc<Inner>,
    pub(crate) place: Place,
    pub(crate) object: ObjectName,
    pub(crate) which: Which,
    pub(crate) ranges: Vec<ByteRange>,
    pub(crate) timings: Option<Timings>,
    pub(crate) cipher_text: bool,
}

awaitable!(GetObject => Download);
names_revision!(GetObject);

impl GetObject {
    /// Adds a range. Several give their bytes one after the other, in the order they were
    /// added; they may overlap. Without any, the whole content is read.
    pub fn range(mut self, range: impl Into<ByteRange>) -> Self {
        self.ranges.push(range.into());
        self
    }

    /// Adds ranges.
    pub fn ranges<R: Into<ByteRange>>(mut self, ranges: impl IntoIterator<Item = R>) -> Self {
        self.ranges.extend(ranges.into_iter().map(Into::into));
        self
    }

    /// Reads an encrypted content as it is stored, for a caller who heeds [`Object::encryption`].
    /// Otherwise reading it is [`Error::Invalid`].
    pub fn cipher_text(mut self) -> Self {
        self.cipher_text = true;
        self
    }

    /// Measures the stages. The last of them ends with the stream.
    pub fn timings(mut self, timings: &Timings) -> Self {
        self.timings = Some(timings.clone());
        self
    }

    /// Locates the object and reads nothing of it yet: for who must know what it is, its size
    /// above all, before it can say which bytes it wants. Ranges that were added are ignored.
    ///
    /// # Errors
    /// As awaiting it.
    #[boxed]
    pub async fn open(mut self) -> Result<OpenObject, Error> {
        let watch = Stopwatch::start(self.timings.take());
        let found = Arc::new(find(&self.place, &self.object, self.which, Want::Bytes).await?);
        let object = &found.object;
        if object.entry.marker {
            return Err(Error::from(model::Error::not_found(
                Subject::Object,
                format!("version {} of {} is a delete marker", object.entry.version, self.object),
            )));
        }
        watch.split(|s| &mut s.resolve);
        let Self { client, place, cipher_text, .. } = self;
        Ok(OpenObject { client, place, found, watch, cipher_text })
    }

    async fn run(mut self) -> Result<Download, Error> {
        let ranges = std::mem::take(&mut self.ranges);
        self.open().await?.read(ranges)
    }
}

/// A version of an object that was located: what is known of it, and its bytes on demand.
#[derive(Clone)]
pub struct OpenObject {
    client: Arc<Inner>,
    place: Place,
    found: Arc<Found>,
    watch: Stopwatch,
    cipher_text: bool,
}

impl OpenObject {
    /// The object, with its properties. One that is small or made of parts has no extents here:
    /// [`Client::place_of_object`](crate::Client::place_of_object) gives its chunks.
    pub fn object(&self) -> &Object {
        &self.found.object
    }

    /// The parts that overlap a range, each with the offset of its first byte in the content. A version
    /// that was not completed from an upload has none.
    pub fn parts(&self, range: Range<u64>) -> BoxStream<'static, Result<(u64, Part), Error>> {
        let entry = &self.object().entry;
        let Some(parts) = Parts::of(&self.place, entry) else { return stream::empty().boxed() };
        let each = |page: Page| stream::iter(page.parts).map(|it| Ok((it.offset, it.part)));
        let pages = parts.without_tables().pages(range.start..range.end.min(entry.size));
        pages.map_ok(each).try_flatten().boxed()
    }

    /// The nth part, counted from 1 whatever the parts' numbers, with its offset in the content.
    ///
    /// # Errors
    /// [`Error::NoSuchObject`] if the version was removed and the deletion grace is over.
    #[boxed]
    pub async fn part(&self, n: u32) -> Result<Option<(u64, Part)>, Error> {
        let n = u64::from(n);
        let parts = Parts::of(&self.place, &self.object().entry);
        let Some(parts) = parts.filter(|parts| (1..=parts.count).contains(&n)) else {
            return Ok(None);
        };
        let page = parts.without_tables().page(&Wanted::Positions(n - 1..n)).await?;
        Ok(page.parts.into_iter().next().map(|it| (it.offset, it.part)))
    }

    /// Starts reading ranges, one after the other, or without any the whole content.
    ///
    /// # Errors
    /// As [`ByteRange::resolve`]; [`Error::Corrupt`] if the metadata contradicts itself.
    pub fn read(
        &self,
        ranges: impl IntoIterator<Item = impl Into<ByteRange>>,
    ) -> Result<Download, Error> {
        if self.object().encryption.is_some() && !self.cipher_text {
            let name = &self.object().entry.name;
            return Err(Error::invalid(format!("{name} is encrypted: read it through a gateway")));
        }
        let size = self.object().entry.size;
        let mut wanted = Vec::new();
        for range in ranges {
            wanted.push(range.into().resolve(size)?);
        }
        if wanted.is_empty() {
            wanted.push(0..size);
        }
        let Found { object, volumes, small } = &*self.found;
        let download = match small {
            Some(_) => self.read_small(wanted),
            None => {
                open(&self.client, self.place.clone(), object.clone(), volumes.clone(), wanted)?
            }
        };
        Ok(download.timed(self.watch.clone()))
    }

    fn read_small(&self, ranges: Vec<Range<u64>>) -> Download {
        let Self { client, place, found, .. } = self.clone();
        let damages = Damages::default();
        let (noted, length) = (damages.clone(), ranges.iter().map(|r| r.end - r.start).sum());
        let content = Box::pin(async move {
            let bytes = SmallRead::new(&client, &place, &found).noting(noted).run().await?;
            Counters::add(&client.counters.bytes_read, length);
            Ok(bytes)
        });
        Download::of_small(self.found.clone(), ranges, damages, content)
    }
}

/// Starts reading ranges of a version that was located.
pub(crate) fn open(
    client: &Arc<Inner>,
    place: Place,
    object: Object,
    volumes: Vec<VolumeRef>,
    ranges: Vec<Range<u64>>,
) -> Result<Download, Error> {
    let (name, size) = (&object.entry.name, object.entry.size);
    let stored: u64 = object.extents().iter().map(model::Extent::length).sum();
    let parts = Parts::of(&place, &object.entry);
    if parts.is_none() && stored != size {
        return Err(Error::corrupt(format!(
            "{name} has {size} bytes, but its chunk tables have {stored}"
        )));
    }
    let damages = Damages::default();
    let version = Arc::new(OfMetadata::new(place, &object));
    let context = ReadContext {
        servers: client.servers.clone(),
        memory: client.memory.clone(),
        counters: client.counters.clone(),
        contents: version.clone(),
        damages: damages.clone(),
    };
    let whole = matches!(ranges.as_slice(), [one] if *one == (0..size));
    let sections = match parts {
        Some(parts) => {
            Paged { version, object: object.clone(), parts, whole }.sections(ranges.clone())
        }
        None => Section::only(version, Whereabouts::new(object.clone(), volumes), &ranges, whole),
    };
    let (parts, task) = reader::start(context, sections);
    Ok(Download::new(object, ranges, damages, parts, task))
}

/// A version, as the metadata servers know it.
#[derive(Clone)]
pub(crate) struct OfMetadata {
    place: Place,
    object: ObjectName,
    version: Version,
}

impl OfMetadata {
    pub(crate) fn new(place: Place, object: &Object) -> Self {
        Self { place, object: object.entry.name.clone(), version: object.entry.version }
    }

    pub(crate) fn find(&self, want: Want) -> BoxFuture<'static, Result<Found, Error>> {
        let Self { place, object, version } = self.clone();
        Box::pin(async move { find(&place, &object, Which::Number(version), want).await })
    }
}

impl Contents for OfMetadata {
    fn locate(&self) -> BoxFuture<'static, Result<(Object, Vec<VolumeRef>), Error>> {
        let found = self.find(Want::Chunks);
        Box::pin(async move { found.await.map(|found| (found.object, found.volumes)) })
    }

    fn report(&self, damages: Vec<Damage>) -> BoxFuture<'static, Result<(), Error>> {
        let damage = |d: Damage| v1::report_damage_request::Damage {
            chunk: d.chunk.to_string(),
            volume: d.volume.0,
            reason: d.kind.to_string(),
        };
        let request = v1::ReportDamageRequest {
            account: self.place.account.to_string(),
            container: self.place.container.to_string(),
            object: self.object.to_string(),
            version: self.version.0,
            damages: damages.into_iter().map(damage).collect(),
        };
        let place = self.place.clone();
        Box::pin(async move {
            let route = place.route();
            // Told twice, it is checked twice.
            ask!(place.metadata, route, Read, MetadataClient::report_damage, request).await?;
            Ok(())
        })
    }
}
