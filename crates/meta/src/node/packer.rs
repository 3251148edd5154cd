//! The packer that is attached to a node, and the node's calls to it. [`crate::packs`] exports the interface.
//!
//! A small object is first stored as *inline data*, in the metadata. The packer later moves many such objects into a
//! *pack*, a blob on the volumes. To *unpack* an object is to give it chunks of its own.

pub(crate) mod full;
pub(crate) mod reencoding;

use super::Node;
use crate::{consensus::partition::Partition, storage::free_space::SpaceShortage};
use boxed::boxed;
use bytes::Bytes;
use futures::future::BoxFuture;
use model::{
    AccountName, ContainerId, ContainerName, Error, ErrorKind, Extent, Liveness, Method,
    ObjectName, PartitionId, PolicyName, Version, Volume,
};
use parking_lot::Mutex;
use proto::v1;
use state::read::SmallObjectInfo;
use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    sync::Arc,
    time::Duration,
};

/// Timeout for a call to the packer: shorter than the client's timeout.
const PACKER_TIMEOUT: Duration = Duration::from_secs(8);

/// The work on chunks that a node asks of its packer. The node may drop the futures at any time.
pub trait PackerBackend: Send + Sync + 'static {
    /// Reads a packed object and verifies its hash. `located` is the response that a daemon would get.
    fn read(
        &self,
        account: AccountName,
        container: ContainerName,
        located: v1::LocateResponse,
    ) -> BoxFuture<'_, Result<Bytes, Error>>;

    /// Rewrites a small object into its own chunks, unless it is moved or deleted first.
    fn unpack(
        &self,
        handle: PartitionHandle,
        content: SmallObjectInfo,
    ) -> BoxFuture<'_, Result<(), Error>>;

    /// After a restore, recovers small objects from a blob that the metadata does not know. The blob is a pack or, if
    /// `only` is set, may hold just that object. An object is written to a new pack if its version record points to a
    /// pack from before the log time `restored`. Returns the containers of the objects that have no version record.
    fn recover(
        &self,
        handle: PartitionHandle,
        blob: Extent,
        only: Option<SmallObjectInfo>,
        restored: u64,
    ) -> BoxFuture<'_, Result<BTreeSet<ContainerId>, Error>>;
}

/// The packer's access to one partition. Cheap to clone.
///
/// Reads see this node's replica, which may be behind. That is safe, because a command moves an object only if it is
/// still at the location where it was read.
#[derive(Clone)]
pub struct PartitionHandle {
    pub(crate) node: Node,
    pub partition: Partition,
}

impl PartitionHandle {
    fn new(node: &Node, partition: &Partition) -> Self {
        Self { node: node.clone(), partition: partition.clone() }
    }

    /// Whether the partition has left this node. A partition that comes back gets a new handle.
    pub fn is_closed(&self) -> bool {
        self.partition.is_closed()
    }
}

/// The attached packer and its failures.
#[derive(Default)]
pub(crate) struct PackerSlot {
    packer: Mutex<Option<Arc<dyn PackerBackend>>>,
    /// The policies whose last pack failed, with the reasons.
    pub(crate) failures: Mutex<BTreeMap<PartitionId, Vec<(PolicyName, String)>>>,
    /// The data that cannot be re-encoded, with the reasons.
    pub(crate) stuck: Mutex<BTreeMap<PartitionId, BTreeMap<reencoding::ReencodeItem, String>>>,
    /// The numbers of the inline objects that did not match their hashes.
    pub(crate) corrupt: Mutex<BTreeSet<(PartitionId, u64)>>,
}

impl Node {
    /// The number of corrupt inline objects that the packer has found, and that nobody has deleted yet.
    pub(crate) fn corrupt_small_objects(&self) -> u64 {
        let mut corrupt = self.packs.corrupt.lock();
        corrupt.retain(|(id, number)| {
            self.partition(*id).is_ok_and(|partition| {
                !matches!(state::read::inline_object(&*partition.local_view(), *number), Ok(None))
            })
        });
        corrupt.len() as u64
    }
}

/// Keeps a packer attached to a node until it is dropped.
pub struct PackerAttachment {
    node: Node,
}

impl Drop for PackerAttachment {
    fn drop(&mut self) {
        *self.node.packs.packer.lock() = None;
        self.node.packs.failures.lock().clear();
    }
}

impl Node {
    /// Attaches the node's only packer. The node accepts inline data while it has one.
    #[must_use = "the packer is detached when this is dropped"]
    pub fn attach(&self, packer: Arc<dyn PackerBackend>) -> PackerAttachment {
        *self.packs.packer.lock() = Some(packer);
        PackerAttachment { node: self.clone() }
    }

    /// The packer's handle for each data partition that this node holds now.
    pub fn partition_handles(&self) -> Vec<PartitionHandle> {
        let data =
            self.partitions.values().filter(|partition| partition.id() != PartitionId::DIRECTORY);
        data.map(|partition| PartitionHandle::new(self, partition)).collect()
    }

    /// Whether a packer is attached.
    pub(crate) fn has_packer(&self) -> bool {
        self.packs.packer.lock().is_some()
    }

    /// Whether a packer is attached, and its last pack of `policy` did not fail.
    pub(crate) fn accepts_inline(&self, policy: &PolicyName) -> bool {
        let failures = &self.packs.failures;
        self.has_packer() && !failures.lock().values().flatten().any(|(name, _)| name == policy)
    }

    /// The policies whose last pack failed, with the reasons.
    pub(crate) fn pack_failures(&self) -> Vec<(PolicyName, String)> {
        let failures = self.packs.failures.lock();
        let unique: BTreeMap<_, _> = failures.values().flatten().cloned().collect();
        unique.into_iter().collect()
    }

    /// Whether writes are rejected for lack of space that deleting chunks would free. That is so if the default policy
    /// lacks volumes with space. It is also so if both the metadata disk and a volume are low: the two may share a
    /// disk, and writes then stop before the volume is full.
    pub(crate) fn volumes_are_full(&self) -> bool {
        let Ok(map) = self.registry.map() else { return false };
        let low_bytes = self.config.reserve_bytes.saturating_mul(2);
        // A volume's free bytes do not reveal a shortage of inodes or disk quota. If this node has such a shortage,
        // the volumes of the same server probably have it too.
        let shortage = self.space.last_measurement().and_then(|measurement| measurement.shortage);
        let lacks_inodes_or_quota =
            shortage.is_some_and(|shortage| shortage != SpaceShortage::Bytes);
        let is_low = |volume: &Volume| {
            let shares_shortage = lacks_inodes_or_quota && volume.address == self.config.address;
            volume.liveness == Liveness::Up && (volume.free < low_bytes || shares_shortage)
        };
        if let Ok(policy) = map.policy(&map.default_policy)
            && self.lacks_space_for(&policy.name, policy.method)
        {
            return true;
        }
        self.space.is_low() && map.volumes.iter().any(is_low)
    }

    pub(crate) fn lacks_space_for(&self, policy: &PolicyName, method: Method) -> bool {
        let Ok(map) = self.registry.map() else { return false };
        full::lack_space(&map.pool_of(policy), method.quorum(), self.config.reserve_bytes)
    }

    /// Reads a packed object for a user, as [`PackerBackend::read`].
    pub(crate) async fn read_packed(
        &self,
        account: AccountName,
        container: ContainerName,
        located: v1::LocateResponse,
    ) -> Result<Bytes, Error> {
        with_timeout("reading a packed object", self.packer()?.read(account, container, located))
            .await
    }

    /// Rewrites a version's small object into its own chunks. The caller must read the version
    /// again: it may have been moved or removed instead.
    pub(crate) async fn unpack(
        &self,
        container: ContainerId,
        object: &ObjectName,
        version: Version,
    ) -> Result<(), Error> {
        let handle = PartitionHandle::new(self, self.partition_for_container(&container)?);
        let Some(content) = handle.small_object(&container, object, version)? else {
            return Ok(());
        };
        let outcome = with_timeout("writing chunks", self.packer()?.unpack(handle, content)).await;
        outcome.map_err(|error| {
            let error = error.prefixed(&format!("cannot unpack object {object} for this call: "));
            match error.kind {
                // Only the unpacking has an unknown outcome. The caller's own request has not begun, so it can be
                // retried.
                ErrorKind::Indeterminate => error.restated(ErrorKind::Unavailable),
                _ => error,
            }
        })
    }

    /// As [`PackerBackend::recover`].
    #[boxed]
    pub async fn recover_pack(
        &self,
        partition: &Partition,
        blob: Extent,
        only: Option<SmallObjectInfo>,
        restored: u64,
    ) -> Result<BTreeSet<ContainerId>, Error> {
        self.packer()?.recover(PartitionHandle::new(self, partition), blob, only, restored).await
    }

    fn packer(&self) -> Result<Arc<dyn PackerBackend>, Error> {
        let not_running =
            || Error::unavailable("the packer of this metadata node is not running: try again");
        self.packs.packer.lock().clone().ok_or_else(not_running)
    }
}

async fn with_timeout<T>(
    action: &str,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let timed_out =
        |_| Error::unavailable(format!("the volumes timed out while {action}: try again"));
    tokio::time::timeout(PACKER_TIMEOUT, work).await.map_err(timed_out)?
}
