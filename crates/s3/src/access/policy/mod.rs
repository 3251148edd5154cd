//! Bucket, identity and trust policies, in IAM's language.
//!
//! Unknown elements, actions of S3, operators and condition keys are rejected, so no Deny is ignored.
//! Policies are stored as they were sent: the parser must never reject a text that it once accepted.
//! Rules for new policies belong in the `check` functions.

mod actions;
mod claim_rule;
mod condition;
mod dialect;
mod global_key;
mod json;
mod key;
mod minio;
mod network;
mod pattern;
mod principal;
mod resource;
mod statement;
#[cfg(test)]
mod tests;
mod trust;

use crate::{Result, access::request::AnyRequest};
use dialect::{PolicyDialect, PolicyKind, PolicyNeeds, PolicyOrigin};
use json::{PolicyJson, in_statement, malformed};
use model::{AccountName, ContainerName};
use statement::PolicyStatement;
use std::collections::BTreeSet;

pub use dialect::{MINIO_POLICY_ID, MINIO_RULES_ID};
pub use network::CidrRange;
pub(super) use pattern::PolicyEvaluation;
pub(super) use principal::PolicyVerdict;
pub use principal::Principal;
pub use trust::TrustPolicy;

/// The longest policy, in bytes.
const MAX_BYTES: usize = 20 * 1024;

/// The most that the allocator adds to a block.
const ALLOCATION_BYTES: usize = 32;

/// A parsed policy.
#[derive(Debug, Clone)]
pub struct Policy {
    text: String,
    /// `None` if the policy denies everything.
    statements: Option<Vec<PolicyStatement>>,
    origin: PolicyOrigin,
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

    /// Parses a stored policy of a user, group, IAM role, access key or session, and returns it with its
    /// [bytes](Self::bytes). A policy that cannot be parsed denies everything.
    pub fn parse_stored(text: &str) -> (Self, usize) {
        let policy = Self::parse_for_identity(text).unwrap_or_else(|_| Self::deny_all());
        let bytes = policy.bytes();
        (policy, bytes)
    }

    /// An upper estimate of the memory.
    pub fn bytes(&self) -> usize {
        let statements = self.statements.iter().flatten().map(PolicyStatement::bytes);
        let claims = self.needs.claims.len() * 2 * ALLOCATION_BYTES;
        // The statements repeat the text, and actions do so twice.
        size_of::<Self>() + 3 * self.text.len() + claims + statements.sum::<usize>()
    }

    /// The stand-in for a stored policy that cannot be read.
    pub fn deny_all() -> Self {
        let origin = PolicyOrigin::Unmarked;
        Self { text: String::new(), statements: None, origin, needs: PolicyNeeds::default() }
    }

    fn parse(text: &str, kind: PolicyKind) -> Result<Self> {
        let text = model::text::without_bom(text);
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
        let origin = PolicyOrigin::of(members);
        let mut dialect = PolicyDialect {
            kind,
            variables,
            origin,
            issuers: Vec::new(),
            needs: Default::default(),
        };
        let items = members.get("Statement").map(PolicyJson::items).unwrap_or_default();
        if items.is_empty() {
            return Err(malformed("it needs a Statement"));
        }
        if kind == PolicyKind::Trust {
            let issuers = parse_each(items, |json| statement::issuers(json, &dialect))?;
            dialect.issuers = issuers.concat();
        }
        let mut statements = parse_each(items, |json| PolicyStatement::parse(json, &dialect))?;
        statements.shrink_to_fit();
        let statements = Some(statements);
        Ok(Self { text: text.to_owned(), statements, origin, needs: dialect.needs.take() })
    }

    /// Whether the policy tests `s3:TlsVersion`.
    pub fn tests_tls_version(&self) -> bool {
        self.needs.tls_version
    }

    /// Whether the policy's actions and condition keys have MinIO's meaning.
    pub(super) fn is_from_minio(&self) -> bool {
        self.origin.is_minio()
    }

    /// Whether the policy's holders follow MinIO's rules.
    pub(super) fn is_minio_rules(&self) -> bool {
        self.origin == PolicyOrigin::MinioRules
    }

    /// The policy as it was sent, without a byte order mark.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Rejects a new bucket policy with statements that would have no effect.
    pub fn check_for_bucket(&self, bucket: &ContainerName) -> Result<()> {
        self.check_each(|statement| {
            if !statement.applies_to_bucket(bucket.as_str()) {
                return Err(malformed(format!(
                    "each Resource must be arn:aws:s3:::{bucket} or objects in that bucket"
                )));
            }
            statement.principals().iter().try_for_each(Principal::check_form)?;
            statement.check(PolicyKind::Bucket)
        })
    }

    /// Runs a check on each statement, and names the statement that fails.
    fn check_each<'a>(
        &'a self,
        mut check: impl FnMut(&'a PolicyStatement) -> Result<()>,
    ) -> Result<()> {
        for (number, statement) in (1..).zip(self.statements.iter().flatten()) {
            check(statement).map_err(|error| in_statement(number, &statement.sid, error))?;
        }
        Ok(())
    }

    /// Rejects a new access key policy with a Deny that would have no effect. An Allow may list actions that do
    /// not apply to its resources: IAM accepts that, so many policies do.
    pub fn check_for_key(&self) -> Result<()> {
        self.check_each(|statement| {
            if statement.denies() { statement.check(PolicyKind::Identity) } else { Ok(()) }
        })
    }

    /// Rejects a new named, inline or session policy that is malformed, or has a statement without effect.
    pub fn check_identity(text: &str) -> Result<()> {
        let policy = Self::parse_for_identity(text)?;
        policy.check_for_key()?;
        let mut sids = BTreeSet::new();
        policy.check_each(|statement| {
            if !statement.sid.is_empty() && !sids.insert(&statement.sid) {
                return Err(malformed(format!("the Sid {:?} is repeated", statement.sid)));
            }
            if statement.denies() { Ok(()) } else { statement.check_allow(PolicyKind::Identity) }
        })
    }

    pub fn principals(&self) -> impl Iterator<Item = &Principal> {
        self.statements.iter().flatten().flat_map(PolicyStatement::principals)
    }

    /// Whether the policy allows something to callers that are restricted neither by name nor by address.
    pub fn is_public(&self) -> bool {
        self.statements.iter().flatten().any(PolicyStatement::is_public)
    }

    /// Whether an Allow has another principal than `*`.
    pub fn allows_by_name(&self) -> bool {
        let allows = self.statements.iter().flatten().filter(|statement| !statement.denies());
        allows.flat_map(PolicyStatement::principals).any(|named| *named != Principal::Everybody)
    }

    /// Whether the policy denies anything.
    pub fn has_deny(&self) -> bool {
        self.statements.as_ref().is_none_or(|all| all.iter().any(PolicyStatement::denies))
    }

    /// Whether the policy denies reading or listing any objects.
    pub fn denies_reads(&self) -> bool {
        self.statements.as_ref().is_none_or(|all| all.iter().any(PolicyStatement::denies_reads))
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

    /// Why a condition of the statement with this number cannot be decided for the request.
    pub(super) fn doubt(&self, number: usize, request: AnyRequest<'_>) -> Option<&'static str> {
        self.statements.as_ref()?.get(number.checked_sub(1)?)?.doubt(request)
    }
}

/// Parses each statement, and names the statement that fails.
fn parse_each<T>(items: &[PolicyJson], parse: impl Fn(&PolicyJson) -> Result<T>) -> Result<Vec<T>> {
    let parse_numbered = |(number, json): (usize, &PolicyJson)| {
        parse(json).map_err(|error| in_statement(number, statement::sid(json), error))
    };
    (1..).zip(items).map(parse_numbered).collect()
}
