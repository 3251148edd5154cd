//! Finds the operation, the bucket and the key of a request.

mod names;
mod other_apis;
#[cfg(test)]
mod tests;
mod unsupported;

pub use names::{
    bucket_of_host, bucket_of_localhost, check_bucket_name, object_name, without_port,
};
pub use other_apis::{ADMIN_API_PATH, HealthProbe, MinioCall, OtherApi};
pub use unsupported::check_headers;

use crate::{
    Code, Error, Result,
    operation::{BucketSetting, Operation},
    query::{Query, unescape},
};
use http::{HeaderMap, Method};
use model::{ContainerName, ObjectName};

/// The parameters that select an operation, besides those of [`BucketSetting`].
const SUB_RESOURCES: [&str; 10] = [
    "attributes",
    "cairn-replica",
    "delete",
    "legal-hold",
    "renameObject",
    "restore",
    "retention",
    "uploadId",
    "uploads",
    "versions",
];

/// The operation and target of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct S3Route {
    pub operation: Operation,
    /// The bucket. `None` only for ListBuckets and for a preflight of `/`.
    pub bucket: Option<ContainerName>,
    /// The key, if the URL addresses an object.
    pub key: Option<ObjectName>,
    /// Whether the request is virtual-hosted-style rather than path-style.
    pub virtual_host: bool,
}

/// Routes a request. `path` is as it was sent: it is decoded once and never normalised.
///
/// # Errors
/// The bucket name or the key is invalid, or Cairn has no such operation.
pub fn route(
    method: &Method,
    host: &str,
    path: &str,
    query: &Query,
    headers: &HeaderMap,
    domains: &[String],
) -> Result<S3Route> {
    let path = unescape(path)?;
    let path = (path.strip_prefix('/'))
        .ok_or_else(|| Code::InvalidURI.because("The path must begin with a slash."))?;
    let hosted = names::hosted_bucket(host, domains);
    let (bucket, key) = match &hosted {
        Some(bucket) => (bucket.as_str(), path),
        None => path.split_once('/').unwrap_or((path, "")),
    };
    if method != Method::OPTIONS {
        unsupported::check_parameters(query, !key.is_empty())?;
    }
    let operation = match (method.as_str(), bucket, key) {
        ("OPTIONS", ..) => Some(Operation::Preflight),
        ("POST", "WriteGetObjectResponse", "") => {
            return Err(Error::not_implemented("Object Lambda"));
        }
        (method, "", "") => {
            // Load balancers also use HEAD for health checks.
            let is_read = matches!(method, "GET" | "HEAD");
            (sub_resource(query)?.is_none() && is_read).then_some(Operation::ListBuckets)
        }
        (method, _, "") => bucket_operation(method, query)?,
        (method, ..) => object_operation(method, query, headers)?,
    };
    let operation = operation.ok_or_else(|| {
        let message = "The specified method is not allowed against this resource.";
        Code::MethodNotAllowed.because(message).detail("Method", method)
    })?;
    let has_bucket = !(bucket.is_empty() && key.is_empty());
    Ok(S3Route {
        operation,
        bucket: has_bucket.then(|| names::bucket_name(bucket, operation)).transpose()?,
        key: (!key.is_empty()).then(|| object_name(key)).transpose()?,
        virtual_host: hosted.is_some(),
    })
}

/// The one parameter that chooses the operation.
pub(crate) fn sub_resource(query: &Query) -> Result<Option<&str>> {
    let mut selected = None;
    for (name, _) in query.iter() {
        if (SUB_RESOURCES.contains(&name) || setting(name).is_some())
            && let Some(other) = selected.replace(name).filter(|other| *other != name)
        {
            let message = format!("Conflicting query string parameters: {other}, {name}.");
            return Err(Code::InvalidArgument.because(message));
        }
    }
    Ok(selected)
}

fn setting(parameter: &str) -> Option<BucketSetting> {
    BucketSetting::ALL.iter().copied().find(|setting| setting.parameter() == parameter)
}

fn bucket_operation(method: &str, query: &Query) -> Result<Option<Operation>> {
    use Operation::*;
    Ok(Some(match (method, sub_resource(query)?) {
        ("GET", None) if query.get("list-type") == Some("2") => ListObjectsV2,
        ("GET", None) => ListObjects,
        ("HEAD", None) => HeadBucket,
        ("PUT", None) => CreateBucket,
        ("POST", None) => PostObject,
        ("DELETE", None) => DeleteBucket,
        ("GET", Some("versions")) => ListObjectVersions,
        ("GET", Some("uploads")) => ListMultipartUploads,
        ("POST", Some("delete")) => DeleteObjects,
        ("POST", Some("cairn-replica")) => Replica,
        (_, parameter) => match (method, parameter.and_then(setting)) {
            ("GET", Some(setting)) => GetSetting(setting),
            ("PUT", Some(setting)) if setting.has_put() => PutSetting(setting),
            ("DELETE", Some(setting)) if setting.has_delete() => DeleteSetting(setting),
            _ => return Ok(None),
        },
    }))
}

fn object_operation(method: &str, query: &Query, headers: &HeaderMap) -> Result<Option<Operation>> {
    use Operation::*;
    // A presigned URL carries headers as parameters.
    let has = |header: &str| {
        headers.contains_key(header)
            || (query.is_presigned()
                && query.iter().any(|(name, _)| name.eq_ignore_ascii_case(header)))
    };
    let is_copy = has("x-amz-copy-source");
    Ok(Some(match (method, sub_resource(query)?) {
        ("GET", None) => GetObject,
        ("HEAD", None) => HeadObject,
        ("PUT", None) if query.has("partNumber") => {
            return Err(
                Code::InvalidArgument.because("partNumber requires the parameter uploadId.")
            );
        }
        ("PUT", None) if query.has("append") || has("x-amz-write-offset-bytes") => {
            return Err(Error::not_implemented("appending to objects through S3"));
        }
        ("PUT", None | Some("renameObject")) if query.has("versionId") => {
            return Err(
                Code::InvalidArgument.because("A PUT of an object cannot have a versionId.")
            );
        }
        ("PUT", None) if has("content-range") => {
            return Err(Error::not_implemented("writing a range of an object with Content-Range"));
        }
        ("PUT", None) if is_copy => CopyObject,
        ("PUT", None) => PutObject,
        ("PUT", Some("renameObject")) => RenameObject,
        ("DELETE", None) => DeleteObject,
        ("POST", Some("uploads")) => CreateMultipartUpload,
        ("PUT", Some("uploadId")) if is_copy => UploadPartCopy,
        ("PUT", Some("uploadId")) => UploadPart,
        ("GET", Some("uploadId")) => ListParts,
        ("POST", Some("uploadId")) => CompleteMultipartUpload,
        ("DELETE", Some("uploadId")) => AbortMultipartUpload,
        ("GET", Some("attributes")) => GetObjectAttributes,
        ("GET", Some("acl")) => GetObjectAcl,
        ("PUT", Some("acl")) => PutObjectAcl,
        ("GET", Some("tagging")) => GetObjectTagging,
        ("PUT", Some("tagging")) => PutObjectTagging,
        ("DELETE", Some("tagging")) => DeleteObjectTagging,
        ("GET", Some("retention")) => GetObjectRetention,
        ("PUT", Some("retention")) => PutObjectRetention,
        ("GET", Some("legal-hold")) => GetObjectLegalHold,
        ("PUT", Some("legal-hold")) => PutObjectLegalHold,
        ("POST", Some("restore")) => RestoreObject,
        ("PUT", Some("encryption")) => {
            return Err(Error::not_implemented("UpdateObjectEncryption"));
        }
        _ => return Ok(None),
    }))
}
