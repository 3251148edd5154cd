//! Web identity tokens: signed JSON Web Tokens (RFC 7519). Errors name the failed check, and never quote the token.

use super::KeySet;
use crate::{Code, Error, Result, time};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use serde_json::Value;
use std::collections::{BTreeMap, VecDeque};

/// AWS's limit.
const MAX_TOKEN_BYTES: usize = 20_000;

/// The limit of OpenID Connect Core, section 2.
const MAX_SUBJECT_BYTES: usize = 255;

/// How far the provider's clock may be ahead of the cluster's.
const CLOCK_SKEW_SECONDS: u64 = 60;

/// The start of the flattened names in `_claim_names`.
const REFERENCES: &str = "_claim_names.";

/// A token that is not verified yet.
pub struct WebToken<'a> {
    signed_text: &'a str,
    header: Value,
    payload: Value,
    signature: Vec<u8>,
}

/// A token whose signature and times are valid. The caller checks the audience.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedToken {
    /// The claim `sub`.
    pub subject: String,
    /// All claims as texts. The names of nested claims are joined with dots.
    pub claims: BTreeMap<String, Vec<String>>,
}

fn invalid(problem: &str) -> Error {
    Code::InvalidIdentityToken.because(format!("The web identity token {problem}."))
}

impl<'a> WebToken<'a> {
    /// Parses a token. SDKs send a file's content as it is, so white space around the token is ignored.
    pub fn parse(text: &'a str) -> Result<Self> {
        if text.len() > MAX_TOKEN_BYTES {
            return Err(invalid("is longer than 20,000 characters"));
        }
        let token = Self::split(text.trim()).ok_or_else(|| invalid("is not a signed JWT"))?;
        if !matches!(token.algorithm(), "RS256" | "ES256") {
            return Err(invalid("must be signed with RS256 or ES256"));
        }
        if !token.header["crit"].is_null() {
            return Err(invalid("needs an unsupported extension (crit)"));
        }
        Ok(token)
    }

    fn split(text: &'a str) -> Option<Self> {
        let object = |part: &str| {
            serde_json::from_slice(&BASE64.decode(part).ok()?).ok().filter(Value::is_object)
        };
        let (signed_text, signature) = text.rsplit_once('.')?;
        let (header, payload) = signed_text.split_once('.')?;
        let signature = BASE64.decode(signature).ok()?;
        Some(Self { signed_text, header: object(header)?, payload: object(payload)?, signature })
    }

    fn algorithm(&self) -> &str {
        self.header["alg"].as_str().unwrap_or_default()
    }

    /// The issuer that the token claims. Only that issuer's keys may verify the token.
    pub fn issuer(&self) -> &str {
        self.payload["iss"].as_str().unwrap_or_default()
    }

    /// Whether the set has a key that fits the token's algorithm and key ID.
    pub fn has_key_in(&self, keys: &KeySet) -> bool {
        !keys.candidates(self.algorithm(), self.header["kid"].as_str()).is_empty()
    }

    /// Verifies the signature, and the times against `now`, in seconds since 1970.
    ///
    /// # Errors
    /// `InvalidIdentityToken` or `ExpiredTokenException`.
    pub fn verify(&self, keys: &KeySet, now: u64) -> Result<VerifiedToken> {
        let keys = keys.candidates(self.algorithm(), self.header["kid"].as_str());
        if keys.is_empty() {
            return Err(invalid("is signed with a key that its issuer does not publish"));
        }
        if !keys.iter().any(|key| key.verifies(self.signed_text.as_bytes(), &self.signature)) {
            return Err(invalid("has a wrong signature"));
        }
        let expires = self.time("exp")?.ok_or_else(|| invalid("has no expiry (exp)"))?;
        if expires <= now {
            let message = format!("The web identity token expired at {}.", time::iso(expires));
            return Err(Code::ExpiredTokenException.because(message));
        }
        let start = self.time("nbf")?.max(self.time("iat")?).unwrap_or(0);
        if start > now.saturating_add(CLOCK_SKEW_SECONDS) {
            return Err(invalid(&format!("is not valid before {}", time::iso(start))));
        }
        let subject = self.payload["sub"].as_str().unwrap_or_default();
        if !(1..=MAX_SUBJECT_BYTES).contains(&subject.len()) {
            return Err(invalid("needs a subject (sub) of 1 to 255 bytes"));
        }
        Ok(VerifiedToken { subject: subject.to_owned(), claims: flatten(&self.payload) })
    }

    fn time(&self, claim: &str) -> Result<Option<u64>> {
        let malformed = || invalid(&format!("has a time ({claim}) that is not a number"));
        let seconds = self.payload.get(claim).map(|time| time.as_f64().ok_or_else(malformed));
        Ok(seconds.transpose()?.map(|seconds| seconds as u64))
    }
}

impl VerifiedToken {
    /// The values of a claim; none if the token lacks it.
    pub fn claim(&self, name: &str) -> &[String] {
        self.claims.get(name).map_or(&[], Vec::as_slice)
    }
}

/// The claim `name`, or the claim that it is nested in, if the token refers to another source for its values: in
/// `_claim_names` (OpenID Connect Core, section 5.6.2), or with Entra ID's `hasgroups`.
pub fn referred_claim<'a>(
    claims: &'a BTreeMap<String, Vec<String>>,
    name: &str,
) -> Option<&'a str> {
    let has_groups = claims.get("hasgroups").is_some_and(|values| *values != ["false"]);
    if name == "groups" && has_groups && claims.get(name).is_none_or(Vec::is_empty) {
        return Some("groups");
    }
    let covers = |referred: &&str| {
        name.strip_prefix(*referred).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    let from_references = claims.range::<String, _>(REFERENCES.to_owned()..);
    from_references.map_while(|(key, _)| key.strip_prefix(REFERENCES)).find(covers)
}

/// Works from the outside in, so that a nested claim never replaces or extends an outer one of the same name.
fn flatten(payload: &Value) -> BTreeMap<String, Vec<String>> {
    let text = |value: &Value| match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        _ => None,
    };
    let (mut claims, mut objects) = (BTreeMap::new(), VecDeque::from([(String::new(), payload)]));
    while let Some((prefix, object)) = objects.pop_front() {
        for (name, value) in object.as_object().into_iter().flatten() {
            if value.is_object() {
                objects.push_back((format!("{prefix}{name}."), value));
                continue;
            }
            let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            let values: Vec<_> = items.iter().filter_map(text).collect();
            claims.entry(format!("{prefix}{name}")).or_insert(values);
        }
    }
    claims
}
