//! `X-Versions-Enabled` and `?version-id`: versions as headers and parameters name them.

use crate::{
    http::{headers, query::is_true, time},
    objects::{
        authority::Authority,
        place::{Names, Place},
        properties,
        reader::Found,
    },
    swift::{call::Call, path::Account, refusal::Refusal},
};
use client::{Container, Version, VersionId, Versioning, Which};
use http::HeaderMap;

/// The header that enables versions. The gateway's property of this name records that a client of
/// Swift sent it; the container's versioning alone says whether versions are kept.
pub const ENABLED: &str = "x-versions-enabled";

/// The header with the id of a revision.
pub const ID: &str = "x-object-version-id";

/// The id of the null revision.
pub const NULL: &str = "null";

/// The setting that a PUT or POST of a container changes.
///
/// # Errors
/// 400 for what is neither true nor false.
pub fn change(headers: &HeaderMap) -> Result<Option<bool>, Refusal> {
    match headers::text(headers, ENABLED)?.map(str::trim) {
        None | Some("") => Ok(None),
        Some(text) if is_true(text) => Ok(Some(true)),
        Some(text)
            if ["false", "0", "no", "off", "f", "n"].contains(&text.to_lowercase().as_str()) =>
        {
            Ok(Some(false))
        }
        Some(_) => Err(Refusal::bad("X-Versions-Enabled must be true or false")),
    }
}

/// The versioning that a request gives a container which has `before`, if it changes that. A number of
/// versions to keep, and a ban on overwrites, stay where they agree with the request.
pub fn versioning(headers: &HeaderMap, before: Versioning) -> Result<Option<Versioning>, Refusal> {
    Ok(change(headers)?.and_then(|enabled| match enabled {
        true => (!before.keeps_versions()).then_some(Versioning::Unlimited),
        false => (before != Versioning::Disabled).then_some(Versioning::Paused),
    }))
}

/// Whether a client of Swift has ever enabled or disabled the versions of a container.
pub fn were_set(container: &Container) -> bool {
    properties::own(&container.properties, ENABLED).is_some()
}

/// Whether a container keeps versions; none if it never did, as far as is known.
pub fn enabled(container: &Container) -> Option<bool> {
    let versioning = container.versioning;
    (versioning.has_ids() || were_set(container)).then_some(versioning.keeps_versions())
}

/// The id of a version, as clients see it.
pub fn id(id: VersionId) -> String {
    match id {
        VersionId::Number(version) => time::swift(version.0),
        VersionId::Null => NULL.to_owned(),
    }
}

/// Which version of an object a request names. Versions are the owner's business.
///
/// # Errors
/// 400 for what is no version, or in a container without any; 403 for who is no owner.
pub async fn named(call: &Call, of: &Names, authority: &Authority) -> Result<Which, Refusal> {
    let Some(text) = call.query.get("version-id").filter(|text| !text.is_empty()) else {
        return Ok(Which::Current);
    };
    if call.method == http::Method::POST {
        return Err(Refusal::bad("POST to a specific version is not allowed"));
    }
    let mut container = call.gateway.existing_container(&of.account, &of.container).await?;
    if !authority.is_owner() {
        return Err(call.denied(&Account::named(&of.account)));
    }
    if text == NULL {
        return Ok(Which::Null);
    }
    if enabled(&container).is_none() {
        // Versions may have been enabled just now, and the store has told this id.
        let now = call.gateway.container_now(&of.account, &of.container).await?;
        container = now.ok_or_else(Refusal::not_found)?;
    }
    if enabled(&container).is_none() {
        return Err(Refusal::bad(
            "version-aware operations require that the container is versioned",
        ));
    }
    let micros =
        time::parse_swift(text).ok_or_else(|| Refusal::bad("Invalid version parameter"))?;
    Ok(Which::Number(Version(micros)))
}

/// The id that the reader of a place is told; none where versions were never enabled.
pub async fn told(
    call: &Call,
    asked: Place<'_>,
    found: &Found,
) -> Result<Option<VersionId>, Refusal> {
    let is_here =
        found.names.account == *asked.account && found.names.container == *asked.container;
    Ok(match asked.which {
        Which::Number(version) => Some(VersionId::Number(version)),
        Which::Null => Some(VersionId::Null),
        Which::Current if is_here && found.object.entry.id.is_some() => found.object.entry.id,
        // The target of a link into another container is no version here, as in Swift. Nor has the
        // store ids where disabling versions left the versioning as it was.
        Which::Current => {
            let container = call.gateway.container(asked.account, asked.container).await?;
            container.and_then(|container| enabled(&container)).map(|_| VersionId::Null)
        }
    })
}

/// Shows the version of an object that is read, and the URL of just that version.
pub async fn show(
    call: &Call,
    headers: &mut HeaderMap,
    asked: Place<'_>,
    found: &Found,
) -> Result<(), Refusal> {
    let Some(told) = told(call, asked, found).await? else { return Ok(()) };
    headers::set(headers, ID, &id(told));
    if told != VersionId::Null && asked.which == Which::Current && !found.linked {
        let url = format!("{}?version-id={}", call.target.url_path(), id(told));
        headers::set(headers, "content-location", &url);
    }
    Ok(())
}
