//! The canonical request of version 4.

use super::{
    framing::{CONTENT_SHA256, UNSIGNED},
    scope::Scope,
};
use crate::{
    Code, Error, Result,
    query::{self, Query, escape, escape_path, unescape},
};
use http::{HeaderMap, HeaderName, HeaderValue, request::Parts};
use sha2::{Digest, Sha256};
use std::{borrow::Cow, collections::BTreeSet};

/// The strings to sign of a request whose `signed` headers are separated by semicolons.
///
/// Some clients sign path and query as they send them, others sign AWS's normal form and send
/// another. The first string has the normal form; mostly there is no other.
pub fn texts(head: &Parts, query: &Query, signed: &str, scope: &Scope) -> Result<Vec<String>> {
    let headers = header_lines(&head.headers, signed);
    let payload =
        head.headers.get(CONTENT_SHA256).map_or(UNSIGNED.as_bytes(), HeaderValue::as_bytes);
    let decoded = unescape(head.uri.path())?;
    let mut paths = vec![escape_path(&decoded), head.uri.path().into()];
    let sent = query::split(head.uri.query().unwrap_or_default());
    let mut queries = vec![
        sorted(query.iter().map(|(name, value)| (escape(name), escape(value)))),
        sorted(sent.map(|(name, value)| (name.into(), value.into()))),
    ];
    paths.dedup();
    queries.dedup();
    let text = |path: &str, query: &str| {
        let method = head.method.as_str().as_bytes();
        let lines =
            [method, path.as_bytes(), query.as_bytes(), &headers, signed.as_bytes(), payload];
        let mut digits = [0; 64];
        hex::encode_to_slice(Sha256::digest(lines.join(&b'\n')), &mut digits)
            .expect("a SHA-256 has 32 bytes");
        scope.text("", str::from_utf8(&digits).expect("digits are ASCII"))
    };
    Ok(paths.iter().flat_map(|path| queries.iter().map(move |query| text(path, query))).collect())
}

fn sorted<'a>(pairs: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>) -> String {
    let mut pairs: Vec<_> = pairs.filter(|(name, _)| name != "X-Amz-Signature").collect();
    pairs.sort_unstable();
    let pairs: Vec<_> = pairs.iter().map(|(name, value)| format!("{name}={value}")).collect();
    pairs.join("&")
}

/// A line for each header: its values between commas, each run of blanks as one.
fn header_lines(headers: &HeaderMap, signed: &str) -> Vec<u8> {
    let mut lines = Vec::with_capacity(512);
    for name in signed.split(';') {
        lines.extend_from_slice(name.as_bytes());
        lines.push(b':');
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

/// Demands that `Host` and every `x-amz-*` header is `signed`, or is signed `as_parameter`. Otherwise
/// the holder of a link for an upload could add `x-amz-copy-source`, and read other objects.
pub fn check_signed(
    headers: &HeaderMap,
    signed: &str,
    as_parameter: impl Fn(&str) -> bool,
    malformed: Code,
) -> Result<()> {
    let mut names = BTreeSet::new();
    // Repeated names would make a short request a huge canonical one.
    if signed.bytes().any(|byte| byte.is_ascii_uppercase())
        || !signed.split(';').all(|name| names.insert(name))
    {
        return Err(
            malformed.because("SignedHeaders must name each header once, in small letters.")
        );
    }
    // The hash of the body is the last line of every canonical request.
    let matters = |name: &&str| name.starts_with("x-amz-") && *name != CONTENT_SHA256;
    let needed = headers.keys().map(HeaderName::as_str).filter(matters).chain(["host"]);
    let missing: Vec<_> =
        needed.filter(|name| !names.contains(name) && !as_parameter(name)).collect();
    if missing.is_empty() { Ok(()) } else { Err(not_signed(&missing.join(", "))) }
}

/// The refusal of headers that the signature does not cover.
pub fn not_signed(names: &str) -> Error {
    let message = "There were headers present in the request which were not signed.";
    Code::AccessDenied.because(message).detail("HeadersNotSigned", names)
}
