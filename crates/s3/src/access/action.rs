//! Policy actions, and the permissions that each needs.

use crate::{access::request::AccessRequest, operation::Operation};
use model::{Permission, Right};

/// The resource whose owner must permit an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResourceScope {
    /// The bucket.
    Bucket,
    /// The object.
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
    let releases_hold = request.context.operation == Operation::PutObjectLegalHold
        && !request.lock.is_some_and(|lock| lock.hold);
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

/// Whether the resource of one of the [`known_actions`] is an object, not a bucket.
pub fn is_on_object(action: &str) -> bool {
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

/// The actions that a policy may use. Actions of unsupported features are included, so that policies from AWS work
/// unchanged. Never remove an action: stored policies may use it.
pub fn known_actions() -> impl Iterator<Item = String> {
    let get_and_put = |name| [format!("s3:Get{name}"), format!("s3:Put{name}")];
    let others = OTHER_ACTIONS.split_whitespace().map(|name| format!("s3:{name}"));
    GET_AND_PUT_ACTIONS.split_whitespace().flat_map(get_and_put).chain(others)
}
