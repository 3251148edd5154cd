//! The bucket that a copy writes, and what its errors mean for the job.

use super::head::{CopyOptions, TargetObject};
use crate::bucket::target::{JobError, SendError};
use http::Method;
use model::{FailureReason, ObjectName, ReplicationFailure};
use provider::api::{
    ApiClient, ApiError, ApiErrorKind, ApiRequest, ApiResponse, ApiResult, ListPage, ListQuery,
};
use s3::replication::LOOP_HEADER;
use std::sync::atomic::AtomicBool;

/// A bucket at a remote.
pub struct TargetBucket {
    api: ApiClient,
    name: String,
    /// What the remote's settings ask for.
    pub options: CopyOptions,
    /// Whether the target has ignored a request to encrypt in this turn.
    pub ignores_encryption: AtomicBool,
}

impl TargetBucket {
    /// The bucket with this name.
    pub fn new(api: ApiClient, name: &str) -> Self {
        Self {
            api: api.with_header(LOOP_HEADER, "copy"),
            name: name.to_owned(),
            options: CopyOptions { tags: true, encrypt: true },
            ignores_encryption: AtomicBool::new(false),
        }
    }

    /// A request for an object.
    pub fn request(&self, method: Method, key: &ObjectName) -> ApiRequest {
        ApiRequest::object(method, &self.name, key.as_str())
    }

    /// Sends a request once.
    pub async fn send(&self, request: ApiRequest) -> ApiResult<ApiResponse> {
        self.api.send(request).await
    }

    /// Reads a page of the listing.
    pub async fn list(&self, query: &ListQuery) -> ApiResult<ListPage> {
        self.api.list(&self.name, query).await
    }

    /// Looks up an object's current version.
    pub async fn head(&self, key: &ObjectName) -> ApiResult<TargetObject> {
        match self.send(self.request(Method::HEAD, key)).await {
            Ok(response) => Ok(TargetObject::Present(response.headers)),
            Err(error) if !error.is_not_found() => Err(error),
            Err(error) if error.header("x-amz-delete-marker") == Some("true") => {
                Ok(TargetObject::Deleted)
            }
            Err(_) => Ok(TargetObject::Missing),
        }
    }

    /// The object that keeps a stored name out of the listing. MinIO does not list `a/b` while `a` exists.
    pub async fn hiding_object(&self, name: &ObjectName) -> ApiResult<Option<ObjectName>> {
        let name = name.as_str();
        for (end, _) in name.trim_end_matches('/').match_indices('/') {
            let Ok(parent) = name[..end].parse::<ObjectName>() else { continue };
            if name[..end].ends_with('/')
                || matches!(self.head(&parent).await?, TargetObject::Missing)
            {
                continue;
            }
            let folder = &name[..=end];
            let query = ListQuery {
                prefix: parent.to_string(),
                // The dot is the last character before the slash.
                start_after: format!("{parent}.{}", char::MAX),
                limit: Some(2),
                ..ListQuery::default()
            };
            let is_inside = |key: &str| key.starts_with(folder) && key != folder;
            if !self.list(&query).await?.entries.iter().any(|entry| is_inside(&entry.key)) {
                return Ok(Some(parent));
            }
        }
        Ok(None)
    }

    /// Whether versioning is enabled; `None` if the store does not tell.
    pub async fn keeps_versions(&self) -> ApiResult<Option<bool>> {
        let request = ApiRequest::object(Method::GET, &self.name, "").query("versioning", "");
        match self.send(request).await {
            Ok(response) => Ok(Some(response.xml().await?.text_of("Status")? == Some("Enabled"))),
            Err(error) if error.is_transient() => Err(error),
            Err(_) => Ok(None),
        }
    }
}

/// Whether a store may take a name for another one: MinIO stores `/a` as `a`, and proxies resolve `..`.
pub fn is_ambiguous(name: &str) -> bool {
    name.starts_with('/') || before_dot_segment(name) != name
}

/// A name up to its first segment that is `.` or `..`, as MinIO finds them.
pub fn before_dot_segment(name: &str) -> &str {
    let segments =
        name.split(['/', '\\']).take_while(|segment| !matches!(segment.trim(), "." | ".."));
    &name[..name.len().min(segments.map(|segment| segment.len() + 1).sum())]
}

/// Whether an error says that the target cannot have an object of the requested name.
pub fn is_invalid_name(error: &ApiError) -> bool {
    error.code == "XMinioInvalidObjectName"
}

fn failure(error: &ApiError) -> ReplicationFailure {
    let (reason, context) = match error.code.as_str() {
        _ if error.kind == ApiErrorKind::Body => {
            (FailureReason::Unreadable, "cannot read the object: ")
        }
        _ if error.is_full() => (FailureReason::Full, "the target is full: "),
        _ if error.is_transient() => (FailureReason::Unreachable, ""),
        "RequestTimeTooSkewed" => (FailureReason::ClockSkew, ""),
        "NoSuchBucket" => (FailureReason::NoBucket, "create the bucket at the target: "),
        "ReplicationLoop" => (FailureReason::Loop, ""),
        _ if matches!(error.status, 401 | 403) => (FailureReason::Denied, ""),
        _ => (FailureReason::Rejected, ""),
    };
    ReplicationFailure::new(reason, &format!("{context}{error}"))
}

/// The error for a request about the whole bucket.
pub fn job_error(error: ApiError) -> JobError {
    JobError::Retry(failure(&error))
}

/// Ends the turn only if the object cannot be the cause. Otherwise one object would block all others.
impl From<ApiError> for SendError {
    fn from(error: ApiError) -> Self {
        use FailureReason::{ClockSkew, Loop, NoBucket};
        let failure = failure(&error);
        let concerns_all = error.kind == ApiErrorKind::Unreachable
            || matches!(failure.reason, ClockSkew | Loop | NoBucket)
            || error.status == 429
            || matches!(
                error.code.as_str(),
                "SlowDown" | "InvalidAccessKeyId" | "ExpiredToken" | "InvalidBucketState"
            );
        if concerns_all { Self::Job(JobError::Retry(failure)) } else { Self::Failed(failure) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_a_store_may_normalise_are_found() {
        assert!(["/a", "..", "a/./b", "a\\.. "].into_iter().all(is_ambiguous));
        assert!(!["a/", "a//b", ".a/b..", "..."].into_iter().any(is_ambiguous));
        assert_eq!(before_dot_segment("ä/../b"), "ä/");
    }
}
