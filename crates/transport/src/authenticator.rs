//! Authenticates callers by their key or token, and checks their role against the right that a call requires.

mod older_callers;

pub use older_callers::OlderCallers;

use crate::{
    AccessKey, Keys,
    token::{Claims, Delegation, TokenKey},
    trace,
};
use futures::future::BoxFuture;
use http::{Extensions, HeaderMap, HeaderValue, header, request::Parts};
use model::{
    AccessKeyId, AccountName, Error, ErrorKind, Right, Role, SYSTEM_ACCOUNT, Subject, TraceId,
    iam::Protocol,
};
use parking_lot::RwLock;
use proto::{Effect, Rpc, Supervisor};
use std::{net::IpAddr, sync::Arc};
use tonic::metadata::{Ascii, MetadataMap, MetadataValue};

/// The authenticated identity of a caller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Caller {
    Anonymous,
    /// A user who logged in.
    User(Arc<Claims>),
    /// A daemon of the cluster, or another program that has its secret.
    Daemon,
}

impl Caller {
    /// The access key with which the caller logged in.
    pub fn access_key(&self) -> Option<&AccessKeyId> {
        match self {
            Self::User(claims) => claims.access_key.as_ref().map(|key| &key.id),
            Self::Anonymous | Self::Daemon => None,
        }
    }

    /// Whether the caller has the role `viewer`.
    pub fn is_viewer(&self) -> bool {
        matches!(self, Self::User(claims) if claims.role == Role::Viewer)
    }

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
            Self::User(claims) => account.as_str() != SYSTEM_ACCOUNT || claims.role.sees_cluster(),
            Self::Daemon => true,
        }
    }
}

/// A call that the gate admitted. Handlers find it in the request's extensions.
#[derive(Debug, Clone)]
pub struct AdmittedCall {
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
                   with `cairn user show USER`";
    Error::new(ErrorKind::Denied, Subject::Request, message)
}

/// The error for a call or an action that S3 does not have, from a caller with an access key.
pub fn denied_to_access_key(action: &str) -> Error {
    let message = format!(
        "an access key may not do this: {action} is not part of S3: log in with a user and its password"
    );
    Error::new(ErrorKind::Denied, Subject::Request, message)
}

fn key_revoked() -> Error {
    let message =
        "the access key has expired, or it or its user was changed or deleted: log in again";
    Error::new(ErrorKind::Unauthenticated, Subject::User, message)
}

fn unauthenticated(message: &str) -> Error {
    Error::new(ErrorKind::Unauthenticated, Subject::Request, message)
}

/// A clock that returns the cluster's time in seconds since 1970, or `None` while it is unknown.
pub type Seconds = Arc<dyn Fn() -> Option<u64> + Send + Sync>;

/// A call that passes through the server's supervisor, which finds this in the request's extensions, in an `Arc`.
#[derive(Debug)]
pub struct SupervisedCall {
    /// The method.
    pub rpc: &'static Rpc,
    pub caller: Caller,
    /// The delegation in the caller's token, or else the properties of the connection.
    pub origin: Delegation,
    /// The trace ID of the application's request.
    pub trace: Option<TraceId>,
}

impl SupervisedCall {
    /// The access key with which the caller logged in, here or at the console.
    pub fn key(&self) -> Option<&AccessKeyId> {
        let of_session = || self.origin.session.as_ref()?.parent_key.as_ref();
        self.caller.access_key().or_else(of_session)
    }
}

/// Authorizes and audits calls at a server that accepts users' tokens.
pub trait UserSupervisor: Supervisor {
    /// Whether the user or the access key of a token is known to have been changed or deleted since the login.
    fn is_revoked(&self, claims: &Claims) -> bool;

    /// Whether a token is from a clock that was ahead. A gateway's token for one request `is_delegated`.
    fn is_misdated(&self, _claims: &Claims, _is_delegated: bool) -> bool {
        false
    }

    /// Whether a token needs the endorsement of [`TokenKey::endorse`].
    fn needs_endorsements(&self) -> bool;

    /// Records that the gate rejected a call.
    fn record_rejection<'a>(
        &'a self,
        call: &'a SupervisedCall,
        error: &'a Error,
    ) -> BoxFuture<'a, ()>;
}

/// The error for a token whose user was changed or deleted.
pub fn revoked() -> Error {
    let message = "the user was changed or deleted: log in again";
    Error::new(ErrorKind::Unauthenticated, Subject::User, message)
}

/// The authenticator of a server: identifies callers by their key or token.
#[derive(Clone)]
pub struct Gate {
    pub(crate) daemon_key: AccessKey,
    users: Option<(TokenKey, Seconds, Arc<dyn UserSupervisor>)>,
}

impl From<AccessKey> for Gate {
    /// Accepts only the daemon key, as chunk servers do.
    fn from(daemons: AccessKey) -> Self {
        Self { daemon_key: daemons, users: None }
    }
}

impl Gate {
    /// Accepts the daemon key and users' tokens. `now` decides whether a token has expired.
    pub fn new(keys: &Keys, now: Seconds, supervisor: Arc<dyn UserSupervisor>) -> Self {
        Self {
            daemon_key: keys.daemon.clone(),
            users: Some((keys.tokens.clone(), now, supervisor)),
        }
    }

    /// Admits a gRPC call, and adds the extensions that its supervisor and its handler need. `connection` returns the
    /// peer's address, and whether the peer uses TLS.
    pub async fn admit_call(
        &self,
        request: &mut Parts,
        connection: impl FnOnce(&Extensions) -> (Option<IpAddr>, bool),
    ) -> Result<(), Error> {
        let identified = self.identify(&request.headers);
        let Some(rpc) = Rpc::of(request.uri.path()) else {
            identified?.0.check_role(Right::Known)?;
            return Err(denied());
        };
        let (caller, delegation, verdict) = match identified {
            Ok((Caller::Daemon, _)) => (Caller::Daemon, None, Ok(())),
            // A user who is logging in may still send an expired token.
            _ if rpc.right == Right::Anyone => (Caller::Anonymous, None, Ok(())),
            Ok((caller, delegation)) => {
                let verdict = self.check_caller(&caller, delegation.as_deref(), rpc);
                (caller, delegation, verdict)
            }
            Err(error) => (Caller::Anonymous, None, Err(error)),
        };
        let is_supervised = caller != Caller::Daemon
            || matches!(rpc.effect, Effect::Settings | Effect::Rights | Effect::Login);
        if is_supervised && let Some((_, _, supervisor)) = &self.users {
            let (source, secure) = connection(&request.extensions);
            // The cluster's port accepts no other version.
            let tls_version = secure.then_some(model::iam::TlsVersion::V1_3);
            let direct = Delegation {
                protocol: Protocol::Native,
                source,
                hides_source: crate::is_forwarded(&request.headers),
                secure,
                tls_version,
                session: None,
            };
            let call = Arc::new(SupervisedCall {
                rpc,
                caller: caller.clone(),
                origin: delegation.map_or(direct, |delegation| *delegation),
                trace: trace::from_headers(&request.headers),
            });
            if let Err(error) = &verdict {
                supervisor.record_rejection(&call, error).await;
            }
            request.extensions.insert(call);
            request.extensions.insert::<Arc<dyn Supervisor>>(supervisor.clone());
        }
        request.extensions.insert(AdmittedCall { caller, right: rpc.right });
        verdict
    }

    /// Rejects what needs no look at the request. Policies and sessions are left to the supervisor.
    fn check_caller(
        &self,
        caller: &Caller,
        delegation: Option<&Delegation>,
        rpc: &Rpc,
    ) -> Result<(), Error> {
        if let (Caller::User(claims), Some((_, _, supervisor))) = (caller, &self.users)
            && delegation.is_none_or(|delegation| delegation.session.is_none())
            && (supervisor.is_misdated(claims, delegation.is_some())
                || supervisor.is_revoked(claims))
        {
            return Err(if claims.access_key.is_some() { key_revoked() } else { revoked() });
        }
        if caller.access_key().is_some() && !rpc.is_open_to_access_keys {
            return Err(denied_to_access_key(rpc.name));
        }
        if caller.is_viewer() {
            return rpc.is_open_to_viewers.then_some(()).ok_or_else(denied);
        }
        caller.check_role(if rpc.is_open_to_policies() { Right::Known } else { rpc.right })
    }

    /// Authenticates a request. A bad key or token is rejected, not treated as anonymous. The server has asked
    /// [`OlderCallers`] before, so the former key of the daemons counts too.
    pub fn identify(
        &self,
        headers: &HeaderMap,
    ) -> Result<(Caller, Option<Box<Delegation>>), Error> {
        if !headers.contains_key(header::AUTHORIZATION) {
            return Ok((Caller::Anonymous, None));
        }
        if self.daemon_key.presented(headers).is_some() {
            return Ok((Caller::Daemon, None));
        }
        let values = headers.get_all(header::AUTHORIZATION).into_iter();
        let credentials = values.filter_map(|value| value.to_str().ok()?.strip_prefix("Bearer "));
        let mut words = credentials.flat_map(|credential| credential.split(' '));
        let token = words.next();
        let endorsement = words.next().unwrap_or_default();
        let verified = match (token, &self.users) {
            (Some(token), Some((key, now, supervisor))) => {
                // The time is needed to check the expiry. Without it, return *unavailable*, so that the client retries
                // at another node.
                let now = now().ok_or_else(|| {
                    Error::unavailable(
                        "this metadata node cannot verify tokens yet: it has not received \
                         the cluster's time from a leader",
                    )
                })?;
                let is_accepted =
                    !supervisor.needs_endorsements() || key.is_endorsed(token, endorsement);
                key.verify_delegated(token, now).filter(|_| is_accepted)
            }
            _ => None,
        };
        let (claims, delegation) = verified.ok_or_else(|| {
            unauthenticated("the access key or token is wrong, or the token has expired")
        })?;
        Ok((Caller::User(Arc::new(claims)), delegation.map(Box::new)))
    }
}

/// The credential that a client sends with each call: none, the daemon key, or a token, which can be
/// renewed on open connections. Clones share it. Never printed.
#[derive(Clone, Default)]
pub struct Bearer(Arc<RwLock<Vec<EncodedCredential>>>);

#[derive(Clone)]
struct EncodedCredential {
    header: HeaderValue,
    metadata: MetadataValue<Ascii>,
}

impl EncodedCredential {
    fn new(token: &str) -> Option<Self> {
        let text = format!("Bearer {token}");
        let mut header = HeaderValue::from_str(&text).ok()?;
        let mut metadata: MetadataValue<Ascii> = text.parse().ok()?;
        header.set_sensitive(true);
        metadata.set_sensitive(true);
        Some(Self { header, metadata })
    }
}

impl From<&AccessKey> for Bearer {
    /// Sends both keys, so that the sender need not know the receiver's release. An older one reads the first. Both
    /// have the same header, because an older relay replaces that header, and passes all others on in plaintext.
    fn from(key: &AccessKey) -> Self {
        let keys = [key.reveal_former(), key.reveal()];
        let credentials = keys.iter().filter_map(|key| EncodedCredential::new(key));
        Self(Arc::new(RwLock::new(credentials.collect())))
    }
}

impl From<&Bearer> for Bearer {
    fn from(bearer: &Bearer) -> Self {
        bearer.clone()
    }
}

impl Bearer {
    /// Sends this token from now on. Its endorsement goes into a second header, which a node of 0.5 does not read.
    pub fn set(&self, token: &str) {
        *self.0.write() = token.split(' ').filter_map(EncodedCredential::new).collect();
    }

    pub(crate) fn is_set(&self) -> bool {
        !self.0.read().is_empty()
    }

    /// Replaces the credentials of an HTTP request, if there are any to send.
    pub(crate) fn add_to_headers(&self, headers: &mut HeaderMap) {
        for (index, credential) in self.0.read().iter().enumerate() {
            if index == 0 {
                headers.remove(header::AUTHORIZATION);
            }
            headers.append(header::AUTHORIZATION, credential.header.clone());
        }
    }

    /// The same for a gRPC call.
    pub(crate) fn add_to_metadata(&self, metadata: &mut MetadataMap) {
        for (index, credential) in self.0.read().iter().enumerate() {
            if index == 0 {
                metadata.remove("authorization");
            }
            metadata.append("authorization", credential.metadata.clone());
        }
    }
}

#[cfg(test)]
mod tests;
