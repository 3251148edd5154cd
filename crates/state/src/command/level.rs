//! The feature level that a command belongs to.
//!
//! A replica that does not know a command stops when it meets it in the log. So a command enters
//! the log only once the partition is at its level, which every replica then knows. No arm here
//! stands for all the rest, so that the compiler asks for the level of every new command, variant
//! or field.

use super::{
    Command, Commit, CommitExtent, CommitMode, Content, ImportBody, LockContainer, Mark,
    PutAccessKey, Reserved, Rows, ScanStep, StoreObject,
};
use crate::kv::partition::{
    DOCUMENTS_LEVEL, EVENTS_LEVEL, KEYS_LEVEL, LOCKS_LEVEL, MEMBERS_LEVEL, NEWEST_LEVEL,
    SMALL_LEVEL, UPKEEP_LEVEL, UPLOADS_LEVEL, VERSIONS_LEVEL,
};
use model::{
    Administrative, Cause, Checksum, ChecksumAlgorithm, Condition, ContainerLock, Description,
    DocumentKind, Frozen, Grant, Grantee, Header, Headers, JobKind, JobStep, KeyHolder, Liveness,
    LockMode, Method, Period, Permission, Precondition, Protection, Retention, Role, Rules,
    TokenKind, Versioning, Via, Which, Worker,
};

impl Command {
    /// The lowest feature level of a partition whose log may hold the command.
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
                ScanStep::AdvanceParts { .. } => UPLOADS_LEVEL,
                ScanStep::AdvancePacks { .. } => SMALL_LEVEL,
            },
            Self::PutUser(command) => command.role.map_or(0, role),
            Self::StoreObject(command) => store(command),
            Self::RemoveObject(command) => {
                let bypass = if command.bypass { LOCKS_LEVEL } else { 0 };
                named(command.which, &command.conditions)
                    .max(rules(command.rules))
                    .max(bypass)
                    .max(cause(command.cause.as_ref()))
            }
            Self::MakeCurrent(command) => named(Which::Current, &command.conditions),
            Self::DescribeObject(command) => {
                let changes = command.changes.headers.as_ref().map_or(0, headers);
                named(command.which, &command.conditions)
                    .max(rules(command.rules))
                    .max(changes)
                    .max(command.grants.as_ref().map_or(0, |new| grants(new.as_deref())))
            }
            Self::DeleteEmptyContainer { rules: of, .. } => rules(*of),
            Self::ImportObject(command) => body(&command.body)
                .max(description(&command.description))
                .max(protection(&command.protection)),
            Self::LockContainer(LockContainer::Existing(_, lock)) => container_lock(*lock),
            Self::LockContainer(LockContainer::New(new, lock)) => {
                container_lock(*lock).max(versioning(new.versioning))
            }
            Self::LockObject(command) => named(command.which, &command.conditions)
                .max(retention(command.retention.flatten())),
            Self::FlushUnlocked(_) => LOCKS_LEVEL,
            Self::CreateUpload(command) => UPLOADS_LEVEL
                .max(description(&command.description))
                .max(protection(&command.protection))
                .max(retention(command.lock.retention))
                .max(reserved(command.reserved)),
            Self::StorePart(command) => UPLOADS_LEVEL
                .max(extents(command.extent.as_slice()))
                .max(checksum(command.checksum.as_ref()))
                .max(reserved(command.reserved)),
            Self::CompleteUpload(command) => UPLOADS_LEVEL
                .max(named(Which::Current, &command.conditions))
                .max(rules(command.rules))
                .max(mode(command.mode))
                .max(checksum(command.checksum.as_ref()))
                .max(cause(command.cause.as_ref()))
                .max(reserved(command.reserved)),
            Self::AbortUpload(command) => UPLOADS_LEVEL.max(reserved(command.reserved)),
            Self::RemoveParts(_) => UPLOADS_LEVEL,
            Self::PutMasterKey(_)
            | Self::PutAccessKey(PutAccessKey::New { .. } | PutAccessKey::Existing { .. })
            | Self::DeleteAccessKey(_)
            | Self::ClaimBucket(_)
            | Self::ReleaseBucket { .. }
            | Self::TakeOverContainers { .. } => KEYS_LEVEL,
            Self::PutDocument(command) => document(command.kind),
            Self::EventsDone { .. } => EVENTS_LEVEL,
            Self::StorePack(command) => {
                SMALL_LEVEL.max(method(command.extent.method)).max(reserved(command.reserved))
            }
            Self::Unpack(command) => {
                SMALL_LEVEL.max(method(command.extent.method)).max(reserved(command.reserved))
            }
            Self::AdvanceWorker(command) => worker(command.worker),
            Self::SetWorker(command) => worker(command.worker),
            Self::OpenVolume(_)
            | Self::MarkVolume {
                mark: Mark::Pause(_) | Mark::AllowGarbage | Mark::Remove { .. },
                ..
            } => UPKEEP_LEVEL,
            Self::SetMembers(_)
            | Self::PutToken { kind: TokenKind::Machine | TokenKind::Console(_), .. }
            | Self::UseToken { .. }
            | Self::BeginRecovery(_)
            | Self::Adopt(_)
            | Self::RecordRecovery(_)
            | Self::FinishRecovery
            | Self::OpenKind { .. }
            | Self::SetPolicyClass { .. } => MEMBERS_LEVEL,
            Self::RecordJob(command) => {
                let (JobKind::Lifecycle | JobKind::Notifications) = command.kind;
                let (JobStep::Hold { .. } | JobStep::End { .. }) = command.step;
                EVENTS_LEVEL
            }
        }
    }
}

fn commit(command: &Commit) -> u32 {
    mode(command.mode).max(condition(&command.precondition)).max(extents(&command.extents))
}

fn store(command: &StoreObject) -> u32 {
    let content = match &command.content {
        Content::Chunks { extents: chunks, .. } => extents(chunks),
        Content::Bytes { .. } => SMALL_LEVEL,
    };
    let lock = if command.lock.is_empty() { 0 } else { retention(command.lock.retention) };
    named(Which::Current, &command.conditions)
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

fn document(kind: DocumentKind) -> u32 {
    use DocumentKind::*;
    match kind {
        Acl | Policy | PublicAccess | Ownership | Cors | Website | Encryption | Tags => {
            DOCUMENTS_LEVEL
        }
        Lifecycle | Notifications => EVENTS_LEVEL,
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
        ImportBody::Bytes { .. } => SMALL_LEVEL,
        ImportBody::Parts { .. } => UPLOADS_LEVEL,
        ImportBody::Content { extents: found, .. } => extents(found.as_deref().unwrap_or_default()),
    }
}

fn rules(rules: Rules) -> u32 {
    match rules {
        Rules::S3 | Rules::Swift => VERSIONS_LEVEL,
    }
}

fn named(which: Which, conditions: &[Condition]) -> u32 {
    let (Which::Current | Which::Null | Which::Number(_)) = which;
    let level = |one: &Condition| match one {
        Condition::Absent
        | Condition::Present
        | Condition::Version(_)
        | Condition::Etag(_)
        | Condition::NotEtag(_)
        | Condition::Modified(_)
        | Condition::Size(_)
        | Condition::EndsAt(_)
        | Condition::Covered => VERSIONS_LEVEL,
        Condition::Latest(latest) => condition(latest),
    };
    conditions.iter().map(level).fold(VERSIONS_LEVEL, u32::max)
}

fn description(description: &Description) -> u32 {
    checksum(description.checksum.as_ref()).max(headers(&description.headers))
}

fn checksum(checksum: Option<&Checksum>) -> u32 {
    use ChecksumAlgorithm::*;
    checksum.map_or(0, |checksum| match checksum.algorithm {
        Crc32 | Crc32c | Crc64Nvme | Sha1 | Sha256 | Sha512 | Md5 | XxHash64 | XxHash3
        | XxHash128 => VERSIONS_LEVEL,
    })
}

fn protection(protection: &Protection) -> u32 {
    let Protection { owner: _, grants: list, encryption } = protection;
    let (None | Some(KeyHolder::Customer | KeyHolder::Cluster)) =
        encryption.as_ref().map(|it| it.by);
    if protection.is_empty() { 0 } else { grants(list.as_deref()) }
}

fn grants(grants: Option<&[Grant]>) -> u32 {
    use {Grantee::*, Permission::*};
    for Grant { grantee, permission } in grants.unwrap_or_default() {
        let (Account(_) | AllUsers | AuthenticatedUsers | LogDelivery) = grantee;
        let (Read | Write | ReadAcp | WriteAcp | FullControl) = permission;
    }
    UPLOADS_LEVEL
}

fn cause(cause: Option<&Cause>) -> u32 {
    cause.map_or(0, |cause| match cause.via {
        Via::Request | Via::Form | Via::Copy | Via::Lifecycle => EVENTS_LEVEL,
    })
}

fn headers(headers: &Headers) -> u32 {
    use Header::*;
    let level = |header: &Header| match header {
        Encoding | Disposition | Language | CacheControl | Expires | Robots | Redirect => {
            VERSIONS_LEVEL
        }
    };
    headers.keys().map(level).fold(VERSIONS_LEVEL, u32::max)
}

fn retention(retention: Option<Retention>) -> u32 {
    retention.map_or(LOCKS_LEVEL, |retention| lock_mode(retention.mode))
}

fn container_lock(lock: ContainerLock) -> u32 {
    lock.default.map_or(LOCKS_LEVEL, |default| match default.period {
        Period::Days(_) | Period::Years(_) => lock_mode(default.mode),
    })
}

fn lock_mode(mode: LockMode) -> u32 {
    match mode {
        LockMode::Governance | LockMode::Compliance => LOCKS_LEVEL,
    }
}

fn versioning(versioning: Versioning) -> u32 {
    match versioning {
        Versioning::Disabled
        | Versioning::Suspended
        | Versioning::Unlimited
        | Versioning::Keep(_) => 0,
        Versioning::Paused => VERSIONS_LEVEL,
        Versioning::Newest(_) => NEWEST_LEVEL,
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
    let level = |extent: &CommitExtent| match extent.rows {
        Rows::Inline(_) | Rows::Staged(_) => method(extent.method),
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
        | Packs | Outbox | Liveness | Keeper => UPKEEP_LEVEL,
        Members | Backup | Recovery => MEMBERS_LEVEL,
    }
}
