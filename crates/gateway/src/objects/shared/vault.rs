//! A client for the transit engine of Vault and OpenBao, with a cache of the keys that it has unwrapped.
//!
//! Errors are texts for the caller. The causes may contain addresses and paths, so they are only logged.

mod api;
mod watch;

use crate::config::{Config, VaultConfig};
use api::VaultApi;
use base64::{Engine, prelude::BASE64_STANDARD};
use http::Method;
use model::{KmsKey, Sealed};
use serde_json::json;
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::{Mutex, Notify},
    time::Instant,
};
use transport::{AccountTag, BoxError, Cache};

/// The memory for the cached keys of each Vault.
const MAX_BYTES: usize = 4 << 20;

/// How much longer than its key a slot lives, so that concurrent requests share a call even if no key is cached.
const SLOT_GRACE: Duration = Duration::from_secs(30);

/// How long a failure is cached, so that a failing Vault is not called for every request.
const FAILURE_LIFETIME: Duration = Duration::from_secs(1);

/// The last result of unwrapping a key, and when it arrived. The lock is held during the call.
type CacheSlot = Arc<Mutex<Option<(Instant, Result<[u8; 32], String>)>>>;

/// The Vaults of the gateway's settings.
pub struct Vaults(Vec<Vault>);

struct Vault {
    config: VaultConfig,
    api: VaultApi,
    /// Wakes the watcher after a failed call.
    failed: Notify,
    /// Indexed by the wrapped key.
    unwrapped: Cache<(AccountTag, Vec<u8>), CacheSlot>,
}

impl Vault {
    fn failures(&self) -> metrics::Counter {
        metrics::counter!("cairn_gateway_vault_failures_total", "vault" => self.config.name.clone())
    }
}

impl Vaults {
    /// Connects to nothing yet, so that a gateway starts while a Vault is down.
    pub fn new(gateway: &Config) -> Self {
        let vault = |config: &VaultConfig| Vault {
            config: config.clone(),
            api: VaultApi::new(config, gateway),
            failed: Notify::new(),
            unwrapped: Cache::new(
                "vault_keys",
                MAX_BYTES,
                config.key_lifetime + SLOT_GRACE,
                |(account, wrapped), _| (*account, 512 + wrapped.len()),
            ),
        };
        Self(gateway.vaults.iter().map(vault).collect())
    }

    pub fn token_files(&self) -> impl Iterator<Item = &transport::Renewable<String>> {
        self.0.iter().map(|vault| &vault.api.token)
    }

    /// The transit key that wraps the versions of a KMS key.
    pub fn transit_key<'a>(&'a self, key: &'a KmsKey) -> Result<TransitKey<'a>, String> {
        let (vault, name) =
            key.vault.as_deref().and_then(|path| path.split_once('/')).unwrap_or_default();
        let found = self.0.iter().find(|known| known.config.name == vault);
        match found.filter(|known| known.config.accounts.contains(&key.account)) {
            Some(vault) => Ok(TransitKey { vault, name, key }),
            None => Err(format!(
                "this gateway's settings have no [[vault]] named {vault} for account {}",
                key.account
            )),
        }
    }
}

/// A key in a Vault, as one KMS key uses it.
pub struct TransitKey<'a> {
    vault: &'a Vault,
    name: &'a str,
    key: &'a KmsKey,
}

impl TransitKey<'_> {
    /// A new random key, only in its wrapped form: nothing is encrypted under a key that the token cannot unwrap.
    pub async fn generate(&self) -> Result<Sealed, String> {
        Ok(Sealed(self.call("datakey/wrapped", None, "ciphertext").await?.into_bytes()))
    }

    /// The same key, wrapped under the newest version of the transit key.
    pub async fn rewrap(&self, wrapped: &Sealed) -> Result<Sealed, String> {
        let rewrapped =
            Sealed(self.call("rewrap", Some(wrapped), "ciphertext").await?.into_bytes());
        // The result replaces the only copy of the key.
        if self.unwrap_key(&rewrapped).await? != self.unwrap_key(wrapped).await? {
            return Err(self.failure("rewrap", "the result is another key".into()));
        }
        Ok(rewrapped)
    }

    /// Unwraps a key, through the cache. Concurrent requests share one call.
    pub async fn unwrap_key(&self, wrapped: &Sealed) -> Result<[u8; 32], String> {
        let (asked, lifetime) = (Instant::now(), self.vault.config.key_lifetime);
        let cache_key = (AccountTag::of(self.key.account.as_str()), wrapped.0.clone());
        let slot = self.vault.unwrapped.get_or_insert_with(cache_key, CacheSlot::default);
        let mut slot = slot.lock().await;
        if let Some((at, result)) = &*slot {
            let lifetime = if result.is_ok() { lifetime } else { lifetime.min(FAILURE_LIFETIME) };
            if asked.saturating_duration_since(*at) <= lifetime {
                return result.clone();
            }
        }
        let result = self.call("decrypt", Some(wrapped), "plaintext").await.and_then(|text| {
            <[u8; 32]>::try_from(BASE64_STANDARD.decode(text).unwrap_or_default())
                .map_err(|_| self.failure("decrypt", "the key does not have 32 bytes".into()))
        });
        *slot = Some((Instant::now(), result.clone()));
        result
    }

    /// Returns one field of the response's data.
    async fn call(
        &self,
        operation: &str,
        wrapped: Option<&Sealed>,
        field: &str,
    ) -> Result<String, String> {
        // A transit key that is `derived` needs a context. Others ignore it.
        let context = BASE64_STANDARD.encode(format!("{}:{}", self.key.account, self.key.name));
        let mut body = json!({ "context": context });
        if let Some(wrapped) = wrapped {
            body["ciphertext"] = String::from_utf8_lossy(&wrapped.0).into();
        }
        let Vault { config, api, .. } = self.vault;
        let path = format!("{}/{operation}/{}", config.mount, self.name);
        let send = async { api.call(Method::POST, &path, &api.token().await?, Some(body)).await };
        let response = Box::pin(send).await;
        let response = response.map_err(|error| self.failure(operation, error))?;
        let text = response["data"][field].as_str().filter(|text| !text.is_empty());
        let missing = || self.failure(operation, format!("the response has no {field}").into());
        text.map(str::to_owned).ok_or_else(missing)
    }

    fn failure(&self, operation: &str, error: BoxError) -> String {
        let (vault, KmsKey { account, name, .. }) = (&self.vault.config.name, self.key);
        tracing::warn!(%vault, key = self.name, operation, %error, "a call to Vault failed");
        self.vault.failures().increment(1);
        self.vault.failed.notify_one();
        format!("Vault does not provide KMS key {account}:{name}: the gateway's log has the cause")
    }
}
