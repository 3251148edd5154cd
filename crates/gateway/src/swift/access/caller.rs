//! Callers and their rights. No I/O.

use crate::swift::{
    access::{
        acl::{AccessLevel, AccountAcl, ContainerAcl},
        grant::SignatureGrant,
    },
    path::{AccountPrefix, SwiftAccount},
};
use client::{Role, UserName};
use http::Method;

/// The group that a service token adds, which lets its holder into service accounts.
const SERVICE: &str = "service";

/// The sender of a request.
#[derive(Debug, Clone, Default)]
pub enum SwiftCaller {
    /// A caller without a token.
    #[default]
    Anonymous,
    /// A user with a valid token.
    User(AuthenticatedUser),
    /// The holder of a temporary URL or a signed form.
    Signed(SignatureGrant),
    /// A visitor of a public container (CDN).
    Visitor(SignatureGrant),
}

/// A user with a valid token.
#[derive(Debug, Clone)]
pub struct AuthenticatedUser {
    /// The user's name.
    pub name: UserName,
    /// The user's role.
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

    /// Whether a container ACL in `account` has a Keystone-style entry for the user: `project:user`, each by id,
    /// by name or as `*`, or a role in the user's own project. A project's id and name are the account's name, and
    /// a user's id is its full name.
    fn matches_keystone_entry(&self, acl: &ContainerAcl, account: &SwiftAccount) -> bool {
        let Some(user_account) = self.name.account().filter(|_| self.by_keystone) else {
            return false;
        };
        let id = self.name.to_string();
        let users = [id.as_str(), self.name.user(), "*"];
        let pairs = users
            .map(|user| [user_account.as_str(), "*"].map(|project| format!("{project}:{user}")));
        pairs.iter().any(|pair| acl.admits(pair))
            || (user_account.as_str() == account.owner
                && acl.admits_role(keystone_roles(self.role)))
    }

    /// Whether the user may do everything in all accounts.
    pub fn is_reseller(&self) -> bool {
        matches!(self.role, Role::Operator | Role::Reseller)
    }

    /// The access level that the user's role gives in an account.
    fn access_level(&self, account: &SwiftAccount) -> Option<AccessLevel> {
        let is_own_account =
            self.name.account().is_some_and(|user_account| user_account.as_str() == account.owner);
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
#[derive(Debug)]
pub struct SwiftAccessRequest<'a> {
    /// The method.
    pub method: &'a Method,
    /// The target account.
    pub account: &'a SwiftAccount,
    /// Whether the target is a container or an object.
    pub within_container: bool,
    /// Whether the target is an object.
    pub targets_object: bool,
    /// The container ACL that applies, if any.
    pub container_acl: Option<&'a ContainerAcl>,
    /// The account's ACL.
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
    /// Denied.
    Denied,
}

impl SwiftCaller {
    /// Whether the caller may do everything in all accounts.
    pub fn is_reseller(&self) -> bool {
        matches!(self, Self::User(user) if user.is_reseller())
    }

    /// Decides whether the caller may make this request.
    pub fn decide(&self, request: &SwiftAccessRequest<'_>) -> AccessDecision {
        let user = match self {
            Self::User(user) => Some(user),
            Self::Anonymous | Self::Signed(_) | Self::Visitor(_) => None,
        };
        let groups = user.map(AuthenticatedUser::groups).unwrap_or_default();
        if let Some(user) = user {
            if request.account.owner == client::SYSTEM_ACCOUNT && user.role != Role::Operator {
                return AccessDecision::Denied;
            }
            if user.is_reseller() {
                return AccessDecision::Owner;
            }
            let is_admitted = request.account.prefix != AccountPrefix::Service
                || groups.iter().any(|group| group == SERVICE);
            if let Some(level) = user.access_level(request.account).filter(|_| is_admitted) {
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
            if acl.admits_referrer(request.referrer)
                && (request.targets_object || acl.allows_listing())
            {
                return AccessDecision::Granted;
            }
            if acl.admits(&groups)
                || user.is_some_and(|user| user.matches_keystone_entry(acl, request.account))
            {
                return AccessDecision::Granted;
            }
        }
        match request.account_acl.and_then(|account_acl| account_acl.level(&groups)) {
            Some(level) => decide_for_level(level, request),
            None => AccessDecision::Denied,
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    fn user(name: &str, role: Role, with_service: bool) -> SwiftCaller {
        SwiftCaller::User(AuthenticatedUser {
            name: name.parse().unwrap(),
            role,
            has_service_token: with_service,
            by_keystone: false,
        })
    }

    /// `depth` is 0 for a request to the account, 1 for a container and 2 for an object.
    fn decide(
        caller: &SwiftCaller,
        method: Method,
        account: &str,
        depth: u8,
        acl: Option<&str>,
        account_acl: Option<&str>,
    ) -> AccessDecision {
        let acl = acl.map(ContainerAcl::parse);
        let account_acl = account_acl.map(|text| AccountAcl::parse(text).unwrap());
        caller.decide(&SwiftAccessRequest {
            method: &method,
            account: &SwiftAccount::parse(account).unwrap(),
            within_container: depth > 0,
            targets_object: depth > 1,
            container_acl: acl.as_ref(),
            account_acl: account_acl.as_ref(),
            referrer: None,
        })
    }

    #[test]
    fn rights_follow_tempauth() {
        use AccessDecision::{Denied, Granted, Owner};
        let (get, put, delete) = (Method::GET, Method::PUT, Method::DELETE);
        let admin = user("a:x", Role::Admin, false);
        let member = user("a:m", Role::Member, false);
        let reseller = user("r", Role::Reseller, false);
        let anonymous = SwiftCaller::Anonymous;
        type Case<'a> = (
            &'a SwiftCaller,
            &'a Method,
            &'a str,
            u8,
            Option<&'a str>,
            Option<&'a str>,
            AccessDecision,
        );
        let cases: [Case<'_>; 22] = [
            (&admin, &get, "AUTH_a", 0, None, None, Owner),
            (&admin, &put, "AUTH_a", 0, None, None, Denied),
            (&admin, &delete, "AUTH_a", 0, None, None, Denied),
            (&admin, &put, "AUTH_a", 1, None, None, Owner),
            (&admin, &get, "AUTH_b", 0, None, None, Denied),
            (&admin, &get, "SERVICE_a", 0, None, None, Denied),
            (&reseller, &delete, "AUTH_b", 0, None, None, Owner),
            (&member, &get, "AUTH_a", 2, None, None, Denied),
            (&member, &get, "AUTH_a", 2, Some("a:m"), None, Granted),
            (&member, &get, "AUTH_a", 2, Some("a"), None, Granted),
            (&member, &get, "AUTH_a", 2, Some("a:n"), None, Denied),
            (&member, &get, "AUTH_a", 1, Some(".r:*"), None, Denied),
            (&member, &get, "AUTH_a", 1, Some(".r:*,.rlistings"), None, Granted),
            (&member, &put, "AUTH_b", 1, None, Some(r#"{"read-write":["a"]}"#), Granted),
            (&member, &Method::POST, "AUTH_b", 0, None, Some(r#"{"read-write":["a"]}"#), Denied),
            (&member, &put, "AUTH_b", 1, None, Some(r#"{"read-only":["a"]}"#), Denied),
            (&member, &get, "AUTH_b", 2, None, Some(r#"{"read-only":["a:m"]}"#), Granted),
            (&member, &put, "AUTH_b", 1, None, Some(r#"{"admin":["a:m"]}"#), Owner),
            (&anonymous, &get, "AUTH_a", 2, Some(".r:*"), None, Granted),
            (&anonymous, &get, "AUTH_a", 1, Some(".r:*"), None, Denied),
            (&anonymous, &get, "AUTH_a", 2, None, None, Denied),
            (&anonymous, &Method::OPTIONS, "AUTH_a", 2, None, None, Granted),
        ];
        for (caller, method, account, depth, acl, account_acl, expected) in cases {
            let decision = decide(caller, method.clone(), account, depth, acl, account_acl);
            assert_eq!(
                decision, expected,
                "{caller:?} {method} {account} {depth} {acl:?} {account_acl:?}"
            );
        }
        let with_service_token = user("a:x", Role::Admin, true);
        assert_eq!(decide(&with_service_token, put.clone(), "SERVICE_a", 1, None, None), Owner);
        let service = user("s:t", Role::Service, false);
        assert_eq!(decide(&service, get, "SERVICE_a", 1, None, None), Denied);
        for (role, expected) in [(Role::Writer, Granted), (Role::Reader, Denied)] {
            assert_eq!(
                decide(&user("a:w", role, false), put.clone(), "AUTH_a", 2, None, None),
                expected
            );
        }
    }

    #[test]
    fn keystone_acl_entries_apply_only_to_keystone_logins() {
        let cases = [
            // The ACL, and whether it admits b:eve in account a and in account b.
            ("b:eve", true, true),
            ("b:b:eve", true, true),
            ("*:eve", true, true),
            ("*:b:eve", true, true),
            ("b:*", true, true),
            ("*:*", true, true),
            ("b", true, true),
            ("Member", false, true),
            ("admin", false, false),
            ("a:eve", false, false),
            ("a:*", false, false),
            ("*:ev", false, false),
            ("*", false, false),
        ];
        for (acl_text, elsewhere, at_home) in cases {
            for (account, expected) in [("AUTH_a", elsewhere), ("AUTH_b", at_home)] {
                let SwiftCaller::User(eve) = user("b:eve", Role::Member, false) else {
                    unreachable!()
                };
                let may = |by_keystone| {
                    let caller =
                        SwiftCaller::User(AuthenticatedUser { by_keystone, ..eve.clone() });
                    decide(&caller, Method::GET, account, 2, Some(acl_text), None)
                        == AccessDecision::Granted
                };
                assert_eq!(may(true), expected, "{acl_text} in {account}");
                assert_eq!(may(false), matches!(acl_text, "b" | "b:eve"), "{acl_text} by TempAuth");
            }
        }
        // Account ACLs have no Keystone form.
        let eve = AuthenticatedUser {
            name: "b:eve".parse().unwrap(),
            role: Role::Member,
            has_service_token: false,
            by_keystone: true,
        };
        let account_acl = Some(r#"{"read-only":["*:*"]}"#);
        let decision = decide(&SwiftCaller::User(eve), Method::GET, "AUTH_a", 1, None, account_acl);
        assert_eq!(decision, AccessDecision::Denied);
    }
}
