//! Encrypts the source of an upload.

use crate::{
    Error,
    rpc::{
        container_handle::ContainerHandle,
        context::ClientContext,
        metadata::{DIRECTORY, call},
    },
    write::{
        source::{Source, WrongLength},
        source_file,
    },
};
use bytes::{BufMut, Bytes, BytesMut};
use cipher::{Encryptor, Format, SEGMENT_BYTES, StreamId, StreamKey, WrappingKey};
use futures::stream;
use model::{ErrorCause, Hash, ObjectName, UploadId};
use multimd5::{Hashers, Md5Stream};
use proto::v1::{self, data_keys_client::DataKeysClient};
use std::{
    io,
    sync::{Arc, OnceLock},
};
use tokio::io::AsyncReadExt;
use tokio_util::io::StreamReader;

/// Where the key of a new object or part comes from.
pub(crate) enum KeySource {
    /// The metadata nodes, which use this KMS key, or else the container's default, or else the account's key.
    Cluster(Option<String>),
    /// The metadata nodes, which derive it from the key of this upload for this part number.
    Upload(UploadId, u32),
    /// The library, which seals it under the caller's key.
    Caller(WrappingKey),
}

impl KeySource {
    /// Returns a key that has encrypted nothing yet.
    pub(crate) async fn generate(
        &self,
        handle: &ContainerHandle,
        object: &ObjectName,
    ) -> Result<StreamKey, Error> {
        let (kms_key, upload, part_number) = match self {
            Self::Cluster(kms_key) => (kms_key.clone(), None, 0),
            Self::Upload(id, number) => (None, Some(id.0.to_vec()), *number),
            Self::Caller(wrapping_key) => {
                let key = wrapping_key.generate(handle.metadata.random_bytes());
                return Ok(StreamKey::derive(&key, StreamId::default()));
            }
        };
        let request = v1::GenerateDataKeyRequest {
            account: handle.account.to_string(),
            container: handle.container.to_string(),
            object: object.to_string(),
            kms_key,
            upload,
            part_number,
        };
        let metadata = &handle.metadata;
        let v1::StreamKey { sealed, salt, key } =
            call!(metadata, DIRECTORY, Read, DataKeysClient::generate_data_key, request).await?;
        match (sealed, salt.try_into(), key.try_into()) {
            (Some(sealed), Ok(salt), Ok(key)) => Ok(StreamKey { sealed: sealed.into(), salt, key }),
            _ => Err(Error::internal("a metadata node returned a malformed key")),
        }
    }
}

/// Whether a write was rejected as plaintext. A writer learns of default encryption only in this way, so that other
/// writes need no further call.
pub(crate) fn needs_encryption(error: &Error) -> bool {
    error.is(ErrorCause::NeedsEncryption)
}

/// Returns a key with which to repeat a write that [`needs_encryption`].
pub(crate) async fn default_key(
    handle: &ContainerHandle,
    object: &ObjectName,
) -> Result<StreamKey, Error> {
    KeySource::Cluster(None).generate(handle, object).await
}

/// The size and the digests of an upload's plaintext.
#[derive(Clone, Copy)]
pub(crate) struct Plaintext {
    pub(crate) size: u64,
    pub(crate) md5: [u8; 16],
    /// The BLAKE3, if it was requested.
    pub(crate) hash: Option<Hash>,
}

/// Receives the [`Plaintext`] when an encrypted source ends.
#[derive(Clone, Default)]
pub(crate) struct PlaintextSlot(Arc<OnceLock<Plaintext>>);

impl PlaintextSlot {
    pub(crate) fn get(&self) -> Result<Plaintext, Error> {
        self.0
            .get()
            .copied()
            .ok_or_else(|| Error::internal("an encrypted source was not read to its end"))
    }
}

/// Returns a source of the ciphertext. It checks the plaintext's length and file by itself.
pub(crate) fn encrypt(
    client: &ClientContext,
    source: Source,
    key: StreamKey,
    with_hash: bool,
) -> (Source, PlaintextSlot) {
    let stored_size = source.size.map(|size| Format::of(&key.sealed).stored_size(size));
    let is_short = source.size.is_some_and(|size| size <= SEGMENT_BYTES as u64);
    let hashers = if is_short { Hashers::inline() } else { client.hashers() };
    let slot = PlaintextSlot::default();
    let reader = Box::new(SegmentReader {
        encryptor: Encryptor::new(key),
        buffer: BytesMut::new(),
        size: 0,
        md5: Some(source.sha256.start(&hashers)),
        hasher: (with_hash || source.file_check.is_some()).then(blake3::Hasher::new),
        slot: slot.clone(),
        source,
    });
    let segments = stream::try_unfold(reader, |mut reader| async move {
        io::Result::Ok(reader.next().await?.map(|segment| (segment, reader)))
    });
    let mut source = Source::reader(StreamReader::new(segments));
    source.size = stored_size;
    (source, slot)
}

struct SegmentReader {
    source: Source,
    encryptor: Encryptor,
    buffer: BytesMut,
    /// The bytes read so far.
    size: u64,
    /// `None` after the last segment.
    md5: Option<Md5Stream>,
    hasher: Option<blake3::Hasher>,
    slot: PlaintextSlot,
}

impl SegmentReader {
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        let Some(mut md5) = self.md5.take() else { return Ok(None) };
        let is_last = self.fill().await?;
        let clear = self.buffer.split_to(self.buffer.len().min(SEGMENT_BYTES)).freeze();
        md5.update(clear.clone()).await;
        if let Some(hasher) = &mut self.hasher {
            hasher.update(&clear);
        }
        if is_last {
            let hash = self.hasher.as_ref().map(|hasher| Hash(hasher.finalize().into()));
            if let Some((file, hash)) = self.source.file_check.take().zip(hash) {
                file.verify(hash).await?;
            }
            let md5 = self.source.sha256.finish(md5).await;
            self.slot.0.set(Plaintext { size: self.size, md5, hash }).ok();
        } else {
            self.md5 = Some(md5);
        }
        Ok((!clear.is_empty()).then(|| self.encryptor.encrypt(&clear, is_last).into()))
    }

    /// Reads one byte beyond the next segment. Returns whether the source ended before that.
    async fn fill(&mut self) -> io::Result<bool> {
        while self.buffer.len() <= SEGMENT_BYTES {
            let remaining = self.source.size.map_or(u64::MAX, |expected| expected - self.size);
            let wanted = remaining.min((SEGMENT_BYTES - self.buffer.len()) as u64) as usize + 1;
            self.buffer.reserve(wanted);
            let read = self.source.reader.read_buf(&mut (&mut self.buffer).limit(wanted)).await?;
            self.size += read as u64;
            let (actual, is_at_end) = (self.size, read == 0);
            let expected = self.source.size.unwrap_or(actual);
            if is_at_end && actual < expected && self.source.file_check.is_some() {
                return Err(source_file::modified_error());
            }
            if actual > expected || (is_at_end && actual < expected) {
                return Err(io::Error::other(WrongLength { expected, actual }));
            }
            if is_at_end {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
