//! Users, their roles and their keys.

use crate::{AccountName, Error, ErrorKind, Subject, Suspension};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::{fmt, str::FromStr, sync::Arc};

/// The privilege that a call requires, from lowest to highest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Right {
    /// No credentials are needed, as for logging in.
    Anyone,
    /// Any authenticated user or daemon, whatever its role.
    Known,
    /// Read the call's account and everything in it.
    Read,
    /// Change the containers and objects of the call's account.
    Write,
    /// Change the call's account itself.
    Manage,
    /// Create, delete and list accounts.
    Accounts,
    /// Inspect and administer the cluster, including its users.
    Cluster,
    /// Only callers that have the cluster secret.
    Daemon,
}

impl Right {
    /// Whether the right applies to the single account that the call specifies.
    pub fn is_of_account(self) -> bool {
        matches!(self, Self::Read | Self::Write | Self::Manage)
    }
}

/// A user's role, which determines the user's rights.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Full access, including the administration of the cluster.
    Operator,
    /// Full access to all accounts.
    Reseller,
    /// Full access to one account.
    Admin,
    /// Reads and writes the containers and objects of one account.
    Writer,
    /// Reads one account.
    Reader,
    /// No rights of its own, only those that ACLs grant at a gateway.
    Member,
    /// Like a member; at a gateway, its token also gives other users access to service accounts.
    Service,
    /// Sees the cluster's health, activity and space. Changes nothing, and reads no object and no secret.
    Viewer,
}

impl Role {
    /// Every role, in the order of its wire number (counted from 1).
    pub const ALL: [Role; 8] = [
        Self::Operator,
        Self::Reseller,
        Self::Admin,
        Self::Writer,
        Self::Reader,
        Self::Member,
        Self::Service,
        Self::Viewer,
    ];

    /// The name in commands and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Operator => "operator",
            Self::Reseller => "reseller",
            Self::Admin => "admin",
            Self::Writer => "writer",
            Self::Reader => "reader",
            Self::Member => "member",
            Self::Service => "service",
            Self::Viewer => "viewer",
        }
    }

    /// Whether users with this role belong to one account.
    pub fn is_of_account(self) -> bool {
        !matches!(self, Self::Operator | Self::Reseller | Self::Viewer)
    }

    /// Whether the role shows the health, the activity and the space of the whole cluster.
    pub fn sees_cluster(self) -> bool {
        matches!(self, Self::Operator | Self::Viewer)
    }

    /// The role's highest right at metadata nodes. It includes all lower rights.
    pub fn reach(self) -> Right {
        match self {
            Self::Operator => Right::Cluster,
            Self::Reseller => Right::Accounts,
            Self::Admin => Right::Manage,
            Self::Writer => Right::Write,
            Self::Reader => Right::Read,
            Self::Member | Self::Service | Self::Viewer => Right::Known,
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Role {
    type Err = Error;
    fn from_str(s: &str) -> Result<Self, Error> {
        Self::ALL.into_iter().find(|role| role.as_str() == s).ok_or_else(|| {
            let names = Self::ALL.map(Self::as_str).join(", ");
            user_error(format!("unknown role {s:?}; the roles are {names}"))
        })
    }
}

/// A user's name: `account:user` if the user belongs to an account, else `user`. The user part has 1 to 256
/// bytes of UTF-8, without colons or control characters.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UserName {
    account: Option<AccountName>,
    user: Arc<str>,
}

/// The prefix of the names under which the sessions of IAM roles act.
const ASSUMED_ROLE: &str = "assumed-role/";

impl UserName {
    /// Maximum length of the user part, in bytes of UTF-8.
    pub const MAX_USER_BYTES: usize = 256;

    /// Creates the name of a user who belongs to `account`, or to no account.
    ///
    /// # Errors
    /// `user` is empty or too long, or contains a colon or a control character; or `account` contains a colon.
    pub fn new(account: Option<AccountName>, user: &str) -> Result<Self, Error> {
        if account.as_ref().is_some_and(|account| account.as_str().contains(':')) {
            let message = "an account whose name contains a colon cannot have users";
            return Err(user_error(message));
        }
        if user.is_empty() || user.len() > Self::MAX_USER_BYTES {
            return Err(user_error(format!(
                "a user name must have 1 to {} bytes, not {}",
                Self::MAX_USER_BYTES,
                user.len()
            )));
        }
        if user.chars().any(|c| c == ':' || c.is_control()) {
            return Err(user_error(
                "a user name must not contain colons or control characters; write a user of \
                 an account as account:user",
            ));
        }
        Ok(Self { account, user: user.into() })
    }

    /// The name of an IAM role's session. Characters that no user name has are replaced, and a long name is cut.
    pub(crate) fn of_assumed_role(account: Option<AccountName>, role: &str, session: &str) -> Self {
        let is_forbidden = |c: char| c == ':' || c.is_control();
        let mut user = format!("{ASSUMED_ROLE}{role}/{session}").replace(is_forbidden, "_");
        while user.len() > Self::MAX_USER_BYTES {
            user.pop();
        }
        Self { account, user: user.into() }
    }

    /// The account that the user belongs to.
    pub fn account(&self) -> Option<&AccountName> {
        self.account.as_ref()
    }

    /// The name without the account.
    pub fn user(&self) -> &str {
        &self.user
    }

    /// Validates the name of a new user. HTTP strips spaces around a header value, so a user with such a name
    /// could not log in at a gateway.
    ///
    /// # Errors
    /// The name begins or ends with a space, or is reserved for the sessions of IAM roles.
    pub fn check_new(&self) -> Result<(), Error> {
        if self.user.starts_with(ASSUMED_ROLE) {
            return Err(user_error(format!("a user name must not begin with {ASSUMED_ROLE}")));
        }
        check_no_outer_spaces("a user name", &self.to_string())
    }

    /// Rejects an account role for a user without an account, and the reverse.
    pub fn check_role(&self, role: Role) -> Result<(), Error> {
        match (&self.account, role.is_of_account()) {
            (Some(_), true) | (None, false) => Ok(()),
            (None, true) => Err(user_error(format!(
                "users with the role {role} belong to an account: name the user default:{0}, or ACCOUNT:{0} for a tenant",
                self.user
            ))),
            (Some(account), false) => Err(user_error(format!(
                "users with the role {role} belong to no account, and {self} is a user of account {account}; \
                 name it {}",
                self.user
            ))),
        }
    }
}

impl FromStr for UserName {
    type Err = Error;
    fn from_str(s: &str) -> Result<Self, Error> {
        match s.split_once(':') {
            Some((account, user)) => Self::new(Some(account.parse()?), user),
            None => Self::new(None, s),
        }
    }
}

impl fmt::Display for UserName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(account) = &self.account {
            write!(f, "{account}:")?;
        }
        f.write_str(&self.user)
    }
}

impl fmt::Debug for UserName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.to_string())
    }
}

impl Serialize for UserName {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for UserName {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        String::deserialize(d)?.parse().map_err(de::Error::custom)
    }
}

/// A user, without the key hash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    /// The user's name.
    pub name: UserName,
    /// The user's role.
    pub role: Role,
    /// The credential generation (not an object revision): the Raft log index of the last change of key or role.
    pub revision: u64,
    /// The creation time, in microseconds since 1970.
    pub created: u64,
    /// When key or role last changed, in microseconds since 1970.
    pub changed: u64,
    /// Why the user is locked out, if it is.
    pub suspension: Option<Suspension>,
}

/// A user's key (password). Never printed by `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct UserKey(Arc<str>);

/// The prefix of generated keys, which makes a leaked key recognizable.
const GENERATED_PREFIX: &str = "cairn_";

impl UserKey {
    /// The longest key, in bytes of UTF-8.
    pub const MAX_BYTES: usize = 1024;

    /// The shortest password that IAM and the console accept, as in AWS's default password policy.
    pub const MIN_CHARACTERS: usize = 8;

    /// Generates a key of 256 random bits.
    pub fn generate(random: [u8; 32]) -> Self {
        let digits: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
        Self(format!("{GENERATED_PREFIX}{digits}").into())
    }

    /// Validates a new key. HTTP strips spaces around a header value, so a user with such a key could not log in
    /// at a gateway.
    ///
    /// # Errors
    /// The key begins or ends with a space.
    pub fn check_new(&self) -> Result<(), Error> {
        check_no_outer_spaces("a password", &self.0)
    }

    /// The plaintext key. Store or send it only where nobody but its owner can read it.
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// Whether the key has the form of a generated one, which cannot be guessed.
    pub fn is_generated(&self) -> bool {
        let digits = self.0.strip_prefix(GENERATED_PREFIX);
        let digit = |b: u8| b.is_ascii_digit() || (b'a'..=b'f').contains(&b);
        digits.is_some_and(|digits| digits.len() == 64 && digits.bytes().all(digit))
    }
}

impl FromStr for UserKey {
    type Err = Error;
    fn from_str(s: &str) -> Result<Self, Error> {
        if s.is_empty() || s.len() > Self::MAX_BYTES || s.chars().any(char::is_control) {
            return Err(user_error(format!(
                "a password must have 1 to {} bytes, and no control characters",
                Self::MAX_BYTES
            )));
        }
        Ok(Self(s.into()))
    }
}

impl fmt::Debug for UserKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("UserKey(..)")
    }
}

/// The stored hash of a key, enough to verify the key but not to recover it. Never printed by `Debug`.
#[derive(Clone, PartialEq, Eq, Serialize)]
pub struct KeyHash(Vec<u8>);

impl KeyHash {
    /// The maximum length, in bytes.
    pub const MAX_BYTES: usize = 256;

    /// Its bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl TryFrom<Vec<u8>> for KeyHash {
    type Error = Error;
    fn try_from(bytes: Vec<u8>) -> Result<Self, Error> {
        match (1..=Self::MAX_BYTES).contains(&bytes.len()) {
            true => Ok(Self(bytes)),
            false => Err(Error::invalid("a key hash must have 1 to 256 bytes")),
        }
    }
}

impl<'de> Deserialize<'de> for KeyHash {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        Vec::<u8>::deserialize(d)?.try_into().map_err(de::Error::custom)
    }
}

impl fmt::Debug for KeyHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KeyHash(..)")
    }
}

fn check_no_outer_spaces(label: &str, text: &str) -> Result<(), Error> {
    match text.starts_with(' ') || text.ends_with(' ') {
        true => Err(user_error(format!(
            "{label} must not begin or end with a space: HTTP strips such spaces, so the user \
             could not log in at a gateway"
        ))),
        false => Ok(()),
    }
}

fn user_error(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::Invalid, Subject::User, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_names_and_keys_reject_outer_spaces() {
        for (text, is_valid) in [("a b", true), ("a ", false), (" a", false), (" ", false)] {
            assert_eq!(text.parse::<UserKey>().unwrap().check_new().is_ok(), is_valid, "{text:?}");
            assert_eq!(text.parse::<UserName>().unwrap().check_new().is_ok(), is_valid, "{text:?}");
        }
        assert!("a :b".parse::<UserName>().unwrap().check_new().is_ok());
    }

    #[test]
    fn user_names_round_trip_and_have_at_most_one_account() {
        for text in ["root", "acme:alice", "acme:a b@c.d", "é:é"] {
            let name: UserName = text.parse().unwrap();
            assert_eq!(name.to_string(), text);
            assert_eq!(name.account().is_some(), text.contains(':'));
        }
        for bad in ["", ":", "a:", ":u", "a:b:c", "a\n", "a:\0", &"x".repeat(257)] {
            assert!(bad.parse::<UserName>().is_err(), "{bad:?}");
        }
        let odd: AccountName = "a:b".parse().unwrap();
        assert!(UserName::new(Some(odd), "u").is_err(), "a:b:u would be a user of a");
    }

    #[test]
    fn each_role_has_its_documented_rights() {
        let table = [
            (Role::Operator, [true, true, true, true, true, false]),
            (Role::Reseller, [true, true, true, true, false, false]),
            (Role::Admin, [true, true, true, false, false, false]),
            (Role::Writer, [true, true, false, false, false, false]),
            (Role::Reader, [true, false, false, false, false, false]),
            (Role::Member, [false; 6]),
            (Role::Service, [false; 6]),
            (Role::Viewer, [false; 6]),
        ];
        let rights = [
            Right::Read,
            Right::Write,
            Right::Manage,
            Right::Accounts,
            Right::Cluster,
            Right::Daemon,
        ];
        for (role, expected) in table {
            assert_eq!(rights.map(|right| right <= role.reach()), expected, "{role}");
            assert!(Right::Known <= role.reach(), "{role}");
            assert_eq!(role.as_str().parse::<Role>().unwrap(), role);
        }
        let (root, alice): (UserName, UserName) =
            ("root".parse().unwrap(), "acme:alice".parse().unwrap());
        for role in Role::ALL {
            assert_eq!(alice.check_role(role).is_ok(), role.is_of_account(), "{role}");
            assert_eq!(root.check_role(role).is_ok(), !role.is_of_account(), "{role}");
        }
        assert!("root".parse::<Role>().unwrap_err().message.contains("writer"));
    }

    #[test]
    fn keys_are_never_printed() {
        let key = UserKey::generate([0xab; 32]);
        assert!(key.is_generated() && key.reveal().len() == 70);
        let own: UserKey = "testing".parse().unwrap();
        assert!(!own.is_generated());
        for printed in [format!("{key:?}"), format!("{own:?}")] {
            assert_eq!(printed, "UserKey(..)");
        }
        assert!(!key.reveal().to_uppercase().parse::<UserKey>().unwrap().is_generated());
        for bad in ["", "a\nb", &"x".repeat(1025)] {
            assert!(bad.parse::<UserKey>().is_err());
        }
        assert!(KeyHash::try_from(vec![0; 257]).is_err());
        assert_eq!(format!("{:?}", KeyHash::try_from(vec![7]).unwrap()), "KeyHash(..)");
    }
}
