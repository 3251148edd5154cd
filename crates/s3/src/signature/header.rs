//! SigV4 in the `Authorization` header.

use super::{
    canonical,
    chain::{EMPTY_SHA256, SignatureChain},
    framing::{CONTENT_SHA256, UNSIGNED},
    scope::{
        ALGORITHM, CredentialScope, MAX_SKEW_SECONDS, check_algorithm, format_time, parse_time,
    },
    verify::UnverifiedSignature,
};
use crate::{Code, Result, query::Query, time};
use http::{
    HeaderMap, HeaderName, HeaderValue,
    header::{AUTHORIZATION, CONTENT_LENGTH, DATE, TRANSFER_ENCODING},
    request::Parts,
};
use jiff::fmt::rfc2822::DateTimeParser;
use model::{AccessKeyId, SecretKey};
use sha2::{Digest, Sha256};

const MALFORMED: Code = Code::AuthorizationHeaderMalformed;

pub fn read(head: &Parts, query: &Query, service: &str, now: u64) -> Result<UnverifiedSignature> {
    let text = head.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
    let text = text.unwrap_or_default();
    let (algorithm, fields) = text.split_once(' ').unwrap_or((text, ""));
    check_algorithm(algorithm, Code::InvalidArgument)?;
    let field = |name: &str| {
        let field_value = fields.split(',').find_map(|field| field.trim().strip_prefix(name));
        field_value
            .ok_or_else(|| MALFORMED.because(format!("The Authorization header has no {name}.")))
    };
    let (credential, signed, signature) =
        (field("Credential=")?, field("SignedHeaders=")?, field("Signature=")?);
    let (key, scope) =
        CredentialScope::read(credential, service, &checked_time(&head.headers, now)?, MALFORMED)?;
    if !head.headers.contains_key(CONTENT_SHA256) {
        let message = "Missing required header for this request: x-amz-content-sha256.";
        return Err(Code::InvalidRequest.because(message));
    }
    canonical::check_signed(&head.headers, signed, |_| false, MALFORMED)?;
    let signed = canonical::strings_to_sign(head, query, signed, &scope)?;
    UnverifiedSignature::of_request(key, scope, signed, signature)
}

/// Adds `x-amz-content-sha256` with the hash of empty input to a request that has no body. curl 7.88 signs that hash
/// without sending the header.
pub fn imply_empty_body(headers: &mut HeaderMap) {
    if !headers.contains_key(CONTENT_LENGTH) && !headers.contains_key(TRANSFER_ENCODING) {
        headers.entry(CONTENT_SHA256).or_insert(HeaderValue::from_static(EMPTY_SHA256));
    }
}

/// The time of the request in SigV4's format. Rejects a time that is too far from `now`.
fn checked_time(headers: &HeaderMap, now: u64) -> Result<String> {
    let value = headers.get("x-amz-date").or_else(|| headers.get(DATE));
    let text = value.and_then(|value| value.to_str().ok()).unwrap_or_default();
    let parse_http_date =
        || DateTimeParser::new().parse_timestamp(text).ok()?.as_second().try_into().ok();
    let seconds = parse_time(text).or_else(parse_http_date).ok_or_else(|| {
        Code::AccessDenied.because("AWS authentication requires a valid Date or x-amz-date header.")
    })?;
    if seconds.abs_diff(now) <= MAX_SKEW_SECONDS {
        return Ok(format_time(seconds));
    }
    let message = "The difference between the request time and the current time is too large. \
                   Synchronise the client's clock.";
    Err((Code::RequestTimeTooSkewed.because(message))
        .detail("RequestTime", text)
        .detail("ServerTime", time::iso(now))
        .detail("MaxAllowedSkewMilliseconds", MAX_SKEW_SECONDS * 1000))
}

/// Signs a request as a client does, at the second `now`, with all its headers, which must include `Host`. Without
/// `x-amz-content-sha256` the body is not signed. The chain [encodes](SignatureChain::encode) chunks.
///
/// # Errors
/// The URL has escapes that are not UTF-8.
pub fn sign(
    head: &mut Parts,
    key: &AccessKeyId,
    secret: &SecretKey,
    now: u64,
) -> Result<SignatureChain> {
    sign_for(head, "s3", (key, secret), now)
}

/// Sets `x-amz-content-sha256` to the hash of `body`.
pub fn set_body_hash(headers: &mut HeaderMap, body: &[u8]) {
    let hash = HeaderValue::try_from(hex::encode(Sha256::digest(body)));
    headers.insert(CONTENT_SHA256, hash.expect("digits are ASCII"));
}

pub(super) fn sign_for(
    head: &mut Parts,
    service: &str,
    (key, secret): (&AccessKeyId, &SecretKey),
    now: u64,
) -> Result<SignatureChain> {
    let value = |text: &str| HeaderValue::from_str(text).expect("keys, names and times are ASCII");
    let time = format_time(now);
    head.headers.remove(AUTHORIZATION);
    head.headers.insert("x-amz-date", value(&time));
    head.headers.entry(CONTENT_SHA256).or_insert(HeaderValue::from_static(UNSIGNED));
    let mut names: Vec<_> = head.headers.keys().map(HeaderName::as_str).collect();
    names.sort_unstable();
    let signed = names.join(";");
    let credential = format!("{key}/{}/us-east-1/{service}/aws4_request", &time[..8]);
    let (_, scope) = CredentialScope::read(&credential, service, &time, MALFORMED)?;
    let query = Query::parse(head.uri.query().unwrap_or_default())?;
    let texts = canonical::strings_to_sign(head, &query, &signed, &scope)?.texts;
    let mut chain = SignatureChain::new(scope.key(secret), scope);
    let signature = chain.sign(&texts[0]);
    let fields = format!("Credential={credential},SignedHeaders={signed},Signature={signature}");
    head.headers.insert(AUTHORIZATION, value(&format!("{ALGORITHM} {fields}")));
    Ok(chain)
}
