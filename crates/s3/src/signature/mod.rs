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
#[cfg(test)]
pub(crate) mod tests;
mod verify;
mod version2;

pub use chain::SignatureChain;
pub use framing::BodyFraming;
pub use header::sign;
pub use presigned::presign;
pub use verify::{SignatureVerifier, UnverifiedSignature, unknown_key};
pub(crate) use {
    presigned::is_header,
    scope::{ALGORITHM, CredentialScope},
};

use crate::{Code, Result, query::Query, route::S3Route};
use http::{HeaderMap, header::AUTHORIZATION, request::Parts};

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
            header::read(head, query, now)?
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
    reject_session_token(&head.headers)?;
    Ok(Some(signature))
}

/// Rejects the session tokens of temporary credentials. An empty header is accepted: some clients send it when they
/// have no token.
pub(crate) fn reject_session_token(headers: &HeaderMap) -> Result<()> {
    if headers.get("x-amz-security-token").is_none_or(|token| token.is_empty()) {
        return Ok(());
    }
    let message = "Cairn does not support session tokens. Sign with only the access key.";
    Err(Code::InvalidToken.because(message))
}
