//! Bucket, identity and trust policies, in IAM's language.
//!
//! Unknown elements, actions of S3, operators and condition keys are rejected, so no Deny is ignored.
//! Policies are stored as they were sent: the parser must never reject a text that it once accepted.
//! Rules for new policies belong in the `check` functions.

mod actions;
mod condition;
mod dialect;
mod global_key;
mod json;
mod key;
mod network;
mod pattern;
mod principal;
mod resource;
mod statement;
#[cfg(test)]
mod tests;

use crate::{Result, access::arn, confusables};
use dialect::{PolicyDialect, PolicyKind, PolicyNeeds};
use json::{PolicyJson, malformed};
use model::{AccountName, ContainerName};
use statement::PolicyStatement;
use std::collections::BTreeSet;

pub use network::CidrRange;
pub(super) use pattern::PolicyEvaluation;
pub(super) use principal::PolicyVerdict;
pub use principal::Principal;

/// The longest policy, in bytes.
const MAX_BYTES: usize = 20 * 1024;

/// A parsed policy.
#[derive(Debug, Clone)]
pub struct Policy {
    text: String,
    /// `None` if the policy denies everything.
    statements: Option<Vec<PolicyStatement>>,
    pub(super) needs: PolicyNeeds,
}

impl Policy {
    /// Parses a bucket policy. Each statement must have principals.
    pub fn parse_for_bucket(text: &str) -> Result<Self> {
        Self::parse(text, PolicyKind::Bucket)
    }

    /// Parses an access key's policy. No statement may have a principal.
    pub fn parse_for_key(text: &str) -> Result<Self> {
        let policy = Self::parse_for_identity(text)?;
        if policy.needs.lenient_principal {
            return Err(malformed("the policy of an access key must not have a Principal"));
        }
        Ok(policy)
    }

    /// Parses the policy of a user, group, IAM role or session. Actions of unknown services never match.
    pub fn parse_for_identity(text: &str) -> Result<Self> {
        Self::parse(text, PolicyKind::Identity)
    }

    /// The stand-in for a stored policy that cannot be read.
    pub fn deny_all() -> Self {
        Self { text: String::new(), statements: None, needs: PolicyNeeds::default() }
    }

    fn parse(text: &str, kind: PolicyKind) -> Result<Self> {
        let text = confusables::without_bom(text);
        if text.len() > MAX_BYTES {
            return Err(malformed(format!("it is longer than {MAX_BYTES} bytes")));
        }
        let json = PolicyJson::parse(text)?;
        // MinIO writes `ID`, and an empty version if the policy had none.
        let members = json.only("the policy", &["Version", "Id", "ID", "Statement"])?;
        let version = members.get("Version").map(|json| json.text("Version")).transpose()?;
        let variables = match version {
            Some("2012-10-17") => true,
            Some("") if kind == PolicyKind::Identity => true,
            Some("2008-10-17") | None => false,
            Some(_) => return Err(malformed("Version must be 2012-10-17")),
        };
        let mut dialect =
            PolicyDialect { kind, variables, issuers: Vec::new(), needs: Default::default() };
        if version == Some("") || members.contains_key("ID") {
            dialect.require_iam_level();
        }
        let items = members.get("Statement").map(PolicyJson::items).unwrap_or_default();
        if items.is_empty() {
            return Err(malformed("it needs a Statement"));
        }
        for json in items.iter().filter(|_| kind == PolicyKind::Trust) {
            let issuers = statement::issuers(json, &dialect)?;
            dialect.issuers.extend(issuers);
        }
        let statements = items.iter().map(|json| PolicyStatement::parse(json, &dialect));
        let statements = Some(statements.collect::<Result<_>>()?);
        Ok(Self { text: text.to_owned(), statements, needs: dialect.needs.take() })
    }

    /// Whether releases from before the feature level of IAM cannot read the policy, and would deny everything.
    pub fn needs_iam_level(&self) -> bool {
        self.needs.iam_level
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
        self.statements
            .iter()
            .flatten()
            .try_for_each(|statement| statement.check(PolicyKind::Bucket))
    }

    /// Rejects a new access key policy with a Deny that would have no effect. An Allow may list actions that do
    /// not apply to its resources: IAM accepts that, so many policies do.
    pub fn check_for_key(&self) -> Result<()> {
        self.statements
            .iter()
            .flatten()
            .filter(|statement| statement.denies())
            .try_for_each(|statement| statement.check(PolicyKind::Identity))
    }

    /// Rejects a new named, inline or session policy that is malformed, or has a statement without effect.
    pub fn check_identity(text: &str) -> Result<()> {
        let policy = Self::parse_for_identity(text)?;
        policy.check_for_key()?;
        let mut sids = BTreeSet::new();
        for statement in policy.statements.iter().flatten() {
            if !statement.sid.is_empty() && !sids.insert(&statement.sid) {
                return Err(malformed(format!("the Sid {:?} is repeated", statement.sid)));
            }
            if !statement.denies() {
                statement.check_allow(PolicyKind::Identity)?;
            }
        }
        Ok(())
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

    /// The verdict, and the number of the first statement that gives it. `None` if the policy cannot be read.
    pub(super) fn evaluate(
        &self,
        evaluation: &PolicyEvaluation<'_>,
    ) -> Option<(PolicyVerdict, usize)> {
        let mut strongest = (PolicyVerdict::NotApplicable, 0);
        for (index, statement) in self.statements.as_ref()?.iter().enumerate() {
            let verdict = statement.evaluate(evaluation);
            if verdict > strongest.0 {
                strongest = (verdict, index + 1);
            }
        }
        Some(strongest)
    }
}

/// A parsed trust policy, which states who may assume an IAM role.
#[derive(Debug, Clone)]
pub struct TrustPolicy(pub(super) Policy);

impl TrustPolicy {
    /// Parses a trust policy.
    pub fn parse(text: &str) -> Result<Self> {
        Policy::parse(text, PolicyKind::Trust).map(Self)
    }

    /// Rejects a new trust policy for a role of `account` that is malformed, or has a statement without effect.
    pub fn check(text: &str, account: Option<&AccountName>) -> Result<()> {
        let Self(policy) = Self::parse(text)?;
        for principal in policy.principals() {
            match principal {
                Principal::Role { .. } => {
                    return Err(malformed(
                        "a role cannot assume a role; name a user or an account",
                    ));
                }
                Principal::Provider { account: Some(named), .. }
                    if !arn::is_account(named.as_str(), account) =>
                {
                    return Err(malformed("a Federated principal must be in the role's account"));
                }
                other => other.check_form()?,
            }
        }
        if account.is_none()
            && policy.statements.iter().flatten().any(PolicyStatement::allows_everybody)
        {
            return Err(malformed(
                "a role without an account has access to all accounts, and must not trust *",
            ));
        }
        policy.statements.iter().flatten().try_for_each(|statement| match statement.denies() {
            true => statement.check(PolicyKind::Trust),
            false => statement.check_allow(PolicyKind::Trust),
        })
    }
}
