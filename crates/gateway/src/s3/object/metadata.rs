//! The metadata of an object, from headers into its description and back.
//!
//! `x-amz-meta-color` is the property `color`, which Swift shows as `X-Object-Meta-Color`.

use crate::{
    http::headers,
    objects::{flat, kept},
};
use client::{Description, Header, Properties};
use http::{HeaderMap, header};
use s3::{Code, Result};

const PREFIX: &str = "x-amz-meta-";

/// Most bytes of the names and values of user metadata together.
const MOST_USER_BYTES: usize = 2048;

/// Most bytes of the other headers that are kept.
const MOST_HEADER_BYTES: usize = 8192;

const MOST_MEDIA_TYPE_BYTES: usize = 256;

/// The media type of an object that is sent without one.
const DEFAULT_MEDIA_TYPE: &str = "binary/octet-stream";

/// All values of a header, as one list.
fn joined(headers: &HeaderMap, name: &str) -> String {
    let values = headers.get_all(name).iter().map(|value| headers::from_bytes(value.as_bytes()));
    values.collect::<Vec<_>>().join(",")
}

/// The text of a header as it is kept. `aws-chunked` is an encoding of the request, not of the object.
fn kept_text(headers: &HeaderMap, header: Header) -> String {
    let text = joined(headers, header.name());
    if header != Header::Encoding {
        return text;
    }
    let others = text.split(',').filter(|one| !one.trim().eq_ignore_ascii_case("aws-chunked"));
    others.collect::<Vec<_>>().join(",").trim().to_owned()
}

fn check_size(subject: &str, size: usize, most: usize) -> Result<()> {
    if size <= most {
        return Ok(());
    }
    let error = Code::MetadataTooLarge.because(format!("{subject} can have {most} bytes at most."));
    Err(error.detail("Size", size).detail("MaxSizeAllowed", most))
}

/// The description that the headers of a request give a new object.
pub fn read(headers: &HeaderMap) -> Result<Description> {
    let said = headers.get(header::CONTENT_TYPE).filter(|value| !value.is_empty());
    let said = said.map(|value| headers::from_bytes(value.as_bytes()));
    let media_type = said.as_deref().map_or(DEFAULT_MEDIA_TYPE, flat::bare).to_owned();
    check_size("Content-Type", media_type.len(), MOST_MEDIA_TYPE_BYTES)?;
    let kept = Header::ALL.into_iter().map(|header| (header, kept_text(headers, header)));
    let description = Description {
        media_type,
        headers: kept.filter(|(_, text)| !text.is_empty()).collect(),
        tags: s3::settings::tags::from_header(&joined(headers, "x-amz-tagging"))?,
        properties: properties(headers)?,
        ..Description::default()
    };
    let bytes = description.headers.values().map(String::len).sum();
    check_size("The headers of an object", bytes, MOST_HEADER_BYTES)?;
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
    check_size("User metadata", bytes, MOST_USER_BYTES)?;
    Ok(properties)
}

/// Shows a description in headers. Other programs may set properties that cannot be headers: these are
/// left out.
pub fn show(headers: &mut HeaderMap, description: &Description) {
    headers::set(headers, "content-type", &description.media_type);
    for (header, text) in &description.headers {
        headers::set(headers, header.name(), text);
    }
    for (key, text) in description.properties.iter().filter(|(key, _)| !kept::is_own(key)) {
        headers::set(headers, &format!("{PREFIX}{key}"), text);
    }
}
