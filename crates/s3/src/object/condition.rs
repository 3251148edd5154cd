//! Conditions of changes, in the form that the store checks when it applies them.

use super::header::{invalid, parsed, text};
use crate::{
    Error, Result, time,
    xml::{Element, malformed},
};
use http::HeaderMap;
use model::Condition;
use std::time::UNIX_EPOCH;

/// The longest entity tag of a condition. Those of objects are shorter.
const MOST_TAG_BYTES: usize = 256;

/// An entity tag as the store knows it: without quotes, and without the `-0` of one that is no MD5.
pub fn stored_tag(shown: &str) -> &str {
    let shown = shown.trim();
    let bare = shown.strip_prefix("W/").unwrap_or(shown).trim_matches('"');
    bare.strip_suffix("-0").unwrap_or(bare)
}

/// The one entity tag of a condition; none for a star.
fn tag(name: &str, text: &str) -> Result<Option<String>> {
    match stored_tag(text) {
        "*" => Ok(None),
        list if list.contains(',') => {
            Err(Error::not_implemented("lists of entity tags in conditions of changes"))
        }
        long if long.len() > MOST_TAG_BYTES => Err(invalid(name, "an entity tag or *")),
        tag => Ok(Some(tag.to_owned())),
    }
}

fn if_match(text: &str) -> Result<Condition> {
    Ok(tag("If-Match", text)?.map_or(Condition::Present, Condition::Etag))
}

fn if_none_match(text: &str) -> Result<Condition> {
    Ok(tag("If-None-Match", text)?.map_or(Condition::Absent, Condition::NotEtag))
}

fn seconds(text: &str) -> Option<u64> {
    match httpdate::parse_http_date(text) {
        Ok(time) => Some(time.duration_since(UNIX_EPOCH).ok()?.as_secs()),
        Err(_) => time::parse_iso(text),
    }
}

/// The conditions of PutObject, CopyObject and CompleteMultipartUpload.
pub fn of_write(headers: &HeaderMap) -> Result<Vec<Condition>> {
    if text(headers, "if-modified-since")?.or(text(headers, "if-unmodified-since")?).is_some() {
        return Err(Error::not_implemented("If-Modified-Since and If-Unmodified-Since in changes"));
    }
    let matching = text(headers, "if-match")?.map(if_match);
    matching.into_iter().chain(text(headers, "if-none-match")?.map(if_none_match)).collect()
}

/// The conditions of DeleteObject.
pub fn of_deletion(headers: &HeaderMap) -> Result<Vec<Condition>> {
    let size = parsed(headers, "x-amz-if-match-size", "a number", |text| text.parse().ok())?;
    let modified = parsed(headers, "x-amz-if-match-last-modified-time", "a date", seconds)?;
    let mut conditions = of_write(headers)?;
    conditions.extend(size.map(Condition::Size));
    conditions.extend(modified.map(Condition::Modified));
    Ok(conditions)
}

/// The conditions of an `Object` of DeleteObjects.
pub fn of_element(object: &Element) -> Result<Vec<Condition>> {
    let mut conditions = Vec::from_iter(object.text_of("ETag")?.map(if_match).transpose()?);
    conditions.extend(object.value_of("Size")?.map(Condition::Size));
    if let Some(text) = object.text_of("LastModifiedTime")? {
        let at = seconds(text.trim()).ok_or_else(|| malformed("LastModifiedTime is no date"))?;
        conditions.push(Condition::Modified(at));
    }
    Ok(conditions)
}

/// The second in which an upload must have begun if it is to be aborted.
pub fn initiated(headers: &HeaderMap) -> Result<Option<u64>> {
    parsed(headers, "x-amz-if-match-initiated-time", "a date", seconds)
}
