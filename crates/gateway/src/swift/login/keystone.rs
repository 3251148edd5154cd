//! A minimal Keystone-compatible identity service (v2.0 and v3), with the calls that OpenStack clients need to
//! log in and find the storage.
//!
//! A project (tenant) is an account, and its id is its name. User `U` of project `A` is Cairn's user `A:U`,
//! which is also its id. There is one domain. Tokens are TempAuth's and are not scoped to a project: the path
//! and the user determine access, so a token is also valid for other projects. The only way to revoke a token
//! early is to change its user.

use crate::{
    http::{body::RequestPayload, headers, request_info::RequestInfo},
    objects::gateway::Gateway,
    swift::{
        error::{SwiftError, SwiftResult},
        login::{
            catalog::{self, json_response},
            endpoint::LoginEndpoint,
            identity::IdentityRequest,
            keystone_v2, keystone_v3,
        },
    },
};
use http::{Response, StatusCode, request::Parts};
use serde_json::json;
use transport::Body;

/// Handles a request to the identity service.
pub async fn handle(
    gateway: &Gateway,
    info: &RequestInfo,
    parts: &Parts,
    login: LoginEndpoint<'_>,
    body: Option<&mut RequestPayload>,
) -> SwiftResult {
    let base = info.base_url.as_str();
    let request = |path| IdentityRequest { gateway, base, parts, path, body };
    let outcome = match login {
        LoginEndpoint::V2(path) => keystone_v2::handle(request(path)).await,
        LoginEndpoint::V3(path) => keystone_v3::handle(request(path)).await,
        LoginEndpoint::Versions => catalog::versions(base),
        LoginEndpoint::TempAuth(_) => Err(SwiftError::not_found()),
    };
    outcome.or_else(|error| Ok(error_response(&error, base)))
}

/// An error response in Keystone's format.
fn error_response(failure: &SwiftError, base: &str) -> Response<Body> {
    let title = failure.status.canonical_reason().unwrap_or("Error");
    let error = json!({
        "code": failure.status.as_u16(), "title": title, "message": failure.text(),
    });
    let mut response = json_response(failure.status, &json!({ "error": error }));
    response.headers_mut().extend(failure.headers.iter().cloned());
    if failure.status == StatusCode::UNAUTHORIZED {
        let challenge = format!("Keystone uri=\"{base}\"");
        headers::set(response.headers_mut(), "www-authenticate", &challenge);
    }
    response
}
