//! The SigV4 canonical request.

use super::{
    framing::{CONTENT_SHA256, UNSIGNED},
    scope::CredentialScope,
};
use crate::{
    Code, Error, Result,
    query::{self, Query, escape, escape_path, unescape},
};
use http::{HeaderMap, HeaderName, HeaderValue, request::Parts};
use sha2::{Digest, Sha256};
use std::{borrow::Cow, collections::BTreeSet};

/// The candidate strings that a client may have signed.
pub struct StringsToSign {
    pub texts: Vec<String>,
    /// The canonical request of the first string.
    pub request: Vec<u8>,
}

/// The strings to sign of a request. `signed` lists the signed headers, separated by semicolons.
///
/// Some clients sign the path and query as they send them; others sign AWS's normal form and send another. The first
/// string has the normal form, and is usually the only one.
pub fn strings_to_sign(
    head: &Parts,
    query: &Query,
    signed: &str,
    scope: &CredentialScope,
) -> Result<StringsToSign> {
    let headers = header_lines(&head.headers, signed);
    let payload =
        head.headers.get(CONTENT_SHA256).map_or(UNSIGNED.as_bytes(), HeaderValue::as_bytes);
    let decoded = unescape(head.uri.path())?;
    let mut paths = vec![escape_path(&decoded), head.uri.path().into()];
    let sent = query::split(head.uri.query().unwrap_or_default());
    let mut queries = vec![
        canonical_query(query.iter().map(|(name, value)| (escape(name), escape(value)))),
        canonical_query(sent.map(|(name, value)| (name.into(), value.into()))),
    ];
    paths.dedup();
    queries.dedup();
    let method = head.method.as_str().as_bytes();
    let mut candidates = StringsToSign { texts: Vec::new(), request: Vec::new() };
    for (path, query) in
        paths.iter().flat_map(|path| queries.iter().map(move |query| (path, query)))
    {
        let lines =
            [method, path.as_bytes(), query.as_bytes(), &headers, signed.as_bytes(), payload];
        let request = lines.join(&b'\n');
        let mut digits = [0; 64];
        hex::encode_to_slice(Sha256::digest(&request), &mut digits)
            .expect("a SHA-256 has 32 bytes");
        candidates
            .texts
            .push(scope.string_to_sign("", str::from_utf8(&digits).expect("digits are ASCII")));
        if candidates.request.is_empty() {
            candidates.request = request;
        }
    }
    Ok(candidates)
}

/// A canonical request for an error response. Clients log errors, so SSE-C keys are redacted.
pub fn redacted(request: &[u8]) -> String {
    let line = |line: &str| match line.split_once("-customer-key:") {
        Some((name, _)) => format!("{name}-customer-key:(hidden)"),
        None => line.to_owned(),
    };
    String::from_utf8_lossy(request).split('\n').map(line).collect::<Vec<_>>().join("\n")
}

fn canonical_query<'a>(pairs: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>) -> String {
    let mut pairs: Vec<_> = pairs.filter(|(name, _)| name != "X-Amz-Signature").collect();
    pairs.sort_unstable();
    let pairs: Vec<_> = pairs.iter().map(|(name, value)| format!("{name}={value}")).collect();
    pairs.join("&")
}

/// One line for each of the `signed` headers: its values joined by commas, with runs of whitespace collapsed.
pub fn header_lines(headers: &HeaderMap, signed: &str) -> Vec<u8> {
    let mut lines = Vec::with_capacity(512);
    for name in signed.split(';') {
        lines.extend_from_slice(name.as_bytes());
        lines.push(b':');
        if let Some(value) = dropped_by_proxy(headers, name)
            && !headers.contains_key(name)
        {
            lines.extend_from_slice(value.as_bytes());
        }
        for (index, value) in headers.get_all(name).iter().enumerate() {
            lines.extend((index > 0).then_some(b','));
            let words = value.as_bytes().split(u8::is_ascii_whitespace);
            for (index, word) in words.filter(|word| !word.is_empty()).enumerate() {
                lines.extend((index > 0).then_some(b' '));
                lines.extend_from_slice(word);
            }
        }
        lines.push(b'\n');
    }
    lines
}

/// The one value that a client can have sent, if the header is one that proxies consume and drop.
fn dropped_by_proxy(headers: &HeaderMap, name: &str) -> Option<&'static str> {
    match name {
        "expect" => Some("100-continue"),
        "transfer-encoding" => Some("chunked"),
        // A signature for an empty body must not admit a chunked one.
        "content-length" if !headers.contains_key("transfer-encoding") => Some("0"),
        _ => None,
    }
}

/// Requires that `Host` and every `x-amz-*` header is `signed`, or is signed `as_parameter`. Otherwise the
/// holder of a presigned upload URL could add `x-amz-copy-source`, and read other objects.
pub fn check_signed(
    headers: &HeaderMap,
    signed: &str,
    as_parameter: impl Fn(&str) -> bool,
    malformed: Code,
) -> Result<()> {
    let mut names = BTreeSet::new();
    // Reject repeated names: they would expand a short request into a huge canonical request.
    if signed.bytes().any(|byte| byte.is_ascii_uppercase())
        || !signed.split(';').all(|name| names.insert(name))
    {
        return Err(malformed.because("SignedHeaders must list each header once, in lowercase."));
    }
    // The hash of the body need not be listed: it is the last line of every canonical request.
    let must_be_signed = |name: &&str| name.starts_with("x-amz-") && *name != CONTENT_SHA256;
    let needed = headers.keys().map(HeaderName::as_str).filter(must_be_signed).chain(["host"]);
    let unsigned_names: Vec<_> =
        needed.filter(|name| !names.contains(name) && !as_parameter(name)).collect();
    if unsigned_names.is_empty() { Ok(()) } else { Err(not_signed(&unsigned_names.join(", "))) }
}

/// The error for headers that the signature does not cover.
pub fn not_signed(names: &str) -> Error {
    let message = "There were headers present in the request which were not signed.";
    Code::AccessDenied.because(message).detail("HeadersNotSigned", names)
}
