//! The names of identities, and the numbers of accounts.

use crate::{AccountName, Error, UserName};
use serde::{Deserialize, Serialize};
use std::{fmt, str::FromStr};

/// The 12-digit number that stands for an account in ARNs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AccountNumber(u64);

/// The kind of an [`Identity`](super::Identity).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum IdentityKind {
    /// The groups, policies and limits of a [`User`](crate::User).
    User,
    /// A group of users.
    Group,
    /// An IAM role, which callers assume through STS.
    Role,
    /// A named policy.
    Policy,
    /// An OIDC provider. Its name is the issuer without the scheme.
    Provider,
}

/// The key of an [`Identity`](super::Identity).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct IdentityName {
    /// The account. Operators, resellers and their IAM roles have none.
    pub account: Option<AccountName>,
    /// The kind.
    pub kind: IdentityKind,
    /// The name within account and kind.
    pub name: String,
}

impl AccountNumber {
    const MAX: u64 = 999_999_999_999;

    /// Returns `None` for more than 12 digits, and for 0, which stands for no account in ARNs.
    pub fn new(number: u64) -> Option<Self> {
        (1..=Self::MAX).contains(&number).then_some(Self(number))
    }

    /// The number of an account, from the BLAKE3 of its name. A name that is a valid number is its own number.
    pub fn of(account: &AccountName) -> Self {
        let name = account.as_str();
        Self::from_digits(name).unwrap_or_else(|| Self(short_hash(name) % Self::MAX + 1))
    }

    /// The number.
    pub fn get(self) -> u64 {
        self.0
    }

    fn from_digits(text: &str) -> Option<Self> {
        let is_number = text.len() == 12 && text.bytes().all(|byte| byte.is_ascii_digit());
        text.parse().ok().filter(|_| is_number).and_then(Self::new)
    }
}

impl fmt::Display for AccountNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:012}", self.0)
    }
}

impl FromStr for AccountNumber {
    type Err = Error;
    fn from_str(s: &str) -> Result<Self, Error> {
        Self::from_digits(s)
            .ok_or_else(|| Error::invalid("an account number must have 12 digits, not all zero"))
    }
}

impl IdentityKind {
    /// Every kind, in the order of its wire number (counted from 1).
    pub const ALL: [Self; 5] = [Self::User, Self::Group, Self::Role, Self::Policy, Self::Provider];

    /// The name in messages and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Group => "group",
            Self::Role => "role",
            Self::Policy => "policy",
            Self::Provider => "provider",
        }
    }

    /// Validates a name within an account, by the rules of AWS for groups, roles and policies.
    pub(super) fn check_name(self, name: &str) -> Result<(), Error> {
        let is_word = name.bytes().all(|b| b.is_ascii_alphanumeric() || b"_+=,.@-".contains(&b));
        let word = (is_word, "letters, digits or characters of _+=,.@-");
        let (max, (is_valid, alphabet)) = match self {
            Self::User => return UserName::new(None, name).map(drop),
            Self::Group | Self::Policy => (128, word),
            Self::Role => (64, word),
            Self::Provider => {
                (255, (name.bytes().all(|b| b.is_ascii_graphic()), "printable ASCII characters"))
            }
        };
        if is_valid && (1..=max).contains(&name.len()) {
            return Ok(());
        }
        Err(Error::invalid(format!("a {self} name must have 1 to {max} {alphabet}")))
    }
}

impl fmt::Display for IdentityKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl IdentityName {
    /// Creates a name without validating it.
    pub fn new(account: Option<AccountName>, kind: IdentityKind, name: &str) -> Self {
        Self { account, kind, name: name.to_owned() }
    }

    /// The name of a user's identity.
    pub fn of_user(user: &UserName) -> Self {
        Self::new(user.account().cloned(), IdentityKind::User, user.user())
    }

    /// Parses and validates `account:name`, or a name without an account.
    pub fn parse(kind: IdentityKind, text: &str) -> Result<Self, Error> {
        let name = match text.split_once(':') {
            Some((account, name)) => Self::new(Some(account.parse()?), kind, name),
            None => Self::new(None, kind, text),
        };
        name.check().map(|()| name)
    }

    /// The name of another identity in the same account.
    pub fn sibling(&self, kind: IdentityKind, name: &str) -> Self {
        Self::new(self.account.clone(), kind, name)
    }

    /// The user's name, if this is a valid name of a user.
    pub fn user_name(&self) -> Option<UserName> {
        let is_user = self.kind == IdentityKind::User;
        is_user.then(|| UserName::new(self.account.clone(), &self.name).ok())?
    }

    /// Rejects a name that no identity can have.
    pub fn check(&self) -> Result<(), Error> {
        if self.account.as_ref().is_some_and(|account| account.as_str().contains(':')) {
            let message = format!("an account whose name contains a colon has no {}", self.kind);
            return Err(Error::invalid(message));
        }
        self.kind.check_name(&self.name)
    }

    /// The id of the identity that was created under this name at the time `created`.
    pub fn id_at(&self, created: u64) -> u64 {
        short_hash(&format!("{created} {} {self}", self.kind))
    }
}

impl fmt::Display for IdentityName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(account) = &self.account {
            write!(f, "{account}:")?;
        }
        f.write_str(&self.name)
    }
}

/// The first eight bytes of the BLAKE3, big-endian.
fn short_hash(text: &str) -> u64 {
    let hash = blake3::hash(text.as_bytes());
    u64::from_be_bytes(std::array::from_fn(|at| hash.as_bytes()[at]))
}
