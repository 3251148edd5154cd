//! Parsed signatures and their verification.

use super::{
    canonical::{self, StringsToSign},
    chain::SignatureChain,
    scope::{CredentialScope, new_hmac},
};
use crate::{Code, Error, Result};
use base64::{Engine, engine::general_purpose::STANDARD};
use hmac::{Hmac, Mac};
use model::{AccessKeyId, SecretKey};
use sha1::Sha1;
use sha2::Sha256;
use std::sync::OnceLock;

/// The secret of an access key. It caches the signing key of the first day and region that it sees, because
/// deriving one costs four HMACs.
pub struct SignatureVerifier {
    secret: SecretKey,
    cached_key: OnceLock<(CredentialScope, Hmac<Sha256>)>,
}

impl SignatureVerifier {
    /// Creates a verifier for a secret.
    pub fn new(secret: SecretKey) -> Self {
        Self { secret, cached_key: OnceLock::new() }
    }

    /// The secret, with which MinIO's admin API seals its bodies.
    pub fn secret(&self) -> &SecretKey {
        &self.secret
    }

    fn key(&self, scope: &CredentialScope) -> Hmac<Sha256> {
        let (cached_scope, key) =
            self.cached_key.get_or_init(|| (scope.clone(), scope.key(&self.secret)));
        if cached_scope.has_key_of(scope) { key.clone() } else { scope.key(&self.secret) }
    }
}

/// A signature that is not verified yet.
pub struct UnverifiedSignature {
    key: AccessKeyId,
    /// The credential scope; `None` for SigV2.
    scope: Option<CredentialScope>,
    /// The strings that the client may have signed. All mean the same request.
    texts: Vec<String>,
    /// The canonical request of the first string. Forms and SigV2 have none.
    request: Option<Vec<u8>>,
    signature: String,
    session_token: Option<String>,
}

/// The error for an access key that does not exist or is disabled.
pub fn unknown_key() -> Error {
    Code::InvalidAccessKeyId.because("The access key you provided does not exist or is disabled.")
}

impl UnverifiedSignature {
    /// Whether the signature is one of SigV4.
    pub fn is_version_4(&self) -> bool {
        self.scope.is_some()
    }

    pub(crate) fn new(
        key: &str,
        scope: Option<CredentialScope>,
        texts: Vec<String>,
        signature: &str,
    ) -> Result<Self> {
        let key = key.parse().map_err(|_| unknown_key())?;
        Ok(Self {
            key,
            scope,
            texts,
            request: None,
            signature: signature.to_owned(),
            session_token: None,
        })
    }

    pub(super) fn of_request(
        key: &str,
        scope: CredentialScope,
        StringsToSign { texts, request }: StringsToSign,
        signature: &str,
    ) -> Result<Self> {
        Ok(Self { request: Some(request), ..Self::new(key, Some(scope), texts, signature)? })
    }

    /// Adds the request's session token. Some clients send an empty one when they have none.
    pub(crate) fn with_session_token(self, token: Option<&str>) -> Self {
        Self { session_token: token.filter(|token| !token.is_empty()).map(str::to_owned), ..self }
    }

    /// The session token, if the request is signed with temporary credentials.
    pub fn session_token(&self) -> Option<&str> {
        self.session_token.as_deref()
    }

    /// The ID of the signing access key.
    pub fn key(&self) -> &AccessKeyId {
        &self.key
    }

    /// Verifies the signature in constant time. For SigV4, returns the signature chain for the body's chunks.
    ///
    /// # Errors
    /// `SignatureDoesNotMatch`.
    pub fn verify(self, secret: &SecretKey) -> Result<Option<SignatureChain>> {
        self.verify_with(&SignatureVerifier::new(secret.clone()))
    }

    /// Like [`UnverifiedSignature::verify`], with a verifier that is reused for many requests.
    pub fn verify_with(self, verifier: &SignatureVerifier) -> Result<Option<SignatureChain>> {
        let mut chain = self.scope.map(|scope| SignatureChain::new(verifier.key(&scope), scope));
        let is_signed = |text: &String| match &mut chain {
            Some(chain) => chain.accepts(text, &self.signature),
            None => STANDARD.decode(&self.signature).is_ok_and(|given| {
                let key: Hmac<Sha1> = new_hmac(verifier.secret.reveal().as_bytes());
                key.chain_update(text).verify_slice(&given).is_ok()
            }),
        };
        if self.texts.iter().any(is_signed) {
            return Ok(chain);
        }
        let message = "The request signature we calculated does not match the signature you \
                       provided. Check your secret key, and that no proxy changes Host or the path.";
        let error = Code::SignatureDoesNotMatch.because(message).detail("AWSAccessKeyId", self.key);
        // Clients log errors, and the signed texts contain the token.
        if self.session_token.is_some() {
            return Err(error);
        }
        let error = error.detail("StringToSign", self.texts.first().map_or("", String::as_str));
        Err(match self.request {
            Some(request) => error.detail("CanonicalRequest", canonical::redacted(&request)),
            None => error,
        })
    }
}
