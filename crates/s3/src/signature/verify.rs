//! A signature that was read, and its comparison with the right one.

use super::{
    chain::Chain,
    scope::{Scope, keyed},
};
use crate::{Code, Error, Result};
use base64::{Engine, engine::general_purpose::STANDARD};
use hmac::{Hmac, Mac};
use model::{AccessKeyId, SecretKey};
use sha1::Sha1;
use sha2::Sha256;
use std::sync::OnceLock;

/// The secret of an access key. It remembers the signing key of the first day and region that it
/// meets, because deriving one takes four HMACs.
pub struct Verifier {
    secret: SecretKey,
    first: OnceLock<(Scope, Hmac<Sha256>)>,
}

impl Verifier {
    /// Of a secret.
    pub fn new(secret: SecretKey) -> Self {
        Self { secret, first: OnceLock::new() }
    }

    fn key(&self, scope: &Scope) -> Hmac<Sha256> {
        let (first, key) = self.first.get_or_init(|| (scope.clone(), scope.key(&self.secret)));
        if first.has_key_of(scope) { key.clone() } else { scope.key(&self.secret) }
    }
}

/// A signature that is not verified yet.
pub struct Proof {
    key: AccessKeyId,
    /// Version 2 has none.
    scope: Option<Scope>,
    /// The strings that the client may have signed. All mean the same request.
    texts: Vec<String>,
    signature: String,
}

/// The refusal of an access key that does not exist or is disabled.
pub fn unknown_key() -> Error {
    Code::InvalidAccessKeyId.because("The access key you provided does not exist or is disabled.")
}

impl Proof {
    pub(crate) fn new(
        key: &str,
        scope: Option<Scope>,
        texts: Vec<String>,
        signature: &str,
    ) -> Result<Self> {
        let key = key.parse().map_err(|_| unknown_key())?;
        Ok(Self { key, scope, texts, signature: signature.to_owned() })
    }

    /// The access key that the request names.
    pub fn key(&self) -> &AccessKeyId {
        &self.key
    }

    /// Verifies the signature in constant time. One of version 4 begins the chain of the chunks.
    ///
    /// # Errors
    /// `SignatureDoesNotMatch`.
    pub fn verify(self, secret: &SecretKey) -> Result<Option<Chain>> {
        self.verify_by(&Verifier::new(secret.clone()))
    }

    /// As [`Proof::verify`], with a secret that verifies many requests.
    pub fn verify_by(self, verifier: &Verifier) -> Result<Option<Chain>> {
        let mut chain = self.scope.map(|scope| Chain::new(verifier.key(&scope), scope));
        let is_signed = |text: &String| match &mut chain {
            Some(chain) => chain.accepts(text, &self.signature),
            None => STANDARD.decode(&self.signature).is_ok_and(|given| {
                let key: Hmac<Sha1> = keyed(verifier.secret.reveal().as_bytes());
                key.chain_update(text).verify_slice(&given).is_ok()
            }),
        };
        if self.texts.iter().any(is_signed) {
            return Ok(chain);
        }
        let message = "The request signature we calculated does not match the signature you \
                       provided. Check your secret key, and that no proxy changes Host or the path.";
        let error = Code::SignatureDoesNotMatch.because(message).detail("AWSAccessKeyId", self.key);
        Err(error.detail("StringToSign", self.texts.first().map_or("", String::as_str)))
    }
}
