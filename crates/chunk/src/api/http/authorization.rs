//! Authorization of chunk requests.

use super::{
    ChunkHttpError,
    response::header_text,
    target::{ChunkTarget, destination},
};
use crate::jobs::heartbeat::DirectoryApi;
use http::{HeaderMap, HeaderName, request::Parts};
use model::{BlobId, Error, ErrorKind, Subject, VolumeId};
use parking_lot::Mutex;
use std::sync::Arc;
use transport::{
    ANY_VOLUME, CAPABILITY, Caller, Capability, CapabilityKey, DESTINATION_CAPABILITY, Verbs,
};

/// The metadata nodes of a server, from the start of its heartbeats.
pub(crate) type SharedDirectory = Arc<Mutex<Option<Arc<dyn DirectoryApi>>>>;

/// Admits daemons, and other callers within their capabilities.
#[derive(Clone)]
pub(super) struct CapabilityChecker {
    key: CapabilityKey,
    now: Arc<dyn Fn() -> u64 + Send + Sync>,
    directory: SharedDirectory,
}

impl CapabilityChecker {
    pub(super) fn new(
        key: CapabilityKey,
        now: Arc<dyn Fn() -> u64 + Send + Sync>,
        directory: SharedDirectory,
    ) -> Self {
        Self { key, now, directory }
    }

    pub(super) async fn check(
        &self,
        parts: &Parts,
        target: &ChunkTarget,
    ) -> Result<(), ChunkHttpError> {
        let verb = match parts.method.as_str() {
            "PUT" => Verbs::PUT,
            "GET" | "HEAD" | "COPY" => Verbs::GET,
            "DELETE" => Verbs::DELETE,
            _ => return Err(ChunkHttpError::method_not_allowed()),
        };
        if parts.extensions.get() == Some(&Caller::Daemon) {
            return Ok(());
        }
        let (headers, volume) = (&parts.headers, target.volume);
        self.check_one(headers, &CAPABILITY, &target.chunk.blob, volume, verb)?;
        if parts.method.as_str() == "COPY" {
            let blob = destination(headers)?.blob;
            self.check_one(headers, &DESTINATION_CAPABILITY, &blob, volume, Verbs::COPY)?;
        }
        // The capability was issued before the commit, so only the metadata knows whether a version needs the chunk.
        if verb == Verbs::DELETE {
            let directory = self.directory.lock().clone();
            let unknown =
                || Error::unavailable("the server has not reached the metadata nodes yet");
            directory.ok_or_else(unknown)?.release_chunk(volume, target.chunk).await?;
        }
        Ok(())
    }

    fn check_one(
        &self,
        headers: &HeaderMap,
        name: &HeaderName,
        blob: &BlobId,
        volume: VolumeId,
        verb: Verbs,
    ) -> Result<(), ChunkHttpError> {
        let reject = |kind, why: String| Err(Error::new(kind, Subject::Chunk, why).into());
        let Some(presented) = header_text(headers, name)? else {
            let why = format!(
                "the header {name} is missing: get a capability from the partition's leader"
            );
            return reject(ErrorKind::Unauthenticated, why);
        };
        let now = (self.now)() / 1000;
        // The issuer of a capability to copy or delete may not know the volume, so it can be valid on any volume.
        let any_volume_suffices = verb == Verbs::COPY || verb == Verbs::DELETE;
        let allows = |presented| {
            self.key.allows(&presented, blob, volume, verb, now)
                || (any_volume_suffices && self.key.allows(&presented, blob, ANY_VOLUME, verb, now))
        };
        match Capability::parse(presented).is_some_and(allows) {
            true => Ok(()),
            false => reject(
                ErrorKind::Denied,
                format!(
                    "the capability in the header {name} has expired, or does not allow this \
                 request"
                ),
            ),
        }
    }
}
