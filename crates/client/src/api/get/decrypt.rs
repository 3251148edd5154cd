//! Reads the plaintext of an encrypted version.

use super::OpenObject;
use crate::{
    Download, Error,
    read::{
        damage::Damages,
        locate::{LocatedRevision, base_request},
        parts::{PartLocation, PartPager, PartQuery},
        reader::replaced_error,
        version::error_for_caller,
    },
    rpc::metadata::{DIRECTORY, call},
};
use bytes::Bytes;
use cipher::{DataKey, Decryptor, Format, StreamId, StreamRange};
use futures::{Stream, StreamExt, TryFutureExt, TryStreamExt, stream};
use model::{Encryption, KeyHolder, Object, Part, Which};
use parking_lot::Mutex;
use proto::v1::{self, data_keys_client::DataKeysClient};
use std::{ops::Range, sync::Arc};
use tokio::sync::OnceCell;

/// An encrypted version as the reader of its plaintext sees it.
#[derive(Clone)]
pub(super) struct Decryption {
    /// The version with the size of its plaintext.
    pub(super) object: Arc<Object>,
    pub(super) key: Arc<OnceCell<DataKey>>,
    /// Why `open` got no key. The first read reports this, so that the audit log has one denial.
    pub(super) denial: Arc<Mutex<Option<model::Error>>>,
    format: Format,
}

impl Decryption {
    pub(super) fn of(located: &LocatedRevision) -> Option<Self> {
        let format = Format::of(located.object.encryption.as_ref()?);
        let mut object = located.object.clone();
        object.entry.size = located.clear_size();
        Some(Self { object: Arc::new(object), key: Arc::default(), denial: Arc::default(), format })
    }

    /// Rejects a read that certainly lacks the right key.
    pub(super) fn check_key(&self) -> Result<(), Error> {
        let (name, sealed) = (&self.object.entry.name, self.object.encryption.as_ref());
        match self.key.get() {
            Some(key) if Some(key.sealed()) != sealed => {
                Err(Error::invalid(format!("the data key is not that of {name}")))
            }
            None if sealed.is_some_and(|sealed| sealed.by == KeyHolder::Customer) => {
                Err(Error::invalid(format!(
                    "{name} is encrypted with a customer's key (SSE-C): read it through S3, with that key"
                )))
            }
            _ => Ok(()),
        }
    }
}

impl OpenObject {
    /// Returns the version's key, which is fetched once. `None` if the version no longer exists.
    pub(super) async fn data_key(&self, decryption: &Decryption) -> Result<Option<DataKey>, Error> {
        if let Some(denial) = decryption.denial.lock().take()
            && !decryption.key.initialized()
        {
            return Err(Error::Denied(denial));
        }
        // Ask as the caller did first: a request by number needs another right.
        for which in [self.which, Which::Number(self.object().entry.version)] {
            if !decryption.key.initialized()
                && let Some(key) = self.fetch_key(which).await?
            {
                decryption.key.set(key.clone()).ok();
                return Ok(Some(key));
            }
        }
        Ok(decryption.key.get().cloned())
    }

    /// Returns the key of the version that `which` selects now, if that is this version's key.
    async fn fetch_key(&self, which: Which) -> Result<Option<DataKey>, Error> {
        let request = base_request(&self.handle, &self.object().entry.name, which);
        let metadata = &self.handle.metadata;
        let response = call!(metadata, DIRECTORY, Read, DataKeysClient::get_data_key, request);
        let v1::DataKey { sealed, key } = match response.await {
            Err(Error::NoSuchObject(_)) => return Ok(None),
            Err(Error::Denied(_)) if which != self.which => return Ok(None),
            response => response?,
        };
        let is_own = |sealed: &Encryption| Some(sealed) == self.object().encryption.as_ref();
        let sealed = sealed.map(Encryption::from).filter(is_own);
        Ok(sealed.zip(key.try_into().ok()).map(|(sealed, key)| DataKey::new(sealed, key)))
    }

    /// Streams the parts that overlap a range of the bytes that the caller reads.
    pub(super) fn locate_parts(
        &self,
        pager: PartPager,
        range: Range<u64>,
    ) -> impl Stream<Item = Result<PartLocation, Error>> + Send + use<> {
        let query = match self.has_overhead() {
            true => PartQuery::ClearBytes,
            false => PartQuery::Bytes,
        };
        let pages = pager.without_chunk_maps().pages_by(query, range);
        pages.map_ok(|page| stream::iter(page.parts).map(Ok)).try_flatten()
    }

    /// A part with its offset and size in the bytes that the caller reads.
    pub(super) fn visible_part(&self, located: PartLocation) -> Result<(u64, Part), Error> {
        if !self.has_overhead() {
            return Ok((located.offset, located.part));
        }
        let bytes = located.clear_bytes()?;
        Ok((bytes.start, Part { size: bytes.end - bytes.start, ..located.part }))
    }

    fn has_overhead(&self) -> bool {
        self.decryption
            .as_ref()
            .is_some_and(|decryption| decryption.format == Format::Authenticated)
    }

    pub(super) fn read_plaintext(
        &self,
        decryption: &Decryption,
        ranges: Vec<Range<u64>>,
    ) -> Result<Download, Error> {
        decryption.check_key()?;
        let damages = Damages::default();
        let start = self.clone().decrypt(decryption.clone(), ranges.clone(), damages.clone());
        Ok(Download::from_stream(
            decryption.object.clone(),
            ranges,
            damages,
            start.try_flatten_stream().boxed(),
        ))
    }

    async fn decrypt(
        mut self,
        decryption: Decryption,
        ranges: Vec<Range<u64>>,
        damages: Damages,
    ) -> Result<impl Stream<Item = Result<Bytes, Error>> + Send, Error> {
        let key = self.data_key(&decryption).await?.ok_or_else(replaced_error)?;
        let name = self.object().entry.name.clone();
        let (mut streams, mut stored_ranges) = (Vec::new(), Vec::new());
        for range in ranges {
            let overlapping = match self.streams_in(range).await {
                Ok(overlapping) => overlapping,
                Err(error) => {
                    return Err(error_for_caller(&self.handle, &name, self.which, error).await);
                }
            };
            let spans = overlapping.iter().map(|(offset, stream)| {
                let span = decryption.format.stored_range(stream.size, &stream.range);
                offset + span.start..offset + span.end
            });
            stored_ranges.extend(spans.reduce(|first, last| first.start..last.end));
            streams.extend(overlapping.into_iter().map(|(_, stream)| stream));
        }
        if stored_ranges.iter().any(|range| range.end > self.located.object.entry.size) {
            return Err(Error::corrupt(format!("{name} is too short for its encryption format")));
        }
        // The tags prove all that the hash would.
        self.checks_hash &= decryption.format == Format::Legacy;
        let mut decryptor = Decryptor::new(key, streams);
        let stored = self.read_stored(stored_ranges, damages)?;
        let segments = stored.map(Some).chain(stream::iter([None])).map(move |bytes| {
            let clear = match bytes.transpose()? {
                Some(bytes) => decryptor.push(&bytes),
                None => decryptor.finish().map(|()| Vec::new()),
            };
            let clear =
                clear.map_err(|error| Error::corrupt(format!("cannot read {name}: {error}")))?;
            Ok::<_, Error>(stream::iter(clear).map(|segment| Ok::<_, Error>(Bytes::from(segment))))
        });
        Ok(segments.try_flatten())
    }

    /// Splits a range of the plaintext by stream. Each stream comes with its offset in the stored data.
    async fn streams_in(&self, range: Range<u64>) -> Result<Vec<(u64, StreamRange)>, Error> {
        let entry = &self.object().entry;
        let Some(pager) = PartPager::of(&self.handle, entry) else {
            return Ok(vec![(0, StreamRange { id: StreamId::default(), size: entry.size, range })]);
        };
        let (mut parts, mut streams) =
            (self.locate_parts(pager, range.clone()).boxed(), Vec::new());
        while let Some(located) = parts.try_next().await? {
            let offset = located.offset;
            let (start, Part { number, salt, size, .. }) = self.visible_part(located)?;
            let id = StreamId { part: number, salt: salt.unwrap_or_default() };
            let range =
                range.start.saturating_sub(start)..range.end.saturating_sub(start).min(size);
            streams.push((offset, StreamRange { id, size, range }));
        }
        Ok(streams)
    }
}
