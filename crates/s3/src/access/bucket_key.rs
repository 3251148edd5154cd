//! The policy of an access key for one bucket.
//!
//! The policy allows no deletion by version ID and no change of the bucket's settings, so that a leaked key cannot
//! destroy the versions that a rewind needs.

use model::{ContainerName, Error};
use serde_json::json;

const BUCKET_READS: [&str; 5] = [
    "s3:ListBucket",
    "s3:ListBucketVersions",
    "s3:GetBucketLocation",
    "s3:GetBucketVersioning",
    "s3:GetBucketObjectLockConfiguration",
];

const OBJECT_READS: [&str; 6] = [
    "s3:GetObject",
    "s3:GetObjectVersion",
    "s3:GetObjectAttributes",
    "s3:GetObjectVersionAttributes",
    "s3:GetObjectTagging",
    "s3:GetObjectVersionTagging",
];

const OBJECT_WRITES: [&str; 5] = [
    "s3:PutObject",
    "s3:PutObjectTagging",
    "s3:DeleteObject",
    "s3:AbortMultipartUpload",
    "s3:ListMultipartUploadParts",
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
        on_bucket.push("s3:ListBucketMultipartUploads");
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
