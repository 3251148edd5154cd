//! Authenticates a request by its signature.

use crate::{objects::gateway::Gateway, s3::error::Result};
use http::request::Parts;
use s3::{
    access::S3Caller,
    query::Query,
    route::S3Route,
    signature::{self, BodyFraming, SignatureChain, UnverifiedSignature, unknown_key},
};

/// Verifies the request head, and returns the caller and how to verify the body. The `x-amz-*` parameters of
/// a presigned URL become headers.
pub async fn authenticate(
    gateway: &Gateway,
    head: &mut Parts,
    query: &Query,
    route: &S3Route,
) -> Result<(S3Caller, BodyFraming)> {
    let signature =
        signature::read(head, query, route, gateway.env.now_seconds()).map_err(count_rejection)?;
    let (caller, chain) = verify(gateway, signature).await?;
    Ok((caller, BodyFraming::of(&head.headers, chain)?))
}

/// Verifies a signature with the secret of its access key. Without a signature, the caller is anonymous.
pub async fn verify(
    gateway: &Gateway,
    signature: Option<UnverifiedSignature>,
) -> Result<(S3Caller, Option<SignatureChain>)> {
    let Some(signature) = signature else { return Ok((S3Caller::Anonymous, None)) };
    let unknown = || count_rejection(unknown_key());
    let cached_key = gateway.access_key(signature.key()).await?;
    let key = cached_key.filter(|key| key.info.enabled).ok_or_else(unknown)?;
    let chain = signature.verify_with(&key.verifier).map_err(count_rejection)?;
    let user = gateway.user(&key.info.user).await?.ok_or_else(unknown)?;
    gateway.set_user(&key.info.user);
    Ok((key.caller(user.role), chain))
}

fn count_rejection(error: s3::Error) -> s3::Error {
    metrics::counter!("cairn_gateway_signatures_refused_total", "cause" => error.code.name())
        .increment(1);
    error
}
