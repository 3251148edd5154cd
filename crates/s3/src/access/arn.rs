//! The ARNs of identities. Responses name an account by its number; input may also use its name.

use model::{AccountName, AccountNumber, Identity, IdentityKind, IdentityName, Role, Session};

/// The account ID of operators, resellers and their IAM roles.
const NO_ACCOUNT: &str = "000000000000";

const KINDS: [(IdentityKind, &str); 5] = [
    (IdentityKind::User, "user"),
    (IdentityKind::Group, "group"),
    (IdentityKind::Role, "role"),
    (IdentityKind::Policy, "policy"),
    (IdentityKind::Provider, "oidc-provider"),
];

/// The 12 digits that stand for an account, or for having none.
pub fn account_id(account: Option<&AccountName>) -> String {
    account.map_or_else(|| NO_ACCOUNT.to_owned(), |name| AccountNumber::of(name).to_string())
}

/// Whether `text` is the account's name or number.
pub fn is_account(text: &str, account: Option<&AccountName>) -> bool {
    text == account.map_or("", AccountName::as_str)
        || has_number(text.as_bytes()) && text == account_id(account)
}

/// Whether a text contains as many digits in a row as an account's number has.
pub(super) fn has_number(text: &[u8]) -> bool {
    text.split(|byte| !byte.is_ascii_digit()).any(|digits| digits.len() == NO_ACCOUNT.len())
}

/// The end of an identity's ARN, like `user/team/bob`.
pub fn resource(name: &IdentityName, path: &str) -> String {
    let kind = KINDS.iter().find(|(kind, _)| *kind == name.kind).map_or("", |(_, word)| word);
    format!("{kind}{}{}", if path.is_empty() { "/" } else { path }, name.name)
}

/// The ARN of an identity.
pub fn of(identity: &Identity) -> String {
    in_account(identity.name.account.as_ref(), &resource(&identity.name, &identity.path))
}

/// The ARN of a user with this base role. An admin named `root` stands for the account.
pub fn of_user(user: &Identity, role: Role) -> String {
    match role == Role::Admin && user.name.name == "root" {
        true => in_account(user.name.account.as_ref(), "root"),
        false => of(user),
    }
}

/// The ARN of a session of an IAM role.
pub fn of_session(session: &Session) -> String {
    let account = account_id(session.principal.account.as_ref());
    format!("arn:aws:sts::{account}:assumed-role/{}/{}", session.principal.name, session.name)
}

/// The ARN of a built-in policy.
pub fn of_built_in_policy(name: &str) -> String {
    format!("arn:aws:iam::aws:policy/{name}")
}

fn in_account(account: Option<&AccountName>, resource: &str) -> String {
    format!("arn:aws:iam::{}:{resource}", account_id(account))
}

/// The parts of an identity's ARN.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IdentityArn<'a> {
    /// An account's name or number, `aws` for a built-in policy, or empty for no account.
    pub account: &'a str,
    pub kind: IdentityKind,
    /// The path, which begins and ends with a slash.
    pub path: &'a str,
    /// The name. A provider's name may contain slashes.
    pub name: &'a str,
}

impl<'a> IdentityArn<'a> {
    /// Parses an ARN like `arn:aws:iam::acme:role/team/analyst`.
    pub fn parse(text: &'a str) -> Option<Self> {
        let (account, resource) = text.strip_prefix("arn:aws:iam::")?.split_once(':')?;
        let (word, rest) = resource.split_at(resource.find('/')?);
        let kind = KINDS.iter().find(|(_, known)| *known == word)?.0;
        let last_slash = if kind == IdentityKind::Provider { 0 } else { rest.rfind('/')? };
        let (path, name) = rest.split_at(last_slash + 1);
        let account = if account == NO_ACCOUNT { "" } else { account };
        (!name.is_empty()).then_some(Self { account, kind, path, name })
    }

    /// Whether the ARN names this account.
    pub fn is_in(&self, account: Option<&AccountName>) -> bool {
        is_account(self.account, account)
    }
}
