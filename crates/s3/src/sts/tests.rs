use super::*;
use crate::{Code, Result};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use model::{IdentityKind, IdentityName, Session};
use proptest::{prelude::*, sample::Index};
use ring::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair},
};
use serde_json::{Value, json};

const NOW: u64 = 1000;

struct Provider(EcdsaKeyPair);

/// `base` with the members of `changes`. A null removes a member.
fn with(mut base: Value, changes: &Value) -> Value {
    let members = base.as_object_mut().unwrap();
    members.extend(changes.as_object().cloned().unwrap_or_default());
    members.retain(|_, value| !value.is_null());
    base
}

impl Provider {
    fn new() -> Self {
        let random = SystemRandom::new();
        let key = EcdsaKeyPair::generate_pkcs8(&ES256, &random).unwrap();
        Self(EcdsaKeyPair::from_pkcs8(&ES256, key.as_ref(), &random).unwrap())
    }

    fn keys(&self, changes: &Value) -> KeySet {
        let (x, y) = self.0.public_key().as_ref()[1..].split_at(32);
        let (x, y) = (BASE64.encode(x), BASE64.encode(y));
        let key = with(json!({"kty": "EC", "crv": "P-256", "kid": "1", "x": x, "y": y}), changes);
        KeySet::parse(json!({"keys": [{"kty": "oct"}, key]}).to_string().as_bytes()).unwrap()
    }

    fn sign(&self, header: &Value, claims: &Value) -> String {
        let header = with(json!({"alg": "ES256", "kid": "1"}), header);
        let claims = with(json!({"sub": "ann", "exp": NOW + 1}), claims);
        let text = [header, claims].map(|part| BASE64.encode(part.to_string())).join(".");
        let signature = self.0.sign(&SystemRandom::new(), text.as_bytes()).unwrap();
        format!("{text}.{}", BASE64.encode(signature))
    }

    fn verify(&self, token: &str) -> Result<VerifiedToken> {
        WebToken::parse(token)?.verify(&self.keys(&Value::Null), NOW)
    }
}

#[test]
fn a_rejection_names_the_failed_check() {
    let provider = Provider::new();
    let header = |header| provider.sign(&header, &Value::Null);
    let claims = |claims| provider.sign(&Value::Null, &claims);
    for (token, expected) in [
        ("a.b".to_owned(), "not a signed JWT"),
        (header(json!({"alg": "none"})), "RS256 or ES256"),
        (header(json!({"alg": "HS256"})), "RS256 or ES256"),
        (header(json!({"alg": "RS256"})), "does not publish"),
        (header(json!({"kid": "2"})), "does not publish"),
        (header(json!({"crit": ["b64"]})), "(crit)"),
        (Provider::new().sign(&Value::Null, &Value::Null), "wrong signature"),
        (claims(json!({"exp": NOW})), "expired at"),
        (claims(json!({"exp": -1})), "expired at"),
        (claims(json!({"exp": null})), "no expiry"),
        (claims(json!({"nbf": "later"})), "not a number"),
        (claims(json!({"nbf": NOW + 61})), "not valid before"),
        (claims(json!({"iat": NOW + 61})), "not valid before"),
        (claims(json!({"sub": ""})), "(sub)"),
        (claims(json!({"a": "a".repeat(15_000)})), "longer than"),
    ] {
        let message = provider.verify(&token).unwrap_err().message;
        assert!(message.contains(expected), "{message} lacks {expected}");
    }
    for token in [header(json!({"kid": null})), claims(json!({"nbf": NOW + 60})) + "\n"] {
        assert_eq!(provider.verify(&token).unwrap().subject, "ann");
    }
}

#[test]
fn keys_for_other_purposes_are_skipped() {
    let provider = Provider::new();
    let token = provider.sign(&Value::Null, &Value::Null);
    for change in [json!({"use": "enc"}), json!({"alg": "ES384"}), json!({"crv": "P-384"})] {
        assert!(!WebToken::parse(&token).unwrap().has_key_in(&provider.keys(&change)));
    }
}

#[test]
fn nested_claims_are_flattened_and_replace_no_outer_claim() {
    let provider = Provider::new();
    let claims = json!({"a": {"b": "inner", "c": {"d": [1, true, "x", {}]}}, "a.b": "outer"});
    let token = provider.verify(&provider.sign(&Value::Null, &claims)).unwrap();
    assert_eq!(token.claim("a.b"), ["outer"]);
    assert_eq!(token.claim("a.c.d"), ["1", "true", "x"]);
}

fn session(subject: String, policy: Option<String>) -> Session {
    Session {
        principal: IdentityName::new(None, IdentityKind::Role, "ops"),
        identity_id: 1,
        session_generation: 2,
        cluster_generation: 3,
        parent_key: "PARENT".parse().ok(),
        parent_generation: 0,
        name: "job".to_owned(),
        issuer: None,
        claims: [("sub".to_owned(), vec![subject.clone()])].into(),
        subject,
        policy,
        issued: 4,
        expires: 5,
    }
}

#[test]
fn a_session_that_could_not_be_opened_is_not_issued() {
    let issued = SessionKey::new(&[1; 32]).issue(&session("a".repeat(3000), None), [0; 18]);
    assert_eq!(issued.err().unwrap().code, Code::PackedPolicyTooLarge);
}

/// The token with one other character, with one more, and truncated.
fn altered(token: &str, at: Index, new: &str) -> Vec<String> {
    let (start, end) = token.split_at(at.index(token.len()));
    let all = [[start, new, &end[1..]].concat(), [start, new, end].concat(), start.to_owned()];
    all.into_iter().filter(|text| text != token).collect()
}

fn any_json() -> impl Strategy<Value = Value> {
    let text = "RSA|EC|P-256|RS256|AQAB|\\PC{0,8}".prop_map(Value::from);
    let leaf = prop_oneof![text, any::<f64>().prop_map(Value::from)];
    leaf.prop_recursive(3, 24, 6, |inner| {
        let members =
            prop::collection::vec(("alg|kid|kty|crv|[nexy]|exp|nbf|sub", inner.clone()), 0..6);
        prop_oneof![
            prop::collection::vec(inner, 0..4).prop_map(Value::from),
            members.prop_map(Value::from_iter)
        ]
    })
}

proptest! {
    #[test]
    fn a_session_token_opens_only_unaltered_with_its_key_in_its_cluster(
        subject: String, policy: Option<String>, salt: [u8; 18], at: Index, new in "[!-~]",
    ) {
        let (key, session) = (SessionKey::new(&[1; 32]), session(subject, policy));
        let TemporaryKey { id, secret, token } = key.issue(&session, salt).unwrap();
        let (opened, opened_secret) = key.open(&id, &token).unwrap();
        prop_assert_eq!((&opened, opened_secret.reveal()), (&session, secret.reveal()));
        let other = key.issue(&session, salt.map(|byte| !byte)).unwrap();
        prop_assert_ne!(other.secret.reveal(), secret.reveal());
        prop_assert!(key.open(&other.id, &token).is_none());
        prop_assert!(SessionKey::new(&[2; 32]).open(&id, &token).is_none());
        for token in altered(&token, at, &new) {
            prop_assert!(key.open(&id, &token).is_none());
        }
    }

    #[test]
    fn a_web_token_is_valid_only_unaltered(groups: [String; 2], at: Index, new in "[!-~]") {
        let provider = Provider::new();
        let token = provider.sign(&Value::Null, &json!({"groups": groups}));
        prop_assert_eq!(provider.verify(&token).unwrap().claim("groups").to_vec(), groups);
        for token in altered(&token, at, &new) {
            prop_assert!(provider.verify(&token).is_err());
        }
    }

    #[test]
    fn no_input_causes_a_panic(header in any_json(), claims in any_json(), key in any_json(), text: String) {
        let provider = Provider::new();
        let token = provider.sign(&header, &claims);
        let _ = WebToken::parse(&token).and_then(|token| token.verify(&provider.keys(&key), NOW));
        prop_assert!(provider.verify(&text).is_err() && KeySet::parse(text.as_bytes()).is_none());
        prop_assert!(SessionKey::new(&[1; 32]).open(&"KEY".parse().unwrap(), &text).is_none());
    }
}
