//! Policy principals.

use super::{
    dialect::{PolicyDialect, PolicyKind},
    json::{PolicyJson, malformed},
};
use crate::{
    Error, Result,
    access::{
        arn::{self, IdentityArn},
        caller::CallerIdentity,
        request::AnyRequest,
    },
};
use model::{AccountName, IdentityKind, UserName};

/// The verdict of a statement or a policy. Later variants override earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PolicyVerdict {
    /// No statement applies.
    NotApplicable,
    /// The caller's account is allowed, so the caller's own rights decide.
    AllowsAccount,
    /// The caller is allowed through `*`.
    AllowsEverybody,
    /// The caller is allowed by name.
    AllowsCaller,
    /// An explicit Deny applies.
    Denies,
}

/// The callers that a statement applies to. An account's number may stand for its name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Principal {
    /// All callers, including anonymous ones.
    Everybody,
    /// The users of an account.
    Account(AccountName),
    /// One user, whose name may follow the user's path.
    User(UserName),
    /// The sessions of an IAM role.
    Role {
        /// The role's account.
        account: Option<AccountName>,
        /// The role's name, without a path.
        name: String,
        /// The only `RoleSessionName` that counts.
        session: Option<String>,
    },
    /// In a trust policy, the tokens of an OIDC provider.
    Provider {
        /// The account of the provider's record; the role's if absent.
        account: Option<AccountName>,
        /// The issuer, without the scheme.
        issuer: String,
    },
}

impl Principal {
    /// Parses the value of `Principal` or `NotPrincipal`.
    pub(super) fn parse_all(json: &PolicyJson, dialect: &PolicyDialect) -> Result<Vec<Self>> {
        if matches!(json, PolicyJson::Text(text) if text == "*") {
            return Ok(vec![Self::Everybody]);
        }
        let unknown = |text: &str| {
            malformed(format!(
                "{text:?} is not a valid principal; use *, an account name, \
                 arn:aws:iam::ACCOUNT:root, arn:aws:iam::ACCOUNT:user/NAME or \
                 arn:aws:iam::ACCOUNT:role/NAME"
            ))
        };
        let mut principals = Vec::new();
        let other = if dialect.kind == PolicyKind::Trust { "Federated" } else { "CanonicalUser" };
        for (kind, names) in json.only("Principal", &["AWS", other])? {
            principals.extend(names.each(kind, |text| match kind.as_str() {
                "Federated" => Self::parse_provider(text).ok_or_else(|| {
                    malformed(format!(
                        "{text:?} is not a provider; use arn:aws:iam::ACCOUNT:oidc-provider/ISSUER, \
                         without https:// and without a slash at the end"
                    ))
                }),
                _ => Self::parse(text).ok_or_else(|| unknown(text)),
            })?);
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
        let (service, rest) = arn.strip_prefix("aws:")?.split_once("::")?;
        let (account, resource) = rest.split_once(':')?;
        let account = optional_account(account)?;
        let (name, session) = match (service, resource.split_once('/')) {
            ("iam", None) if resource == "root" => return account.map(Self::Account),
            ("iam", Some(("user", name))) => {
                return UserName::new(account, name).ok().map(Self::User);
            }
            ("iam", Some(("role", name))) => (name.rsplit('/').next()?, None),
            // Ceph writes `iam` here.
            ("sts" | "iam", Some(("assumed-role", names))) => {
                names.split_once('/').map(|(name, session)| (name, Some(session)))?
            }
            _ => return None,
        };
        (!name.is_empty() && session != Some("")).then(|| Self::Role {
            account,
            name: name.into(),
            session: session.map(Into::into),
        })
    }

    fn parse_provider(text: &str) -> Option<Self> {
        let (account, issuer) = match IdentityArn::parse(text) {
            Some(arn) if arn.kind == IdentityKind::Provider => (arn.account, arn.name),
            _ if text.is_empty() || text.starts_with("arn:") => return None,
            _ => ("", text),
        };
        let account = optional_account(account)?;
        (!text.contains('*') && !issuer.contains("://") && !issuer.ends_with('/'))
            .then(|| Self::Provider { account, issuer: issuer.into() })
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
            Self::Role { name, .. } => format!("the role {name}"),
            Self::Provider { issuer, .. } => format!("the provider {issuer}"),
        };
        malformed(format!("a principal refers to {name}, which does not exist"))
    }

    /// Whether the principal covers only users of the account `owner`.
    pub(super) fn is_within(&self, owner: &AccountName) -> bool {
        match self {
            Self::Everybody | Self::Provider { .. } => false,
            Self::Account(account) => names_account(Some(account), Some(owner)),
            Self::User(user) => names_account(user.account(), Some(owner)),
            Self::Role { account, .. } => names_account(account.as_ref(), Some(owner)),
        }
    }

    /// Whether the principal is the user who assumed the caller's IAM role.
    pub(super) fn is_requester(&self, request: AnyRequest<'_>) -> bool {
        let requester = request.context().caller.requester().and_then(|user| user.signer());
        matches!((self, requester), (Self::User(user), Some(signer)) if names_user(user, signer))
    }

    pub(super) fn allow_verdict(&self, request: AnyRequest<'_>) -> PolicyVerdict {
        let is_caller = match (self, request.signer()) {
            (Self::Everybody, _) => return PolicyVerdict::AllowsEverybody,
            (Self::Account(account), Some(_))
                if names_account(Some(account), request.acting_account()) =>
            {
                return PolicyVerdict::AllowsAccount;
            }
            (Self::User(user), Some(signer)) => names_user(user, signer),
            (Self::Role { account, name, session }, Some(signer)) => {
                signer.role_session().is_some_and(|actual| {
                    actual.principal.name == *name
                        && session.as_ref().is_none_or(|session| *session == actual.name)
                        && names_account(account.as_ref(), actual.principal.account.as_ref())
                })
            }
            (Self::Provider { account, issuer }, _) => {
                let token = request.web_identity();
                token.is_some_and(|token| token.issuer == issuer)
                    && (account.is_none() || names_account(account.as_ref(), request.account()))
            }
            _ => false,
        };
        if is_caller { PolicyVerdict::AllowsCaller } else { PolicyVerdict::NotApplicable }
    }
}

/// Parses the account in an ARN. Operators and resellers have none.
fn optional_account(text: &str) -> Option<Option<AccountName>> {
    if text.is_empty() { Some(None) } else { text.parse().ok().map(Some) }
}

fn names_account(written: Option<&AccountName>, account: Option<&AccountName>) -> bool {
    arn::is_account(written.map_or("", AccountName::as_str), account)
}

fn names_user(written: &UserName, signer: &CallerIdentity) -> bool {
    let path = written.user().strip_suffix(signer.user.user());
    path.is_some_and(|path| path.is_empty() || signer.path.strip_prefix('/') == Some(path))
        && signer.role_session().is_none()
        && names_account(written.account(), signer.user.account())
}
