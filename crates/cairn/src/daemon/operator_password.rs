//! Keeps working credentials off the disks of `minio server DIR{1...4}`. See [`password`].

use crate::{
    config::ServerSettings,
    credentials,
    failure::chain,
    secret::{self, password},
};
use anyhow::{Context, Result};
use client::{Client, Credentials, Error, UserKey};
use std::path::Path;
use transport::Secret;

/// How the server's credentials file stores its password.
pub struct PasswordStorage {
    secret: Secret,
    pub is_on_data_disk: bool,
}

impl PasswordStorage {
    pub fn new(config: &ServerSettings, secret: &Secret) -> Self {
        Self { secret: secret.clone(), is_on_data_disk: secret::is_on_data_disk(config) }
    }

    /// Generates a password, and returns it in the form for the file.
    pub fn generate(&self) -> Result<UserKey> {
        let key = UserKey::generate(rand::random());
        if self.is_on_data_disk { password::encrypt(&key, &self.secret) } else { Ok(key) }
    }

    /// The password for a key of the file. If another secret has encrypted it, the password is one that nobody has.
    pub fn password(&self, key: &UserKey) -> UserKey {
        if !password::is_encrypted(key) {
            return key.clone();
        }
        password::decrypt(key, &self.secret).unwrap_or_else(|| UserKey::generate(rand::random()))
    }

    /// Encrypts the password in `file` under the active secret, and revokes the credentials that release 0.5 left on the
    /// disks. A failure is only logged, and the next start tries again.
    pub async fn protect(&self, client: &Client, config: &ServerSettings, file: &Path) {
        if let Err(error) = self.encrypt_own(client, file).await {
            tracing::warn!("cannot encrypt the password in {}: {}", file.display(), chain(&error));
        }
        for directory in secret::other_directories(config) {
            let other = directory.join(Credentials::FILE);
            if let Err(error) = self.remove_former(client, config, &other).await {
                tracing::warn!("cannot revoke {}: {}", other.display(), chain(&error));
            }
        }
    }

    async fn encrypt_own(&self, client: &Client, file: &Path) -> Result<()> {
        let Ok(existing) = Credentials::read(file) else { return Ok(()) };
        let stored = existing.key();
        let key = if password::is_encrypted(stored) {
            if password::decrypt_with_active(stored, &self.secret).is_some() {
                return Ok(());
            }
            let key = self.password(stored);
            if password::decrypt(stored, &self.secret).is_none() {
                client.users().change(existing.user(), None, Some(&key)).await?;
            }
            key
        } else if self.is_on_data_disk && existing.login_key().is_none() {
            self.revoke(client, &existing, file).await?
        } else {
            return Ok(());
        };
        let encrypted = password::encrypt(&key, &self.secret)?;
        credentials::update(&existing.with_only_password(&encrypted), file)
    }

    /// Revokes and removes the file of a disk that had the metadata earlier, unless it is encrypted.
    async fn remove_former(
        &self,
        client: &Client,
        config: &ServerSettings,
        file: &Path,
    ) -> Result<()> {
        let path = file.to_owned();
        let read = secret::in_time(config.disk_patience(), move || Ok(Credentials::read(path)?));
        let Ok(former) = read.await else { return Ok(()) };
        if password::is_encrypted(former.key()) || former.login_key().is_some() {
            return Ok(());
        }
        self.revoke(client, &former, file).await?;
        let path = file.to_owned();
        secret::in_time(config.disk_patience(), move || Ok(std::fs::remove_file(path)?)).await
    }

    /// Disables the access key of a file, and replaces its password if that still works. Erasing the file would not be
    /// enough, because its blocks may stay on the disk.
    ///
    /// Returns the new password. It is derived, so that a start after a crash arrives at the same one.
    async fn revoke(&self, client: &Client, old: &Credentials, file: &Path) -> Result<UserKey> {
        if let Some((id, _)) = old.s3_key() {
            let keys = client.access_keys();
            let listed = keys.list(None).await?;
            if listed.iter().any(|key| key.id == *id && key.enabled) {
                keys.update(id, Some(false), None).await?;
                tracing::warn!(
                    "disabled the access key {id}, because a data disk had it in {}: give its \
                     clients a new one from `cairn key create USER`",
                    file.display()
                );
            }
        }
        let mut hasher = blake3::Hasher::new_derive_key("cairn operator password v1");
        hasher.update(self.secret.sealing_key().reveal());
        hasher.update(old.key().reveal().as_bytes());
        let key = UserKey::generate(*hasher.finalize().as_bytes());
        match client.users().authenticate(old.user(), old.key()).await {
            Ok(_) => {}
            Err(error) if error.is_suspended() => {}
            Err(Error::Denied(_)) => return Ok(key),
            Err(error) => return Err(error).context("cannot check the password"),
        }
        client.users().change(old.user(), None, Some(&key)).await?;
        tracing::warn!(
            "replaced the password of {}, because a data disk had it in {}: copies of that file no \
             longer work",
            old.user(),
            file.display()
        );
        Ok(key)
    }
}
