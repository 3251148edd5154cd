//! GetObject and HeadObject.

use crate::{
    http::{
        condition, headers,
        range::{self, ResolvedRanges},
    },
    objects::{
        attributes::s3_headers,
        readable_data::{ReadableData, streaming_body},
        reader::{ResolveOptions, ResolvedObject},
    },
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Error, S3Result},
        object::{
            class, conditions, data_keys,
            fields::{self, LifecycleSubject},
            restore,
        },
        response,
    },
};
use client::{ObjectName, Part, Which};
use http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use model::{Action, ReplicationState};
use s3::{
    Code,
    access::ObjectFacts,
    object::{completion, encryption, lock},
    storage_class, time,
};
use std::ops::Range;

/// Response headers that a `response-*` parameter can override.
const OVERRIDABLE_HEADERS: [&str; 6] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "expires",
];

/// Headers that a 304 response includes too.
const CACHE_HEADERS: [&str; 5] =
    ["etag", "last-modified", "cache-control", "expires", fields::VERSION];

/// Responds with an object, or with only its headers.
pub async fn get(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    if call.headers.contains_key(encryption::SSE_S3_HEADER) {
        let text = "x-amz-server-side-encryption is not valid in a read: objects are decrypted \
         automatically.";
        return Err(Code::InvalidArgument.because(text).into());
    }
    let number = part_number(call)?;
    let options = ResolveOptions {
        read_data: call.method == Method::GET || number.is_some(),
        is_download: true,
        ..ResolveOptions::default()
    };
    let (_, mut resolved) =
        call.resolve_object(bucket, call.action(), call.key()?, call.which()?, options).await?;
    let part = part(&resolved, number).await?;
    data_keys::decrypt_sse_c(call, &mut resolved, encryption::CUSTOMER_KEY_HEADERS)?;

    let etag = fields::etag(&resolved);
    let mut headers = object_headers(call, bucket, &resolved, &etag).await?;
    match conditions::failed_read_condition(call, "", &etag, resolved.data.modified) {
        Some((StatusCode::NOT_MODIFIED, _)) => return not_modified(&headers),
        Some((_, header)) => return Err(S3Error::precondition_of(&header)),
        None => {}
    }
    let range = match (&part, number) {
        (Some((start, part)), _) => Some(*start..start + part.size),
        (None, Some(_)) => (!resolved.data.is_open_ended).then_some(0..resolved.data.size),
        (None, None) => requested_range(call, &resolved.data, &etag)?,
    };
    if let Some(parts) = resolved.object.entry.parts.filter(|_| part.is_some()) {
        headers.insert("x-amz-mp-parts-count", parts.count.into());
    }
    let mode = call.header("x-amz-checksum-mode")?.unwrap_or_default();
    if mode.eq_ignore_ascii_case("enabled") && (range.is_none() || number.is_some()) {
        set_checksum(&mut headers, &resolved, part.map(|(_, part)| part));
    }
    send(call, resolved.data, range, headers).await
}

fn part_number(call: &S3Call) -> Result<Option<u32>> {
    let number = call.query.get("partNumber").map(completion::part_number).transpose()?;
    if number.is_some() && call.headers.contains_key(header::RANGE) {
        return Err(Code::InvalidRequest.because("Send a Range or a partNumber, not both.").into());
    }
    Ok(number)
}

/// The part with this number, and its offset. An object that is not multipart is its own first part.
async fn part(resolved: &ResolvedObject, number: Option<u32>) -> Result<Option<(u64, Part)>> {
    let Some(number) = number else { return Ok(None) };
    let part = match resolved.opened.as_ref().filter(|_| resolved.object.entry.parts.is_some()) {
        Some(opened) => Box::pin(opened.part(number)).await?,
        None if number == 1 => return Ok(None),
        None => None,
    };
    let no_such_part = || Code::InvalidPart.because(format!("The object has no part {number}."));
    Ok(Some(part.ok_or_else(no_such_part)?))
}

/// The requested range. A request for several ranges gets the whole object.
fn requested_range(call: &S3Call, data: &ReadableData, etag: &str) -> Result<Option<Range<u64>>> {
    let applies = condition::range_applies(&call.headers, etag, time::seconds(data.modified));
    let header = call.header("range")?.filter(|text| applies && !text.contains(','));
    let resolve_range = if data.is_open_ended { range::resolve_within } else { range::resolve };
    match resolve_range(header, data.size) {
        ResolvedRanges::All => Ok(None),
        ResolvedRanges::Ranges(mut ranges) => Ok(ranges.pop()),
        ResolvedRanges::Unsatisfiable => Err(Code::InvalidRange
            .because("The requested range is not satisfiable")
            .detail("RangeRequested", header.unwrap_or_default())
            .detail("ActualObjectSize", data.size)
            .header("content-range", format_args!("bytes */{}", data.size))
            .into()),
    }
}

/// The response headers that do not depend on the requested range.
async fn object_headers(
    call: &S3Call,
    bucket: &S3Bucket,
    resolved: &ResolvedObject,
    etag: &str,
) -> Result<HeaderMap> {
    let object = &resolved.object;
    let mut headers = data_keys::response_headers(call, object.encryption.as_ref()).await?;
    s3_headers::write_headers(&mut headers, &object.description);
    headers::set(&mut headers, "etag", &fields::quoted(etag));
    let modified = time::http(time::seconds(resolved.data.modified)).to_string();
    headers::set(&mut headers, "last-modified", &modified);
    headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    fields::set_version_id(&mut headers, fields::version_id(resolved));
    let classes = call.gateway.storage_classes().await?;
    let class = class::of(object, &classes, bucket);
    if class != storage_class::STANDARD {
        headers::set(&mut headers, "x-amz-storage-class", class);
    }
    if storage_class::is_archive(class) {
        restore::set_restored(&mut headers, call.now());
    }
    if !resolved.via_symlink {
        set_management_headers(&mut headers, call, bucket, resolved)?;
        if let Some(status) = replication_status(call, bucket, &object.entry.name).await {
            headers.insert("x-amz-replication-status", HeaderValue::from_static(status));
        }
    }
    apply_overrides(&mut headers, call)?;
    Ok(headers)
}

async fn replication_status(
    call: &S3Call,
    bucket: &S3Bucket,
    key: &ObjectName,
) -> Option<&'static str> {
    let state = match bucket.role.rule {
        Some(rule) => Box::pin(call.gateway.replication_state(&bucket.container, rule, key)).await,
        None => bucket.role.replica.then_some(ReplicationState::Replica),
    };
    Some(match state? {
        ReplicationState::Pending => "PENDING",
        ReplicationState::Failed => "FAILED",
        ReplicationState::Completed => "COMPLETED",
        ReplicationState::Replica => "REPLICA",
    })
}

/// Sets the expiration header, and the tag and lock headers that the caller may read.
fn set_management_headers(
    headers: &mut HeaderMap,
    call: &S3Call,
    bucket: &S3Bucket,
    resolved: &ResolvedObject,
) -> Result<()> {
    let (entry, tags) = (&resolved.object.entry, &resolved.object.description.tags);
    let key = &entry.name;
    let may = |action| {
        call.is_allowed(bucket, action, Some(key), Some(ObjectFacts::from(&resolved.object)))
    };
    if !tags.is_empty() && may(Action::GetObjectTagging) {
        headers.insert("x-amz-tagging-count", tags.len().into());
    }
    let retention = entry.lock.retention.filter(|_| may(Action::GetObjectRetention));
    for (name, text) in retention.into_iter().flat_map(lock::retention_headers) {
        headers::set(headers, name, &text);
    }
    if entry.lock.hold && may(Action::GetObjectLegalHold) {
        headers::set(headers, lock::HOLD, lock::hold_name(true));
    }
    if call.which()? == Which::Current {
        let size = entry.notes.bytes.unwrap_or(entry.size);
        LifecycleSubject { key, size, tags, modified: entry.modified }
            .set_expiration(headers, bucket);
    }
    Ok(())
}

fn apply_overrides(headers: &mut HeaderMap, call: &S3Call) -> Result<()> {
    for (parameter, text) in call.query.iter() {
        let overridden = parameter.strip_prefix("response-");
        let Some(name) = OVERRIDABLE_HEADERS.into_iter().find(|name| Some(*name) == overridden)
        else {
            continue;
        };
        if call.caller.is_anonymous() {
            let text = format!("Only signed requests can have the parameter {parameter}.");
            return Err(Code::InvalidRequest.because(text).into());
        }
        let invalid =
            || Code::InvalidArgument.because(format!("{parameter} has control characters."));
        headers.insert(name, headers::value(text).ok_or_else(invalid)?);
    }
    Ok(())
}

fn set_checksum(headers: &mut HeaderMap, resolved: &ResolvedObject, part: Option<Part>) {
    let Some(object_checksum) = fields::checksum_of(resolved) else { return };
    fields::set_checksum_type(headers, object_checksum);
    match part.as_ref().map(|part| fields::checksum_of_part(resolved, part)) {
        Some(Some(part_checksum)) => fields::set_checksum(headers, part_checksum, None),
        Some(None) => {}
        None => fields::set_checksum(
            headers,
            object_checksum,
            resolved.object.entry.parts.map(|parts| parts.count),
        ),
    }
}

fn not_modified(headers: &HeaderMap) -> S3Result {
    let cache_headers = headers.iter().filter(|(name, _)| CACHE_HEADERS.contains(&name.as_str()));
    let cache_headers = cache_headers.map(|(name, value)| (name.clone(), value.clone())).collect();
    Ok(response::with_headers(response::empty(StatusCode::NOT_MODIFIED), cache_headers))
}

/// Responds with a range of the data, or with all of it.
async fn send(
    call: &S3Call,
    data: ReadableData,
    range: Option<Range<u64>>,
    mut headers: HeaderMap,
) -> S3Result {
    let size = (!data.is_open_ended).then_some(data.size);
    let mut status = StatusCode::OK;
    if let Some(Range { start, end }) = range.as_ref().filter(|range| !range.is_empty()) {
        let size = size.map_or("*".to_owned(), |size| size.to_string());
        headers::set(&mut headers, "content-range", &format!("bytes {start}-{}/{size}", end - 1));
        status = StatusCode::PARTIAL_CONTENT;
    }
    let range = range.or(size.map(|size| 0..size));
    if let Some(range) = &range {
        headers.insert(header::CONTENT_LENGTH, (range.end - range.start).into());
    }
    let range = range.unwrap_or(0..u64::MAX);
    let mut response = response::with_headers(response::empty(status), headers);
    if let Some(source) = data.source.filter(|_| call.method == Method::GET && !range.is_empty()) {
        *response.body_mut() = streaming_body(source.read(range)?).await?;
    }
    Ok(response)
}
