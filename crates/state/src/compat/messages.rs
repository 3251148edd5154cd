//! The error messages that releases 0.1 and 0.2 record with a rejected request.
//!
//! **Never change a character here.** Below level 12 these messages are part of the replicated state: replicas of
//! different releases compare its hash, and old log entries must replay to the same bytes.

use crate::{
    MAX_EVENT_BATCH, MAX_EXPIRED, MAX_EXTENTS, MAX_LOST, MAX_METACHUNKS, MAX_MOVES,
    MAX_PACK_CONTENTS, MAX_REMOVED, METACHUNKS_PER_PAGE, reason::Reason,
};
use model::{
    Error, LockMode, MAX_ACCESS_KEYS, MAX_CHUNK_BLOCKS, MAX_CONDITIONS, MAX_DOCUMENT_BYTES,
    MAX_GRANTS, MAX_PARTS, MAX_SMALL_BYTES, MAX_WIDTH, Role, UserName, Worker, WorkerChange,
};

/// The error that is recorded below level 12; `None` for a reason that cannot occur there.
pub(crate) fn error(reason: &Reason) -> Option<Error> {
    let message = match reason {
        Reason::ClusterNotInitialized => "the cluster is not initialized yet".to_owned(),
        Reason::OtherCluster { cluster } => {
            format!("this is cluster {cluster} already")
        }
        Reason::InvalidNodeIds => {
            "a cluster needs metadata nodes, each with an id of its own".to_owned()
        }
        Reason::InvalidPartitionCount { partitions, max } => {
            format!("a cluster has 1 to {max} partitions, not {partitions}")
        }
        Reason::InvalidAddress { length, max } => {
            format!("an address has 1 to {max} bytes, not {length}")
        }
        Reason::NoSuchNode { node } => {
            format!("there is no metadata node {node}")
        }
        Reason::MembersChanged => "the members were changed meanwhile: try again".to_owned(),
        Reason::InvalidVoters => {
            "a cluster needs voters, and each must be one of its nodes".to_owned()
        }
        Reason::UnknownDefaultPolicy { policy } => {
            format!("the default policy {policy} is none of the policies")
        }
        Reason::UnknownSmallPolicy { policy, small } => {
            format!("policy {policy} hands small objects to {small}, which is no other policy")
        }
        Reason::InvalidMethod { data, parity } => {
            format!(
                "a policy needs at least one data fragment and at most {MAX_WIDTH} chunks in \
                 all, not {data}+{parity}"
            )
        }
        Reason::InvalidPolicyBlocks { policy, blocks } => {
            format!(
                "policy {policy}: a chunk must have 1 to {MAX_CHUNK_BLOCKS} blocks of 64 KiB, \
                 not {blocks}"
            )
        }
        Reason::EmptyClass { class } => {
            format!(
                "no volume has the class {class}: give it to volumes in the settings of their \
                 servers first"
            )
        }
        Reason::NoSuchVolume { volume } => {
            format!("there is no volume {volume}")
        }
        Reason::VolumeRemoved { volume } => {
            format!(
                "volume {volume} was removed, and nothing on it is needed: `cairn volume wipe \
                 PATH` on its machine makes a new volume of its disk"
            )
        }
        Reason::InvalidVolumeIdentity => "the identity of a volume has 1 to 128 bytes".to_owned(),
        Reason::DuplicateVolume { volume, identity, address } => {
            format!(
                "volume {volume} with identity {identity} is up at {address}: two volumes must \
                 not have the same identity"
            )
        }
        Reason::PauseTooLong => {
            "a host pauses for 24 hours at most: renew the pause, or drain the host".to_owned()
        }
        Reason::VolumeCameBack { volume } => {
            format!("volume {volume} has answered meanwhile")
        }
        Reason::DriveNameTooLong => "a disk's path or name has over 4096 bytes".to_owned(),
        Reason::RemoteVolumeWithoutClass => "a bucket needs a class".to_owned(),
        Reason::ClassHasRemoteVolumes { volume, class } => {
            format!(
                "a class has disks or buckets, and volume {volume} of class {class} is a \
                 bucket: name another class"
            )
        }
        Reason::ClassHasDisks { volume, class } => {
            format!(
                "a class has disks or buckets, and volume {volume} of class {class} is a disk: \
                 name another class"
            )
        }
        Reason::StaleWorkerStep { worker } => {
            format!("worker {worker} is not where this step begins")
        }
        Reason::InvalidWorkerChange { worker, change } => worker_change(*worker, change),
        Reason::NoRecovery => "no recovery is under way".to_owned(),
        Reason::OwnerMissing { blob } => {
            format!("the owner of blob {blob} is gone")
        }
        Reason::InvalidAdoption => {
            "an adopted row keeps its shape, and has one chunk on a volume".to_owned()
        }
        Reason::NoSuchUser { user } => {
            format!("there is no user {user}")
        }
        Reason::UserExists { user } => {
            format!("user {user} exists already; `cairn user set` changes it")
        }
        Reason::IncompleteUser => "a new user needs a role and a key".to_owned(),
        Reason::LastOperator { user } => {
            format!("user {user} is the last operator; create another one first")
        }
        Reason::WrongRole { user, role } => wrong_role(user, *role),
        Reason::NoSuchAccessKey { key } => {
            format!("there is no access key {key}")
        }
        Reason::AccessKeyExists { key } => {
            format!("access key {key} exists already: choose another one")
        }
        Reason::TooManyAccessKeys { user } => {
            format!("user {user} has {MAX_ACCESS_KEYS} access keys: delete one")
        }
        Reason::KeyPolicyTooLong { max } => {
            format!("the policy of an access key has at most {max} bytes")
        }
        Reason::InvalidMasterKey { length } => {
            format!("the master key has one or two seals of {length} bytes")
        }
        Reason::MasterKeyChanged => "the master key was changed meanwhile: try again".to_owned(),
        Reason::InvalidToken => {
            "the token is wrong, used or expired: `cairn token` makes a new one".to_owned()
        }
        Reason::InvalidTokenLifetime => {
            "a token is good for a second at least, and for a day at most".to_owned()
        }
        Reason::TooManyTokens { max } => {
            format!("{max} tokens are unused: use them, or wait until they expire")
        }
        Reason::NoSuchAccount { account } => {
            format!("there is no account {account}")
        }
        Reason::AccountNotEmpty { account, containers } => {
            format!("account {account} still has {containers} containers")
        }
        Reason::EmptyPropertyKey => "the key of a property must not be empty".to_owned(),
        Reason::PropertiesTooLarge { bytes } => {
            format!("the properties have {bytes} bytes in all; at most 65536 are allowed")
        }
        Reason::NoSuchContainer { id } => {
            format!("there is no container {id}")
        }
        Reason::ContainerRecreated { container } => {
            format!("container {container} was deleted and created again meanwhile")
        }
        Reason::ContainerHasVersions { container, versions } => {
            format!("container {container} is not empty: {versions} versions are in it")
        }
        Reason::ContainerNotEmpty { container } => {
            format!("container {container} is not empty: versions or delete markers are in it")
        }
        Reason::ContainerFrozen { container } => {
            format!("container {container} is frozen until somebody thaws it")
        }
        Reason::ContainerFrozenForSnapshot { container } => {
            format!("container {container} is frozen while a snapshot of it is made")
        }
        Reason::LeaseOnFrozenContainer { container } => {
            format!("container {container} is frozen for good")
        }
        Reason::FrozenByOtherJob { container } => {
            format!("another job has frozen container {container}")
        }
        Reason::InvalidFreezeLease { until, now } => {
            format!("a lease ends within an hour: {until} is not within an hour of {now}")
        }
        Reason::TooFewVersionsKept => "a container keeps 2 versions or more".to_owned(),
        Reason::InvalidNewestCount { kept, max } => {
            format!("a container can keep its newest 1 to {max} versions, not {kept}")
        }
        Reason::ByteLimitExceeded { container, quota, used, size } => {
            format!(
                "container {container} would hold {} bytes; its quota is {quota}",
                used.saturating_add(*size)
            )
        }
        Reason::ConfigurationTooLarge => {
            format!("a document has at most {MAX_DOCUMENT_BYTES} bytes")
        }
        Reason::JobNotAvailable => {
            "the job is not due, another gateway has taken it, or its document changed".to_owned()
        }
        Reason::InvalidJobStep => {
            "a job has a lease of five minutes and a cursor of 4 KiB at most".to_owned()
        }
        Reason::TooManyEvents => {
            format!("at most {MAX_EVENT_BATCH} events are done at once")
        }
        Reason::TooManyLockedVersions => {
            "too many versions are locked: flush the container with a newer client".to_owned()
        }
        Reason::SnapshotOfItself => "a container cannot be the snapshot of itself".to_owned(),
        Reason::SnapshotTargetExists { container } => {
            format!("container {container} exists")
        }
        Reason::SnapshotInProgress { container } => {
            format!("a snapshot into container {container} is under way: finish or discard it")
        }
        Reason::SnapshotTakenOver { container } => {
            format!("another job makes the snapshot {container} now")
        }
        Reason::AlreadyImported { object, version } => {
            format!("version {version} of object {object} is imported already")
        }
        Reason::VersionInFuture { version } => {
            format!("version {version} is of a time to come")
        }
        Reason::TooManyDropped { versions } => {
            format!("at most {MAX_REMOVED} versions are dropped at once, not {versions}")
        }
        Reason::SnapshotIncomplete {
            container,
            versions,
            bytes,
            expected_versions,
            expected_bytes,
        } => {
            format!(
                "the snapshot {container} has {versions} versions of {bytes} bytes; \
                 {expected_versions} of {expected_bytes} are wanted"
            )
        }
        Reason::NoSuchObject { object } => {
            format!("there is no object {object}")
        }
        Reason::NoSuchVersion { object, version } => {
            format!("there is no version {version} of object {object}")
        }
        Reason::NoNullVersion { object } => {
            format!("object {object} has no null version")
        }
        Reason::ObjectDrained { object } => {
            format!("the content of object {object} was drained")
        }
        Reason::OverwriteForbidden { object, container } => {
            format!("object {object} exists, and container {container} does not allow overwrites")
        }
        Reason::VersioningOff { container } => {
            format!("container {container} does not keep versions")
        }
        Reason::GatewayTooOld => {
            "this gateway is too old to change versions: use the cluster's release".to_owned()
        }
        Reason::AppendNotAllowed => "only a commit can append to an object".to_owned(),
        Reason::AppendChangesContentId { object, content } => {
            format!("object {object} has the content id {content}, which an append keeps")
        }
        Reason::DuplicateContentId { object, version, content } => {
            format!("version {version} of object {object} has the content id {content} already")
        }
        Reason::ReplacedBySmallObject { object } => {
            format!("object {object} was replaced by a small content meanwhile: try again")
        }
        Reason::MultipartNotResizable { object } => {
            format!("object {object} is made of parts, so its size cannot change: store it anew")
        }
        Reason::EncryptedNotResizable { object } => {
            format!("object {object} is encrypted, so its size cannot change: store it anew")
        }
        Reason::TruncateBeyondEnd { object, size, requested } => {
            format!("object {object} has {size} bytes and cannot be cut to {requested}")
        }
        Reason::ObjectChanged { object } => {
            format!("object {object} was changed meanwhile")
        }
        Reason::TruncateSizeMismatch { kept, tail, size } => {
            format!("{kept} bytes kept and {tail} written anew are not {size}")
        }
        Reason::InvalidTruncatePoint { extent, metachunks } => {
            format!("there are no {metachunks} metachunks in extent {extent} to keep")
        }
        Reason::TooManyConditions => {
            format!("a request has at most {MAX_CONDITIONS} conditions")
        }
        Reason::ConditionOnMissingObject { object } => {
            format!("object {object} does not exist, which the request's condition excludes")
        }
        Reason::ConditionOnDeletedObject { object, version } => {
            format!(
                "object {object} was deleted at {version}, which the request's condition \
                 excludes"
            )
        }
        Reason::ConditionOnEtag { object, version, etag } => {
            format!(
                "object {object} is at version {version} with tag {etag}, which the request's \
                 condition excludes"
            )
        }
        Reason::ConditionOnVersion { object, version } => {
            format!(
                "object {object} is at version {version}, which the request's condition \
                 excludes"
            )
        }
        Reason::VersionNotCurrent { version } => {
            format!("version {version} is not current, so it cannot cease to be")
        }
        Reason::TooManyExpired { versions } => {
            format!("at most {MAX_EXPIRED} versions expire at once, not {versions}")
        }
        Reason::MediaTypeTooLong { length } => {
            format!("the media type has {length} bytes; at most 512 are allowed")
        }
        Reason::InvalidChecksum => "a checksum has 1 to 64 bytes".to_owned(),
        Reason::InvalidTags => {
            "an object has at most 10 tags, with keys of 1 to 128 characters and values of at \
             most 256"
                .to_owned()
        }
        Reason::TooManyGrants => {
            format!("an access list has at most {MAX_GRANTS} grants")
        }
        Reason::InvalidDataKey => "a sealed data key has 60 bytes".to_owned(),
        Reason::LegalHold { object, version } => {
            format!(
                "version {version} of object {object} is under a legal hold: release the hold \
                 first"
            )
        }
        Reason::UnderRetention { object, version, mode, seconds } => {
            format!(
                "version {version} of object {object} is locked in {mode} mode for another {}",
                retention(*mode, *seconds)
            )
        }
        Reason::ObjectLockOff { container } => {
            format!("container {container} has no object lock: turn it on first")
        }
        Reason::LockNeedsVersioning { container } => {
            format!("container {container} must keep versions for its object lock")
        }
        Reason::InvalidRetentionEnd => {
            "a retention must end in the future, before the year 10000".to_owned()
        }
        Reason::InvalidDefaultRetention => {
            "a default retention lasts from 1 day to 100 years".to_owned()
        }
        Reason::NoSuchUpload { object, upload } => {
            format!("object {object} has no open upload {upload}")
        }
        Reason::InvalidPartNumber { number } => {
            format!("parts have the numbers 1 to {MAX_PARTS}, not {number}")
        }
        Reason::InvalidPartOrder => {
            format!("a completion names one part at least, by rising numbers from 1 to {MAX_PARTS}")
        }
        Reason::PartsChanged { upload } => {
            format!("a part of upload {upload} is missing or was replaced: list them again")
        }
        Reason::IncompleteInlineData => {
            "a small content must come with its size, its hash and a content id".to_owned()
        }
        Reason::InlineDataTooLarge { size } => {
            format!(
                "a small content has at most {MAX_SMALL_BYTES} bytes, not {size}: store it as \
                 chunks"
            )
        }
        Reason::SmallObjectMoved { object } => {
            format!("the content of object {object} was moved or removed meanwhile")
        }
        Reason::PackUnused { pack } => {
            format!("pack {pack} is not stored: these contents have left their places")
        }
        Reason::TooManyMoves { pack } => {
            format!("pack {pack} cannot be stored: a command moves at most {MAX_MOVES} contents")
        }
        Reason::PackTooFull { pack } => {
            format!("pack {pack} cannot be stored: it has more than {MAX_PACK_CONTENTS} contents")
        }
        Reason::PackSizeMismatch { pack, bytes } => {
            format!("pack {pack} cannot be stored: its contents cannot have {bytes} bytes")
        }
        Reason::DuplicatePackOffset { pack } => {
            format!("pack {pack} cannot be stored: two contents have the same offset")
        }
        Reason::MoveOverlaps { pack, offset } => {
            format!(
                "pack {pack} cannot be stored: the content at offset {offset} overlaps the one \
                 before"
            )
        }
        Reason::MoveBeyondPack { pack, offset } => {
            format!(
                "pack {pack} cannot be stored: the content at offset {offset} ends behind the \
                 pack"
            )
        }
        Reason::MoveChangesPolicy { pack, offset } => {
            format!(
                "pack {pack} cannot be stored: the content at offset {offset} has another \
                 policy"
            )
        }
        Reason::MoveWithinPack { pack, offset } => {
            format!(
                "pack {pack} cannot be stored: the content at offset {offset} is in this pack \
                 already"
            )
        }
        Reason::BlobCommitted { blob } => {
            format!("blob {blob} was committed already")
        }
        Reason::BlobAborted { blob } => {
            format!("the upload of blob {blob} was aborted")
        }
        Reason::WatermarkInFuture { millis, now } => {
            format!("the fence cannot be raised to {millis}: log time is {now}")
        }
        Reason::UploadTooOld { oldest, watermark } => {
            format!(
                "the upload began too long ago: its chunks of {oldest} are older than the fence \
                 at {watermark}"
            )
        }
        Reason::BlobOfOtherContainer { blob } => {
            format!("blob {blob} was not prepared for this container")
        }
        Reason::InvalidChunkBlocks { blocks } => {
            format!("a chunk has 1 to {MAX_CHUNK_BLOCKS} blocks, not {blocks}")
        }
        Reason::EmptyChunkMap => "a chunk table has one metachunk at least".to_owned(),
        Reason::InvalidMetachunkLength { number, length, max } => {
            format!("metachunk {number} has {length} bytes; it must have 1 to {max}")
        }
        Reason::InvalidMetachunkWidth { number, positions, method } => {
            format!("metachunk {number} has {positions} places; {method} has {}", method.width())
        }
        Reason::MetachunkRepeatsVolume { number, volume } => {
            format!("metachunk {number} has two chunks on volume {volume}")
        }
        Reason::MetachunkOnVolumeZero { number } => {
            format!("metachunk {number} names volume 0")
        }
        Reason::TooFewDurableChunks { number, durable, method } => {
            format!(
                "metachunk {number} has {durable} durable chunks; {method} needs {}",
                method.quorum()
            )
        }
        Reason::WrongFirstExtent => "the first extent must be that of the blob".to_owned(),
        Reason::SizeMismatch { stored, size } => {
            format!("the metachunks hold {stored} bytes, the content has {size}")
        }
        Reason::DuplicateBlob { blob } => {
            format!("two extents have the blob {blob}")
        }
        Reason::TooManyInlineRows { rows, max } => {
            format!("the chunk tables have {rows} rows; those of more than {max} must be staged")
        }
        Reason::TooManyExtents { extents, metachunks } => {
            format!(
                "the content would have {extents} extents and {metachunks} metachunks; at most \
                 {MAX_EXTENTS} and {MAX_METACHUNKS} are possible: store it anew, in larger chunks"
            )
        }
        Reason::NothingStaged { blob } => {
            format!("no rows are staged for blob {blob}, or they expired")
        }
        Reason::StagedForOtherMethod { blob } => {
            format!("the rows of blob {blob} were staged for another method")
        }
        Reason::StagedRowsMismatch { blob, staged, rows } => {
            format!("{staged} rows are staged for blob {blob}, not {rows}")
        }
        Reason::PageTooLarge { rows } => {
            format!("a page has at most {METACHUNKS_PER_PAGE} rows, not {rows}")
        }
        Reason::PageDiffers { blob, page } => {
            format!("page {page} of blob {blob} was staged with other rows")
        }
        Reason::PageAfterEnd { blob, page } => {
            format!("the table of blob {blob} ends before page {page}")
        }
        Reason::PageOutOfOrder { blob, page, next } => {
            format!("page {next} of blob {blob} is staged before page {page}")
        }
        Reason::TooManyMetachunks => {
            format!("a content has at most {MAX_METACHUNKS} metachunks: use larger chunks")
        }
        Reason::TooManyLostVolumes { volumes } => {
            format!("{volumes} volumes are lost; at most {MAX_LOST} can be")
        }
        Reason::VolumeZero => "there is no volume 0".to_owned(),
        Reason::AlreadyRebuilding { chunk } => {
            format!("chunk {chunk} is being made already")
        }
        Reason::ChunkTooOld => "the new chunk is older than the fence".to_owned(),
        Reason::NoSuchMetachunk => "the version has no such metachunk".to_owned(),
        Reason::TargetVolumeLost { volume } => {
            format!("volume {volume} is lost itself")
        }
        Reason::ChunkNotAnnounced => {
            "the new chunk was not announced, or given up since".to_owned()
        }
        Reason::InvalidChunkPosition => {
            "the metachunk has no such position, or the volume is 0".to_owned()
        }
        Reason::ChunkMapChanged => "the chunk table was changed meanwhile".to_owned(),
        Reason::VolumeHasSibling { volume } => {
            format!("volume {volume} has another chunk of the metachunk")
        }
        Reason::WriteIdReused { write } => {
            format!("write id {write} was used before")
        }
        Reason::StaleScanStep { volume } => {
            format!("the scan for volume {volume} is not where this step begins")
        }
        Reason::ScanGoesBack => "a scan goes forward".to_owned(),
        Reason::KeyDisabledByOperator { .. }
        | Reason::KeyPolicySetByOperator { .. }
        | Reason::KeyRestrictedByOperator { .. }
        | Reason::AccountQuotaExceeded { .. }
        | Reason::ContainerQuotaExceeded { .. }
        | Reason::QueryRejected
        | Reason::WeakensLockedVersion { .. }
        | Reason::ExtentChanged { .. }
        | Reason::InvalidSegment { .. }
        | Reason::SegmentTooLong { .. }
        | Reason::IncompleteSegment
        | Reason::PlanOutdated
        | Reason::GoalAtProvider
        | Reason::TooLittleParity { .. }
        | Reason::NoSuchPolicy { .. }
        | Reason::PolicyFollowsGoal { .. }
        | Reason::NoSuchIdentity { .. }
        | Reason::IdentityExists { .. }
        | Reason::IdentityChanged { .. }
        | Reason::IdentityInUse { .. }
        | Reason::InvalidIdentity { .. }
        | Reason::TooManyIdentities { .. }
        | Reason::AccountNumberTaken { .. }
        | Reason::KmsKeyExists { .. }
        | Reason::KmsKeyChanged { .. }
        | Reason::InvalidKmsKey
        | Reason::NoSuchKmsKey { .. }
        | Reason::KmsKeyInUse { .. }
        | Reason::TooManyKmsKeys { .. }
        | Reason::InvalidCiphertext { .. }
        | Reason::ReplicaReadOnly { .. }
        | Reason::NotReplica { .. }
        | Reason::SessionEnded { .. }
        | Reason::OtherSource { .. }
        | Reason::SourceRestored { .. }
        | Reason::ReplicaNotEmpty { .. }
        | Reason::UnsentChanges { .. }
        | Reason::NoReplicationRule { .. }
        | Reason::InvalidReplicationTarget
        | Reason::ResumeNeedsDiscard { .. }
        | Reason::InvalidReplicationStep
        | Reason::BelowMinParity { .. }
        | Reason::TooManySyncedRemovals
        | Reason::InvalidForeignId { .. }
        | Reason::DuplicateAlias { .. }
        | Reason::ClockSetBack { .. }
        | Reason::IamStorageFull { .. }
        | Reason::SuspendedUserDeleted { .. }
        | Reason::KeyExpirySetByOperator { .. }
        | Reason::AccessKeyIdReserved { .. }
        | Reason::RetentionEndedInJump { .. }
        | Reason::OtherData { .. }
        | Reason::ContainerFenced { .. }
        | Reason::MirrorChanged
        | Reason::AccountSwitching { .. }
        | Reason::AccountIsCopy { .. }
        | Reason::TooManyShareLinks { .. }
        | Reason::RemoteInUse { .. }
        | Reason::TooManySites { .. }
        | Reason::NoSuchSet { .. }
        | Reason::TooManySets { .. }
        | Reason::FirstSetStays
        | Reason::InvalidSetSize { .. }
        | Reason::NodeInOtherSet { .. }
        | Reason::SetHasPartitions { .. }
        | Reason::SetInRecovery
        | Reason::SetTakesNoPartitions { .. }
        | Reason::SetIsMoving { .. }
        | Reason::NoDataPartition { .. }
        | Reason::MoveChanged { .. }
        | Reason::MoveRateTooLow
        | Reason::VersionZero => return None,
    };
    Some(Error { message, ..reason.to_error() })
}

fn retention(mode: LockMode, seconds: u64) -> String {
    let remaining = match seconds {
        ..=7200 => format!("{seconds} s"),
        7201..=172_800 => format!("{} hours", seconds.div_ceil(3600)),
        _ => format!("{} days", seconds.div_ceil(86_400)),
    };
    match mode {
        LockMode::Governance => format!("{remaining}: wait, or have an admin bypass the retention"),
        LockMode::Compliance => format!("{remaining}: nobody can shorten that"),
    }
}

fn wrong_role(user: &UserName, role: Role) -> String {
    let name = user.user();
    match user.account() {
        None => {
            format!("users with the role {role} belong to an account: name the user account:{name}")
        }
        Some(account) => format!(
            "users with the role {role} belong to no account, and {user} is a user of account \
             {account}; name it {name}"
        ),
    }
}

fn worker_change(worker: Worker, change: &WorkerChange) -> String {
    if change.pause_seconds.is_some() && !worker.can_pause() {
        format!(
            "worker {worker} cannot be paused; only repair, moves, comparison, scrub, removal, \
             deletions, expiry, parts, packs, outbox, backup, recovery"
        )
    } else if change.rate.is_some() && worker.unit().is_none() {
        format!("worker {worker} has no rate; only repair, moves, census, comparison, scrub")
    } else if change.period_seconds.is_some() && worker.period().is_none() {
        format!("worker {worker} has no period; only census, comparison, scrub, removal, backup")
    } else if change.run && !worker.has_passes() {
        format!("worker {worker} makes no passes; only moves, census, comparison, scrub")
    } else if change.pause_seconds > Some(Worker::MAX_PAUSE.as_secs()) {
        "a worker pauses for 7 days at most: renew the pause then".to_owned()
    } else {
        "a worker's period must be a second or more".to_owned()
    }
}
