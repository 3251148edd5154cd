//! Trust policies.

use super::{
    Policy, claim_rule::is_shared_issuer, dialect::PolicyKind, json::malformed,
    principal::Principal, statement::PolicyStatement,
};
use crate::{Result, access::arn};
use model::AccountName;

/// A parsed trust policy, which states who may assume an IAM role.
#[derive(Debug, Clone)]
pub struct TrustPolicy(pub(in crate::access) Policy);

impl TrustPolicy {
    pub fn parse(text: &str) -> Result<Self> {
        Policy::parse(text, PolicyKind::Trust).map(Self)
    }

    /// Rejects a new trust policy for a role of `account` that is malformed, has a statement without effect, or is open
    /// to strangers.
    pub fn check(text: &str, account: Option<&AccountName>) -> Result<()> {
        let Self(policy) = Self::parse(text)?;
        policy.check_each(|statement| {
            for principal in statement.principals() {
                check_principal(principal, statement, account)?;
            }
            if statement.denies() {
                statement.check(PolicyKind::Trust)
            } else {
                statement.check_allow(PolicyKind::Trust)
            }
        })
    }

    /// The number of the first statement that does not count, because it is open to all tokens of the issuer.
    pub(in crate::access) fn open_statement(
        &self,
        issuer: &str,
        account: Option<&AccountName>,
    ) -> Option<usize> {
        let mut statements = self.0.statements.iter().flatten();
        Some(statements.position(|statement| statement.is_open_to(issuer, account))? + 1)
    }
}

fn check_principal(
    principal: &Principal,
    statement: &PolicyStatement,
    account: Option<&AccountName>,
) -> Result<()> {
    match principal {
        Principal::Role { .. } => {
            Err(malformed("a role cannot assume a role; name a user or an account"))
        }
        Principal::Provider { account: Some(named), .. }
            if !arn::is_account(named.as_str(), account) =>
        {
            Err(malformed("a Federated principal must be in the role's account"))
        }
        Principal::Provider { issuer, .. } if statement.is_open_to(issuer, account) => {
            Err(malformed(claim_needed(issuer)))
        }
        Principal::Everybody if account.is_none() && !statement.denies() => Err(malformed(
            "a role without an account has access to all accounts, and must not trust *",
        )),
        other => other.check_form(),
    }
}

fn claim_needed(issuer: &str) -> String {
    let need = if is_shared_issuer(issuer) {
        format!(
            "everybody can get a token from {issuer}, so the role must require a claim that names the \
             owner in full, such as sub, repository_owner, namespace_path, email or hd"
        )
    } else {
        "a role without an account has access to all accounts, so it must require a claim, such as sub \
         or groups"
            .to_owned()
    };
    format!(
        "{need}. These do not count: aud, azp and iss, the value *, and the operators with Not, \
         IfExists, ForAllValues or Null"
    )
}
