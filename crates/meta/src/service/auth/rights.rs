//! The checks of a request that no policy overrides: its account, and the fields that need a higher base role.
//!
//! A user's *base role*, such as reader or admin, gives rights without any policy. `Right`s are ordered, and
//! `Right::Cluster` is that of operators. `admit` runs all checks before a handler gets its message.

use super::{caller::AuthorizedUser, properties};
use model::{AccountName, Error, Right, SYSTEM_ACCOUNT};
use proto::{ResourceNames, v1};
use tonic::Request;
use transport::{AdmittedCall, Caller, denied};

/// Authorization checks that depend on a request's fields. The request's account comes from [`ResourceNames`];
/// without one, users of a single account are rejected.
pub trait RequestChecks: ResourceNames {
    /// A right that the request needs in addition to its method's.
    fn extra_right(&self) -> Option<Right> {
        None
    }

    /// Rejects the settings and properties that a caller with this highest right may not change.
    fn check(&self, _highest_right: Right) -> Result<(), Error> {
        Ok(())
    }

    /// Restricts the request to an account, if it refers to its subject by an id that does not reveal the account.
    /// Returns whether it did.
    fn confine(&mut self, _to: &AccountName) -> bool {
        false
    }
}

proto::impl_for_requests_without_extra_checks!(RequestChecks);

/// Implements the checks of requests whose RPC has the option `extra_checks`. An entry has one of two forms:
///
/// - `Request by check`: the function `check` in `properties` checks the request.
/// - `Request needs Right if condition`: the request needs that right too, if the condition holds for its message.
macro_rules! extra_checks {
    ($($request:ident $(by $check:ident)? $(needs $right:ident if $applies:expr)?,)*) => {
        $(
            impl RequestChecks for v1::$request {
                $(fn check(&self, highest_right: Right) -> Result<(), Error> {
                    properties::$check(self, highest_right)
                })?

                $(fn extra_right(&self) -> Option<Right> {
                    Some(self).is_some_and($applies).then_some(Right::$right)
                })?
            }
        )*
    };
}

extra_checks! {
    CreateAccountRequest by create_account,
    UpdateAccountRequest by update_account,
    CreateContainerRequest by create_container,
    UpdateContainerRequest by update_container,
    CreateSnapshotRequest by create_snapshot,
    LockContainerRequest by lock_container,
    CheckChunksRequest needs Write if |m| m.from.is_some(),
    CompleteUploadRequest needs Cluster if |m| m.cause.is_some(),
    CreateUploadRequest needs Cluster if |m| m.initiator.is_some() || m.protection.iter().any(grants_rights),
    StoreObjectRequest needs Cluster if |m| m.cause.is_some() || m.protection.iter().any(grants_rights),
    DescribeObjectRequest needs Cluster if |m| m.grants.is_some(),
    GetActivityRequest needs Cluster if |m| m.account.is_empty(),
    GetTraceRequest needs Cluster if |m| m.account.is_empty(),
    RemoveObjectRequest needs Cluster if |m| m.cause.is_some(),
    RemoveObjectsRequest needs Cluster if |m| m.cause.is_some(),
}

/// Whether the request sets an owner or an ACL. Encryption grants no rights, and a writer's server-side copies must
/// keep it.
fn grants_rights(protection: &v1::Protection) -> bool {
    protection.owner.is_some() || protection.grants.is_some()
}

impl RequestChecks for v1::StoreSmallRequest {
    fn extra_right(&self) -> Option<Right> {
        self.object.as_ref()?.extra_right()
    }
}

impl RequestChecks for v1::SetFrozenRequest {
    /// A job may freeze a container with a lease, and release that lease. Only operators freeze and thaw permanently.
    fn extra_right(&self) -> Option<Right> {
        let takes_lease = matches!(self.frozen, Some(v1::set_frozen_request::Frozen::Lease(_)));
        let releases_lease = self.frozen.is_none() && self.job.is_some();
        if takes_lease || releases_lease { None } else { Some(Right::Cluster) }
    }
}

impl RequestChecks for v1::ContainerRequest {
    fn confine(&mut self, to: &AccountName) -> bool {
        let by_id = !self.id.is_empty() && self.account.is_empty();
        if by_id {
            self.account = to.to_string();
        }
        by_id
    }
}

/// Whether the caller has the cluster's secret, as gateways do.
pub(crate) fn is_daemon<T>(request: &Request<T>) -> bool {
    request
        .extensions()
        .get::<AdmittedCall>()
        .is_some_and(|admitted| matches!(admitted.caller, Caller::Daemon))
}

/// Whether the caller has the role `viewer`, and so gets no secrets.
pub(crate) fn is_viewer<T>(request: &Request<T>) -> bool {
    request.extensions().get::<AdmittedCall>().is_some_and(|admitted| admitted.caller.is_viewer())
}

/// The highest right of the caller. An access key gets none of the fields that S3 lacks, whatever its user's role.
pub(crate) fn highest_right<T>(request: &Request<T>) -> Right {
    match request.extensions().get::<AdmittedCall>().map(|admitted| &admitted.caller) {
        Some(Caller::Daemon) => Right::Daemon,
        Some(Caller::User(claims)) if claims.access_key.is_some() => {
            claims.role.reach().min(Right::Write)
        }
        Some(Caller::User(claims)) => claims.admitted_right(),
        Some(Caller::Anonymous) | None => Right::Anyone,
    }
}

/// The caller, unless it is a daemon or anonymous.
pub(crate) fn calling_user<T>(request: &Request<T>) -> Option<model::UserName> {
    match &request.extensions().get::<AdmittedCall>()?.caller {
        Caller::User(claims) => Some(claims.user.clone()),
        Caller::Daemon | Caller::Anonymous => None,
    }
}

/// A user who asks for a new container.
pub(crate) struct Creator {
    pub(crate) user: model::UserName,
    pub(crate) has_access_key: bool,
    /// Whether the user wants no name that another account has in S3.
    pub(crate) needs_unique_name: bool,
}

/// The caller, unless it is a daemon or anonymous.
pub(crate) fn creator<T>(request: &Request<T>) -> Option<Creator> {
    let has_access_key = request.extensions().get::<AdmittedCall>()?.caller.access_key().is_some();
    let needs_unique_name = request.metadata().contains_key(proto::UNIQUE_NAME_HEADER);
    Some(Creator { user: calling_user(request)?, has_access_key, needs_unique_name })
}

/// The right that decides which properties the caller sees. A policy can hide the grants from an admin.
pub(crate) fn right_to_see<T>(request: &Request<T>) -> Right {
    match request.extensions().get::<AuthorizedUser>() {
        Some(user) if !user.sees_grants || is_viewer(request) => Right::Known,
        _ => highest_right(request),
    }
}

/// Rejects a caller who has no access to the account that a request names.
pub(super) fn check_account(
    admitted: &AdmittedCall,
    highest_right: Right,
    account: Option<&str>,
) -> Result<(), Error> {
    // The backups in the system account contain the users' key hashes and the encrypted S3 keys.
    if account == Some(SYSTEM_ACCOUNT) {
        properties::require(Right::Cluster, highest_right, "access to the system account")?;
    }
    let reaches_all_accounts = highest_right >= Right::Accounts;
    if admitted.right.is_of_account() && !reaches_all_accounts {
        let account = account.ok_or_else(denied)?.parse()?;
        admitted.check(&account)?;
    }
    Ok(())
}

/// Checks the message of a request, and may confine it to the caller's account.
pub(crate) fn check_request(
    head: &Request<()>,
    message: &mut dyn RequestChecks,
) -> Result<(), Error> {
    let highest_right = highest_right(head);
    let admitted = head.extensions().get::<AdmittedCall>().ok_or_else(denied)?;
    if let Some(right) = message.extra_right() {
        properties::require(right, highest_right, "this request")?;
    }
    admitted.confine_to_account(|account| message.confine(account));
    check_account(admitted, highest_right, message.account())?;
    message.check(highest_right)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ErrorKind, Role};
    use std::sync::Arc;
    use transport::Claims;

    fn admit<T: RequestChecks>(request: Request<T>) -> Result<T, Error> {
        let (headers, extensions, mut message) = request.into_parts();
        check_request(&Request::from_parts(headers, extensions, ()), &mut message)?;
        Ok(message)
    }

    fn request<T>(caller: Option<Caller>, right: Right, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(caller) = caller {
            request.extensions_mut().insert(AdmittedCall { caller, right });
        }
        request
    }

    fn user(name: &str, role: Role) -> Option<Caller> {
        let user = name.parse().unwrap();
        Some(Caller::User(Arc::new(Claims {
            user,
            role,
            expires: 1,
            revision: 1,
            access_key: None,
        })))
    }

    #[test]
    fn a_writer_may_keep_encryption_but_not_grant_rights() {
        fn passes(message: impl RequestChecks) -> bool {
            admit(request(user("acme:u", Role::Writer), Right::Write, message)).is_ok()
        }
        let store = |protection, cause| v1::StoreObjectRequest {
            account: "acme".into(),
            protection: Some(protection),
            cause,
            ..Default::default()
        };
        let no_protection = v1::Protection::default;
        assert!(passes(store(
            v1::Protection { encryption: Some(Default::default()), ..no_protection() },
            None
        )));
        assert!(!passes(store(
            v1::Protection { grants: Some(Default::default()), ..no_protection() },
            None
        )));
        assert!(!passes(store(
            v1::Protection { owner: Some("other".into()), ..no_protection() },
            None
        )));
        assert!(!passes(store(no_protection(), Some(Default::default()))));
        let small = |object| v1::StoreSmallRequest { object, content: None };
        assert!(!passes(small(Some(store(no_protection(), Some(Default::default()))))));
        for (account, expected) in [(Some("acme"), true), (Some("other"), false), (None, false)] {
            let object = account.map(|account| v1::StoreObjectRequest {
                account: account.into(),
                ..Default::default()
            });
            assert_eq!(passes(small(object)), expected);
            let version = account.map(|account| v1::ImportVersionRequest {
                account: account.into(),
                ..Default::default()
            });
            assert_eq!(passes(v1::ImportSmallRequest { version, content: None }), expected);
            let upload = account
                .map(|account| v1::UploadRef { account: account.into(), ..Default::default() });
            assert_eq!(passes(v1::StorePartRequest { upload, ..Default::default() }), expected);
        }
    }

    #[test]
    fn a_writer_cannot_add_grants_through_a_snapshot() {
        let properties =
            vec![v1::Property { key: "swift:x-container-read".into(), value: ".r:*".into() }];
        let source = Some(v1::Container { properties, ..Default::default() });
        let create =
            v1::CreateSnapshotRequest { account: "acme".into(), source, ..Default::default() };
        let passes =
            |role| admit(request(user("acme:u", role), Right::Write, create.clone())).is_ok();
        assert_eq!([Role::Writer, Role::Admin].map(passes), [false, true]);
    }

    #[test]
    fn only_operators_and_daemons_reach_the_system_account() {
        let list =
            || v1::ListObjectsRequest { account: SYSTEM_ACCOUNT.into(), ..Default::default() };
        let callers =
            [user("root", Role::Reseller), user("root", Role::Operator), Some(Caller::Daemon)];
        assert_eq!(
            callers.map(|caller| admit(request(caller, Right::Read, list())).is_ok()),
            [false, true, true]
        );
    }

    #[test]
    fn only_operators_see_the_activity_of_the_cluster() {
        for (caller, expected) in [
            (user("acme:u", Role::Admin), [true, false, false, false]),
            (user("root", Role::Reseller), [true, true, false, false]),
            (user("root", Role::Operator), [true; 4]),
        ] {
            for (account, is_allowed) in
                ["acme", "other", SYSTEM_ACCOUNT, ""].into_iter().zip(expected)
            {
                let top = v1::GetActivityRequest { account: account.into(), ..Default::default() };
                assert_eq!(admit(request(caller.clone(), Right::Manage, top)).is_ok(), is_allowed);
                let trace = v1::GetTraceRequest { account: account.into(), ..Default::default() };
                assert_eq!(
                    admit(request(caller.clone(), Right::Manage, trace)).is_ok(),
                    is_allowed
                );
            }
        }
    }

    #[test]
    fn a_request_for_another_account_is_denied() {
        let show = || v1::AccountRequest { account: "acme".into() };
        let kind = |caller| admit(request(caller, Right::Read, show())).err().map(|e| e.kind);
        assert_eq!(kind(user("acme:u", Role::Reader)), None);
        assert_eq!(kind(user("root", Role::Reseller)), None);
        assert_eq!(kind(Some(Caller::Daemon)), None);
        assert_eq!(kind(user("other:u", Role::Admin)), Some(ErrorKind::Denied));
        assert_eq!(kind(Some(Caller::Anonymous)), Some(ErrorKind::Denied));
        assert_eq!(kind(None), Some(ErrorKind::Denied), "the caller was not authenticated");
        // A lookup by container id is restricted to the caller's own account.
        let by_id = || v1::ContainerRequest { id: vec![1; 32], ..Default::default() };
        let restricted =
            admit(request(user("acme:u", Role::Reader), Right::Read, by_id())).unwrap();
        assert_eq!(restricted.account, "acme");
        let unrestricted = admit(request(Some(Caller::Daemon), Right::Read, by_id())).unwrap();
        assert_eq!(unrestricted.account, "");
        // Only operators may freeze permanently, or thaw a container that no job froze.
        let freeze =
            |frozen| v1::SetFrozenRequest { account: "acme".into(), frozen, ..Default::default() };
        let forever = || freeze(Some(v1::set_frozen_request::Frozen::Forever(true)));
        let admin = || user("acme:u", Role::Admin);
        for message in [forever(), freeze(None)] {
            assert!(admit(request(admin(), Right::Write, message)).is_err());
        }
        assert!(admit(request(user("root", Role::Operator), Right::Write, forever())).is_ok());
        let leased = freeze(Some(v1::set_frozen_request::Frozen::Lease(Default::default())));
        assert!(admit(request(admin(), Right::Write, leased)).is_ok());
        // A call that specifies no account is denied. Otherwise every user with its account-level right could make it.
        let list =
            request(user("acme:u", Role::Admin), Right::Read, v1::ListAccountsRequest::default());
        assert_eq!(admit(list).unwrap_err().kind, ErrorKind::Denied);
    }
}
