//! Authentication: the key or token that a client presents to servers, and the login that obtains the token.
//!
//! A user's key is sent only to log in. An S3 secret key is never sent: it signs a challenge. All other calls carry a
//! token that is valid for some minutes. The token is renewed before it expires, and when a server rejects it.

mod access_key;
mod trust;

use crate::{Error, rpc::metadata::MetadataRpc};
use model::{
    AccessKeyId, AccountName, PartitionId, SecretKey, User, UserKey, UserName, iam::Protocol,
};
use parking_lot::Mutex;
use proto::v1::{self, users_client::UsersClient};
use std::{net::IpAddr, sync::Arc, time::Duration};
use tokio::time::Instant;
use transport::{AccessKey, Bearer, in_own_task};
use trust::ServerTrust;

/// The user or daemon that a client acts as.
#[derive(Debug, Clone)]
pub(crate) enum ClientIdentity {
    /// A user, who logs in.
    User(Login),
    /// A daemon, or another program that has the cluster secret.
    Daemon(AccessKey),
}

/// How a user logs in.
#[derive(Debug, Clone)]
pub(crate) enum Login {
    Password(UserName, UserKey),
    AccessKey(AccessKeyId, SecretKey),
}

/// The token or key that a client presents, and the means to renew it.
pub(crate) struct AuthSession {
    user: Option<Login>,
    /// The default account that the credentials name.
    account: Option<AccountName>,
    bearer: Bearer,
    /// `None` if the client's connector has TLS of its own.
    trust: Option<ServerTrust>,
    token: Mutex<Option<TokenLifetime>>,
    /// The user's record, from the last login.
    record: Mutex<Option<User>>,
    /// Held during a login, so that concurrent callers wait for its outcome.
    login_lock: tokio::sync::Mutex<()>,
}

/// The lifetime of a token. The token itself is in `AuthSession::bearer`.
#[derive(Clone, Copy)]
struct TokenLifetime {
    /// The token's sequence number, from 1.
    number: u64,
    /// When renewal is due.
    renew_at: Instant,
    /// When the token expires.
    expires: Instant,
}

impl AuthSession {
    pub(crate) fn new(identity: ClientIdentity) -> Self {
        let (user, bearer) = match identity {
            ClientIdentity::User(login) => (Some(login), Bearer::default()),
            ClientIdentity::Daemon(key) => (None, Bearer::from(&key)),
        };
        Self {
            user,
            account: None,
            trust: None,
            bearer,
            token: Mutex::default(),
            record: Mutex::default(),
            login_lock: tokio::sync::Mutex::default(),
        }
    }

    /// Creates a session with a fixed token, which cannot be renewed.
    pub(crate) fn from_token(token: &str) -> Self {
        let bearer = Bearer::default();
        bearer.set(token);
        Self {
            user: None,
            account: None,
            trust: None,
            bearer,
            token: Mutex::default(),
            record: Mutex::default(),
            login_lock: tokio::sync::Mutex::default(),
        }
    }

    pub(crate) fn in_account(self, account: Option<AccountName>) -> Self {
        Self { account, ..self }
    }

    /// The account that the credentials name, or else that of the user as of the last login.
    pub(crate) fn account(&self) -> Option<AccountName> {
        self.account.clone().or_else(|| self.user()?.name.account().cloned())
    }

    /// Whether the session logs in with an S3 access key.
    pub(crate) fn has_access_key(&self) -> bool {
        matches!(self.user, Some(Login::AccessKey(..)))
    }

    pub(crate) fn user(&self) -> Option<User> {
        self.record.lock().clone()
    }

    /// The token or key to present.
    pub(crate) fn bearer(&self) -> &Bearer {
        &self.bearer
    }

    /// The key to send to chunk servers in addition to capabilities. They authenticate only daemons, so a user's token
    /// is never sent to them.
    pub(crate) fn chunk_server_bearer(&self) -> Bearer {
        if self.user.is_some() { Bearer::default() } else { self.bearer.clone() }
    }

    /// Logs in if necessary, and returns the number of the valid token, for [`AuthSession::invalidate`].
    pub(crate) async fn ensure_token(
        self: &Arc<Self>,
        metadata: &MetadataRpc,
        deadline: Instant,
    ) -> Result<u64, Error> {
        let Some(login) = &self.user else { return Ok(0) };
        let current = *self.token.lock();
        if let Some(token) = current.filter(|token| Instant::now() < token.renew_at) {
            return Ok(token.number);
        }
        // The application may stop polling this call, while its other calls wait for the login.
        in_own_task(self.clone().renew_token(login.clone(), metadata.until(deadline), deadline))
            .await
    }

    async fn renew_token(
        self: Arc<Self>,
        login: Login,
        metadata: MetadataRpc,
        deadline: Instant,
    ) -> Result<u64, Error> {
        let valid_token = self.token.lock().filter(|token| Instant::now() < token.expires);
        // While the old token is valid, one caller renews it and the others continue to use it.
        let _guard = match (valid_token, self.login_lock.try_lock()) {
            (_, Ok(guard)) => guard,
            (Some(token), Err(_)) => return Ok(token.number),
            (None, Err(_)) => self.login_lock.lock().await,
        };
        let latest_token = *self.token.lock();
        if let Some(token) = latest_token.filter(|token| Instant::now() < token.renew_at) {
            return Ok(token.number);
        }
        let number = latest_token.map_or(1, |token| token.number + 1);
        let sent_at = Instant::now();
        let response = match &login {
            Login::Password(user, key) => {
                let response = Box::pin(log_in(&metadata, user, key, None, deadline)).await;
                response.map_err(Error::with_password_advice)
            }
            Login::AccessKey(id, secret) => {
                Box::pin(access_key::log_in(&metadata, self.trust.as_ref(), id, secret, deadline))
                    .await
            }
        };
        match (response, valid_token) {
            (Ok(response), _) => {
                self.store_token(response, number, sent_at);
                Ok(number)
            }
            (Err(error @ Error::Denied(_)), _) | (Err(error), None) => Err(error),
            // The login failed, but the old token is still valid. The next call retries the renewal.
            (Err(_), Some(token)) => Ok(token.number),
        }
    }

    /// Invalidates a token that a server rejected, so that the next call logs in. Returns false if the session cannot
    /// log in.
    pub(crate) fn invalidate(&self, number: u64) -> bool {
        if self.user.is_none() {
            return false;
        }
        let mut token = self.token.lock();
        if let Some(token) = token.as_mut().filter(|token| token.number == number) {
            token.renew_at = Instant::now();
            token.expires = token.renew_at;
        }
        true
    }

    fn store_token(&self, response: v1::LoginResponse, number: u64, sent_at: Instant) {
        let lifetime = Duration::from_secs(response.seconds.into());
        self.bearer.set(&response.token);
        *self.record.lock() = response.user.and_then(|user| user.try_into().ok());
        let (renew_at, expires) = (sent_at + lifetime * 2 / 3, sent_at + lifetime);
        *self.token.lock() = Some(TokenLifetime { number, renew_at, expires });
    }
}

/// Sends a user's key to the directory's leader, and retries until there is a definite response. A gateway passes its
/// client's `origin`.
pub(crate) async fn log_in(
    metadata: &MetadataRpc,
    user: &UserName,
    key: &UserKey,
    origin: Option<(Option<IpAddr>, Protocol)>,
    deadline: Instant,
) -> Result<v1::LoginResponse, Error> {
    let try_server = |address: String| async move {
        let request = v1::LoginRequest {
            user: user.to_string(),
            key: key.reveal().to_owned(),
            source: origin
                .and_then(|(source, _)| source)
                .map(|ip| ip.to_string())
                .unwrap_or_default(),
            protocol: origin.map_or("", |(_, protocol)| protocol.as_str()).to_owned(),
            access_key: String::new(),
        };
        let send = |channel| {
            let request = request.clone();
            async move { UsersClient::new(channel).login(request).await }
        };
        metadata.call_server(&address, deadline, &send).await
    };
    match metadata.call_with_failover(deadline, |_| metadata.known_servers(), try_server).await {
        Ok((leader, response)) => {
            metadata.record_leader(PartitionId::DIRECTORY, Some(leader));
            Ok(response)
        }
        Err(failure) => Err(failure.or_unavailable(&format!("cannot log in as {user}"))),
    }
}
