//! The packer's access to the small objects and packs of one partition.
//!
//! A small object is first stored *inline*, in the metadata. The packer moves it into a *pack*, a blob that many
//! objects share, and *compacts* the packs in which many objects were deleted. To *unpack* an object is to give it
//! chunks of its own. None of these *conversions* may lower the redundancy of a locked version.

use super::{BlobPlacer, BlobPurpose, PackRedundancy};
use crate::{
    consensus::partition::RequestError,
    node::{chunk_rpc::volume_refs, packer::PartitionHandle},
    storage::fence,
    worker::{PartitionLeader, deletion::SHORT_GRACE},
};
use kvstore::Read;
use model::{
    BlobId, ChunkName, ContainerId, Error, ErrorKind, Extent, ObjectName, PartitionId, Policy,
    PolicyName, SmallPlace, Version, VolumeId, level,
};
use proto::v1;
use state::{
    Command, CommandResponse, Conversion, Failure, LogTime, PackMove, StorePack, Unpack,
    read::{self, SmallCounters, SmallObjectInfo, SmallSource, StoredPack, UnpackedObject},
};
use tokio::sync::watch;

/// How many corrupt inline objects a node remembers. Each status looks them up.
const MAX_CORRUPT_OBJECTS: usize = 100;

impl PartitionHandle {
    pub fn id(&self) -> PartitionId {
        self.partition.id()
    }

    /// Whether packing is possible: this node leads the partition.
    pub fn can_pack(&self) -> bool {
        self.partition.is_leader() && self.partition.is_converted()
    }

    /// Runs the packer's worker, except while an operator has paused it. Never returns.
    pub async fn run_worker<W: work::BackgroundTask + 'static>(
        &self,
        new: impl FnMut() -> W + Send,
    ) {
        self.node.clone().run_worker(model::Worker::Packs, || true, new).await;
    }

    /// Pauses a worker that has no work for `interval`, or longer while the node is idle.
    pub async fn pause(&self, interval: std::time::Duration) {
        self.node.pause(interval).await;
    }

    /// A watch on the applied log index.
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.partition.watch_applied()
    }

    /// The log time, in microseconds since 1970.
    pub fn now(&self) -> LogTime {
        self.partition.time(self.node.now())
    }

    /// The counters of small objects and packs.
    pub fn counters(&self) -> Result<SmallCounters, Error> {
        Ok(self.read(read::status)?.small)
    }

    /// A page of the small objects that are not packed yet.
    pub fn inline_objects(
        &self,
        after: u64,
        limit: usize,
        max_bytes: u64,
    ) -> Result<Vec<UnpackedObject>, Error> {
        self.read(|view| read::inline_objects(view, after, limit, max_bytes))
    }

    /// Those of the small objects with these sequence numbers that are not packed yet.
    pub fn unpacked_among(&self, numbers: &[u64]) -> Result<Vec<UnpackedObject>, Error> {
        self.read(|view| {
            numbers
                .iter()
                .filter_map(|number| read::inline_object(view, *number).transpose())
                .collect()
        })
    }

    /// The small object of a version, if the version exists and is small.
    pub fn small_object(
        &self,
        container: &ContainerId,
        object: &ObjectName,
        version: Version,
    ) -> Result<Option<SmallObjectInfo>, Error> {
        match self.read(|view| read::small_object(view, container, object, Some(version))) {
            Err(error) if error.kind == ErrorKind::NotFound => Ok(None),
            result => result,
        }
    }

    /// The inline data or the pack's chunks at a small object's location, as [`read::small_source`].
    pub fn source(&self, place: SmallPlace) -> Result<Option<SmallSource>, Error> {
        self.read(|view| read::small_source(view, place))
    }

    /// A page of fragmented packs that may be worth compacting, as [`read::fragmented_packs`].
    pub fn fragmented_packs(
        &self,
        after: Option<BlobId>,
        limit: usize,
    ) -> Result<Vec<StoredPack>, Error> {
        // Nothing is compacted during a recovery: an object may have moved to another pack since the backup, and its
        // restored version record names the old pack until the recovery has found it.
        if self.partition.recovery().is_some() {
            return Ok(Vec::new());
        }
        self.read(|view| read::fragmented_packs(view, after, limit))
    }

    /// A pack, unless it is gone.
    pub fn pack(&self, id: &BlobId) -> Result<Option<StoredPack>, Error> {
        self.read(|view| read::find_pack(view, id))
    }

    /// The live objects of a pack, by ascending offset.
    pub fn pack_objects(&self, id: &BlobId) -> Result<Vec<SmallObjectInfo>, Error> {
        self.read(|view| read::pack_objects(view, id, state::MAX_PACK_CONTENTS as usize))
    }

    /// The addresses of the volumes of an extent.
    pub fn volumes(&self, extent: &Extent) -> Result<Vec<v1::VolumeRef>, Error> {
        let map = self.node.registry.map()?;
        volume_refs(&map, &self.node.registry.sleep, extent.chunks().map(|(volume, _)| volume))
    }

    /// Verifies chunks that a read found missing or damaged, and queues the lost ones for repair.
    pub async fn report_damage(&self, chunks: &[(ChunkName, VolumeId)]) -> Result<(), Error> {
        let leader = PartitionLeader { node: self.node.clone(), partition: self.partition.clone() };
        Box::pin(leader.confirm_damage(chunks)).await.map(drop)
    }

    /// The current definition of a policy, without its rule for small objects. If a redundancy goal replaces the policy
    /// with another, the result has the other's definition, but still this name.
    pub fn policy(&self, name: &PolicyName) -> Result<Policy, Error> {
        Ok(Policy { name: name.clone(), ..self.target(name)?.policy })
    }

    /// Whether the volumes are too full for the default policy, or for `method` within the volume class of `policy`.
    pub fn lacks_space(&self, policy: &PolicyName, method: model::Method) -> bool {
        self.node.volumes_are_full() || self.node.lacks_space_for(policy, method)
    }

    /// The log time to which the operator could still roll a single server back: that of the copy of the metadata which
    /// the server made before its upgrade. [`LogTime::MAX`] until this partition is upgraded, and `None` without such a
    /// copy.
    pub fn rollback_time(&self) -> Option<LogTime> {
        if !self.node.is_single() {
            return None;
        }
        let time = crate::storage::pre_upgrade_copy::copy_time(&self.node.config.data_dir)?;
        let is_upgraded = self.partition.feature_level() >= level::HIGHEST;
        Some(if is_upgraded { LogTime::from_micros(time) } else { LogTime::MAX })
    }

    /// The redundancy of a pack's weakest metachunk.
    pub fn redundancy_of(&self, pack: &Extent) -> Result<PackRedundancy, Error> {
        Ok(PackRedundancy::of(&self.node.registry.map()?.volumes, pack))
    }

    /// The redundancy that a pack would get now.
    pub fn redundancy_for(&self, policy: &Policy) -> Result<PackRedundancy, Error> {
        Ok(PackRedundancy::for_new_pack(&*self.node.registry.map()?, policy))
    }

    /// Begins a blob of a policy.
    ///
    /// # Errors
    /// The volumes or the partition cannot store it. Packing frees space, so it continues while the metadata
    /// disk is below its reserve.
    pub async fn begin_blob(
        &self,
        policy: Policy,
        purpose: BlobPurpose,
    ) -> Result<BlobPlacer, Error> {
        self.node.admission.check_log()?;
        // A pack that frees space is written into the volumes' reserve. That reserve may be on this node's disk, which
        // must still have space for the commands afterwards.
        let bytes_from_reserve = match purpose {
            BlobPurpose::FreeSpace { bytes } => {
                bytes * policy.method.width() as u64 / policy.method.data() as u64
            }
            BlobPurpose::Unpack | BlobPurpose::Pack | BlobPurpose::Segment { .. } => 0,
        };
        self.node.space.check_after(bytes_from_reserve).await?;
        let view =
            self.partition.linearizable_view().await.map_err(|error| self.convert_error(error))?;
        let log_time = read::status(&*view).map_err(to_error)?.log_time;
        BlobPlacer::new(&self.node, policy, purpose, log_time.max(self.now()))
    }

    /// Moves objects into a pack whose chunks are durable, and returns how many were still at their old location.
    /// `data_bytes` is the total size of the pack's objects. The pack is recorded once any object was moved.
    /// `relabel` is [`StorePack::relabel`]. A locked object stays where it is if the pack has less redundancy.
    ///
    /// # Errors
    /// After any error the pack may still be recorded, now or later.
    pub async fn store_pack(
        &self,
        extent: &Extent,
        data_bytes: u64,
        moves: &[PackMove],
        relabel: &[PolicyName],
    ) -> Result<usize, Error> {
        let map = self.node.registry.map()?;
        let places = moves.iter().map(|pack_move| pack_move.from.location);
        let effect = self.effect_on_small(places, &extent.policy, map.encoding_of(extent))?;
        let mut permitted = Vec::new();
        for pack_move in moves {
            let from = &pack_move.from;
            let is_forbidden = effect.weakens(from.location) && self.is_locked(&from.key())?;
            if !is_forbidden {
                permitted.push(pack_move.clone());
            }
        }
        let mut moved = 0;
        let delete_grace = self.pack_grace_micros(extent.blob);
        for command in StorePack::split(extent, data_bytes, permitted, delete_grace) {
            let command = StorePack { relabel: relabel.to_vec(), ..command };
            match self.propose_conversion(Conversion::StorePack(Box::new(command)), &effect).await {
                Ok(CommandResponse::Moved { contents, .. }) => moved += contents as usize,
                Ok(_) => {
                    return Err(Error::internal(
                        "StorePack returned the result of another command",
                    ));
                }
                // This command has moved nothing, but the other commands still may.
                Err(error) if error.kind == ErrorKind::Conflict => {}
                Err(error) => return Err(error),
            }
        }
        Ok(moved)
    }

    /// Points a small object at its own durable chunks. Returns whether it was still at its old location.
    ///
    /// # Errors
    /// After any error the version may still reference the chunks, now or later.
    pub async fn store_unpacked(
        &self,
        small_object: &SmallObjectInfo,
        extent: Extent,
    ) -> Result<bool, Error> {
        let from = small_object.at.clone();
        let delete_grace = self.pack_grace_micros(extent.blob);
        let map = self.node.registry.map()?;
        let new = map.encoding_of(&extent);
        let effect = self.effect_on_small([from.location], &small_object.policy, new)?;
        self.check_lock(&from.key(), &effect)?;
        let unpack = Unpack { from, extent, delete_grace, reserved: None };
        match self.propose_conversion(Conversion::Unpack(Box::new(unpack)), &effect).await {
            Ok(_) => Ok(true),
            Err(error) if error.kind == ErrorKind::Conflict => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Sets the policies whose last pack failed in this partition, with the reasons. The node accepts no
    /// inline data for them until a later call omits them.
    pub fn set_failures(&self, failures: Vec<(PolicyName, String)>) {
        self.node.packs.failures.lock().insert(self.id(), failures);
    }

    /// Records an inline object that does not match its hash, for the node's status.
    pub fn note_corrupt(&self, number: u64) {
        let mut corrupt = self.node.packs.corrupt.lock();
        if corrupt.len() < MAX_CORRUPT_OBJECTS {
            corrupt.insert((self.id(), number));
        }
    }

    /// How long to keep the old packs whose objects move into the blob `into`, in microseconds. The time is short if
    /// `into` is written to free space in a full cluster.
    fn pack_grace_micros(&self, into: BlobId) -> u64 {
        let grace = self.node.config.bounded_pack_grace();
        let grace = if into.makes_room() { grace.min(SHORT_GRACE) } else { grace };
        grace.as_micros() as u64
    }

    pub(super) fn read<T>(
        &self,
        read: impl FnOnce(&dyn Read) -> Result<T, Failure>,
    ) -> Result<T, Error> {
        read(&*self.partition.local_view()).map_err(to_error)
    }

    pub(super) async fn propose(&self, command: Command) -> Result<CommandResponse, Error> {
        self.partition
            .propose(self.node.now(), None, command)
            .await
            .map_err(|error| self.convert_error(error))
    }

    fn convert_error(&self, request_error: RequestError) -> Error {
        let deposed = format!("this node no longer leads partition {}", self.id());
        match request_error {
            RequestError::Failed(error) => error,
            RequestError::NotLeader { proposed: true, .. } => Error::indeterminate(deposed),
            RequestError::NotLeader { proposed: false, .. } => Error::unavailable(deposed),
        }
    }
}

pub(super) fn to_error(failure: Failure) -> Error {
    match failure {
        Failure::Rejected(error) => error,
        Failure::Fatal(fatal) => fence::read_error(fatal),
    }
}
