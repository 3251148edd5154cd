//! Presigned URLs: the headers that they carry, and their SigV4 signatures.

use super::{
    canonical,
    chain::SignatureChain,
    scope::{
        ALGORITHM, CredentialScope, MAX_SKEW_SECONDS, check_algorithm, format_time, parse_time,
    },
    verify::UnverifiedSignature,
};
use crate::{
    Code, Result, checksum,
    query::{Query, escape},
    time,
};
use http::{HeaderMap, HeaderName, HeaderValue, Request, header::HOST, request::Parts};
use model::{AccessKeyId, SecretKey};

const MALFORMED: Code = Code::AuthorizationQueryParametersError;

/// The maximum lifetime of a SigV4 presigned URL: seven days.
const MAX_LIFETIME_SECONDS: i64 = 7 * 24 * 60 * 60;

/// The names of the signature's parameters, without `x-amz-`.
const SIGNATURE_PARAMETERS: [&str; 6] =
    ["algorithm", "credential", "date", "expires", "signature", "signedheaders"];

pub fn read(head: &Parts, query: &Query, now: u64) -> Result<UnverifiedSignature> {
    let get = |name| {
        query
            .get(name)
            .ok_or_else(|| MALFORMED.because(format!("The presigned URL has no {name}.")))
    };
    check_algorithm(get("X-Amz-Algorithm")?, MALFORMED)?;
    let (time, signed, signature) =
        (get("X-Amz-Date")?, get("X-Amz-SignedHeaders")?, get("X-Amz-Signature")?);
    let (key, scope) = CredentialScope::read(get("X-Amz-Credential")?, "s3", time, MALFORMED)?;
    check_lifetime(time, get("X-Amz-Expires")?, now)?;
    let as_parameter = |header: &str| is_parameter(query, header);
    canonical::check_signed(&head.headers, signed, as_parameter, MALFORMED)?;
    let signed = canonical::strings_to_sign(head, query, signed, &scope)?;
    UnverifiedSignature::of_request(key, scope, signed, signature)
}

/// A presigned URL for reading `path` at `origin`, valid for `lifetime` seconds from `now`. The path is already
/// escaped and may have a query, and `origin` is like `https://s3.example:9000`.
///
/// # Errors
/// Origin and path do not form a URL.
pub fn presign(
    place: (&str, &str),
    key: (&AccessKeyId, &SecretKey),
    now: u64,
    lifetime: u64,
) -> Result<String> {
    presign_session(place, key, None, now, lifetime)
}

/// Like [`presign`], with the session token of temporary credentials.
///
/// # Errors
/// Origin and path do not form a URL.
pub fn presign_session(
    (origin, path): (&str, &str),
    (key, secret): (&AccessKeyId, &SecretKey),
    token: Option<&str>,
    now: u64,
    lifetime: u64,
) -> Result<String> {
    let time = format_time(now);
    let credential = format!("{key}/{}/us-east-1/s3/aws4_request", &time[..8]);
    let separator = if path.contains('?') { '&' } else { '?' };
    let mut url = format!(
        "{origin}{path}{separator}X-Amz-Algorithm={ALGORITHM}&X-Amz-Credential={}&X-Amz-Date={time}\
         &X-Amz-Expires={lifetime}&X-Amz-SignedHeaders=host",
        escape(&credential)
    );
    if let Some(token) = token {
        url.extend(["&X-Amz-Security-Token=", &escape(token)]);
    }
    let host = origin.split_once("://").unwrap_or_default().1;
    let request = Request::get(&url).header(HOST, host).body(());
    let (head, ()) =
        request.map_err(|_| Code::InvalidURI.because("The URL is not valid."))?.into_parts();
    let (_, scope) = CredentialScope::read(&credential, "s3", &time, MALFORMED)?;
    let query = Query::parse(head.uri.query().unwrap_or_default())?;
    let texts = canonical::strings_to_sign(&head, &query, "host", &scope)?.texts;
    Ok(format!(
        "{url}&X-Amz-Signature={}",
        SignatureChain::new(scope.key(secret), scope).sign(&texts[0])
    ))
}

fn check_lifetime(time: &str, lifetime: &str, now: u64) -> Result<()> {
    let (Some(start), Ok(lifetime)) = (parse_time(time), lifetime.parse::<i64>()) else {
        let message = "X-Amz-Date must be like 20130524T000000Z, and X-Amz-Expires a number.";
        return Err(MALFORMED.because(message));
    };
    if !(0..=MAX_LIFETIME_SECONDS).contains(&lifetime) {
        let message =
            format!("X-Amz-Expires must be 1 to {MAX_LIFETIME_SECONDS} seconds (a week).");
        return Err(Code::AccessDenied.because(message));
    }
    if start.saturating_sub(now) > MAX_SKEW_SECONDS {
        let error = Code::AccessDenied.because("Request is not valid yet");
        return Err(error.detail("X-Amz-Date", time).detail("ServerTime", time::iso(now)));
    }
    check_expiry(start + lifetime.unsigned_abs(), now)
        .map_err(|error| error.detail("X-Amz-Expires", lifetime))
}

/// Rejects a presigned URL from the second `end` on.
pub fn check_expiry(end: u64, now: u64) -> Result<()> {
    if now < end {
        return Ok(());
    }
    let error = Code::AccessDenied.because("Request has expired");
    Err(error.detail("Expires", time::iso(end)).detail("ServerTime", time::iso(now)))
}

/// Whether a parameter of a presigned URL, or a form field, stands for an `x-amz-*` header.
pub fn is_header(name: &str) -> bool {
    name.split_at_checked("x-amz-".len()).is_some_and(|(prefix, rest)| {
        prefix.eq_ignore_ascii_case("x-amz-")
            && !SIGNATURE_PARAMETERS.iter().any(|part| part.eq_ignore_ascii_case(rest))
    })
}

fn is_parameter(query: &Query, header: &str) -> bool {
    is_header(header) && query.iter().any(|(name, _)| name.eq_ignore_ascii_case(header))
}

/// Adds the parameters that stand for headers. A header of the same name must have the same value.
pub fn add_headers(query: &Query, headers: &mut HeaderMap) -> Result<()> {
    for (name, text) in query.iter().filter(|(name, _)| is_header(name)) {
        let (Ok(header), Ok(value)) =
            (HeaderName::try_from(name), HeaderValue::try_from(text.trim()))
        else {
            let message =
                format!("The parameter {name} has characters that are not valid in a header.");
            return Err(Code::InvalidArgument.because(message));
        };
        if headers.get_all(&header).iter().any(|sent| sent != value) {
            return Err(canonical::not_signed(header.as_str()));
        }
        headers.insert(header, value);
    }
    Ok(())
}

/// Drops the checksum of an empty body. The JavaScript SDK signs it into every presigned upload URL, since it
/// has no body yet.
pub fn drop_empty_body_checksum(query: &Query, headers: &mut HeaderMap) {
    for (name, text) in query.iter() {
        if let Some(algorithm) = checksum::algorithm_of_header(name)
            && text == checksum::encode(&checksum::sum(algorithm, b""))
        {
            headers.remove(checksum::header(algorithm));
            headers.remove("x-amz-sdk-checksum-algorithm");
        }
    }
}
