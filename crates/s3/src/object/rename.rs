//! The headers of RenameObject.

use super::header::{invalid, parse_header};
use crate::{Code, Result, query::unescape, route::object_name};
use http::{HeaderMap, header::USER_AGENT};
use model::{ContainerName, ObjectName};

/// The header that names the source.
pub const SOURCE: &str = "x-amz-rename-source";

const MAX_TOKEN_BYTES: usize = 64;

/// The beginnings of the headers that set what a rename takes from its source. Ignored, they would still satisfy a
/// policy.
const ATTRIBUTE_HEADERS: [&str; 8] = [
    "x-amz-copy-source",
    "x-amz-meta-",
    "x-amz-metadata-directive",
    "x-amz-object-lock-",
    "x-amz-server-side-encryption",
    "x-amz-storage-class",
    "x-amz-tagging",
    "x-amz-website-redirect-location",
];

/// Rejects the headers that would change the object. Not with 501, after which Mountpoint never renames again.
pub fn check_headers(headers: &HeaderMap) -> Result<()> {
    let sets_attribute = |name: &str| ATTRIBUTE_HEADERS.iter().any(|start| name.starts_with(start));
    match headers.keys().find(|name| sets_attribute(name.as_str())) {
        Some(name) => Err(Code::InvalidRequest.because(format!(
            "RenameObject keeps the object as it is. Omit {name}, or use CopyObject."
        ))),
        None => Ok(()),
    }
}

/// The value of `x-amz-client-token`, which is the same in all attempts of a rename.
pub fn client_token(headers: &HeaderMap) -> Result<Option<&str>> {
    parse_header(headers, "x-amz-client-token", "at most 64 ASCII characters", |token| {
        (token.len() <= MAX_TOKEN_BYTES).then_some(token)
    })
}

/// The keys that the source header can mean: one to three, with the most likely one last.
///
/// AWS shows both `KEY` and `BUCKET/KEY`, percent-encoded and with or without a leading slash. Mountpoint sends the key
/// as it is, and SDKs leave the encoding to their callers. Only `/BUCKET/KEY` always has one meaning.
pub fn source_keys(headers: &HeaderMap, bucket: &ContainerName) -> Result<Vec<ObjectName>> {
    let invalid_source = || invalid(SOURCE, "a percent-encoded /BUCKET/KEY");
    let value = headers.get(SOURCE).ok_or_else(invalid_source)?;
    let literal = str::from_utf8(value.as_bytes()).map_err(|_| invalid_source())?;
    if is_mountpoint(headers) {
        return Ok(vec![object_name(literal)?]);
    }
    let decoded = unescape(literal).unwrap_or(literal.into());
    let bucket = format!("{bucket}/");
    let mut keys = match decoded.strip_prefix('/') {
        Some(path) => vec![path.strip_prefix(&bucket).unwrap_or(path)],
        None => vec![literal, &decoded, decoded.strip_prefix(&bucket).unwrap_or(&decoded)],
    };
    keys.dedup();
    let names = Vec::from_iter(keys.into_iter().filter_map(|key| object_name(key).ok()));
    if names.is_empty() { Err(invalid_source()) } else { Ok(names) }
}

fn is_mountpoint(headers: &HeaderMap) -> bool {
    let agent = headers.get(USER_AGENT).and_then(|agent| agent.to_str().ok());
    agent.is_some_and(|agent| agent.contains("mountpoint-s3"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;

    fn keys(source: &str, agent: &'static str) -> Result<Vec<String>> {
        let mut headers = HeaderMap::new();
        headers.insert(SOURCE, HeaderValue::from_bytes(source.as_bytes()).unwrap());
        headers.insert(USER_AGENT, HeaderValue::from_static(agent));
        let keys = source_keys(&headers, &"data".parse().unwrap())?;
        Ok(keys.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn a_source_is_read_in_every_spelling() {
        for (source, expected) in [
            ("a+b", &["a+b"][..]),
            ("/a%20b", &["a b"]),
            ("/data/data/a%25", &["data/a%"]),
            ("data/a", &["data/a", "a"]),
            ("data/", &["data/"]),
            ("data/a%20b", &["data/a%20b", "data/a b", "a b"]),
            ("é 100%ff", &["é 100%ff"]),
        ] {
            assert_eq!(keys(source, "Boto3").unwrap(), expected, "{source}");
        }
        assert_eq!(keys("data/a%20b", "mountpoint-s3/1.19.0").unwrap(), ["data/a%20b"]);
        for source in ["", "/", "/data/", "/%00"] {
            assert_eq!(keys(source, "Boto3").unwrap_err().code, Code::InvalidArgument, "{source}");
        }
    }
}
