//! The node's door for the packer, which runs in the same process and knows the chunks.
//!
//! The packer reads and moves the small contents of a partition through a [`Door`]. The node asks the
//! packer through [`Packing`]. A node without a packer takes no small contents.

mod door;
mod full;
mod placing;
mod redundancy;

pub use door::Door;
pub use placing::{Placing, Purpose};
pub use redundancy::Redundancy;
pub use state::{
    Move, SmallVersion,
    read::{PackUse, SmallContent, SmallSource, StoredPack, WaitingContent},
};

use crate::{node::Node, partition::Partition};
use bytes::Bytes;
use futures::future::BoxFuture;
use model::{
    AccountName, ContainerId, ContainerName, Error, ErrorKind, Extent, Liveness, Method,
    ObjectName, PartitionId, PolicyName, Version, Volume,
};
use parking_lot::Mutex;
use proto::v1;
use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    sync::Arc,
    time::Duration,
};

/// How long a call waits for the packer: less than its caller waits for the answer.
const PATIENCE: Duration = Duration::from_secs(8);

/// The work on chunks that a node asks of its packer. The node may drop the futures at any time.
pub trait Packing: Send + Sync + 'static {
    /// Reads a packed content and checks its hash. `located` is the answer that a daemon would get.
    fn read(
        &self,
        account: AccountName,
        container: ContainerName,
        located: v1::LocateResponse,
    ) -> BoxFuture<'_, Result<Bytes, Error>>;

    /// Gives a content chunks of its own, unless it leaves its place first.
    fn unpack(&self, door: Door, content: SmallContent) -> BoxFuture<'_, Result<(), Error>>;

    /// Reads a blob that the metadata do not know: a pack, or one that may be `only` this content. Those of its
    /// contents that heads place in packs from before the log time `restored` go into a new pack. Answers the
    /// containers of the contents that have no head.
    fn recover(
        &self,
        door: Door,
        blob: Extent,
        only: Option<SmallContent>,
        restored: u64,
    ) -> BoxFuture<'_, Result<BTreeSet<ContainerId>, Error>>;
}

/// A node's knowledge of its packer.
#[derive(Default)]
pub(crate) struct Packs {
    packer: Mutex<Option<Arc<dyn Packing>>>,
    /// The policies whose last pack failed, with the reasons.
    failures: Mutex<BTreeMap<PartitionId, Vec<(PolicyName, String)>>>,
}

/// Keeps a packer attached to a node until it is dropped.
pub struct Attachment(Node);

impl Drop for Attachment {
    fn drop(&mut self) {
        *self.0.0.packs.packer.lock() = None;
        self.0.0.packs.failures.lock().clear();
    }
}

impl Node {
    /// Attaches the node's only packer. The node takes small contents while it has one.
    #[must_use = "the packer is detached when this is dropped"]
    pub fn attach(&self, packer: Arc<dyn Packing>) -> Attachment {
        *self.0.packs.packer.lock() = Some(packer);
        Attachment(self.clone())
    }

    /// A door to each data partition.
    pub fn doors(&self) -> Vec<Door> {
        let data = self.0.partitions.values().filter(|it| it.id() != PartitionId::DIRECTORY);
        data.map(|partition| Door::new(self, partition)).collect()
    }

    /// Whether a packer is attached.
    pub(crate) fn has_packer(&self) -> bool {
        self.0.packs.packer.lock().is_some()
    }

    /// Whether a packer is attached, and its last pack of a policy did not fail.
    pub(crate) fn takes_small(&self, policy: &PolicyName) -> bool {
        let failures = &self.0.packs.failures;
        self.has_packer() && !failures.lock().values().flatten().any(|(name, _)| name == policy)
    }

    /// The policies whose last pack failed, with the reasons.
    pub(crate) fn pack_failures(&self) -> Vec<(PolicyName, String)> {
        let failures = self.0.packs.failures.lock();
        let each_once: BTreeMap<_, _> = failures.values().flatten().cloned().collect();
        each_once.into_iter().collect()
    }

    /// Whether writes are refused for want of room that deleted chunks would give. A low metadata disk
    /// counts only if a volume is about as low: the two may share a disk, and then no volume gets full.
    pub(crate) fn volumes_are_full(&self) -> bool {
        let Ok(map) = self.0.registry.map() else { return false };
        let low = self.0.config.reserve_bytes.saturating_mul(2);
        let is_low = |it: &Volume| it.liveness == Liveness::Up && it.free < low;
        map.policy(&map.default_policy).is_ok_and(|policy| self.lacks_room_for(policy.method))
            || (self.0.room.is_low() && map.volumes.iter().any(is_low))
    }

    fn lacks_room_for(&self, method: Method) -> bool {
        let (map, reserve) = (self.0.registry.map(), self.0.config.reserve_bytes);
        map.is_ok_and(|map| {
            full::lack_room(&map.pool_of(&map.default_policy), method.quorum(), reserve)
        })
    }

    /// Reads a packed content for a user, as [`Packing::read`].
    pub(crate) async fn read_packed(
        &self,
        account: AccountName,
        container: ContainerName,
        located: v1::LocateResponse,
    ) -> Result<Bytes, Error> {
        in_time("reading a packed content", self.packer()?.read(account, container, located)).await
    }

    /// Gives the small content of a version chunks of its own. The caller must look at the version
    /// again: it may have been moved or removed instead.
    pub(crate) async fn unpack(
        &self,
        container: ContainerId,
        object: &ObjectName,
        version: Version,
    ) -> Result<(), Error> {
        let door = Door::new(self, self.of_container(&container)?);
        let Some(content) = door.content(&container, object, version)? else { return Ok(()) };
        let outcome = in_time("writing", self.packer()?.unpack(door, content)).await;
        outcome.map_err(|error| {
            let message = format!("object {object} needs chunks of its own for this call: {error}");
            match error.kind {
                // The caller's own request has not begun.
                ErrorKind::Indeterminate => Error::unavailable(message),
                _ => Error { message, ..error },
            }
        })
    }

    /// As [`Packing::recover`].
    pub(crate) async fn recover_pack(
        &self,
        partition: &Partition,
        blob: Extent,
        only: Option<SmallContent>,
        restored: u64,
    ) -> Result<BTreeSet<ContainerId>, Error> {
        self.packer()?.recover(Door::new(self, partition), blob, only, restored).await
    }

    fn packer(&self) -> Result<Arc<dyn Packing>, Error> {
        let none =
            || Error::unavailable("the packer of this metadata node does not run: try again");
        self.0.packs.packer.lock().clone().ok_or_else(none)
    }
}

async fn in_time<T>(
    action: &str,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let late = |_| Error::unavailable(format!("{action} took the volumes too long: try again"));
    tokio::time::timeout(PATIENCE, work).await.map_err(late)?
}
