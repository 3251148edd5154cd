//! The actions that policies name, and the rights that each needs.

use crate::{access::request::Request, operation::Operation};
use model::{Permission, Right};

/// The thing whose owner decides about an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// The bucket.
    Bucket,
    /// The object.
    Object,
    /// The bucket, or else the open upload.
    Upload,
}

/// The rights that an action needs.
#[derive(Debug, Clone, Copy)]
pub struct Needs {
    /// Of the caller's role.
    pub right: Right,
    /// The thing whose owner and access list count.
    pub scope: Scope,
    /// The permission that grants it, if access lists can.
    pub permission: Option<Permission>,
}

/// The rights that the action of a request needs.
pub fn needs(request: &Request<'_>) -> Needs {
    use {Permission as P, Right::*, Scope::*};
    let releases = request.context.operation == Operation::PutObjectLegalHold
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
        "GetObjectTagging" | "GetObjectVersionTagging" => (Read, Object, None),
        "PutObjectTagging" | "PutObjectVersionTagging" => (Write, Object, None),
        "DeleteObjectTagging" | "DeleteObjectVersionTagging" => (Write, Object, None),
        "PutObjectLegalHold" if releases => (Manage, Bucket, None),
        // A lock binds the bucket's owner, so owning the object is not enough.
        "PutObjectRetention" | "PutObjectLegalHold" => (Write, Bucket, None),
        "CreateBucket" | "DeleteBucket" | "DeleteObjectVersion" => (Write, Bucket, None),
        "GetBucketAcl" => (Manage, Bucket, Some(P::ReadAcp)),
        "PutBucketAcl" => (Manage, Bucket, Some(P::WriteAcp)),
        "GetBucketPolicy" => (Manage, Bucket, None),
        other if other.starts_with("Get") || other.starts_with("List") => (Read, Bucket, None),
        _ => (Manage, Bucket, None),
    };
    Needs { right, scope, permission }
}

/// Things that have an action with `Get` and one with `Put`.
const SETTINGS: &str = "AccelerateConfiguration AccountPublicAccessBlock AnalyticsConfiguration \
    BucketAbac BucketAcl BucketCORS BucketLogging BucketNotification BucketObjectLockConfiguration \
    BucketOwnershipControls BucketPolicy BucketPublicAccessBlock BucketRequestPayment \
    BucketTagging BucketVersioning BucketWebsite EncryptionConfiguration \
    IntelligentTieringConfiguration InventoryConfiguration LifecycleConfiguration \
    MetricsConfiguration Object ObjectAcl ObjectLegalHold ObjectRetention ObjectTagging \
    ObjectVersionAcl ObjectVersionTagging ReplicationConfiguration";

const OTHERS: &str = "AbortMultipartUpload BypassGovernanceRetention CreateBucket \
    CreateBucketMetadataTableConfiguration DeleteBucket DeleteBucketMetadataTableConfiguration \
    DeleteBucketPolicy DeleteBucketWebsite DeleteObject DeleteObjectTagging DeleteObjectVersion \
    DeleteObjectVersionTagging GetBucketLocation GetBucketMetadataTableConfiguration \
    GetBucketPolicyStatus GetObjectAttributes GetObjectTorrent GetObjectVersion \
    GetObjectVersionAttributes GetObjectVersionForReplication GetObjectVersionTorrent \
    InitiateReplication ListAllMyBuckets ListBucket ListBucketMultipartUploads ListBucketVersions \
    ListMultipartUploadParts ListTagsForResource ObjectOwnerOverrideToBucketOwner ReplicateDelete \
    ReplicateObject ReplicateTags RestoreObject TagResource UntagResource UpdateObjectEncryption";

/// The actions that a policy may name. Those of features that Cairn lacks are among them, so that
/// policies from AWS can be used as they are. Stored policies rely on every one.
pub fn known() -> impl Iterator<Item = String> {
    let both = |name| [format!("s3:Get{name}"), format!("s3:Put{name}")];
    let others = OTHERS.split_whitespace().map(|name| format!("s3:{name}"));
    SETTINGS.split_whitespace().flat_map(both).chain(others)
}
