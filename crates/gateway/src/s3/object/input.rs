//! The data of a new object or part: from the request's body, or from the source of a copy.

use crate::{
    objects::{readable_data::ReadableData, write::data_stream::VerifyFn},
    s3::{
        body::{BodyChecksums, IncomingData},
        error::Result,
    },
};
use bytes::Bytes;
use client::{ChecksumAlgorithm, Source};
use futures::TryStreamExt;
use parking_lot::Mutex;
use s3::checksum::ChecksumHasher;
use std::{
    io, mem,
    ops::Range,
    sync::{Arc, OnceLock},
};

/// Maximum number of bytes that one request stores.
pub const MAX_BYTES: u64 = 5 << 30;

/// Data that is about to be stored.
pub struct UploadInput {
    /// The data.
    pub source: Source,
    /// The length, if known.
    pub length: Option<u64>,
    /// The verification after the last byte.
    pub verify: VerifyFn,
    /// The checksums, once verification has passed.
    pub checksums: Arc<OnceLock<BodyChecksums>>,
}

impl UploadInput {
    /// The body of a request.
    pub fn of_body(IncomingData { length, frames, check }: IncomingData) -> Self {
        let source = Source::stream(frames).with_sha256(check.sha256_slot());
        Self::new(source, length, move |md5| check.finish(md5))
    }

    /// A range of an existing object's data, with a new checksum.
    pub fn of_range(
        data: &ReadableData,
        range: Range<u64>,
        algorithm: ChecksumAlgorithm,
    ) -> Result<Self> {
        let length = range.end - range.start;
        let hasher = Arc::new(Mutex::new(ChecksumHasher::new(algorithm)));
        let shared = hasher.clone();
        let source = match &data.source {
            Some(data_source) if length > 0 => Source::stream(
                data_source.read(range)?.inspect_ok(move |bytes| shared.lock().update(bytes)),
            ),
            _ => Source::from(Bytes::new()),
        };
        Ok(Self::new(source, Some(length), move |_| {
            let checksum =
                mem::replace(&mut *hasher.lock(), ChecksumHasher::new(algorithm)).finish();
            Ok(BodyChecksums { stored: checksum, declared: None })
        }))
    }

    fn new(
        source: Source,
        length: Option<u64>,
        finish: impl FnOnce([u8; 16]) -> s3::Result<BodyChecksums> + Send + 'static,
    ) -> Self {
        let checksums = Arc::new(OnceLock::<BodyChecksums>::new());
        let shared = checksums.clone();
        let verify = Box::new(move |md5| match finish(md5) {
            Ok(checksums) => Ok(Some(shared.get_or_init(|| checksums).stored.clone())),
            Err(error) => Err(client::Error::Source(io::Error::other(error))),
        });
        Self { source, length, verify, checksums }
    }
}
