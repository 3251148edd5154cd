//! The metadata calls that a reader makes about the version that it reads: locate it, postpone its deletion, report
//! damage.

use crate::{
    Error,
    read::{
        damage::{Damage, DamageKind},
        locate::{LocateMode, LocatedRevision, fetch_metadata, locate_revision},
        reader::{DAMAGES_PER_REPORT, REPORT_WAIT, ReadMetadata, replaced_error},
    },
    rpc::{
        chunk_servers::{ChunkState, VolumeRef},
        container_handle::ContainerHandle,
        metadata::call,
    },
};
use futures::future::BoxFuture;
use model::{BlobId, ChunkName, Object, ObjectName, Version, VolumeId, Which};
use parking_lot::Mutex;
use proto::v1::{self, metadata_client::MetadataClient};
use std::{sync::Arc, time::Duration};

/// Maximum number of blobs that a download protects from deletion.
const MAX_KEPT_BLOBS: usize = 1024;

/// Retry delay after a failed `keep_content` call.
const KEEP_RETRY_DELAY: Duration = Duration::from_secs(20);

/// The metadata calls for one version.
#[derive(Clone)]
pub(crate) struct VersionMetadata {
    handle: ContainerHandle,
    object: ObjectName,
    version: Version,
    /// How the caller addressed the version.
    requested: Which,
    /// The version's blob IDs as last located, or the ID of its multipart upload.
    ids: Arc<Mutex<Vec<BlobId>>>,
}

fn ids_to_keep(object: &Object) -> Vec<BlobId> {
    let upload = object.entry.parts.map(|parts| BlobId(parts.upload.0));
    let blobs = object.extents().iter().map(|extent| extent.blob);
    upload.into_iter().chain(blobs).take(MAX_KEPT_BLOBS).collect()
}

impl VersionMetadata {
    pub(crate) fn new(handle: ContainerHandle, object: &Object) -> Self {
        let ids = Arc::new(Mutex::new(ids_to_keep(object)));
        let (object, version) = (object.entry.name.clone(), object.entry.version);
        Self { handle, object, version, requested: Which::Number(version), ids }
    }

    pub(crate) fn requested_as(self, requested: Which) -> Self {
        Self { requested, ..self }
    }

    pub(crate) fn locate_with(
        &self,
        mode: LocateMode,
    ) -> BoxFuture<'static, Result<LocatedRevision, Error>> {
        let Self { handle, object, version, .. } = self.clone();
        Box::pin(
            async move { locate_revision(&handle, &object, Which::Number(version), mode).await },
        )
    }
}

impl ReadMetadata for VersionMetadata {
    fn locate(&self) -> BoxFuture<'static, Result<(Object, Vec<VolumeRef>), Error>> {
        let (located, ids) = (self.locate_with(LocateMode::OwnChunks), self.ids.clone());
        Box::pin(async move {
            let LocatedRevision { object, volumes, .. } = located.await?;
            *ids.lock() = ids_to_keep(&object);
            Ok((object, volumes))
        })
    }

    fn error_for_caller(&self, error: Error) -> BoxFuture<'_, Error> {
        Box::pin(error_for_caller(&self.handle, &self.object, self.requested, error))
    }

    fn postpone_deletion(&self) -> BoxFuture<'static, Option<Duration>> {
        let request = v1::KeepContentRequest {
            account: self.handle.account.to_string(),
            container: self.handle.container.to_string(),
            ids: self.ids.lock().iter().map(|id| id.0.to_vec()).collect(),
        };
        // The client's deadline does not limit a download.
        let (metadata, handle) = (self.handle.metadata.without_deadline(), self.handle.clone());
        Box::pin(async move {
            let route = handle.route();
            let response =
                call!(metadata, route, Read, MetadataClient::keep_content, request).await;
            Some(response.map_or(KEEP_RETRY_DELAY, |response| {
                Duration::from_millis(response.renew_millis.into())
            }))
        })
    }

    fn report(&self, damages: Vec<Damage>) -> BoxFuture<'static, Result<(), Error>> {
        let to_message = |damage: Damage| v1::report_damage_request::Damage {
            chunk: damage.chunk.to_string(),
            volume: damage.volume.0,
            reason: damage.kind.to_string(),
        };
        let request = v1::ReportDamageRequest {
            account: self.handle.account.to_string(),
            container: self.handle.container.to_string(),
            object: self.object.to_string(),
            version: self.version.0,
            damages: damages.into_iter().map(to_message).collect(),
        };
        let handle = self.handle.clone();
        Box::pin(async move {
            let route = handle.route();
            // Safe to retry: a duplicate report only causes a second check.
            call!(handle.metadata, route, Read, MetadataClient::report_damage, request).await?;
            Ok(())
        })
    }
}

/// Converts the error of reading a located version. If the version was overwritten, the `requested` object still
/// exists, so the caller must retry and not conclude that the object is missing.
pub(crate) async fn error_for_caller(
    handle: &ContainerHandle,
    object: &ObjectName,
    requested: Which,
    error: Error,
) -> Error {
    if !matches!(error, Error::NoSuchObject(_)) || requested.number().is_some() {
        return error;
    }
    match Box::pin(fetch_metadata(handle, object, requested, false)).await {
        Ok(successor) if successor.entry.marker => error,
        Ok(_) => replaced_error(),
        Err(error) => error,
    }
}

/// Reports a version's missing or unreadable chunks. The caller's result does not depend on the report, so this
/// waits only briefly.
pub(crate) async fn report_states(
    handle: &ContainerHandle,
    object: &Object,
    states: Vec<(ChunkName, VolumeId, ChunkState)>,
) {
    let damage = |(chunk, volume, state): (_, _, ChunkState)| {
        let kind = match state {
            ChunkState::Missing => DamageKind::Missing,
            ChunkState::Damaged { .. } => DamageKind::Corrupt,
            ChunkState::Present { .. } | ChunkState::Unknown { .. } => return None,
        };
        Some(Damage { chunk, volume, kind, detail: String::new() })
    };
    let damages: Vec<_> = states.into_iter().filter_map(damage).collect();
    if damages.is_empty() {
        return;
    }
    let version = VersionMetadata::new(handle.clone(), object);
    let reporting = tokio::spawn(async move {
        for batch in damages.chunks(DAMAGES_PER_REPORT) {
            if let Err(error) = version.report(batch.to_vec()).await {
                tracing::debug!(%error, "cannot report damaged chunks");
                return;
            }
        }
    });
    tokio::time::timeout(REPORT_WAIT, reporting).await.ok();
}
