//! Users: their records in the directory, and their tokens.
//!
//! A user's *key* is the password with which they log in, not an S3 access key.

use crate::{consensus::partition::RequestError, node::key_checker::ClientKind, service::Services};
use model::{
    AccountName, Error, ErrorKind, KeyHash, Protocol, Subject, User, UserKey, UserName, level,
    rejection,
};
use proto::{convert::role_from, v1};
use state::{Command, PutUser};
use std::{net::IpAddr, sync::Arc};
use tonic::Request;
use transport::{Caller, Claims, KeyClaim, SupervisedCall, denied};

/// Maximum users per page.
const MAX_PAGE: u32 = 1000;

/// The address and the API of a client that logs in.
type LoginOrigin = (Option<IpAddr>, Protocol);

/// The origin of a login. A gateway names the client that it logs in. Any other caller is the client itself.
pub(super) fn login_origin(call: &SupervisedCall, message: &v1::LoginRequest) -> LoginOrigin {
    let mut protocols = [Protocol::S3, Protocol::Swift, Protocol::Console].into_iter();
    match protocols.find(|protocol| protocol.as_str() == message.protocol) {
        Some(protocol) if call.caller == Caller::Daemon => (message.source.parse().ok(), protocol),
        _ => (call.origin.source, Protocol::Native),
    }
}

/// The access key whose secret a gateway has verified for a login.
pub(super) fn verified_key<'a>(
    call: &SupervisedCall,
    message: &'a v1::LoginRequest,
) -> Option<&'a str> {
    let is_named = call.caller == Caller::Daemon && !message.access_key.is_empty();
    is_named.then_some(message.access_key.as_str())
}

pub(crate) fn supervised_call<T>(request: &Request<T>) -> Option<Arc<SupervisedCall>> {
    request.extensions().get().cloned()
}

impl Services {
    /// Issues a token to a caller who presents a user's key. An unknown user and a wrong key are indistinguishable.
    pub(crate) async fn login(
        &self,
        message: v1::LoginRequest,
        call: Option<Arc<SupervisedCall>>,
    ) -> Result<v1::LoginResponse, RequestError> {
        let call = &call.ok_or_else(denied)?;
        let rejected = rejection::wrong_password;
        // Read on the leader, so that a deleted user gets no new token from any node.
        let view = self.node.directory().linearizable_view().await?;
        let key: UserKey = message.key.parse().map_err(|_| rejected())?;
        let name = message.user.parse::<UserName>().ok();
        let record = match &name {
            Some(name) => state::read::find_user(&*view, name)?,
            None => None,
        };
        let key_hash = record.as_ref().map(|(_, key_hash)| key_hash);
        // The key checker tracks attempts by user name. An invalid name, whose length is unbounded, is replaced by the
        // empty string.
        let user_name = name.map(|name| name.to_string()).unwrap_or_default();
        let is_verified = verified_key(call, &message).is_some();
        let origin = login_origin(call, &message);
        let is_valid = self.check_key(user_name, &key, key_hash, origin, is_verified).await?;
        let outcome = if is_valid { "ok" } else { "refused" };
        metrics::counter!("cairn_logins_total", "outcome" => outcome).increment(1);
        let (user, _) = record.filter(|_| is_valid).ok_or_else(rejected)?;
        if !is_verified && self.is_revoked_secret_key(&user.name, &key).await? {
            return Err(rejected().into());
        }
        self.issue_token(user, None)
    }

    /// Issues a token to an authenticated user, unless the user is suspended.
    pub(super) fn issue_token(
        &self,
        user: User,
        access_key: Option<KeyClaim>,
    ) -> Result<v1::LoginResponse, RequestError> {
        if let Some(suspension) = user.suspension {
            return Err(suspension.login_error().into());
        }
        let lifetime = self.node.config.token_lifetime;
        let claims = Claims {
            user: user.name.clone(),
            role: user.role,
            expires: self.node.expiry(lifetime),
            revision: user.revision,
            access_key,
        };
        let mut token = self.node.keys.tokens.mint(&claims);
        // Below this level, the client may use plaintext. It logs in again when the upgrade ends its token.
        if self.node.directory().feature_level() >= level::TLS_ONLY {
            token = self.node.keys.tokens.endorse(&token);
        }
        let seconds = u32::try_from(lifetime.as_secs()).unwrap_or(u32::MAX);
        Ok(v1::LoginResponse { token, seconds, user: Some(user.into()) })
    }

    /// Whether `key` matches the `stored` hash of a user's key. A key that a person chose can be guessed, unlike a
    /// generated one, so failed attempts with such keys are throttled.
    ///
    /// A secret key that `is_verified` is not compared, but waits for the wrong guesses before it.
    async fn check_key(
        &self,
        name: String,
        key: &UserKey,
        stored: Option<&KeyHash>,
        (source, protocol): LoginOrigin,
        is_verified: bool,
    ) -> Result<bool, Error> {
        let checker = &self.node.key_checker;
        let logins = &self.node.logins;
        if key.is_generated() {
            return Ok(
                is_verified || checker.check(&name, key, stored, ClientKind::Stranger).await?
            );
        }
        let client = (name, source.map(transport::network));
        let fingerprint = checker.fingerprint(key, stored);
        let client_kind = logins.begin(&client, fingerprint).map_err(|wait| {
            metrics::counter!("cairn_logins_total", "outcome" => "throttled").increment(1);
            // Applications take *exhausted* for a lack of space.
            let kind = match protocol {
                Protocol::Native => ErrorKind::Unauthenticated,
                _ => ErrorKind::Exhausted,
            };
            rejection::login_throttled(kind, wait)
        })?;
        let (name, _network) = &client;
        let is_valid = is_verified || checker.check(name, key, stored, client_kind).await?;
        logins.end(&client, fingerprint, is_valid);
        Ok(is_valid)
    }

    pub(crate) async fn put_user(
        &self,
        message: v1::PutUserRequest,
    ) -> Result<v1::Empty, RequestError> {
        let name: UserName = message.name.parse()?;
        let role = role_from(message.role());
        if let Some(role) = role {
            name.check_role(role)?;
        }
        if message.create {
            name.check_new()?;
            if let Some(account) = name.account() {
                Box::pin(self.require_account(account)).await?;
            }
        }
        let key = match &message.key {
            Some(key) => {
                let key: UserKey = key.parse()?;
                key.check_new()?;
                if !message.create {
                    self.reject_secret_key(&name, &key).await?;
                }
                Some(self.hash_key(&name, &key, &message.request_id).await?)
            }
            None => None,
        };
        let command = Command::PutUser(PutUser { name, role, key, create: message.create });
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    async fn hash_key(
        &self,
        name: &UserName,
        key: &UserKey,
        request_id: &[u8],
    ) -> Result<KeyHash, RequestError> {
        // A node that cannot accept the command must not spend time stretching the key.
        model::RequestId::try_from(request_id)?;
        drop(self.node.directory().linearizable_view().await?);
        Ok(self.node.key_checker.hash(name, key, self.node.seams.random_bytes()).await?)
    }

    pub(crate) async fn show_user(
        &self,
        message: v1::UserRequest,
    ) -> Result<v1::User, RequestError> {
        let name: UserName = message.name.parse()?;
        let view = self.node.directory().linearizable_view().await?;
        let record = state::read::find_user(&*view, &name)?;
        let not_found = || Error::not_found(Subject::User, format!("there is no user {name}"));
        let (user, _key_hash) = record.ok_or_else(not_found)?;
        Ok(user.into())
    }

    pub(crate) async fn list_users(
        &self,
        message: v1::ListUsersRequest,
    ) -> Result<v1::ListUsersResponse, RequestError> {
        let account = message.account.map(|name| name.parse::<AccountName>()).transpose()?;
        let after = message.after.map(|name| name.parse::<UserName>()).transpose()?;
        let limit = if message.limit == 0 { MAX_PAGE } else { message.limit.min(MAX_PAGE) };
        let view = self.node.directory().linearizable_view().await?;
        let (users, truncated) =
            state::read::list_users(&*view, account.as_ref(), after.as_ref(), limit)?;
        let users = users.into_iter().map(Into::into).collect();
        Ok(v1::ListUsersResponse { users, truncated })
    }

    pub(crate) async fn delete_user(
        &self,
        message: v1::DeleteUserRequest,
    ) -> Result<v1::Empty, RequestError> {
        let command = Command::DeleteUser { name: message.name.parse()? };
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }
}
