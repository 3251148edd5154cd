//! Finds the operation, the bucket and the key of a request.

mod names;
#[cfg(test)]
mod tests;

pub use names::{bucket_of_host, check_bucket_name, object_name, without_port};

use crate::{
    Code, Error, Result,
    operation::{Operation, Setting},
    query::{Query, unescape},
};
use http::{HeaderMap, Method};
use model::{ContainerName, ObjectName};

/// The parameters that choose an operation, beside those of [`Setting`].
const SUB_RESOURCES: [&str; 7] =
    ["attributes", "delete", "legal-hold", "retention", "uploadId", "uploads", "versions"];

/// The parameters of the features that Cairn does not have. Without this list their requests would
/// read or replace an object.
const MISSING: [(&str, &str); 14] = [
    ("annotation", "annotations of objects"),
    ("default-storage-class", "default storage classes"),
    ("max-directory-buckets", "directory buckets"),
    ("metadataAnnotationTable", "metadata tables"),
    ("metadataConfiguration", "metadata tables"),
    ("metadataInventoryTable", "metadata tables"),
    ("metadataJournalTable", "metadata tables"),
    ("metadataTable", "metadata tables"),
    ("part", "GetPart"),
    ("renameObject", "RenameObject"),
    ("restore", "RestoreObject"),
    ("select", "S3 Select"),
    ("session", "directory buckets"),
    ("torrent", "torrents"),
];

/// The meaning of a request's head.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Route {
    /// The operation.
    pub operation: Operation,
    /// The bucket. Only ListBuckets and a preflight of it have none.
    pub bucket: Option<ContainerName>,
    /// The key, if the URL names an object.
    pub key: Option<ObjectName>,
    /// Whether the host names the bucket, not the path.
    pub virtual_host: bool,
}

/// Routes a request. `path` is as it was sent: it is decoded once and never normalised.
///
/// # Errors
/// The bucket or the key can be no name, or Cairn has no such operation.
pub fn route(
    method: &Method,
    host: &str,
    path: &str,
    query: &Query,
    headers: &HeaderMap,
    domains: &[String],
) -> Result<Route> {
    let path = unescape(path)?;
    let path = (path.strip_prefix('/'))
        .ok_or_else(|| Code::InvalidURI.because("The path must begin with a slash."))?;
    let hosted = bucket_of_host(host, domains);
    let (bucket, key) = match &hosted {
        Some(bucket) => (bucket.as_str(), path),
        None => path.split_once('/').unwrap_or((path, "")),
    };
    let operation = match (method.as_str(), bucket, key) {
        ("OPTIONS", ..) => Some(Operation::Preflight),
        ("POST", "WriteGetObjectResponse", "") => {
            return Err(Error::not_implemented("Object Lambda"));
        }
        (method, "", "") => {
            (sub_resource(query)?.is_none() && method == "GET").then_some(Operation::ListBuckets)
        }
        (method, _, "") => on_bucket(method, query)?,
        (method, ..) => on_object(method, query, headers)?,
    };
    let operation = operation.ok_or_else(|| {
        let message = "The specified method is not allowed against this resource.";
        Code::MethodNotAllowed.because(message).detail("Method", method)
    })?;
    let named = !(bucket.is_empty() && key.is_empty());
    Ok(Route {
        operation,
        bucket: named.then(|| names::bucket_name(bucket)).transpose()?,
        key: (!key.is_empty()).then(|| object_name(key)).transpose()?,
        virtual_host: hosted.is_some(),
    })
}

/// The one parameter that chooses the operation.
pub(crate) fn sub_resource(query: &Query) -> Result<Option<&str>> {
    let mut found = None;
    for (name, _) in query.iter() {
        if let Some((_, feature)) = MISSING.iter().find(|(parameter, _)| *parameter == name) {
            return Err(Error::not_implemented(feature));
        }
        if (SUB_RESOURCES.contains(&name) || setting(name).is_some())
            && let Some(other) = found.replace(name).filter(|other| *other != name)
        {
            let message = format!("Conflicting query string parameters: {other}, {name}.");
            return Err(Code::InvalidArgument.because(message));
        }
    }
    Ok(found)
}

fn setting(parameter: &str) -> Option<Setting> {
    Setting::ALL.iter().copied().find(|setting| setting.parameter() == parameter)
}

fn on_bucket(method: &str, query: &Query) -> Result<Option<Operation>> {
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
        (_, parameter) => match (method, parameter.and_then(setting)) {
            ("GET", Some(setting)) => GetSetting(setting),
            ("PUT", Some(setting)) if setting.has_put() => PutSetting(setting),
            ("DELETE", Some(setting)) if setting.has_delete() => DeleteSetting(setting),
            _ => return Ok(None),
        },
    }))
}

fn on_object(method: &str, query: &Query, headers: &HeaderMap) -> Result<Option<Operation>> {
    use Operation::*;
    // A link carries headers as parameters.
    let has = |header: &str| {
        headers.contains_key(header)
            || (query.is_link() && query.iter().any(|(name, _)| name.eq_ignore_ascii_case(header)))
    };
    let copies = has("x-amz-copy-source");
    Ok(Some(match (method, sub_resource(query)?) {
        ("GET", None) => GetObject,
        ("HEAD", None) => HeadObject,
        ("PUT", None) if query.has("partNumber") => {
            return Err(Code::InvalidArgument.because("A part needs the parameter uploadId."));
        }
        ("PUT", None) if query.has("append") || has("x-amz-write-offset-bytes") => {
            return Err(Error::not_implemented("appending to objects through S3"));
        }
        ("PUT", None) if query.has("versionId") => {
            return Err(Code::InvalidArgument.because("A new object takes no versionId."));
        }
        ("PUT", None) if has("content-range") => {
            return Err(Error::not_implemented("writing a range of an object with Content-Range"));
        }
        ("PUT", None) if copies => CopyObject,
        ("PUT", None) => PutObject,
        ("DELETE", None) => DeleteObject,
        ("POST", Some("uploads")) => CreateMultipartUpload,
        ("PUT", Some("uploadId")) if copies => UploadPartCopy,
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
        ("PUT", Some("encryption")) => {
            return Err(Error::not_implemented("UpdateObjectEncryption"));
        }
        _ => return Ok(None),
    }))
}
