//! Policy actions, and the permissions that each needs.

use crate::access::request::AccessRequest;
use model::{Permission, Right};
use std::sync::LazyLock;

/// The resource whose owner must permit an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResourceScope {
    Bucket,
    Object,
    /// The bucket; the initiator and the owner of the open multipart upload are permitted too.
    Upload,
}

/// The rights that an action needs.
#[derive(Debug, Clone, Copy)]
pub struct ActionRequirements {
    /// The right that the caller's role must include.
    pub right: Right,
    /// The resource whose owner and ACL apply.
    pub scope: ResourceScope,
    /// The ACL permission that grants the action, if there is one.
    pub permission: Option<Permission>,
}

/// The rights that the action of a request needs.
pub fn requirements(request: &AccessRequest<'_>) -> ActionRequirements {
    use {Permission as P, ResourceScope::*, Right::*};
    let releases_hold = request.sets_legal_hold() && !request.lock.is_some_and(|lock| lock.hold);
    let (right, scope, permission) = match request.action.trim_start_matches("s3:") {
        "GetObject" | "GetObjectVersion" | "GetObjectAttributes" | "GetObjectVersionAttributes" => {
            (Read, Object, Some(P::Read))
        }
        "PutObject" | "DeleteObject" => (Write, Bucket, Some(P::Write)),
        "ListBucket" | "ListBucketVersions" | "ListBucketMultipartUploads" => {
            (Read, Bucket, Some(P::Read))
        }
        "ListMultipartUploadParts" => (Read, Upload, Some(P::Write)),
        "AbortMultipartUpload" => (Write, Upload, Some(P::Write)),
        "GetObjectAcl" | "GetObjectVersionAcl" => (Read, Object, Some(P::ReadAcp)),
        "PutObjectAcl" | "PutObjectVersionAcl" => (Manage, Object, Some(P::WriteAcp)),
        "GetObjectTagging" | "GetObjectVersionTagging" | "RestoreObject" => (Read, Object, None),
        "PutObjectTagging" | "PutObjectVersionTagging" => (Write, Object, None),
        "DeleteObjectTagging" | "DeleteObjectVersionTagging" => (Write, Object, None),
        "PutObjectLegalHold" if releases_hold => (Manage, Bucket, None),
        // A lock binds the bucket's owner, so owning the object is not enough.
        "PutObjectRetention" | "PutObjectLegalHold" => (Write, Bucket, None),
        "CreateBucket" | "DeleteBucket" | "DeleteObjectVersion" => (Write, Bucket, None),
        "GetBucketAcl" => (Manage, Bucket, Some(P::ReadAcp)),
        "PutBucketAcl" => (Manage, Bucket, Some(P::WriteAcp)),
        "GetBucketPolicy" => (Manage, Bucket, None),
        other if other.starts_with("Get") || other.starts_with("List") => (Read, Bucket, None),
        _ => (Manage, Bucket, None),
    };
    ActionRequirements { right, scope, permission }
}

/// Cairn's own actions on an object.
const CAIRN_OBJECT_ACTIONS: &str = "ChangePolicies CheckChunks CreateShareLink ShowPolicyChange";

/// Cairn's own actions on a bucket.
const CAIRN_BUCKET_ACTIONS: &str = "EventsDone GetDocument ListEvents RefreshContainer SetFrozen \
    SetQuota SetStoragePolicy ShowJobs";

/// Cairn's own actions on accounts and on the cluster. Their resource is `*`.
const CAIRN_OTHER_ACTIONS: &str = "Backup ChangeMembers CheckAccess CheckSecretKey ClaimBucket \
    ClaimRecovered ConfirmClock CreateAccount CreateToken DeleteAccount DeleteIdentity DeleteKmsKey \
    DeleteUser DropLost DueJobs FindContainers FinishRecovery FlushAccount GetIdentity GetKmsKey \
    GetMasterKey GetMembers GetRecovery GetSpace GetStatus GetUpkeep GetUsage ListAccounts \
    ListGarbage ListHolders MeasureSpace \
    ListIdentities ListIdentityNames ListJobs ListKmsKeys ListLostObjects ListNumberedAccounts \
    ListReplications ListSuspendedAccounts ListUsers MarkVolume PutIdentity PutKmsKey \
    PutMasterKey PutUser RaiseLevel RecordJob RefreshAccount ReleaseBucket ResolvePrincipal \
    SetAccountQuota SetGoal SetMinParity SetPoliciesBind SetPolicy SetPolicyClass SetSecretKey \
    SetSuspended SetVolume SetWorker ShowClaim ShowUser UpdateAccount \
    GetActivity GetTrace ListSites SetAccountMirror SetRemote Unfence";

/// Whether an action is one of Cairn's own. Only a base role grants such an action, and a policy can only deny it.
pub fn is_cairn_action(action: &str) -> bool {
    action.starts_with("cairn:")
}

/// Whether an action is one of Cairn's own on a bucket or an object.
pub fn is_cairn_action_in_bucket(action: &str) -> bool {
    is_listed(CAIRN_OBJECT_ACTIONS, action) || is_listed(CAIRN_BUCKET_ACTIONS, action)
}

fn is_listed(names: &str, action: &str) -> bool {
    let Some(name) = action.strip_prefix("cairn:") else { return false };
    names.split_whitespace().any(|listed| listed == name)
}

/// Whether the resource of a known action is an object, not a bucket.
pub fn is_on_object(action: &str) -> bool {
    if is_cairn_action(action) {
        return is_listed(CAIRN_OBJECT_ACTIONS, action);
    }
    (action.contains("Object") && !action.contains("Bucket"))
        || action.starts_with("s3:Replicate")
        || matches!(
            action.trim_start_matches("s3:"),
            "AbortMultipartUpload"
                | "BypassGovernanceRetention"
                | "InitiateReplication"
                | "ListMultipartUploadParts"
        )
}

/// Suffixes that have both a `Get` and a `Put` action.
const GET_AND_PUT_ACTIONS: &str = "AccelerateConfiguration AccountPublicAccessBlock AnalyticsConfiguration \
    BucketAbac BucketAcl BucketCORS BucketLogging BucketNotification BucketObjectLockConfiguration \
    BucketOwnershipControls BucketPolicy BucketPublicAccessBlock BucketRequestPayment \
    BucketTagging BucketVersioning BucketWebsite EncryptionConfiguration \
    IntelligentTieringConfiguration InventoryConfiguration LifecycleConfiguration \
    MetricsConfiguration Object ObjectAcl ObjectLegalHold ObjectRetention ObjectTagging \
    ObjectVersionAcl ObjectVersionTagging ReplicationConfiguration";

const OTHER_ACTIONS: &str = "AbortMultipartUpload BypassGovernanceRetention CreateBucket \
    CreateBucketMetadataTableConfiguration DeleteBucket DeleteBucketMetadataTableConfiguration \
    DeleteBucketPolicy DeleteBucketWebsite DeleteObject DeleteObjectTagging DeleteObjectVersion \
    DeleteObjectVersionTagging GetBucketLocation GetBucketMetadataTableConfiguration \
    GetBucketPolicyStatus GetObjectAttributes GetObjectTorrent GetObjectVersion \
    GetObjectVersionAttributes GetObjectVersionForReplication GetObjectVersionTorrent \
    InitiateReplication ListAllMyBuckets ListBucket ListBucketMultipartUploads ListBucketVersions \
    ListMultipartUploadParts ListTagsForResource ObjectOwnerOverrideToBucketOwner ReplicateDelete \
    ReplicateObject ReplicateTags RestoreObject TagResource UntagResource UpdateObjectEncryption";

/// MinIO's own actions. No request has them.
const MINIO_ACTIONS: [&str; 7] = [
    "DeleteBucketCors",
    "ForceDeleteBucket",
    "HeadBucket",
    "ListenBucketNotification",
    "ListenNotification",
    "PutObjectFanOut",
    "ResetBucketReplicationState",
];

/// The actions of other services, as each of the verbs with each of the nouns. A new Deny may name only these.
const SERVICE_ACTIONS: &[(&str, &str)] = &[
    ("cairn:", CAIRN_OBJECT_ACTIONS),
    ("cairn:", CAIRN_BUCKET_ACTIONS),
    ("cairn:", CAIRN_OTHER_ACTIONS),
    ("iam:Create iam:Get iam:Delete iam:Tag iam:Untag", "User Role Policy OpenIDConnectProvider"),
    ("iam:Create iam:Get iam:Delete", "Group LoginProfile PolicyVersion"),
    ("iam:Create iam:Delete", "AccessKey"),
    ("iam:Put iam:Get iam:Delete iam:Attach iam:Detach", "UserPolicy GroupPolicy RolePolicy"),
    ("iam:Put iam:Delete", "UserPermissionsBoundary RolePermissionsBoundary"),
    ("iam:Update", "User Group Role RoleDescription AccessKey LoginProfile AssumeRolePolicy"),
    ("iam:List iam:ListAttached", "UserPolicies GroupPolicies RolePolicies"),
    ("iam:List", "Users Groups Roles Policies OpenIDConnectProviders AccessKeys PolicyVersions"),
    ("iam:List", "UserTags RoleTags PolicyTags OpenIDConnectProviderTags AccountAliases"),
    ("iam:List", "GroupsForUser EntitiesForPolicy InstanceProfilesForRole SigningCertificates"),
    ("iam:List", "MFADevices VirtualMFADevices SSHPublicKeys ServiceSpecificCredentials"),
    ("iam:Get", "AccountSummary AccessKeyLastUsed"),
    ("iam:AddClientIDTo iam:RemoveClientIDFrom", "OpenIDConnectProvider"),
    ("iam:", "AddUserToGroup RemoveUserFromGroup SetDefaultPolicyVersion ChangePassword PassRole"),
    ("iam:", "UpdateOpenIDConnectProviderThumbprint SimulatePrincipalPolicy"),
    ("sts:", "AssumeRole AssumeRoleWithWebIdentity GetSessionToken GetCallerIdentity TagSession"),
    ("kms:", "Decrypt Encrypt GenerateDataKey ReEncryptFrom ReEncryptTo ScheduleKeyDeletion"),
    ("kms:Create kms:Delete kms:Describe kms:Disable kms:Enable kms:Import", "Key"),
    ("kms:", "ListKeys KeyStatus Status"),
];

/// A set of actions of S3, with one bit for each.
pub type ActionBits = u128;

/// The set of MinIO's own actions.
pub const MINIO_BITS: ActionBits = (1 << MINIO_ACTIONS.len()) - 1;

/// An action that a policy may use.
pub struct KnownAction {
    pub name: String,
    pub lowercase: String,
    /// Zero for the actions of other services than S3.
    pub bit: ActionBits,
}

impl KnownAction {
    /// Whether a bucket policy can name the action.
    pub fn is_in_bucket(&self) -> bool {
        self.bit != 0 || is_cairn_action_in_bucket(&self.name)
    }
}

/// Sorted by the lowercase name. Actions of unsupported features are included, so that policies from AWS work
/// unchanged. Never remove an action: stored policies may use it.
static ACTIONS: LazyLock<Vec<KnownAction>> = LazyLock::new(|| {
    let minio = MINIO_ACTIONS.join(" ");
    let s3 = [("s3:", &*minio), ("s3:Get s3:Put", GET_AND_PUT_ACTIONS), ("s3:", OTHER_ACTIONS)];
    let mut actions = Vec::new();
    for (verbs, nouns) in s3.into_iter().chain(SERVICE_ACTIONS.iter().copied()) {
        for verb in verbs.split_whitespace() {
            for name in nouns.split_whitespace().map(|noun| format!("{verb}{noun}")) {
                let bit = if verb.starts_with("s3:") { 1 << actions.len() } else { 0 };
                actions.push(KnownAction { lowercase: name.to_ascii_lowercase(), name, bit });
            }
        }
    }
    actions.sort_by(|a, b| a.lowercase.cmp(&b.lowercase));
    actions
});

/// The known actions whose lowercase names begin with `prefix`.
pub fn with_prefix(prefix: &[u8]) -> impl Iterator<Item = &'static KnownAction> {
    let first = ACTIONS.partition_point(|action| action.lowercase.as_bytes() < prefix);
    ACTIONS[first..]
        .iter()
        .take_while(move |action| action.lowercase.as_bytes().starts_with(prefix))
}

/// The known action with this lowercase name.
pub fn find(lowercase: &str) -> Option<&'static KnownAction> {
    with_prefix(lowercase.as_bytes()).next().filter(|action| action.lowercase == lowercase)
}

/// The usual spelling of an action of S3, IAM, STS, KMS or Cairn, if it is known.
pub fn known_action(text: &str) -> Option<&'static str> {
    find(&text.to_ascii_lowercase()).map(|action| action.name.as_str())
}
