//! One secret is one credential. A password that is also a secret key would outlast the revocation of that key.

use crate::{
    consensus::partition::RequestError,
    node::key_checker::{ClientKind, is_chosen},
    service::Services,
};
use model::{AccessKey, Error, ErrorKind, KeyHash, SecretKey, Subject, User, UserKey, UserName};
use proto::v1;
use state::{AccessKeyRef, Command, PutUser, read};

fn refusal(message: String) -> RequestError {
    Error::new(ErrorKind::Invalid, Subject::User, message).into()
}

fn is_same(secret: &SecretKey, password: &UserKey) -> bool {
    // `blake3::Hash` compares in constant time.
    blake3::hash(secret.reveal().as_bytes()) == blake3::hash(password.reveal().as_bytes())
}

impl Services {
    /// Rejects a new password that is the secret of one of the user's access keys.
    pub(super) async fn reject_secret_key(
        &self,
        user: &UserName,
        password: &UserKey,
    ) -> Result<(), RequestError> {
        for (details, secret) in self.secret_keys_of(user).await? {
            if is_same(&secret, password) {
                let id = details.id;
                return Err(refusal(format!(
                    "this password is the secret key of the access key {id}: choose another one"
                )));
            }
        }
        Ok(())
    }

    /// Rejects a new secret key that is the user's password.
    pub(super) async fn reject_password(
        &self,
        user: &UserName,
        secret: &SecretKey,
    ) -> Result<(), RequestError> {
        // Most keys are generated, and need not wait for Argon2id.
        if secret.is_generated() {
            return Ok(());
        }
        if let Some((_, password)) = self.user_and_password(user).await?
            && self.is_password(user, &password, secret.reveal()).await?
        {
            return Err(refusal(format!(
                "this secret key is the password of {user}: choose another one"
            )));
        }
        Ok(())
    }

    /// Replaces the password of a key's user with one that nobody knows, if it is the key's secret. Earlier releases
    /// accepted such pairs. Call this before the key is revoked, so that a crash in between leaves no password.
    #[boxed::boxed]
    pub(super) async fn end_shared_password(&self, key: &AccessKeyRef) -> Result<(), RequestError> {
        let directory = self.node.directory();
        let view = directory.linearizable_view().await?;
        let Some((details, sealed)) = read::find_access_key(&*view, &key.id)? else {
            return Ok(());
        };
        let name = details.user;
        if key.acting_user.as_ref().is_some_and(|acting_user| *acting_user != name) {
            return Ok(());
        }
        let master = self.sealing_key().open_master(&read::master_key(&*view)?).ok();
        let secret = master.and_then(|master| master.open_secret(&key.id, &name, &sealed));
        let Some((secret, (_, password))) = secret.zip(read::find_user(&*view, &name)?) else {
            return Ok(());
        };
        drop(view);
        if !self.is_password(&name, &password, secret.reveal()).await? {
            return Ok(());
        }
        let unknown = UserKey::generate(self.node.seams.random_bytes());
        let salt = self.node.seams.random_bytes();
        let hash = self.node.key_checker.hash(&name, &unknown, salt).await?;
        let change = PutUser { name: name.clone(), role: None, key: Some(hash), create: false };
        match directory.propose(self.node.now(), None, Command::PutUser(change)).await {
            Ok(_) => tracing::warn!(
                "removed the password of {name}, which was the secret of the revoked key {}; if the \
                 user needs one, run `cairn user set {name} --new-password`",
                key.id
            ),
            // The copy of a mirrored account takes no new password. There, the login rejects this one.
            Err(RequestError::Failed(error)) if error.kind == ErrorKind::Conflict => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Whether a password is the secret of one of the user's keys that has expired or is disabled.
    #[boxed::boxed]
    pub(super) async fn is_revoked_secret_key(
        &self,
        user: &UserName,
        password: &UserKey,
    ) -> Result<bool, RequestError> {
        let now = self.node.time() / 1_000_000;
        let keys = self.secret_keys_of(user).await?;
        let mut revoked = keys.iter().filter(|(details, _)| details.denial(now).is_some());
        Ok(revoked.any(|(_, secret)| is_same(secret, password)))
    }

    /// Finds a password that an earlier release has accepted, although it is a secret key.
    pub(crate) async fn check_password(
        &self,
        message: v1::CheckPasswordRequest,
    ) -> Result<v1::CheckPasswordResponse, RequestError> {
        let name: UserName = message.user.parse()?;
        let mut response = v1::CheckPasswordResponse::default();
        let Some((user, password)) = self.user_and_password(&name).await? else {
            return Ok(response);
        };
        response.is_first_and_chosen = user.changed == user.created && is_chosen(&password);
        let mut candidates = Vec::new();
        for (details, secret) in self.secret_keys_of(&name).await? {
            if !details.is_created_by_user {
                candidates.push((Some(details.id.to_string()), secret.reveal().to_owned()));
            }
        }
        for secret in message.secrets {
            if candidates.iter().all(|(_, known)| *known != secret) {
                candidates.push((None, secret));
            }
        }
        for (id, secret) in candidates {
            if self.is_password(&name, &password, &secret).await? {
                response.is_secret_key = true;
                response.access_key = id;
                break;
            }
        }
        Ok(response)
    }

    async fn user_and_password(
        &self,
        user: &UserName,
    ) -> Result<Option<(User, KeyHash)>, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        Ok(read::find_user(&*view, user)?)
    }

    async fn is_password(
        &self,
        user: &UserName,
        password: &KeyHash,
        secret: &str,
    ) -> Result<bool, Error> {
        let Ok(candidate) = secret.parse::<UserKey>() else { return Ok(false) };
        if candidate.is_generated() == is_chosen(password) {
            return Ok(false);
        }
        let name = user.to_string();
        self.node.key_checker.check(&name, &candidate, Some(password), ClientKind::Known).await
    }

    /// The keys of a user, with their secrets. Keys under a lost master key open nothing, and are left out.
    async fn secret_keys_of(
        &self,
        user: &UserName,
    ) -> Result<Vec<(AccessKey, SecretKey)>, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        let Ok(master) = self.sealing_key().open_master(&read::master_key(&*view)?) else {
            return Ok(Vec::new());
        };
        // One page holds all keys of a user.
        let (keys, _) = read::list_access_keys(&*view, Some(user), None)?;
        let mut opened = Vec::new();
        for key in keys {
            if let Some((details, sealed)) = read::find_access_key(&*view, &key.id)?
                && let Some(secret) = master.open_secret(&details.id, user, &sealed)
            {
                opened.push((details, secret));
            }
        }
        Ok(opened)
    }
}
