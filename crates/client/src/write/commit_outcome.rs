//! Commits a write, or determines that it was not committed.
//!
//! A write's chunks are deleted only if no request that could reference them was sent, or if an abort
//! succeeded. An abort permanently prevents a blob from being committed.

use crate::{
    Error,
    rpc::{
        container_handle::ContainerHandle,
        metadata::{MetadataRpc, call},
    },
    write::orphans::OrphanGuard,
};
use model::{BlobId, ErrorKind};
use proto::v1::{self, metadata_client::MetadataClient};
use std::{future::Future, sync::Arc};

/// Sends the command that references the chunks of `blobs`, and determines its outcome. `send` must send the
/// same request with the same ID each time.
pub(crate) async fn commit_or_abort<T, Fut>(
    handle: &ContainerHandle,
    blobs: &[BlobId],
    orphans: &OrphanGuard,
    send: impl Fn(Arc<MetadataRpc>) -> Fut,
) -> Result<T, Error>
where
    Fut: Future<Output = Result<T, Error>>,
{
    commit_or_abort_attempt(handle, blobs, orphans, send, |_| true, false).await
}

/// Like [`commit_or_abort`], for a write that shares its request IDs with other attempts. `is_own` checks whether a response
/// concerns this attempt's blobs; `is_retry` is true if an earlier attempt exists.
pub(crate) async fn commit_or_abort_attempt<T, Fut>(
    handle: &ContainerHandle,
    blobs: &[BlobId],
    orphans: &OrphanGuard,
    send: impl Fn(Arc<MetadataRpc>) -> Fut,
    is_own: impl Fn(&T) -> bool,
    is_retry: bool,
) -> Result<T, Error>
where
    Fut: Future<Output = Result<T, Error>>,
{
    let metadata = &handle.metadata;
    if metadata.is_past_deadline() {
        return Err(Error::DeadlineReached { stage: "writing" });
    }
    // From here on the chunks may be part of a version.
    let chunks = orphans.disarm();
    let error = match send(metadata.clone()).await {
        Ok(response) => {
            if !is_own(&response) && abort(handle, blobs).await.is_ok() {
                orphans.rearm(chunks);
            } else {
                orphans.rearm_unreferenced();
            }
            return Ok(response);
        }
        Err(error) => error,
    };
    if blobs.is_empty() {
        // There is nothing to abort, so an unknown outcome stays unknown.
        return Err(error);
    }
    let outcome_unknown = error.kind() == ErrorKind::Indeterminate;
    match abort(handle, blobs).await {
        Ok(()) => {
            orphans.rearm(chunks);
            Err(if outcome_unknown && is_retry {
                // The abort does not cover earlier attempts, and the lost response may have reported their success.
                error
            } else if metadata.is_past_deadline()
                && (outcome_unknown || error.kind() == ErrorKind::Unavailable)
            {
                Error::DeadlineReached { stage: "the commit" }
            } else if outcome_unknown {
                error.restated(ErrorKind::Unavailable, "the write was aborted; ")
            } else {
                error
            })
        }
        // The abort failed because the write was committed after all. Resending the request returns the lost response,
        // if the partition still caches it. If `error` is a rejection, it came from a retry that followed the
        // successful attempt.
        Err(Error::Conflict(_) | Error::AlreadyExists(_)) => {
            let resend = send(metadata.without_deadline()).await;
            resend.map_err(|resend_error| {
                let context = "the write was committed, but the response was lost: ";
                resend_error.restated(ErrorKind::Indeterminate, context)
            })
        }
        // The abort failed too, so return the original error: a rejection is final, and an unknown outcome stays
        // unknown. Garbage collection removes the chunks if no version references them.
        Err(_) => Err(error),
    }
}

/// Prevents blobs from being committed. They commit atomically, so the outcome for the first applies to all.
///
/// The abort has its own timeout, because the write's deadline may be the reason why the commit failed.
pub(crate) async fn abort(handle: &ContainerHandle, blobs: &[BlobId]) -> Result<(), Error> {
    let metadata = handle.metadata.without_deadline();
    for blob in blobs {
        let request = v1::AbortRequest {
            request_id: metadata.request_id(),
            account: handle.account.to_string(),
            container: handle.container.to_string(),
            blob: blob.0.to_vec(),
        };
        call!(metadata, handle.route(), Write, MetadataClient::abort, request).await?;
    }
    Ok(())
}
