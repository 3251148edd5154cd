//! A user or IAM role with parsed policies, which all its callers share.

use crate::access::policy::Policy;
use model::{Identity, Principal, Role, Session};
use std::{convert::Infallible, sync::Arc};

/// The memory of a server's parsed identity, key and session policies. One account can use half.
pub const MAX_PARSED_POLICY_BYTES: u64 = 128 << 20;

/// Returns the [parsed form](Policy::parse_stored) of a stored policy. Servers parse each text once.
pub type PolicyParser<'a, E> = &'a dyn Fn(&str) -> Result<Arc<Policy>, E>;

/// The [`PolicyParser`] of a program that makes few decisions.
pub(super) fn parse_unshared(text: &str) -> Result<Arc<Policy>, Infallible> {
    Ok(Arc::new(Policy::parse_stored(text).0))
}

/// The error of a server that has no memory left for an account's policies.
pub const TOO_MANY_POLICIES: &str = "the policies that this account is using exceed its share of the \
    server's memory: try again in a few seconds, or use fewer or smaller policies";

/// An inline or attached policy of a user, a group or an IAM role.
#[derive(Debug)]
pub struct IdentityPolicy {
    pub name: String,
    pub group: Option<String>,
    pub policy: Arc<Policy>,
}

/// A [`Principal`] with the parsed policies in place of their texts.
#[derive(Debug)]
pub struct ParsedPrincipal {
    /// The user or IAM role.
    pub identity: Identity,
    pub base_role: Role,
    /// A user's credential generation.
    pub credential_generation: u64,
    pub cluster_generation: u64,
    pub(super) policies: Arc<[IdentityPolicy]>,
}

impl ParsedPrincipal {
    /// Parses the policies of a principal.
    pub fn new<E>(principal: Principal, parse: PolicyParser<'_, E>) -> Result<Self, E> {
        let Principal { identity, base_role, credential_generation, cluster_generation, policies } =
            principal;
        let policies = policies.into_iter().map(|effective| {
            let policy = parse(&effective.document)?;
            Ok(IdentityPolicy { name: effective.name, group: effective.group, policy })
        });
        let policies = policies.collect::<Result<_, E>>()?;
        Ok(Self { identity, base_role, credential_generation, cluster_generation, policies })
    }

    /// Parses the policies of a principal, and shares them with no other.
    pub fn unshared(principal: &Principal) -> Self {
        let Ok(parsed) = Self::new(principal.clone(), &parse_unshared);
        parsed
    }

    /// As [`Session::belongs_to`].
    pub fn has_session(&self, session: &Session) -> bool {
        session.belongs_to(&self.identity, self.cluster_generation)
    }

    /// An upper estimate of the memory, without the parsed policies.
    pub fn bytes(&self) -> usize {
        let names = self.policies.iter().map(|named| {
            let group_bytes = named.group.as_ref().map_or(0, String::len);
            2 * size_of::<IdentityPolicy>() + named.name.len() + group_bytes
        });
        size_of::<Self>() + self.identity.bytes() + names.sum::<usize>()
    }
}
