//! The callers that a statement is about.

use super::json::{Json, malformed};
use crate::{Result, access::request::Request};
use model::{AccountName, UserName};

/// The verdict of a statement or a policy. A later one overrules an earlier one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// No statement applies.
    Silent,
    /// The caller's account may: the caller's role decides.
    AllowsAccount,
    /// The caller may, by name or as one of everybody.
    AllowsCaller,
    /// The caller may not.
    Denies,
}

impl Verdict {
    pub fn allows(self) -> bool {
        matches!(self, Self::AllowsAccount | Self::AllowsCaller)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Principal {
    Everybody,
    Account(AccountName),
    User(UserName),
}

impl Principal {
    /// Reads the value of `Principal` or `NotPrincipal`.
    pub fn parse_all(json: &Json) -> Result<Vec<Self>> {
        if matches!(json, Json::Text(text) if text == "*") {
            return Ok(vec![Self::Everybody]);
        }
        let unknown = |text: &str| {
            malformed(format!(
                "{text:?} is no principal; use *, the name of an account, \
                 arn:aws:iam::ACCOUNT:root or arn:aws:iam::ACCOUNT:user/NAME"
            ))
        };
        let mut all = Vec::new();
        for (kind, names) in json.only("Principal", &["AWS", "CanonicalUser"])? {
            all.extend(names.each(kind, |text| Self::parse(text).ok_or_else(|| unknown(text)))?);
        }
        if all.is_empty() { Err(unknown("")) } else { Ok(all) }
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

    /// Whether it stands only for users of an account.
    pub fn is_within(&self, owner: &AccountName) -> bool {
        match self {
            Self::Everybody => false,
            Self::Account(account) => account == owner,
            Self::User(user) => user.account() == Some(owner),
        }
    }

    /// The verdict of an Allow for this principal.
    pub fn admits(&self, request: &Request<'_>) -> Verdict {
        match self {
            Self::Everybody => Verdict::AllowsCaller,
            Self::User(user) if request.context.caller.user() == Some(user) => {
                Verdict::AllowsCaller
            }
            Self::Account(account) if request.acting() == Some(account) => Verdict::AllowsAccount,
            Self::User(_) | Self::Account(_) => Verdict::Silent,
        }
    }
}
