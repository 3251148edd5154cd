//! S3 access keys. A secret key is encrypted here, so that neither the log nor the state holds it in plaintext.
//!
//! An ordinary user is *restricted to* their own keys. Operators and daemons manage the keys of every user.

use crate::{
    consensus::partition::RequestError,
    service::{Services, unexpected_result},
};
use model::{AccessKey, AccessKeyId, Error, MAX_REPORTED_KEYS, Right, UserName};
use proto::v1;
use state::{AccessKeyRef, Command, CommandResponse, PutAccessKey, PutExpiringKey, read};
use tonic::Request;
use transport::{AdmittedCall, Caller, denied};

/// The user to whose keys the caller is restricted. Operators and daemons are unrestricted.
pub(crate) fn restricted_to<T>(request: &Request<T>) -> Result<Option<UserName>, Error> {
    let admitted = request.extensions().get::<AdmittedCall>().ok_or_else(denied)?;
    match &admitted.caller {
        // The gate lets a viewer only list keys.
        caller if admitted.has_right(Right::Cluster) || caller.is_viewer() => Ok(None),
        Caller::User(claims) => Ok(Some(claims.user.clone())),
        _ => Err(denied()),
    }
}

/// The key that a request changes, and the user who must own the key. That is the user whom the caller is restricted
/// to. An unrestricted caller may name such a user as `acting_user`.
fn key_ref(
    id: &str,
    restricted_to: Option<UserName>,
    acting_user: Option<String>,
) -> Result<AccessKeyRef, Error> {
    let acting_user = acting_user.map(|user| user.parse()).transpose()?;
    Ok(AccessKeyRef { id: id.parse()?, acting_user: restricted_to.or(acting_user) })
}

impl Services {
    pub(crate) async fn create_access_key(
        &self,
        message: v1::CreateAccessKeyRequest,
        restricted_to: Result<Option<UserName>, Error>,
    ) -> Result<v1::AccessKey, RequestError> {
        let restricted_to = restricted_to?;
        // A user who creates their own key may change its policy later.
        let is_own = restricted_to.is_some() || message.as_user;
        let id = message.id.parse()?;
        let user = parse_permitted_user(&message.user, restricted_to)?;
        let secret = message.secret.parse()?;
        self.reject_password(&user, &secret).await?;
        let policy = message.policy;
        if message.is_admin && policy.is_some() {
            let text = "an admin key cannot have a policy: restrict its user instead";
            return Err(Error::invalid(text).into());
        }
        let master = self.master_key().await?;
        let secret = master.seal_secret(self.node.seams.random_bytes(), &id, &user, &secret);
        let put = if message.is_admin {
            PutAccessKey::Admin { id, user, secret, is_own }
        } else if is_own {
            PutAccessKey::Own { id, user, secret, policy: policy.clone() }
        } else {
            PutAccessKey::New { id, user, secret, policy: policy.clone() }
        };
        let expires = message.expires;
        let command = match expires {
            Some(_) => Command::PutExpiringKey(PutExpiringKey { put, expires }),
            None => Command::PutAccessKey(put),
        };
        match self.propose(self.node.directory(), &message.request_id, command).await? {
            CommandResponse::AccessKey { created } => Ok(v1::AccessKey {
                id: message.id,
                user: message.user,
                created,
                enabled: true,
                policy,
                expires,
                is_created_by_user: is_own,
                is_admin: message.is_admin,
                last_used: None,
            }),
            other => Err(unexpected_result(other)),
        }
    }

    pub(crate) async fn update_access_key(
        &self,
        message: v1::UpdateAccessKeyRequest,
        restricted_to: Result<Option<UserName>, Error>,
    ) -> Result<v1::Empty, RequestError> {
        let restricted_to = restricted_to?;
        let key = key_ref(&message.id, restricted_to, message.acting_user)?;
        if message.enabled == Some(false) {
            self.end_shared_password(&key).await?;
        }
        let put = PutAccessKey::Existing {
            key,
            enabled: message.enabled,
            policy: message.policy.map(|policy| policy.text),
        };
        let command = match message.expiry {
            Some(expiry) => Command::PutExpiringKey(PutExpiringKey { put, expires: expiry.at }),
            None => Command::PutAccessKey(put),
        };
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn delete_access_key(
        &self,
        message: v1::DeleteAccessKeyRequest,
        restricted_to: Result<Option<UserName>, Error>,
    ) -> Result<v1::Empty, RequestError> {
        let restricted_to = restricted_to?;
        let key = key_ref(&message.id, restricted_to, message.acting_user)?;
        self.end_shared_password(&key).await?;
        let command = Command::DeleteAccessKey(key);
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn list_access_keys(
        &self,
        message: v1::ListAccessKeysRequest,
        restricted_to: Result<Option<UserName>, Error>,
    ) -> Result<v1::ListAccessKeysResponse, RequestError> {
        let restricted_to = restricted_to?;
        let user = match &message.user {
            Some(user) => Some(parse_permitted_user(user, restricted_to)?),
            None => restricted_to,
        };
        let after = message.after.map(AccessKey::try_from).transpose()?;
        let view = self.node.directory().linearizable_view().await?;
        let (keys, truncated) = read::list_access_keys(&*view, user.as_ref(), after.as_ref())?;
        let keys = keys.into_iter().map(Into::into).collect();
        Ok(v1::ListAccessKeysResponse { keys, truncated })
    }

    pub(crate) async fn check_secret_key(
        &self,
        message: v1::CheckSecretKeyRequest,
    ) -> Result<v1::CheckSecretKeyResponse, RequestError> {
        let id = message.id.parse()?;
        let found = {
            let view = self.node.directory().linearizable_view().await?;
            read::find_access_key(&*view, &id)?
        };
        let stored = match found {
            Some((details, sealed)) => {
                self.master_key().await?.open_secret(&id, &details.user, &sealed)
            }
            None => None,
        };
        // `blake3::Hash` compares in constant time.
        let hash = |secret: &str| blake3::hash(secret.as_bytes());
        let matches = stored.is_some_and(|stored| hash(stored.reveal()) == hash(&message.secret));
        Ok(v1::CheckSecretKeyResponse { matches })
    }

    pub(crate) async fn set_secret_key(
        &self,
        message: v1::SetSecretKeyRequest,
    ) -> Result<v1::Empty, RequestError> {
        let id = message.id.parse()?;
        let user: UserName = message.user.parse()?;
        let secret = message.secret.parse()?;
        self.reject_password(&user, &secret).await?;
        let key = key_ref(&message.id, Some(user.clone()), None)?;
        self.end_shared_password(&key).await?;
        let master = self.master_key().await?;
        let secret = master.seal_secret(self.node.seams.random_bytes(), &id, &user, &secret);
        let command = Command::PutAccessKey(PutAccessKey::Secret { id, user, secret });
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn find_access_key(
        &self,
        message: v1::FindAccessKeyRequest,
    ) -> Result<v1::FindAccessKeyResponse, RequestError> {
        let id = message.id.parse()?;
        let view = self.lookup_view(self.node.directory()).await?;
        let access_key = read::find_access_key(&*view, &id)?;
        let Some((mut details, secret)) = access_key else { return Ok(Default::default()) };
        // An expired key is shown as disabled, so that a caller who checks only `enabled` rejects it too.
        if details.has_expired(self.node.time() / 1_000_000) {
            details.enabled = false;
        }
        Ok(v1::FindAccessKeyResponse { key: Some(details.into()), sealed_secret: secret.0 })
    }

    pub(crate) async fn report_key_uses(
        &self,
        message: v1::ReportKeyUsesRequest,
    ) -> Result<v1::Empty, RequestError> {
        if message.ids.len() > MAX_REPORTED_KEYS {
            let text = format!("a report can name at most {MAX_REPORTED_KEYS} access keys");
            return Err(Error::invalid(text).into());
        }
        // Every entry in the directory's log invalidates the cached principals, so propose only what changes a key.
        let due = self.keys_with_use_due(&message.ids).await?;
        let directory = self.node.directory();
        if !due.is_empty() {
            directory.propose(self.node.now(), None, Command::RecordKeyUses(due)).await?;
        }
        Ok(v1::Empty {})
    }

    /// Those of the keys whose time of last use is due to be recorded again.
    async fn keys_with_use_due(&self, ids: &[String]) -> Result<Vec<AccessKeyId>, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        let now = self.node.time() / 1_000_000;
        let mut due = Vec::new();
        for id in ids {
            let id: AccessKeyId = id.parse()?;
            let found = read::find_access_key(&*view, &id)?;
            if found.is_some_and(|(details, _secret)| details.is_use_due(now)) {
                due.push(id);
            }
        }
        Ok(due)
    }
}

/// Parses the user in a request, and rejects it if the caller is restricted to another user.
fn parse_permitted_user(name: &str, restricted_to: Option<UserName>) -> Result<UserName, Error> {
    let user = name.parse()?;
    if restricted_to.is_some_and(|restricted_to| restricted_to != user) {
        Err(denied())
    } else {
        Ok(user)
    }
}
