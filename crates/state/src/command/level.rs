//! The feature level that each command requires.
//!
//! A replica halts on an unknown command in the log. So a command is logged only once the partition
//! is at its level, which every replica then supports. The matches here have no wildcard arms, so that
//! the compiler demands a level for every new command, variant or field.

use super::{
    ChunkMapSource, Command, Commit, CommitExtent, CommitMode, ImportBody, LockContainer,
    PutAccessKey, Reserved, ScanStep, SetSite, StoreObject, SuspensionTarget, VersionPayload,
    VolumeMark,
};
use model::{
    Administrative, Cause, Checksum, ChecksumAlgorithm, Condition, ContainerLock, Description,
    DocumentKind, Frozen, Grant, Grantee, Header, Headers, JobKind, JobStep, KeyHolder, Liveness,
    LockMode, Method, Period, Permission, PoliciesBind, Precondition, Protection, Retention, Role,
    Rules, TokenKind, Versioning, Via, Which, Worker, level, sites::BucketChange,
};

impl Command {
    /// The lowest feature level of a partition whose log may hold the command. Each helper below returns the level that
    /// its argument needs.
    pub fn level(&self) -> u32 {
        match self {
            Self::CreateAccount { .. }
            | Self::UpdateAccount { .. }
            | Self::DeleteAccount { .. }
            | Self::ApplyContainerStates { .. }
            | Self::DeleteContainer { .. }
            | Self::Abort { .. }
            | Self::RaiseFence { .. }
            | Self::OutboxDelivered { .. }
            | Self::DeletionsDone { .. }
            | Self::QueueRepair { .. }
            | Self::RepairsDone { .. }
            | Self::Swap(_)
            | Self::RaiseFeatureLevel { .. }
            | Self::SuspendUnusedGrants(_)
            | Self::RegisterVolume(_)
            | Self::UpdateNode { .. }
            | Self::Purge(_)
            | Self::Flush(_)
            | Self::RefreshContainer { .. }
            | Self::RefreshAccount { .. }
            | Self::FlushAccount { .. }
            | Self::DropImported(_)
            | Self::PublishSnapshot(_)
            | Self::DiscardSnapshot(_)
            | Self::DeleteUser { .. }
            | Self::BeginRebuilds { .. }
            | Self::EndRebuilds { .. }
            | Self::SetLost { .. }
            | Self::Expire(_)
            | Self::CorrectCounters(_) => 0,
            Self::CreateContainer(command) => versioning(command.versioning),
            Self::UpdateContainer(command) => command.versioning.map_or(0, versioning),
            Self::CreateSnapshot(command) => versioning(command.versioning),
            Self::Commit(command) => commit(command),
            Self::Truncate(command) => extents(command.tail.as_slice()),
            Self::ImportVersion(command) => body(&command.body),
            Self::DeleteObject(command) => condition(&command.precondition),
            Self::UpdateObject(command) => condition(&command.precondition),
            Self::Drain(command) => condition(&command.precondition),
            Self::StagePage(command) => method(command.method),
            Self::InitCluster(command) => {
                command.policies.iter().map(|policy| method(policy.method)).max().unwrap_or(0)
            }
            Self::SetPolicy { policy, .. } => method(policy.method),
            Self::SetLiveness { liveness, .. } => match liveness {
                Liveness::Up | Liveness::Down => 0,
            },
            Self::SetAdministrative { administrative, .. } => match administrative {
                Administrative::In
                | Administrative::Locked
                | Administrative::Draining
                | Administrative::Out => 0,
            },
            Self::SetFrozen(command) => match command.frozen {
                Frozen::No | Frozen::Lease { .. } | Frozen::Forever => 0,
            },
            Self::RecordScan(command) => match &command.step {
                ScanStep::Start | ScanStep::Advance { .. } | ScanStep::Forget => 0,
                ScanStep::AdvanceParts { .. } => level::UPLOADS,
                ScanStep::AdvancePacks { .. } => level::SMALL_OBJECTS,
            },
            Self::PutUser(command) => command.role.map_or(0, role),
            Self::StoreObject(command) => store(command),
            Self::RemoveObject(command) => {
                let bypass = if command.bypass { level::LOCKS } else { 0 };
                addressing(command.which, &command.conditions)
                    .max(rules(command.rules))
                    .max(bypass)
                    .max(cause(command.cause.as_ref()))
            }
            Self::MakeCurrent(command) => addressing(Which::Current, &command.conditions),
            Self::DescribeObject(command) => {
                let changes = command.changes.headers.as_ref().map_or(0, headers);
                addressing(command.which, &command.conditions)
                    .max(rules(command.rules))
                    .max(changes)
                    .max(command.grants.as_ref().map_or(0, |new| grants(new.as_deref())))
            }
            Self::DeleteEmptyContainer { rules: protocol, .. } => rules(*protocol),
            Self::ImportObject(command) => body(&command.body)
                .max(description(&command.description))
                .max(protection(&command.extras.protection))
                .max(timeline(&command.extras.timeline)),
            Self::LockContainer(LockContainer::Existing(_, lock)) => container_lock(*lock),
            Self::LockContainer(LockContainer::New(new, lock)) => {
                container_lock(*lock).max(versioning(new.versioning))
            }
            Self::LockObject(command) => addressing(command.which, &command.conditions)
                .max(retention(command.retention.flatten())),
            Self::FlushUnlocked(_) => level::LOCKS,
            Self::CreateUpload(command) => level::UPLOADS
                .max(description(&command.description))
                .max(protection(&command.protection))
                .max(retention(command.lock.retention))
                .max(reserved(command.reserved)),
            Self::StorePart(command) => level::UPLOADS
                .max(extents(command.extent.as_slice()))
                .max(checksum(command.checksum.as_ref()))
                .max(reserved(command.reserved)),
            Self::CompleteUpload(command) => level::UPLOADS
                .max(addressing(Which::Current, &command.conditions))
                .max(rules(command.rules))
                .max(mode(command.mode))
                .max(checksum(command.checksum.as_ref()))
                .max(cause(command.cause.as_ref()))
                .max(reserved(command.reserved)),
            Self::AbortUpload(command) => level::UPLOADS.max(reserved(command.reserved)),
            Self::RemoveParts(_) => level::UPLOADS,
            Self::PutMasterKey(_)
            | Self::PutAccessKey(PutAccessKey::New { .. } | PutAccessKey::Existing { .. })
            | Self::DeleteAccessKey(_)
            | Self::ClaimBucket(_)
            | Self::ReleaseBucket { .. }
            | Self::TakeOverContainers { .. } => level::ACCESS_KEYS,
            Self::PutDocument(command) => configuration(command.kind),
            Self::EventsDone { .. } => level::EVENTS,
            Self::RemoveEvents { .. } => level::EVENT_BACKLOG,
            Self::StorePack(command) => level::SMALL_OBJECTS
                .max(method(command.extent.method))
                .max(if command.relabel.is_empty() { 0 } else { level::REENCODING }),
            Self::Unpack(command) => level::SMALL_OBJECTS
                .max(method(command.extent.method))
                .max(reserved(command.reserved)),
            Self::AdvanceWorker(command) => worker(command.worker),
            Self::SetWorker(command) => worker(command.worker),
            Self::OpenVolume(_)
            | Self::MarkVolume {
                mark: VolumeMark::Pause(_) | VolumeMark::AllowGarbage | VolumeMark::Remove { .. },
                ..
            } => level::MAINTENANCE,
            Self::MarkVolume { mark: VolumeMark::Identify(_), .. } => level::PLACEHOLDERS,
            Self::SetMembers(_)
            | Self::PutToken { kind: TokenKind::Machine | TokenKind::Console(_), .. }
            | Self::UseToken { .. }
            | Self::BeginRecovery(_)
            | Self::Adopt(_)
            | Self::RecordRecovery(_)
            | Self::FinishRecovery
            | Self::OpenKind { .. }
            | Self::SetPolicyClass { .. } => level::MEMBERS,
            Self::PutAccessKey(PutAccessKey::Own { .. }) => level::QUOTAS,
            Self::PutAccessKey(PutAccessKey::Secret { .. }) => level::KEY_ROTATION,
            Self::PutExpiringKey(_) => level::KEY_EXPIRY,
            Self::EndLogin(_) | Self::PutShareLink(_) | Self::DeleteShareLink { .. } => {
                level::ENDED_LOGINS
            }
            Self::RecordKeyUses(_) => level::KEY_USE,
            Self::ChangeSets(_) => level::SETS,
            Self::NoteRecovery(_) => level::RECOVERY_STEPS,
            Self::MarkQuotas(_) => level::QUOTA_MARKS,
            Self::FitDefaultPolicy(_) => level::CHOSEN_DEFAULT,
            Self::SetSite(command) => site(command),
            Self::SetBucketSite(command) => bucket_site(&command.change),
            Self::HealData(command) => level::HEALING.max(method(command.extent.method)),
            Self::VerifyData { .. }
            | Self::RecordDataCheck { .. }
            | Self::RecordMirrorHash { .. } => level::HEALING,
            Self::SetSuspended(command) => match command.target {
                SuspensionTarget::User(_)
                | SuspensionTarget::Account(_)
                | SuspensionTarget::Grants(_) => level::SUSPENSIONS,
            },
            Self::WithinQuota(within) => level::QUOTAS.max(within.command.level()),
            Self::QueueTransition(command) => {
                level::REENCODING.max(addressing(Which::Current, &command.conditions))
            }
            Self::FinishTransition(_) => level::REENCODING,
            Self::RatedConversion(rated) => {
                level::KEPT_REDUNDANCY.max(Self::from(rated.conversion.clone()).level())
            }
            Self::ConfirmClock => level::DATES,
            Self::SetMinParity(_) => level::KEPT_REDUNDANCY,
            Self::ReplaceExtent(command) => level::REENCODING.max(method(command.extent.method)),
            Self::SetGoal(command) => level::REENCODING.max(method(command.policy.method)),
            Self::PutIdentity(command) => level::IAM
                .max(command.identity.base_role.map_or(0, role))
                .max(reserved(command.reserved)),
            Self::DeleteIdentity { .. }
            | Self::SetPoliciesBind(PoliciesBind::S3 | PoliciesBind::All) => level::IAM,
            Self::DeleteKmsKey { .. } => level::UNUSED_KMS_KEYS,
            Self::PutKmsKey(_, later) => level::AUTHENTICATED_ENCRYPTION.max(reserved(*later)),
            Self::SetReplication(command) => {
                use model::ReplicationAction::*;
                let (Start(_) | Stop | Verify | Resume { .. }) = command.action;
                level::REPLICATION
            }
            Self::RecordReplication(command) => {
                use model::ReplicationStep::*;
                let (Take { .. }
                | Renew { .. }
                | Opened { .. }
                | Connected { .. }
                | Settle(_)
                | Compare
                | Compared(_)
                | Pause(_)
                | Release { .. }) = command.step;
                level::REPLICATION
            }
            Self::SetReplica(command) => {
                use model::ReplicaAction::*;
                level::REPLICATION.max(match command.action {
                    Open { versioning: mode, lock, .. } => {
                        versioning(mode).max(lock.map_or(0, container_lock))
                    }
                    Accept { .. } | Progress { .. } | AbortUpload { .. } | Promote => 0,
                })
            }
            Self::SyncObject(command) => {
                let attributes = command.write.as_ref().map(|write| &write.attributes);
                level::REPLICATION
                    .max(command.body().map_or(0, body))
                    .max(attributes.map_or(0, |new| description(&new.description)))
                    .max(attributes.map_or(0, |new| protection(&new.protection)))
                    .max(if command.timeline.is_some() { level::TIMELINES } else { 0 })
            }
            Self::RecordJob(command) => {
                let (JobKind::Lifecycle | JobKind::Notifications) = command.kind;
                let (JobStep::Hold { .. } | JobStep::End { .. }) = command.step;
                level::EVENTS
            }
        }
    }

    /// The lowest feature level at which a leader proposes the command. It exceeds [`Self::level`] for a sealed key of
    /// authenticated encryption. A leader of an older release logs any bytes as a key, which must not halt a replica.
    pub fn proposal_level(&self) -> u32 {
        let protection = match self {
            Self::StoreObject(command) => &command.extras.protection,
            Self::ImportObject(command) => &command.extras.protection,
            Self::CreateUpload(command) => &command.protection,
            _ => return self.level(),
        };
        match cipher::is_authenticated(protection.encryption.as_ref()) {
            true => self.level().max(level::AUTHENTICATED_ENCRYPTION),
            false => self.level(),
        }
    }
}

fn site(command: &SetSite) -> u32 {
    match command {
        SetSite::PutRemote(_)
        | SetSite::DeleteRemote(_)
        | SetSite::PutMirror(_)
        | SetSite::DeleteMirror(_) => level::SITES,
        SetSite::Share(share) => {
            share.commands.iter().map(Command::level).fold(level::SITES, u32::max)
        }
        SetSite::ShareRestricted(..) | SetSite::FollowSuspension { .. } => level::ONE_WRITER,
    }
}

fn bucket_site(change: &BucketChange) -> u32 {
    match change {
        BucketChange::Fence { .. }
        | BucketChange::Unfence
        | BucketChange::Promote { .. }
        | BucketChange::Accept { .. }
        | BucketChange::Configure(_)
        | BucketChange::Report { .. } => level::SITES,
        BucketChange::AddLostHistory(_) | BucketChange::Revoke(_) => level::ONE_WRITER,
    }
}

fn commit(command: &Commit) -> u32 {
    mode(command.mode).max(condition(&command.precondition)).max(extents(&command.extents))
}

fn store(command: &StoreObject) -> u32 {
    let content = match &command.content {
        VersionPayload::Chunks { extents: chunks, .. } => extents(chunks),
        VersionPayload::Bytes { .. } => level::SMALL_OBJECTS,
    };
    let lock = if command.lock.is_empty() { 0 } else { retention(command.lock.retention) };
    addressing(Which::Current, &command.conditions)
        .max(rules(command.rules))
        .max(mode(command.mode))
        .max(content)
        .max(description(&command.description))
        .max(lock)
        .max(protection(&command.extras.protection))
        .max(cause(command.extras.cause.as_ref()))
}

fn reserved(fields: Option<Reserved>) -> u32 {
    fields.map_or(0, |fields| match fields {})
}

fn configuration(kind: DocumentKind) -> u32 {
    use DocumentKind::*;
    match kind {
        Acl | Policy | PublicAccess | Ownership | Cors | Website | Encryption | Tags => {
            level::BUCKET_CONFIGS
        }
        Lifecycle | Notifications => level::EVENTS,
    }
}

fn mode(mode: CommitMode) -> u32 {
    match mode {
        CommitMode::Create | CommitMode::Append | CommitMode::Version | CommitMode::Keep => 0,
    }
}

fn body(body: &ImportBody) -> u32 {
    match body {
        ImportBody::Marker => 0,
        ImportBody::Bytes { .. } => level::SMALL_OBJECTS,
        ImportBody::Parts { .. } => level::UPLOADS,
        ImportBody::Content { extents: chunks, .. } => {
            extents(chunks.as_deref().unwrap_or_default())
        }
    }
}

fn rules(rules: Rules) -> u32 {
    match rules {
        Rules::S3 | Rules::Swift => level::VERSIONS,
    }
}

fn addressing(which: Which, conditions: &[Condition]) -> u32 {
    let (Which::Current | Which::Null | Which::Number(_)) = which;
    let level = |entry: &Condition| match entry {
        Condition::Absent
        | Condition::Present
        | Condition::Version(_)
        | Condition::Etag(_)
        | Condition::NotEtag(_)
        | Condition::Modified(_)
        | Condition::Size(_)
        | Condition::EndsAt(_)
        | Condition::Covered => level::VERSIONS,
        Condition::Latest(latest) => condition(latest),
        Condition::StillCovered { .. } => level::TIMELINES,
    };
    conditions.iter().map(level).fold(level::VERSIONS, u32::max)
}

fn timeline(timeline: &model::Timeline) -> u32 {
    if *timeline == model::Timeline::default() { 0 } else { level::TIMELINES }
}

fn description(description: &Description) -> u32 {
    checksum(description.checksum.as_ref()).max(headers(&description.headers))
}

fn checksum(checksum: Option<&Checksum>) -> u32 {
    use ChecksumAlgorithm::*;
    checksum.map_or(0, |checksum| match checksum.algorithm {
        Crc32 | Crc32c | Crc64Nvme | Sha1 | Sha256 | Sha512 | Md5 | XxHash64 | XxHash3
        | XxHash128 => level::VERSIONS,
    })
}

fn protection(protection: &Protection) -> u32 {
    let Protection { owner: _, grants: list, encryption } = protection;
    let (None | Some(KeyHolder::Customer | KeyHolder::Cluster)) =
        encryption.as_ref().map(|settings| settings.by);
    if protection.is_empty() { 0 } else { grants(list.as_deref()) }
}

fn grants(grants: Option<&[Grant]>) -> u32 {
    use {Grantee::*, Permission::*};
    for Grant { grantee, permission } in grants.unwrap_or_default() {
        let (Account(_) | AllUsers | AuthenticatedUsers | LogDelivery) = grantee;
        let (Read | Write | ReadAcp | WriteAcp | FullControl) = permission;
    }
    level::UPLOADS
}

fn cause(cause: Option<&Cause>) -> u32 {
    cause.map_or(0, |cause| match cause.via {
        Via::Request | Via::Form | Via::Copy | Via::Lifecycle => level::EVENTS,
    })
}

fn headers(headers: &Headers) -> u32 {
    use Header::*;
    let level = |header: &Header| match header {
        Encoding | Disposition | Language | CacheControl | Expires | Robots | Redirect => {
            level::VERSIONS
        }
    };
    headers.keys().map(level).fold(level::VERSIONS, u32::max)
}

fn retention(retention: Option<Retention>) -> u32 {
    retention.map_or(level::LOCKS, |retention| lock_mode(retention.mode))
}

fn container_lock(lock: ContainerLock) -> u32 {
    lock.default.map_or(level::LOCKS, |default| match default.period {
        Period::Days(_) | Period::Years(_) => lock_mode(default.mode),
    })
}

fn lock_mode(mode: LockMode) -> u32 {
    match mode {
        LockMode::Governance | LockMode::Compliance => level::LOCKS,
    }
}

fn versioning(versioning: Versioning) -> u32 {
    match versioning {
        Versioning::Disabled
        | Versioning::Suspended
        | Versioning::Unlimited
        | Versioning::Keep(_) => 0,
        Versioning::Paused => level::VERSIONS,
        Versioning::Newest(_) => level::KEEP_NEWEST,
    }
}

fn condition(condition: &Precondition) -> u32 {
    match condition {
        Precondition::None
        | Precondition::Absent
        | Precondition::Version(_)
        | Precondition::Etag(_) => 0,
    }
}

fn extents(extents: &[CommitExtent]) -> u32 {
    let level = |extent: &CommitExtent| match extent.chunk_map {
        ChunkMapSource::Inline(_) | ChunkMapSource::Staged(_) => method(extent.method),
    };
    extents.iter().map(level).max().unwrap_or(0)
}

fn method(method: Method) -> u32 {
    match method {
        Method::Copies { .. } | Method::Erasure { .. } => 0,
    }
}

fn role(role: Role) -> u32 {
    match role {
        Role::Operator
        | Role::Reseller
        | Role::Admin
        | Role::Writer
        | Role::Reader
        | Role::Member
        | Role::Service => 0,
    }
}

fn worker(worker: Worker) -> u32 {
    use Worker::*;
    match worker {
        Repair | Moves | Census | Comparison | Scrub | Removal | Deletions | Expiry | Parts
        | Packs | Outbox | Liveness | Keeper => level::MAINTENANCE,
        Members | Backup | Recovery => level::MEMBERS,
    }
}
