//! Storing an object as the target of a request.

use crate::{
    http::{headers, time},
    objects::{
        cluster_access::ClusterAccess,
        write::{self, ObjectUpload},
    },
    swift::{call::SwiftCall, error::SwiftResult, response::empty, versions},
};
use client::{Container, types::VersionId};
use http::{Response, StatusCode};
use transport::Body;

/// Stores an object at the call's target, in `container`.
pub async fn store(
    call: &SwiftCall,
    access: &ClusterAccess,
    container: &Container,
    upload: ObjectUpload,
) -> SwiftResult {
    let stored = write::store(access, container, call.address()?, upload).await?;
    Ok(created_response(stored.id, stored.time, Some(&stored.etag())))
}

/// The response for a stored object.
pub fn created_response(id: Option<VersionId>, micros: u64, etag: Option<&str>) -> Response<Body> {
    let mut response = empty(StatusCode::CREATED);
    let headers = response.headers_mut();
    if let Some(etag) = etag {
        headers::set(headers, "etag", etag);
    }
    headers::set(headers, "last-modified", &time::format_http(micros));
    if let Some(id @ VersionId::Number(_)) = id {
        headers::set(headers, versions::VERSION_ID_HEADER, &versions::format_id(id));
    }
    response
}
