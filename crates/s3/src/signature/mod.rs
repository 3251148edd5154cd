//! Signatures: SigV4 in headers, presigned URLs, forms and chunks, and SigV2 in presigned URLs and forms.
//!
//! [`read`] does all checks that need no secret, and returns an [`UnverifiedSignature`]. The gateway looks up its key
//! and calls [`UnverifiedSignature::verify`]. Then [`BodyFraming::of`] determines how the body is protected.

mod canonical;
mod chain;
mod framing;
mod header;
mod presigned;
pub(crate) mod scope;
pub mod share_link;
#[cfg(test)]
pub(crate) mod tests;
mod verify;
mod version2;

pub use canonical::header_lines;
pub use chain::SignatureChain;
pub use framing::BodyFraming;
pub use header::sign;
pub use presigned::{presign, presign_session};
pub use verify::{SignatureVerifier, UnverifiedSignature, unknown_key};
pub(crate) use {
    presigned::is_header,
    scope::{ALGORITHM, CredentialScope},
};

use crate::{Code, Error, Result, query::Query, route::S3Route};
use http::{HeaderMap, header::AUTHORIZATION, request::Parts};

/// The header or form field with the session token of temporary credentials.
pub(crate) const SESSION_TOKEN: &str = "x-amz-security-token";

/// Among the headers that stand for a form's fields, this one marks a form that is signed with SigV4.
pub const FORM_ALGORITHM: &str = "x-amz-algorithm";

/// Reads the signature of a request at the second `now`; an anonymous request has none. The `x-amz-*`
/// parameters of a presigned URL are added to the headers.
///
/// # Errors
/// The signature is malformed, expired, or omits a header that it must cover.
pub fn read(
    head: &mut Parts,
    query: &Query,
    route: &S3Route,
    now: u64,
) -> Result<Option<UnverifiedSignature>> {
    let in_header = head.headers.get(AUTHORIZATION).is_some_and(|value| !value.is_empty());
    let signature = match (in_header, query.is_presigned()) {
        (false, false) => return Ok(None),
        (true, false) => {
            header::imply_empty_body(&mut head.headers);
            header::read(head, query, "s3", now)?
        }
        (false, true) => {
            presigned::add_headers(query, &mut head.headers)?;
            let signature = match query.has("AWSAccessKeyId") || query.has("Signature") {
                true => version2::read(head, query, route, now)?,
                false => presigned::read(head, query, now)?,
            };
            presigned::drop_empty_body_checksum(query, &mut head.headers);
            signature
        }
        (true, true) => {
            let message = "Only one auth mechanism allowed: sign in Authorization or in the URL.";
            return Err(Code::InvalidArgument.because(message));
        }
    };
    with_session_token(signature, &head.headers).map(Some)
}

/// Reads the signature of a call of IAM, STS or an admin API. Such a signature always covers the body, whatever the headers say.
///
/// # Errors
/// The signature is malformed, expired, or made for another service.
pub fn read_form(
    head: &mut Parts,
    body: &[u8],
    service: &str,
    now: u64,
) -> Result<Option<UnverifiedSignature>> {
    let query = Query::parse(head.uri.query().unwrap_or_default())?;
    if query.is_presigned() {
        return Err(Error::not_implemented("presigned calls of IAM, STS and the admin API"));
    }
    if head.headers.get(AUTHORIZATION).is_none_or(|value| value.is_empty()) {
        return Ok(None);
    }
    header::set_body_hash(&mut head.headers, body);
    with_session_token(header::read(head, &query, service, now)?, &head.headers).map(Some)
}

fn with_session_token(
    signature: UnverifiedSignature,
    headers: &HeaderMap,
) -> Result<UnverifiedSignature> {
    let token = headers.get(SESSION_TOKEN).map(|token| token.to_str()).transpose();
    let token = token.map_err(|_| Code::InvalidToken.because("The session token is malformed."))?;
    Ok(signature.with_session_token(token))
}
