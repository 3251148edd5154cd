//! The headers of CopyObject and UploadPartCopy.

use super::header::{invalid, parsed};
use crate::{Code, Result, query, route, version};
use http::HeaderMap;
use model::{ContainerName, ObjectName, Which};
use std::ops::Range;

/// The revision that the value of `x-amz-copy-source` names.
pub fn source(text: &str) -> Result<(ContainerName, ObjectName, Which)> {
    let wrong = || invalid("x-amz-copy-source", "BUCKET/KEY with percent escapes");
    let (path, id) = match text.rsplit_once("?versionId=") {
        Some((path, id)) => (path, Some(id)),
        None => (text, None),
    };
    // Some clients escape the slashes too, and a blank as a plus.
    let path = path.replace('+', " ");
    let path = query::unescape(&path).map_err(|_| wrong())?;
    let names = path.strip_prefix('/').unwrap_or(&path).split_once('/');
    let (bucket, key) = names.filter(|(_, key)| !key.is_empty()).ok_or_else(wrong)?;
    route::check_bucket_name(bucket)?;
    Ok((bucket.parse().map_err(|_| wrong())?, route::object_name(key)?, version::parse(id)?))
}

/// The bytes that UploadPartCopy takes of a source of `size` bytes.
pub fn range(headers: &HeaderMap, size: u64) -> Result<Range<u64>> {
    let ends = parsed(headers, "x-amz-copy-source-range", "bytes=FIRST-LAST", |text| {
        let (first, last) = text.strip_prefix("bytes=")?.split_once('-')?;
        let (first, last): (u64, u64) = (first.parse().ok()?, last.parse().ok()?);
        (first <= last).then_some((first, last))
    })?;
    match ends {
        None => Ok(0..size),
        Some((first, last)) if last < size => Ok(first..last + 1),
        Some(_) => Err(Code::InvalidRange
            .because(format!("The range does not lie within the {size} bytes of the source."))),
    }
}

/// Whether a directive, like `x-amz-metadata-directive`, replaces the values of the source.
pub fn replaces(headers: &HeaderMap, directive: &str) -> Result<bool> {
    let replaces = parsed(headers, directive, "COPY or REPLACE", |text| match text {
        "COPY" => Some(false),
        "REPLACE" => Some(true),
        _ => None,
    })?;
    Ok(replaces.unwrap_or(false))
}
