//! GetObject and HeadObject.

use crate::{
    http::{
        condition, headers,
        range::{self, Asked},
    },
    objects::{
        content::{Content, flowing},
        reader::{Found, How},
    },
    s3::{
        buckets::Bucket,
        call::Call,
        object::{
            conditions, keys, metadata,
            shown::{self, Current},
        },
        refusal::{Outcome, Refusal, Result},
        reply,
    },
};
use client::{Part, Which};
use http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use s3::{
    Code,
    access::Facts,
    object::{completion, encryption, lock},
    time,
};
use std::ops::Range;

/// Headers that a parameter replaces, whose name is theirs behind `response-`.
const REPLACEABLE: [&str; 6] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "expires",
];

/// Headers that an answer of 304 has too.
const OF_CACHES: [&str; 5] = ["etag", "last-modified", "cache-control", "expires", shown::VERSION];

/// Answers with an object, or with its headers alone.
pub async fn get(call: &mut Call, bucket: &Bucket) -> Outcome {
    if call.headers.contains_key(encryption::BY_CLUSTER) {
        let text = "Reading takes no x-amz-server-side-encryption: objects are decrypted anyway.";
        return Err(Code::InvalidArgument.because(text).into());
    }
    let number = part_number(call)?;
    let how = How { body: call.method == Method::GET || number.is_some(), ..How::default() };
    let (_, mut found) =
        call.locate(bucket, call.action(), call.key()?, call.which()?, how).await?;
    let part = part(&found, number).await?;
    keys::unlock(call, &mut found, encryption::KEY).await?;

    let etag = shown::etag(&found);
    let mut told = described(call, bucket, &found, &etag).await?;
    match conditions::of_read(call, "", &etag, found.content.modified) {
        Some(StatusCode::NOT_MODIFIED) => return not_modified(&told),
        Some(_) => return Err(Refusal::precondition()),
        None => {}
    }
    let range = match (&part, number) {
        (Some((start, part)), _) => Some(*start..start + part.size),
        (None, Some(_)) => Some(0..found.content.size).filter(|_| !found.content.open_ended),
        (None, None) => asked_range(call, &found.content, &etag)?,
    };
    if let Some(parts) = found.object.entry.parts.filter(|_| part.is_some()) {
        told.insert("x-amz-mp-parts-count", parts.count.into());
    }
    let mode = call.header("x-amz-checksum-mode")?.unwrap_or_default();
    if mode.eq_ignore_ascii_case("enabled") && (range.is_none() || number.is_some()) {
        set_checksum(&mut told, &found, part.map(|(_, part)| part));
    }
    send(call, found.content, range, told).await
}

fn part_number(call: &Call) -> Result<Option<u32>> {
    let number = call.query.get("partNumber").map(completion::part_number).transpose()?;
    if number.is_some() && call.headers.contains_key(header::RANGE) {
        return Err(Code::InvalidRequest.because("Send a Range or a partNumber, not both.").into());
    }
    Ok(number)
}

/// The part with a number, and its offset. An object that was stored at once is its own first part.
async fn part(found: &Found, number: Option<u32>) -> Result<Option<(u64, Part)>> {
    let Some(number) = number else { return Ok(None) };
    let part = match found.opened.as_ref().filter(|_| found.object.entry.parts.is_some()) {
        Some(opened) => Box::pin(opened.part(number)).await?,
        None if number == 1 => return Ok(None),
        None => None,
    };
    let missing = || Code::InvalidPart.because(format!("The object has no part {number}."));
    Ok(Some(part.ok_or_else(missing)?))
}

/// The one range that is asked for. Several give the whole object.
fn asked_range(call: &Call, content: &Content, etag: &str) -> Result<Option<Range<u64>>> {
    let stands = condition::ranges_stand(&call.headers, etag, time::seconds(content.modified));
    let header = call.header("range")?.filter(|text| stands && !text.contains(','));
    let read = if content.open_ended { range::within } else { range::asked };
    match read(header, content.size) {
        Asked::All => Ok(None),
        Asked::Parts(mut ranges) => Ok(ranges.pop()),
        Asked::Unsatisfiable => Err(Code::InvalidRange
            .because("The requested range is not satisfiable")
            .detail("RangeRequested", header.unwrap_or_default())
            .detail("ActualObjectSize", content.size)
            .header("content-range", format_args!("bytes */{}", content.size))
            .into()),
    }
}

/// The headers that do not depend on the bytes that are asked for.
async fn described(call: &Call, bucket: &Bucket, found: &Found, etag: &str) -> Result<HeaderMap> {
    let object = &found.object;
    let mut told = keys::shown(call, object.encryption.as_ref());
    metadata::show(&mut told, &object.description);
    headers::set(&mut told, "etag", &shown::quoted(etag));
    let modified = time::http(time::seconds(found.content.modified)).to_string();
    headers::set(&mut told, "last-modified", &modified);
    told.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    shown::set_id(&mut told, shown::id(found));
    let map = call.gateway.map().await?;
    match reply::storage_class(&object.entry.policy, &bucket.container, &map) {
        reply::STANDARD => {}
        class => headers::set(&mut told, "x-amz-storage-class", class),
    }
    if !found.linked {
        set_keeping(&mut told, call, bucket, found)?;
    }
    replace(&mut told, call)?;
    Ok(told)
}

/// Tells the expiry, and tags and lock as far as the caller may read them.
fn set_keeping(told: &mut HeaderMap, call: &Call, bucket: &Bucket, found: &Found) -> Result<()> {
    let (entry, tags) = (&found.object.entry, &found.object.description.tags);
    let key = &entry.name;
    let may = |action| call.may(bucket, action, Some(key), Some(Facts::from(&found.object)));
    if !tags.is_empty() && may("s3:GetObjectTagging") {
        told.insert("x-amz-tagging-count", tags.len().into());
    }
    let retention = entry.lock.retention.filter(|_| may("s3:GetObjectRetention"));
    for (name, text) in retention.into_iter().flat_map(lock::retention_headers) {
        headers::set(told, name, &text);
    }
    if entry.lock.hold && may("s3:GetObjectLegalHold") {
        headers::set(told, lock::HOLD, lock::hold_name(true));
    }
    if call.which()? == Which::Current {
        let size = entry.notes.bytes.unwrap_or(entry.size);
        Current { key, size, tags, modified: entry.modified }.set_expiration(told, bucket);
    }
    Ok(())
}

fn replace(told: &mut HeaderMap, call: &Call) -> Result<()> {
    for (parameter, text) in call.query.iter() {
        let asked = parameter.strip_prefix("response-");
        let Some(name) = REPLACEABLE.into_iter().find(|name| Some(*name) == asked) else {
            continue;
        };
        if call.caller.is_anonymous() {
            let text = format!("Only signed requests can have the parameter {parameter}.");
            return Err(Code::InvalidRequest.because(text).into());
        }
        let wrong =
            || Code::InvalidArgument.because(format!("{parameter} has control characters."));
        told.insert(name, headers::value(text).ok_or_else(wrong)?);
    }
    Ok(())
}

fn set_checksum(told: &mut HeaderMap, found: &Found, part: Option<Part>) {
    let Some(whole) = shown::checksum_of(found) else { return };
    shown::set_checksum_type(told, whole);
    match part.map(|part| part.checksum) {
        Some(Some(of_part)) => shown::set_checksum(told, &of_part, None),
        Some(None) => {}
        None => shown::set_checksum(told, whole, found.object.entry.parts.map(|it| it.count)),
    }
}

fn not_modified(told: &HeaderMap) -> Outcome {
    let kept = told.iter().filter(|(name, _)| OF_CACHES.contains(&name.as_str()));
    let kept = kept.map(|(name, value)| (name.clone(), value.clone())).collect();
    Ok(reply::with(reply::empty(StatusCode::NOT_MODIFIED), kept))
}

/// Answers with a range of a content, or with all of it.
async fn send(
    call: &Call,
    content: Content,
    range: Option<Range<u64>>,
    mut told: HeaderMap,
) -> Outcome {
    let size = (!content.open_ended).then_some(content.size);
    let mut status = StatusCode::OK;
    if let Some(Range { start, end }) = range.as_ref().filter(|range| !range.is_empty()) {
        let size = size.map_or("*".to_owned(), |size| size.to_string());
        headers::set(&mut told, "content-range", &format!("bytes {start}-{}/{size}", end - 1));
        status = StatusCode::PARTIAL_CONTENT;
    }
    let range = range.or(size.map(|size| 0..size));
    if let Some(range) = &range {
        told.insert(header::CONTENT_LENGTH, (range.end - range.start).into());
    }
    let range = range.unwrap_or(0..u64::MAX);
    let mut response = reply::with(reply::empty(status), told);
    if let Some(origin) = content.origin.filter(|_| call.method == Method::GET && !range.is_empty())
    {
        *response.body_mut() = flowing(origin.read(range)?).await?;
    }
    Ok(response)
}
