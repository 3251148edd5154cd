//! Reading an object: locate, then stream.

use crate::{
    ByteRange, Damages, Download, Error,
    builder::{awaitable, names_revision},
    counters::Counters,
    read::{
        locate::{LocateMode, LocatedRevision, locate_revision},
        open::start_download,
        parts::{LocatedParts, PartPager, PartQuery},
        small_reader::SmallRead,
        version::error_for_caller,
    },
    rpc::{container_handle::ContainerHandle, context::ClientContext},
    timings::{StageTimer, Timings},
};
use boxed::boxed;
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use model::{Object, ObjectName, Part, Subject, Which};
use std::{ops::Range, sync::Arc};

/// Returns an object's metadata and a stream of its data when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct GetObject {
    pub(crate) client: Arc<ClientContext>,
    pub(crate) handle: ContainerHandle,
    pub(crate) object: ObjectName,
    pub(crate) which: Which,
    pub(crate) ranges: Vec<ByteRange>,
    pub(crate) timings: Option<Timings>,
    pub(crate) cipher_text: bool,
}

awaitable!(GetObject => Download);
names_revision!(GetObject);

impl GetObject {
    /// Adds a byte range. Several ranges are concatenated in the order in which they were added, and may overlap.
    /// Without ranges, the whole object is read.
    pub fn range(mut self, range: impl Into<ByteRange>) -> Self {
        self.ranges.push(range.into());
        self
    }

    /// Adds ranges.
    pub fn ranges<R: Into<ByteRange>>(mut self, ranges: impl IntoIterator<Item = R>) -> Self {
        self.ranges.extend(ranges.into_iter().map(Into::into));
        self
    }

    /// Returns an encrypted object's ciphertext, for callers that handle [`Object::encryption`]. Without this
    /// option, reading an encrypted object fails with [`Error::Invalid`].
    pub fn cipher_text(mut self) -> Self {
        self.cipher_text = true;
        self
    }

    /// Records the duration of each stage. The last stage finishes with the stream.
    pub fn timings(mut self, timings: &Timings) -> Self {
        self.timings = Some(timings.clone());
        self
    }

    /// Locates the object without reading it, for callers that need its metadata, such as the size, to choose
    /// ranges. Ranges that were already added are ignored.
    ///
    /// # Errors
    /// The same as when awaiting the builder.
    #[boxed]
    pub async fn open(mut self) -> Result<OpenObject, Error> {
        let timer = StageTimer::start(self.timings.take());
        let located = Arc::new(
            locate_revision(&self.handle, &self.object, self.which, LocateMode::Data).await?,
        );
        let object = &located.object;
        if object.entry.marker {
            return Err(Error::from(model::Error::not_found(
                Subject::Object,
                format!("version {} of {} is a delete marker", object.entry.version, self.object),
            )));
        }
        timer.record_since_start(|s| &mut s.resolve);
        let Self { client, handle, which, cipher_text, .. } = self;
        Ok(OpenObject { client, handle, which, located, timer, cipher_text, checks_hash: true })
    }

    async fn run(mut self) -> Result<Download, Error> {
        let ranges = std::mem::take(&mut self.ranges);
        self.open().await?.read(ranges)
    }
}

/// A located version: its metadata, and its data on demand.
#[derive(Clone)]
pub struct OpenObject {
    client: Arc<ClientContext>,
    handle: ContainerHandle,
    which: Which,
    located: Arc<LocatedRevision>,
    timer: StageTimer,
    cipher_text: bool,
    checks_hash: bool,
}

impl OpenObject {
    /// The object, with its properties. Small and multipart objects have no extents here; use
    /// [`Client::place_of_object`](crate::Client::place_of_object) for their chunks.
    pub fn object(&self) -> &Object {
        &self.located.object
    }

    /// Streams the parts that overlap a byte range, each with its offset in the object. Only multipart objects have
    /// parts.
    pub fn parts(&self, range: Range<u64>) -> BoxStream<'static, Result<(u64, Part), Error>> {
        let entry = &self.object().entry;
        let Some(parts) = PartPager::of(&self.handle, entry) else {
            return stream::empty().boxed();
        };
        let parts_with_offsets = |page: LocatedParts| {
            stream::iter(page.parts).map(|located| Ok((located.offset, located.part)))
        };
        let pages = parts.without_chunk_maps().pages(range.start..range.end.min(entry.size));
        pages.map_ok(parts_with_offsets).try_flatten().boxed()
    }

    /// Returns the nth part and its offset in the object. `n` counts from 1, regardless of the part numbers that the
    /// uploader chose.
    ///
    /// # Errors
    /// [`Error::NoSuchObject`] if the version was removed and the grace period for its deletion has passed;
    /// [`Error::Unavailable`] instead if another version has taken its place.
    #[boxed]
    pub async fn part(&self, n: u32) -> Result<Option<(u64, Part)>, Error> {
        let n = u64::from(n);
        let parts = PartPager::of(&self.handle, &self.object().entry);
        let Some(parts) = parts.filter(|parts| (1..=parts.count).contains(&n)) else {
            return Ok(None);
        };
        let name = &self.object().entry.name;
        let page = match parts.without_chunk_maps().page(&PartQuery::Ordinals(n - 1..n)).await {
            Ok(page) => page,
            Err(error) => return Err(error_for_caller(&self.handle, name, self.which, error).await),
        };
        Ok(page.parts.into_iter().next().map(|located| (located.offset, located.part)))
    }

    /// Verifies a whole object as a range is verified: by the checksums of its blocks, without its BLAKE3. Small
    /// objects are always verified by their BLAKE3.
    #[must_use]
    pub fn without_hash_check(self) -> Self {
        Self { checks_hash: false, ..self }
    }

    /// Starts reading the ranges in order. Without ranges, reads the whole object.
    ///
    /// # Errors
    /// The errors of [`ByteRange::resolve`]; [`Error::Corrupt`] if the metadata is inconsistent.
    pub fn read(
        &self,
        ranges: impl IntoIterator<Item = impl Into<ByteRange>>,
    ) -> Result<Download, Error> {
        if self.object().encryption.is_some() && !self.cipher_text {
            let name = &self.object().entry.name;
            return Err(Error::invalid(format!("{name} is encrypted: read it through a gateway")));
        }
        let size = self.object().entry.size;
        let mut resolved = Vec::new();
        for range in ranges {
            resolved.push(range.into().resolve(size)?);
        }
        if resolved.is_empty() {
            resolved.push(0..size);
        }
        let LocatedRevision { object, volumes, small } = &*self.located;
        let download = match small {
            Some(_) => self.read_small(resolved),
            None => start_download(
                &self.client,
                self.handle.clone(),
                self.which,
                object.clone(),
                volumes.clone(),
                resolved,
                self.checks_hash,
            )?,
        };
        Ok(download.with_timer(self.timer.clone()))
    }

    fn read_small(&self, ranges: Vec<Range<u64>>) -> Download {
        let Self { client, handle, which, located, .. } = self.clone();
        let damages = Damages::default();
        let (read_damages, length) =
            (damages.clone(), ranges.iter().map(|r| r.end - r.start).sum());
        let data = Box::pin(async move {
            let read = SmallRead::new(&client, &handle, &located).with_damages(read_damages);
            let name = &located.object.entry.name;
            let bytes = match read.run().await {
                Ok(bytes) => bytes,
                Err(error) => return Err(error_for_caller(&handle, name, which, error).await),
            };
            Counters::add(&client.counters.bytes_read, length);
            Ok(bytes)
        });
        Download::from_small(self.located.clone(), ranges, damages, data)
    }
}
