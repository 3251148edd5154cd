//! One statement of a policy.

use super::{
    condition::PolicyCondition,
    json::{JsonMembers, PolicyJson, malformed},
    pattern::{self, PolicyEvaluation, PolicyPattern, StepBudget},
    principal::{PolicyVerdict, Principal},
};
use crate::{
    Result,
    access::{action, request::AccessRequest},
};
use model::AccountName;
use std::sync::LazyLock;

const ELEMENTS: [&str; 9] = [
    "Sid",
    "Effect",
    "Principal",
    "NotPrincipal",
    "Action",
    "NotAction",
    "Resource",
    "NotResource",
    "Condition",
];

/// Each known action, in lowercase and in its usual spelling.
static ACTIONS: LazyLock<Vec<(String, String)>> = LazyLock::new(|| {
    action::known_actions().map(|name| (name.to_ascii_lowercase(), name)).collect()
});

/// The parts of the language that a policy uses.
#[derive(Clone, Copy)]
pub struct PolicyDialect {
    pub principals: bool,
    pub variables: bool,
}

/// The values of an element like `Action` or, if `inverted`, like `NotAction`.
#[derive(Debug, Clone)]
struct ElementValues<T> {
    listed: Vec<T>,
    inverted: bool,
}

impl<T> ElementValues<T> {
    fn parse(
        members: &JsonMembers,
        name: &str,
        read: impl Fn(&PolicyJson) -> Result<Vec<T>>,
    ) -> Result<Self> {
        match (members.get(name), members.get(&format!("Not{name}"))) {
            (Some(json), None) => Ok(Self { listed: read(json)?, inverted: false }),
            (None, Some(json)) => Ok(Self { listed: read(json)?, inverted: true }),
            _ => Err(malformed(format!("a statement needs either {name} or Not{name}"))),
        }
    }

    fn has(&self, matches: impl Fn(&T) -> bool) -> bool {
        self.listed.iter().any(matches) != self.inverted
    }
}

#[derive(Debug, Clone)]
pub struct PolicyStatement {
    allows: bool,
    principals: ElementValues<Principal>,
    actions: ElementValues<Vec<u8>>,
    resources: ElementValues<PolicyPattern>,
    conditions: Vec<PolicyCondition>,
}

impl PolicyStatement {
    pub fn parse(json: &PolicyJson, dialect: PolicyDialect) -> Result<Self> {
        let members = json.only("a statement", &ELEMENTS)?;
        let allows = match members.get("Effect").map(|json| json.text("Effect")).transpose()? {
            Some("Allow") => true,
            Some("Deny") => false,
            _ => return Err(malformed("Effect must be Allow or Deny")),
        };
        let principals = principals(members, dialect)?;
        if allows && principals.inverted {
            return Err(malformed("NotPrincipal can only be used with Deny"));
        }
        let resource = |text: &str| resource(text, dialect);
        let conditions = |json| PolicyCondition::parse_all(json, dialect.variables);
        Ok(Self {
            allows,
            principals,
            actions: ElementValues::parse(members, "Action", |json| json.each("Action", action))?,
            resources: ElementValues::parse(members, "Resource", |json| {
                json.each("Resource", resource)
            })?,
            conditions: members.get("Condition").map(conditions).transpose()?.unwrap_or_default(),
        })
    }

    /// Whether each resource of the statement can be the bucket or an object in it.
    pub fn applies_to_bucket(&self, bucket: &str) -> bool {
        let bucket = bucket.as_bytes();
        self.resources.listed.iter().map(PolicyPattern::literal_prefix).all(
            |(fixed, is_whole_pattern)| match fixed.strip_prefix(bucket) {
                Some(rest) => matches!(rest, [] | [b'/', ..]),
                None => !is_whole_pattern && bucket.starts_with(fixed),
            },
        )
    }

    pub fn denies(&self) -> bool {
        !self.allows
    }

    /// The listed principals, including those of `NotPrincipal`.
    pub fn principals(&self) -> &[Principal] {
        &self.principals.listed
    }

    /// Rejects an `Action` that the statement can never apply to, and a Deny's condition value that never matches.
    pub fn check(&self, is_bucket_policy: bool) -> Result<()> {
        if self.denies() {
            self.conditions.iter().try_for_each(PolicyCondition::check_values)?;
        }
        let covers_all_buckets = !is_bucket_policy
            && (self.resources.inverted
                || self
                    .resources
                    .listed
                    .iter()
                    .any(|pattern| pattern.literal_prefix().0.is_empty()));
        let can_be = |kind| self.resources.inverted || self.resources.listed.iter().any(kind);
        let kinds: [fn(&PolicyPattern) -> bool; 2] =
            [PolicyPattern::can_be_bucket, PolicyPattern::can_be_object];
        let [has_bucket, has_object] = kinds.map(can_be);
        let obstacle = |action: &str| match action::is_on_object(action) {
            true if !has_object => Some("it needs a Resource like arn:aws:s3:::BUCKET/*"),
            false if !has_bucket => Some("it needs a Resource like arn:aws:s3:::BUCKET"),
            _ if self.denies() && action == "s3:ListAllMyBuckets" && !covers_all_buckets => {
                Some("only the policy of an access key can deny it, with the Resource *")
            }
            _ if self.denies()
                && !self.conditions.iter().all(|condition| condition.can_hold(action)) =>
            {
                Some("a key in the Condition has no value for this action")
            }
            _ => None,
        };
        for action_pattern in self.actions.listed.iter().filter(|_| !self.actions.inverted) {
            if actions_matching(action_pattern).all(|action| obstacle(action).is_some())
                && let Some(action) = actions_matching(action_pattern).next()
                && let Some(reason) = obstacle(action)
            {
                return Err(malformed(format!(
                    "a statement can never apply to {action}: {reason}"
                )));
            }
        }
        Ok(())
    }

    pub fn is_public(&self) -> bool {
        self.allows
            && self.principals.listed.contains(&Principal::Everybody)
            && !self.conditions.iter().any(PolicyCondition::restricts_callers)
    }

    pub fn allows_outsiders(&self, owner: &AccountName) -> bool {
        self.allows && !self.principals.listed.iter().all(|principal| principal.is_within(owner))
    }

    /// Evaluates the statement. `action` must be lowercase.
    pub fn evaluate(
        &self,
        evaluation: &PolicyEvaluation<'_>,
        action: &str,
        resource: &str,
    ) -> PolicyVerdict {
        let verdict = self.verdict_on_caller(evaluation.request);
        let applies = verdict != PolicyVerdict::NotApplicable
            && self.actions.has(|pattern| pattern::matches(pattern, action, &evaluation.steps))
            && self.resources.has(|pattern| pattern.matches(evaluation, resource))
            // A condition that was evaluated when the multipart upload was created holds for an Allow, and not for a
            // Deny.
            && self.conditions.iter().all(|condition| condition.holds(evaluation).unwrap_or(self.allows));
        if applies { verdict } else { PolicyVerdict::NotApplicable }
    }

    fn verdict_on_caller(&self, request: &AccessRequest<'_>) -> PolicyVerdict {
        let verdict = match self.allows {
            true => self
                .principals
                .listed
                .iter()
                .map(|principal| principal.allow_verdict(request))
                .max(),
            false => self
                .principals
                .has(|principal| principal.allow_verdict(request).allows())
                .then_some(PolicyVerdict::Denies),
        };
        verdict.unwrap_or(PolicyVerdict::NotApplicable)
    }
}

fn principals(members: &JsonMembers, dialect: PolicyDialect) -> Result<ElementValues<Principal>> {
    if dialect.principals {
        return ElementValues::parse(members, "Principal", Principal::parse_all);
    }
    if members.keys().any(|name| name.ends_with("Principal")) {
        return Err(malformed("the policy of an access key must not have a Principal"));
    }
    Ok(ElementValues { listed: vec![Principal::Everybody], inverted: false })
}

/// The known actions that a pattern matches.
fn actions_matching(action_pattern: &[u8]) -> impl Iterator<Item = &'static str> {
    let matching = ACTIONS.iter().filter(move |(lowercase, _)| {
        pattern::matches(action_pattern, lowercase, &StepBudget::default())
    });
    matching.map(|(_, name)| name.as_str())
}

fn action(text: &str) -> Result<Vec<u8>> {
    let action_pattern = pattern::encode_wildcards(&text.to_ascii_lowercase());
    let is_known = actions_matching(&action_pattern).next().is_some();
    match is_known {
        true => Ok(action_pattern),
        false => Err(malformed(format!("the action {text:?} is unknown"))),
    }
}

fn resource(text: &str, dialect: PolicyDialect) -> Result<PolicyPattern> {
    let name = ["arn:aws:s3:::", "arn:aws:s3:*:*:"].iter().find_map(|arn| text.strip_prefix(arn));
    match name.or((text == "*").then_some(text)).filter(|name| !name.is_empty()) {
        Some(name) => PolicyPattern::parse(name, true, dialect.variables),
        None => {
            Err(malformed(format!("{text:?} is not a valid resource; use arn:aws:s3:::BUCKET/KEY")))
        }
    }
}
