//! What base roles and ACLs grant in Swift.

use super::acl::{AccessLevel, AccountAcl, ContainerAcl};
use crate::access::ApiGrant;
use http::Method;
use model::{AccountName, Role, SYSTEM_ACCOUNT, UserName};

/// The prefix of the names of service accounts.
pub const SERVICE_PREFIX: &str = "SERVICE_";

/// The group that a service token adds, which lets its holder into service accounts.
const SERVICE: &str = "service";

/// A user with a valid token.
#[derive(Debug, Clone)]
pub struct AuthenticatedUser {
    pub name: UserName,
    pub role: Role,
    /// Whether the request also has a valid service token.
    pub has_service_token: bool,
    /// Whether the user logged in through Keystone, so that Keystone-style ACL entries also apply.
    pub by_keystone: bool,
}

/// The Keystone roles that correspond to a role.
pub fn keystone_roles(role: Role) -> &'static [&'static str] {
    match role {
        Role::Operator => &["admin", "operator", "reseller_admin"],
        Role::Reseller => &["admin", "reseller_admin"],
        Role::Admin => &["admin", "member"],
        Role::Writer => &["writer", "member"],
        Role::Reader => &["reader"],
        Role::Member => &["member"],
        Role::Service => &["service"],
        Role::Viewer => &[],
    }
}

impl AuthenticatedUser {
    /// The user's groups, as ACLs refer to them.
    fn groups(&self) -> Vec<String> {
        let mut groups = Vec::new();
        if let Some(account) = self.name.account() {
            groups.push(account.to_string());
        }
        groups.push(self.name.to_string());
        if self.role == Role::Service || self.has_service_token {
            groups.push(SERVICE.to_owned());
        }
        groups
    }

    /// Whether a container ACL in the account of `owner` has a Keystone-style entry for the user: `project:user`, each by id,
    /// by name or as `*`, or a role in the user's own project. A project's id and name are the account's name, and
    /// a user's id is its full name.
    fn matches_keystone_entry(&self, acl: &ContainerAcl, owner: &str) -> bool {
        let Some(user_account) = self.name.account().filter(|_| self.by_keystone) else {
            return false;
        };
        let id = self.name.to_string();
        let users = [id.as_str(), self.name.user(), "*"];
        let pairs = users
            .map(|user| [user_account.as_str(), "*"].map(|project| format!("{project}:{user}")));
        pairs.iter().any(|pair| acl.admits(pair))
            || (user_account.as_str() == owner && acl.admits_role(keystone_roles(self.role)))
    }

    /// Whether the user may do everything in all accounts.
    pub fn is_reseller(&self) -> bool {
        matches!(self.role, Role::Operator | Role::Reseller)
    }

    /// The access level that the user's role gives in the account of `owner`.
    fn access_level(&self, owner: &str) -> Option<AccessLevel> {
        let is_own_account =
            self.name.account().is_some_and(|user_account| user_account.as_str() == owner);
        if !is_own_account {
            return None;
        }
        match self.role {
            Role::Admin => Some(AccessLevel::Admin),
            Role::Writer => Some(AccessLevel::ReadWrite),
            Role::Reader => Some(AccessLevel::ReadOnly),
            _ => None,
        }
    }
}

/// The parts of a request that authorization depends on.
#[derive(Debug, Clone, Copy)]
pub struct SwiftAccessRequest<'a> {
    pub method: &'a Method,
    /// The target account.
    pub account: &'a AccountName,
    /// Whether the target is a container or an object.
    pub within_container: bool,
    /// Whether the target is an object.
    pub targets_object: bool,
    /// The container ACL that applies, if any.
    pub container_acl: Option<&'a ContainerAcl>,
    pub account_acl: Option<&'a AccountAcl>,
    /// The `Referer` header.
    pub referrer: Option<&'a str>,
}

/// An authorization decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessDecision {
    /// Allowed, including owner-only settings.
    Owner,
    /// Allowed.
    Granted,
    Denied,
}

/// The grant that policies build on, and whether the caller acts as owner. `None` is an anonymous caller.
pub fn grant(
    user: Option<&AuthenticatedUser>,
    request: &SwiftAccessRequest<'_>,
) -> (ApiGrant, bool) {
    let decision = decide(user, request);
    if decision == AccessDecision::Granted
        && let Some(acl) = request.container_acl.filter(|acl| acl.is_public())
    {
        let private = SwiftAccessRequest { container_acl: Some(&acl.without_public()), ..*request };
        if decide(user, &private) == AccessDecision::Denied {
            return (ApiGrant::Public, false);
        }
    }
    ((decision != AccessDecision::Denied).into(), decision == AccessDecision::Owner)
}

/// Decides a request by the base role and the ACLs.
pub fn decide(
    user: Option<&AuthenticatedUser>,
    request: &SwiftAccessRequest<'_>,
) -> AccessDecision {
    let service_owner = request.account.as_str().strip_prefix(SERVICE_PREFIX);
    let owner = service_owner.unwrap_or(request.account.as_str());
    let groups = user.map(AuthenticatedUser::groups).unwrap_or_default();
    if let Some(user) = user {
        if user.role == Role::Viewer || (owner == SYSTEM_ACCOUNT && user.role != Role::Operator) {
            return AccessDecision::Denied;
        }
        if user.is_reseller() {
            return AccessDecision::Owner;
        }
        let is_admitted = service_owner.is_none() || groups.iter().any(|group| group == SERVICE);
        if is_admitted && let Some(level) = user.access_level(owner) {
            match decide_for_level(level, request) {
                AccessDecision::Denied => {}
                decision => return decision,
            }
        }
    }
    if request.method == Method::OPTIONS {
        return AccessDecision::Granted;
    }
    if let Some(acl) = request.container_acl {
        if acl.admits_referrer(request.referrer) && (request.targets_object || acl.allows_listing())
        {
            return AccessDecision::Granted;
        }
        if acl.admits(&groups) || user.is_some_and(|user| user.matches_keystone_entry(acl, owner)) {
            return AccessDecision::Granted;
        }
    }
    match request.account_acl.and_then(|account_acl| account_acl.level(&groups)) {
        Some(level) => decide_for_level(level, request),
        None => AccessDecision::Denied,
    }
}

/// The decision for a caller with this access level in the account.
fn decide_for_level(level: AccessLevel, request: &SwiftAccessRequest<'_>) -> AccessDecision {
    let reads = matches!(*request.method, Method::GET | Method::HEAD | Method::OPTIONS);
    // Only resellers create and delete accounts.
    let creates_or_deletes = matches!(*request.method, Method::PUT | Method::DELETE);
    match level {
        AccessLevel::Admin if request.within_container || !creates_or_deletes => {
            AccessDecision::Owner
        }
        AccessLevel::ReadWrite if request.within_container || reads => AccessDecision::Granted,
        AccessLevel::ReadOnly if reads => AccessDecision::Granted,
        _ => AccessDecision::Denied,
    }
}
