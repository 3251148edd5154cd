//! Remotes from the settings and from the cluster, and the keys of account mirrors.

use crate::{
    config::RemoteConfig,
    objects::{error::Error, gateway::Gateway, shared::access_key::SiteKey},
};
use client::{AccountName, ContainerName, admin::Role, types::ContainerId};
use model::{
    AccountNumber, Identity, IdentityName, Principal,
    sites::{Remote, account_remote, site_user},
};
use provider::{
    ProviderKey,
    api::{ApiClient, ApiResult, ListQuery},
};
use replication::account::SITE_HEADER;
use s3::{
    access::{ParsedPrincipal, S3Caller},
    replication::{LOOP_HEADER, ReplicationConfig},
    signature::SignatureVerifier,
};
use std::sync::Arc;

/// A remote that an account may use.
pub struct ResolvedRemote {
    /// Its settings.
    pub config: RemoteConfig,
    /// The certificates of a stored remote, in PEM.
    certificates: Option<String>,
    is_account_mirror: bool,
}

/// The bucket in the requests of an account mirror. Not every container has a name that a path can carry. An id is too
/// long for the name of a bucket.
pub fn bucket_in_path(account: &AccountName, name: &ContainerName) -> String {
    match s3::route::check_bucket_name(name.as_str()) {
        Ok(()) => name.to_string(),
        Err(_) => ContainerId::of(account, name).to_string(),
    }
}

/// Checks the key and the bucket of a copy, and that the copy is no loop.
#[boxed::boxed]
pub async fn probe_copy(api: ApiClient, config: &ReplicationConfig) -> ApiResult<()> {
    let prefix = config.common_prefix().to_owned();
    let query = ListQuery { prefix, limit: Some(1), ..ListQuery::default() };
    let api = api.with_header(LOOP_HEADER, "copy");
    api.list(&config.bucket, &query).await.map(drop)
}

impl Gateway {
    /// The remote of a rule. The gateway's settings go before the stored remotes. The inner error says that there is
    /// none, and does not reveal the remotes of other accounts.
    #[boxed::boxed]
    pub async fn remote(
        &self,
        rule_remote: &str,
        account: &AccountName,
    ) -> Result<Result<ResolvedRemote, String>, Error> {
        if let Some(config) = self.config.s3.remote(rule_remote, account) {
            let config = config.clone();
            return Ok(Ok(ResolvedRemote { config, certificates: None, is_account_mirror: false }));
        }
        let of_account = account_remote(rule_remote);
        let name = of_account.unwrap_or(rule_remote);
        let number = AccountNumber::of(account);
        let sites = client::list_sites(self.client.metadata(), Some(number)).await?;
        let is_ordered = sites.mirrors.iter().any(|it| it.account == *account && it.remote == name);
        if of_account.is_some() && !is_ordered {
            return Ok(Err(format!(
                "account {account} is no longer mirrored to {name}: remove the remaining rules \
                 with `cairn replication stop --all -a {account}`"
            )));
        }
        let is_usable = |remote: &Remote| remote.name == name && remote.accounts.contains(account);
        let Some(remote) = sites.remotes.into_iter().find(is_usable) else {
            return Ok(Err(format!(
                "there is no remote {name} for account {account}: an operator adds it with `cairn \
                 remote add {name} URL --key-file FILE -a {account}`, or with [[s3.remote]] in the \
                 settings of all gateways"
            )));
        };
        let key = ProviderKey {
            key_id: of_account.map_or_else(|| remote.key_id.clone(), |_| number.to_string()),
            key: self.open_secret_of(&remote).await?,
            token: None,
        };
        Ok(Ok(ResolvedRemote {
            config: RemoteConfig::of_stored(&remote, key),
            certificates: remote.certificates,
            is_account_mirror: of_account.is_some(),
        }))
    }

    async fn open_secret_of(&self, remote: &Remote) -> Result<String, Error> {
        let secret = self.master_key().await?.open(&remote.secret_context(), &remote.secret);
        let lost = Error::Unreadable("the remote's key cannot be decrypted: add the remote again");
        secret.and_then(|bytes| String::from_utf8(bytes).ok()).ok_or(lost)
    }

    /// Creates a client for a remote, with its current key.
    pub fn connect(&self, remote: &ResolvedRemote) -> Result<ApiClient, String> {
        let RemoteConfig { name, region, key, .. } = &remote.config;
        let key = key().map_err(|why| format!("the key of remote {name}: {why}"))?;
        let endpoint = remote.config.endpoint();
        let connector = self.config.s3.outbound.connector();
        let clock = self.env.clock.clone();
        let api = match &remote.certificates {
            Some(pem) => ApiClient::trusting(&endpoint, pem, connector, clock),
            None => ApiClient::new(&endpoint, connector, clock),
        };
        let api = api.map_err(|error| format!("remote {name}: {error}"))?;
        let api = if remote.is_account_mirror { api.with_header(SITE_HEADER, "1") } else { api };
        let stall_timeout = 4 * self.config.s3.replication.lease;
        Ok(api.with_key(key).in_region(region).with_stall_timeout(stall_timeout))
    }

    /// The key of the mirror of the account with this number, through the cache. Misses are not cached.
    pub(crate) async fn site_key(
        &self,
        number: AccountNumber,
    ) -> Result<Option<Arc<SiteKey>>, Error> {
        let cache = &self.caches.site_keys;
        if let Some(key) = cache.get(&number) {
            return Ok(Some(key));
        }
        let start = cache.begin();
        let mut sites = client::list_sites(self.client.metadata(), Some(number)).await?;
        let Some(mirror) = sites.mirrors.pop() else { return Ok(None) };
        let Some(remote) = sites.remotes.iter().find(|remote| remote.name == mirror.remote) else {
            return Ok(None);
        };
        let Ok(secret) = self.open_secret_of(remote).await?.parse() else { return Ok(None) };
        let user = site_user(&mirror.account).map_err(client::Error::from)?;
        let key = Arc::new(SiteKey { user, verifier: SignatureVerifier::new(secret) });
        cache.insert(start, number, key.clone());
        Ok(Some(key))
    }

    /// Makes the other site the sender, after its signature was verified. It is an admin of the account, and reaches only
    /// the replica API.
    pub(crate) fn identify_site(&self, key: &SiteKey) -> S3Caller {
        let principal = ParsedPrincipal::unshared(&Principal {
            identity: Identity::new(IdentityName::of_user(&key.user)),
            base_role: Role::Admin,
            credential_generation: 0,
            cluster_generation: 0,
            policies: Vec::new(),
        });
        self.set_sender(S3Caller::of_user(&key.user, Role::Admin), Arc::new(principal))
    }
}
