//! Verifies an object's chunks on their volumes, and queues the lost ones for repair. A large object takes several
//! calls.
//!
//! A call verifies the metachunks from number `from` on. Without `from`, it only lists the object's queued repairs. A
//! small object has no chunks of its own: its data is *inline* in the metadata, or in a *pack* with other small
//! objects.

use crate::{
    consensus::partition::{Partition, RequestError},
    node::chunk_rpc::{VerifyResult, find_volume},
    service::{Services, parse_container},
    storage::scan_pool::{self, tenant_of},
    worker::PartitionLeader,
};
use futures::future::join_all;
use model::{
    BlobId, ChunkName, ContainerId, Error, Extent, Metachunk, ObjectName, Version, VolumeId,
};
use proto::v1::{self, check_chunks_response::Queued, verified_chunk::State};
use state::read::{self, SmallSource, VersionOutline};
use std::time::Duration;
use tokio::{task::JoinSet, time::timeout};

/// Maximum chunk bytes verified per call, so that the response comes in time. At least one metachunk is verified.
const MAX_BYTES: u64 = 64 << 20;

/// Maximum metachunks verified per call.
const MAX_METACHUNKS: usize = 64;

/// How long a locate waits for the verification of a pack's chunk.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(8);

/// A metachunk, with what is needed to name and verify its chunks.
struct IndexedMetachunk {
    /// The blob of its extent.
    blob: BlobId,
    /// The origin of its extent.
    origin: BlobId,
    /// Its index in its extent.
    index: u32,
    locations: Metachunk,
}

/// The blobs of a version, and the metachunks that one call verifies.
struct VersionChunks {
    version: Version,
    blobs: Vec<BlobId>,
    total_metachunks: u64,
    metachunks: Vec<IndexedMetachunk>,
}

impl VersionChunks {
    /// Selects the metachunks from number `from` on, or none without `from`. For a packed object, they are the pack's
    /// metachunks that hold it. An inline object has none.
    fn of(
        view: &dyn kvstore::Read,
        container: &ContainerId,
        name: &ObjectName,
        version: Option<Version>,
        from: Option<u64>,
    ) -> Result<Self, state::Failure> {
        let Some(small) = read::small_object(view, container, name, version)? else {
            let object = read::list_extents(view, container, name, version)?;
            let metachunks = match from {
                Some(from) => next_metachunks(view, container, &object, from)?,
                None => Vec::new(),
            };
            return Ok(Self {
                version: object.entry.version,
                blobs: object.extents.iter().map(|extent| extent.blob).collect(),
                total_metachunks: object
                    .extents
                    .iter()
                    .map(|extent| u64::from(extent.metachunk_count))
                    .sum(),
                metachunks,
            });
        };
        let mut chunks = Self {
            version: small.at.version,
            blobs: Vec::new(),
            total_metachunks: 0,
            metachunks: Vec::new(),
        };
        if let Some(SmallSource::Packed { extent, offset }) =
            read::small_source(view, small.at.location)?
        {
            chunks.blobs.push(extent.blob);
            for (index, locations) in metachunks_holding(&extent, offset, small.size) {
                let number = chunks.total_metachunks;
                if from.is_some_and(|from| number >= from) {
                    chunks.metachunks.push(IndexedMetachunk {
                        blob: extent.blob,
                        origin: extent.origin,
                        index,
                        locations: locations.clone(),
                    });
                }
                chunks.total_metachunks += 1;
            }
        }
        Ok(chunks)
    }
}

/// The metachunks of a pack, with their indexes, that overlap the `size` bytes at `offset`.
pub(crate) fn metachunks_holding(
    pack: &Extent,
    offset: u64,
    size: u64,
) -> impl Iterator<Item = (u32, &Metachunk)> {
    let mut end = 0;
    (0..).zip(&pack.metachunks).filter(move |(_, locations)| {
        let start = end;
        end += locations.length;
        start < offset + size && offset < end
    })
}

impl Services {
    pub(crate) async fn check_chunks(
        &self,
        message: v1::CheckChunksRequest,
    ) -> Result<v1::CheckChunksResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let from = message.from;
        let tenant = tenant_of(&message);
        let services = self.clone();
        // Only the metadata is read on the scan threads. The wait for the volumes must not use up the tenant's share of
        // them.
        let read = Box::pin(async move { services.find_chunks_to_check(message).await });
        let (object, mut response) = scan_pool::run_listing(tenant, read).await??;
        let Some(from) = from else { return Ok(response) };
        let end = from + object.metachunks.len() as u64;
        response.next = (end < object.total_metachunks).then_some(end);
        let lost = self.verify_metachunks(&object, &mut response).await?;
        PartitionLeader { node: self.node.clone(), partition: partition.clone() }
            .confirm_damage(&lost)
            .await?;
        Ok(response)
    }

    /// The chunks that a call verifies, and a response that has the object's queued repairs.
    async fn find_chunks_to_check(
        &self,
        message: v1::CheckChunksRequest,
    ) -> Result<(VersionChunks, v1::CheckChunksResponse), RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let name: ObjectName = message.object.parse()?;
        let partition = self.node.partition_for_container(&container)?;
        let view = partition.linearizable_view().await?;
        let version = message.version.map(Version);
        let object = VersionChunks::of(&*view, &container, &name, version, message.from)?;
        let progress = self.node.repairs.progress(partition.id());
        let mut response =
            v1::CheckChunksResponse { version: object.version.0, ..Default::default() };
        for blob in &object.blobs {
            response.stuck += progress.stuck_in_blob(blob);
            let queued = read::queued_positions(&*view, blob)?;
            response.waiting += queued.len() as u64;
            // Only a call that verifies nothing lists the queued repairs.
            if message.from.is_none() {
                for (metachunk, positions) in queued {
                    response.queued.push(Queued { blob: blob.0.to_vec(), metachunk, positions });
                }
            }
        }
        Ok((object, response))
    }

    /// Verifies the chunks that hold the `size` bytes at `offset` of a pack, and reports the lost ones.
    pub(crate) async fn verify_packed(
        &self,
        partition: &Partition,
        pack: &Extent,
        offset: u64,
        size: u64,
    ) -> Result<Vec<v1::VerifiedChunk>, Error> {
        let map = self.node.registry.logged_map()?;
        let indexes: Vec<_> =
            metachunks_holding(pack, offset, size).map(|(index, _)| index).collect();
        let mut checks = Vec::new();
        for (volume, name) in pack.chunks().filter(|(_, name)| indexes.contains(&name.metachunk)) {
            let verifying = timeout(
                VERIFY_TIMEOUT,
                self.node.verify_chunk(find_volume(&map, volume)?, name, pack.origin),
            );
            checks.push(async move {
                let result = verifying.await.unwrap_or_else(|_| {
                    VerifyResult::Unknown(format!("no response within {VERIFY_TIMEOUT:?}"))
                });
                let is_lost = matches!(result, VerifyResult::Missing | VerifyResult::Damaged(_));
                (self.verified_chunk(name, result), is_lost.then_some((name, volume)))
            });
        }
        let (states, lost): (Vec<_>, Vec<_>) = join_all(checks).await.into_iter().unzip();
        let lost: Vec<_> = lost.into_iter().flatten().collect();
        let leader = PartitionLeader { node: self.node.clone(), partition: partition.clone() };
        if let Err(error) = leader.confirm_damage(&lost).await {
            tracing::warn!(pack = %pack.blob, %error, "cannot queue lost chunks for repair");
        }
        Ok(states)
    }

    /// Verifies all chunks of some metachunks concurrently. Counts the results, and returns the lost chunks.
    async fn verify_metachunks(
        &self,
        chunks: &VersionChunks,
        response: &mut v1::CheckChunksResponse,
    ) -> Result<Vec<(ChunkName, VolumeId)>, Error> {
        let map = self.node.registry.logged_map()?;
        let mut checks = JoinSet::new();
        for &IndexedMetachunk { blob, origin, index: metachunk, ref locations } in
            &chunks.metachunks
        {
            for (position, volume) in (0u8..).zip(&locations.volumes) {
                let Some(id) = *volume else {
                    response.lost += 1;
                    continue;
                };
                let name =
                    ChunkName { blob, metachunk, position, write: locations.write_of(position) };
                let node = self.node.clone();
                let volume = map.volume(id).cloned();
                checks.spawn(async move {
                    let result = match volume {
                        Some(volume) => node.verify_chunk(&volume, name, origin).await,
                        None => VerifyResult::Unknown("unknown volume".to_owned()),
                    };
                    ((name, id), result)
                });
            }
        }
        let mut lost = Vec::new();
        while let Some(checked) = checks.join_next().await {
            let ((name, volume), result) = checked.map_err(|e| Error::internal(e.to_string()))?;
            match result {
                VerifyResult::Intact => response.whole += 1,
                VerifyResult::Unknown(_) => response.unknown += 1,
                VerifyResult::Missing | VerifyResult::Damaged(_) => {
                    response.lost += 1;
                    lost.push((name, volume));
                }
            }
            response.verified.push(self.verified_chunk(name, result));
        }
        Ok(lost)
    }

    fn verified_chunk(&self, name: ChunkName, result: VerifyResult) -> v1::VerifiedChunk {
        let state = match result {
            VerifyResult::Intact => State::Whole(v1::Empty {}),
            VerifyResult::Missing => State::Missing(v1::Empty {}),
            // The reason may name the stored length of a pack, which has the objects of other accounts too.
            VerifyResult::Damaged(_) if self.serves_user && name.blob.is_pack() => {
                State::Damaged("it fails its checks".to_owned())
            }
            VerifyResult::Damaged(reason) => State::Damaged(reason),
            VerifyResult::Unknown(reason) => State::Unknown(reason),
        };
        v1::VerifiedChunk {
            blob: name.blob.0.to_vec(),
            metachunk: name.metachunk,
            position: name.position.into(),
            state: Some(state),
        }
    }
}

/// The metachunks for one call, starting at the index `from`, which counts across all extents.
fn next_metachunks(
    view: &dyn kvstore::Read,
    container: &ContainerId,
    object: &VersionOutline,
    from: u64,
) -> Result<Vec<IndexedMetachunk>, state::Failure> {
    let name = &object.entry.name;
    let version = object.entry.version;
    let mut metachunks = Vec::new();
    let mut chunk_bytes = 0;
    let mut to_skip = from;
    for extent in &object.extents {
        let count = u64::from(extent.metachunk_count);
        if to_skip >= count {
            to_skip -= count;
            continue;
        }
        let first = to_skip as u32;
        to_skip = 0;
        let limit = MAX_METACHUNKS as u32;
        let page = read::metachunks(view, container, name, version, &extent.blob, first, limit)?;
        for (index, locations) in (first..).zip(page) {
            let chunk_size = locations.stored_length().div_ceil(extent.method.data() as u64);
            chunk_bytes += chunk_size.saturating_mul(extent.method.width() as u64);
            let exceeds_bytes = !metachunks.is_empty() && chunk_bytes > MAX_BYTES;
            if metachunks.len() == MAX_METACHUNKS || exceeds_bytes {
                return Ok(metachunks);
            }
            metachunks.push(IndexedMetachunk {
                blob: extent.blob,
                origin: extent.origin,
                index,
                locations,
            });
        }
    }
    Ok(metachunks)
}
