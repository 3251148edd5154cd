//! Callers and their rights. No I/O.

use crate::swift::access::grant::SignatureGrant;

pub use s3::access::swift::{AuthenticatedUser, keystone_roles};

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

impl SwiftCaller {
    /// Whether the caller may do everything in all accounts.
    pub fn is_reseller(&self) -> bool {
        matches!(self, Self::User(user) if user.is_reseller())
    }

    /// Whether the caller is a user of an account.
    pub fn is_of(&self, account: &model::AccountName) -> bool {
        self.user().is_some_and(|user| user.name.account() == Some(account))
    }

    /// The user, if the caller has a token.
    pub fn user(&self) -> Option<&AuthenticatedUser> {
        match self {
            Self::User(user) => Some(user),
            Self::Anonymous | Self::Signed(_) | Self::Visitor(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::swift::path::SwiftAccount;
    use client::admin::Role;
    use http::Method;
    use s3::access::swift::{
        self, AccessDecision, SwiftAccessRequest,
        acl::{AccountAcl, ContainerAcl},
    };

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
        swift::decide(
            caller.user(),
            &SwiftAccessRequest {
                method: &method,
                account: &SwiftAccount::parse(account).unwrap().name,
                within_container: depth > 0,
                targets_object: depth > 1,
                container_acl: acl.as_ref(),
                account_acl: account_acl.as_ref(),
                referrer: None,
            },
        )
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
