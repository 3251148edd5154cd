//! Parameters and headers of unsupported features. Each gets a 501 with the feature's name, because a client
//! would read any success as the feature having worked.

use crate::{
    Code, Error, Result,
    lock_headers::{HOLD, MODE, UNTIL},
    operation::Operation,
    query::Query,
};
use http::{HeaderMap, HeaderValue};

/// The parameters of the features that Cairn does not have. Without this list, such requests would be routed as plain
/// reads or writes of an object.
const PARAMETERS: [(&str, &str); 12] = [
    ("annotation", "object annotations"),
    ("default-storage-class", "default storage classes"),
    ("max-directory-buckets", "directory buckets"),
    ("metadataAnnotationTable", "metadata tables"),
    ("metadataConfiguration", "metadata tables"),
    ("metadataInventoryTable", "metadata tables"),
    ("metadataJournalTable", "metadata tables"),
    ("metadataTable", "metadata tables"),
    ("part", "GetPart"),
    ("select", "S3 Select"),
    ("session", "directory buckets"),
    ("torrent", "torrents"),
];

/// The parameters of MinIO's bucket extensions. Without this list, such requests would list, create or delete the
/// bucket.
const BUCKET_EXTENSIONS: [(&str, &str); 9] = [
    ("events", "MinIO's ListenBucketNotification (mc watch): send events to a webhook instead"),
    ("minio-inventory", "MinIO's inventory"),
    ("qos", "MinIO's quality of service"),
    ("qos-metrics", "MinIO's quality of service"),
    ("replication-check", MINIO_REPLICATION),
    ("replication-metrics", MINIO_REPLICATION),
    ("replication-reset", MINIO_REPLICATION),
    ("replication-reset-cancel", MINIO_REPLICATION),
    ("replication-reset-status", MINIO_REPLICATION),
];

const MINIO_REPLICATION: &str = "MinIO's calls for replication: use `cairn replication --help`";

/// The parameters of MinIO's object extensions.
const OBJECT_EXTENSIONS: [(&str, &str); 1] = [("lambdaArn", "Object Lambda")];

/// Headers that must not be repeated: policies and locks would see only the first value.
const SINGLE_HEADERS: [&str; 4] = [MODE, UNTIL, HOLD, "x-amz-tagging"];

/// Rejects the parameters of unsupported features. `has_key` is whether the URL addresses an object.
pub(super) fn check_parameters(query: &Query, has_key: bool) -> Result<()> {
    let extensions = if has_key { &OBJECT_EXTENSIONS[..] } else { &BUCKET_EXTENSIONS[..] };
    match PARAMETERS.iter().chain(extensions).find(|(name, _)| query.has(name)) {
        Some((_, feature)) => Err(Error::not_implemented(feature)),
        None => Ok(()),
    }
}

/// Rejects headers that the operation would ignore.
///
/// # Errors
/// `NotImplemented`, with the name of the feature; `InvalidArgument` for a repeated header.
pub fn check_headers(operation: Operation, headers: &HeaderMap) -> Result<()> {
    for name in SINGLE_HEADERS {
        if headers.get_all(name).iter().count() > 1 {
            return Err(Code::InvalidArgument.because(format!("Send {name} once.")));
        }
    }
    let mut sent = headers.iter().filter(|(_, value)| !value.is_empty());
    match sent.find_map(|(name, value)| unsupported_feature(operation, name.as_str(), value)) {
        Some(feature) => Err(Error::not_implemented(&feature)),
        None => Ok(()),
    }
}

fn unsupported_feature(operation: Operation, name: &str, value: &HeaderValue) -> Option<String> {
    use Operation::*;
    let is_on = || value.as_bytes().eq_ignore_ascii_case(b"true");
    Some(match name {
        MODE | UNTIL | HOLD if ignores_locks(operation) => format!(
            "the header {name} in {}: send it with the upload, or use the body of \
             PutObjectRetention, PutObjectLegalHold or PutObjectLockConfiguration",
            operation.name()
        ),
        MODE | UNTIL | HOLD => return None,
        _ if name.starts_with("x-amz-object-lock-") => {
            format!("the object lock header {name}: use a retention or a legal hold")
        }
        "if-match" | "if-none-match" | "if-modified-since" | "if-unmodified-since"
            if ignores_conditions(operation) =>
        {
            format!("the header {name} in {}", operation.name())
        }
        "x-amz-if-match-size" | "x-amz-if-match-last-modified-time"
            if operation != DeleteObject =>
        {
            format!("the header {name} in {}", operation.name())
        }
        "x-amz-copy-source-range" if operation == CopyObject => {
            "ranges in CopyObject: use UploadPartCopy".into()
        }
        "x-amz-mfa" => "MFA delete: omit x-amz-mfa".into(),
        "x-amz-rename-source" if operation != RenameObject => {
            "x-amz-rename-source without the parameter renameObject".into()
        }
        // DeleteBucket handles this header itself: an empty bucket is deleted.
        "x-minio-force-delete" if is_on() && operation != DeleteBucket => {
            "MinIO's forced deletion: delete each version by its id (mc rm --versions)".into()
        }
        "x-amz-meta-snowball-auto-extract" if is_on() && operation == PutObject => {
            "the unpacking of tar files (Snowball): upload each file separately".into()
        }
        "x-minio-extract" if is_on() => "MinIO's reading of files inside ZIP archives".into(),
        _ if name.starts_with("x-minio-meta-") => "x-minio-meta-*: use x-amz-meta-*".into(),
        _ if name.starts_with("x-minio-source-") => "MinIO's replication".into(),
        _ => return None,
    })
}

/// Whether the operation changes a bucket or an object, but ignores lock headers.
fn ignores_locks(operation: Operation) -> bool {
    use Operation::*;
    matches!(
        operation,
        CreateBucket
            | PutSetting(_)
            | PutObjectAcl
            | PutObjectTagging
            | PutObjectRetention
            | PutObjectLegalHold
    )
}

/// Whether the operation is a write that ignores precondition headers.
fn ignores_conditions(operation: Operation) -> bool {
    use Operation::*;
    matches!(
        operation,
        CreateBucket
            | DeleteBucket
            | PutSetting(_)
            | DeleteSetting(_)
            | DeleteObjects
            | AbortMultipartUpload
            | PutObjectAcl
            | PutObjectTagging
            | DeleteObjectTagging
            | PutObjectRetention
            | PutObjectLegalHold
    )
}
