//! Signatures: version 4 in headers, links, forms and chunks, and version 2 in links and forms.
//!
//! [`read`] checks all that needs no secret, and gives a [`Proof`]. The gateway looks its key up and
//! calls [`Proof::verify`]. Then [`Framing::of`] tells how the body is protected.

mod canonical;
mod chain;
mod framing;
mod header;
mod link;
mod proof;
pub(crate) mod scope;
#[cfg(test)]
pub(crate) mod tests;
mod version2;

pub use chain::Chain;
pub use framing::Framing;
pub use header::sign;
pub use link::presign;
pub use proof::{Proof, Verifier, unknown_key};
pub(crate) use {
    link::is_header,
    scope::{ALGORITHM, Scope},
};

use crate::{Code, Result, query::Query, route::Route};
use http::{HeaderMap, header::AUTHORIZATION, request::Parts};

/// Reads the signature of a request at the second `now`; an anonymous request has none. The
/// `x-amz-*` parameters of a link are added to the headers.
///
/// # Errors
/// The signature is malformed, out of date, or leaves out a header that it must cover.
pub fn read(head: &mut Parts, query: &Query, route: &Route, now: u64) -> Result<Option<Proof>> {
    let in_header = head.headers.get(AUTHORIZATION).is_some_and(|value| !value.is_empty());
    let proof = match (in_header, query.is_link()) {
        (false, false) => return Ok(None),
        (true, false) => header::read(head, query, now)?,
        (false, true) => {
            link::add_headers(query, &mut head.headers)?;
            let proof = match query.has("AWSAccessKeyId") || query.has("Signature") {
                true => version2::read(head, query, route, now)?,
                false => link::read(head, query, now)?,
            };
            link::drop_checksum_of_nothing(query, &mut head.headers);
            proof
        }
        (true, true) => {
            let message = "Only one auth mechanism allowed: sign in Authorization or in the URL.";
            return Err(Code::InvalidArgument.because(message));
        }
    };
    refuse_tokens(&head.headers)?;
    Ok(Some(proof))
}

/// Refuses the tokens of temporary credentials. Some clients send an empty one for none.
pub(crate) fn refuse_tokens(headers: &HeaderMap) -> Result<()> {
    if headers.get("x-amz-security-token").is_none_or(|token| token.is_empty()) {
        return Ok(());
    }
    let message = "Cairn issues no security tokens. Sign with the access key alone.";
    Err(Code::InvalidToken.because(message))
}
