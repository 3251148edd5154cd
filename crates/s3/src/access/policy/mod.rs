//! Bucket policies and access key policies, in IAM's language.
//!
//! Unknown elements, actions, operators and condition keys are rejected, so no statement is ignored.
//! Policies are stored as they were sent: the parser must never reject a text that it once accepted.
//! Rules for new policies belong in [`Policy::check_for_bucket`] and [`Policy::check_for_key`].

mod condition;
mod json;
mod key;
mod network;
mod pattern;
mod principal;
mod statement;
#[cfg(test)]
mod tests;

use crate::{Result, access::request::AccessRequest, confusables};
use json::{PolicyJson, malformed};
use model::{AccountName, ContainerName};
use pattern::PolicyEvaluation;
use statement::{PolicyDialect, PolicyStatement};

pub(super) use principal::PolicyVerdict;
pub use principal::Principal;

/// The longest policy, in bytes.
const MAX_BYTES: usize = 20 * 1024;

/// A parsed bucket policy or access key policy.
#[derive(Debug, Clone)]
pub struct Policy {
    text: String,
    /// `None` if the policy denies everything.
    statements: Option<Vec<PolicyStatement>>,
}

impl Policy {
    /// Parses a bucket policy. Each statement must have principals.
    pub fn parse_for_bucket(text: &str) -> Result<Self> {
        Self::parse(text, true)
    }

    /// Parses an access key's policy. No statement may have a principal.
    pub fn parse_for_key(text: &str) -> Result<Self> {
        Self::parse(text, false)
    }

    /// The stand-in for a stored policy that cannot be read.
    pub fn deny_all() -> Self {
        Self { text: String::new(), statements: None }
    }

    fn parse(text: &str, principals: bool) -> Result<Self> {
        let text = confusables::without_bom(text);
        if text.len() > MAX_BYTES {
            return Err(malformed(format!("it is longer than {MAX_BYTES} bytes")));
        }
        let json = PolicyJson::parse(text)?;
        let members = json.only("the policy", &["Version", "Id", "Statement"])?;
        let has_variables =
            match members.get("Version").map(|json| json.text("Version")).transpose()? {
                Some("2012-10-17") => true,
                Some("2008-10-17") | None => false,
                Some(_) => return Err(malformed("Version must be 2012-10-17")),
            };
        let items = members.get("Statement").map(PolicyJson::items).unwrap_or_default();
        if items.is_empty() {
            return Err(malformed("it needs a Statement"));
        }
        let parse = |json| {
            PolicyStatement::parse(json, PolicyDialect { principals, variables: has_variables })
        };
        let statements = items.iter().map(parse).collect::<Result<_>>()?;
        Ok(Self { text: text.to_owned(), statements: Some(statements) })
    }

    /// The policy as it was sent, without a byte order mark.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Rejects a new bucket policy with statements that would have no effect.
    pub fn check_for_bucket(&self, bucket: &ContainerName) -> Result<()> {
        if !self
            .statements
            .iter()
            .flatten()
            .all(|statement| statement.applies_to_bucket(bucket.as_str()))
        {
            let reason =
                format!("each Resource must be arn:aws:s3:::{bucket} or objects in that bucket");
            return Err(malformed(reason));
        }
        self.principals().try_for_each(Principal::check_form)?;
        self.statements.iter().flatten().try_for_each(|statement| statement.check(true))
    }

    /// Rejects a new access key policy with a Deny that would have no effect. An Allow may list actions that do
    /// not apply to its resources: IAM accepts that, so many policies do.
    pub fn check_for_key(&self) -> Result<()> {
        self.statements
            .iter()
            .flatten()
            .filter(|statement| statement.denies())
            .try_for_each(|statement| statement.check(false))
    }

    /// The principals in the policy.
    pub fn principals(&self) -> impl Iterator<Item = &Principal> {
        self.statements.iter().flatten().flat_map(PolicyStatement::principals)
    }

    /// Whether the policy allows something to callers that are restricted neither by name nor by address.
    pub fn is_public(&self) -> bool {
        self.statements.iter().flatten().any(PolicyStatement::is_public)
    }

    /// Whether the policy allows something to callers outside the account `owner`.
    pub fn allows_outsiders(&self, owner: &AccountName) -> bool {
        self.statements.iter().flatten().any(|statement| statement.allows_outsiders(owner))
    }

    /// Evaluates the policy for a request.
    pub(super) fn evaluate(&self, request: &AccessRequest<'_>) -> PolicyVerdict {
        let Some(statements) = &self.statements else { return PolicyVerdict::Denies };
        let (action, resource) = (request.action.to_ascii_lowercase(), request.resource());
        let evaluation = PolicyEvaluation::new(request);
        let verdicts =
            statements.iter().map(|statement| statement.evaluate(&evaluation, &action, &resource));
        let verdict = verdicts.max().unwrap_or(PolicyVerdict::NotApplicable);
        if evaluation.steps.is_exhausted() { PolicyVerdict::TooCostly } else { verdict }
    }
}
