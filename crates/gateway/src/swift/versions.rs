//! Swift's native versioning: `X-Versions-Enabled` and `?version-id`.

use crate::{
    http::{headers, query::is_true, time},
    objects::{
        address::{FullObjectName, VersionAddress},
        attributes::properties,
        reader::ResolvedObject,
    },
    swift::{call::SwiftCall, error::SwiftError},
};
use client::{Container, Version, Versioning, Which, types::VersionId};
use http::HeaderMap;

/// The header that enables versioning. The internal property of this name records that a Swift client sent it; only the
/// container's versioning mode determines whether versions are kept.
pub const ENABLED_HEADER: &str = "x-versions-enabled";

/// The header with a version's id.
pub const VERSION_ID_HEADER: &str = "x-object-version-id";

/// The id of the null version.
pub const NULL: &str = "null";

/// Parses `X-Versions-Enabled`.
///
/// # Errors
/// 400 if the value is neither true nor false.
pub fn parse_enabled(headers: &HeaderMap) -> Result<Option<bool>, SwiftError> {
    match headers::text(headers, ENABLED_HEADER)?.map(str::trim) {
        None | Some("") => Ok(None),
        Some(text) if is_true(text) => Ok(Some(true)),
        Some(text)
            if ["false", "0", "no", "off", "f", "n"].contains(&text.to_lowercase().as_str()) =>
        {
            Ok(Some(false))
        }
        Some(_) => Err(SwiftError::bad_request("X-Versions-Enabled must be true or false")),
    }
}

/// The new versioning mode of a container whose mode is `current_mode`, if the request changes it. A limit on the
/// number of versions, or a ban on overwrites, is kept if it agrees with the request.
pub fn versioning(
    headers: &HeaderMap,
    current_mode: Versioning,
) -> Result<Option<Versioning>, SwiftError> {
    Ok(parse_enabled(headers)?.and_then(|enabled| match enabled {
        true => (!current_mode.keeps_versions()).then_some(Versioning::Unlimited),
        false => (current_mode != Versioning::Disabled).then_some(Versioning::Paused),
    }))
}

/// Whether a Swift client has ever enabled or disabled the container's versioning.
pub fn was_configured(container: &Container) -> bool {
    properties::internal(&container.properties, ENABLED_HEADER).is_some()
}

/// Whether a container keeps versions; `None` if versioning is not known to have ever been enabled.
pub fn enabled(container: &Container) -> Option<bool> {
    let versioning = container.versioning;
    (versioning.has_ids() || was_configured(container)).then_some(versioning.keeps_versions())
}

/// The id of a version, as clients see it.
pub fn format_id(id: VersionId) -> String {
    match id {
        VersionId::Number(version) => time::format_swift(version.0),
        VersionId::Null => NULL.to_owned(),
    }
}

/// The version that a request must be authorized for. [`requested_version`] rejects an invalid id afterwards.
pub fn version_to_authorize(call: &SwiftCall) -> Which {
    match call.query.non_empty("version-id").filter(|_| call.method != http::Method::POST) {
        Some(id) => {
            time::parse_swift(id).map_or(Which::Null, |micros| Which::Number(Version(micros)))
        }
        None => Which::Current,
    }
}

/// The version that an authorized request addresses.
///
/// # Errors
/// 400 for an invalid id or an unversioned container.
pub async fn requested_version(
    call: &SwiftCall,
    full_name: &FullObjectName,
) -> Result<Which, SwiftError> {
    let Some(text) = call.query.get("version-id").filter(|text| !text.is_empty()) else {
        return Ok(Which::Current);
    };
    if call.method == http::Method::POST {
        return Err(SwiftError::bad_request("POST to a specific version is not allowed"));
    }
    let mut container =
        call.gateway.existing_container(&full_name.account, &full_name.container).await?;
    if text == NULL {
        return Ok(Which::Null);
    }
    if enabled(&container).is_none() {
        // Versioning may have been enabled since the container was cached.
        let fresh_container =
            call.gateway.container_uncached(&full_name.account, &full_name.container).await?;
        container = fresh_container.ok_or_else(SwiftError::not_found)?;
    }
    if enabled(&container).is_none() {
        return Err(SwiftError::bad_request(
            "version-aware operations require that the container is versioned",
        ));
    }
    let micros = time::parse_swift(text)
        .ok_or_else(|| SwiftError::bad_request("Invalid version parameter"))?;
    Ok(Which::Number(Version(micros)))
}

/// The version id to report to a reader; `None` if versioning was never enabled.
pub async fn reported_version(
    call: &SwiftCall,
    requested: VersionAddress<'_>,
    resolved: &ResolvedObject,
) -> Result<Option<VersionId>, SwiftError> {
    let is_same_container = resolved.full_name.account == *requested.account
        && resolved.full_name.container == *requested.container;
    Ok(match requested.which {
        Which::Number(version) => Some(VersionId::Number(version)),
        Which::Null => Some(VersionId::Null),
        Which::Current if is_same_container && resolved.object.entry.id.is_some() => {
            resolved.object.entry.id
        }
        // As in Swift, a symlink's target in another container is not a version here. An entry also has no ID if a
        // request to disable versioning left the container's versioning mode unchanged.
        Which::Current => {
            let container = call.gateway.container(requested.account, requested.container).await?;
            container.and_then(|container| enabled(&container)).map(|_| VersionId::Null)
        }
    })
}

/// Sets the headers with the version ID of an object that is read, and with the URL of that version.
pub async fn write_headers(
    call: &SwiftCall,
    headers: &mut HeaderMap,
    requested: VersionAddress<'_>,
    resolved: &ResolvedObject,
) -> Result<(), SwiftError> {
    let Some(version) = reported_version(call, requested, resolved).await? else { return Ok(()) };
    headers::set(headers, VERSION_ID_HEADER, &format_id(version));
    if version != VersionId::Null && requested.which == Which::Current && !resolved.via_symlink {
        let url = format!("{}?version-id={}", call.target.url_path(), format_id(version));
        headers::set(headers, "content-location", &url);
    }
    Ok(())
}
