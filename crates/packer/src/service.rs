//! The requests that the metadata node passes to its packer: reading a packed object, unpacking it, and recovery.

use crate::blobs::{BlobAccess, check_hash, policy_of};
use bytes::Bytes;
use client::Client;
use futures::future::BoxFuture;
use meta::packs::{BlobPurpose, PackerBackend, PartitionHandle, SmallObjectInfo, SmallSource};
use model::{AccountName, ContainerId, ContainerName, Error, Extent};
use proto::v1;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::{Mutex, Semaphore};

/// Maximum concurrent reads of packed objects for users.
const MAX_CONCURRENT_READS: usize = 64;

/// The number of unpack locks, and so the maximum of concurrent unpacks. A prime, because locks are chosen by version
/// number, which is a timestamp and may be round.
const UNPACK_LOCKS: usize = 31;

pub(crate) struct PackService {
    client: Client,
    reads: Semaphore,
    /// A version always maps to the same lock, so concurrent callers unpack it only once.
    unpack_locks: [Arc<Mutex<()>>; UNPACK_LOCKS],
}

impl PackService {
    pub(crate) fn new(client: Client) -> Self {
        Self {
            client,
            reads: Semaphore::new(MAX_CONCURRENT_READS),
            unpack_locks: Default::default(),
        }
    }
}

impl PackerBackend for PackService {
    fn recover(
        &self,
        partition: PartitionHandle,
        blob: Extent,
        standalone_object: Option<SmallObjectInfo>,
        restored_at: u64,
    ) -> BoxFuture<'_, Result<BTreeSet<ContainerId>, Error>> {
        let blobs = BlobAccess { client: self.client.clone(), partition };
        Box::pin(async move {
            crate::recovery::recover(&blobs, &blob, standalone_object, restored_at).await
        })
    }

    fn read(
        &self,
        account: AccountName,
        container: ContainerName,
        located: v1::LocateResponse,
    ) -> BoxFuture<'_, Result<Bytes, Error>> {
        Box::pin(async move {
            let _guard = self.reads.acquire().await;
            client::pack::read_located(&self.client, &account, &container, located).await
        })
    }

    fn unpack(
        &self,
        partition: PartitionHandle,
        object: SmallObjectInfo,
    ) -> BoxFuture<'_, Result<(), Error>> {
        let lock = self.unpack_locks[object.at.version.0 as usize % UNPACK_LOCKS].clone();
        let blobs = BlobAccess { client: self.client.clone(), partition };
        Box::pin(async move {
            let guard = lock.lock_owned().await;
            // The task outlives a caller that times out, whose retry then finds the chunks.
            let task = tokio::spawn(async move {
                let _guard = guard;
                Box::pin(unpack(&blobs, &object)).await
            });
            task.await.map_err(|error| {
                Error::unavailable(format!("the task that unpacks the object failed: {error}"))
            })?
        })
    }
}

async fn unpack(blobs: &BlobAccess, requested: &SmallObjectInfo) -> Result<(), Error> {
    let (partition, at) = (&blobs.partition, &requested.at);
    // The object may have moved while the call waited for its lock.
    let Some(object) = partition.small_object(&at.container, &at.object, at.version)? else {
        return Ok(());
    };
    let Some(source) = partition.source(object.at.location)? else { return Ok(()) };
    let policy = match &source {
        SmallSource::Waiting { number, .. } => {
            partition.policy_for_inline(&partition.policy(&object.policy)?, &[*number])?
        }
        SmallSource::Packed { extent, .. } => policy_of(extent),
    };
    let placer = partition.begin_blob(policy, BlobPurpose::Unpack).await?;
    let bytes = match source {
        SmallSource::Waiting { bytes, .. } => bytes.0,
        SmallSource::Packed { extent, .. } => {
            match blobs.read(&extent, std::slice::from_ref(&object)).await {
                Err(_)
                    if partition
                        .pack(&extent.blob)?
                        .is_none_or(|current| current.extent != extent) =>
                {
                    return Ok(());
                }
                read => read?.pop().unwrap_or_default(),
            }
        }
    };
    check_hash(&object, &bytes)?;
    let written = blobs.write(placer, &object, Some(at.object.clone()), vec![(0, bytes)]).await?;
    let store = partition.store_unpacked(&object, written.extent().clone());
    if written.commit_or_abort(store).await? {
        metrics::counter!("cairn_unpacked_total").increment(1);
    }
    Ok(())
}
