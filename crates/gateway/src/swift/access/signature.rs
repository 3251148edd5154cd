//! Signatures of temporary URLs and forms: an HMAC of the allowed request, under a key in the metadata of the account
//! or container.

use crate::{
    objects::gateway::Gateway,
    swift::{error::SwiftError, path::SwiftAccount},
};
use base64::{
    Engine, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use client::{ContainerName, Properties};
use hmac::{Hmac, KeyInit, Mac};
use sha1::Sha1;
use sha2::{Sha256, Sha512};

/// The supported digests.
pub const DIGESTS: [&str; 3] = ["sha1", "sha256", "sha512"];

/// The maximum length of a signature.
const MAX_BYTES: usize = 256;

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum HmacDigest {
    Sha1,
    Sha256,
    Sha512,
}

/// A signature presented by a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HmacSignature {
    digest: HmacDigest,
    bytes: Vec<u8>,
}

impl HmacSignature {
    /// Parses hexadecimal digits, whose count determines the digest, or `digest:base64`.
    pub fn parse(text: &str) -> Option<Self> {
        if text.len() > MAX_BYTES {
            return None;
        }
        match text.split_once(':') {
            Some((name, encoded)) => {
                let digest = match name {
                    "sha1" => HmacDigest::Sha1,
                    "sha256" => HmacDigest::Sha256,
                    "sha512" => HmacDigest::Sha512,
                    _ => return None,
                };
                let standard = encoded.replace('-', "+").replace('_', "/");
                Some(Self { digest, bytes: BASE64.decode(standard).ok()? })
            }
            None => {
                let bytes = hex::decode(text).ok()?;
                let digest = match bytes.len() {
                    20 => HmacDigest::Sha1,
                    32 => HmacDigest::Sha256,
                    64 => HmacDigest::Sha512,
                    _ => return None,
                };
                Some(Self { digest, bytes })
            }
        }
    }

    /// Verifies in constant time that this is the HMAC of `message` under `key`.
    pub fn verify(&self, key: &str, message: &[u8]) -> bool {
        fn verify_mac<M: Mac + KeyInit>(key: &str, message: &[u8], signature: &[u8]) -> bool {
            <M as KeyInit>::new_from_slice(key.as_bytes())
                .is_ok_and(|mac| mac.chain_update(message).verify_slice(signature).is_ok())
        }
        match self.digest {
            HmacDigest::Sha1 => verify_mac::<Hmac<Sha1>>(key, message, &self.bytes),
            HmacDigest::Sha256 => verify_mac::<Hmac<Sha256>>(key, message, &self.bytes),
            HmacDigest::Sha512 => verify_mac::<Hmac<Sha512>>(key, message, &self.bytes),
        }
    }
}

/// A signing key and its scope.
pub struct TempUrlKey {
    pub key: String,
    /// Whether the key belongs to the account instead of the container.
    pub is_account_key: bool,
}

/// The account's and the container's signing keys.
///
/// # Errors
/// The cluster is unavailable.
pub async fn keys(
    gateway: &Gateway,
    account: &SwiftAccount,
    container: &ContainerName,
) -> Result<Vec<TempUrlKey>, SwiftError> {
    let keys_of = |properties: &Properties, is_account_key| {
        let values = model::TEMP_URL_KEYS.iter().filter_map(|name| properties.get(*name).cloned());
        values
            .filter(|key| !key.is_empty())
            .map(move |key| TempUrlKey { key, is_account_key })
            .collect::<Vec<_>>()
    };
    let mut keys = Vec::new();
    if let Some(record) = gateway.account(&account.name).await? {
        keys.extend(keys_of(&record.properties, true));
    }
    if let Some(record) = gateway.container(&account.name, container).await? {
        keys.extend(keys_of(&record.properties, false));
    }
    Ok(keys)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::swift::access::grant::SignatureGrant;
    use http::Method;
    use proptest::prelude::*;

    #[test]
    fn signatures_are_read_in_every_form() {
        // RFC 2202 and RFC 4231, the second test cases.
        let (key, message) = ("Jefe", b"what do ya want for nothing?".as_slice());
        let hex = [
            "effcdf6ae5eb2fa2d27416d5f184df9c259a7c79",
            "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843",
            "164b7a7bfcf819e2e395fbe73b56e0a387bd64222e831fd610270cd7ea2505549758bf75c05a994a6d034f65\
             f8f0e6fdcaeab1a34d4a6b4b636e070a38bce737",
        ];
        for (name, text) in DIGESTS.into_iter().zip(hex) {
            let signature = HmacSignature::parse(text).unwrap();
            assert!(signature.verify(key, message), "{name}");
            assert!(!signature.verify(key, b"else") && !signature.verify("key", message));
            let bytes = hex::decode(text).unwrap();
            let padded = base64::engine::general_purpose::STANDARD.encode(&bytes);
            let url = base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(&bytes);
            for encoded in [padded, url] {
                assert_eq!(
                    HmacSignature::parse(&format!("{name}:{encoded}")),
                    Some(signature.clone())
                );
            }
            let short = format!("{name}:{}", BASE64.encode(&bytes[..8]));
            assert!(!HmacSignature::parse(&short).unwrap().verify(key, message));
        }
        for text in ["", "xx", "abcd", "md5:abcd", "sha1:*", ":", &"a".repeat(1000)] {
            assert_eq!(HmacSignature::parse(text), None, "{text}");
        }
    }

    #[test]
    fn grant_covers_the_signed_method_and_reads_within_the_key_scope() {
        let account = |name| SwiftAccount::parse(name).unwrap();
        let name = |text: &str| text.parse::<ContainerName>().unwrap();
        let grant = |method, is_account_key| SignatureGrant {
            method,
            account: account("AUTH_a"),
            container: name("c"),
            is_account_key,
        };
        let cases = [
            (Method::GET, false, Method::GET, "AUTH_a", "c", true, true),
            (Method::GET, false, Method::GET, "AUTH_a", "c", false, true),
            (Method::GET, false, Method::GET, "AUTH_a", "d", true, false),
            (Method::GET, true, Method::GET, "AUTH_a", "d", true, true),
            (Method::GET, true, Method::GET, "AUTH_b", "c", true, false),
            (Method::GET, true, Method::PUT, "AUTH_a", "c", true, false),
            (Method::PUT, true, Method::PUT, "AUTH_a", "c", true, true),
            (Method::PUT, true, Method::PUT, "AUTH_a", "c", false, false),
            (Method::PUT, true, Method::PUT, "AUTH_a", "d", true, false),
            (Method::PUT, true, Method::GET, "AUTH_a", "c", true, false),
            (Method::DELETE, true, Method::PUT, "AUTH_a", "c", true, false),
        ];
        for (
            signed_method,
            is_account_wide,
            method,
            in_account,
            container,
            targets_object,
            expected,
        ) in cases
        {
            let covers = grant(signed_method.clone(), is_account_wide).covers(
                &method,
                &account(in_account),
                Some(&name(container)),
                targets_object,
            );
            assert_eq!(
                covers, expected,
                "{signed_method} {is_account_wide} {method} {in_account} {container}"
            );
        }
        let grant = grant(Method::GET, true);
        assert!(!grant.covers(&Method::GET, &account("AUTH_a"), None, false));
    }

    proptest! {
        #[test]
        fn arbitrary_signatures_do_not_verify(text in "(sha1|sha256|md5)?:?[0-9a-zA-Z+/=_-]{0,140}|\\PC{0,40}", key in any::<String>()) {
            if let Some(signature) = HmacSignature::parse(&text) {
                prop_assert!(!signature.verify(&key, text.as_bytes()));
            }
        }

        #[test]
        fn signature_verifies_only_with_its_key(key in any::<String>(), message in any::<Vec<u8>>()) {
            let mac = <Hmac<Sha256> as KeyInit>::new_from_slice(key.as_bytes()).unwrap();
            let bytes = mac.chain_update(&message).finalize().into_bytes();
            let signature = HmacSignature::parse(&hex::encode(bytes)).unwrap();
            prop_assert!(signature.verify(&key, &message));
            let other = format!("{key}x");
            prop_assert!(!signature.verify(&other, &message));
            let encoded = format!("sha256:{}", BASE64.encode(bytes));
            prop_assert_eq!(HmacSignature::parse(&encoded), Some(signature));
        }
    }
}
