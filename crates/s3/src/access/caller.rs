//! The sender of a request.

use crate::access::policy::Policy;
use model::{AccessKeyId, AccountName, Role, UserName};
use std::sync::{Arc, LazyLock};

/// The account for the buckets of operators and resellers, as on the command line.
static DEFAULT_ACCOUNT: LazyLock<Option<AccountName>> = LazyLock::new(|| "default".parse().ok());

/// The sender of a request. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub enum S3Caller {
    /// The request has no signature.
    #[default]
    Anonymous,
    /// The request's signature was verified.
    Signed(Arc<KeyUser>),
}

/// The holder of an access key.
#[derive(Debug)]
pub struct KeyUser {
    /// The key.
    pub key: AccessKeyId,
    /// The user whose rights the key has.
    pub user: UserName,
    /// That user's role.
    pub role: Role,
    /// The key's own policy, which narrows those rights.
    pub policy: Option<Policy>,
}

impl S3Caller {
    /// The caller who signed with `key`. A key whose policy cannot be parsed is denied everything.
    pub fn signed(key: &model::AccessKey, role: Role) -> Self {
        let parse_policy =
            |text| Policy::parse_for_key(text).unwrap_or_else(|_| Policy::deny_all());
        let policy = key.policy.as_deref().map(parse_policy);
        Self::Signed(Arc::new(KeyUser {
            key: key.id.clone(),
            user: key.user.clone(),
            role,
            policy,
        }))
    }

    /// The key's holder, unless the caller is anonymous.
    pub fn signer(&self) -> Option<&KeyUser> {
        match self {
            Self::Anonymous => None,
            Self::Signed(signer) => Some(signer),
        }
    }

    /// Whether the request has no signature.
    pub fn is_anonymous(&self) -> bool {
        self.signer().is_none()
    }

    /// The access key.
    pub fn key(&self) -> Option<&AccessKeyId> {
        self.signer().map(|signer| &signer.key)
    }

    /// The user.
    pub fn user(&self) -> Option<&UserName> {
        self.signer().map(|signer| &signer.user)
    }

    /// The account of the caller's own buckets.
    pub fn account(&self) -> Option<&AccountName> {
        self.user()?.account().or(DEFAULT_ACCOUNT.as_ref())
    }

    /// The account for which the caller acts in a bucket of `owner`: operators and resellers act
    /// for the owner.
    pub fn account_in<'a>(&'a self, owner: &'a AccountName) -> Option<&'a AccountName> {
        Some(self.user()?.account().unwrap_or(owner))
    }
}
