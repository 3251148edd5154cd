//! Deleting a static large object with its segments.

use crate::{
    objects::{
        address::{FullObjectName, VersionAddress},
        attributes::entry,
        cluster_access::ClusterAccess,
        large::{
            segments::MAX_NESTING,
            slo::{MAX_SEGMENTS, MAX_STORED_BYTES, SloEntry, SloSummary, read_entries},
        },
        reader::{ResolveOptions, ResolvedObject, ResolvingReader},
        shared::reservation::{PARSE_FACTOR, deletion_bytes},
    },
    swift::{
        bulk::{delete::BulkDeleter, report},
        call::SwiftCall,
        error::{SwiftError, SwiftResult},
    },
};
use client::Which;
use futures::{FutureExt, future::BoxFuture};
use http::StatusCode;

/// A manifest that is to be deleted.
struct ManifestDeletion {
    full_name: FullObjectName,
    which: Which,
    /// The nesting depth.
    depth: u8,
    resolved: Result<ResolvedObject, SwiftError>,
}

/// Handles `DELETE ?multipart-manifest=delete`: deletes the segments, then the manifest or its given version.
pub async fn delete(call: SwiftCall, access: ClusterAccess, which: Which) -> SwiftResult {
    let format = report::accepted_format(&call.headers)?;
    let manifest =
        ManifestDeletion::find(&access.reader, call.address()?.full_name(), which, 0).await;
    // The lock is checked before the response starts, because many clients read only the status and not the report.
    manifest.check_lock(call.now())?;
    if let Ok(resolved) = &manifest.resolved {
        let length = resolved.data.size.min(MAX_STORED_BYTES);
        call.reserve(length * PARSE_FACTOR + deletion_bytes(MAX_SEGMENTS as u64, length)).await?;
    }
    let work = async move {
        let mut deleter = BulkDeleter::new(&call);
        manifest.delete(&mut deleter, &access.reader, call.now()).await;
        deleter.finish().await.render(format, "delete")
    };
    Ok(report::keep_alive_response(StatusCode::OK, format, false, work).await)
}

impl ManifestDeletion {
    async fn find(
        reader: &ResolvingReader,
        full_name: FullObjectName,
        which: Which,
        depth: u8,
    ) -> Self {
        let resolved = async {
            if depth > MAX_NESTING {
                return Err(SwiftError::bad_request("Manifests are nested too deeply"));
            }
            let options = ResolveOptions { follow_manifests: false, ..ResolveOptions::default() };
            let resolved =
                reader.resolve(VersionAddress { which, ..full_name.address() }, options).await?;
            SloSummary::of(&resolved.object)
                .ok_or_else(|| SwiftError::bad_request("Not an SLO manifest"))?;
            Ok(resolved)
        };
        let resolved = resolved.await;
        Self { full_name, which, depth, resolved }
    }

    /// Rejects a locked manifest up front. The metadata nodes would reject it only after its segments were deleted.
    fn check_lock(&self, now: u64) -> Result<(), SwiftError> {
        if self
            .resolved
            .as_ref()
            .is_ok_and(|resolved| entry::is_locked(&resolved.object.entry, now))
        {
            let text = "The manifest is protected by a retention or a legal hold. Neither it nor its \
             segments were deleted.";
            return Err(SwiftError::with_message(StatusCode::FORBIDDEN, text));
        }
        Ok(())
    }

    async fn entries(&self, now: u64) -> Result<Vec<SloEntry>, SwiftError> {
        self.check_lock(now)?;
        let resolved = self.resolved.as_ref().map_err(SwiftError::clone)?;
        Ok(read_entries(&resolved.data).await?)
    }

    /// Boxed: a segment can be a manifest itself.
    fn delete<'a>(
        self,
        deleter: &'a mut BulkDeleter<'_>,
        reader: &'a ResolvingReader,
        now: u64,
    ) -> BoxFuture<'a, ()> {
        async move {
            let path = format!("/{}/{}", self.full_name.container, self.full_name.object);
            match self.entries(now).await {
                Ok(entries) => {
                    for entry in entries {
                        let SloEntry::Object(entry) = entry else { continue };
                        match entry.path(&self.full_name) {
                            Ok(full_name) if entry.sub_slo => {
                                let inner =
                                    Self::find(reader, full_name, Which::Current, self.depth + 1)
                                        .await;
                                inner.delete(deleter, reader, now).await;
                            }
                            Ok(full_name) => {
                                deleter.queue_object(&entry.name, full_name, Which::Current).await
                            }
                            Err(error) => deleter.record_failure(&entry.name, &error.into()),
                        }
                    }
                    deleter.queue_object(&path, self.full_name, self.which).await;
                }
                Err(failure) if failure.status == StatusCode::NOT_FOUND => deleter.not_found += 1,
                Err(failure) if failure.status == StatusCode::BAD_REQUEST => {
                    deleter.record_failure_reason(&path, &failure.text());
                }
                Err(failure) => deleter.record_failure(&path, &failure),
            }
        }
        .boxed()
    }
}
