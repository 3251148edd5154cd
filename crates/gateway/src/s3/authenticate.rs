//! Authenticates a request by its signature.

use crate::{http::body::RequestPayload, objects::gateway::Gateway, s3::error::Result};
use bytes::Bytes;
use client::ContainerName;
use http::request::Parts;
use replication::account::SITE_HEADER;
use s3::{
    Code,
    access::S3Caller,
    operation::Operation,
    query::Query,
    route::S3Route,
    signature::{self, BodyFraming, SignatureChain, UnverifiedSignature, unknown_key},
};

const FOREIGN_TOKEN: &str = "This cluster did not issue the session token for this access key. With a \
    permanent key, unset AWS_SESSION_TOKEN.";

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
    let is_site = route.operation == Operation::Replica && head.headers.contains_key(SITE_HEADER);
    let (caller, chain) = match signature {
        Some(signature) if is_site => Box::pin(verify_site(gateway, signature)).await?,
        signature => verify(gateway, signature, route.bucket.as_ref()).await?,
    };
    Ok((caller, BodyFraming::of(&head.headers, chain)?))
}

/// Reads the body of a call of an admin API, verifies the signature over it, and counts the call against the signer's
/// limits.
pub async fn read_signed(
    gateway: &Gateway,
    head: &mut Parts,
    mut payload: RequestPayload,
    max_bytes: usize,
) -> Result<(S3Caller, Bytes)> {
    gateway.check_level().await?;
    if !head.headers.contains_key(http::header::AUTHORIZATION) {
        return Err(s3::Error::denied("the call must be signed with an access key").into());
    }
    gateway.reserve(None, payload.length().unwrap_or(u64::MAX).min(max_bytes as u64)).await?;
    let body = payload.collect(max_bytes).await?;
    let signature = signature::read_form(head, &body, "s3", gateway.env.now_seconds());
    let (caller, _) = verify(gateway, signature.map_err(count_rejection)?, None).await?;
    gateway.admit()?;
    Ok((caller, body))
}

/// Verifies the signature of the other site of an account mirror. Strangers do not learn which accounts have one.
async fn verify_site(
    gateway: &Gateway,
    signature: UnverifiedSignature,
) -> Result<(S3Caller, Option<SignatureChain>)> {
    let id = signature.key().clone();
    let unknown = || {
        gateway.note_unknown_key(&id);
        count_rejection(unknown_key())
    };
    let number = id.as_str().parse().map_err(|_: model::Error| unknown())?;
    let key = gateway.site_key(number).await?.ok_or_else(unknown)?;
    let chain = signature.verify_with(&key.verifier).map_err(|_| unknown())?;
    Ok((gateway.identify_site(&key), chain))
}

/// Verifies a signature with the secret of its access key or session. Without a signature, the caller is anonymous.
pub async fn verify(
    gateway: &Gateway,
    signature: Option<UnverifiedSignature>,
    bucket: Option<&ContainerName>,
) -> Result<(S3Caller, Option<SignatureChain>)> {
    let Some(signature) = signature else { return Ok((S3Caller::Anonymous, None)) };
    let id = signature.key().clone();
    let reject = |error| {
        gateway.note_claimed_key(&id);
        count_rejection(error)
    };
    let reject_unknown = |error| {
        gateway.note_unknown_key(&id);
        count_rejection(error)
    };
    let Some(token) = signature.session_token() else {
        let key = gateway
            .access_key_for(&id, bucket)
            .await?
            .ok_or_else(|| reject_unknown(unknown_key()))?;
        let chain = signature.verify_with(&key.verifier);
        let unknown = || {
            // Anybody may know a key's ID, so only its signature puts the request under its name.
            if chain.is_ok() {
                gateway.note_rejected_signer(&key.details.user, &id);
            }
            reject(unknown_key())
        };
        if let Some(reason) = key.details.denial(gateway.env.now_seconds()) {
            gateway.note_invalid_credential(reason, Some(key.details.user.clone()));
            return Err(unknown().into());
        }
        if let Err(error) = &chain {
            return Err(reject(error.clone()).into());
        }
        let caller = gateway.identify_key(&key).await?.ok_or_else(unknown)?;
        return Ok((caller, chain?));
    };
    let opened = gateway.session_tokens.open(gateway.master_key().await?, &id, token);
    let Some(opened) = opened else {
        let exists = matches!(gateway.access_key(&id).await, Ok(Some(_)));
        let error = Code::InvalidToken.because(FOREIGN_TOKEN);
        return Err(if exists { reject(error) } else { reject_unknown(error) }.into());
    };
    let chain = signature.verify_with(&opened.verifier).map_err(reject)?;
    gateway.note_claimed_key(&id);
    let caller = Box::pin(gateway.identify_session(&opened.session)).await?;
    let ended = || {
        let (code, message, reason) = match opened.session.is_expired(gateway.env.now_seconds()) {
            true => {
                (Code::ExpiredToken, "The provided token has expired.", "the session has expired")
            }
            false => (
                Code::InvalidToken,
                "The session was revoked or the link was ended, its user or account was suspended, or the key that requested it was changed, is disabled or has expired.",
                "the session was revoked",
            ),
        };
        gateway.note_invalid_credential(reason, Some(opened.session.user_name()));
        reject(code.because(message))
    };
    Ok((caller.ok_or_else(ended)?, chain))
}

fn count_rejection(error: s3::Error) -> s3::Error {
    metrics::counter!("cairn_gateway_signatures_refused_total", "cause" => error.code.name())
        .increment(1);
    error
}
