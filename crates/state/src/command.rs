//! The commands of a partition.

mod access_key;
mod bucket;
mod container;
mod conversion;
mod directory;
mod growth;
mod iam;
mod level;
mod lock;
mod maintenance;
mod members;
mod object;
mod pack;
mod queue;
mod quota;
mod reencode;
mod replication;
mod revision;
mod sites;
mod snapshot;
mod upload;

use model::{
    AccessKeyId, AccountName, Administrative, BlobId, ChunkName, Claim, ContainerId, ContainerName,
    EventId, IdentityName, KmsKey, Liveness, NodeId, PartitionId, PoliciesBind, Policy, PolicyName,
    Properties, Rules, UserName, Versioning, VolumeId,
};
use serde::{Deserialize, Serialize};

pub use access_key::{AccessKeyRef, PutAccessKey, PutExpiringKey, PutMasterKey};
pub use bucket::{ClaimBucket, DatedState, ExpectedJob, MAX_EVENT_BATCH, PutDocument, RecordJob};
pub use container::{CorrectCounters, Flush, MAX_REMOVED, Purge, PurgeCursor, SetFrozen};
pub use conversion::{Conversion, RatedConversion};
pub use directory::{InitCluster, PutUser, RegisterVolume};
pub use iam::{PutIdentity, SetSuspended, SuspensionTarget};
pub use lock::{FlushUnlocked, LockContainer, LockObject};
pub use maintenance::{AdvanceWorker, OpenVolume, SetWorker, VolumeMark};
pub use members::{Adoption, BeginRecovery, SetMembers};
pub use object::{
    ChunkMapSource, Commit, CommitExtent, CommitMode, DeleteObject, Drain, Expire, MAX_EXPIRED,
    MAX_EXTENTS, MAX_INLINE_METACHUNKS, MAX_METACHUNKS, METACHUNKS_PER_PAGE, StagePage, Truncate,
    UpdateObject,
};
pub use pack::{
    MAX_MOVES, MAX_PACK_CONTENTS, MAX_PACK_METACHUNKS, PackMove, SmallVersion, StorePack, Unpack,
};
pub use queue::{
    AnnouncedChunk, DamagedChunk, DeletionKey, IntactPositions, MAX_LOST, PackCursor, PartCursor,
    PartId, PostponedDeletion, RecordScan, RepairKey, ScanCursor, ScanStep, SwapChunk,
};
pub use quota::{MarkQuotas, WithinQuota};
pub use reencode::{FinishTransition, QueueTransition, ReplaceExtent, SetGoal, VersionKey};
pub use replication::{
    HealData, RecordReplication, SetReplica, SetReplication, SyncObject, SyncedVersion,
};
pub use revision::{
    DescribeObject, ImportExtras, ImportObject, MakeCurrent, RemoveObject, Reserved, StoreExtras,
    StoreObject, VersionPayload,
};
pub use sites::{SetBucketSite, SetSite, Share};
pub use snapshot::{
    CreateSnapshot, DiscardSnapshot, DropImported, ImportBody, ImportVersion, PublishSnapshot,
};
pub use upload::{
    AbortUpload, CompleteUpload, CreateUpload, RemoveParts, SelectedParts, StorePart,
};

/// A mutation of a partition's state. Add new commands at the end: the log stores the variant index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Creates an account, unless it exists. Returns `Created`.
    CreateAccount {
        account: AccountName,
        /// Its initial properties.
        properties: Properties,
    },
    /// Changes an account's properties. Returns `Done`.
    UpdateAccount { account: AccountName, properties: PropertyChanges },
    /// Removes an account; rejected while it lists containers. Returns `Done`.
    DeleteAccount { account: AccountName },
    /// Applies container states from another partition to their accounts. Returns `Done`.
    ApplyContainerStates {
        /// The partition of the containers.
        source: PartitionId,
        /// In order of their indexes.
        states: Vec<ContainerState>,
    },
    /// Creates a container, unless it exists. Returns `Created`.
    CreateContainer(CreateContainer),
    /// Changes a container, and always reports its state to its account again. Returns `Done`.
    UpdateContainer(UpdateContainer),
    /// Removes a container; rejected while it has versions other than delete markers. Returns
    /// `ContainerDeleted`.
    DeleteContainer { container: ContainerId },
    /// Commits uploaded chunks as a version. Returns `Committed`.
    Commit(Box<Commit>),
    /// Removes an object or a version, or covers it with a delete marker. Returns
    /// `ObjectDeleted`.
    DeleteObject(DeleteObject),
    /// Changes the metadata of a version. Returns `Done`.
    UpdateObject(UpdateObject),
    /// Prevents a blob from being committed. Rejected (conflict) if it already was. Returns `Done`.
    Abort { blob: BlobId },
    /// Advances the GC watermark (*fence*): write ids minted before `millis` are rejected from now on. A value below
    /// the current one changes nothing. Returns `Fence`.
    RaiseFence {
        /// In milliseconds since 1970; not after log time.
        millis: u64,
    },
    /// Removes delivered states from the outbox. Returns `Done`.
    OutboxDelivered {
        /// Log indexes of the states.
        indexes: Vec<u64>,
    },
    /// Removes or postpones entries of the deletion queue. Returns `Done`.
    DeletionsDone {
        /// Entries whose chunks are all gone.
        done: Vec<DeletionKey>,
        /// Entries to try again later.
        postponed: Vec<PostponedDeletion>,
    },
    /// Queues verified damage for repair. Skips chunks that the chunk map no longer references.
    /// Returns `Done`.
    QueueRepair {
        /// The chunks that are missing or damaged.
        damages: Vec<DamagedChunk>,
    },
    /// Removes positions that need no repair from the repair queue. Returns `Done`.
    RepairsDone {
        /// The positions that were found intact, for each queue entry.
        whole: Vec<IntactPositions>,
    },
    /// Replaces a chunk reference with a rebuilt or moved chunk, by compare-and-set. The new chunk must
    /// have been announced by `BeginRebuilds`. Returns `Done`.
    Swap(SwapChunk),
    /// Upgrades the partition's feature level. Returns `Done`.
    RaiseFeatureLevel {
        /// The new feature level; a lower one than the current changes nothing.
        level: u32,
    },
    /// Bootstraps the cluster, unless it exists. Returns `Created`.
    InitCluster(InitCluster),
    /// Registers a volume, or records that it moved. Returns `Volume`.
    RegisterVolume(RegisterVolume),
    /// Marks a volume up or down. Returns `Done`.
    SetLiveness {
        volume: VolumeId,
        /// Up or down.
        liveness: Liveness,
    },
    /// Sets the administrative state of a volume. Returns `Done`.
    SetAdministrative {
        volume: VolumeId,
        /// The state that the operator wants.
        administrative: Administrative,
    },
    /// Creates or changes a policy. Returns `Done`.
    SetPolicy {
        policy: Policy,
        /// Also make it the cluster's default.
        make_default: bool,
    },
    /// Sets the address of a metadata node. Returns `Done`.
    UpdateNode {
        id: NodeId,
        /// `host:port`.
        address: String,
    },
    /// Writes a page of a chunk map that is to be committed. Returns `Done`.
    StagePage(Box<StagePage>),
    /// Truncates a version. Returns `Committed`.
    Truncate(Box<Truncate>),
    /// Deletes the data of a version and keeps its metadata. Idempotent. Returns `Done`.
    Drain(Drain),
    /// Removes all but the newest N versions of each object. Returns `Purged`.
    Purge(Purge),
    /// Empties a container. Returns `Flushed`.
    Flush(Flush),
    /// Freezes or thaws a container. Returns `Done`.
    SetFrozen(SetFrozen),
    /// Reports a container's state, or its absence, to the account again. Returns `ContainerRefreshed`.
    RefreshContainer {
        /// The account it is in.
        account: AccountName,
        container: ContainerName,
    },
    /// Runs one bounded step of recomputing an account's totals. Returns `AccountRefreshed`.
    RefreshAccount { account: AccountName },
    /// Empties the list of an account's containers, and its counters with it; containers and
    /// objects stay. Returns `AccountFlushed`.
    FlushAccount { account: AccountName },
    /// Records the progress of a scan for the chunks of a volume. Returns `Done`.
    RecordScan(RecordScan),
    /// Creates the hidden target of a snapshot. Returns `SnapshotTarget`.
    CreateSnapshot(CreateSnapshot),
    /// Writes a version into the hidden target of a snapshot. Returns `Done`.
    ImportVersion(Box<ImportVersion>),
    /// Removes versions from the hidden target of a snapshot again. Returns `Done`.
    DropImported(DropImported),
    /// Makes the target of a snapshot visible and permanently frozen. Returns `Done`.
    PublishSnapshot(PublishSnapshot),
    /// Removes the hidden target of a snapshot. Returns `Flushed`.
    DiscardSnapshot(DiscardSnapshot),
    /// Creates or changes a user. Returns `Done`.
    PutUser(PutUser),
    /// Removes a user; rejected for the last operator. Returns `Done`.
    DeleteUser { name: UserName },
    /// Announces chunks before they are written, so that none is orphaned if the writer fails.
    /// Returns `Done`.
    BeginRebuilds { rebuilds: Vec<AnnouncedChunk> },
    /// Abandons announced chunks that are still unreferenced: they can no longer be swapped in, and are
    /// queued for deletion. Returns `Done`.
    EndRebuilds {
        chunks: Vec<ChunkName>,
        /// How long until they are deleted, in microseconds.
        delete_grace: u64,
    },
    /// Sets the list of lost volumes: commits that reference them are queued for repair, and no chunk
    /// is moved to them. Returns `Done`.
    SetLost { volumes: Vec<VolumeId> },
    /// Removes expired versions of a container. Returns `Expired`.
    Expire(Expire),
    /// Corrects the counters of a container. Returns `Done`.
    CorrectCounters(CorrectCounters),
    /// Commits uploaded data as a version, by the rules of S3 or Swift. Returns `Stored`.
    StoreObject(Box<StoreObject>),
    /// Removes a version or delete marker, or leaves an object without a current version. Returns `Removed`.
    RemoveObject(RemoveObject),
    /// Makes a version current. Returns `Stored`.
    MakeCurrent(MakeCurrent),
    /// Changes the metadata of a version. Returns `Stored`.
    DescribeObject(Box<DescribeObject>),
    /// Removes a container; rejected while it has a revision that is visible to the protocol. Returns
    /// `ContainerDeleted`.
    DeleteEmptyContainer {
        container: ContainerId,
        /// The protocol.
        rules: Rules,
    },
    /// Writes a revision into the hidden target of a snapshot. Returns `Done`.
    ImportObject(Box<ImportObject>),
    /// Sets the object lock of a container. Returns `Created`.
    LockContainer(LockContainer),
    /// Changes the lock of a version. Returns `Stored`.
    LockObject(LockObject),
    /// Removes all revisions of a container that are not locked. Returns `Purged`.
    FlushUnlocked(FlushUnlocked),
    /// Replaces the encrypted copies of the master key. Returns `Done`.
    PutMasterKey(PutMasterKey),
    /// Creates or changes an access key. Returns `AccessKey`.
    PutAccessKey(PutAccessKey),
    /// Removes an access key. Returns `Done`.
    DeleteAccessKey(AccessKeyRef),
    /// Reserves a bucket name for an account. Returns `Claim`.
    ClaimBucket(ClaimBucket),
    /// Frees a bucket name, unless its reservation was renewed or replaced. Returns `Done`.
    ReleaseBucket {
        bucket: ContainerName,
        /// The reservation that the proposer read.
        claim: Claim,
    },
    /// Applies container states like `ApplyContainerStates`, with their creation times. Returns `Done`.
    TakeOverContainers {
        /// The partition of the containers.
        source: PartitionId,
        /// In order of their indexes.
        states: Vec<DatedState>,
    },
    /// Starts a multipart upload. Returns `UploadCreated`.
    CreateUpload(Box<CreateUpload>),
    /// Adds a part to an upload. Returns `PartStored`.
    StorePart(Box<StorePart>),
    /// Completes a multipart upload into a version. Returns `Stored`.
    CompleteUpload(Box<CompleteUpload>),
    /// Aborts a multipart upload. Returns `Done`.
    AbortUpload(AbortUpload),
    /// Removes orphan parts. Returns `Done`.
    RemoveParts(RemoveParts),
    /// Writes or removes a bucket configuration. Returns `DocumentPut`.
    PutDocument(PutDocument),
    /// Removes the oldest events of a container, which were delivered. Returns `Done`.
    EventsDone {
        container: ContainerId,
        /// The last delivered event.
        through: EventId,
    },
    /// Acquires a job, or records its progress or completion. Returns `Job`.
    RecordJob(Box<RecordJob>),
    /// Moves the data of small objects into a pack. Returns `Moved`.
    StorePack(Box<StorePack>),
    /// Moves the data of a small object into chunks of its own. Returns `Done`.
    Unpack(Box<Unpack>),
    /// Records a step of a worker. Returns `Done`.
    AdvanceWorker(Box<AdvanceWorker>),
    /// Changes the settings of a worker. Returns `Done`.
    SetWorker(SetWorker),
    /// Registers a volume like `RegisterVolume`, with the ids of its recent starts. Returns `Volume`.
    OpenVolume(Box<OpenVolume>),
    /// Changes the status of a volume. Returns `Done`.
    MarkVolume {
        volume: VolumeId,
        /// The change.
        mark: VolumeMark,
    },
    /// Changes the metadata nodes. Returns `Done`.
    SetMembers(Box<SetMembers>),
    /// Stores a single-use token. Returns `Done`.
    PutToken {
        /// The hash of its secret.
        hash: model::Hash,
        /// Its purpose.
        kind: model::TokenKind,
        /// Its lifetime, in log time.
        seconds: u64,
    },
    /// Consumes a token. Returns `Token`.
    UseToken {
        /// The hash of its secret.
        hash: model::Hash,
    },
    /// Starts a new cluster generation after a restore. Returns `Done`.
    BeginRecovery(BeginRecovery),
    /// Adopts chunks, even ones older than the GC watermark. Rejected (conflict) outside a recovery, because
    /// only a recovery suspends garbage collection. Returns `Done`.
    Adopt(Vec<Adoption>),
    /// Records a recovery pass over the volumes. Returns `Done`.
    RecordRecovery(model::RecoveryPass),
    /// Ends a recovery, if there is one. Returns `Done`.
    FinishRecovery,
    /// Registers a volume, and sets its class. Returns `Volume`.
    OpenKind {
        volume: Box<OpenVolume>,
        /// Its class, and whether it is a remote volume.
        kind: model::VolumeKind,
    },
    /// Sets a policy and its class. Returns `Done`.
    SetPolicyClass {
        policy: model::Policy,
        class: Option<model::Class>,
        /// Whether it becomes the default.
        make_default: bool,
    },
    /// A write under the quota of its account. Returns the write's response.
    WithinQuota(Box<WithinQuota>),
    /// Requests another policy for a version. Returns `Changed`.
    QueueTransition(QueueTransition),
    /// Gives a version its requested policy, once its data has moved. Returns `Changed`.
    FinishTransition(FinishTransition),
    /// Replaces an extent, or its tail, with the same bytes in another code. Returns `Done`.
    ReplaceExtent(Box<ReplaceExtent>),
    /// Sets the redundancy goal of a policy. Returns `Done`.
    SetGoal(Box<SetGoal>),
    /// Creates or replaces an identity. Returns `Written`.
    PutIdentity(Box<PutIdentity>),
    /// Deletes an identity that has no holders, and with a user's identity the user. Returns `Done`.
    DeleteIdentity {
        name: IdentityName,
        /// The revision that it must have.
        revision: Option<u64>,
    },
    /// Creates a KMS key, or replaces the one with the same revision. Returns `Written`.
    PutKmsKey(Box<KmsKey>, Option<Reserved>),
    /// Sets the APIs that bucket policies bind. Returns `Done`.
    SetPoliciesBind(PoliciesBind),
    /// Changes the replication of a container. Returns `Progress`.
    SetReplication(SetReplication),
    /// Records a step of a replication job. Returns `Done`.
    RecordReplication(RecordReplication),
    /// Changes the state of a replica. Returns `Session` if it opens one, and otherwise `Progress`.
    SetReplica(SetReplica),
    /// Changes an object of a replica. Returns `Progress`.
    SyncObject(Box<SyncObject>),
    /// A conversion, with the data that it would weaken. Returns the conversion's response.
    RatedConversion(RatedConversion),
    /// Sets the least parity that new data may have. Returns `Done`.
    SetMinParity(u8),
    /// Deletes a KMS key that [is unused](KmsKey::is_unused). Returns `Done`.
    DeleteKmsKey {
        /// The key's account.
        account: AccountName,
        /// The key's name.
        name: String,
    },
    /// Suspends a user or an account, or lifts the suspension. Returns `Done`.
    SetSuspended(SetSuspended),
    /// Creates or changes an access key, and sets its expiry. Returns `AccessKey`.
    PutExpiringKey(PutExpiringKey),
    /// Replaces lost data with equal bytes. Returns `Done`.
    HealData(Box<HealData>),
    /// Starts a comparison that reads all data. Returns `Progress`.
    VerifyData {
        /// The source.
        container: ContainerId,
        /// As in [`SetReplication`].
        incarnation: u64,
    },
    /// Adds to what a comparison has checked. Returns `Done`.
    RecordDataCheck {
        /// The source.
        container: ContainerId,
        /// The holder of the job's lease.
        holder: model::JobId,
        /// What the job has checked since its last such command.
        check: model::DataCheck,
    },
    /// Changes a remote, an account mirror, or an item that it shares.
    SetSite(Box<SetSite>),
    /// Changes a container's part in a mirror.
    SetBucketSite(Box<SetBucketSite>),
    /// Counts the time that the clock has skipped as passed. Returns `Done`.
    ConfirmClock,
    /// Suspends the grants to those of these accounts that have no users and IAM roles. Returns `Done`.
    ///
    /// The conversion of a store below feature level 13 logs it before it raises the level.
    SuspendUnusedGrants(Vec<AccountName>),
    /// Records the hash that checks the healing of a version that has none of its own. Does nothing if the version is
    /// gone, has a hash, or may have other data by now. Returns `Done`.
    RecordMirrorHash {
        at: VersionKey,
        /// The BLAKE3 of its stored bytes.
        hash: model::Hash,
        /// Its time of modification when those bytes were located.
        modified: u64,
    },
    /// Records the entry's date as the last use of these access keys, at most hourly for each. Returns `Done`.
    RecordKeyUses(Vec<AccessKeyId>),
    /// Changes a replica set, or advances the move of a partition. Returns `Done`.
    ChangeSets(Box<model::SetChange>),
    /// Replaces the note on the steps of a recovery. Returns `Done`.
    NoteRecovery(model::RecoveryNote),
    /// Records in the directory which accounts have a quota. Returns `Done`.
    MarkQuotas(MarkQuotas),
    /// Makes a policy the default, unless an operator has chosen one. Returns `Done`.
    FitDefaultPolicy(model::PolicyName),
    /// Records a logout from the console. Returns `Done`.
    EndLogin(Box<model::iam::ConsoleLogin>),
    /// Stores a share link. Returns `Done`.
    PutShareLink(Box<model::iam::ShareLink>),
    /// Ends a share link, if it exists. Returns `Done`.
    DeleteShareLink {
        /// The user or IAM role that has the link.
        principal: IdentityName,
        id: AccessKeyId,
    },
    /// Removes delivered events from any place in a container's queue. Returns `Done`.
    RemoveEvents {
        container: ContainerId,
        /// At most [`MAX_EVENT_BATCH`]. Those that are not queued are ignored.
        events: Vec<EventId>,
    },
    /// Turns the compression of new data on or off. Returns `Done`.
    SetCompression(bool),
}

impl From<Conversion> for Command {
    fn from(conversion: Conversion) -> Self {
        match conversion {
            Conversion::ReplaceExtent(command) => Self::ReplaceExtent(command),
            Conversion::StorePack(command) => Self::StorePack(command),
            Conversion::Unpack(command) => Self::Unpack(command),
            Conversion::FinishTransition(command) => Self::FinishTransition(command),
        }
    }
}

/// Changes of properties, applied in this order: `clear`, `remove`, `set`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PropertyChanges {
    /// Removes all existing properties.
    pub clear: bool,
    /// Keys to remove; missing ones are ignored.
    pub remove: Vec<String>,
    /// Properties to add or replace.
    pub set: Properties,
}

impl PropertyChanges {
    /// Whether it changes nothing.
    pub fn is_empty(&self) -> bool {
        !self.clear && self.remove.is_empty() && self.set.is_empty()
    }

    /// The properties after the changes.
    pub fn apply_to(&self, mut properties: Properties) -> Properties {
        if self.clear {
            properties.clear();
        }
        for key in &self.remove {
            properties.remove(key);
        }
        properties.extend(self.set.clone());
        properties
    }
}

/// A container as its own partition sees it after the change at a log index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerState {
    /// The log index of the change in the container's partition.
    pub index: u64,
    /// The account it is in.
    pub account: AccountName,
    pub container: ContainerName,
    /// Its counters; absent when the container is gone.
    pub counters: Option<ContainerCounters>,
}

/// The counters of a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerCounters {
    /// Versions, delete markers not counted.
    pub objects: u64,
    /// Bytes of all versions.
    pub bytes: u64,
    /// Objects that have a current version.
    pub live_objects: u64,
    /// Bytes of those versions.
    pub live_bytes: u64,
    /// Log time of the last change, in microseconds since 1970.
    pub modified: u64,
}

/// Creates a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateContainer {
    /// The account it is in; it need not exist.
    pub account: AccountName,
    pub container: ContainerName,
    /// Its own policy, which the proposer has looked up.
    pub policy: Option<PolicyName>,
    /// How many versions it keeps.
    pub versioning: Versioning,
    /// Maximum number of bytes it may hold.
    pub quota: Option<u64>,
    /// Its initial properties.
    pub properties: Properties,
}

/// Changes a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateContainer {
    pub container: ContainerId,
    pub properties: PropertyChanges,
    /// `None`: unchanged; `Some(None)`: back to the cluster's default.
    pub policy: Option<Option<PolicyName>>,
    /// `None`: unchanged.
    pub versioning: Option<Versioning>,
    /// `None`: unchanged; `Some(None)`: removes the limit.
    pub quota: Option<Option<u64>>,
}
