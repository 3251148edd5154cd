//! Policy principals.

use super::json::{PolicyJson, malformed};
use crate::{Error, Result, access::request::AccessRequest};
use model::{AccountName, UserName};

/// The verdict of a statement or a policy. Later variants override earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PolicyVerdict {
    /// No statement applies.
    NotApplicable,
    /// The caller's account is allowed, so the caller's role decides.
    AllowsAccount,
    /// The caller is allowed, by name or through `*`.
    AllowsCaller,
    /// An explicit Deny applies.
    Denies,
    /// Evaluation exceeded the step budget, so a Deny may have been missed.
    TooCostly,
}

impl PolicyVerdict {
    pub fn allows(self) -> bool {
        matches!(self, Self::AllowsAccount | Self::AllowsCaller)
    }
}

/// The callers that a statement applies to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Principal {
    /// All callers, including anonymous ones.
    Everybody,
    /// The users of an account.
    Account(AccountName),
    /// One user.
    User(UserName),
}

impl Principal {
    /// Parses the value of `Principal` or `NotPrincipal`.
    pub(super) fn parse_all(json: &PolicyJson) -> Result<Vec<Self>> {
        if matches!(json, PolicyJson::Text(text) if text == "*") {
            return Ok(vec![Self::Everybody]);
        }
        let unknown = |text: &str| {
            malformed(format!(
                "{text:?} is not a valid principal; use *, an account name, \
                 arn:aws:iam::ACCOUNT:root or arn:aws:iam::ACCOUNT:user/NAME"
            ))
        };
        let mut principals = Vec::new();
        for (kind, names) in json.only("Principal", &["AWS", "CanonicalUser"])? {
            principals
                .extend(names.each(kind, |text| Self::parse(text).ok_or_else(|| unknown(text)))?);
        }
        if principals.is_empty() { Err(unknown("")) } else { Ok(principals) }
    }

    fn parse(text: &str) -> Option<Self> {
        if text.contains('*') {
            return (text == "*").then_some(Self::Everybody);
        }
        let Some(arn) = text.strip_prefix("arn:") else {
            return text.parse().ok().map(Self::Account);
        };
        let (account, name) = arn.strip_prefix("aws:iam::")?.split_once(':')?;
        // Operators and resellers have no account.
        let account = if account.is_empty() { None } else { Some(account.parse().ok()?) };
        match name {
            "root" => account.map(Self::Account),
            _ => UserName::new(account, name.strip_prefix("user/")?).ok().map(Self::User),
        }
    }

    /// Rejects `ACCOUNT:USER`, which would parse as the name of an account that can have no users.
    pub(super) fn check_form(&self) -> Result<()> {
        if let Self::Account(name) = self
            && let Some((account, user)) = name.as_str().split_once(':')
        {
            let arn = format!("arn:aws:iam::{account}:user/{user}");
            return Err(malformed(format!("write the principal {:?} as {arn:?}", name.as_str())));
        }
        Ok(())
    }

    /// The error for a policy whose principal does not exist.
    pub fn not_found_error(&self) -> Error {
        let name = match self {
            Self::Everybody => "*".to_owned(),
            Self::Account(account) => format!("the account {account}"),
            Self::User(user) => format!("the user {user}"),
        };
        malformed(format!("a principal refers to {name}, which does not exist"))
    }

    /// Whether the principal covers only users of the account `owner`.
    pub(super) fn is_within(&self, owner: &AccountName) -> bool {
        match self {
            Self::Everybody => false,
            Self::Account(account) => account == owner,
            Self::User(user) => user.account() == Some(owner),
        }
    }

    /// The verdict of an Allow for this principal.
    pub(super) fn allow_verdict(&self, request: &AccessRequest<'_>) -> PolicyVerdict {
        match self {
            Self::Everybody => PolicyVerdict::AllowsCaller,
            Self::User(user) if request.context.caller.user() == Some(user) => {
                PolicyVerdict::AllowsCaller
            }
            Self::Account(account) if request.acting_account() == Some(account) => {
                PolicyVerdict::AllowsAccount
            }
            Self::User(_) | Self::Account(_) => PolicyVerdict::NotApplicable,
        }
    }
}
