//! KMS keys: who may use them, and the wrapping keys of their versions.
//!
//! A built-in key's versions are derived from the master key. A Vault key's versions are random, and are stored as
//! Vault wrapped them. The command line does not reach Vault, so it adds an empty version, which the next write fills.

use crate::objects::{
    address::FullObjectName, audit_trail::event_on, error::Error, gateway::Gateway,
    shared::vault::TransitKey,
};
use audit::{Event, Outcome};
use client::{
    AccountName, ContainerName, ErrorKind, KeyId, ObjectName, WrappingKey,
    admin::KmsKey,
    types::{KmsKeyRef, Subject},
};
use model::{AccountNumber, Action, Protocol};
use s3::access::{ServiceRequest, decide_service, explain_service};
use std::sync::Arc;

/// The maximum number of times that a write reads a key whose newest version is empty.
const MAX_ATTEMPTS: u32 = 4;

/// What a key is needed for.
#[derive(Debug, Clone, Copy)]
pub struct KeyUse<'a> {
    action: Action,
    /// The account of the bucket.
    pub(super) account: &'a AccountName,
    bucket: &'a ContainerName,
    object: Option<&'a ObjectName>,
}

impl<'a> KeyUse<'a> {
    /// Storing an object or a part.
    pub fn encrypt(
        account: &'a AccountName,
        bucket: &'a ContainerName,
        object: Option<&'a ObjectName>,
    ) -> Self {
        Self { action: Action::KmsGenerateDataKey, account, bucket, object }
    }

    /// Reading an object's data.
    pub fn decrypt(name: &'a FullObjectName) -> Self {
        let FullObjectName { account, container: bucket, object } = name;
        Self { action: Action::KmsDecrypt, account, bucket, object: Some(object) }
    }
}

impl Gateway {
    /// An account's KMS key, through the cache.
    pub(crate) async fn kms_key(
        &self,
        account: &AccountName,
        name: &str,
    ) -> Result<Arc<KmsKey>, Error> {
        let (cache, cache_key) =
            (&self.caches.kms_keys_by_name, (account.clone(), name.to_owned()));
        if let Some(key) = cache.get(&cache_key) {
            return Ok(key);
        }
        let start = cache.begin();
        let found = self.client.iam().kms_key(account, &KmsKeyRef::Name(name.to_owned())).await?;
        let key = Arc::new(found.ok_or_else(|| {
            let text = format!("KMS key {account}:{name} does not exist: an operator creates it with `cairn kms create {account}:{name}`");
            rejection(ErrorKind::Invalid, text)
        })?);
        cache.insert(start, cache_key, key.clone());
        Ok(key)
    }

    /// The KMS key that `id` names, if any, through the cache.
    pub async fn kms_key_of(&self, id: KeyId) -> Result<Option<Arc<KmsKey>>, Error> {
        let KeyId::Kms { account, number, version } = id else { return Ok(None) };
        let Some(account) = AccountNumber::new(account) else { return Ok(None) };
        let cache = &self.caches.kms_keys_by_number;
        // The object can be newer than the cached record.
        if let Some(key) = cache.get(&(account, number)).filter(|key| has_version(key, version)) {
            return Ok(Some(key));
        }
        let (start, iam) = (cache.begin(), self.client.iam());
        let Some(name) = iam.account_of(account).await? else { return Ok(None) };
        let key = iam.kms_key(&name, &KmsKeyRef::Number(number)).await?.map(Arc::new);
        if let Some(key) = &key {
            cache.insert(start, (account, number), key.clone());
        }
        Ok(key)
    }

    /// Rejects a new name for the data of a KMS key, unless the sender could copy the data there.
    pub(crate) async fn authorize_kms_rename(
        &self,
        id: KeyId,
        from: &FullObjectName,
        to: &ObjectName,
    ) -> Result<(), Error> {
        let Some(key) = self.kms_key_of(id).await? else { return Ok(()) };
        let encrypt = KeyUse::encrypt(&from.account, &from.container, Some(to));
        for key_use in [KeyUse::decrypt(from), encrypt] {
            self.authorize_kms(&key.account, &key.name, key_use)?;
            self.check_enabled(&key, key_use)?;
        }
        Ok(())
    }

    /// The wrapping key for the sender's new object.
    pub(super) async fn newest_kms_version(
        &self,
        name: &str,
        key_use: KeyUse<'_>,
    ) -> Result<WrappingKey, Error> {
        self.authorize_kms(key_use.account, name, key_use)?;
        let result = self.newest_version(name, key_use).await;
        result.inspect_err(|error| self.audit_console_failure(Action::PutObject, key_use, error))
    }

    async fn newest_version(&self, name: &str, key_use: KeyUse<'_>) -> Result<WrappingKey, Error> {
        let account = key_use.account;
        for _ in 0..MAX_ATTEMPTS {
            let key = self.kms_key(account, name).await?;
            self.check_enabled(&key, key_use)?;
            let version = key.versions.len() as u32;
            if has_version(&key, version) {
                return self.wrapping_key(&key, version).await;
            }
            let filled = self.fill_newest_version(&key).await;
            self.caches.kms_keys_by_name.remove(&(account.clone(), name.to_owned()));
            filled?;
        }
        Err(self.key_unavailable(format!("KMS key {account}:{name} is being changed: try again")))
    }

    /// The wrapping key of an existing object or upload, if the sender may use it.
    pub(super) async fn stored_kms_version(
        &self,
        id: KeyId,
        version: u32,
        key_use: KeyUse<'_>,
    ) -> Result<WrappingKey, Error> {
        let key = self.kms_key_of(id).await?.ok_or(Error::Unreadable("its KMS key is missing"))?;
        self.authorize_kms(&key.account, &key.name, key_use)?;
        self.check_enabled(&key, key_use)?;
        let action = if key_use.action == Action::KmsDecrypt {
            Action::GetObject
        } else {
            Action::PutObject
        };
        let result = self.wrapping_key(&key, version).await;
        result.inspect_err(|error| self.audit_console_failure(action, key_use, error))
    }

    /// The metadata nodes write the console's audit lines, but a transfer without its key never reaches them.
    fn audit_console_failure(&self, action: Action, key_use: KeyUse<'_>, error: &Error) {
        let is_console =
            self.scope.as_ref().is_some_and(|scope| scope.protocol == Protocol::Console);
        if is_console && let Error::KeyUnavailable(reason) = error {
            let KeyUse { account, bucket, object, .. } = key_use;
            self.audit(Event {
                outcome: Outcome::Failed,
                reason: Some(reason.as_str()),
                ..event_on(action, Some(account), Some(bucket), object)
            });
        }
    }

    /// The wrapping key of an existing object, for a job, which has no sender. A disabled key stops jobs too.
    pub(super) async fn kms_version_for_job(
        &self,
        id: KeyId,
        version: u32,
        key_use: KeyUse<'_>,
    ) -> Result<WrappingKey, Error> {
        let key = self.kms_key_of(id).await?.ok_or(Error::Unreadable("its KMS key is missing"))?;
        self.check_enabled(&key, key_use)?;
        self.wrapping_key(&key, version).await
    }

    /// Anonymous callers and other accounts are rejected, because no policy of the key's account could deny them the
    /// key. A denied user would otherwise read through a public ACL or a temp URL.
    fn authorize_kms(
        &self,
        account: &AccountName,
        name: &str,
        key_use: KeyUse<'_>,
    ) -> Result<(), Error> {
        let user = self.sender().user();
        if user.is_none_or(|user| user.account().is_some_and(|own| own != account)) {
            let reason = "only users of the same account can use a KMS key";
            return Err(self.deny_key(name, key_use, reason, format!("Access Denied: {reason}.")));
        }
        let request = ServiceRequest {
            context: self.condition_context(),
            action: key_use.action,
            account: Some(account),
            resource: &format!("key/{name}"),
            granted: true,
        };
        decide_service(&request).map_err(|error| {
            let reason = explain_service(&request).to_string();
            self.deny_key(name, key_use, &reason, error.message.into_owned())
        })
    }

    fn check_enabled(&self, key: &KmsKey, key_use: KeyUse<'_>) -> Result<(), Error> {
        if key.enabled {
            return Ok(());
        }
        let reason = format!("KMS key {}:{} is disabled", key.account, key.name);
        Err(self.deny_key(&key.name, key_use, &reason, reason.clone()))
    }

    /// Writes a denial's `reason` to the audit log, and returns the error with the `message` for the caller.
    fn deny_key(&self, name: &str, key_use: KeyUse<'_>, reason: &str, message: String) -> Error {
        let KeyUse { action, account, bucket, object } = key_use;
        self.audit_key_denial(Event {
            target: Some(&format!("key/{name}")),
            reason: Some(reason),
            ..event_on(action, Some(account), Some(bucket), object)
        });
        rejection(ErrorKind::Denied, message)
    }

    fn key_unavailable(&self, reason: String) -> Error {
        self.note_unavailable_key(&reason);
        Error::KeyUnavailable(reason)
    }

    async fn wrapping_key(&self, key: &KmsKey, version: u32) -> Result<WrappingKey, Error> {
        let secret = match (&key.vault, key.version(version)) {
            (None, _) => *self.master_key().await?.reveal(),
            (Some(_), Some(wrapped)) if !wrapped.0.is_empty() => self
                .transit_key(key)?
                .unwrap_key(wrapped)
                .await
                .map_err(|reason| self.key_unavailable(reason))?,
            (Some(_), _) => return Err(Error::Unreadable("its version of the KMS key is missing")),
        };
        let account = AccountNumber::of(&key.account).get();
        Ok(WrappingKey::new(KeyId::Kms { account, number: key.number, version }, secret))
    }

    /// Has Vault generate the newest version and rewrap the older ones. If gateways race, the record's revision lets
    /// one win. No version is used before it was read back from the store.
    async fn fill_newest_version(&self, key: &KmsKey) -> Result<(), Error> {
        let (transit, mut filled) = (self.transit_key(key)?, key.clone());
        let newest = transit.generate().await.map_err(|reason| self.key_unavailable(reason))?;
        filled.versions.pop();
        for version in filled.versions.iter_mut().rev().filter(|version| !version.0.is_empty()) {
            // A version that Vault has retired must not block new objects. `cairn kms list` shows that it is left.
            let Ok(rewrapped) = transit.rewrap(version).await else { break };
            *version = rewrapped;
        }
        filled.versions.push(newest);
        match self.client.iam().put_kms_key(&filled).await {
            Err(error) if error.kind() != ErrorKind::Precondition => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Why no upload through this gateway can use a key, if none can.
    pub fn unusable_kms_key(&self, key: &KmsKey) -> Option<String> {
        let name = format!("{}:{}", key.account, key.name);
        if !key.enabled {
            return Some(format!(
                "KMS key {name} is disabled: an operator enables it with `cairn kms enable {name}`"
            ));
        }
        key.vault.as_ref().and_then(|_| self.vaults.transit_key(key).err())
    }

    fn transit_key<'a>(&'a self, key: &'a KmsKey) -> Result<TransitKey<'a>, Error> {
        self.vaults.transit_key(key).map_err(|reason| self.key_unavailable(reason))
    }
}

/// Whether the record suffices to open this version.
fn has_version(key: &KmsKey, version: u32) -> bool {
    key.vault.is_none() || key.version(version).is_some_and(|wrapped| !wrapped.0.is_empty())
}

fn rejection(kind: ErrorKind, message: String) -> Error {
    client::Error::from(model::Error::new(kind, Subject::Request, message)).into()
}
