//! Preconditions of writes and deletes, in the form that the metadata nodes check at commit.

use super::header::{invalid, parse_header, text};
use crate::{
    Error, Result, time,
    xml::{XmlElement, malformed},
};
use http::HeaderMap;
use model::Condition;
use std::time::UNIX_EPOCH;

/// The longest ETag in a condition. No object has an ETag this long.
const MAX_ETAG_BYTES: usize = 256;

/// An ETag as the metadata records it: without quotes, and without the `-0` suffix of a non-MD5 ETag.
pub fn stored_etag(etag: &str) -> &str {
    let etag = etag.trim();
    let bare = etag.strip_prefix("W/").unwrap_or(etag).trim_matches('"');
    bare.strip_suffix("-0").unwrap_or(bare)
}

/// The single ETag of a condition; `None` for `*`.
fn parse_etag(name: &str, text: &str) -> Result<Option<String>> {
    match stored_etag(text) {
        "*" => Ok(None),
        list if list.contains(',') => {
            Err(Error::not_implemented("lists of ETags in the preconditions of writes and deletes"))
        }
        long if long.len() > MAX_ETAG_BYTES => Err(invalid(name, "an ETag or *")),
        tag => Ok(Some(tag.to_owned())),
    }
}

fn if_match(text: &str) -> Result<Condition> {
    Ok(parse_etag("If-Match", text)?.map_or(Condition::Present, Condition::Etag))
}

fn if_none_match(text: &str) -> Result<Condition> {
    Ok(parse_etag("If-None-Match", text)?.map_or(Condition::Absent, Condition::NotEtag))
}

fn parse_date(text: &str) -> Option<u64> {
    match httpdate::parse_http_date(text) {
        Ok(time) => Some(time.duration_since(UNIX_EPOCH).ok()?.as_secs()),
        Err(_) => time::parse_iso(text),
    }
}

/// The conditions of PutObject, CopyObject and CompleteMultipartUpload.
pub fn for_write(headers: &HeaderMap) -> Result<Vec<Condition>> {
    if text(headers, "if-modified-since")?.or(text(headers, "if-unmodified-since")?).is_some() {
        return Err(Error::not_implemented(
            "If-Modified-Since and If-Unmodified-Since in writes and deletes",
        ));
    }
    let matching = text(headers, "if-match")?.map(if_match);
    matching.into_iter().chain(text(headers, "if-none-match")?.map(if_none_match)).collect()
}

/// The conditions of DeleteObject.
pub fn for_delete(headers: &HeaderMap) -> Result<Vec<Condition>> {
    let size = parse_header(headers, "x-amz-if-match-size", "a number", |text| text.parse().ok())?;
    let modified =
        parse_header(headers, "x-amz-if-match-last-modified-time", "a date", parse_date)?;
    let mut conditions = for_write(headers)?;
    conditions.extend(size.map(Condition::Size));
    conditions.extend(modified.map(Condition::Modified));
    Ok(conditions)
}

/// The conditions of an `Object` of DeleteObjects.
pub fn for_delete_item(object: &XmlElement) -> Result<Vec<Condition>> {
    let mut conditions = Vec::from_iter(object.text_of("ETag")?.map(if_match).transpose()?);
    conditions.extend(object.value_of("Size")?.map(Condition::Size));
    if let Some(text) = object.text_of("LastModifiedTime")? {
        let at =
            parse_date(text.trim()).ok_or_else(|| malformed("LastModifiedTime is not a date"))?;
        conditions.push(Condition::Modified(at));
    }
    Ok(conditions)
}

/// The precondition of AbortMultipartUpload: the second in which the upload was created.
pub fn initiated(headers: &HeaderMap) -> Result<Option<u64>> {
    parse_header(headers, "x-amz-if-match-initiated-time", "a date", parse_date)
}
