//! The `Prepare` call, which obtains a blob ID and volumes for an upload.

use crate::{
    Error,
    rpc::{
        capabilities::{CapabilitySet, volumes_with_capabilities},
        chunk_servers::VolumeRef,
        container_handle::ContainerHandle,
        metadata::call,
    },
    write::{
        chunk_copy::CopyTarget,
        metachunk::MetachunkPlacement,
        writer::{MAX_PLACEMENTS, MetachunkPlacer},
    },
};
use futures::future::BoxFuture;
use model::{
    BlobId, Extent, JobId, Metachunk, ObjectName, Policy, PolicyName, UploadId, VolumeId, WriteId,
};
use proto::v1::{self, metadata_client::MetadataClient};
use std::collections::BTreeMap;
use tokio::time::Instant;

/// The result of a `Prepare` call.
pub(crate) struct PreparedBlob {
    /// Distinguishes the container from earlier and later ones with the same name.
    pub(crate) incarnation: u64,
    pub(crate) blob: BlobId,
    /// A token that proves that the blob belongs to this upload.
    pub(crate) upload_token: Vec<u8>,
    pub(crate) policy: Policy,
    pub(crate) placements: Vec<MetachunkPlacement>,
    /// Whether the data may be compressed.
    pub(crate) compresses: bool,
    /// Set for an upload of unknown size under a quota.
    pub(crate) quota: Option<Box<QuotaWatch>>,
}

/// Stops an upload of unknown size at its quota. The metadata node decides, as it would for an upload of the size so far.
#[derive(Clone)]
pub(crate) struct QuotaWatch {
    /// The upload's first call.
    placer: MetadataPlacer,
    /// The size up to which the upload need not ask.
    check_after: u64,
}

impl QuotaWatch {
    pub(crate) async fn check(&mut self, size: u64) -> Result<(), Error> {
        if size > self.check_after {
            self.placer.size = Some(size);
            let response = Box::pin(self.placer.call(1, Vec::new())).await?;
            self.check_after = response.check_quota_after.unwrap_or(u64::MAX);
        }
        Ok(())
    }
}

/// Requests placements for metachunks from the leader of the container's partition.
#[derive(Clone)]
pub(crate) struct MetadataPlacer {
    pub(crate) handle: ContainerHandle,
    pub(crate) policy: Option<PolicyName>,
    pub(crate) size: Option<u64>,
    /// The blob of an upload in progress; empty for the first call.
    pub(crate) blob: Vec<u8>,
    /// The object that is created or overwritten.
    pub(crate) object: Option<ObjectName>,
    /// The multipart upload and the number of the part that is written.
    pub(crate) part: Option<(UploadId, u32)>,
    /// The object that the data is appended to.
    pub(crate) append_to: Option<ObjectName>,
    /// Whether the write may free as much as it adds, as a truncation or a rename does. Only its commit checks quotas.
    pub(crate) shrinks: bool,
    /// Whether the data is encrypted.
    pub(crate) encrypted: bool,
    /// The token that was issued with the blob.
    pub(crate) upload_token: Vec<u8>,
}

impl MetadataPlacer {
    /// Creates a placer for the first metachunks of a write to a container.
    pub(crate) fn new(handle: &ContainerHandle) -> Self {
        Self {
            handle: handle.clone(),
            policy: None,
            size: None,
            blob: Vec::new(),
            upload_token: Vec::new(),
            object: None,
            part: None,
            append_to: None,
            shrinks: false,
            encrypted: false,
        }
    }

    /// Makes the first `Prepare` call of an object, within the write's deadline.
    pub(crate) async fn begin(&self, autocreate: bool) -> Result<PreparedBlob, Error> {
        let prepare = || self.prepare(initial_placement_count(self.size), Vec::new());
        self.handle
            .within_deadline("preparing", self.handle.with_autocreate(autocreate, prepare))
            .await
    }

    pub(crate) async fn prepare(
        &self,
        count: u32,
        avoid: Vec<VolumeId>,
    ) -> Result<PreparedBlob, Error> {
        let sent_at = Instant::now();
        let response = self.call(count, avoid).await?;
        let check_after = response.check_quota_after.filter(|_| self.size.is_none());
        let quota = check_after
            .map(|check_after| Box::new(QuotaWatch { placer: self.clone(), check_after }));
        Ok(PreparedBlob { quota, ..PreparedBlob::new(response, sent_at)? })
    }

    async fn call(
        &self,
        count: u32,
        mut avoid: Vec<VolumeId>,
    ) -> Result<v1::PrepareResponse, Error> {
        avoid.extend(self.unreachable_volumes());
        let request = v1::PrepareRequest {
            account: self.handle.account.to_string(),
            container: self.handle.container.to_string(),
            policy: self.policy.as_ref().map(ToString::to_string),
            size: self.size,
            blob: self.blob.clone(),
            metachunks: count,
            avoid: avoid.into_iter().map(|v| v.0).collect(),
            object: self.object.as_ref().map(ToString::to_string),
            append_to: self.append_to.as_ref().map(ToString::to_string),
            part_of: self.part.map(|(upload, _)| upload.0.to_vec()),
            part_number: self.part.map_or(0, |(_, number)| number),
            shrinks: self.shrinks,
            encrypted: self.encrypted,
            upload: self.upload_token.clone(),
            session: self.handle.session.map(|session| session.0.to_vec()),
            ..Default::default()
        };
        let route = self.handle.route();
        call!(self.handle.metadata, route, Read, MetadataClient::prepare, request).await
    }

    /// The volumes that this process cannot reach. Empty if that is most of them: then the fault is probably here,
    /// such as a pause of the process.
    fn unreachable_volumes(&self) -> Vec<VolumeId> {
        let metadata = &self.handle.metadata;
        let servers = metadata.links.unreachable();
        let Some(map) = metadata.known_map() else { return Vec::new() };
        let unreachable = map.volumes.iter().filter(|volume| servers.contains(&volume.address));
        let ids: Vec<_> = unreachable.map(|volume| volume.id).collect();
        if 2 * ids.len() > map.volumes.len() { Vec::new() } else { ids }
    }
}

/// The number of metachunks that the first call places: one for each 64 MiB. It is a guess, because the policy is not
/// known yet; unused placements are cheap.
pub(crate) fn initial_placement_count(size: Option<u64>) -> u32 {
    size.map_or(1, |size| (size >> 26).clamp(1, u64::from(MAX_PLACEMENTS)) as u32)
}

/// Obtains blob IDs for the copies of `extents` extents. `size` is the total size of the future `object`. `job` is the
/// snapshot job, if the container is a snapshot's target.
///
/// Without a `size`, no quota is checked.
pub(crate) async fn prepare_copy(
    handle: &ContainerHandle,
    extents: usize,
    size: impl Into<Option<u64>>,
    object: Option<&ObjectName>,
    job: Option<JobId>,
) -> Result<CopyTarget, Error> {
    let size = size.into();
    let request = v1::PrepareRequest {
        account: handle.account.to_string(),
        container: handle.container.to_string(),
        size,
        // Exempt a snapshot from the target's quota, which it inherits: the source container may already exceed it.
        shrinks: job.is_some() || size.is_none(),
        blobs: extents as u32,
        object: object.map(ToString::to_string),
        job: job.map(|job| job.0.to_vec()),
        ..Default::default()
    };
    let (metadata, route, sent_at) = (&handle.metadata, handle.route(), Instant::now());
    let response = call!(metadata, route, Read, MetadataClient::prepare, request).await?;
    let blobs = response.blobs.iter().map(|blob| BlobId::try_from(&blob[..]));
    let blobs: Vec<_> = blobs.collect::<Result<_, _>>()?;
    if blobs.len() != extents {
        return Err(Error::internal(format!(
            "requested {extents} blob IDs, but received {}",
            blobs.len()
        )));
    }
    let capabilities =
        CapabilitySet::new(response.capabilities, response.capability_seconds, sent_at);
    Ok(CopyTarget {
        incarnation: response.incarnation,
        blobs,
        write: WriteId(response.write),
        capabilities,
    })
}

impl PreparedBlob {
    /// The extent for the metachunks that were written to this blob.
    pub(crate) fn extent(&self, metachunks: Vec<Metachunk>) -> Extent {
        Extent {
            blob: self.blob,
            origin: self.blob,
            policy: self.policy.name.clone(),
            method: self.policy.method,
            chunk_blocks: self.policy.chunk_blocks,
            metachunks,
        }
    }
}

impl MetachunkPlacer for MetadataPlacer {
    fn place(
        &self,
        count: u32,
        avoid: Vec<VolumeId>,
    ) -> BoxFuture<'static, Result<Vec<MetachunkPlacement>, Error>> {
        let placer = self.clone();
        Box::pin(async move { Ok(placer.prepare(count, avoid).await?.placements) })
    }
}

impl PreparedBlob {
    pub(crate) fn new(response: v1::PrepareResponse, sent_at: Instant) -> Result<Self, Error> {
        let policy: Policy = response
            .policy
            .ok_or_else(|| Error::internal("the prepare response lacks a policy"))?
            .try_into()?;
        let volumes = volumes_with_capabilities(
            response.volumes,
            response.capabilities,
            response.capability_seconds,
            sent_at,
        );
        let volumes: BTreeMap<u32, VolumeRef> = volumes.into_iter().map(|v| (v.id.0, v)).collect();
        let volume_by_id = |id: &u32| {
            let volume = volumes.get(id).cloned();
            volume.ok_or_else(|| {
                Error::internal(format!("the prepare response lacks the address of volume {id}"))
            })
        };
        let width = policy.method.width();
        let placed = response.placements.iter().map(|placement| {
            if placement.volumes.len() != width {
                return Err(Error::internal(format!(
                    "policy {} has {width} positions, but the placement has {}",
                    policy.name,
                    placement.volumes.len()
                )));
            }
            let position = |id: &u32| if *id == 0 { Ok(None) } else { volume_by_id(id).map(Some) };
            let volumes = placement.volumes.iter().map(position).collect::<Result<_, _>>()?;
            let spares = placement.spares.iter().map(volume_by_id).collect::<Result<_, _>>()?;
            Ok(MetachunkPlacement { write_id: WriteId(response.write), volumes, spares })
        });
        Ok(Self {
            incarnation: response.incarnation,
            blob: BlobId::try_from(&response.blob[..])?,
            upload_token: response.upload,
            placements: placed.collect::<Result<_, Error>>()?,
            policy,
            compresses: response.compress,
            quota: None,
        })
    }
}
