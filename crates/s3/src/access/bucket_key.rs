//! The policy of an access key for one bucket.
//!
//! The policy allows no deletion by version ID and no change of the bucket's settings, so that a leaked key cannot
//! destroy the versions that a rewind needs.

use model::{Action, ContainerName, Error};
use serde_json::json;

const BUCKET_READS: [Action; 5] = [
    Action::ListBucket,
    Action::ListBucketVersions,
    Action::GetBucketLocation,
    Action::GetBucketVersioning,
    Action::GetBucketObjectLockConfiguration,
];

const OBJECT_READS: [Action; 6] = [
    Action::GetObject,
    Action::GetObjectVersion,
    Action::GetObjectAttributes,
    Action::GetObjectVersionAttributes,
    Action::GetObjectTagging,
    Action::GetObjectVersionTagging,
];

const OBJECT_WRITES: [Action; 5] = [
    Action::PutObject,
    Action::PutObjectTagging,
    Action::DeleteObject,
    Action::AbortMultipartUpload,
    Action::ListMultipartUploadParts,
];

/// What a key may do in its bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BucketAccess {
    /// List and download.
    Read,
    /// Also upload and delete.
    ReadWrite,
}

/// The policy, in JSON, that restricts an access key to one bucket.
///
/// # Errors
/// The name has a character with which the policy would match other resources.
pub fn bucket_key_policy(bucket: &ContainerName, access: BucketAccess) -> Result<String, Error> {
    let name = bucket.as_str();
    if name.contains(['*', '?', '$', '/']) {
        return Err(Error::invalid(
            "cannot restrict a key to a bucket whose name has *, ?, $ or /: create a key with \
             a policy of your own",
        ));
    }
    let mut on_bucket = BUCKET_READS.to_vec();
    let mut on_objects = OBJECT_READS.to_vec();
    if access == BucketAccess::ReadWrite {
        on_bucket.push(Action::ListBucketMultipartUploads);
        on_objects.extend(OBJECT_WRITES);
    }
    let policy = json!({
        "Version": "2012-10-17",
        "Statement": [
            {"Effect": "Allow", "Action": on_bucket, "Resource": format!("arn:aws:s3:::{name}")},
            {"Effect": "Allow", "Action": on_objects, "Resource": format!("arn:aws:s3:::{name}/*")},
        ],
    });
    Ok(format!("{policy:#}"))
}
