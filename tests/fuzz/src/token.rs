//! Fuzzes web identity tokens, key sets and session tokens. No input is itself a valid token.
//!
//! An input of the form `HEADER|CLAIMS|KEY SET`, each in JSON, is also signed, to reach the code behind the signature.

use crate::{NOW, accepted, constant};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use ring::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair},
};
use s3::sts::{KeySet, SessionKey, WebToken};
use std::sync::LazyLock;

static PROVIDER: LazyLock<(EcdsaKeyPair, KeySet)> = LazyLock::new(|| {
    let random = SystemRandom::new();
    let key = EcdsaKeyPair::generate_pkcs8(&ES256, &random).expect("randomness");
    let key = EcdsaKeyPair::from_pkcs8(&ES256, key.as_ref(), &random).expect("a new key is valid");
    let (x, y) = key.public_key().as_ref()[1..].split_at(32);
    let (x, y) = (BASE64.encode(x), BASE64.encode(y));
    let set = format!(r#"{{"keys":[{{"kty":"EC","crv":"P-256","kid":"1","x":"{x}","y":"{y}"}}]}}"#);
    (key, KeySet::parse(set.as_bytes()).expect("the set is valid"))
});

pub fn run(input: &[u8]) -> bool {
    let (text, (key, keys)) = (String::from_utf8_lossy(input), &*PROVIDER);
    let verify =
        |token: &str, keys: &KeySet| accepted(accepted(WebToken::parse(token))?.verify(keys, NOW));
    assert!(verify(&text, keys).is_none());
    for token in [&*text, &BASE64.encode(input)] {
        assert!(SessionKey::new(&[1; 32]).open(&constant("KEY"), token).is_none());
    }
    let parts: Vec<_> = input.splitn(3, |byte| *byte == b'|').collect();
    let [header, claims, other_keys] = parts[..] else { return WebToken::parse(&text).is_ok() };
    let signed = [header, claims].map(|part| BASE64.encode(part)).join(".");
    let signature = key.sign(&SystemRandom::new(), signed.as_bytes()).expect("randomness");
    let token = format!("{signed}.{}", BASE64.encode(signature));
    assert!(KeySet::parse(other_keys).is_none_or(|keys| verify(&token, &keys).is_none()));
    let Some(verified) = verify(&token, keys) else { return false };
    assert_eq!(verified.claim("sub"), [verified.subject.as_str()]);
    assert!(constant::<f64>(&verified.claim("exp")[0]) > NOW as f64);
    true
}
