//! Presigned URLs: the headers that they carry, and their signatures of version 4.

use super::{
    canonical,
    chain::Chain,
    proof::Proof,
    scope::{ALGORITHM, MAX_SKEW_SECONDS, Scope, check_algorithm, format_time, parse_time},
};
use crate::{
    Code, Result, checksum,
    query::{Query, escape},
    time,
};
use http::{HeaderMap, HeaderName, HeaderValue, Request, header::HOST, request::Parts};
use model::{AccessKeyId, SecretKey};

const MALFORMED: Code = Code::AuthorizationQueryParametersError;

/// The longest life of a link of version 4: seven days.
const MAX_LIFE_SECONDS: i64 = 7 * 24 * 60 * 60;

/// Behind `x-amz-`, the names of the parts of a signature.
const SIGNING: [&str; 6] =
    ["algorithm", "credential", "date", "expires", "signature", "signedheaders"];

pub fn read(head: &Parts, query: &Query, now: u64) -> Result<Proof> {
    let get =
        |name| query.get(name).ok_or_else(|| MALFORMED.because(format!("The link lacks {name}.")));
    check_algorithm(get("X-Amz-Algorithm")?, MALFORMED)?;
    let (time, signed, signature) =
        (get("X-Amz-Date")?, get("X-Amz-SignedHeaders")?, get("X-Amz-Signature")?);
    let (key, scope) = Scope::read(get("X-Amz-Credential")?, time, MALFORMED)?;
    check_life(time, get("X-Amz-Expires")?, now)?;
    let as_parameter = |header: &str| is_parameter(query, header);
    canonical::check_signed(&head.headers, signed, as_parameter, MALFORMED)?;
    let texts = canonical::texts(head, query, signed, &scope)?;
    Proof::new(key, Some(scope), texts, signature)
}

/// A link that lets anybody read `path` at the host of `origin`, for `life` seconds from `now`. The path is
/// escaped already, and `origin` is like `https://s3.example:9000`.
///
/// # Errors
/// Origin and path make no URL.
pub fn presign(
    (origin, path): (&str, &str),
    (key, secret): (&AccessKeyId, &SecretKey),
    now: u64,
    life: u64,
) -> Result<String> {
    let time = format_time(now);
    let credential = format!("{key}/{}/us-east-1/s3/aws4_request", &time[..8]);
    let link = format!(
        "{origin}{path}?X-Amz-Algorithm={ALGORITHM}&X-Amz-Credential={}&X-Amz-Date={time}\
         &X-Amz-Expires={life}&X-Amz-SignedHeaders=host",
        escape(&credential)
    );
    let host = origin.split_once("://").unwrap_or_default().1;
    let request = Request::get(&link).header(HOST, host).body(());
    let (head, ()) = request.map_err(|_| Code::InvalidURI.because("That is no URL."))?.into_parts();
    let (_, scope) = Scope::read(&credential, &time, MALFORMED)?;
    let query = Query::parse(head.uri.query().unwrap_or_default())?;
    let texts = canonical::texts(&head, &query, "host", &scope)?;
    Ok(format!("{link}&X-Amz-Signature={}", Chain::new(scope.key(secret), scope).sign(&texts[0])))
}

fn check_life(time: &str, life: &str, now: u64) -> Result<()> {
    let (Some(start), Ok(life)) = (parse_time(time), life.parse::<i64>()) else {
        let message = "X-Amz-Date must be like 20130524T000000Z, and X-Amz-Expires a number.";
        return Err(MALFORMED.because(message));
    };
    if !(0..=MAX_LIFE_SECONDS).contains(&life) {
        let message = format!("X-Amz-Expires must be 1 to {MAX_LIFE_SECONDS} seconds (a week).");
        return Err(Code::AccessDenied.because(message));
    }
    if start.saturating_sub(now) > MAX_SKEW_SECONDS {
        let error = Code::AccessDenied.because("Request is not valid yet");
        return Err(error.detail("X-Amz-Date", time).detail("ServerTime", time::iso(now)));
    }
    check_end(start + life.unsigned_abs(), now).map_err(|error| error.detail("X-Amz-Expires", life))
}

/// Refuses a link from the second `end` on.
pub fn check_end(end: u64, now: u64) -> Result<()> {
    if now < end {
        return Ok(());
    }
    let error = Code::AccessDenied.because("Request has expired");
    Err(error.detail("Expires", time::iso(end)).detail("ServerTime", time::iso(now)))
}

/// Whether a parameter of a link, or a field of a form, stands for an `x-amz-*` header.
pub fn is_header(name: &str) -> bool {
    name.split_at_checked("x-amz-".len()).is_some_and(|(prefix, rest)| {
        prefix.eq_ignore_ascii_case("x-amz-")
            && !SIGNING.iter().any(|part| part.eq_ignore_ascii_case(rest))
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
            let message = format!("The parameter {name} has characters that no header can have.");
            return Err(Code::InvalidArgument.because(message));
        };
        if headers.get_all(&header).iter().any(|sent| sent != value) {
            return Err(canonical::not_signed(header.as_str()));
        }
        headers.insert(header, value);
    }
    Ok(())
}

/// The SDK for JavaScript signs the checksum of no bytes into every link for an upload, since it has
/// no body yet.
pub fn drop_checksum_of_nothing(query: &Query, headers: &mut HeaderMap) {
    for (name, text) in query.iter() {
        if let Some(algorithm) = checksum::of_header(name)
            && text == checksum::encode(&checksum::sum(algorithm, b""))
        {
            headers.remove(checksum::header(algorithm));
            headers.remove("x-amz-sdk-checksum-algorithm");
        }
    }
}
