//! Whether a caller may ask what it asks. What each method needs is in [`proto`]'s table, and was
//! checked as far as the role goes before the call came here; what is left is the account.

use model::{AccountName, Error, Right, SYSTEM_ACCOUNT};
use proto::v1;
use tonic::Request;
use transport::{Admitted, Caller, denied};

/// A request that names the account it is about, or is about none.
pub(super) trait OfAccount {
    /// Its account. Without one, users of a single account are refused.
    fn account(&self) -> Option<&str> {
        None
    }

    /// What it needs beyond what its method does.
    fn more(&self) -> Option<Right> {
        None
    }

    /// Holds it to an account, if it names its subject by an id that does not tell the account.
    fn confine(&mut self, _to: &AccountName) -> bool {
        false
    }
}

/// `in` names the field that has the account. Of the rights that a request `needs`, the highest is first.
macro_rules! of_account {
    ($($request:ident $(in $field:ident)? $(needs $($right:ident if $applies:expr);+)?,)*) => {
        $(
            impl OfAccount for v1::$request {
                fn account(&self) -> Option<&str> {
                    Some(&self$(.$field.as_ref()?)?.account)
                }

                $(fn more(&self) -> Option<Right> {
                    None$(.or(Some(self).is_some_and($applies).then_some(Right::$right)))+
                })?
            }
        )*
    };
}

of_account! {
    CreateAccountRequest,
    AccountRequest,
    UpdateAccountRequest,
    DeleteAccountRequest,
    ListContainersRequest,
    FindContainersRequest,
    CreateContainerRequest,
    UpdateContainerRequest,
    DeleteContainerRequest,
    ListObjectsRequest,
    PrepareRequest,
    CommitRequest,
    AbortRequest,
    LocateRequest,
    DeleteObjectRequest,
    DeleteObjectsRequest,
    UpdateObjectRequest,
    ReportDamageRequest,
    CheckChunksRequest,
    AccountStepRequest,
    PurgeContainerRequest,
    FlushContainerRequest,
    RefreshContainerRequest,
    StagePageRequest,
    ResolveContentRequest,
    TruncateObjectRequest,
    DrainObjectRequest,
    CreateSnapshotRequest,
    ListSnapshotRequest,
    ImportVersionRequest,
    ImportSmallRequest in version,
    DropImportedRequest,
    PublishSnapshotRequest,
    DiscardSnapshotRequest,
    DeleteEmptyContainerRequest,
    LockContainerRequest,
    ClaimBucketRequest,
    PutDocumentRequest,
    GetDocumentRequest,
    ShowJobsRequest,
    ListEventsRequest,
    EventsDoneRequest,
    ListUploadsRequest,
    StorePartRequest in upload,
    AbortUploadRequest in upload,
    ListPartsRequest in upload,
    LocatePartsRequest in upload,
    CompleteUploadRequest in upload needs Cluster if |m| m.cause.is_some(),
    CreateUploadRequest needs Cluster if |m| m.initiator.is_some() || m.protection.iter().any(shares),
    StoreObjectRequest needs Cluster if |m| m.cause.is_some() || m.protection.iter().any(shares),
    MakeCurrentRequest,
    DescribeObjectRequest needs Cluster if |m| m.grants.is_some(),
    RemoveObjectRequest needs Cluster if |m| m.cause.is_some(); Manage if |m| m.bypass,
    RemoveObjectsRequest needs Cluster if |m| m.cause.is_some(); Manage if |m| m.bypass,
    LockObjectRequest needs Manage if |request| request.bypass || request.hold == Some(false),
}

/// Whether a protection gives rights to others. An encryption gives none, and links must keep it.
fn shares(protection: &v1::Protection) -> bool {
    protection.owner.is_some() || protection.grants.is_some()
}

impl OfAccount for v1::StoreSmallRequest {
    fn account(&self) -> Option<&str> {
        self.object.as_ref()?.account()
    }

    fn more(&self) -> Option<Right> {
        self.object.as_ref()?.more()
    }
}

impl OfAccount for v1::SetFrozenRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }

    /// Jobs take leases and give them back; what is for good, operators decide.
    fn more(&self) -> Option<Right> {
        let of_a_job = matches!(self.frozen, Some(v1::set_frozen_request::Frozen::Lease(_)))
            || (self.frozen.is_none() && self.job.is_some());
        (!of_a_job).then_some(Right::Cluster)
    }
}

impl OfAccount for v1::ContainerRequest {
    fn account(&self) -> Option<&str> {
        Some(&self.account)
    }

    fn confine(&mut self, to: &AccountName) -> bool {
        let by_id = !self.id.is_empty() && self.account.is_empty();
        if by_id {
            self.account = to.to_string();
        }
        by_id
    }
}

impl OfAccount for v1::ListAccountsRequest {}
impl OfAccount for v1::ShowClaimRequest {}
impl OfAccount for v1::ReleaseBucketRequest {}
impl OfAccount for v1::RecordJobRequest {}
impl OfAccount for v1::DueJobsRequest {}
impl OfAccount for v1::ListJobsRequest {}

/// Whether the caller has the cluster's secret, as gateways do.
pub(super) fn is_daemon<T>(request: &Request<T>) -> bool {
    request.extensions().get::<Admitted>().is_some_and(|it| matches!(it.caller, Caller::Daemon))
}

/// The message of a caller who may send it. Nothing is looked up before this: a refusal says
/// nothing of what exists.
pub(super) fn admit<T: OfAccount>(request: Request<T>) -> Result<T, Error> {
    let (_, extensions, mut message) = request.into_parts();
    let admitted = extensions.get::<Admitted>().ok_or_else(denied)?;
    if message.more().is_some_and(|right| !admitted.reaches(right)) {
        return Err(denied());
    }
    // The backups there have the users' key hashes and the sealed keys.
    if message.account() == Some(SYSTEM_ACCOUNT) && !admitted.reaches(Right::Cluster) {
        return Err(denied());
    }
    let of_all = admitted.reaches(Right::Accounts);
    let confined = admitted.confined(|account| message.confine(account));
    if admitted.right.is_of_account() && !of_all && !confined {
        let account: AccountName = message.account().ok_or_else(denied)?.parse()?;
        admitted.check(&account)?;
    }
    Ok(message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ErrorKind, Role};
    use std::sync::Arc;
    use transport::Claims;

    fn request<T>(caller: Option<Caller>, right: Right, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(caller) = caller {
            request.extensions_mut().insert(Admitted { caller, right });
        }
        request
    }

    fn user(name: &str, role: Role) -> Option<Caller> {
        let user = name.parse().unwrap();
        Some(Caller::User(Arc::new(Claims { user, role, expires: 1, revision: 1 })))
    }

    #[test]
    fn a_writer_keeps_an_encryption_but_gives_no_rights() {
        fn passes(message: impl OfAccount) -> bool {
            admit(request(user("acme:u", Role::Writer), Right::Write, message)).is_ok()
        }
        let store = |protection, cause| v1::StoreObjectRequest {
            account: "acme".into(),
            protection: Some(protection),
            cause,
            ..Default::default()
        };
        let none = v1::Protection::default;
        assert!(passes(store(
            v1::Protection { encryption: Some(Default::default()), ..none() },
            None
        )));
        assert!(!passes(store(
            v1::Protection { grants: Some(Default::default()), ..none() },
            None
        )));
        assert!(!passes(store(v1::Protection { owner: Some("other".into()), ..none() }, None)));
        assert!(!passes(store(none(), Some(Default::default()))));
        let small = |object| v1::StoreSmallRequest { object, content: None };
        assert!(!passes(small(Some(store(none(), Some(Default::default()))))));
        for (account, expected) in [(Some("acme"), true), (Some("other"), false), (None, false)] {
            let object = account
                .map(|it| v1::StoreObjectRequest { account: it.into(), ..Default::default() });
            assert_eq!(passes(small(object)), expected);
            let version = account
                .map(|it| v1::ImportVersionRequest { account: it.into(), ..Default::default() });
            assert_eq!(passes(v1::ImportSmallRequest { version, content: None }), expected);
            let upload =
                account.map(|it| v1::UploadRef { account: it.into(), ..Default::default() });
            assert_eq!(passes(v1::StorePartRequest { upload, ..Default::default() }), expected);
        }
    }

    #[test]
    fn only_operators_and_daemons_reach_the_system_account() {
        let list =
            || v1::ListObjectsRequest { account: SYSTEM_ACCOUNT.into(), ..Default::default() };
        let callers =
            [user("root", Role::Reseller), user("root", Role::Operator), Some(Caller::Daemon)];
        assert_eq!(
            callers.map(|it| admit(request(it, Right::Read, list())).is_ok()),
            [false, true, true]
        );
    }

    #[test]
    fn a_request_of_another_account_goes_no_further() {
        let show = || v1::AccountRequest { account: "acme".into() };
        let kind = |caller| admit(request(caller, Right::Read, show())).err().map(|e| e.kind);
        assert_eq!(kind(user("acme:u", Role::Reader)), None);
        assert_eq!(kind(user("root", Role::Reseller)), None);
        assert_eq!(kind(Some(Caller::Daemon)), None);
        assert_eq!(kind(user("other:u", Role::Admin)), Some(ErrorKind::Denied));
        assert_eq!(kind(Some(Caller::Nobody)), Some(ErrorKind::Denied));
        assert_eq!(kind(None), Some(ErrorKind::Denied), "nobody looked who it is");
        // By its id a container is asked for in the caller's own account, whatever it names.
        let by_id = || v1::ContainerRequest { id: vec![1; 32], ..Default::default() };
        let held = admit(request(user("acme:u", Role::Reader), Right::Read, by_id())).unwrap();
        assert_eq!(held.account, "acme");
        let free = admit(request(Some(Caller::Daemon), Right::Read, by_id())).unwrap();
        assert_eq!(free.account, "");
        // Freezing for good, and thawing what no job froze, is for operators.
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
        // A call about no account that asked for a right over one would be open to all.
        let list =
            request(user("acme:u", Role::Admin), Right::Read, v1::ListAccountsRequest::default());
        assert_eq!(admit(list).unwrap_err().kind, ErrorKind::Denied);
    }
}
