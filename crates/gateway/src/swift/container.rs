//! Containers: PUT, GET, HEAD, POST, DELETE.

mod rights;

use crate::{
    http::{headers, time},
    objects::{archive::MODES, attributes::properties, cluster_access::ClusterAccess},
    swift::{
        access::{acl, action::SwiftAction},
        authorize::{READ_ACL, WRITE_ACL},
        call::SwiftCall,
        error::{SwiftError, SwiftResult},
        listing::{ListingFormat, RenderedRows, SwiftListParams, rows::rows},
        metadata::{self, ResourceKind, SwiftMetadataChanges},
        quota,
        response::empty,
        versions::{self, ENABLED_HEADER, parse_enabled},
        versions_location,
    },
};
use client::{Container, ContainerName, PolicyName, Versioning};
use http::{HeaderMap, HeaderValue, Method, Response, StatusCode, header};
use model::{Action, TEMP_URL_KEYS};
use s3::access::swift::action_to_read;
use s3::{
    archive,
    settings::{creation::PUBLIC_SWIFT_ACL, mirror::NEW_REPLICA},
};
use std::sync::Arc;
use transport::full_body;

/// The internal properties that only owners can read and set.
const OWNER_ONLY: [&str; 2] = [READ_ACL, WRITE_ACL];

/// The headers of Swift's container sync, which is not supported.
const SYNC_HEADERS: [&str; 2] = ["x-container-sync-to", "x-container-sync-key"];

/// The internal property with the time of the last settings change, in microseconds since 1970.
const CHANGED_AT_PROPERTY: &str = "changed";

/// The maximum attempts of a PUT that races with the container's creation or deletion.
const MAX_ATTEMPTS: u32 = 8;

/// Handles a request to a container.
pub async fn handle(call: SwiftCall) -> SwiftResult {
    match call.method {
        Method::HEAD => head(&call, &call.authorize(call.action()).await?).await,
        Method::GET => list(&call).await,
        Method::PUT => put(&call).await,
        Method::POST => post(&call).await,
        Method::DELETE => delete(&call, &call.authorize(call.action()).await?).await,
        _ => Err(SwiftError::new(StatusCode::METHOD_NOT_ALLOWED).header(
            header::ALLOW,
            HeaderValue::from_static("HEAD, GET, PUT, POST, DELETE, OPTIONS"),
        )),
    }
}

async fn fetch_container(call: &SwiftCall) -> Result<Arc<Container>, SwiftError> {
    let record = call.gateway.container_uncached(call.account(), call.container()?).await?;
    record.ok_or_else(SwiftError::not_found)
}

async fn head(call: &SwiftCall, access: &ClusterAccess) -> SwiftResult {
    let record = fetch_container(call).await?;
    let mut response = empty(StatusCode::NO_CONTENT);
    write_headers(call, response.headers_mut(), &record, access).await?;
    ListingFormat::negotiate(&call.query, &call.headers)?.write_headers(response.headers_mut());
    Ok(response)
}

/// Sets a container's response headers.
async fn write_headers(
    call: &SwiftCall,
    headers: &mut HeaderMap,
    container: &Container,
    access: &ClusterAccess,
) -> Result<(), SwiftError> {
    headers::set(headers, "x-container-object-count", &container.live_objects.to_string());
    headers::set(headers, "x-container-bytes-used", &container.bytes.to_string());
    headers::set(headers, "x-timestamp", &time::format_swift(container.created));
    let changed = properties::internal(&container.properties, CHANGED_AT_PROPERTY)
        .and_then(|at| at.parse().ok());
    headers::set(
        headers,
        "last-modified",
        &time::format_http(changed.unwrap_or(container.created)),
    );
    let actions = container.properties.keys().filter_map(|key| action_to_read(key));
    let denied =
        Box::pin(call.denied_among(actions.chain([Action::GetBucketVersioning]).collect())).await?;
    if !denied.contains(&Action::GetBucketVersioning) {
        versions_location::write_headers(headers, container);
        if let Some(enabled) = versions::enabled(container) {
            headers::set(headers, ENABLED_HEADER, if enabled { "True" } else { "False" });
        }
    }
    headers::set(headers, "accept-ranges", "bytes");
    let classes = call.gateway.storage_classes().await?;
    headers::set(headers, "x-storage-policy", classes.standard(container.policy.as_ref()).as_str());
    let mut visible = match access.sees_quotas() {
        true => quota::shown_properties(container),
        false => container.properties.clone(),
    };
    visible.retain(|key, _| action_to_read(key).is_none_or(|action| !denied.contains(&action)));
    metadata::write_headers(headers, &visible, ResourceKind::Container);
    if call.sees_secrets(access).await? {
        for name in OWNER_ONLY {
            if let Some(text) = properties::internal(&container.properties, name) {
                headers::set(headers, name, text);
            }
        }
    } else {
        for secret in TEMP_URL_KEYS {
            headers.remove(format!("{}{secret}", ResourceKind::Container.prefix()));
        }
    }
    Ok(())
}

async fn list(call: &SwiftCall) -> SwiftResult {
    let versions = call.query.has("versions");
    let params = SwiftListParams::parse(&call.query);
    let prefix = params.as_ref().map_or("", |params| params.prefix.as_str());
    let mut action = SwiftAction::listing(call.account(), call.container()?, prefix);
    if versions {
        let name = Action::ListBucketVersions;
        action =
            SwiftAction { needs_owner: s3::access::swift::needs_owner(name), ..action.named(name) };
    }
    let access = &call.authorize(action).await?;
    let format = match versions {
        true => ListingFormat::negotiate_for_versions(&call.query, &call.headers)?,
        false => ListingFormat::negotiate(&call.query, &call.headers)?,
    };
    let params = params?;
    let record = fetch_container(call).await?;
    let push = |rows: &mut RenderedRows, row| rows.push(format, "container", row);
    let rows = rows(call, access, &params, versions, &push).await?;
    let is_empty_text = rows.count == 0 && format == ListingFormat::Text;
    let text = rows.finish(format, "container", record.name.as_str());
    let mut response = Response::new(full_body(text));
    if is_empty_text {
        *response.status_mut() = StatusCode::NO_CONTENT;
    }
    write_headers(call, response.headers_mut(), &record, access).await?;
    format.write_headers(response.headers_mut());
    Ok(response)
}

/// Authorizes a PUT or POST, and returns its changes. A denial takes precedence over an invalid header.
async fn authorized_changes(
    call: &SwiftCall,
) -> SwiftResult<(ClusterAccess, SwiftMetadataChanges)> {
    let (changes, none) =
        (changes(call, call.is_owner(Some(call.container()?)).await?), SwiftMetadataChanges::new());
    let access = rights::authorize(call, changes.as_ref().unwrap_or(&none)).await?;
    let mut changes = changes?;
    let locations = archive::LOCATION_KEYS.map(|key| changes.get(key).map(Option::is_some));
    if locations.contains(&Some(true)) {
        let setter = call.gateway.sender().user().map(ToString::to_string);
        changes.insert(archive::SETTER_KEY.to_owned(), setter);
    } else if locations == [Some(false); 2] {
        changes.insert(archive::SETTER_KEY.to_owned(), None);
    }
    Ok((access, changes))
}

/// The changes that a PUT or POST makes.
fn changes(call: &SwiftCall, is_owner: bool) -> Result<SwiftMetadataChanges, SwiftError> {
    if SYNC_HEADERS.into_iter().any(|name| call.header(name).is_some()) {
        let text = "Container sync is not supported. Remove X-Container-Sync-To and \
         X-Container-Sync-Key from the request.";
        return Err(SwiftError::bad_request(text));
    }
    let mut changes = metadata::changes(&call.headers, ResourceKind::Container)?;
    quota::check_container_change(&changes)?;
    if !is_owner {
        // A temporary URL key would let its holder grant anybody permanent access.
        changes.retain(|key, _| !TEMP_URL_KEYS.contains(&key.as_str()));
    }
    if let Some(enabled) = parse_enabled(&call.headers)? {
        let enabled = if enabled { "true" } else { "false" };
        changes.insert(properties::internal_key(ENABLED_HEADER), Some(enabled.to_owned()));
    }
    versions_location::change(&call.headers, &mut changes)?;
    // Only owners may change ACLs.
    for name in OWNER_ONLY.into_iter().filter(|_| is_owner) {
        let removed = call.headers.contains_key(name.replacen("x-", "x-remove-", 1));
        let value = match headers::text(&call.headers, name)? {
            Some(text) => Some(acl::normalize(name, text).map_err(SwiftError::bad_request)?),
            None if removed => None,
            None => continue,
        };
        changes.insert(properties::internal_key(name), value.filter(|text| !text.is_empty()));
    }
    Ok(changes)
}

/// Rejects combining native versioning, even if disabled, with an archive container.
fn check_versions(
    record: Option<&Container>,
    changes: &SwiftMetadataChanges,
) -> Result<(), SwiftError> {
    let has = |header: &str| {
        let key = properties::internal_key(header);
        let stored = record.and_then(|record| properties::internal(&record.properties, header));
        changes.get(&key).map_or(stored.is_some(), Option::is_some)
    };
    let changed = |header: &str| changes.contains_key(&properties::internal_key(header));
    let archives = MODES.map(|(_, header)| header);
    let is_changed = changed(ENABLED_HEADER) || archives.into_iter().any(changed);
    if is_changed && has(ENABLED_HEADER) && archives.into_iter().any(has) {
        let text = "Cannot enable object versioning on a container that is already using the \
                    legacy versioned writes feature.";
        return Err(SwiftError::bad_request(text));
    }
    Ok(())
}

async fn put(call: &SwiftCall) -> SwiftResult {
    let (access, changes) = authorized_changes(call).await?;
    check_versions(None, &changes)?;
    // The metadata nodes would take the gateway's request for that of a mirror.
    if changes.contains_key(NEW_REPLICA) {
        return Err(SwiftError::bad_request(format!(
            "The metadata name {NEW_REPLICA} is reserved."
        )));
    }
    check_new_acls(call, &changes).await?;
    let policy = policy(call).await?;
    if let Some(policy) = &policy {
        call.gateway.note_change(&format!("storage policy {policy}"));
        call.require(call.action().named(Action::CairnSetStoragePolicy)).await?;
    }
    let container = call.container()?;
    let client = access.client();
    let versioning = versions::versioning(&call.headers, Versioning::Suspended)?
        .unwrap_or(Versioning::Suspended);
    for _ in 0..MAX_ATTEMPTS {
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
        call.gateway.invalidate_container(call.account(), container);
        call.gateway.invalidate_account(call.account());
        if created? {
            call.gateway.configure_new_container(call.account(), container).await?;
            return Ok(empty(StatusCode::CREATED));
        }
        match update_existing(call, &access, policy.as_ref(), changes.clone()).await {
            // The container was deleted concurrently.
            Err(error) if error.status == StatusCode::NOT_FOUND => {}
            outcome => return outcome,
        }
    }
    Err(SwiftError::new(StatusCode::CONFLICT))
}

/// Rejects a public ACL for a new container that would block public access.
async fn check_new_acls(
    call: &SwiftCall,
    changes: &SwiftMetadataChanges,
) -> Result<(), SwiftError> {
    let gateway = &call.gateway;
    if rights::publishes(changes)
        && gateway.has_private_buckets().await?
        && gateway.container_uncached(call.account(), call.container()?).await?.is_none()
    {
        return Err(call.refuse_publishing(PUBLIC_SWIFT_ACL));
    }
    Ok(())
}

/// Handles a PUT of an existing container.
async fn update_existing(
    call: &SwiftCall,
    access: &ClusterAccess,
    policy: Option<&PolicyName>,
    changes: SwiftMetadataChanges,
) -> SwiftResult {
    let record = fetch_container(call).await?;
    if let Some(policy) = policy
        && !has_policy(call, &record, policy).await?
    {
        return Err(SwiftError::new(StatusCode::CONFLICT));
    }
    rights::authorize_update(call, &changes).await?;
    update(call, access, &record, changes).await?;
    Ok(empty(StatusCode::ACCEPTED))
}

/// The policy in `X-Storage-Policy`, if any.
async fn policy(call: &SwiftCall) -> Result<Option<PolicyName>, SwiftError> {
    let Some(name) = call.header("x-storage-policy") else { return Ok(None) };
    let unknown = || SwiftError::bad_request(format!("Invalid X-Storage-Policy '{name}'"));
    let map = call.gateway.map().await?;
    let record = map.policies.iter().find(|p| p.name.as_str().eq_ignore_ascii_case(name));
    Ok(Some(record.ok_or_else(unknown)?.name.clone()))
}

async fn has_policy(
    call: &SwiftCall,
    record: &Container,
    policy: &PolicyName,
) -> Result<bool, SwiftError> {
    let classes = call.gateway.storage_classes().await?;
    Ok(classes.standard(record.policy.as_ref()) == classes.goals.resolve(policy))
}

async fn post(call: &SwiftCall) -> SwiftResult {
    let (access, changes) = authorized_changes(call).await?;
    let record = fetch_container(call).await?;
    update(call, &access, &record, changes).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

async fn update(
    call: &SwiftCall,
    access: &ClusterAccess,
    record: &Container,
    changes: SwiftMetadataChanges,
) -> Result<(), SwiftError> {
    check_versions(Some(record), &changes)?;
    let mut changes = changes;
    if !access.is_owner() {
        quota::keep_container_quotas(&quota::shown_properties(record), &mut changes)?;
    }
    let mut after: SwiftMetadataChanges = metadata::user_metadata(&record.properties)
        .map(|(key, value)| (key.to_owned(), Some(value.to_owned())))
        .collect();
    after.extend(
        changes
            .iter()
            .filter(|(k, _)| !k.starts_with(properties::INTERNAL_PREFIX))
            .map(|(k, v)| (k.clone(), v.clone())),
    );
    metadata::check_limits(after.iter().filter_map(|(k, v)| Some((k.as_str(), v.as_deref()?))))?;
    // A PUT or POST updates the container's `Last-Modified`; changes of its objects do not.
    changes.insert(
        properties::internal_key(CHANGED_AT_PROPERTY),
        Some(call.gateway.env.now_micros().to_string()),
    );
    let mut update = access.client().update_container(call.account(), &record.name);
    if let Some(versioning) = versions::versioning(&call.headers, record.versioning)? {
        update = update.versioning(versioning);
    }
    if let Some(bytes) = quota::change_record(call, record, &changes)? {
        update = update.quota(bytes);
    }
    for (key, value) in changes {
        update = match value {
            Some(value) => update.set(key, value),
            None => update.remove(key),
        };
    }
    let result = update.await;
    call.gateway.invalidate_container(call.account(), &record.name);
    Ok(result?)
}

async fn delete(call: &SwiftCall, access: &ClusterAccess) -> SwiftResult {
    remove(call, access, call.container()?).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

/// Deletes an empty container.
///
/// # Errors
/// 404 if it does not exist, 409 if it holds anything, even delete markers.
pub async fn remove(
    call: &SwiftCall,
    access: &ClusterAccess,
    container: &ContainerName,
) -> Result<(), SwiftError> {
    let result = access.client().delete_container(call.account(), container).await;
    call.gateway.invalidate_container(call.account(), container);
    call.gateway.invalidate_account(call.account());
    if let Err(error @ client::Error::Conflict(_)) = &result
        && !error.is_frozen()
        && error.replica_refusal().is_none()
        && let Ok(Some(record)) = call.gateway.container(call.account(), container).await
        && versions::enabled(&record).is_some()
    {
        let text = "Delete all versions before deleting container.";
        return Err(SwiftError::with_message(StatusCode::CONFLICT, text));
    }
    Ok(result?)
}
