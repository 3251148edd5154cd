//! Authenticates callers by their key or token, and checks their role against the right that a call requires.

use crate::{
    AccessKey, Keys,
    token::{Claims, TokenKey},
};
use http::{HeaderMap, HeaderValue, header};
use model::{AccountName, Error, ErrorKind, Right, SYSTEM_ACCOUNT, Subject};
use parking_lot::RwLock;
use std::sync::Arc;
use tonic::metadata::{Ascii, MetadataValue};

/// The authenticated identity of a caller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Caller {
    /// An anonymous caller.
    Anonymous,
    /// A user who logged in.
    User(Arc<Claims>),
    /// A daemon of the cluster, or another program that has its secret.
    Daemon,
}

impl Caller {
    /// Rejects a caller whose role does not include the right. Rights within an account are checked again by
    /// [`AdmittedCall::check`].
    fn check_role(&self, right: Right) -> Result<(), Error> {
        match self {
            _ if right == Right::Anyone => Ok(()),
            Self::Daemon => Ok(()),
            Self::User(claims) if right <= claims.role.reach() => Ok(()),
            Self::User(_) => Err(denied()),
            Self::Anonymous => {
                Err(unauthenticated("this request needs authentication: log in first"))
            }
        }
    }

    fn can_access(&self, account: &AccountName) -> bool {
        match self {
            Self::Anonymous => false,
            Self::User(claims) if claims.role.is_of_account() => {
                claims.user.account() == Some(account)
            }
            Self::User(claims) => {
                account.as_str() != SYSTEM_ACCOUNT || claims.role == model::Role::Operator
            }
            Self::Daemon => true,
        }
    }
}

/// A call that passed the role check. Handlers find it in the request's extensions.
#[derive(Debug, Clone)]
pub struct AdmittedCall {
    /// The caller.
    pub caller: Caller,
    /// The right that the call needs.
    pub right: Right,
}

impl AdmittedCall {
    /// Rejects a caller whose right does not cover the account. Runs before any lookup, and its error does not
    /// reveal what exists.
    pub fn check(&self, account: &AccountName) -> Result<(), Error> {
        match !self.right.is_of_account() || self.caller.can_access(account) {
            true => Ok(()),
            false => Err(denied()),
        }
    }

    /// Whether the caller's role includes a right, in at least one account.
    pub fn has_right(&self, right: Right) -> bool {
        self.caller.check_role(right).is_ok()
    }

    /// For a user of one account, calls `confine` with that account and returns its result. Returns false for
    /// all other callers.
    pub fn confine_to_account(&self, confine: impl FnOnce(&AccountName) -> bool) -> bool {
        match &self.caller {
            Caller::User(claims) if claims.role.is_of_account() => {
                claims.user.account().is_some_and(confine)
            }
            _ => false,
        }
    }
}

/// The single error for missing rights. It does not reveal what exists.
pub fn denied() -> Error {
    let message = "the user may not do this: ask an operator to check the user's role and account \
                   with `cairn user show`";
    Error::new(ErrorKind::Denied, Subject::Request, message)
}

fn unauthenticated(message: &str) -> Error {
    Error::new(ErrorKind::Unauthenticated, Subject::Request, message)
}

/// A clock that returns the cluster's time in seconds since 1970, or `None` while it is unknown.
pub type Seconds = Arc<dyn Fn() -> Option<u64> + Send + Sync>;

/// Whether the user of a token is known to have been changed or deleted since the login.
pub type IsRevoked = Arc<dyn Fn(&Claims) -> bool + Send + Sync>;

/// The error for a token whose user was changed or deleted.
pub fn revoked() -> Error {
    let message = "the user was changed or deleted: log in again";
    Error::new(ErrorKind::Unauthenticated, Subject::User, message)
}

/// The authenticator of a server: identifies callers by their key or token.
#[derive(Clone)]
pub struct Gate {
    daemon_key: AccessKey,
    users: Option<(TokenKey, Seconds, IsRevoked)>,
}

impl From<AccessKey> for Gate {
    /// Accepts only the daemon key, as chunk servers do.
    fn from(daemons: AccessKey) -> Self {
        Self { daemon_key: daemons, users: None }
    }
}

impl Gate {
    /// Accepts the daemon key and users' tokens. `now` decides whether a token has expired.
    pub fn new(keys: &Keys, now: Seconds, is_revoked: IsRevoked) -> Self {
        Self {
            daemon_key: keys.daemon.clone(),
            users: Some((keys.tokens.clone(), now, is_revoked)),
        }
    }

    /// Authenticates and authorizes the caller of a gRPC method.
    pub(crate) fn admit_call(
        &self,
        path: &str,
        headers: &HeaderMap,
    ) -> Result<AdmittedCall, Error> {
        let right = proto::right_of(path);
        // A user who is logging in may still send an expired token.
        let caller = match right {
            Some(Right::Anyone) => Caller::Anonymous,
            _ => self.authenticate(headers)?,
        };
        let right = match (right, &caller) {
            (Some(right), _) => right,
            (None, Caller::Anonymous) => Right::Known,
            (None, _) => return Err(denied()),
        };
        caller.check_role(right)?;
        Ok(AdmittedCall { caller, right })
    }

    /// Authenticates a request. A bad key or token is rejected, not treated as anonymous.
    pub(crate) fn authenticate(&self, headers: &HeaderMap) -> Result<Caller, Error> {
        let credential = headers.get(header::AUTHORIZATION);
        let Some(credential) = credential else { return Ok(Caller::Anonymous) };
        if self.daemon_key.admits(Some(credential)) {
            return Ok(Caller::Daemon);
        }
        let token = credential.to_str().ok().and_then(|text| text.strip_prefix("Bearer "));
        let claims = match (token, &self.users) {
            (Some(token), Some((key, now, is_revoked))) => {
                // The time is needed to check the expiry. Without it, return *unavailable*, so that the client retries
                // at another node.
                let now = now().ok_or_else(|| {
                    Error::unavailable(
                        "this metadata node cannot verify tokens yet: it has not received \
                         the cluster's time from a leader",
                    )
                })?;
                match key.verify(token, now) {
                    Some(claims) if is_revoked(&claims) => return Err(revoked()),
                    claims => claims,
                }
            }
            _ => None,
        };
        let claims = claims.ok_or_else(|| {
            unauthenticated("the access key or token is wrong, or the token has expired")
        })?;
        Ok(Caller::User(Arc::new(claims)))
    }
}

/// The credential that a client sends with each call: none, the daemon key, or a token, which can be
/// renewed on open connections. Clones share it. Never printed.
#[derive(Clone, Default)]
pub struct Bearer(Arc<RwLock<Option<EncodedCredential>>>);

#[derive(Clone)]
struct EncodedCredential {
    header: HeaderValue,
    metadata: MetadataValue<Ascii>,
}

impl From<&AccessKey> for Bearer {
    fn from(key: &AccessKey) -> Self {
        let bearer = Self::default();
        bearer.set(&key.reveal());
        bearer
    }
}

impl From<&Bearer> for Bearer {
    fn from(bearer: &Bearer) -> Self {
        bearer.clone()
    }
}

impl Bearer {
    /// Sends this token from now on.
    pub fn set(&self, token: &str) {
        let text = format!("Bearer {token}");
        let credential = HeaderValue::from_str(&text).ok().zip(text.parse().ok());
        *self.0.write() =
            credential.map(|(mut header, mut metadata): (_, MetadataValue<Ascii>)| {
                header.set_sensitive(true);
                metadata.set_sensitive(true);
                EncodedCredential { header, metadata }
            });
    }

    pub(crate) fn header(&self) -> Option<HeaderValue> {
        self.0.read().as_ref().map(|credential| credential.header.clone())
    }

    pub(crate) fn metadata(&self) -> Option<MetadataValue<Ascii>> {
        self.0.read().as_ref().map(|credential| credential.metadata.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Secret;
    use model::Role;

    const LOGIN: &str = "/cairn.v1.Users/Login";
    const SHOW_ACCOUNT: &str = "/cairn.v1.Metadata/ShowAccount";
    const PREPARE: &str = "/cairn.v1.Metadata/Prepare";
    const SET_POLICY: &str = "/cairn.v1.Directory/SetPolicy";
    const LIST_ACCOUNTS: &str = "/cairn.v1.Metadata/ListAccounts";
    const VOTE: &str = "/cairn.v1.Peer/Vote";

    fn keys(byte: u8) -> Keys {
        Secret::new([byte; 32]).keys()
    }

    fn headers(token: &str) -> HeaderMap {
        let mut headers = HeaderMap::new();
        let bearer = Bearer::default();
        bearer.set(token);
        headers.insert(header::AUTHORIZATION, bearer.header().unwrap());
        headers
    }

    fn token(keys: &Keys, user: &str, role: Role) -> String {
        let user = user.parse().unwrap();
        keys.tokens.mint(&Claims { user, role, expires: 100, revision: 1 })
    }

    fn authenticator_at(now: u64) -> Gate {
        Gate::new(&keys(1), Arc::new(move || Some(now)), Arc::new(|_| false))
    }

    fn error_kind(path: &str, credential: &HeaderMap, now: u64) -> Option<ErrorKind> {
        authenticator_at(now).admit_call(path, credential).err().map(|error| error.kind)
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
        let paths = [SHOW_ACCOUNT, PREPARE, LIST_ACCOUNTS, SET_POLICY, VOTE];
        for (credential, expected) in table {
            assert_eq!(paths.map(|path| error_kind(path, &credential, 0)), expected);
            assert_eq!(error_kind("/cairn.v1.Metadata/Unknown", &credential, 0), denied);
            assert_eq!(error_kind(LOGIN, &credential, 0), None);
        }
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
        assert!(daemons.admit_call(VOTE, &valid).is_err());
        assert!(daemons.admit_call(VOTE, &headers(&keys(1).daemon.reveal())).is_ok());
    }

    #[test]
    fn tokens_are_not_verified_until_the_time_is_known() {
        let gate = Gate::new(&keys(1), Arc::new(|| None), Arc::new(|_| false));
        let kind = |credential: &str| gate.admit_call(SHOW_ACCOUNT, &headers(credential)).err();
        let error = kind(&token(&keys(1), "a:u", Role::Reader)).unwrap();
        assert_eq!(error.kind, ErrorKind::Unavailable);
        assert_eq!(kind(&keys(1).daemon.reveal()), None, "daemons need no time");
    }

    #[test]
    fn users_cannot_access_other_accounts() {
        let admitted = |user: &str, role| {
            authenticator_at(0)
                .admit_call(SHOW_ACCOUNT, &headers(&token(&keys(1), user, role)))
                .unwrap()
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
            assert_eq!(
                user.check(&SYSTEM_ACCOUNT.parse().unwrap()).is_ok(),
                role == Role::Operator
            );
        }
    }
}
