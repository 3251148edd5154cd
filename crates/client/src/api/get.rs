//! Reading an object: locate, then stream.

mod decrypt;
mod linkable;
mod reader;

pub use reader::ObjectReader;

use crate::{
    ByteRange, Download, Error,
    builder::{awaitable, names_revision},
    counters::Counters,
    read::{
        damage::Damages,
        locate::{LocateMode, LocatedRevision, locate_with_hint, read_hint},
        open::start_download,
        parts::{PartPager, PartQuery},
        reader::replaced_error,
        small_reader::SmallRead,
        version::error_for_caller,
    },
    rpc::{container_handle::ContainerHandle, context::ClientContext},
    timings::{StageTimer, Timings},
};
use boxed::boxed;
use cipher::DataKey;
use decrypt::Decryption;
use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use model::{Object, ObjectName, Part, Subject, Which};
use std::{ops::Range, sync::Arc};

/// How often a read starts over because the version was replaced before its key arrived.
const MAX_KEY_ATTEMPTS: usize = 8;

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
    /// Adds a [byte range](ByteRange), such as `0..100`. Several ranges are concatenated in the order in which they were
    /// added, and may overlap. Without ranges, the whole object is read.
    pub fn range(mut self, range: impl Into<ByteRange>) -> Self {
        self.ranges.push(range.into());
        self
    }

    /// Adds ranges.
    pub fn ranges<R: Into<ByteRange>>(mut self, ranges: impl IntoIterator<Item = R>) -> Self {
        self.ranges.extend(ranges.into_iter().map(Into::into));
        self
    }

    /// Returns an encrypted object's ciphertext, for callers that handle [`Object::encryption`]. Sizes and
    /// ranges then refer to the stored bytes. Without this option, the library decrypts the object.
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
    /// ranges, or that want a [seekable reader](OpenObject::reader).
    ///
    /// Ranges that were already added do not limit the reads; `cairn top` counts them as the download.
    ///
    /// # Errors
    /// The same as when awaiting the builder, except that an unavailable data key fails only the reads.
    #[boxed]
    pub async fn open(mut self) -> Result<OpenObject, Error> {
        let timer = StageTimer::start(self.timings.take());
        let mut opened = self.locate(timer).await?;
        // A gateway, which sets a protocol's rules, opens the key by itself.
        if opened.decryption.is_some() && self.handle.rules.is_none() {
            let attached = Box::pin(self.attach_key(&mut opened)).await;
            if let (Err(Error::Denied(denial)), Some(decryption)) = (attached, &opened.decryption) {
                *decryption.denial.lock() = Some(denial);
            }
        }
        Ok(opened)
    }

    async fn run(mut self) -> Result<Download, Error> {
        let timer = StageTimer::start(self.timings.take());
        let mut opened = self.locate(timer).await?;
        if opened.decryption.is_some() {
            Box::pin(self.attach_key(&mut opened)).await?;
        }
        opened.read(self.ranges)
    }

    async fn locate(&self, timer: StageTimer) -> Result<OpenObject, Error> {
        let hint = read_hint(&self.ranges);
        let located = Arc::new(
            locate_with_hint(&self.handle, &self.object, self.which, LocateMode::Data, hint)
                .await?,
        );
        let object = &located.object;
        if object.entry.marker {
            return Err(Error::from(model::Error::not_found(
                Subject::Object,
                format!("version {} of {} is a delete marker", object.entry.version, self.object),
            )));
        }
        timer.record_since_start(|s| &mut s.resolve);
        let (client, handle, which) = (self.client.clone(), self.handle.clone(), self.which);
        let decryption = Decryption::of(&located).filter(|_| !self.cipher_text);
        Ok(OpenObject {
            client,
            handle,
            which,
            located,
            timer,
            decryption,
            checks_hash: true,
            uses_short_reads: true,
        })
    }

    /// Fetches the data key. If the version was replaced since it was located, `opened` becomes its successor.
    async fn attach_key(&self, opened: &mut OpenObject) -> Result<(), Error> {
        for _ in 0..MAX_KEY_ATTEMPTS {
            let Some(decryption) = &opened.decryption else { return Ok(()) };
            decryption.check_key()?;
            if opened.data_key(decryption).await?.is_some() {
                return Ok(());
            }
            *opened = self.locate(opened.timer.clone()).await?;
        }
        Err(replaced_error())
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
    /// Set if the version is encrypted, and the caller reads its plaintext.
    decryption: Option<Decryption>,
    checks_hash: bool,
    uses_short_reads: bool,
}

impl OpenObject {
    /// The object, with its properties. Small and multipart objects have no extents here; use
    /// [`Client::place_of_object`](crate::Client::place_of_object) for their chunks.
    pub fn object(&self) -> &Object {
        self.decryption.as_ref().map_or(&self.located.object, |decryption| &*decryption.object)
    }

    /// Decrypts with a key that the caller has opened. By default, the key comes from the metadata nodes.
    #[must_use]
    pub fn with_key(mut self, key: DataKey) -> Self {
        if let Some(decryption) = &mut self.decryption {
            decryption.key = Arc::new(key.into());
        }
        self
    }

    /// Streams the parts that overlap a byte range, each with its offset in the object. Only multipart objects have
    /// parts.
    pub fn parts(&self, range: Range<u64>) -> BoxStream<'static, Result<(u64, Part), Error>> {
        let entry = &self.object().entry;
        let Some(parts) = PartPager::of(&self.handle, entry) else {
            return stream::empty().boxed();
        };
        let (opened, range) = (self.clone(), range.start..range.end.min(entry.size));
        self.locate_parts(parts, range).map(move |located| opened.visible_part(located?)).boxed()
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
        page.parts.into_iter().next().map(|located| self.visible_part(located)).transpose()
    }

    /// Verifies a whole object as a range is verified: by the checksums of its blocks, without its BLAKE3. Small
    /// objects are always verified by their BLAKE3.
    #[must_use]
    pub fn without_hash_check(self) -> Self {
        Self { checks_hash: false, ..self }
    }

    /// Reads only files that are on the disks now, as a proof must. Otherwise a chunk server may serve a small object from
    /// a file that it opened seconds ago, and that is lost since.
    #[doc(hidden)]
    #[must_use]
    pub fn without_short_reads(self) -> Self {
        Self { uses_short_reads: false, ..self }
    }

    /// Starts reading the ranges in order. Without ranges, reads the whole object.
    ///
    /// # Errors
    /// The errors of [`ByteRange::resolve`]; [`Error::Corrupt`] if the metadata is inconsistent;
    /// [`Error::Invalid`] if the object needs a customer's key.
    pub fn read(
        &self,
        ranges: impl IntoIterator<Item = impl Into<ByteRange>>,
    ) -> Result<Download, Error> {
        let size = self.object().entry.size;
        let mut resolved = Vec::new();
        for range in ranges {
            resolved.push(range.into().resolve(size)?);
        }
        if resolved.is_empty() {
            resolved.push(0..size);
        }
        let download = match &self.decryption {
            Some(decryption) => self.read_plaintext(decryption, resolved)?,
            None => self.read_stored(resolved, Damages::default())?,
        };
        Ok(download.with_timer(self.timer.clone()))
    }

    fn read_stored(&self, ranges: Vec<Range<u64>>, damages: Damages) -> Result<Download, Error> {
        let LocatedRevision { object, volumes, small, .. } = &*self.located;
        if small.is_some() {
            return Ok(self.read_small(ranges, damages));
        }
        let (handle, version) = (self.handle.clone(), (object.clone(), volumes.clone()));
        start_download(&self.client, handle, self.which, version, ranges, self.checks_hash, damages)
    }

    fn read_small(&self, ranges: Vec<Range<u64>>, damages: Damages) -> Download {
        let Self { client, handle, which, located, uses_short_reads, .. } = self.clone();
        let (read_damages, length) =
            (damages.clone(), ranges.iter().map(|r| r.end - r.start).sum());
        let data = Box::pin(async move {
            let read = SmallRead::new(&client, &handle, &located)
                .with_damages(read_damages)
                .with_short_reads(uses_short_reads);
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
