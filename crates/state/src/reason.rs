//! The reasons for which a command is rejected, and their messages.
//!
//! The reply to a request is part of the replicated state. A rejection is recorded as a
//! [`Reason`]: a code with arguments, and no wording. So the messages here can change freely, except that:
//!
//! - clients of release 0.5 recognize a frozen container by the end of the message;
//! - its gateways recognize the rejections of a replica in the same way ([`ReplicaRefusal`]);
//! - so a conflict about a container may end with a name only if the message begins with "another job";
//! - its command line replaces the words "no container" with "no bucket";
//! - gateways of 0.5 recognize a quota by the start of the message.
//!
//! A caller who may write or delete need not be allowed to read. So a message about an object or a quota has only what
//! the request has named, and the rule that rejects it: no ETag, size, version, usage or other name. Older arguments of
//! that kind stay, because they are recorded.

use crate::{
    MAX_EVENT_BATCH, MAX_EXPIRED, MAX_EXTENTS, MAX_LOST, MAX_METACHUNKS, MAX_MOVES,
    MAX_PACK_CONTENTS, MAX_REMOVED, METACHUNKS_PER_PAGE,
};
use model::{
    AccessKeyId, AccountName, AccountNumber, BlobId, ChunkName, Class, ClusterId, ContainerId,
    ContainerName, ContentId, Error, ErrorCause, ErrorKind, Failures, IdentityName, KmsKey,
    LockMode, MAX_ACCESS_KEYS, MAX_CHUNK_BLOCKS, MAX_CONDITIONS, MAX_DOCUMENT_BYTES, MAX_GRANTS,
    MAX_PARTS, MAX_SMALL_BYTES, MAX_STEP_NAMES, MAX_WIDTH, Method, NodeId, ObjectName, PartitionId,
    PolicyName, Quota, QuotaExcess, QuotaScope, QuotaUnit, ReplicaRefusal, Role, SetId, Subject,
    UploadId, Usage, UserName, Version, VolumeId, Which, Worker, WorkerChange, WriteId,
    iam::MAX_IDENTITIES, rejection::FROZEN_UNTIL_THAWED,
};
use serde::{Deserialize, Serialize};
use std::fmt::Display;

/// Declares each reason as `Name { arguments } => kind, subject, message;`.
macro_rules! reasons {
    ($($name:ident $({ $($field:ident: $type:ty),* })? => $kind:ident, $subject:ident, $message:expr;)*) => {
        /// Why a command was rejected. The code of a reason is its position, so add new ones at the end, and
        /// never change the arguments of a released one. `FORMAT.md` lists the codes.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        pub(crate) enum Reason { $($name $({ $($field: $type),* })?,)* }

        impl Reason {
            /// The name and the arguments of each reason, by code.
            #[cfg(test)]
            pub(crate) const ALL: &[(&str, &[(&str, &str)])] =
                &[$((stringify!($name), &[$($((stringify!($field), stringify!($type))),*)?]),)*];

            /// The error that the caller receives.
            pub(crate) fn to_error(&self) -> Error {
                match self {
                    $(Self::$name $({ $($field),* })? => {
                        $($(let _ = $field;)*)?
                        let error = Error::new(ErrorKind::$kind, Subject::$subject, $message);
                        Error { cause: self.cause(), ..error }
                    })*
                }
            }
        }
    };
}

reasons! {
    // Cluster, nodes and policies
    ClusterNotInitialized => Unavailable, Request,
        "the cluster is not initialized yet: wait until its metadata nodes have started";
    OtherCluster { cluster: ClusterId } => Conflict, Request,
        format!("the metadata already belongs to cluster {cluster}");
    InvalidNodeIds => Invalid, Request,
        "a cluster needs at least one metadata node, and each node needs a unique id";
    InvalidPartitionCount { partitions: u32, max: u32 } => Invalid, Request,
        format!("a cluster must have 1 to {max} partitions, not {partitions}");
    InvalidAddress { length: usize, max: usize } => Invalid, Request,
        format!("an address must be 1 to {max} bytes long, not {length}");
    NoSuchNode { node: NodeId } => NotFound, Node,
        format!("there is no metadata node {node}");
    MembersChanged => Conflict, Node,
        "another request changed the metadata nodes: try again";
    InvalidVoters => Invalid, Request,
        "a cluster needs at least one voter, and every voter must be one of its metadata nodes";
    UnknownDefaultPolicy { policy: PolicyName } => Invalid, Policy,
        format!("the default policy {policy} is not one of the cluster's policies");
    UnknownSmallPolicy { policy: PolicyName, small: PolicyName } => Invalid, Policy,
        format!(
            "policy {policy} cannot use {small} for small objects: choose another policy that \
             exists"
        );
    InvalidMethod { data: usize, parity: usize } => Invalid, Request,
        format!(
            "a policy needs at least one data fragment and at most {MAX_WIDTH} chunks in all, \
             not {data}+{parity}"
        );
    InvalidPolicyBlocks { policy: PolicyName, blocks: u32 } => Invalid, Request,
        format!(
            "policy {policy}: a chunk must have 1 to {MAX_CHUNK_BLOCKS} blocks of 64 KiB, not \
             {blocks}"
        );
    EmptyClass { class: Class } => Invalid, Policy,
        format!(
            "no volume has the class {class}: first set it in the configuration of a chunk \
             server"
        );

    // Volumes and workers
    NoSuchVolume { volume: VolumeId } => NotFound, Volume,
        format!("there is no volume {volume}");
    VolumeRemoved { volume: VolumeId } => Precondition, Volume,
        format!(
            "volume {volume} was removed, and its data is no longer needed: to reuse the disk, \
             run `cairn volume wipe PATH` on its machine"
        );
    InvalidVolumeIdentity => Invalid, Request,
        "the identity of a volume must be 1 to 128 bytes long";
    DuplicateVolume { volume: VolumeId, identity: String, address: String } => Conflict, Volume,
        format!(
            "volume {volume} with identity {identity} is already up at {address}: two volumes \
             must not have the same identity"
        );
    PauseTooLong => Invalid, Request,
        "a host can be paused for 24 hours at most: renew the pause later, or drain the host";
    VolumeCameBack { volume: VolumeId } => Conflict, Volume,
        format!("volume {volume} was not removed, because it has responded in the meantime");
    DriveNameTooLong => Invalid, Request,
        "the path, device, model or serial number of a disk is longer than 4096 bytes";
    RemoteVolumeWithoutClass => Invalid, Request,
        "a volume in a provider's bucket needs a class";
    ClassHasRemoteVolumes { volume: VolumeId, class: Class } => Conflict, Volume,
        format!(
            "a class cannot mix disks and buckets, and volume {volume} of class {class} is a \
             bucket: choose another class"
        );
    ClassHasDisks { volume: VolumeId, class: Class } => Conflict, Volume,
        format!(
            "a class cannot mix disks and buckets, and volume {volume} of class {class} is a \
             disk: choose another class"
        );
    StaleWorkerStep { worker: Worker } => Conflict, Partition,
        format!("the step of worker {worker} is stale: its progress has changed");
    InvalidWorkerChange { worker: Worker, change: WorkerChange } => Invalid, Request,
        match change.check(*worker) {
            Ok(()) => format!("a pass of worker {worker} needs `cairn cluster upgrade`"),
            Err(error) => error.message,
        };
    NoRecovery => Conflict, Request,
        "no recovery is in progress";
    OwnerMissing { blob: BlobId } => Internal, Request,
        format!("the owner of blob {blob} is missing from the metadata");
    InvalidAdoption => Invalid, Request,
        "an adopted metachunk must keep its length and width, and have at most one chunk on \
         each volume";

    // Users, access keys and tokens
    NoSuchUser { user: UserName } => NotFound, User,
        format!("there is no user {user}");
    UserExists { user: UserName } => AlreadyExists, User,
        format!("user {user} already exists: use `cairn user set {user}` to change it");
    IncompleteUser => Invalid, Request,
        "a new user needs a role and a key";
    LastOperator { user: UserName } => Conflict, User,
        format!("user {user} is the last operator: create or enable another operator first");
    WrongRole { user: UserName, role: Role } => Invalid, User,
        message_of(user.check_role(*role));
    NoSuchAccessKey { key: AccessKeyId } => NotFound, User,
        format!("there is no access key {key}");
    AccessKeyExists { key: AccessKeyId } => AlreadyExists, User,
        format!("access key {key} already exists: choose another id");
    TooManyAccessKeys { user: UserName } => Exhausted, User,
        format!("user {user} already has {MAX_ACCESS_KEYS} access keys: delete one first");
    KeyPolicyTooLong { max: usize } => Invalid, Request,
        format!("the policy of an access key must not be longer than {max} bytes");
    KeyDisabledByOperator { key: AccessKeyId } => Denied, User,
        format!("an operator has restricted access key {key}: only an operator can enable it");
    KeyPolicySetByOperator { key: AccessKeyId } => Denied, User,
        format!(
            "an operator has restricted access key {key}: only an operator can change its \
             policy"
        );
    KeyRestrictedByOperator { key: AccessKeyId } => Denied, User,
        format!(
            "an operator has restricted access key {key}: only an operator can delete it; its \
             user can disable it"
        );
    InvalidMasterKey { length: usize } => Invalid, Request,
        format!("the master key must have one or two encrypted copies of {length} bytes each");
    MasterKeyChanged => Conflict, Request,
        "another request changed the master key: try again";
    InvalidToken => Denied, Request,
        "the token is wrong, used or expired: `cairn token` makes a new one";
    InvalidTokenLifetime => Invalid, Request,
        "the lifetime of a token must be between one second and one day";
    TooManyTokens { max: usize } => Conflict, Request,
        format!("there are already {max} unused tokens: use them, or wait until they expire");

    // Accounts and containers
    NoSuchAccount { account: AccountName } => NotFound, Account,
        format!("there is no account {account}");
    AccountNotEmpty { account: AccountName, containers: u64 } => Conflict, Account,
        format!("account {account} still has buckets: it must be empty to be deleted");
    AccountQuotaExceeded {
        account: AccountName, quota: Quota, before: Usage, after: Usage
    } => Exhausted, Account,
        message_of(quota.check(QuotaScope::Account(account.clone()), *before, *after));
    EmptyPropertyKey => Invalid, Request,
        "the key of a property must not be empty";
    PropertiesTooLarge { bytes: usize } => Invalid, Request,
        format!("the properties have {bytes} bytes in all; at most 65536 are allowed");
    NoSuchContainer { id: ContainerId } => NotFound, Container,
        format!("there is no container {id}");
    ContainerRecreated { container: ContainerName } => Conflict, Container,
        format!(
            "bucket {container} was deleted and created again during the request: start over"
        );
    ContainerHasVersions { container: ContainerName, versions: u64 } => Conflict, Container,
        format!("bucket {container} is not empty: delete its objects and their versions first");
    ContainerNotEmpty { container: ContainerName } => Conflict, Container,
        format!(
            "bucket {container} is not empty: delete its versions and delete markers first"
        );
    ContainerFrozen { container: ContainerName } => Conflict, Container,
        format!("bucket {container} {FROZEN_UNTIL_THAWED}");
    ContainerFrozenForSnapshot { container: ContainerName } => Unavailable, Container,
        format!("bucket {container} is frozen while a snapshot of it is made: try again later");
    LeaseOnFrozenContainer { container: ContainerName } => Conflict, Container,
        format!("cannot start the snapshot: bucket {container} is frozen for good");
    FrozenByOtherJob { container: ContainerName } => Unavailable, Container,
        format!("another job has frozen bucket {container}: try again when it has finished");
    InvalidFreezeLease { until: u64, now: u64 } => Invalid, Request,
        format!(
            "a lease must end within the next hour, but it ends at {until} and log time is \
             {now} (in microseconds)"
        );
    TooFewVersionsKept => Invalid, Request,
        "a bucket with a version limit must keep at least 2 versions";
    InvalidNewestCount { kept: u32, max: u32 } => Invalid, Request,
        format!("a bucket can keep its newest 1 to {max} versions, not {kept}");
    ByteLimitExceeded {
        container: ContainerName, quota: u64, used: u64, size: u64
    } => Exhausted, Container,
        byte_limit_error(container, *quota).message;
    ContainerQuotaExceeded {
        container: ContainerName, quota: Quota, before: Usage, after: Usage
    } => Exhausted, Container,
        message_of(quota.check(QuotaScope::Bucket(container.clone()), *before, *after));
    ConfigurationTooLarge => Invalid, Request,
        format!("a bucket configuration must not be larger than {MAX_DOCUMENT_BYTES} bytes");
    JobNotAvailable => Conflict, Request,
        "the job is not due, another gateway has acquired it, or its configuration has changed";
    InvalidJobStep => Invalid, Request,
        "the lease of a job must not exceed five minutes, and its cursor must not exceed 4 KiB";
    TooManyEvents => Invalid, Request,
        format!("one command can acknowledge at most {MAX_EVENT_BATCH} events");
    TooManyLockedVersions => Denied, Object,
        "too many versions are locked for this client: empty the bucket with a newer client";

    // Snapshots
    SnapshotOfItself => Invalid, Container,
        "a bucket cannot be a snapshot of itself: choose another name";
    SnapshotTargetExists { container: ContainerName } => AlreadyExists, Container,
        format!("bucket {container} already exists: choose another name for the snapshot");
    SnapshotInProgress { container: ContainerName } => Conflict, Container,
        format!("a snapshot into bucket {container} is in progress: finish or discard it");
    SnapshotTakenOver { container: ContainerName } => Conflict, Container,
        format!("another job has taken over the snapshot {container}");
    AlreadyImported { object: ObjectName, version: Version } => AlreadyExists, Object,
        format!("version {version} of object {object} is already in the snapshot");
    VersionInFuture { version: Version } => Invalid, Object,
        format!(
            "version {version} is more than a day in the future: check the clocks of the \
             metadata nodes"
        );
    TooManyDropped { versions: usize } => Invalid, Request,
        format!(
            "one command can remove at most {MAX_REMOVED} versions from a snapshot, not \
             {versions}"
        );
    SnapshotIncomplete {
        container: ContainerName, versions: u64, bytes: u64, expected_versions: u64,
        expected_bytes: u64
    } => Conflict, Container,
        format!(
            "cannot publish the snapshot {container}: it has {} and {}, but should have \
             {expected_versions} and {expected_bytes}",
            count(versions, "version"),
            count(bytes, "byte")
        );

    // Objects
    NoSuchObject { object: ObjectName } => NotFound, Object,
        format!("there is no object {object}");
    NoSuchVersion { object: ObjectName, version: Version } => NotFound, Object,
        format!("there is no version {version} of object {object}");
    NoNullVersion { object: ObjectName } => NotFound, Object,
        format!("object {object} has no null version");
    ObjectDrained { object: ObjectName } => Drained, Object,
        format!("the data of object {object} was drained: only its metadata remains");
    OverwriteForbidden { object: ObjectName, container: ContainerName } => AlreadyExists, Object,
        format!("object {object} exists, and bucket {container} does not allow overwrites");
    VersioningOff { container: ContainerName } => Conflict, Container,
        format!("bucket {container} does not keep versions: enable versioning first");
    GatewayTooOld => Unavailable, Container,
        "this gateway is too old to change versions: upgrade it to the cluster's release";
    AppendNotAllowed => Invalid, Request,
        "this command cannot append to an object: only `Commit` can";
    AppendChangesContentId { object: ObjectName, content: ContentId } => Conflict, Object,
        format!("object {object} has another content id, and an append cannot change it");
    DuplicateContentId {
        object: ObjectName, version: Version, content: ContentId
    } => Conflict, Object,
        format!("another version in the bucket already has the content id {content}");
    ReplacedBySmallObject { object: ObjectName } => Conflict, Object,
        format!("object {object} was replaced by a small object during the request: try again");
    MultipartNotResizable { object: ObjectName } => Invalid, Object,
        format!(
            "object {object} comes from a multipart upload, so its size cannot change: upload \
             it again"
        );
    EncryptedNotResizable { object: ObjectName } => Invalid, Object,
        format!("object {object} is encrypted, so its size cannot change: upload it again");
    TruncateBeyondEnd { object: ObjectName, size: u64, requested: u64 } => Invalid, Object,
        format!("cannot truncate object {object} to {}: it is shorter", count(requested, "byte"));
    ObjectChanged { object: ObjectName } => Conflict, Object,
        format!("object {object} changed during the request: try again");
    TruncateSizeMismatch { kept: u64, tail: u64, size: u64 } => Invalid, Request,
        format!("the kept and the rewritten bytes do not add up to the new size ({size})");
    InvalidTruncatePoint { extent: u32, metachunks: u32 } => Invalid, Request,
        format!(
            "cannot keep {} of extent {extent}: the object has no such range",
            count(metachunks, "metachunk")
        );
    TooManyConditions => Invalid, Request,
        format!("a request can have at most {MAX_CONDITIONS} conditions");
    ConditionOnMissingObject { object: ObjectName } => Precondition, Object,
        format!("the request's condition does not hold: object {object} does not exist");
    ConditionOnDeletedObject { object: ObjectName, version: Version } => Precondition, Object,
        format!("the request's condition does not hold: object {object} does not exist");
    ConditionOnEtag { object: ObjectName, version: Version, etag: String } => Precondition, Object,
        format!("the request's condition does not hold for the existing object {object}");
    ConditionOnVersion { object: ObjectName, version: Version } => Precondition, Object,
        format!("the request's condition does not hold for the existing object {object}");
    VersionNotCurrent { version: Version } => Invalid, Request,
        format!(
            "version {version} is not current, so it cannot get a time at which it stops being \
             current"
        );
    TooManyExpired { versions: usize } => Invalid, Request,
        format!("one command can expire at most {MAX_EXPIRED} versions, not {versions}");
    MediaTypeTooLong { length: usize } => Invalid, Request,
        format!("the media type has {length} bytes; at most 512 are allowed");
    InvalidChecksum => Invalid, Request,
        "a checksum must be 1 to 64 bytes long";
    InvalidTags => Invalid, Request,
        "an object can have at most 10 tags, with keys of 1 to 128 characters and values of at \
         most 256";
    TooManyGrants => Invalid, Request,
        format!("an ACL can have at most {MAX_GRANTS} grants");
    InvalidDataKey => Invalid, Request,
        "an encrypted data key must be 60 bytes long";

    // Object lock
    LegalHold { object: ObjectName, version: Version } => Denied, Object,
        format!("this version of object {object} is under a legal hold: release the hold first");
    UnderRetention {
        object: ObjectName, version: Version, mode: LockMode, seconds: u64
    } => Denied, Object,
        format!("this version of object {object} is locked in {mode} mode: {}", remedy(*mode));
    ObjectLockOff { container: ContainerName } => Invalid, Container,
        format!("bucket {container} has no object lock: turn it on first");
    LockNeedsVersioning { container: ContainerName } => Conflict, Container,
        format!("bucket {container} must keep versions, because object lock requires them");
    InvalidRetentionEnd => Invalid, Request,
        "a retention must end in the future, and before the year 10000";
    InvalidDefaultRetention => Invalid, Request,
        "a default retention must last from 1 day to 100 years";

    // Multipart uploads, inline data and packs
    NoSuchUpload { object: ObjectName, upload: UploadId } => NotFound, Request,
        format!("object {object} has no open upload {upload}");
    InvalidPartNumber { number: u32 } => Invalid, Object,
        format!("a part number must be between 1 and {MAX_PARTS}, not {number}");
    InvalidPartOrder => Invalid, Request,
        format!(
            "to complete an upload, list at least one part, in ascending order of numbers from \
             1 to {MAX_PARTS}"
        );
    PartsChanged { upload: UploadId } => Conflict, Object,
        format!("a part of upload {upload} is missing or was replaced: list the parts again");
    IncompleteInlineData => Invalid, Request,
        "inline data must come with its size, its hash and a content id";
    InlineDataTooLarge { size: u64 } => Invalid, Request,
        format!(
            "inline data must not exceed {MAX_SMALL_BYTES} bytes, and this has {size}: store it \
             as chunks"
        );
    SmallObjectMoved { object: ObjectName } => Conflict, Object,
        format!("the data of object {object} was moved or removed during the request");
    PackUnused { pack: BlobId } => Conflict, Object,
        format!(
            "pack {pack} was not stored: all its objects were moved or removed in the meantime"
        );
    TooManyMoves { pack: BlobId } => Invalid, Request,
        format!("cannot store pack {pack}: one command can move at most {MAX_MOVES} objects");
    PackTooFull { pack: BlobId } => Invalid, Request,
        format!("cannot store pack {pack}: it has more than {MAX_PACK_CONTENTS} objects");
    PackSizeMismatch { pack: BlobId, bytes: u64 } => Invalid, Request,
        format!("cannot store pack {pack}: its objects cannot add up to {}", count(bytes, "byte"));
    DuplicatePackOffset { pack: BlobId } => Invalid, Request,
        format!("cannot store pack {pack}: two objects have the same offset");
    MoveOverlaps { pack: BlobId, offset: u64 } => Invalid, Request,
        format!(
            "cannot store pack {pack}: the object at offset {offset} overlaps the previous one"
        );
    MoveBeyondPack { pack: BlobId, offset: u64 } => Invalid, Request,
        format!("cannot store pack {pack}: the object at offset {offset} extends past its end");
    MoveChangesPolicy { pack: BlobId, offset: u64 } => Invalid, Request,
        format!("cannot store pack {pack}: the object at offset {offset} has another policy");
    MoveWithinPack { pack: BlobId, offset: u64 } => Invalid, Request,
        format!("cannot store pack {pack}: the object at offset {offset} is already in this pack");

    // Blobs and chunk maps
    BlobCommitted { blob: BlobId } => Conflict, Object,
        format!("blob {blob} was already committed");
    BlobAborted { blob: BlobId } => Conflict, Object,
        format!("the upload of blob {blob} was aborted: upload the data again");
    WatermarkInFuture { millis: u64, now: u64 } => Invalid, Request,
        format!(
            "cannot raise the GC watermark to {millis}: log time is only {now} (in \
             milliseconds)"
        );
    UploadTooOld { oldest: u64, watermark: u64 } => Conflict, Chunk,
        format!(
            "the upload began too long ago, so its chunks may have been deleted (they date from \
             {oldest}, and the GC watermark is {watermark}): upload the data again"
        );
    BlobOfOtherContainer { blob: BlobId } => Invalid, Request,
        format!("blob {blob} was not prepared for this bucket");
    InvalidChunkBlocks { blocks: u32 } => Invalid, Request,
        format!("a chunk must have 1 to {MAX_CHUNK_BLOCKS} blocks, not {blocks}");
    EmptyChunkMap => Invalid, Request,
        "a chunk map must have at least one metachunk";
    InvalidMetachunkLength { number: usize, length: u64, max: u64 } => Invalid, Request,
        format!("metachunk {number} has {length} bytes; it must have 1 to {max}");
    InvalidMetachunkWidth { number: usize, positions: usize, method: Method } => Invalid, Request,
        format!(
            "metachunk {number} has {}; {method} needs {}",
            count(positions, "position"), method.width()
        );
    MetachunkRepeatsVolume { number: usize, volume: VolumeId } => Invalid, Request,
        format!("metachunk {number} has two chunks on volume {volume}");
    MetachunkOnVolumeZero { number: usize } => Invalid, Request,
        format!("metachunk {number} references volume 0, but volumes are numbered from 1");
    TooFewDurableChunks { number: usize, durable: usize, method: Method } => Unavailable, Chunk,
        format!(
            "metachunk {number} has {}, but {method} needs {}: try again when more volumes are \
             up",
            count(durable, "durable chunk"), method.quorum()
        );
    WrongFirstExtent => Invalid, Request,
        "the first extent must belong to the blob that is committed";
    SizeMismatch { stored: u64, size: u64 } => Invalid, Request,
        format!(
            "the metachunks hold {}, but the size of the object is {size}",
            count(stored, "byte")
        );
    DuplicateBlob { blob: BlobId } => Invalid, Request,
        format!("two extents have the same blob {blob}");
    TooManyInlineRows { rows: usize, max: usize } => Invalid, Request,
        format!(
            "the chunk maps have {rows} metachunks: stage them first if there are more than \
             {max}"
        );
    TooManyExtents { extents: usize, metachunks: u32 } => Exhausted, Object,
        format!(
            "the object would have more than {MAX_EXTENTS} extents or {MAX_METACHUNKS} metachunks: \
             upload it again with larger chunks"
        );
    NothingStaged { blob: BlobId } => Conflict, Object,
        format!("no chunk map is staged for blob {blob}, or it has expired");
    StagedForOtherMethod { blob: BlobId } => Invalid, Request,
        format!("the chunk map of blob {blob} was staged with another encoding");
    StagedRowsMismatch { blob: BlobId, staged: u32, rows: u32 } => Conflict, Object,
        format!(
            "the staged chunk map of blob {blob} has {}, not {rows}",
            count(staged, "metachunk")
        );
    PageTooLarge { rows: usize } => Invalid, Request,
        format!("a page of a chunk map can have at most {METACHUNKS_PER_PAGE} metachunks, not {rows}");
    PageDiffers { blob: BlobId, page: u32 } => Conflict, Object,
        format!("page {page} of blob {blob} was already staged with other metachunks");
    PageAfterEnd { blob: BlobId, page: u32 } => Conflict, Object,
        format!(
            "cannot stage page {page}: the chunk map of blob {blob} already ends with a partial \
             page"
        );
    PageOutOfOrder { blob: BlobId, page: u32, next: u32 } => Conflict, Object,
        format!("page {next} of blob {blob} must be staged before page {page}");
    TooManyMetachunks => Exhausted, Object,
        format!("an object can have at most {MAX_METACHUNKS} metachunks: use larger chunks");

    // Repairs
    TooManyLostVolumes { volumes: usize } => Invalid, Request,
        format!("cannot record {volumes} lost volumes: the limit is {MAX_LOST}");
    VolumeZero => Invalid, Request,
        "there is no volume 0";
    AlreadyRebuilding { chunk: ChunkName } => AlreadyExists, Chunk,
        format!("chunk {chunk} is already being rebuilt");
    ChunkTooOld => Conflict, Chunk,
        "the new chunk is older than the GC watermark";
    NoSuchMetachunk => Conflict, Chunk,
        "the version has no such metachunk";
    TargetVolumeLost { volume: VolumeId } => Conflict, Chunk,
        format!("the new chunk is on volume {volume}, which is lost");
    ChunkNotAnnounced => Conflict, Chunk,
        "the new chunk was not announced, or has been abandoned";
    InvalidChunkPosition => Invalid, Request,
        "the metachunk has no such position, or the volume is 0";
    ChunkMapChanged => Conflict, Chunk,
        "the chunk map changed during the repair";
    VolumeHasSibling { volume: VolumeId } => Conflict, Chunk,
        format!("volume {volume} already has another chunk of the metachunk");
    WriteIdReused { write: WriteId } => Invalid, Request,
        format!("write id {write} was already used");
    StaleScanStep { volume: VolumeId } => Conflict, Volume,
        format!("the step of the scan for volume {volume} is stale: its progress has changed");
    ScanGoesBack => Invalid, Request,
        "a scan cannot move backwards";

    // A bug: a query that only reads records rejected its arguments
    QueryRejected => Internal, Request,
        "a query of the state machine was rejected unexpectedly: this is a bug in Cairn";

    // Re-encoding and redundancy goals
    WeakensLockedVersion { object: ObjectName, version: Version, policy: PolicyName } => Denied, Object,
        format!(
            "this version of object {object} is locked, and policy {policy} has less parity: \
             choose a policy with at least as much, or wait until the lock ends"
        );
    ExtentChanged { blob: BlobId } => Conflict, Object,
        format!("extent {blob} or its requested policy changed while it was re-encoded");
    InvalidSegment { blob: BlobId } => Invalid, Request,
        format!("the new blob does not match the metachunks of extent {blob} that it replaces");
    SegmentTooLong { metachunks: usize } => Exhausted, Object,
        format!(
            "the re-encoded data would have {metachunks} metachunks, but the limit is \
             {METACHUNKS_PER_PAGE}: upload the object again in smaller parts"
        );
    IncompleteSegment => Conflict, Chunk,
        "a chunk of the re-encoded data is missing or on a lost volume";
    PlanOutdated => Conflict, Policy,
        "the cluster map changed after the plan was made: run `cairn redundancy set` again";
    GoalAtProvider => Invalid, Policy,
        "a provider's bucket cannot have a redundancy goal: choose a volume class of disks, or use \
         `cairn storage-policy set POLICY METHOD`";
    TooLittleParity { method: Method, failures: Failures } => Invalid, Policy,
        format!(
            "{method} cannot survive the loss of {} and {}: choose a code with more parity",
            count(failures.hosts, "host"), count(failures.disks, "more disk")
        );
    NoSuchPolicy { policy: PolicyName } => Invalid, Policy,
        format!("there is no policy {policy}: `cairn storage-policy list` shows the names");
    PolicyFollowsGoal { policy: PolicyName, goal: PolicyName } => Conflict, Policy,
        format!(
            "policy {policy} follows a redundancy goal: change the goal with \
             `cairn redundancy set --policy {goal}`, or use another policy"
        );

    // Identities, KMS keys and authenticated encryption
    NoSuchIdentity { name: IdentityName } => NotFound, User,
        format!("there is no {} {name}", name.kind);
    IdentityExists { name: IdentityName } => AlreadyExists, User,
        format!("{} {name} already exists, or one whose name differs only in case", name.kind);
    IdentityChanged { name: IdentityName } => Precondition, User,
        format!("another request changed {} {name}: try again", name.kind);
    IdentityInUse { name: IdentityName, holder: IdentityName } => Conflict, User,
        format!("{} {name} is in use: remove it from {} {holder} first", name.kind, holder.kind);
    InvalidIdentity { name: IdentityName } => Invalid, User,
        format!("{} {name} has an invalid field", name.kind);
    TooManyIdentities { account: AccountName } => Exhausted, User,
        format!(
            "account {account} can have {MAX_IDENTITIES} users, groups, roles, policies and \
             providers: delete one first"
        );
    AccountNumberTaken { account: AccountName } => Conflict, Account,
        format!(
            "account {account} would have the number {}, which another account has: choose another \
             account name",
            AccountNumber::of(account)
        );
    KmsKeyExists { name: String } => AlreadyExists, Request,
        format!("KMS key {name} already exists");
    KmsKeyChanged { name: String } => Precondition, Request,
        format!("another request changed KMS key {name}: try again");
    InvalidKmsKey => Invalid, Request,
        "a KMS key must stay within its limits, and keep its Vault and all its versions";
    TooManyKmsKeys { account: AccountName } => Exhausted, Request,
        format!("account {account} can have {} KMS keys: use an existing one", KmsKey::MAX_KEYS);
    InvalidCiphertext { size: u64 } => Invalid, Request,
        format!(
            "the {size} bytes are not encrypted as their key requires: write them with a client or \
             gateway of the cluster's release"
        );

    // Replication
    ReplicaReadOnly { container: ContainerName } => Conflict, Container,
        ReplicaRefusal::ReadOnly.error(container).message;
    NotReplica { container: ContainerName } => Conflict, Container,
        ReplicaRefusal::NotReplica.error(container).message;
    SessionEnded { container: ContainerName } => Conflict, Container,
        ReplicaRefusal::SessionEnded.error(container).message;
    OtherSource { container: ContainerName } => Conflict, Container,
        ReplicaRefusal::OtherSource.error(container).message;
    SourceRestored { container: ContainerName } => Conflict, Container,
        ReplicaRefusal::SourceRestored.error(container).message;
    ReplicaNotEmpty { container: ContainerName } => Conflict, Container,
        format!(
            "bucket {container} has objects that a source would remove: use an empty bucket, or give \
             them up with `cairn replication accept {container} -a ACCOUNT --user USER --discard`"
        );
    UnsentChanges { container: ContainerName, names: u64 } => Conflict, Container,
        format!(
            "bucket {container} has unsent changes of {}: save them, and then run \
             `cairn replication accept {container} -a ACCOUNT --user USER --discard`",
            count(names, "object")
        );
    NoReplicationRule { container: ContainerName } => NotFound, Request,
        format!("bucket {container} has no replication rule: `cairn replication start {container} -a ACCOUNT --to REMOTE` sets one");
    InvalidReplicationTarget => Invalid, Request,
        "the names of the remote and of its bucket must have 1 to 256 bytes each";
    ResumeNeedsDiscard { container: ContainerName } => Conflict, Container,
        format!(
            "the target of bucket {container} may have the only copy of newer data: promote the \
             target, or give that data up with `cairn replication resume {container} -a ACCOUNT --discard`"
        );
    InvalidReplicationStep => Invalid, Request,
        format!(
            "a replication job must connect first, lease for at most five minutes, and record at \
             most {MAX_STEP_NAMES} names in a step"
        );
    TooManySyncedRemovals => Invalid, Request,
        format!("one command can remove at most {MAX_REMOVED} versions from a replica");
    InvalidForeignId { max: usize } => Invalid, Object,
        format!("a foreign version id or ETag must have 1 to {max} bytes, and no id can be `null`");
    DuplicateAlias { object: ObjectName, version: Version } => AlreadyExists, Object,
        format!("version {version} of object {object} already has this foreign version id");
    VersionZero => Invalid, Object,
        "a version cannot have the number 0";
    BelowMinParity { policy: PolicyName, min: u8 } => Conflict, Policy,
        format!(
            "the default policy and each goal must have the minimum parity, and policy {policy} \
             has less than {min}: choose a stronger code, or a lower `cairn cluster set \
             --min-parity NUMBER`"
        );

    // Deletion of KMS keys
    NoSuchKmsKey { name: String } => NotFound, Request,
        format!("KMS key {name} does not exist");
    KmsKeyInUse { name: String } => Conflict, Request,
        format!("KMS key {name} may have objects, so it can only be disabled");

    // The size of IAM
    IamStorageFull { account: AccountName, max_mib: u64 } => Exhausted, User,
        format!(
            "the policies, tags and access keys of account {account} can have {max_mib} MiB in all: \
             delete some, or old versions of policies"
        );

    // Clocks
    ClockSetBack { days: u64, seconds: u64 } => Conflict, Request,
        format!(
            "the clock of the metadata nodes went back by {}, so the bucket's default retention \
             could end early: correct the clock, or if it is right, repeat the request in \
             {seconds} s",
            count(days, "day")
        );

    // Suspensions, and the expiry and IDs of access keys
    SuspendedUserDeleted { user: UserName } => Conflict, User,
        format!("user {user} is suspended: only an operator can delete it, with `cairn user delete {user}`");
    KeyExpirySetByOperator { key: AccessKeyId } => Denied, User,
        format!("an operator has set the expiry of access key {key}: only an operator can extend it");
    AccessKeyIdReserved { key: AccessKeyId } => AlreadyExists, User,
        format!("{key} is the ID of a deleted access key: choose another, or ask an operator to create the key");

    // Jumps of the clock
    RetentionEndedInJump { object: ObjectName, version: Version, seconds: u64 } => Denied, Object,
        format!(
            "this version of object {object} is still locked: its \
             retention has ended only by a downtime or a jump of the clock, so the clock may be \
             wrong. If it is right, an operator can run `cairn cluster set --confirm-clock`, \
             or set `trust_clock = true` in the server's settings"
        );

    // Healing
    OtherData { object: ObjectName, version: Version } => Conflict, Object,
        format!("the new data does not have the hash of version {version} of object {object}");

    // Sites. Released clients recognize a frozen container by the end of the message.
    ContainerFenced { container: ContainerName } => Conflict, Container,
        format!(
            "bucket {container} is fenced, because another site takes its writes: write there; \
             here it {FROZEN_UNTIL_THAWED}"
        );
    MirrorChanged => Precondition, Request,
        "the mirror has changed meanwhile: try again";
    AccountSwitching { account: AccountName } => Conflict, Account,
        format!("account {account} is being switched to another site: make the change there");
    RemoteInUse { account: AccountName } => Conflict, Request,
        format!(
            "the mirror of account {account} uses this remote: first run \
             `cairn replication stop --all -a {account}`"
        );
    TooManySites { max: usize } => Exhausted, Request,
        format!("a cluster can have {max} records of this kind: remove one");

    // Replica sets
    NoSuchSet { set: SetId } => NotFound, Node,
        format!("there is no replica set {set}; see `cairn member list`");
    TooManySets { max: usize } => Conflict, Node,
        format!("a cluster can have {max} replica sets: add the node to an existing set");
    FirstSetStays => Invalid, Request,
        "set 0 holds the directory partition, so it cannot be drained or removed";
    InvalidSetSize { set: SetId } => Conflict, Node,
        format!("set {set} needs three or five voters as long as the cluster has several sets");
    NodeInOtherSet { node: NodeId, set: SetId } => Conflict, Node,
        format!("metadata node {node} belongs to set {set}: join with a new data directory");
    SetHasPartitions { set: SetId } => Conflict, Node,
        format!("set {set} still has partitions: drain it first");
    SetInRecovery => Conflict, Node,
        "no replica set can be added during the recovery from a backup: finish the recovery first";
    SetTakesNoPartitions { set: SetId } => Conflict, Node,
        format!("set {set} is draining or has no voters: choose another set");
    SetIsMoving { set: SetId } => Conflict, Node,
        format!("a partition is moving from or to set {set}: wait until that move has ended");
    NoDataPartition { partition: PartitionId } => Invalid, Request,
        format!("there is no data partition {partition}; see `cairn member list`");
    MoveChanged { partition: PartitionId } => Conflict, Node,
        format!("partition {partition} is not at this step of a move; see `cairn member list`");
    MoveRateTooLow => Invalid, Request,
        "the rate of partition moves must be at least 1 MiB per second";
    AccountIsCopy { account: AccountName } => Conflict, Account,
        format!(
            "this site has only a copy of account {account}, and takes only restrictions, such as a \
             suspension or a Deny: make the change at the source, which takes the account's writes"
        );
    TooManyShareLinks { max: usize } => Conflict, User,
        format!("the limit of {max} share links is reached: end some under Access, or wait until they expire");
    RenameSourceChanged { object: ObjectName } => Conflict, Object,
        format!("{object} was changed while it was renamed: try again");
}

impl Reason {
    /// The reason for a missing object, or for a missing revision of it.
    pub(crate) fn missing_object(name: &ObjectName, which: Which) -> Self {
        let object = name.clone();
        match which {
            Which::Current => Self::NoSuchObject { object },
            Which::Null => Self::NoNullVersion { object },
            Which::Number(version) => Self::NoSuchVersion { object, version },
        }
    }
}

/// "1 version", "2 versions".
fn count(number: impl Display, noun: &str) -> String {
    let number = number.to_string();
    format!("{number} {noun}{}", if number == "1" { "" } else { "s" })
}

impl Reason {
    /// The cause to which callers react, if there is one.
    fn cause(&self) -> Option<ErrorCause> {
        use ErrorCause::{Frozen, Replica};
        match self {
            Self::NoSuchContainer { id } => Some(ErrorCause::NoSuchContainer(*id)),
            Self::ContainerFrozen { .. }
            | Self::ContainerFrozenForSnapshot { .. }
            | Self::LeaseOnFrozenContainer { .. }
            | Self::FrozenByOtherJob { .. }
            | Self::ContainerFenced { .. } => Some(Frozen),
            Self::AccountQuotaExceeded { account, quota, before, after } => {
                quota.check(QuotaScope::Account(account.clone()), *before, *after).err()?.cause
            }
            Self::ContainerQuotaExceeded { container, quota, before, after } => {
                quota.check(QuotaScope::Bucket(container.clone()), *before, *after).err()?.cause
            }
            Self::ByteLimitExceeded { container, quota, .. } => {
                byte_limit_error(container, *quota).cause
            }
            Self::ReplicaReadOnly { .. } => Some(Replica(ReplicaRefusal::ReadOnly)),
            Self::NotReplica { .. } => Some(Replica(ReplicaRefusal::NotReplica)),
            Self::SessionEnded { .. } => Some(Replica(ReplicaRefusal::SessionEnded)),
            Self::OtherSource { .. } => Some(Replica(ReplicaRefusal::OtherSource)),
            Self::SourceRestored { .. } => Some(Replica(ReplicaRefusal::SourceRestored)),
            _ => None,
        }
    }
}

fn byte_limit_error(container: &ContainerName, limit: u64) -> Error {
    let scope = QuotaScope::Bucket(container.clone());
    QuotaExcess { scope, unit: QuotaUnit::Bytes, limit }.into()
}

/// The message of a check in `model`, repeated on the arguments that failed it.
fn message_of(check: Result<(), Error>) -> String {
    check.map_or_else(|error| error.message, |()| "the request was rejected".to_owned())
}

/// What the caller can do about a retention.
fn remedy(mode: LockMode) -> &'static str {
    match mode {
        LockMode::Governance => "wait until the retention ends, or have an admin bypass it",
        LockMode::Compliance => "nobody can shorten this retention",
    }
}
