//! Objects: PUT, GET, HEAD, POST, DELETE.

use crate::{
    http::{condition, headers},
    objects::{
        address::VersionAddress, attributes::entry, cluster_access::ClusterAccess, delete,
        large::symlink::SwiftSymlink, reader::ResolveOptions, write::ObjectUpload,
    },
    swift::{
        access::action::SwiftAction,
        call::SwiftCall,
        copy,
        error::{SwiftError, SwiftResult},
        expiry,
        large::{dlo, retention, slo, slo_deletion, symlink},
        metadata,
        object_headers::{
            declared_length, expected_etag, metadata_of_upload, of_resolved, precondition,
        },
        response::{self, empty},
        upload::store,
        versions::{
            VERSION_ID_HEADER, enabled, format_id, requested_version, version_to_authorize,
            write_headers,
        },
    },
};
use client::{
    Condition, Error, Which,
    types::{Revision, VersionId},
};
use http::{HeaderName, HeaderValue, Method, StatusCode, header};
use model::Action;

/// The maximum attempts of a POST that races with an overwrite.
const MAX_ATTEMPTS: u32 = 8;

/// Handles a request to an object.
pub async fn handle(mut call: SwiftCall) -> SwiftResult {
    if matches!(call.method.as_str(), "PUT" | "POST" | "COPY") {
        dlo::check(&call.headers)?;
    }
    // A copy authorizes its source first.
    if call.method.as_str() == "COPY" {
        return Box::pin(copy::copy_to_destination(call)).await;
    }
    // An `X-Copy-From` that is not UTF-8 still counts as a copy, whose handler rejects it.
    let from = call.headers.get("x-copy-from").map(|value| value.as_bytes().trim_ascii());
    if call.method == Method::PUT && from.is_some_and(|from| !from.is_empty()) {
        return Box::pin(copy::put_with_copy_from(call)).await;
    }
    let access = authorize(&call).await?;
    let which = requested_version(&call, &call.address()?.full_name()).await?;
    match call.method.as_str() {
        "GET" | "HEAD" => get(&call, &access, which).await.map_err(|error| {
            match error.status {
                // `If-Match: *` requires the object to exist.
                StatusCode::NOT_FOUND if condition::requires_existence(&call.headers) => {
                    SwiftError::new(StatusCode::PRECONDITION_FAILED)
                }
                _ => error,
            }
        }),
        "PUT" if which != Which::Current => Box::pin(put_version(&mut call, &access, which)).await,
        "PUT" if call.query.get("multipart-manifest") == Some("put") => {
            Box::pin(slo::put(call, access)).await
        }
        "PUT" if symlink::is_put(&call) => Box::pin(symlink::put(&mut call, &access)).await,
        "PUT" => Box::pin(put(&mut call, &access)).await,
        "POST" => Box::pin(post(&call, &access)).await,
        "DELETE" if call.query.get("multipart-manifest") == Some("delete") => {
            Box::pin(slo_deletion::delete(call, access, which)).await
        }
        "DELETE" => Box::pin(delete(&call, &access, which)).await,
        _ => {
            let allowed = "HEAD, GET, PUT, POST, COPY, DELETE, OPTIONS";
            Err(SwiftError::new(StatusCode::METHOD_NOT_ALLOWED)
                .header(header::ALLOW, HeaderValue::from_static(allowed)))
        }
    }
}

async fn authorize(call: &SwiftCall) -> Result<ClusterAccess, SwiftError> {
    let address = VersionAddress { which: version_to_authorize(call), ..call.address()? };
    let if_absent = call.method == Method::PUT
        && call.headers.get(header::IF_NONE_MATCH).is_some_and(|value| value == "*");
    let action = SwiftAction { if_absent, ..SwiftAction::on_object(&call.method, address) };
    if call.method == Method::DELETE && call.query.get("multipart-manifest") == Some("delete") {
        // The manifest gets its audit line after those of its segments.
        return call.require(action).await;
    }
    let access = call.authorize(action).await?;
    if matches!(call.method, Method::PUT | Method::POST) {
        if address.which != Which::Current {
            // An old version that is made current can be read without its id.
            call.require(action.named(Action::GetObjectVersion)).await?;
        }
        if expiry::is_set(&call.headers) {
            call.require_expiry(action).await?;
        }
    }
    Ok(access)
}

async fn get(call: &SwiftCall, access: &ClusterAccess, which: Which) -> SwiftResult {
    let address = VersionAddress { which, ..call.address()? };
    let options = ResolveOptions {
        // Part offsets and the length of the raw form come from the manifest's body.
        read_data: call.method == Method::GET
            || call.query.has("part-number")
            || (call.wants_manifest() && call.query.get("format") == Some("raw")),
        is_download: true,
        follow_manifests: !call.wants_manifest(),
        follow_links: !call.wants_link(),
        ..ResolveOptions::default()
    };
    let mut resolved = access.reader.resolve(address, options).await?;
    // Compute a missing MD5, except for multipart objects: they are large and common, so reading each twice would cost
    // too much.
    if resolved.is_plain() && resolved.data.etag.is_none() && resolved.object.entry.parts.is_none()
    {
        let reads_all = options.read_data && !call.headers.contains_key(header::RANGE);
        let md5 = Box::pin(access.compute_missing_md5(
            &resolved.full_name,
            &resolved.object.entry,
            reads_all,
        ))
        .await;
        resolved.data.etag = md5;
    }
    let mut headers = of_resolved(&resolved);
    write_headers(call, &mut headers, address, &resolved).await?;
    let data = match options.follow_manifests {
        true => resolved.data,
        false => Box::pin(slo::manifest_body(call, resolved, &mut headers)).await?,
    };
    response::with_data(call, headers, data).await
}

/// `PUT ?version-id`: makes that version current again, without storing data.
async fn put_version(call: &mut SwiftCall, access: &ClusterAccess, which: Which) -> SwiftResult {
    call.gateway.note_change("make current");
    let Some(version) = which.number() else {
        return Err(SwiftError::bad_request("Invalid version parameter"));
    };
    if call.query.has("multipart-manifest") || symlink::is_put(call) {
        return Err(SwiftError::bad_request(
            "A PUT with version-id cannot also create a manifest or a symlink",
        ));
    }
    call.container_for_write().await?;
    let has_body = call.header("content-length").is_some_and(|length| length != "0");
    if has_body || !call.body.is_empty().await? {
        return Err(SwiftError::bad_request("PUT version-id requests require a zero byte body"));
    }
    let VersionAddress { account, container, object, .. } = call.address()?;
    let mut restore = access.within_quotas().make_current(account, container, object, version);
    if let Some(condition) = precondition(call, access).await? {
        restore = restore.condition(condition);
    }
    if let Some(at) = expiry::from_headers(&call.headers, call.now())? {
        restore = restore.until(at);
    }
    let restored = restore.await?;
    let mut response = empty(StatusCode::CREATED);
    let headers = response.headers_mut();
    // Swift clients expect every ETag to be an MD5.
    if let Some(etag) = restored.etag.filter(|etag| etag.len() == entry::EMPTY_MD5.len()) {
        headers::set(headers, "etag", &etag);
    }
    headers::set(headers, VERSION_ID_HEADER, &format_id(VersionId::Number(version)));
    Ok(response)
}

async fn put(call: &mut SwiftCall, access: &ClusterAccess) -> SwiftResult {
    slo::check_upload(&call.headers)?;
    let container = call.container_for_write().await?;
    let bytes = declared_length(call)?;
    let upload = ObjectUpload {
        description: metadata_of_upload(&call.headers, call.object()?)?,
        delete_at: expiry::from_headers(&call.headers, call.now())?,
        lock: client::Lock::default(),
        condition: precondition(call, access).await?,
        etag: expected_etag(call)?,
        length: bytes,
        source: call.body.source(),
    };
    retention::check_dynamic(call, &upload.description).await?;
    store(call, access, &container, upload).await
}

async fn post(call: &SwiftCall, access: &ClusterAccess) -> SwiftResult {
    call.gateway.note_change("metadata");
    symlink::check_post(call)?;
    let address = call.address()?;
    let delete_at = expiry::from_headers(&call.headers, call.now())?;
    for _ in 0..MAX_ATTEMPTS {
        let before = access.reader.head(address).await?;
        let changes = metadata::changes_of_post(&call.headers, before.description)?;
        // A new manifest replaces the content of the version in place.
        if let Some(after) = &changes.properties
            && model::redirects_of(after) != model::redirects_of(&before.properties)
            && call.container_for_write().await?.versioning.has_ids()
        {
            call.require(call.action().named(Action::DeleteObjectVersion)).await?;
        }
        let describe = access
            .client()
            .set_object_metadata(address.account, address.container, address.object, changes)
            // The retained properties were read from this version.
            .condition(Condition::Version(before.entry.version))
            .delete_at(delete_at);
        match describe.await {
            Err(Error::Precondition(_)) => {}
            result => {
                result?;
                // A POST updates the symlink itself, and redirects to its target.
                return match SwiftSymlink::of(&before.properties) {
                    Some(link) => Err(link.redirect(&call.target.account)),
                    None => Ok(empty(StatusCode::ACCEPTED)),
                };
            }
        }
    }
    Err(SwiftError::new(StatusCode::CONFLICT))
}

async fn delete(call: &SwiftCall, access: &ClusterAccess, which: Which) -> SwiftResult {
    let expected_expiry = expiry::if_delete_at(&call.headers)?;
    let container = call.container_for_write().await?;
    let address = VersionAddress { which, ..call.address()? };
    let removal = delete::delete(access, &container, address, expected_expiry).await?;
    let id_of = |revision: Option<Revision>| revision.and_then(|revision| revision.id);
    if !removal.found {
        return Err(match id_of(removal.marker) {
            Some(marker) => SwiftError::not_found()
                .text_header(HeaderName::from_static(VERSION_ID_HEADER), &format_id(marker)),
            None => SwiftError::not_found(),
        });
    }
    let (version_id, current) = match which {
        Which::Current => (id_of(removal.marker), None),
        Which::Null => (enabled(&container).map(|_| VersionId::Null), None),
        Which::Number(version) => {
            (Some(VersionId::Number(version)), id_of(removal.current).or(Some(VersionId::Null)))
        }
    };
    let mut response = empty(StatusCode::NO_CONTENT);
    for (name, version_id) in
        [("x-object-current-version-id", current), (VERSION_ID_HEADER, version_id)]
    {
        if let Some(version_id) = version_id {
            headers::set(response.headers_mut(), name, &format_id(version_id));
        }
    }
    Ok(response)
}
