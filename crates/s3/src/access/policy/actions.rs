//! The elements `Action` and `NotAction`.

use super::{
    dialect::{PolicyDialect, PolicyKind},
    json::malformed,
};
use crate::{
    Result,
    access::action::{self, ActionBits},
};
use model::{
    Action,
    action::Service,
    wildcard::{self, StepBudget},
};

/// The services whose actions are evaluated.
const SERVICES: [&str; 5] = ["s3", "iam", "sts", "kms", "cairn"];

/// An action's name, possibly with wildcards.
#[derive(Debug, Clone)]
pub struct ActionPattern {
    text: String,
    /// Lowercase, with encoded wildcards.
    encoded: Vec<u8>,
    /// The matching actions of S3.
    pub bits: ActionBits,
}

impl ActionPattern {
    pub fn parse(text: &str, dialect: &PolicyDialect) -> Result<Self> {
        let encoded = wildcard::encode(&text.to_ascii_lowercase());
        let mut parsed = Self { text: text.to_owned(), encoded, bits: 0 };
        parsed.bits = parsed.known().fold(0, |bits, action| bits | action::bit(action));
        let is_valid = match dialect.kind {
            PolicyKind::Bucket => parsed.known().any(Action::fits_bucket_policy),
            PolicyKind::Identity => {
                parsed.bits != 0 || parsed.service().is_some_and(|service| service != "s3")
            }
            PolicyKind::Trust => parsed.known().any(|action| action.is_of(Service::Sts)),
        };
        if !is_valid {
            return Err(match dialect.kind {
                PolicyKind::Trust => malformed(format!(
                    "a trust policy has sts:AssumeRole or sts:AssumeRoleWithWebIdentity, not {text:?}"
                )),
                _ => parsed.unknown(),
            });
        }
        Ok(parsed)
    }

    fn unknown(&self) -> crate::Error {
        malformed(format!("the action {:?} is unknown", self.text))
    }

    /// The part before the colon, in lowercase, if it is a plain name.
    pub fn service(&self) -> Option<&str> {
        let service = str::from_utf8(&self.encoded[..self.text.find(':')?]).ok()?;
        let is_plain = service.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        (is_plain && !service.is_empty()).then_some(service)
    }

    /// Whether the action belongs to a service that does not exist here, like MinIO's `admin:`.
    pub fn is_foreign(&self) -> bool {
        self.service().is_some_and(|service| !SERVICES.contains(&service))
    }

    /// Whether the pattern is `s3:*`.
    pub fn is_all_of_s3(&self) -> bool {
        self.text.eq_ignore_ascii_case("s3:*")
    }

    pub fn matches(&self, lowercase: &str, steps: &StepBudget) -> bool {
        wildcard::matches_encoded(&self.encoded, lowercase, steps)
    }

    /// The known actions that match.
    pub fn known(&self) -> impl Iterator<Item = Action> {
        let candidates = action::with_prefix(wildcard::before_wildcards(&self.encoded));
        candidates
            .filter(|(name, _)| self.matches(name, &StepBudget::unlimited()))
            .map(|(_, action)| *action)
    }

    /// Rejects an action that looks misspelt, in its name or in its service.
    pub fn check_spelling(&self) -> Result<()> {
        let is_misspelt = match self.text.split_once(':') {
            Some((_, name)) if self.is_foreign() => action::known_action(&format!("s3:{name}"))
                .is_some_and(|known| {
                    known.name().contains("Object") || known.name().contains("Bucket")
                }),
            _ => self.known().next().is_none(),
        };
        if is_misspelt { Err(self.unknown()) } else { Ok(()) }
    }
}
