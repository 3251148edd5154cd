//! The state that all requests share.

use crate::{
    config::Config,
    env::GatewayEnv,
    objects::shared::{
        activity_reports,
        caches::{LookupCaches, Md5Cache},
        caller_limits::UsageMeters,
        key_uses::KeyUses,
        level::{FeatureLevelCheck, NotReadyError},
        oidc::OidcProvider,
        rate_limiter::WriteRateLimiter,
        request_scope::RequestScope,
        reservation::MemoryReservation,
        session_tokens::SessionTokenCache,
        vault::Vaults,
        watchdog::Watchdog,
        workers::GatewayWorkers,
    },
};
use client::{AccountName, Client, ContainerName, ObjectName, WaitingCaller};
use futures::future::BoxFuture;
use std::{
    ops::Deref,
    sync::{Arc, Weak},
    time::Duration,
};
use transport::{
    TokenKey,
    activity::{Recorder, RequestProgress},
};

/// A gateway. Cheap to clone.
#[derive(Clone)]
pub struct Gateway {
    shared: Arc<GatewayState>,
    /// A client with a daemon's rights. Handlers reach it only through an `ClusterAccess`, after authorization.
    pub(super) client: Client,
    /// The memory reservation of the request that this clone serves. Weak, so that tasks which outlive the request do
    /// not hold it.
    pub(super) reservation: Weak<MemoryReservation>,
    /// The request that this clone serves.
    pub(super) scope: Option<Arc<RequestScope>>,
    /// By how much the responses to the look-ups of `client` may be out of date.
    pub(super) lookup_age: Duration,
}

/// The shared state.
pub struct GatewayState {
    /// Settings.
    pub config: Config,
    /// Clock and randomness.
    pub env: GatewayEnv,
    /// The key that signs tokens.
    pub(crate) tokens: TokenKey,
    /// The cache of accounts, containers, users and the cluster map.
    pub(crate) caches: LookupCaches,
    /// The computed MD5s of objects that were stored without one.
    pub(crate) md5s: Md5Cache,
    pub rate_limiter: WriteRateLimiter,
    /// What callers have used of their limits.
    pub(super) meters: UsageMeters,
    /// The Vaults that wrap KMS keys.
    pub(super) vaults: Vaults,
    /// The access keys whose use is not reported yet.
    pub(super) key_uses: KeyUses,
    /// The state and the limits of the workers.
    pub workers: GatewayWorkers,
    pub providers: Vec<OidcProvider>,
    /// The session tokens that were opened.
    pub(crate) session_tokens: SessionTokenCache,
    /// The requests since the last report.
    pub(crate) activity: Arc<Recorder>,
    pub(crate) watchdog: Watchdog,
    level: FeatureLevelCheck,
}

impl Gateway {
    /// Creates a gateway. `client` must have a daemon's rights.
    pub fn new(config: Config, client: Client, tokens: TokenKey, env: GatewayEnv) -> Self {
        let provider = |oidc| OidcProvider::new(oidc, &config.s3.outbound);
        let shared = GatewayState {
            providers: config.oidc.iter().map(provider).collect(),
            session_tokens: SessionTokenCache::default(),
            vaults: Vaults::new(&config),
            workers: GatewayWorkers::default(),
            caches: LookupCaches::new(config.policy_memory.clone()),
            config,
            env,
            tokens,
            md5s: Md5Cache::default(),
            key_uses: KeyUses::default(),
            rate_limiter: WriteRateLimiter::default(),
            meters: UsageMeters::default(),
            activity: Arc::default(),
            watchdog: Watchdog::default(),
            level: FeatureLevelCheck::default(),
        };
        let client = client.of_gateway();
        Self {
            shared: Arc::new(shared),
            client,
            reservation: Weak::new(),
            scope: None,
            lookup_age: Duration::ZERO,
        }
    }

    /// Whether the cluster is known to be at the feature level that the gateway needs. Until then, every request
    /// fails with 503.
    ///
    /// # Errors
    /// The reason, for the operator.
    pub fn ready(&self) -> Result<(), NotReadyError> {
        self.level.last_result()
    }

    /// Fails if this gateway cannot serve, while another one can.
    ///
    /// # Errors
    /// The reason, for the operator.
    pub fn check_own_faults(&self) -> Result<(), String> {
        self.watchdog.own_fault().map_or(Ok(()), |fault| Err(format!("this gateway {fault}")))
    }

    /// Waits until the gateway is [ready](Self::ready). Without this call, the first request checks the feature level.
    pub async fn wait_for_level(&self) {
        self.level.wait(&self.client).await;
    }

    /// Renews the tokens of the Vaults, and reports their state to the cluster under the gateway's `name`. Runs until
    /// it is dropped, unless the settings have no Vault.
    #[boxed::boxed]
    pub async fn watch_vaults(&self, name: &str) {
        self.vaults.watch(&self.client, &self.env, name).await;
    }

    /// Tells the cluster periodically which access keys were used. Runs until it is dropped.
    #[boxed::boxed]
    pub async fn report_key_uses(&self) {
        self.key_uses.report_periodically(&self.client).await;
    }

    /// Tells the cluster now which access keys were used.
    #[boxed::boxed]
    pub async fn flush_key_uses(&self) {
        self.key_uses.flush(&self.client).await;
    }

    /// Reports the requests, and any stall of them, to the cluster under the gateway's `name`. Returns within two
    /// seconds after `stop` completes.
    #[boxed::boxed]
    pub async fn report_activity(&self, name: &str, stop: BoxFuture<'static, ()>) {
        tokio::select! {
            biased;
            () = activity_reports::run(&self.activity, &self.client, &self.env, name, stop) => {}
            () = self.watchdog.run(&self.activity, &self.client, name) => {}
        }
        self.watchdog.report_stop(&self.client, name).await;
    }

    /// From now on the cluster misses this gateway, unless [`Self::report_activity`] is stopped. For a gateway that is a
    /// process of its own, once it has started: a failed start must not end the warning about an earlier death.
    pub fn register_as_separate(&self) {
        self.watchdog.register_as_separate();
    }

    /// Checks that the cluster is at the feature level that the gateway needs.
    pub async fn check_level(&self) -> Result<(), NotReadyError> {
        self.level.check(&self.client).await
    }

    /// A clone for one request. The metadata nodes and chunk servers log its transaction ID too.
    pub(crate) fn for_request(
        &self,
        scope: &Arc<RequestScope>,
        reservation: &Arc<MemoryReservation>,
        caller: Option<Arc<dyn WaitingCaller>>,
    ) -> Self {
        let client = self.client.for_request(scope.id.parse().ok(), caller, scope.progress.clone());
        Self {
            shared: self.shared.clone(),
            client,
            reservation: Arc::downgrade(reservation),
            scope: Some(scope.clone()),
            lookup_age: self.lookup_age,
        }
    }

    /// The progress of the request that this clone serves.
    pub fn progress(&self) -> Option<&Arc<RequestProgress>> {
        self.scope.as_ref().map(|scope| &scope.progress)
    }

    /// Counts this request for an account and its bucket, unless the request has those already.
    pub fn note_resource(
        &self,
        owner: &AccountName,
        bucket: Option<&ContainerName>,
        object: Option<&ObjectName>,
    ) {
        if let Some(progress) = self.progress() {
            progress.set_names(bucket, object);
            progress.set_owner(owner);
        }
    }

    /// A clone whose look-ups are quicker, and count as older.
    pub(super) fn with_recent_lookups(&self) -> Self {
        let (client, lookup_age) = self.client.with_recent_lookups();
        Self { client, lookup_age, ..self.clone() }
    }
}

impl Deref for Gateway {
    type Target = GatewayState;
    fn deref(&self) -> &GatewayState {
        &self.shared
    }
}
