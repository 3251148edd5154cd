//! The headers of CopyObject and UploadPartCopy.

use super::header::{invalid, parse_header};
use crate::{Code, Error, Result, query, route};
use http::HeaderMap;
use model::{ContainerName, ObjectName};
use std::ops::Range;

/// Parses `x-amz-copy-source` into bucket, key and version ID.
pub fn source(text: &str) -> Result<(ContainerName, ObjectName, Option<String>)> {
    let invalid_source = || invalid("x-amz-copy-source", "a percent-encoded BUCKET/KEY");
    let (path, id) = match text.rsplit_once("?versionId=") {
        Some((path, id)) => (path, Some(id)),
        None => (text, None),
    };
    // Some clients percent-encode the slashes too, and some encode a space as a plus.
    let path = path.replace('+', " ");
    let path = query::unescape(&path).map_err(|_| invalid_source())?;
    let names = path.strip_prefix('/').unwrap_or(&path).split_once('/');
    let (bucket, key) = names.filter(|(_, key)| !key.is_empty()).ok_or_else(invalid_source)?;
    if bucket.starts_with("arn:") {
        return Err(Error::not_implemented("access points: specify the source as BUCKET/KEY"));
    }
    route::check_bucket_name(bucket)?;
    Ok((
        bucket.parse().map_err(|_| invalid_source())?,
        route::object_name(key)?,
        id.map(query::unescape).transpose().map_err(|_| invalid_source())?.map(String::from),
    ))
}

/// The byte range that UploadPartCopy copies from a source of `size` bytes.
pub fn range(headers: &HeaderMap, size: u64) -> Result<Range<u64>> {
    let ends = parse_header(headers, "x-amz-copy-source-range", "bytes=FIRST-LAST", |text| {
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
    let replaces = parse_header(headers, directive, "COPY or REPLACE", |text| match text {
        "COPY" => Some(false),
        "REPLACE" => Some(true),
        _ => None,
    })?;
    Ok(replaces.unwrap_or(false))
}
