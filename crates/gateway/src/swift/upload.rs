//! Storing an object as the target of a request.

use crate::{
    http::{headers, time},
    objects::{
        authority::Authority,
        write::{self, Upload},
    },
    swift::{answer::empty, call::Call, refusal::Outcome, versions},
};
use client::{Container, VersionId};
use http::{Response, StatusCode};
use transport::Body;

/// Stores an object as the call's target, in its container that was looked up.
pub async fn store(
    call: &Call,
    authority: &Authority,
    container: &Container,
    upload: Upload,
) -> Outcome {
    let stored = write::store(authority, container, call.place()?, upload).await?;
    Ok(stored_as(stored.id, stored.time, &stored.etag()))
}

/// The answer when an object was stored.
pub fn stored_as(id: Option<VersionId>, micros: u64, etag: &str) -> Response<Body> {
    let mut response = empty(StatusCode::CREATED);
    let headers = response.headers_mut();
    headers::set(headers, "etag", etag);
    headers::set(headers, "last-modified", &time::http(micros));
    if let Some(id @ VersionId::Number(_)) = id {
        headers::set(headers, versions::ID, &versions::id(id));
    }
    response
}
