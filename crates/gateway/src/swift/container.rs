//! Containers: PUT, GET, HEAD, POST, DELETE.

use crate::{
    http::{headers, time},
    objects::{archive::MODES, authority::Authority, properties},
    swift::{
        access::{
            acl,
            authorize::{READ_ACL, WRITE_ACL},
        },
        answer::empty,
        call::Call,
        listing::{Form, Wanted, render},
        metadata::{self, Changes, Subject},
        quota,
        refusal::{Outcome, Refusal},
        rows::rows,
        versions::{self, ENABLED, change},
        versions_location,
    },
};
use client::{Container, ContainerName, PolicyName, Versioning};
use http::{HeaderMap, HeaderValue, Method, Response, StatusCode, header};
use std::sync::Arc;
use transport::full_body;

/// Settings of a container that only owners see and set, in the gateway's own metadata.
const OWNERS: [&str; 2] = [READ_ACL, WRITE_ACL];

/// Headers with which Swift would copy a container to another cluster.
const SYNC: [&str; 2] = ["x-container-sync-to", "x-container-sync-key"];

/// When its settings were changed last, in microseconds since 1970.
const CHANGED: &str = "changed";

/// Times a PUT looks again when the container came or went meanwhile.
const TRIES: u32 = 8;

/// Metadata that only owners see and set.
const SECRETS: [&str; 2] = ["temp-url-key", "temp-url-key-2"];

/// Answers a request to a container.
pub async fn answer(call: Call) -> Outcome {
    let authority = call.authorize().await?;
    match call.method {
        Method::HEAD => head(&call, &authority).await,
        Method::GET => list(&call, &authority).await,
        Method::PUT => put(&call, &authority).await,
        Method::POST => post(&call, &authority).await,
        Method::DELETE => delete(&call, &authority).await,
        _ => Err(Refusal::new(StatusCode::METHOD_NOT_ALLOWED).header(
            header::ALLOW,
            HeaderValue::from_static("HEAD, GET, PUT, POST, DELETE, OPTIONS"),
        )),
    }
}

async fn existing(call: &Call) -> Result<Arc<Container>, Refusal> {
    let found = call.gateway.container_now(call.account(), call.container()?).await?;
    found.ok_or_else(Refusal::not_found)
}

async fn head(call: &Call, authority: &Authority) -> Outcome {
    let found = existing(call).await?;
    let mut response = empty(StatusCode::NO_CONTENT);
    show(call, response.headers_mut(), &found, authority).await?;
    Form::of(&call.query, &call.headers)?.show(response.headers_mut());
    Ok(response)
}

/// Shows the headers of a container.
async fn show(
    call: &Call,
    headers: &mut HeaderMap,
    container: &Container,
    authority: &Authority,
) -> Result<(), Refusal> {
    headers::set(headers, "x-container-object-count", &container.live_objects.to_string());
    headers::set(headers, "x-container-bytes-used", &container.bytes.to_string());
    headers::set(headers, "x-timestamp", &time::swift(container.created));
    let changed = properties::own(&container.properties, CHANGED).and_then(|at| at.parse().ok());
    headers::set(headers, "last-modified", &time::http(changed.unwrap_or(container.created)));
    versions_location::show(headers, container);
    if let Some(enabled) = versions::enabled(container) {
        headers::set(headers, ENABLED, if enabled { "True" } else { "False" });
    }
    headers::set(headers, "accept-ranges", "bytes");
    let policy = match &container.policy {
        Some(policy) => policy.clone(),
        None => call.gateway.map().await?.default_policy.clone(),
    };
    headers::set(headers, "x-storage-policy", policy.as_str());
    metadata::show(headers, &container.properties, Subject::Container);
    if authority.is_owner() {
        for name in OWNERS {
            if let Some(text) = properties::own(&container.properties, name) {
                headers::set(headers, name, text);
            }
        }
    } else {
        for secret in SECRETS {
            headers.remove(format!("{}{secret}", Subject::Container.prefix()));
        }
    }
    Ok(())
}

async fn list(call: &Call, authority: &Authority) -> Outcome {
    let versions = call.query.has("versions");
    let form = match versions {
        true => Form::of_versions(&call.query, &call.headers)?,
        false => Form::of(&call.query, &call.headers)?,
    };
    let wanted = Wanted::of(&call.query)?;
    let found = existing(call).await?;
    if versions && !authority.is_owner() {
        return Err(call.denied(&call.target.account));
    }
    let rows = rows(call, authority, &wanted, versions).await?;
    let empty = rows.is_empty() && form == Form::Text;
    let text = render(form, "container", found.name.as_str(), rows);
    let mut response = Response::new(full_body(text));
    if empty {
        *response.status_mut() = StatusCode::NO_CONTENT;
    }
    show(call, response.headers_mut(), &found, authority).await?;
    form.show(response.headers_mut());
    Ok(response)
}

/// The changes that a PUT or POST makes.
fn changes(call: &Call, authority: &Authority) -> Result<Changes, Refusal> {
    if SYNC.into_iter().any(|name| call.header(name).is_some()) {
        let text = "This container would not be copied anywhere: there is no container sync here. \
                    Leave out X-Container-Sync-To and X-Container-Sync-Key.";
        return Err(Refusal::bad(text));
    }
    let mut changes = metadata::changes(&call.headers, Subject::Container)?;
    quota::check_container_change(&changes)?;
    if !authority.is_owner() {
        // A key for signatures lets its owner give anybody access, for good.
        changes.retain(|key, _| !SECRETS.contains(&key.as_str()));
    }
    if let Some(enabled) = change(&call.headers)? {
        let enabled = if enabled { "true" } else { "false" };
        changes.insert(properties::own_key(ENABLED), Some(enabled.to_owned()));
    }
    versions_location::change(&call.headers, &mut changes)?;
    // A caller who may only write does not decide about the rights of others.
    for name in OWNERS.into_iter().filter(|_| authority.is_owner()) {
        let removed = call.headers.contains_key(name.replacen("x-", "x-remove-", 1));
        let value = match headers::text(&call.headers, name)? {
            Some(text) => Some(acl::clean(name, text).map_err(Refusal::bad)?),
            None if removed => None,
            None => continue,
        };
        changes.insert(properties::own_key(name), value.filter(|text| !text.is_empty()));
    }
    Ok(changes)
}

/// Refuses a change that has a container keep versions in itself and in another: it is one or the
/// other, also while versions are disabled.
fn check_versions(found: Option<&Container>, changes: &Changes) -> Result<(), Refusal> {
    let has = |header: &str| {
        let key = properties::own_key(header);
        let kept = found.and_then(|found| properties::own(&found.properties, header));
        changes.get(&key).map_or(kept.is_some(), Option::is_some)
    };
    let changed = |header: &str| changes.contains_key(&properties::own_key(header));
    let archives = MODES.map(|(_, header)| header);
    let is_changed = changed(ENABLED) || archives.into_iter().any(changed);
    if is_changed && has(ENABLED) && archives.into_iter().any(has) {
        let text = "Cannot enable object versioning on a container that is already using the \
                    legacy versioned writes feature.";
        return Err(Refusal::bad(text));
    }
    Ok(())
}

async fn put(call: &Call, authority: &Authority) -> Outcome {
    let changes = changes(call, authority)?;
    check_versions(None, &changes)?;
    let policy = policy(call).await?;
    let container = call.container()?;
    let client = authority.client();
    let versioning = versions::versioning(&call.headers, Versioning::Suspended)?
        .unwrap_or(Versioning::Suspended);
    for _ in 0..TRIES {
        let mut create = client.create_container(call.account(), container).versioning(versioning);
        if let Some(policy) = &policy {
            create = create.policy(policy.clone());
        }
        for (key, value) in &changes {
            if let Some(value) = value {
                create = create.property(key, value);
            }
        }
        let created = create.await;
        call.gateway.forget_container(call.account(), container);
        call.gateway.forget_account(call.account());
        if created? {
            return Ok(empty(StatusCode::CREATED));
        }
        match update_existing(call, authority, policy.as_ref(), changes.clone()).await {
            // It was removed meanwhile.
            Err(refusal) if refusal.status == StatusCode::NOT_FOUND => {}
            outcome => return outcome,
        }
    }
    Err(Refusal::new(StatusCode::CONFLICT))
}

/// The PUT of a container that is there already.
async fn update_existing(
    call: &Call,
    authority: &Authority,
    policy: Option<&PolicyName>,
    changes: Changes,
) -> Outcome {
    let found = existing(call).await?;
    if let Some(policy) = policy
        && !is_of_policy(call, &found, policy).await?
    {
        return Err(Refusal::new(StatusCode::CONFLICT));
    }
    update(call, authority, &found, changes).await?;
    Ok(empty(StatusCode::ACCEPTED))
}

/// The policy a request names.
async fn policy(call: &Call) -> Result<Option<PolicyName>, Refusal> {
    let Some(name) = call.header("x-storage-policy") else { return Ok(None) };
    let unknown = || Refusal::bad(format!("Invalid X-Storage-Policy '{name}'"));
    let map = call.gateway.map().await?;
    let found = map.policies.iter().find(|p| p.name.as_str().eq_ignore_ascii_case(name));
    Ok(Some(found.ok_or_else(unknown)?.name.clone()))
}

async fn is_of_policy(
    call: &Call,
    found: &Container,
    policy: &PolicyName,
) -> Result<bool, Refusal> {
    match &found.policy {
        Some(own) => Ok(own == policy),
        None => Ok(call.gateway.map().await?.default_policy == *policy),
    }
}

async fn post(call: &Call, authority: &Authority) -> Outcome {
    let changes = changes(call, authority)?;
    let found = existing(call).await?;
    update(call, authority, &found, changes).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

async fn update(
    call: &Call,
    authority: &Authority,
    found: &Container,
    changes: Changes,
) -> Result<(), Refusal> {
    check_versions(Some(found), &changes)?;
    let mut after: Changes = metadata::of_user(&found.properties)
        .map(|(key, value)| (key.to_owned(), Some(value.to_owned())))
        .collect();
    after.extend(
        changes
            .iter()
            .filter(|(k, _)| !k.starts_with(properties::OWN))
            .map(|(k, v)| (k.clone(), v.clone())),
    );
    metadata::check(after.iter().filter_map(|(k, v)| Some((k.as_str(), v.as_deref()?))))?;
    // A request counts as a change of the container; changes of its objects do not.
    let mut changes = changes;
    changes.insert(properties::own_key(CHANGED), Some(call.gateway.seams.now_micros().to_string()));
    let mut update = authority.client().update_container(call.account(), &found.name);
    if let Some(versioning) = versions::versioning(&call.headers, found.versioning)? {
        update = update.versioning(versioning);
    }
    for (key, value) in changes {
        update = match value {
            Some(value) => update.set(key, value),
            None => update.remove(key),
        };
    }
    let done = update.await;
    call.gateway.forget_container(call.account(), &found.name);
    Ok(done?)
}

async fn delete(call: &Call, authority: &Authority) -> Outcome {
    remove(call, authority, call.container()?).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

/// Deletes a container that nothing is in.
///
/// # Errors
/// 404 if there is none, 409 if something is in it, if only delete markers.
pub async fn remove(
    call: &Call,
    authority: &Authority,
    container: &ContainerName,
) -> Result<(), Refusal> {
    let done = authority.client().delete_container(call.account(), container).await;
    call.gateway.forget_container(call.account(), container);
    call.gateway.forget_account(call.account());
    if let Err(error @ client::Error::Conflict(_)) = &done
        && !error.is_frozen()
        && let Ok(Some(found)) = call.gateway.container(call.account(), container).await
        && versions::enabled(&found).is_some()
    {
        let text = "Delete all versions before deleting container.";
        return Err(Refusal::says(StatusCode::CONFLICT, text));
    }
    Ok(done?)
}
