//! The small contents and packs of one partition.

use super::{Placing, Purpose, Redundancy};
use crate::{
    node::Node,
    partition::{Partition, Refusal},
    service::prepare::references,
    worker::deletion::SHORT_GRACE,
};
use model::{
    BlobId, ContainerId, Error, ErrorKind, Extent, ObjectName, PartitionId, Policy, PolicyName,
    SmallPlace, Version,
};
use proto::v1;
use state::{
    Answer, Command, Failure, Move, StorePack, Unpack,
    read::{self, SmallContent, SmallCounters, SmallSource, StoredPack, WaitingContent},
};
use store::Read;
use tokio::sync::watch;

/// The packer's access to one partition. Cheap to clone.
///
/// Reads see this node's replica, which may be behind. That is safe, because a command moves a content
/// only from the place at which it was read.
#[derive(Clone)]
pub struct Door {
    node: Node,
    partition: Partition,
}

impl Door {
    pub(super) fn new(node: &Node, partition: &Partition) -> Self {
        Self { node: node.clone(), partition: partition.clone() }
    }

    /// The partition.
    pub fn id(&self) -> PartitionId {
        self.partition.id()
    }

    /// Whether this node leads the partition, and its level has small contents.
    pub fn is_open(&self) -> bool {
        self.partition.leads() && self.partition.level() >= state::SMALL_LEVEL
    }

    /// Runs the packer's worker for ever, unless an operator has paused it.
    pub async fn employ<W: work::Work>(&self, new: impl FnMut() -> W) {
        self.node.clone().employ(model::Worker::Packs, || true, new).await;
    }

    /// Changes whenever commands were applied.
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.partition.applied()
    }

    /// The log time, in microseconds since 1970.
    pub fn now(&self) -> u64 {
        self.partition.time(self.node.now())
    }

    /// The counters of small contents and packs.
    pub fn counters(&self) -> Result<SmallCounters, Error> {
        Ok(self.read(read::status)?.small)
    }

    /// A page of waiting contents, as [`read::waiting`].
    pub fn waiting(
        &self,
        after: u64,
        limit: usize,
        max_bytes: u64,
    ) -> Result<Vec<WaitingContent>, Error> {
        self.read(|view| read::waiting(view, after, limit, max_bytes))
    }

    /// The contents with these numbers that still wait.
    pub fn waiting_among(&self, numbers: &[u64]) -> Result<Vec<WaitingContent>, Error> {
        self.read(|view| {
            numbers.iter().filter_map(|it| read::waiting_content(view, *it).transpose()).collect()
        })
    }

    /// The content of a version, if the version exists and its content is small.
    pub fn content(
        &self,
        container: &ContainerId,
        object: &ObjectName,
        version: Version,
    ) -> Result<Option<SmallContent>, Error> {
        match self.read(|view| read::small_content(view, container, object, Some(version))) {
            Err(error) if error.kind == ErrorKind::NotFound => Ok(None),
            found => found,
        }
    }

    /// The bytes or the chunks at a place, as [`read::small_source`].
    pub fn source(&self, place: SmallPlace) -> Result<Option<SmallSource>, Error> {
        self.read(|view| read::small_source(view, place))
    }

    /// A page of packs that may be worth emptying, as [`read::worn_packs`].
    pub fn worn_packs(
        &self,
        after: Option<BlobId>,
        limit: usize,
    ) -> Result<Vec<StoredPack>, Error> {
        // After a restore a content may be in another pack than its head says.
        if self.partition.recovery().is_some() {
            return Ok(Vec::new());
        }
        self.read(|view| read::worn_packs(view, after, limit))
    }

    /// A pack, unless it is gone.
    pub fn pack(&self, id: &BlobId) -> Result<Option<StoredPack>, Error> {
        self.read(|view| read::find_pack(view, id))
    }

    /// The contents that are in use in a pack, by rising offset.
    pub fn pack_contents(&self, id: &BlobId) -> Result<Vec<SmallContent>, Error> {
        self.read(|view| read::pack_contents(view, id, state::MAX_PACK_CONTENTS as usize))
    }

    /// The addresses of the volumes of an extent.
    pub fn volumes(&self, extent: &Extent) -> Result<Vec<v1::VolumeRef>, Error> {
        let map = self.node.0.registry.map()?;
        references(&map, extent.chunks().map(|(volume, _)| volume))
    }

    /// The present definition of a policy.
    pub fn policy(&self, name: &PolicyName) -> Result<Policy, Error> {
        self.node.0.registry.map()?.policy(name).cloned()
    }

    /// Whether the volumes are too full for the default policy, or for a method in the class of a policy.
    pub fn lacks_room(&self, policy: &PolicyName, method: model::Method) -> bool {
        self.node.volumes_are_full() || self.node.lacks_room_for(policy, method)
    }

    /// The redundancy of a pack's weakest metachunk.
    pub fn redundancy_of(&self, pack: &Extent) -> Result<Redundancy, Error> {
        Ok(Redundancy::of(&self.node.0.registry.map()?.volumes, pack))
    }

    /// The redundancy that a pack would get now.
    pub fn redundancy_for(&self, policy: &Policy) -> Result<Redundancy, Error> {
        Ok(Redundancy::offered(&*self.node.0.registry.map()?, policy))
    }

    /// Begins a blob of a policy.
    ///
    /// # Errors
    /// The volumes could not take it, or the partition could not store it. Packing makes room, so it
    /// goes on while the metadata disk is below its reserve.
    pub async fn begin(&self, policy: Policy, purpose: Purpose) -> Result<Placing, Error> {
        self.node.0.standing.check_log()?;
        // The volumes' reserve may be on this node's disk, which must still take the commands.
        let of_reserve = match purpose {
            Purpose::MakeRoom { bytes } => {
                bytes * policy.method.width() as u64 / policy.method.data() as u64
            }
            Purpose::Unpack | Purpose::Pack => 0,
        };
        self.node.0.room.check_after(of_reserve).await?;
        let view = self.partition.read().await.map_err(|it| self.refused(it))?;
        let log_time = read::status(&*view).map_err(unreadable)?.log_time;
        Placing::new(&self.node, policy, purpose, log_time.max(self.now()))
    }

    /// Moves contents into a pack whose chunks are durable, and answers how many were still in their
    /// places. `content_bytes` counts all contents of the pack. The pack is stored once one was moved.
    ///
    /// # Errors
    /// After any error the pack may be stored, now or later.
    pub async fn store_pack(
        &self,
        extent: &Extent,
        content_bytes: u64,
        moves: &[Move],
    ) -> Result<usize, Error> {
        let mut moved = 0;
        for piece in
            StorePack::split(extent, content_bytes, moves.iter().cloned(), self.grace(extent.blob))
        {
            match self.propose(Command::StorePack(Box::new(piece))).await {
                Ok(Answer::Moved { contents, .. }) => moved += contents as usize,
                Ok(_) => {
                    return Err(Error::internal("StorePack got the answer of another command"));
                }
                Err(error) if error.kind == ErrorKind::Conflict => {}
                Err(error) => return Err(error),
            }
        }
        Ok(moved)
    }

    /// Makes durable chunks those of a content, and answers whether it was still in its place.
    ///
    /// # Errors
    /// After any error the version may name the chunks, now or later.
    pub async fn store_unpacked(
        &self,
        content: &SmallContent,
        extent: Extent,
    ) -> Result<bool, Error> {
        let (from, delete_grace) = (content.at.clone(), self.grace(extent.blob));
        let unpack = Unpack { from, extent, delete_grace, reserved: None };
        match self.propose(Command::Unpack(Box::new(unpack))).await {
            Err(error) if error.kind == ErrorKind::Conflict => Ok(false),
            answer => answer.map(|_| true),
        }
    }

    /// Tells all policies whose last pack failed in this partition, with the reasons. The node takes no
    /// small contents of them until a later call leaves them out.
    pub fn set_failures(&self, failures: Vec<(PolicyName, String)>) {
        self.node.0.packs.failures.lock().insert(self.id(), failures);
    }

    /// How long the packs stay whose contents move into a blob.
    fn grace(&self, into: BlobId) -> u64 {
        let grace = self.node.0.config.bounded_pack_grace();
        (if into.makes_room() { grace.min(SHORT_GRACE) } else { grace }).as_micros() as u64
    }

    fn read<T>(&self, read: impl FnOnce(&dyn Read) -> Result<T, Failure>) -> Result<T, Error> {
        read(&*self.partition.local()).map_err(unreadable)
    }

    async fn propose(&self, command: Command) -> Result<Answer, Error> {
        self.partition.propose(self.node.now(), None, command).await.map_err(|it| self.refused(it))
    }

    fn refused(&self, refusal: Refusal) -> Error {
        let deposed = format!("this node does not lead partition {} any more", self.id());
        match refusal {
            Refusal::Failed(error) => error,
            Refusal::NotLeader { proposed: true, .. } => Error::indeterminate(deposed),
            Refusal::NotLeader { proposed: false, .. } => Error::unavailable(deposed),
        }
    }
}

fn unreadable(failure: Failure) -> Error {
    match failure {
        Failure::Refused(error) => error,
        Failure::Fatal(fatal) => Error::internal(fatal.to_string()),
    }
}
