//! Server-side copies: by a hard link where possible, otherwise by streaming through this gateway.

use crate::{
    http::{
        condition, headers,
        path::{escape, unescape},
        query::is_true,
        range::{self, ResolvedRanges},
        time,
    },
    objects::{
        address::{FullObjectName, VersionAddress},
        attributes::entry,
        cluster_access::ClusterAccess,
        large::{dlo::DloManifest, slo::SloSummary, symlink::SwiftSymlink},
        reader::{ResolveOptions, ResolvedObject},
        write::{self, VersionDraft, data_stream, link},
    },
    swift::{
        access::action::SwiftAction,
        audit_lines,
        bulk::report::{self, BulkReport},
        call::SwiftCall,
        error::{SwiftError, SwiftResult},
        expiry,
        large::{retention, slo, symlink},
        metadata,
        object_headers::of_object,
        path::{SwiftAccount, SwiftTarget, container_and_object},
        rate_limit, upload, versions,
    },
};
use bytes::Bytes;
use client::{Container, Description, Source, types::Notes};
use http::{Method, StatusCode};
use http_body_util::BodyExt;
use model::Action;
use s3::{describe, operation::Operation};

/// `PUT` with `X-Copy-From`: the target is the copy.
pub async fn put_with_copy_from(call: SwiftCall) -> SwiftResult {
    if call.header("content-length").is_some_and(|length| length != "0") {
        return Err(SwiftError::bad_request("Copy requests require a zero byte body"));
    }
    let text = headers::text(&call.headers, "x-copy-from")?.unwrap_or_default();
    let message = "X-Copy-From header must be of the form <container name>/<object name>";
    let account = account_in_header(&call, "x-copy-from-account")?;
    let source = parse_path(text, message, &account)?;
    copy(call, source).await
}

/// `COPY` with `Destination`: the target is the source.
pub async fn copy_to_destination(mut call: SwiftCall) -> SwiftResult {
    let message = "Destination header must be of the form <container name>/<object name>";
    let no_destination =
        || SwiftError::with_message(StatusCode::PRECONDITION_FAILED, "Destination header required");
    let text = headers::text(&call.headers, "destination")?.ok_or_else(no_destination)?.to_owned();
    let account = account_in_header(&call, "destination-account")?;
    let destination = parse_path(&text, message, &account)?;
    let source = call.address()?.full_name();
    // From here on, the request is a PUT of the destination.
    call.target = SwiftTarget::of(&destination);
    call.method = Method::PUT;
    rate_limit::throttle(&call).await?;
    copy(call, source).await
}

fn parse_path(
    text: &str,
    message: &'static str,
    account: &SwiftAccount,
) -> Result<FullObjectName, SwiftError> {
    let (container, object) = container_and_object(text, message)?;
    Ok(FullObjectName { account: account.name.clone(), container, object })
}

/// The account in `header`, or else the target's account.
fn account_in_header(call: &SwiftCall, header: &str) -> Result<SwiftAccount, SwiftError> {
    let Some(text) = headers::text(&call.headers, header)? else {
        return Ok(call.target.account.clone());
    };
    let name = unescape(text)?;
    if name.is_empty() || name.contains('/') {
        let text = "Account name cannot contain slashes";
        return Err(SwiftError::with_message(StatusCode::PRECONDITION_FAILED, text));
    }
    SwiftAccount::parse(&name).ok_or_else(|| call.denied(&call.target.account))
}

/// Copies an object to the call's target. With `heartbeat=on`, the response starts immediately and ends with a
/// report.
async fn copy(call: SwiftCall, from: FullObjectName) -> SwiftResult {
    if !call.query.is_true("heartbeat") {
        return run_copy(&call, from).await;
    }
    let format = report::accepted_format(&call.headers)?;
    let work = async move {
        let mut report = BulkReport::default();
        let result = run_copy(&call, from).await;
        audit_lines::close(&call.gateway, &result);
        call.gateway.audit_written().await;
        match result {
            Ok(stored) if stored.status().is_success() => report.record_stored(stored.headers()),
            Ok(failed) => {
                let status = failed.status();
                let body = failed.into_body().collect().await.map(|body| body.to_bytes());
                report.set_status(status, String::from_utf8_lossy(&body.unwrap_or_default()));
            }
            Err(error) => report.record_failure(&error),
        }
        report.render(format, "copy")
    };
    Ok(report::keep_alive_response(StatusCode::ACCEPTED, format, true, work).await)
}

async fn run_copy(call: &SwiftCall, from: FullObjectName) -> SwiftResult {
    let account = SwiftAccount::from_stored_name(&from.account);
    let source = VersionAddress { which: versions::version_to_authorize(call), ..from.address() };
    call.gateway.note_change(&describe::copy_of(
        source.account,
        source.container,
        source.object,
        source.which,
    ));
    let source_access = call.authorize(SwiftAction::on_object(&Method::GET, source)).await?;
    versions::requested_version(call, &from).await?;
    let options = ResolveOptions {
        follow_manifests: !call.wants_manifest(),
        follow_links: !call.wants_link(),
        ..ResolveOptions::default()
    };
    let resolved = source_access.reader.resolve(source, options).await?;
    let object = &resolved.object;
    let put = SwiftAction { tags: Some(&object.description.tags), ..call.action() };
    let access = call.authorize(put).await?;
    if !object.description.tags.is_empty() {
        let tagged = if resolved.via_symlink { resolved.full_name.address() } else { source };
        let get_tags = Operation::GetObjectTagging.action(tagged.which != client::Which::Current);
        call.require(SwiftAction::on_object(&Method::GET, tagged).named(get_tags)).await?;
        call.require(put.named(Action::PutObjectTagging)).await?;
    }
    let version = versions::reported_version(call, source, &resolved).await?;
    // A copy's conditions apply to its source.
    let (etag, modified) = (resolved.data.etag.as_deref(), resolved.data.modified);
    let seconds = modified.div_ceil(1_000_000);
    let (etag, now) = (etag.unwrap_or_default(), call.now());
    if let Some(status) = condition::failed_precondition(&call.headers, etag, seconds, now) {
        return Err(SwiftError::new(status));
    }
    if resolved.data.is_open_ended {
        let text =
            "The source has too many segments for its size to be known, so it cannot be copied.";
        return Err(SwiftError::with_message(StatusCode::PAYLOAD_TOO_LARGE, text));
    }
    let destination = call.container_for_write().await?;
    let description = metadata_of_copy(call, &resolved)?;
    retention::check_dynamic(call, &description).await?;
    let delete_at = match expiry::from_headers(&call.headers, call.now())? {
        Some(at) => Some(at),
        None if call.header("x-fresh-metadata").is_some_and(is_true) => None,
        None => entry::readable_until(&object.entry),
    };
    if delete_at.is_some() {
        call.require_expiry(put).await?;
    }
    let mut response = match resolved.is_plain() && SloSummary::of(object).is_some() {
        true => slo::copy(call, &access, &resolved.data, description, delete_at).await?,
        false => store(call, &access, &destination, &resolved, description, delete_at).await?,
    };
    let headers = response.headers_mut();
    let path = format!("{}/{}", escape(from.container.as_str()), escape(from.object.as_str()));
    headers::set(headers, "x-copied-from", &path);
    headers::set(headers, "x-copied-from-account", &escape(&account.to_string()));
    headers::set(headers, "x-copied-from-last-modified", &time::format_http(object.entry.modified));
    if let Some(version) = version {
        headers::set(headers, "x-copied-from-version-id", &versions::format_id(version));
    }
    let is_fresh_metadata = call.header("x-fresh-metadata").is_some_and(is_true);
    let source_headers = of_object(object).into_iter().filter(|_| !is_fresh_metadata);
    let source_headers = source_headers.filter_map(|(name, value)| Some((name?, value)));
    let request_headers = call.headers.iter().map(|(name, value)| (name.clone(), value.clone()));
    for (name, value) in source_headers.chain(request_headers) {
        if name.as_str().starts_with("x-object-meta-") {
            headers.insert(name, value);
        }
    }
    if let Some(at) = delete_at {
        headers::set(headers, "x-delete-at", &at.to_string());
    }
    Ok(response)
}

/// The copy's metadata: the source's, merged with or replaced by the request's. The copy is a manifest only if the
/// manifest itself is copied.
fn metadata_of_copy(call: &SwiftCall, source: &ResolvedObject) -> Result<Description, SwiftError> {
    // The checksum covers the whole source, so only a hard link inherits it.
    let mut copy = Description { checksum: None, ..source.object.description.clone() };
    if call.header("x-fresh-metadata").is_some_and(is_true) {
        metadata::clear(&mut copy);
    }
    if !source.is_plain() {
        SloSummary::remove_from(&mut copy.properties);
        DloManifest::remove_from(&mut copy.properties);
    }
    if !source.is_plain() || source.object.entry.parts.is_some() {
        copy.notes = Notes::default();
    }
    if SwiftSymlink::of(&copy.properties).is_some()
        && let Some(account) = symlink::account(&call.headers)?
    {
        symlink::set_account(&mut copy.properties, &account);
    }
    let copy = metadata::apply_headers(&call.headers, copy)?;
    metadata::check_limits(metadata::user_metadata(&copy.properties))?;
    Ok(copy)
}

/// Stores the copy, as a hard link if possible.
async fn store(
    call: &SwiftCall,
    access: &ClusterAccess,
    destination: &Container,
    resolved: &ResolvedObject,
    description: Description,
    delete_at: Option<u64>,
) -> SwiftResult {
    let (entry, size) = (&resolved.object.entry, resolved.data.size);
    let byte_range = match range::resolve(call.header("range"), size) {
        ResolvedRanges::Unsatisfiable => {
            return Err(SwiftError::new(StatusCode::RANGE_NOT_SATISFIABLE));
        }
        ResolvedRanges::Ranges(parts) if parts.len() == 1 => parts.into_iter().next(),
        _ => None,
    };
    // A different policy requires the data to be rewritten.
    let classes = call.gateway.storage_classes().await?;
    let goals = &classes.goals;
    let same_policy = goals.allows(&classes.map, &entry.policy)
        && (destination.policy.as_ref())
            .is_none_or(|policy| goals.resolve(policy) == goals.resolve(&entry.policy));
    let sealed = resolved.object.encryption.as_ref();
    let key = Box::pin(call.gateway.key_for_copy(sealed, destination, call.target.object.as_ref()))
        .await?;
    let draft = VersionDraft { description, delete_at, key, ..VersionDraft::default() };
    if byte_range.is_none() && same_policy {
        let link =
            link::object(access, destination, call.address()?, resolved, draft.clone(), None);
        if let Some(linked) = link.await? {
            let md5 = linked.md5.map(hex::encode);
            return Ok(upload::created_response(linked.id, linked.time, md5.as_deref()));
        }
    }
    let byte_range = byte_range.unwrap_or(0..size);
    let bytes = byte_range.end - byte_range.start;
    let source = match &resolved.data.source {
        Some(data_source) if bytes > 0 => Source::stream(data_source.read(byte_range)?),
        _ => Source::from(Bytes::new()),
    };
    let (data, verify) = ((source, Some(bytes)), data_stream::expect_md5(None));
    let stored = write::write(access, destination, call.address()?, draft, data, verify).await?;
    Ok(upload::created_response(stored.id, stored.time, Some(&stored.etag())))
}
