use super::*;
use crate::Secret;
use futures::FutureExt;
use model::Role;
use proto::{RawHandler, RawResponse};

const LOGIN: &str = "/cairn.v1.Users/Login";
const SHOW_ACCOUNT: &str = "/cairn.v1.Metadata/ShowAccount";
const PREPARE: &str = "/cairn.v1.Metadata/Prepare";
const SHOW_JOBS: &str = "/cairn.v1.Buckets/ShowJobs";
const REFRESH: &str = "/cairn.v1.Metadata/RefreshContainer";
const SET_POLICY: &str = "/cairn.v1.Directory/SetPolicy";
const LIST_ACCOUNTS: &str = "/cairn.v1.Metadata/ListAccounts";
const VOTE: &str = "/cairn.v1.Peer/Vote";

struct Permissive;

#[tonic::async_trait]
impl Supervisor for Permissive {
    async fn supervise(
        &self,
        request: tonic::Request<bytes::Bytes>,
        handler: &RawHandler,
    ) -> tonic::Result<RawResponse> {
        handler(request).await
    }
}

impl UserSupervisor for Permissive {
    fn is_revoked(&self, _: &Claims) -> bool {
        false
    }

    fn needs_endorsements(&self) -> bool {
        true
    }

    fn record_rejection<'a>(&'a self, _: &'a SupervisedCall, _: &'a Error) -> BoxFuture<'a, ()> {
        async {}.boxed()
    }
}

impl Gate {
    fn extensions(&self, path: &str, headers: &HeaderMap) -> Result<Extensions, Error> {
        let (mut parts, ()) = http::Request::post(path).body(()).unwrap().into_parts();
        parts.headers = headers.clone();
        self.admit_call(&mut parts, |_| (None, false)).now_or_never().unwrap()?;
        Ok(parts.extensions)
    }

    fn admit(&self, path: &str, headers: &HeaderMap) -> Result<AdmittedCall, Error> {
        Ok(self.extensions(path, headers)?.remove().unwrap())
    }
}

fn keys(byte: u8) -> Keys {
    Secret::new([byte; 32]).keys()
}

fn headers(token: &str) -> HeaderMap {
    let mut headers = HeaderMap::new();
    let bearer = Bearer::default();
    bearer.set(token);
    bearer.add_to_headers(&mut headers);
    headers
}

fn token(keys: &Keys, user: &str, role: Role) -> String {
    let user = user.parse().unwrap();
    let claims = Claims { user, role, expires: 100, revision: 1, access_key: None };
    keys.tokens.endorse(&keys.tokens.mint(&claims))
}

fn authenticator_at(now: u64) -> Gate {
    Gate::new(&keys(1), Arc::new(move || Some(now)), Arc::new(Permissive))
}

fn error_kind(path: &str, credential: &HeaderMap, now: u64) -> Option<ErrorKind> {
    authenticator_at(now).admit(path, credential).err().map(|error| error.kind)
}

#[test]
fn callers_are_admitted_according_to_their_role() {
    let credential = |user, role| headers(&token(&keys(1), user, role));
    let denied = Some(ErrorKind::Denied);
    let table = [
        (credential("a:u", Role::Reader), [None, denied, denied, denied, denied]),
        (credential("a:u", Role::Writer), [None, None, denied, denied, denied]),
        (credential("a:u", Role::Member), [denied; 5]),
        (credential("a:u", Role::Service), [denied; 5]),
        (credential("shop", Role::Reseller), [None, None, None, denied, denied]),
        (credential("root", Role::Operator), [None, None, None, None, denied]),
        (headers(&keys(1).daemon.reveal()), [None; 5]),
    ];
    let paths = [SHOW_JOBS, REFRESH, LIST_ACCOUNTS, SET_POLICY, VOTE];
    for (credential, expected) in table {
        assert_eq!(paths.map(|path| error_kind(path, &credential, 0)), expected);
        assert_eq!(error_kind("/cairn.v1.Metadata/Unknown", &credential, 0), denied);
        assert_eq!(error_kind(LOGIN, &credential, 0), None);
    }
}

#[test]
fn the_access_key_of_an_operator_passes_the_gate_only_for_the_listed_rpcs() {
    let key = crate::KeyClaim::new("app".parse().unwrap(), &model::Sealed(Vec::new()), 1);
    let user = "root".parse().unwrap();
    let claims =
        Claims { user, role: Role::Operator, expires: 100, revision: 1, access_key: Some(key) };
    let credential = headers(&keys(1).tokens.endorse(&keys(1).tokens.mint(&claims)));
    let gate = authenticator_at(0);
    let (caller, _) = gate.identify(&credential).unwrap();
    for rpc in Rpc::all() {
        let is_admitted = gate.check_caller(&caller, None, rpc).is_ok();
        assert_eq!(is_admitted, rpc.is_open_to_access_keys, "{}", rpc.name);
    }
    let kinds = [PREPARE, SET_POLICY].map(|path| error_kind(path, &credential, 0));
    assert_eq!(kinds, [None, Some(ErrorKind::Denied)]);
    assert!(Gate::from(keys(1).daemon).identify(&credential).is_err(), "a chunk server");
}

#[test]
fn callers_without_valid_credentials_can_only_log_in() {
    let valid = headers(&token(&keys(1), "a:u", Role::Reader));
    let credential = [
        (HeaderMap::new(), 0),
        (headers(&keys(2).daemon.reveal()), 0),
        (headers(&token(&keys(2), "a:u", Role::Reader)), 0),
        (headers("nonsense"), 0),
        (valid.clone(), 100),
    ];
    for (credential, now) in credential {
        for path in [SHOW_ACCOUNT, VOTE, "/cairn.v1.Metadata/Unknown"] {
            assert_eq!(error_kind(path, &credential, now), Some(ErrorKind::Unauthenticated));
        }
        assert_eq!(error_kind(LOGIN, &credential, now), None);
    }
    assert_eq!(error_kind(SHOW_ACCOUNT, &valid, 99), None);
    // Chunk servers do not accept users' tokens.
    let daemons = Gate::from(keys(1).daemon);
    assert!(daemons.admit(VOTE, &valid).is_err());
    assert!(daemons.admit(VOTE, &headers(&keys(1).daemon.reveal())).is_ok());
}

#[test]
fn a_token_that_was_recorded_in_plaintext_lacks_its_endorsement() {
    let endorsed = token(&keys(1), "root", Role::Operator);
    let (recorded, _) = endorsed.split_once(' ').unwrap();
    let own = token(&keys(1), "a:u", Role::Reader);
    let (_, own_endorsement) = own.split_once(' ').unwrap();
    for credential in [recorded.to_owned(), format!("{recorded} {own_endorsement}")] {
        let kind = error_kind(SET_POLICY, &headers(&credential), 0);
        assert_eq!(kind, Some(ErrorKind::Unauthenticated));
    }
    // A client of 0.5 sends the result of its login in one header.
    let mut of_older_client = HeaderMap::new();
    of_older_client.insert(header::AUTHORIZATION, format!("Bearer {endorsed}").parse().unwrap());
    assert_eq!(error_kind(SET_POLICY, &of_older_client, 0), None);
}

#[test]
fn tokens_are_not_verified_until_the_time_is_known() {
    let gate = Gate::new(&keys(1), Arc::new(|| None), Arc::new(Permissive));
    let kind = |credential: &str| gate.admit(SHOW_ACCOUNT, &headers(credential)).err();
    let error = kind(&token(&keys(1), "a:u", Role::Reader)).unwrap();
    assert_eq!(error.kind, ErrorKind::Unavailable);
    assert_eq!(kind(&keys(1).daemon.reveal()), None, "daemons need no time");
}

#[test]
fn users_cannot_access_other_accounts() {
    let admitted = |user: &str, role| {
        authenticator_at(0).admit(SHOW_ACCOUNT, &headers(&token(&keys(1), user, role))).unwrap()
    };
    let (acme, other): (AccountName, AccountName) =
        ("acme".parse().unwrap(), "other".parse().unwrap());
    for role in [Role::Reader, Role::Writer, Role::Admin] {
        let user = admitted("acme:u", role);
        assert!(user.check(&acme).is_ok());
        assert_eq!(user.check(&other).unwrap_err(), denied());
        assert_eq!(user.has_right(Right::Manage), role == Role::Admin);
        assert!(!user.has_right(Right::Accounts));
        assert!(user.confine_to_account(|account| *account == acme));
    }
    for role in [Role::Reseller, Role::Operator] {
        let user = admitted("root", role);
        assert!(user.check(&acme).is_ok() && user.check(&other).is_ok());
        assert!(user.has_right(Right::Manage) && !user.confine_to_account(|_| true));
        assert_eq!(user.has_right(Right::Cluster), role == Role::Operator);
        assert_eq!(user.check(&SYSTEM_ACCOUNT.parse().unwrap()).is_ok(), role == Role::Operator);
    }
}

#[test]
fn every_call_of_a_user_is_supervised_but_no_data_call_of_a_daemon() {
    let is_supervised = |path, credential: &str| {
        let extensions = authenticator_at(0).extensions(path, &headers(credential)).unwrap();
        extensions.get::<Arc<dyn Supervisor>>().is_some()
    };
    let (member, daemon) = (token(&keys(1), "a:u", Role::Member), keys(1).daemon.reveal());
    assert_eq!([SHOW_ACCOUNT, PREPARE, LOGIN].map(|path| is_supervised(path, &member)), [true; 3]);
    let paths = [SHOW_ACCOUNT, PREPARE, VOTE, SET_POLICY, LOGIN];
    assert_eq!(paths.map(|path| is_supervised(path, &daemon)), [false, false, false, true, true]);
}
