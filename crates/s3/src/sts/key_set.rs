//! The public keys of an OIDC provider: a JSON Web Key Set (RFC 7517).

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, RSA_PKCS1_2048_8192_SHA256, RsaPublicKeyComponents, UnparsedPublicKey,
};
use serde_json::Value;

/// Bounds the work for a token without a key ID, which is tried with every key.
const MAX_KEYS_TRIED: usize = 16;

/// The keys for RS256 and ES256, with their IDs.
#[derive(Default)]
pub struct KeySet(Vec<(Option<String>, PublicKey)>);

pub(super) enum PublicKey {
    Rsa(RsaPublicKeyComponents<Vec<u8>>),
    /// An uncompressed point.
    P256(Vec<u8>),
}

impl KeySet {
    /// Parses a key set, and skips keys for other algorithms and uses. `None` if the JSON is not a key set.
    pub fn parse(json: &[u8]) -> Option<Self> {
        let json: Value = serde_json::from_slice(json).ok()?;
        let entry =
            |key: &Value| Some((key["kid"].as_str().map(str::to_owned), PublicKey::parse(key)?));
        Some(Self(json["keys"].as_array()?.iter().filter_map(entry).collect()))
    }

    /// The keys that may have made a signature.
    pub(super) fn candidates(&self, algorithm: &str, id: Option<&str>) -> Vec<&PublicKey> {
        let fitting = self.0.iter().filter(|(own_id, key)| {
            key.algorithm() == algorithm && id.zip(own_id.as_deref()).is_none_or(|(a, b)| a == b)
        });
        fitting.map(|(_, key)| key).take(MAX_KEYS_TRIED).collect()
    }
}

impl PublicKey {
    fn parse(json: &Value) -> Option<Self> {
        let bytes = |name: &str| BASE64.decode(json[name].as_str()?.trim_end_matches('=')).ok();
        // Providers in Java often write a leading zero, which ring rejects.
        let integer = |name: &str| -> Option<Vec<u8>> {
            Some(bytes(name)?.into_iter().skip_while(|byte| *byte == 0).collect())
        };
        let key = match (json["kty"].as_str()?, json["crv"].as_str()) {
            ("RSA", _) => Self::Rsa(RsaPublicKeyComponents { n: integer("n")?, e: integer("e")? }),
            ("EC", Some("P-256")) => Self::P256([vec![4], bytes("x")?, bytes("y")?].concat()),
            _ => return None,
        };
        let allows = |name: &str, value: &str| json[name].is_null() || json[name] == value;
        (allows("use", "sig") && allows("alg", key.algorithm())).then_some(key)
    }

    fn algorithm(&self) -> &'static str {
        match self {
            Self::Rsa(_) => "RS256",
            Self::P256(_) => "ES256",
        }
    }

    pub(super) fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        match self {
            Self::Rsa(key) => key.verify(&RSA_PKCS1_2048_8192_SHA256, message, signature).is_ok(),
            Self::P256(point) => UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, point)
                .verify(message, signature)
                .is_ok(),
        }
    }
}
