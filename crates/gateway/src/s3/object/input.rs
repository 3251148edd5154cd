//! The bytes of a new object or part: those of the request's body, or of the source of a copy.

use crate::{
    objects::{content::Content, inflow::Verify},
    s3::{
        body::{Incoming, Sums},
        refusal::Result,
    },
};
use bytes::Bytes;
use client::{ChecksumAlgorithm, Source};
use futures::TryStreamExt;
use parking_lot::Mutex;
use s3::checksum::Running;
use std::{
    io, mem,
    ops::Range,
    sync::{Arc, OnceLock},
};

/// Most bytes that one request stores.
pub const MOST_BYTES: u64 = 5 << 30;

/// Bytes that are about to be stored.
pub struct Intake {
    /// The bytes.
    pub source: Source,
    /// Their number, if it is known.
    pub length: Option<u64>,
    /// The check at their end.
    pub verify: Verify,
    /// Their checksums, once that check has passed.
    pub sums: Arc<OnceLock<Sums>>,
}

impl Intake {
    /// The body of a request.
    pub fn of_body(Incoming { length, frames, check }: Incoming) -> Self {
        Self::new(Source::stream(frames), length, move |md5| check.finish(md5))
    }

    /// A range of a content, with a new checksum.
    pub fn of_content(
        content: &Content,
        range: Range<u64>,
        keep: ChecksumAlgorithm,
    ) -> Result<Self> {
        let length = range.end - range.start;
        let running = Arc::new(Mutex::new(Running::new(keep)));
        let summing = running.clone();
        let source = match &content.origin {
            Some(origin) if length > 0 => {
                Source::stream(origin.read(range)?.inspect_ok(move |it| summing.lock().update(it)))
            }
            _ => Source::from(Bytes::new()),
        };
        Ok(Self::new(source, Some(length), move |_| {
            let kept = mem::replace(&mut *running.lock(), Running::new(keep)).finish();
            Ok(Sums { kept, announced: None })
        }))
    }

    fn new(
        source: Source,
        length: Option<u64>,
        finish: impl FnOnce([u8; 16]) -> s3::Result<Sums> + Send + 'static,
    ) -> Self {
        let sums = Arc::new(OnceLock::<Sums>::new());
        let told = sums.clone();
        let verify = Box::new(move |md5| match finish(md5) {
            Ok(sums) => Ok(Some(told.get_or_init(|| sums).kept.clone())),
            Err(refusal) => Err(client::Error::Source(io::Error::other(refusal))),
        });
        Self { source, length, verify, sums }
    }
}
