//! Converts between an object's metadata and S3 headers.
//!
//! `x-amz-meta-color` is the property `color`, which Swift returns as `X-Object-Meta-Color`.

use crate::{
    http::headers,
    objects::attributes::{media_params, s3_headers::PREFIX},
};
use client::{Description, Header, Properties};
use http::{HeaderMap, header};
use s3::{Code, Result};

/// Maximum total size of the names and values of user metadata.
const MAX_USER_BYTES: usize = 2048;

/// Maximum total size of the other stored headers.
const MAX_HEADER_BYTES: usize = 8192;

const MAX_MEDIA_TYPE_BYTES: usize = 256;

/// The media type of an object that is sent without one.
const DEFAULT_MEDIA_TYPE: &str = "binary/octet-stream";

/// All values of a header, as one list.
fn joined(headers: &HeaderMap, name: &str) -> String {
    let values = headers.get_all(name).iter().map(|value| headers::from_bytes(value.as_bytes()));
    values.collect::<Vec<_>>().join(",")
}

/// A header's value as it is stored. `aws-chunked` is an encoding of the request, not of the object.
fn stored_value(headers: &HeaderMap, header: Header) -> String {
    let text = joined(headers, header.name());
    if header != Header::Encoding {
        return text;
    }
    let others = text.split(',').filter(|item| !item.trim().eq_ignore_ascii_case("aws-chunked"));
    others.collect::<Vec<_>>().join(",").trim().to_owned()
}

fn check_size(subject: &str, size: usize, max: usize) -> Result<()> {
    if size <= max {
        return Ok(());
    }
    let error = Code::MetadataTooLarge.because(format!("{subject} can have at most {max} bytes."));
    Err(error.detail("Size", size).detail("MaxSizeAllowed", max))
}

/// Parses a new object's metadata from the request headers.
pub fn read(headers: &HeaderMap) -> Result<Description> {
    let sent = headers.get(header::CONTENT_TYPE).filter(|value| !value.is_empty());
    let sent = sent.map(|value| headers::from_bytes(value.as_bytes()));
    let media_type = sent.as_deref().map_or(DEFAULT_MEDIA_TYPE, media_params::strip).to_owned();
    check_size("Content-Type", media_type.len(), MAX_MEDIA_TYPE_BYTES)?;
    let stored = Header::ALL.into_iter().map(|header| (header, stored_value(headers, header)));
    let description = Description {
        media_type,
        headers: stored.filter(|(_, text)| !text.is_empty()).collect(),
        tags: s3::settings::tags::from_header(&joined(headers, "x-amz-tagging"))?,
        properties: properties(headers)?,
        ..Description::default()
    };
    let bytes = description.headers.values().map(String::len).sum();
    check_size("The headers of an object", bytes, MAX_HEADER_BYTES)?;
    if let Some(location) = description.headers.get(&Header::Redirect) {
        s3::website::check_redirect_location(location)?;
    }
    Ok(description)
}

fn properties(headers: &HeaderMap) -> Result<Properties> {
    let mut properties = Properties::new();
    for name in headers.keys() {
        let key = name.as_str().strip_prefix(PREFIX);
        properties.extend(key.map(|key| (key.to_owned(), joined(headers, name.as_str()))));
    }
    if properties.contains_key("") {
        return Err(Code::InvalidArgument.because("A name must follow x-amz-meta-."));
    }
    let bytes = properties.iter().map(|(key, text)| key.len() + text.len()).sum();
    check_size("User metadata", bytes, MAX_USER_BYTES)?;
    Ok(properties)
}
