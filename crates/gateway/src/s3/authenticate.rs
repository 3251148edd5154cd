//! Finds the sender of a request by its signature.

use crate::{objects::gateway::Gateway, s3::refusal::Result};
use http::request::Parts;
use s3::{
    access::Caller,
    query::Query,
    route::Route,
    signature::{self, Chain, Framing, Proof, unknown_key},
};

/// Verifies the head of a request, and tells how its body must be verified. The `x-amz-*` parameters
/// of a link become headers.
pub async fn authenticate(
    gateway: &Gateway,
    head: &mut Parts,
    query: &Query,
    route: &Route,
) -> Result<(Caller, Framing)> {
    let proof =
        signature::read(head, query, route, gateway.seams.now_seconds()).map_err(counted)?;
    let (caller, chain) = verify(gateway, proof).await?;
    Ok((caller, Framing::of(&head.headers, chain)?))
}

/// Verifies a signature with the secret of its access key. Without one the caller is anonymous.
pub async fn verify(gateway: &Gateway, proof: Option<Proof>) -> Result<(Caller, Option<Chain>)> {
    let Some(proof) = proof else { return Ok((Caller::Anonymous, None)) };
    let unknown = || counted(unknown_key());
    let found = gateway.access_key(proof.key()).await?;
    let key = found.filter(|key| key.info.enabled).ok_or_else(unknown)?;
    let chain = proof.verify_by(&key.verifier).map_err(counted)?;
    let user = gateway.user(&key.info.user).await?.ok_or_else(unknown)?;
    Ok((key.holder(user.role), chain))
}

fn counted(error: s3::Error) -> s3::Error {
    metrics::counter!("cairn_gateway_signatures_refused_total", "cause" => error.code.name())
        .increment(1);
    error
}
