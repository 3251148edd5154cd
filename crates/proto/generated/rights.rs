// This file is @generated.
/// Every method of every service.
pub(super) static TABLE: &[(&str, &[Rpc])] = &[
    (
        "Metadata",
        &[
            Rpc {
                name: "CreateAccount",
                right: Right::Accounts,
                action: Action::CairnCreateAccount,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CreateAccountRequest>,
            },
            Rpc {
                name: "ShowAccount",
                right: Right::Read,
                action: Action::ListAllMyBuckets,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::AccountRequest>,
            },
            Rpc {
                name: "UpdateAccount",
                right: Right::Manage,
                action: Action::CairnUpdateAccount,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::UpdateAccountRequest>,
            },
            Rpc {
                name: "DeleteAccount",
                right: Right::Accounts,
                action: Action::CairnDeleteAccount,
                effect: Effect::Delete,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DeleteAccountRequest>,
            },
            Rpc {
                name: "ListAccounts",
                right: Right::Accounts,
                action: Action::CairnListAccounts,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::ListAccountsRequest>,
            },
            Rpc {
                name: "ListContainers",
                right: Right::Read,
                action: Action::ListAllMyBuckets,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::ListContainersRequest>,
            },
            Rpc {
                name: "FindContainers",
                right: Right::Accounts,
                action: Action::CairnFindContainers,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::FindContainersRequest>,
            },
            Rpc {
                name: "RefreshAccount",
                right: Right::Accounts,
                action: Action::CairnRefreshAccount,
                effect: Effect::Write,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::AccountStepRequest>,
            },
            Rpc {
                name: "FlushAccount",
                right: Right::Accounts,
                action: Action::CairnFlushAccount,
                effect: Effect::Delete,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::AccountStepRequest>,
            },
            Rpc {
                name: "CreateContainer",
                right: Right::Write,
                action: Action::CreateBucket,
                effect: Effect::Settings,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CreateContainerRequest>,
            },
            Rpc {
                name: "ShowContainer",
                right: Right::Read,
                action: Action::GetBucketLocation,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ContainerRequest>,
            },
            Rpc {
                name: "UpdateContainer",
                right: Right::Write,
                action: Action::PutBucketTagging,
                effect: Effect::Settings,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::UpdateContainerRequest>,
            },
            Rpc {
                name: "DeleteContainer",
                right: Right::Write,
                action: Action::DeleteBucket,
                effect: Effect::Delete,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DeleteContainerRequest>,
            },
            Rpc {
                name: "DeleteEmptyContainer",
                right: Right::Write,
                action: Action::DeleteBucket,
                effect: Effect::Delete,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DeleteEmptyContainerRequest>,
            },
            Rpc {
                name: "LockContainer",
                right: Right::Manage,
                action: Action::PutBucketObjectLockConfiguration,
                effect: Effect::Settings,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::LockContainerRequest>,
            },
            Rpc {
                name: "ListObjects",
                right: Right::Read,
                action: Action::ListBucket,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListObjectsRequest>,
            },
            Rpc {
                name: "PurgeContainer",
                right: Right::Write,
                action: Action::DeleteObjectVersion,
                effect: Effect::Delete,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::PurgeContainerRequest>,
            },
            Rpc {
                name: "FlushContainer",
                right: Right::Write,
                action: Action::DeleteObjectVersion,
                effect: Effect::Delete,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::FlushContainerRequest>,
            },
            Rpc {
                name: "RefreshContainer",
                right: Right::Write,
                action: Action::CairnRefreshContainer,
                effect: Effect::Write,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RefreshContainerRequest>,
            },
            Rpc {
                name: "SetFrozen",
                right: Right::Write,
                action: Action::CairnSetFrozen,
                effect: Effect::Write,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetFrozenRequest>,
            },
            Rpc {
                name: "Prepare",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Step,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::PrepareRequest>,
            },
            Rpc {
                name: "StagePage",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Step,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::StagePageRequest>,
            },
            Rpc {
                name: "Commit",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Write,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CommitRequest>,
            },
            Rpc {
                name: "StoreObject",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Write,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::StoreObjectRequest>,
            },
            Rpc {
                name: "StoreSmall",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Write,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::StoreSmallRequest>,
            },
            Rpc {
                name: "FindCommit",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::FindCommitRequest>,
            },
            Rpc {
                name: "Abort",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Step,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::AbortRequest>,
            },
            Rpc {
                name: "ShowObject",
                right: Right::Read,
                action: Action::GetObject,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::LocateRequest>,
            },
            Rpc {
                name: "Locate",
                right: Right::Read,
                action: Action::GetObject,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::LocateRequest>,
            },
            Rpc {
                name: "ShowRevision",
                right: Right::Read,
                action: Action::GetObject,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::LocateRequest>,
            },
            Rpc {
                name: "LocateRevision",
                right: Right::Read,
                action: Action::GetObject,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::LocateRequest>,
            },
            Rpc {
                name: "ResolveContent",
                right: Right::Read,
                action: Action::ListBucket,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ResolveContentRequest>,
            },
            Rpc {
                name: "TruncateObject",
                right: Right::Write,
                action: Action::DeleteObjectVersion,
                effect: Effect::Delete,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::TruncateObjectRequest>,
            },
            Rpc {
                name: "DrainObject",
                right: Right::Write,
                action: Action::DeleteObjectVersion,
                effect: Effect::Delete,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DrainObjectRequest>,
            },
            Rpc {
                name: "DeleteObject",
                right: Right::Write,
                action: Action::DeleteObject,
                effect: Effect::Delete,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DeleteObjectRequest>,
            },
            Rpc {
                name: "DeleteObjects",
                right: Right::Write,
                action: Action::DeleteObject,
                effect: Effect::Delete,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DeleteObjectsRequest>,
            },
            Rpc {
                name: "UpdateObject",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Write,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::UpdateObjectRequest>,
            },
            Rpc {
                name: "RemoveObject",
                right: Right::Write,
                action: Action::DeleteObject,
                effect: Effect::Delete,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RemoveObjectRequest>,
            },
            Rpc {
                name: "RemoveObjects",
                right: Right::Write,
                action: Action::DeleteObject,
                effect: Effect::Delete,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RemoveObjectsRequest>,
            },
            Rpc {
                name: "MakeCurrent",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Write,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::MakeCurrentRequest>,
            },
            Rpc {
                name: "DescribeObject",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Write,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DescribeObjectRequest>,
            },
            Rpc {
                name: "LockObject",
                right: Right::Write,
                action: Action::PutObjectRetention,
                effect: Effect::Write,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::LockObjectRequest>,
            },
            Rpc {
                name: "ChangePolicies",
                right: Right::Write,
                action: Action::CairnChangePolicies,
                effect: Effect::Write,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ChangePoliciesRequest>,
            },
            Rpc {
                name: "ShowPolicyChange",
                right: Right::Read,
                action: Action::CairnShowPolicyChange,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ShowPolicyChangeRequest>,
            },
            Rpc {
                name: "CreateSnapshot",
                right: Right::Write,
                action: Action::CreateBucket,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CreateSnapshotRequest>,
            },
            Rpc {
                name: "ListSnapshot",
                right: Right::Write,
                action: Action::CreateBucket,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListSnapshotRequest>,
            },
            Rpc {
                name: "ImportVersion",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ImportVersionRequest>,
            },
            Rpc {
                name: "ImportSmall",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ImportSmallRequest>,
            },
            Rpc {
                name: "DropImported",
                right: Right::Write,
                action: Action::CreateBucket,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DropImportedRequest>,
            },
            Rpc {
                name: "PublishSnapshot",
                right: Right::Write,
                action: Action::CreateBucket,
                effect: Effect::Write,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::PublishSnapshotRequest>,
            },
            Rpc {
                name: "DiscardSnapshot",
                right: Right::Write,
                action: Action::DeleteBucket,
                effect: Effect::Delete,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DiscardSnapshotRequest>,
            },
            Rpc {
                name: "KeepContent",
                right: Right::Read,
                action: Action::GetObject,
                effect: Effect::Step,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::KeepContentRequest>,
            },
            Rpc {
                name: "ReportDamage",
                right: Right::Read,
                action: Action::GetObject,
                effect: Effect::Step,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ReportDamageRequest>,
            },
            Rpc {
                name: "CheckChunks",
                right: Right::Read,
                action: Action::GetObject,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CheckChunksRequest>,
            },
        ],
    ),
    (
        "Volumes",
        &[
            Rpc {
                name: "ListVolumes",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListVolumesRequest>,
            },
            Rpc {
                name: "DeleteChunks",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DeleteChunksRequest>,
            },
            Rpc {
                name: "VerifyChunk",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::VerifyChunkRequest>,
            },
            Rpc {
                name: "RebuildChunk",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RebuildChunkRequest>,
            },
            Rpc {
                name: "ListChunks",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListChunksRequest>,
            },
            Rpc {
                name: "CheckFiles",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CheckFilesRequest>,
            },
            Rpc {
                name: "DescribeChunk",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::VerifyChunkRequest>,
            },
            Rpc {
                name: "CheckFooters",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CheckFootersRequest>,
            },
            Rpc {
                name: "MeasureFiles",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::MeasureFilesRequest>,
            },
            Rpc {
                name: "TrashChunks",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::TrashRequest>,
            },
            Rpc {
                name: "ReturnChunks",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::TrashRequest>,
            },
            Rpc {
                name: "PurgeTrash",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::TrashRequest>,
            },
            Rpc {
                name: "ListTrash",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListChunksRequest>,
            },
            Rpc {
                name: "Follow",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::Era>,
            },
        ],
    ),
    (
        "Directory",
        &[
            Rpc {
                name: "GetMap",
                right: Right::Known,
                action: Action::CairnGetMap,
                effect: Effect::Status,
                is_open_to_access_keys: true,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::GetMapRequest>,
            },
            Rpc {
                name: "RegisterVolume",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RegisterVolumeRequest>,
            },
            Rpc {
                name: "RegisterVolumeKind",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RegisterVolumeRequest>,
            },
            Rpc {
                name: "Heartbeat",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::HeartbeatRequest>,
            },
            Rpc {
                name: "ReleaseChunk",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ReleaseChunkRequest>,
            },
            Rpc {
                name: "SetVolume",
                right: Right::Cluster,
                action: Action::CairnSetVolume,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetVolumeRequest>,
            },
            Rpc {
                name: "SetPolicy",
                right: Right::Cluster,
                action: Action::CairnSetPolicy,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetPolicyRequest>,
            },
            Rpc {
                name: "SetPolicyClass",
                right: Right::Cluster,
                action: Action::CairnSetPolicyClass,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetPolicyClassRequest>,
            },
            Rpc {
                name: "GetStatus",
                right: Right::Cluster,
                action: Action::CairnGetStatus,
                effect: Effect::Status,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::GetStatusRequest>,
            },
            Rpc {
                name: "ListLostObjects",
                right: Right::Cluster,
                action: Action::CairnListLostObjects,
                effect: Effect::Status,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::ListLostObjectsRequest>,
            },
            Rpc {
                name: "RaiseLevel",
                right: Right::Cluster,
                action: Action::CairnRaiseLevel,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RaiseLevelRequest>,
            },
        ],
    ),
    (
        "Peer",
        &[
            Rpc {
                name: "Identify",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::IdentifyRequest>,
            },
            Rpc {
                name: "Admit",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::AdmitRequest>,
            },
            Rpc {
                name: "AppendEntries",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RaftMessage>,
            },
            Rpc {
                name: "Vote",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RaftMessage>,
            },
            Rpc {
                name: "PreVote",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RaftMessage>,
            },
            Rpc {
                name: "TransferLeader",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RaftMessage>,
            },
            Rpc {
                name: "InstallSnapshot",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SnapshotPart>,
            },
            Rpc {
                name: "UpdateAccount",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::UpdateAccountStatesRequest>,
            },
            Rpc {
                name: "ReadIndex",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ReadIndexRequest>,
            },
            Rpc {
                name: "GetGroups",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::Empty>,
            },
            Rpc {
                name: "ReadPartitions",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ReadPartitionsRequest>,
            },
            Rpc {
                name: "ScanAhead",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ScanAheadRequest>,
            },
            Rpc {
                name: "ReportLosses",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ReportLossesRequest>,
            },
            Rpc {
                name: "MarkQuotas",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::MarkQuotasRequest>,
            },
            Rpc {
                name: "ExportPartition",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ReadIndexRequest>,
            },
        ],
    ),
    (
        "Uploads",
        &[
            Rpc {
                name: "CreateUpload",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Write,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CreateUploadRequest>,
            },
            Rpc {
                name: "StorePart",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Write,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::StorePartRequest>,
            },
            Rpc {
                name: "CompleteUpload",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Write,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CompleteUploadRequest>,
            },
            Rpc {
                name: "AbortUpload",
                right: Right::Write,
                action: Action::AbortMultipartUpload,
                effect: Effect::Write,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::AbortUploadRequest>,
            },
            Rpc {
                name: "ListParts",
                right: Right::Read,
                action: Action::ListMultipartUploadParts,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListPartsRequest>,
            },
            Rpc {
                name: "ListUploads",
                right: Right::Read,
                action: Action::ListBucketMultipartUploads,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListUploadsRequest>,
            },
            Rpc {
                name: "LocateParts",
                right: Right::Read,
                action: Action::GetObject,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::LocatePartsRequest>,
            },
        ],
    ),
    (
        "Users",
        &[
            Rpc {
                name: "Login",
                right: Right::Anyone,
                action: Action::CairnLogin,
                effect: Effect::Login,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::LoginRequest>,
            },
            Rpc {
                name: "ExchangeKeyProofs",
                right: Right::Anyone,
                action: Action::CairnLogin,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::KeyProofRequest>,
            },
            Rpc {
                name: "GetLoginChallenge",
                right: Right::Anyone,
                action: Action::CairnLogin,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::Empty>,
            },
            Rpc {
                name: "LoginWithAccessKey",
                right: Right::Anyone,
                action: Action::CairnLogin,
                effect: Effect::Login,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::AccessKeyLoginRequest>,
            },
            Rpc {
                name: "PutUser",
                right: Right::Cluster,
                action: Action::CairnPutUser,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::PutUserRequest>,
            },
            Rpc {
                name: "ShowUser",
                right: Right::Cluster,
                action: Action::CairnShowUser,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::UserRequest>,
            },
            Rpc {
                name: "ListUsers",
                right: Right::Cluster,
                action: Action::CairnListUsers,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListUsersRequest>,
            },
            Rpc {
                name: "DeleteUser",
                right: Right::Cluster,
                action: Action::CairnDeleteUser,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DeleteUserRequest>,
            },
            Rpc {
                name: "SetSuspended",
                right: Right::Cluster,
                action: Action::CairnSetSuspended,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetSuspendedRequest>,
            },
            Rpc {
                name: "ListSuspendedAccounts",
                right: Right::Accounts,
                action: Action::CairnListSuspendedAccounts,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::ListSuspendedAccountsRequest>,
            },
            Rpc {
                name: "IsAccountSuspended",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::IsAccountSuspendedRequest>,
            },
        ],
    ),
    (
        "Keys",
        &[
            Rpc {
                name: "CreateAccessKey",
                right: Right::Known,
                action: Action::IamCreateAccessKey,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CreateAccessKeyRequest>,
            },
            Rpc {
                name: "UpdateAccessKey",
                right: Right::Known,
                action: Action::IamUpdateAccessKey,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::UpdateAccessKeyRequest>,
            },
            Rpc {
                name: "DeleteAccessKey",
                right: Right::Known,
                action: Action::IamDeleteAccessKey,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DeleteAccessKeyRequest>,
            },
            Rpc {
                name: "ListAccessKeys",
                right: Right::Known,
                action: Action::IamListAccessKeys,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::ListAccessKeysRequest>,
            },
            Rpc {
                name: "CheckSecretKey",
                right: Right::Cluster,
                action: Action::CairnCheckSecretKey,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CheckSecretKeyRequest>,
            },
            Rpc {
                name: "CheckPassword",
                right: Right::Cluster,
                action: Action::CairnCheckSecretKey,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CheckPasswordRequest>,
            },
            Rpc {
                name: "SetSecretKey",
                right: Right::Cluster,
                action: Action::CairnSetSecretKey,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetSecretKeyRequest>,
            },
            Rpc {
                name: "FindAccessKey",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::FindAccessKeyRequest>,
            },
            Rpc {
                name: "ReportKeyUses",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ReportKeyUsesRequest>,
            },
            Rpc {
                name: "GetMasterKey",
                right: Right::Cluster,
                action: Action::CairnGetMasterKey,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::Empty>,
            },
            Rpc {
                name: "PutMasterKey",
                right: Right::Cluster,
                action: Action::CairnPutMasterKey,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::PutMasterKeyRequest>,
            },
        ],
    ),
    (
        "Buckets",
        &[
            Rpc {
                name: "ClaimBucket",
                right: Right::Cluster,
                action: Action::CairnClaimBucket,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ClaimBucketRequest>,
            },
            Rpc {
                name: "ShowClaim",
                right: Right::Accounts,
                action: Action::CairnShowClaim,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ShowClaimRequest>,
            },
            Rpc {
                name: "ReleaseBucket",
                right: Right::Cluster,
                action: Action::CairnReleaseBucket,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ReleaseBucketRequest>,
            },
            Rpc {
                name: "PutDocument",
                right: Right::Cluster,
                action: Action::PutBucketPolicy,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::PutDocumentRequest>,
            },
            Rpc {
                name: "GetDocument",
                right: Right::Cluster,
                action: Action::CairnGetDocument,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::GetDocumentRequest>,
            },
            Rpc {
                name: "ShowJobs",
                right: Right::Read,
                action: Action::CairnShowJobs,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ShowJobsRequest>,
            },
            Rpc {
                name: "RecordJob",
                right: Right::Cluster,
                action: Action::CairnRecordJob,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RecordJobRequest>,
            },
            Rpc {
                name: "ListEvents",
                right: Right::Cluster,
                action: Action::CairnListEvents,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListEventsRequest>,
            },
            Rpc {
                name: "EventsDone",
                right: Right::Cluster,
                action: Action::CairnEventsDone,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::EventsDoneRequest>,
            },
            Rpc {
                name: "DueJobs",
                right: Right::Cluster,
                action: Action::CairnDueJobs,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DueJobsRequest>,
            },
            Rpc {
                name: "ListJobs",
                right: Right::Cluster,
                action: Action::CairnListJobs,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::ListJobsRequest>,
            },
        ],
    ),
    (
        "Alerts",
        &[
            Rpc {
                name: "ExchangeAlerts",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::AlertState>,
            },
            Rpc {
                name: "TestAlerts",
                right: Right::Cluster,
                action: Action::CairnTestAlerts,
                effect: Effect::Status,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::Empty>,
            },
        ],
    ),
    (
        "Upkeep",
        &[
            Rpc {
                name: "GetUpkeep",
                right: Right::Cluster,
                action: Action::CairnGetUpkeep,
                effect: Effect::Status,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::GetUpkeepRequest>,
            },
            Rpc {
                name: "ReportVault",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::VaultStatus>,
            },
            Rpc {
                name: "ReportGateway",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::GatewayStatus>,
            },
            Rpc {
                name: "ReportRemotes",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ReportRemotesRequest>,
            },
            Rpc {
                name: "ReportLinks",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::LinkReport>,
            },
            Rpc {
                name: "ReportWorkers",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ReportWorkersRequest>,
            },
            Rpc {
                name: "ReportActivity",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ReportActivityRequest>,
            },
            Rpc {
                name: "GetActivity",
                right: Right::Manage,
                action: Action::CairnGetActivity,
                effect: Effect::Status,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::GetActivityRequest>,
            },
            Rpc {
                name: "GetTrace",
                right: Right::Manage,
                action: Action::CairnGetTrace,
                effect: Effect::Status,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::GetTraceRequest>,
            },
            Rpc {
                name: "SetWorker",
                right: Right::Cluster,
                action: Action::CairnSetWorker,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetWorkerRequest>,
            },
            Rpc {
                name: "SetGoal",
                right: Right::Cluster,
                action: Action::CairnSetGoal,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetGoalRequest>,
            },
            Rpc {
                name: "SetMinParity",
                right: Right::Cluster,
                action: Action::CairnSetMinParity,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetMinParityRequest>,
            },
            Rpc {
                name: "SetCompression",
                right: Right::Cluster,
                action: Action::CairnSetCompression,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetCompressionRequest>,
            },
            Rpc {
                name: "ForgetGateway",
                right: Right::Cluster,
                action: Action::CairnForgetGateway,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ForgetGatewayRequest>,
            },
            Rpc {
                name: "ConfirmClock",
                right: Right::Cluster,
                action: Action::CairnConfirmClock,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ConfirmClockRequest>,
            },
            Rpc {
                name: "MarkVolume",
                right: Right::Cluster,
                action: Action::CairnMarkVolume,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::MarkVolumeRequest>,
            },
            Rpc {
                name: "ListGarbage",
                right: Right::Cluster,
                action: Action::CairnListGarbage,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListGarbageRequest>,
            },
            Rpc {
                name: "GetUsage",
                right: Right::Cluster,
                action: Action::CairnGetUsage,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::GetUsageRequest>,
            },
            Rpc {
                name: "GetAccountUsage",
                right: Right::Manage,
                action: Action::ListAllMyBuckets,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::GetAccountUsageRequest>,
            },
            Rpc {
                name: "GetSpace",
                right: Right::Cluster,
                action: Action::CairnGetSpace,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::Empty>,
            },
            Rpc {
                name: "MeasureSpace",
                right: Right::Cluster,
                action: Action::CairnMeasureSpace,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::Empty>,
            },
        ],
    ),
    (
        "Membership",
        &[
            Rpc {
                name: "Join",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::JoinRequest>,
            },
            Rpc {
                name: "JoinSet",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::JoinRequest>,
            },
            Rpc {
                name: "GetMembers",
                right: Right::Cluster,
                action: Action::CairnGetMembers,
                effect: Effect::Status,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::Empty>,
            },
            Rpc {
                name: "ChangeMembers",
                right: Right::Cluster,
                action: Action::CairnChangeMembers,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ChangeMembersRequest>,
            },
            Rpc {
                name: "GetSets",
                right: Right::Cluster,
                action: Action::CairnGetMembers,
                effect: Effect::Status,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::Empty>,
            },
            Rpc {
                name: "ChangeSets",
                right: Right::Cluster,
                action: Action::CairnChangeMembers,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ChangeSetsRequest>,
            },
            Rpc {
                name: "CreateToken",
                right: Right::Cluster,
                action: Action::CairnCreateToken,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CreateTokenRequest>,
            },
            Rpc {
                name: "RedeemToken",
                right: Right::Anyone,
                action: Action::CairnRedeemToken,
                effect: Effect::Login,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RedeemTokenRequest>,
            },
        ],
    ),
    (
        "Recoveries",
        &[
            Rpc {
                name: "Backup",
                right: Right::Cluster,
                action: Action::CairnBackup,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::Empty>,
            },
            Rpc {
                name: "GetRecovery",
                right: Right::Cluster,
                action: Action::CairnGetRecovery,
                effect: Effect::Status,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::GetRecoveryRequest>,
            },
            Rpc {
                name: "FinishRecovery",
                right: Right::Cluster,
                action: Action::CairnFinishRecovery,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::FinishRecoveryRequest>,
            },
            Rpc {
                name: "ClaimRecovered",
                right: Right::Cluster,
                action: Action::CairnClaimRecovered,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ClaimRecoveredRequest>,
            },
            Rpc {
                name: "RecordSalvage",
                right: Right::Cluster,
                action: Action::CairnClaimRecovered,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RecordSalvageRequest>,
            },
            Rpc {
                name: "PlanDropLost",
                right: Right::Cluster,
                action: Action::CairnDropLost,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DropLostRequest>,
            },
            Rpc {
                name: "DropLost",
                right: Right::Cluster,
                action: Action::CairnDropLost,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DropLostRequest>,
            },
            Rpc {
                name: "ListUnclaimed",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListUnclaimedRequest>,
            },
            Rpc {
                name: "FindDeletion",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::FindDeletionRequest>,
            },
        ],
    ),
    (
        "Iam",
        &[
            Rpc {
                name: "CheckAccess",
                right: Right::Known,
                action: Action::CairnCheckAccess,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CheckAccessRequest>,
            },
            Rpc {
                name: "GetIdentity",
                right: Right::Known,
                action: Action::CairnGetIdentity,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::IdentityName>,
            },
            Rpc {
                name: "ListIdentities",
                right: Right::Known,
                action: Action::CairnListIdentities,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::IdentityName>,
            },
            Rpc {
                name: "ListIdentityNames",
                right: Right::Cluster,
                action: Action::CairnListIdentityNames,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::IdentityName>,
            },
            Rpc {
                name: "ListHolders",
                right: Right::Known,
                action: Action::CairnListHolders,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::IdentityName>,
            },
            Rpc {
                name: "ListNamePage",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListNamePageRequest>,
            },
            Rpc {
                name: "PutIdentity",
                right: Right::Cluster,
                action: Action::CairnPutIdentity,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::PutIdentityRequest>,
            },
            Rpc {
                name: "DeleteIdentity",
                right: Right::Cluster,
                action: Action::CairnDeleteIdentity,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DeleteIdentityRequest>,
            },
            Rpc {
                name: "ResolvePrincipal",
                right: Right::Cluster,
                action: Action::CairnResolvePrincipal,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::IdentityName>,
            },
            Rpc {
                name: "ListNumberedAccounts",
                right: Right::Cluster,
                action: Action::CairnListNumberedAccounts,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListNumberedAccountsRequest>,
            },
            Rpc {
                name: "SetPoliciesBind",
                right: Right::Cluster,
                action: Action::CairnSetPoliciesBind,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetPoliciesBindRequest>,
            },
            Rpc {
                name: "GetKmsKey",
                right: Right::Cluster,
                action: Action::CairnGetKmsKey,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::GetKmsKeyRequest>,
            },
            Rpc {
                name: "ListKmsKeys",
                right: Right::Cluster,
                action: Action::CairnListKmsKeys,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListKmsKeysRequest>,
            },
            Rpc {
                name: "PutKmsKey",
                right: Right::Cluster,
                action: Action::CairnPutKmsKey,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::PutKmsKeyRequest>,
            },
            Rpc {
                name: "DeleteKmsKey",
                right: Right::Cluster,
                action: Action::CairnDeleteKmsKey,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::DeleteKmsKeyRequest>,
            },
            Rpc {
                name: "CreateShareLink",
                right: Right::Read,
                action: Action::GetObject,
                effect: Effect::Write,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::CreateShareLinkRequest>,
            },
            Rpc {
                name: "ListShareLinks",
                right: Right::Known,
                action: Action::CairnListShareLinks,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ShareLinkQuery>,
            },
            Rpc {
                name: "EndShareLink",
                right: Right::Known,
                action: Action::CairnEndShareLink,
                effect: Effect::Write,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ShareLinkQuery>,
            },
            Rpc {
                name: "EndLogin",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::EndLoginRequest>,
            },
            Rpc {
                name: "IsLoggedOut",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ConsoleLogin>,
            },
            Rpc {
                name: "HasShareLink",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::HasShareLinkRequest>,
            },
        ],
    ),
    (
        "DataKeys",
        &[
            Rpc {
                name: "GetDataKey",
                right: Right::Read,
                action: Action::GetObject,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::LocateRequest>,
            },
            Rpc {
                name: "GenerateDataKey",
                right: Right::Write,
                action: Action::PutObject,
                effect: Effect::Step,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::GenerateDataKeyRequest>,
            },
        ],
    ),
    (
        "Replicas",
        &[
            Rpc {
                name: "AcceptReplica",
                right: Right::Manage,
                action: Action::PutReplicationConfiguration,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::AcceptReplicaRequest>,
            },
            Rpc {
                name: "PromoteReplica",
                right: Right::Manage,
                action: Action::PutReplicationConfiguration,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::PromoteReplicaRequest>,
            },
            Rpc {
                name: "OpenSession",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::OpenSessionRequest>,
            },
            Rpc {
                name: "ShowSession",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SessionRef>,
            },
            Rpc {
                name: "UpdateSession",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::UpdateSessionRequest>,
            },
            Rpc {
                name: "SyncObject",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SyncObjectRequest>,
            },
            Rpc {
                name: "HealData",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::HealDataRequest>,
            },
            Rpc {
                name: "RecordMirrorHash",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RecordMirrorHashRequest>,
            },
            Rpc {
                name: "RecordDataCheck",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RecordDataCheckRequest>,
            },
            Rpc {
                name: "ListVersionDetails",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListVersionDetailsRequest>,
            },
            Rpc {
                name: "LookUpAliases",
                right: Right::Read,
                action: Action::ListBucketVersions,
                effect: Effect::Read,
                is_open_to_access_keys: true,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::LookUpAliasesRequest>,
            },
        ],
    ),
    (
        "Replication",
        &[
            Rpc {
                name: "ShowReplication",
                right: Right::Read,
                action: Action::GetReplicationConfiguration,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ShowReplicationRequest>,
            },
            Rpc {
                name: "ListReplications",
                right: Right::Cluster,
                action: Action::CairnListReplications,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::ListReplicationsRequest>,
            },
            Rpc {
                name: "SetReplication",
                right: Right::Manage,
                action: Action::PutReplicationConfiguration,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetReplicationRequest>,
            },
            Rpc {
                name: "ListChanges",
                right: Right::Read,
                action: Action::GetReplicationConfiguration,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListChangesRequest>,
            },
            Rpc {
                name: "RecordReplication",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::RecordReplicationRequest>,
            },
            Rpc {
                name: "ShowReplicationState",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ShowReplicationStateRequest>,
            },
        ],
    ),
    (
        "Sites",
        &[
            Rpc {
                name: "ListSites",
                right: Right::Cluster,
                action: Action::CairnListSites,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: true,
                decode: decode::<crate::v1::ListSitesRequest>,
            },
            Rpc {
                name: "SetRemote",
                right: Right::Cluster,
                action: Action::CairnSetRemote,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetRemoteRequest>,
            },
            Rpc {
                name: "SetAccountMirror",
                right: Right::Cluster,
                action: Action::CairnSetAccountMirror,
                effect: Effect::Rights,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetAccountMirrorRequest>,
            },
            Rpc {
                name: "RecordAccountMirror",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetAccountMirrorRequest>,
            },
            Rpc {
                name: "ListShared",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListSharedRequest>,
            },
            Rpc {
                name: "ExportShared",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SharedRequest>,
            },
            Rpc {
                name: "ImportShared",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SharedRequest>,
            },
            Rpc {
                name: "MarkShared",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SharedRequest>,
            },
            Rpc {
                name: "FollowSuspension",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SharedRequest>,
            },
            Rpc {
                name: "ListLocalChanges",
                right: Right::Cluster,
                action: Action::CairnListSites,
                effect: Effect::Read,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ListLocalChangesRequest>,
            },
            Rpc {
                name: "ShowBucketSite",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::ShowBucketSiteRequest>,
            },
            Rpc {
                name: "SetBucketSite",
                right: Right::Daemon,
                action: Action::CairnDaemon,
                effect: Effect::Step,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::SetBucketSiteRequest>,
            },
            Rpc {
                name: "Unfence",
                right: Right::Cluster,
                action: Action::CairnUnfence,
                effect: Effect::Settings,
                is_open_to_access_keys: false,
                is_open_to_viewers: false,
                decode: decode::<crate::v1::UnfenceRequest>,
            },
        ],
    ),
];
impl ResourceNames for crate::v1::AbortRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::AbortUploadRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.object)
    }
}
impl ResourceNames for crate::v1::AcceptReplicaRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| [&message.discard])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.user])
                    {
                        texts.push(format!("{}, discard", value0));
                    }
                    texts
                },
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.user])
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::AccessKeyLoginRequest {}
impl ResourceNames for crate::v1::AccountRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
}
impl ResourceNames for crate::v1::AccountStepRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
}
impl ResourceNames for crate::v1::AdmitRequest {}
impl ResourceNames for crate::v1::AlertState {}
impl ResourceNames for crate::v1::ChangeMembersRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| &message.nodes)
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| [&message.replace])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("replace",));
                    texts
                },
                {
                    let mut texts = Vec::new();
                    texts.push(format!("remove",));
                    texts
                },
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::ChangePoliciesRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::ChangeSetsRequest {
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| match &message.change {
                            Some(
                                crate::v1::change_sets_request::Change::Drain(value),
                            ) => Some(value),
                            _ => None,
                        })
                    {
                        texts.push(format!("drain set {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| match &message.change {
                            Some(crate::v1::change_sets_request::Change::Keep(value)) => {
                                Some(value)
                            }
                            _ => None,
                        })
                    {
                        texts.push(format!("cancel the drain of set {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| match &message.change {
                            Some(
                                crate::v1::change_sets_request::Change::Remove(value),
                            ) => Some(value),
                            _ => None,
                        })
                    {
                        texts.push(format!("remove set {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value1 in std::iter::once(self)
                        .flat_map(|message| match &message.change {
                            Some(
                                crate::v1::change_sets_request::Change::Relocate(value),
                            ) => Some(value),
                            _ => None,
                        })
                        .flat_map(|message| [&message.to])
                    {
                        for value0 in std::iter::once(self)
                            .flat_map(|message| match &message.change {
                                Some(
                                    crate::v1::change_sets_request::Change::Relocate(value),
                                ) => Some(value),
                                _ => None,
                            })
                            .flat_map(|message| [&message.partition])
                        {
                            texts
                                .push(
                                    format!("move partition {} to set {}", value0, value1),
                                );
                        }
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| match &message.change {
                            Some(crate::v1::change_sets_request::Change::Rate(value)) => {
                                Some(value)
                            }
                            _ => None,
                        })
                    {
                        texts.push(format!("rate {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| match &message.change {
                        Some(crate::v1::change_sets_request::Change::Paused(value)) => {
                            Some(value)
                        }
                        _ => None,
                    })
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("pause balancing",));
                    texts
                },
                {
                    let mut texts = Vec::new();
                    texts.push(format!("resume balancing",));
                    texts
                },
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| [&message.plan])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("dry run",));
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::CheckAccessRequest {}
impl ResourceNames for crate::v1::CheckChunksRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::CheckFilesRequest {}
impl ResourceNames for crate::v1::CheckFootersRequest {}
impl ResourceNames for crate::v1::CheckPasswordRequest {}
impl ResourceNames for crate::v1::CheckSecretKeyRequest {}
impl ResourceNames for crate::v1::ClaimBucketRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
}
impl ResourceNames for crate::v1::ClaimRecoveredRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::CommitRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::CompleteUploadRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.object)
    }
}
impl ResourceNames for crate::v1::ConfirmClockRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.partition])
                    {
                        texts.push(format!("partition {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::ConsoleLogin {}
impl ResourceNames for crate::v1::ContainerRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::CreateAccessKeyRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value1 in std::iter::once(self)
                        .flat_map(|message| [&message.user])
                    {
                        for value0 in std::iter::once(self)
                            .flat_map(|message| [&message.id])
                        {
                            texts.push(format!("{} of {}", value0, value1));
                        }
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| [&message.is_admin])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("admin",));
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::CreateAccountRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
}
impl ResourceNames for crate::v1::CreateContainerRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::CreateShareLinkRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.seconds])
                    {
                        texts.push(format!("valid for {} s", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::CreateSnapshotRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::CreateTokenRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self).flat_map(|message| &message.user)
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.seconds])
                    {
                        texts.push(format!("valid for {} s", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::CreateUploadRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::DeleteAccessKeyRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self).flat_map(|message| [&message.id])
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::DeleteAccountRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
}
impl ResourceNames for crate::v1::DeleteChunksRequest {}
impl ResourceNames for crate::v1::DeleteContainerRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::DeleteEmptyContainerRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::DeleteIdentityRequest {}
impl ResourceNames for crate::v1::DeleteKmsKeyRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value1 in std::iter::once(self)
                        .flat_map(|message| [&message.name])
                    {
                        for value0 in std::iter::once(self)
                            .flat_map(|message| [&message.account])
                        {
                            texts.push(format!("{}:{}", value0, value1));
                        }
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::DeleteObjectRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::DeleteObjectsRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::DeleteUserRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.name])
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::DescribeObjectRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::DiscardSnapshotRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::DrainObjectRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::DropImportedRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::DropLostRequest {
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.partition])
                    {
                        texts.push(format!("partition {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| [&message.force])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("force",));
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::DueJobsRequest {}
impl ResourceNames for crate::v1::Empty {}
impl ResourceNames for crate::v1::EndLoginRequest {}
impl ResourceNames for crate::v1::Era {}
impl ResourceNames for crate::v1::EventsDoneRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::FindAccessKeyRequest {}
impl ResourceNames for crate::v1::FindCommitRequest {}
impl ResourceNames for crate::v1::FindContainersRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
}
impl ResourceNames for crate::v1::FindDeletionRequest {}
impl ResourceNames for crate::v1::FinishRecoveryRequest {
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.partition])
                    {
                        texts.push(format!("partition {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| [&message.force])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("force",));
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self).flat_map(|message| [&message.dry]).next().copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("dry run",));
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::FlushContainerRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::ForgetGatewayRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.gateway])
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::GatewayStatus {}
impl ResourceNames for crate::v1::GenerateDataKeyRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::GetAccountUsageRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
}
impl ResourceNames for crate::v1::GetActivityRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
}
impl ResourceNames for crate::v1::GetDocumentRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::GetKmsKeyRequest {}
impl ResourceNames for crate::v1::GetMapRequest {}
impl ResourceNames for crate::v1::GetRecoveryRequest {}
impl ResourceNames for crate::v1::GetStatusRequest {}
impl ResourceNames for crate::v1::GetTraceRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
}
impl ResourceNames for crate::v1::GetUpkeepRequest {}
impl ResourceNames for crate::v1::GetUsageRequest {}
impl ResourceNames for crate::v1::HasShareLinkRequest {}
impl ResourceNames for crate::v1::HealDataRequest {}
impl ResourceNames for crate::v1::HeartbeatRequest {}
impl ResourceNames for crate::v1::IdentifyRequest {}
impl ResourceNames for crate::v1::IdentityName {}
impl ResourceNames for crate::v1::ImportSmallRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.version.as_ref()?.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.version.as_ref()?.container)
    }
}
impl ResourceNames for crate::v1::ImportVersionRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::IsAccountSuspendedRequest {}
impl ResourceNames for crate::v1::JoinRequest {}
impl ResourceNames for crate::v1::KeepContentRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::KeyProofRequest {}
impl ResourceNames for crate::v1::LinkReport {}
impl ResourceNames for crate::v1::ListAccessKeysRequest {}
impl ResourceNames for crate::v1::ListAccountsRequest {}
impl ResourceNames for crate::v1::ListChangesRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::ListChunksRequest {}
impl ResourceNames for crate::v1::ListContainersRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
}
impl ResourceNames for crate::v1::ListEventsRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::ListGarbageRequest {}
impl ResourceNames for crate::v1::ListJobsRequest {}
impl ResourceNames for crate::v1::ListKmsKeysRequest {}
impl ResourceNames for crate::v1::ListLocalChangesRequest {}
impl ResourceNames for crate::v1::ListLostObjectsRequest {}
impl ResourceNames for crate::v1::ListNamePageRequest {}
impl ResourceNames for crate::v1::ListNumberedAccountsRequest {}
impl ResourceNames for crate::v1::ListObjectsRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::ListPartsRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.object)
    }
}
impl ResourceNames for crate::v1::ListReplicationsRequest {}
impl ResourceNames for crate::v1::ListSharedRequest {}
impl ResourceNames for crate::v1::ListSitesRequest {}
impl ResourceNames for crate::v1::ListSnapshotRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::ListSuspendedAccountsRequest {}
impl ResourceNames for crate::v1::ListUnclaimedRequest {}
impl ResourceNames for crate::v1::ListUploadsRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::ListUsersRequest {}
impl ResourceNames for crate::v1::ListVersionDetailsRequest {}
impl ResourceNames for crate::v1::ListVolumesRequest {}
impl ResourceNames for crate::v1::LocatePartsRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.object)
    }
}
impl ResourceNames for crate::v1::LocateRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::LockContainerRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::LockObjectRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::LoginRequest {}
impl ResourceNames for crate::v1::LookUpAliasesRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::MakeCurrentRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::MarkQuotasRequest {}
impl ResourceNames for crate::v1::MarkVolumeRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.volume])
                    {
                        texts.push(format!("volume {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| match &message.mark {
                            Some(
                                crate::v1::mark_volume_request::Mark::PauseSeconds(value),
                            ) => Some(value),
                            _ => None,
                        })
                    {
                        texts.push(format!("pause {} s", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| match &message.mark {
                        Some(
                            crate::v1::mark_volume_request::Mark::AllowGarbage(value),
                        ) => Some(value),
                        _ => None,
                    })
                    .next()
                    .map(|_| true),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("allow garbage",));
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::MeasureFilesRequest {}
impl ResourceNames for crate::v1::OpenSessionRequest {}
impl ResourceNames for crate::v1::PrepareRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::PromoteReplicaRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| [&message.drill])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("drill",));
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::PublishSnapshotRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::PurgeContainerRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::PutDocumentRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::PutIdentityRequest {}
impl ResourceNames for crate::v1::PutKmsKeyRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value1 in std::iter::once(self)
                        .flat_map(|message| &message.key)
                        .flat_map(|message| [&message.name])
                    {
                        for value0 in std::iter::once(self)
                            .flat_map(|message| &message.key)
                            .flat_map(|message| [&message.account])
                        {
                            texts.push(format!("{}:{}", value0, value1));
                        }
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::PutMasterKeyRequest {}
impl ResourceNames for crate::v1::PutUserRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.name])
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| [&message.create])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("create",));
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| {
                            (message.role != 0)
                                .then(|| {
                                    message.role().as_str_name()[5usize..].to_lowercase()
                                })
                        })
                    {
                        texts.push(format!("role {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::RaftMessage {}
impl ResourceNames for crate::v1::RaiseLevelRequest {
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value1 in std::iter::once(self)
                        .flat_map(|message| [&message.level])
                    {
                        for value0 in std::iter::once(self)
                            .flat_map(|message| [&message.partition])
                        {
                            texts
                                .push(format!("partition {}, level {}", value0, value1));
                        }
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| [&message.check_only])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("check only",));
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::ReadIndexRequest {}
impl ResourceNames for crate::v1::ReadPartitionsRequest {}
impl ResourceNames for crate::v1::RebuildChunkRequest {}
impl ResourceNames for crate::v1::RecordDataCheckRequest {}
impl ResourceNames for crate::v1::RecordJobRequest {}
impl ResourceNames for crate::v1::RecordMirrorHashRequest {}
impl ResourceNames for crate::v1::RecordReplicationRequest {}
impl ResourceNames for crate::v1::RecordSalvageRequest {}
impl ResourceNames for crate::v1::RedeemTokenRequest {}
impl ResourceNames for crate::v1::RefreshContainerRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::RegisterVolumeRequest {}
impl ResourceNames for crate::v1::ReleaseBucketRequest {}
impl ResourceNames for crate::v1::ReleaseChunkRequest {}
impl ResourceNames for crate::v1::RemoveObjectRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::RemoveObjectsRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::ReportActivityRequest {}
impl ResourceNames for crate::v1::ReportDamageRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::ReportKeyUsesRequest {}
impl ResourceNames for crate::v1::ReportLossesRequest {}
impl ResourceNames for crate::v1::ReportRemotesRequest {}
impl ResourceNames for crate::v1::ReportWorkersRequest {}
impl ResourceNames for crate::v1::ResolveContentRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::ScanAheadRequest {}
impl ResourceNames for crate::v1::SessionRef {}
impl ResourceNames for crate::v1::SetAccountMirrorRequest {}
impl ResourceNames for crate::v1::SetBucketSiteRequest {}
impl ResourceNames for crate::v1::SetCompressionRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self).flat_map(|message| [&message.on])
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::SetFrozenRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::SetGoalRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| &message.goal)
                        .flat_map(|message| [&message.policy])
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value1 in std::iter::once(self)
                        .flat_map(|message| &message.goal)
                        .flat_map(|message| [&message.disks])
                    {
                        for value0 in std::iter::once(self)
                            .flat_map(|message| &message.goal)
                            .flat_map(|message| [&message.hosts])
                        {
                            texts
                                .push(
                                    format!(
                                        "host failures {}, disk failures {}", value0, value1
                                    ),
                                );
                        }
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| &message.goal)
                        .flat_map(|message| &message.replaces)
                    {
                        texts.push(format!("replaces {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| &message.policy)
                        .flat_map(|message| [&message.chunk_method])
                    {
                        texts.push(format!("method {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value1 in std::iter::once(self)
                        .flat_map(|message| &message.policy)
                        .flat_map(|message| &message.small_bytes)
                    {
                        for value0 in std::iter::once(self)
                            .flat_map(|message| &message.policy)
                            .flat_map(|message| &message.small_policy)
                        {
                            texts.push(format!("{} up to {} bytes", value0, value1));
                        }
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| [&message.make_default])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("default",));
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| &message.class)
                    {
                        texts.push(format!("class {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::SetMinParityRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.parity])
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::SetPoliciesBindRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                std::iter::once(self).flat_map(|message| [&message.all]).next().copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("all",));
                    texts
                },
                {
                    let mut texts = Vec::new();
                    texts.push(format!("s3",));
                    texts
                },
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::SetPolicyClassRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| &message.policy)
                        .flat_map(|message| &message.policy)
                        .flat_map(|message| [&message.name])
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| &message.policy)
                        .flat_map(|message| &message.policy)
                        .flat_map(|message| [&message.chunk_method])
                    {
                        texts.push(format!("method {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value1 in std::iter::once(self)
                        .flat_map(|message| &message.policy)
                        .flat_map(|message| &message.policy)
                        .flat_map(|message| &message.small_bytes)
                    {
                        for value0 in std::iter::once(self)
                            .flat_map(|message| &message.policy)
                            .flat_map(|message| &message.policy)
                            .flat_map(|message| &message.small_policy)
                        {
                            texts.push(format!("{} up to {} bytes", value0, value1));
                        }
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| &message.policy)
                    .flat_map(|message| [&message.make_default])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("default",));
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| &message.class)
                    {
                        texts.push(format!("class {}", value0));
                    }
                    texts
                },
                {
                    let mut texts = Vec::new();
                    texts.push(format!("class none",));
                    texts
                },
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::SetPolicyRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| &message.policy)
                        .flat_map(|message| [&message.name])
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| &message.policy)
                        .flat_map(|message| [&message.chunk_method])
                    {
                        texts.push(format!("method {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value1 in std::iter::once(self)
                        .flat_map(|message| &message.policy)
                        .flat_map(|message| &message.small_bytes)
                    {
                        for value0 in std::iter::once(self)
                            .flat_map(|message| &message.policy)
                            .flat_map(|message| &message.small_policy)
                        {
                            texts.push(format!("{} up to {} bytes", value0, value1));
                        }
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| [&message.make_default])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("default",));
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::SetRemoteRequest {}
impl ResourceNames for crate::v1::SetReplicationRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value1 in std::iter::once(self)
                        .flat_map(|message| match &message.action {
                            Some(
                                crate::v1::set_replication_request::Action::Start(value),
                            ) => Some(value),
                            _ => None,
                        })
                        .flat_map(|message| [&message.bucket])
                    {
                        for value0 in std::iter::once(self)
                            .flat_map(|message| match &message.action {
                                Some(
                                    crate::v1::set_replication_request::Action::Start(value),
                                ) => Some(value),
                                _ => None,
                            })
                            .flat_map(|message| [&message.remote])
                        {
                            texts.push(format!("start {}/{}", value0, value1));
                        }
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| match &message.action {
                        Some(crate::v1::set_replication_request::Action::Stop(value)) => {
                            Some(value)
                        }
                        _ => None,
                    })
                    .next()
                    .map(|_| true),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("stop",));
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| match &message.action {
                        Some(
                            crate::v1::set_replication_request::Action::Verify(value),
                        ) => Some(value),
                        _ => None,
                    })
                    .next()
                    .map(|_| true),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("verify",));
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| match &message.action {
                        Some(
                            crate::v1::set_replication_request::Action::VerifyData(value),
                        ) => Some(value),
                        _ => None,
                    })
                    .next()
                    .map(|_| true),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("verify, reading the data",));
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| match &message.action {
                        Some(
                            crate::v1::set_replication_request::Action::Resume(value),
                        ) => Some(value),
                        _ => None,
                    })
                    .flat_map(|message| [&message.discard])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("resume, discard",));
                    texts
                },
                {
                    let mut texts = Vec::new();
                    texts.push(format!("resume",));
                    texts
                },
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::SetSecretKeyRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value1 in std::iter::once(self)
                        .flat_map(|message| [&message.user])
                    {
                        for value0 in std::iter::once(self)
                            .flat_map(|message| [&message.id])
                        {
                            texts.push(format!("{} of {}", value0, value1));
                        }
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::SetSuspendedRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| [&message.is_account])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.name])
                    {
                        texts.push(format!("account {}", value0));
                    }
                    texts
                },
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.name])
                    {
                        texts.push(format!("user {}", value0));
                    }
                    texts
                },
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::SetVolumeRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self).flat_map(|message| [&message.id])
                    {
                        texts.push(format!("volume {}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| {
                            (message.administrative != 0)
                                .then(|| {
                                    message
                                        .administrative()
                                        .as_str_name()[15usize..]
                                        .to_lowercase()
                                })
                        })
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| [&message.force])
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("force",));
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::SetWorkerRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| [&message.worker])
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| &message.pause_seconds)
                    {
                        texts.push(format!("pause {} s", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| &message.rate)
                    .next()
                    .map(|_| true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| &message.rate)
                        .flat_map(|message| &message.value)
                    {
                        texts.push(format!("rate {}", value0));
                    }
                    texts
                },
                {
                    let mut texts = Vec::new();
                    texts.push(format!("rate none",));
                    texts
                },
            ),
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| &message.period_seconds)
                    .next()
                    .map(|_| true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self)
                        .flat_map(|message| &message.period_seconds)
                        .flat_map(|message| &message.value)
                    {
                        texts.push(format!("period {} s", value0));
                    }
                    texts
                },
                {
                    let mut texts = Vec::new();
                    texts.push(format!("period none",));
                    texts
                },
            ),
            choose_phrases(
                std::iter::once(self).flat_map(|message| [&message.run]).next().copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("run",));
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::ShareLinkQuery {}
impl ResourceNames for crate::v1::SharedRequest {}
impl ResourceNames for crate::v1::ShowBucketSiteRequest {}
impl ResourceNames for crate::v1::ShowClaimRequest {}
impl ResourceNames for crate::v1::ShowJobsRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::ShowPolicyChangeRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::ShowReplicationRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::ShowReplicationStateRequest {}
impl ResourceNames for crate::v1::SnapshotPart {}
impl ResourceNames for crate::v1::StagePageRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::StoreObjectRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::StorePartRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.upload.as_ref()?.object)
    }
}
impl ResourceNames for crate::v1::StoreSmallRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.object.as_ref()?.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.object.as_ref()?.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object.as_ref()?.object)
    }
}
impl ResourceNames for crate::v1::SyncObjectRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.session.as_ref()?.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.session.as_ref()?.container)
    }
}
impl ResourceNames for crate::v1::TrashRequest {}
impl ResourceNames for crate::v1::TruncateObjectRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::UnfenceRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value1 in std::iter::once(self)
                        .flat_map(|message| [&message.bucket])
                    {
                        for value0 in std::iter::once(self)
                            .flat_map(|message| [&message.owner])
                        {
                            texts.push(format!("{}/{}", value0, value1));
                        }
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::UpdateAccessKeyRequest {
    fn audit_targets(&self) -> Vec<String> {
        [
            choose_phrases(
                Some(true),
                {
                    let mut texts = Vec::new();
                    for value0 in std::iter::once(self).flat_map(|message| [&message.id])
                    {
                        texts.push(format!("{}", value0));
                    }
                    texts
                },
                Vec::new(),
            ),
        ]
            .concat()
    }
    fn audit_changes(&self) -> Vec<String> {
        [
            choose_phrases(
                std::iter::once(self)
                    .flat_map(|message| &message.enabled)
                    .next()
                    .copied(),
                {
                    let mut texts = Vec::new();
                    texts.push(format!("enable",));
                    texts
                },
                {
                    let mut texts = Vec::new();
                    texts.push(format!("disable",));
                    texts
                },
            ),
        ]
            .concat()
    }
}
impl ResourceNames for crate::v1::UpdateAccountRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
}
impl ResourceNames for crate::v1::UpdateAccountStatesRequest {}
impl ResourceNames for crate::v1::UpdateContainerRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
}
impl ResourceNames for crate::v1::UpdateObjectRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }
    fn container(&self) -> Option<&str> {
        Some(&self.container)
    }
    fn object(&self) -> Option<&str> {
        Some(&self.object)
    }
}
impl ResourceNames for crate::v1::UpdateSessionRequest {}
impl ResourceNames for crate::v1::UserRequest {}
impl ResourceNames for crate::v1::VaultStatus {}
impl ResourceNames for crate::v1::VerifyChunkRequest {}
/// Implements a trait, with its default methods, for every request type without the option `extra_checks`.
#[macro_export]
macro_rules! impl_for_requests_without_extra_checks {
    ($name:ident) => {
        impl $name for $crate::v1::AbortRequest {} impl $name for
        $crate::v1::AbortUploadRequest {} impl $name for $crate::v1::AcceptReplicaRequest
        {} impl $name for $crate::v1::AccessKeyLoginRequest {} impl $name for
        $crate::v1::AccountRequest {} impl $name for $crate::v1::AccountStepRequest {}
        impl $name for $crate::v1::AdmitRequest {} impl $name for $crate::v1::AlertState
        {} impl $name for $crate::v1::ChangeMembersRequest {} impl $name for
        $crate::v1::ChangePoliciesRequest {} impl $name for $crate::v1::ChangeSetsRequest
        {} impl $name for $crate::v1::CheckAccessRequest {} impl $name for
        $crate::v1::CheckFilesRequest {} impl $name for $crate::v1::CheckFootersRequest
        {} impl $name for $crate::v1::CheckPasswordRequest {} impl $name for
        $crate::v1::CheckSecretKeyRequest {} impl $name for
        $crate::v1::ClaimBucketRequest {} impl $name for
        $crate::v1::ClaimRecoveredRequest {} impl $name for $crate::v1::CommitRequest {}
        impl $name for $crate::v1::ConfirmClockRequest {} impl $name for
        $crate::v1::ConsoleLogin {} impl $name for $crate::v1::CreateAccessKeyRequest {}
        impl $name for $crate::v1::CreateShareLinkRequest {} impl $name for
        $crate::v1::CreateTokenRequest {} impl $name for
        $crate::v1::DeleteAccessKeyRequest {} impl $name for
        $crate::v1::DeleteAccountRequest {} impl $name for
        $crate::v1::DeleteChunksRequest {} impl $name for
        $crate::v1::DeleteContainerRequest {} impl $name for
        $crate::v1::DeleteEmptyContainerRequest {} impl $name for
        $crate::v1::DeleteIdentityRequest {} impl $name for
        $crate::v1::DeleteKmsKeyRequest {} impl $name for $crate::v1::DeleteObjectRequest
        {} impl $name for $crate::v1::DeleteObjectsRequest {} impl $name for
        $crate::v1::DeleteUserRequest {} impl $name for
        $crate::v1::DiscardSnapshotRequest {} impl $name for
        $crate::v1::DrainObjectRequest {} impl $name for $crate::v1::DropImportedRequest
        {} impl $name for $crate::v1::DropLostRequest {} impl $name for
        $crate::v1::DueJobsRequest {} impl $name for $crate::v1::Empty {} impl $name for
        $crate::v1::EndLoginRequest {} impl $name for $crate::v1::Era {} impl $name for
        $crate::v1::EventsDoneRequest {} impl $name for $crate::v1::FindAccessKeyRequest
        {} impl $name for $crate::v1::FindCommitRequest {} impl $name for
        $crate::v1::FindContainersRequest {} impl $name for
        $crate::v1::FindDeletionRequest {} impl $name for
        $crate::v1::FinishRecoveryRequest {} impl $name for
        $crate::v1::FlushContainerRequest {} impl $name for
        $crate::v1::ForgetGatewayRequest {} impl $name for $crate::v1::GatewayStatus {}
        impl $name for $crate::v1::GenerateDataKeyRequest {} impl $name for
        $crate::v1::GetAccountUsageRequest {} impl $name for
        $crate::v1::GetDocumentRequest {} impl $name for $crate::v1::GetKmsKeyRequest {}
        impl $name for $crate::v1::GetMapRequest {} impl $name for
        $crate::v1::GetRecoveryRequest {} impl $name for $crate::v1::GetStatusRequest {}
        impl $name for $crate::v1::GetUpkeepRequest {} impl $name for
        $crate::v1::GetUsageRequest {} impl $name for $crate::v1::HasShareLinkRequest {}
        impl $name for $crate::v1::HealDataRequest {} impl $name for
        $crate::v1::HeartbeatRequest {} impl $name for $crate::v1::IdentifyRequest {}
        impl $name for $crate::v1::IdentityName {} impl $name for
        $crate::v1::ImportSmallRequest {} impl $name for $crate::v1::ImportVersionRequest
        {} impl $name for $crate::v1::IsAccountSuspendedRequest {} impl $name for
        $crate::v1::JoinRequest {} impl $name for $crate::v1::KeepContentRequest {} impl
        $name for $crate::v1::KeyProofRequest {} impl $name for $crate::v1::LinkReport {}
        impl $name for $crate::v1::ListAccessKeysRequest {} impl $name for
        $crate::v1::ListAccountsRequest {} impl $name for $crate::v1::ListChangesRequest
        {} impl $name for $crate::v1::ListChunksRequest {} impl $name for
        $crate::v1::ListContainersRequest {} impl $name for $crate::v1::ListEventsRequest
        {} impl $name for $crate::v1::ListGarbageRequest {} impl $name for
        $crate::v1::ListJobsRequest {} impl $name for $crate::v1::ListKmsKeysRequest {}
        impl $name for $crate::v1::ListLocalChangesRequest {} impl $name for
        $crate::v1::ListLostObjectsRequest {} impl $name for
        $crate::v1::ListNamePageRequest {} impl $name for
        $crate::v1::ListNumberedAccountsRequest {} impl $name for
        $crate::v1::ListObjectsRequest {} impl $name for $crate::v1::ListPartsRequest {}
        impl $name for $crate::v1::ListReplicationsRequest {} impl $name for
        $crate::v1::ListSharedRequest {} impl $name for $crate::v1::ListSitesRequest {}
        impl $name for $crate::v1::ListSnapshotRequest {} impl $name for
        $crate::v1::ListSuspendedAccountsRequest {} impl $name for
        $crate::v1::ListUnclaimedRequest {} impl $name for $crate::v1::ListUploadsRequest
        {} impl $name for $crate::v1::ListUsersRequest {} impl $name for
        $crate::v1::ListVersionDetailsRequest {} impl $name for
        $crate::v1::ListVolumesRequest {} impl $name for $crate::v1::LocatePartsRequest
        {} impl $name for $crate::v1::LocateRequest {} impl $name for
        $crate::v1::LockObjectRequest {} impl $name for $crate::v1::LoginRequest {} impl
        $name for $crate::v1::LookUpAliasesRequest {} impl $name for
        $crate::v1::MakeCurrentRequest {} impl $name for $crate::v1::MarkQuotasRequest {}
        impl $name for $crate::v1::MarkVolumeRequest {} impl $name for
        $crate::v1::MeasureFilesRequest {} impl $name for $crate::v1::OpenSessionRequest
        {} impl $name for $crate::v1::PrepareRequest {} impl $name for
        $crate::v1::PromoteReplicaRequest {} impl $name for
        $crate::v1::PublishSnapshotRequest {} impl $name for
        $crate::v1::PurgeContainerRequest {} impl $name for
        $crate::v1::PutDocumentRequest {} impl $name for $crate::v1::PutIdentityRequest
        {} impl $name for $crate::v1::PutKmsKeyRequest {} impl $name for
        $crate::v1::PutMasterKeyRequest {} impl $name for $crate::v1::PutUserRequest {}
        impl $name for $crate::v1::RaftMessage {} impl $name for
        $crate::v1::RaiseLevelRequest {} impl $name for $crate::v1::ReadIndexRequest {}
        impl $name for $crate::v1::ReadPartitionsRequest {} impl $name for
        $crate::v1::RebuildChunkRequest {} impl $name for
        $crate::v1::RecordDataCheckRequest {} impl $name for $crate::v1::RecordJobRequest
        {} impl $name for $crate::v1::RecordMirrorHashRequest {} impl $name for
        $crate::v1::RecordReplicationRequest {} impl $name for
        $crate::v1::RecordSalvageRequest {} impl $name for $crate::v1::RedeemTokenRequest
        {} impl $name for $crate::v1::RefreshContainerRequest {} impl $name for
        $crate::v1::RegisterVolumeRequest {} impl $name for
        $crate::v1::ReleaseBucketRequest {} impl $name for
        $crate::v1::ReleaseChunkRequest {} impl $name for
        $crate::v1::ReportActivityRequest {} impl $name for
        $crate::v1::ReportDamageRequest {} impl $name for
        $crate::v1::ReportKeyUsesRequest {} impl $name for
        $crate::v1::ReportLossesRequest {} impl $name for
        $crate::v1::ReportRemotesRequest {} impl $name for
        $crate::v1::ReportWorkersRequest {} impl $name for
        $crate::v1::ResolveContentRequest {} impl $name for $crate::v1::ScanAheadRequest
        {} impl $name for $crate::v1::SessionRef {} impl $name for
        $crate::v1::SetAccountMirrorRequest {} impl $name for
        $crate::v1::SetBucketSiteRequest {} impl $name for
        $crate::v1::SetCompressionRequest {} impl $name for $crate::v1::SetGoalRequest {}
        impl $name for $crate::v1::SetMinParityRequest {} impl $name for
        $crate::v1::SetPoliciesBindRequest {} impl $name for
        $crate::v1::SetPolicyClassRequest {} impl $name for $crate::v1::SetPolicyRequest
        {} impl $name for $crate::v1::SetRemoteRequest {} impl $name for
        $crate::v1::SetReplicationRequest {} impl $name for
        $crate::v1::SetSecretKeyRequest {} impl $name for $crate::v1::SetSuspendedRequest
        {} impl $name for $crate::v1::SetVolumeRequest {} impl $name for
        $crate::v1::SetWorkerRequest {} impl $name for $crate::v1::ShareLinkQuery {} impl
        $name for $crate::v1::SharedRequest {} impl $name for
        $crate::v1::ShowBucketSiteRequest {} impl $name for $crate::v1::ShowClaimRequest
        {} impl $name for $crate::v1::ShowJobsRequest {} impl $name for
        $crate::v1::ShowPolicyChangeRequest {} impl $name for
        $crate::v1::ShowReplicationRequest {} impl $name for
        $crate::v1::ShowReplicationStateRequest {} impl $name for
        $crate::v1::SnapshotPart {} impl $name for $crate::v1::StagePageRequest {} impl
        $name for $crate::v1::StorePartRequest {} impl $name for
        $crate::v1::SyncObjectRequest {} impl $name for $crate::v1::TrashRequest {} impl
        $name for $crate::v1::TruncateObjectRequest {} impl $name for
        $crate::v1::UnfenceRequest {} impl $name for $crate::v1::UpdateAccessKeyRequest
        {} impl $name for $crate::v1::UpdateAccountStatesRequest {} impl $name for
        $crate::v1::UpdateObjectRequest {} impl $name for
        $crate::v1::UpdateSessionRequest {} impl $name for $crate::v1::UserRequest {}
        impl $name for $crate::v1::VaultStatus {} impl $name for
        $crate::v1::VerifyChunkRequest {}
    };
}
