//! Checks each Vault whether or not requests use it, renews the token, and reports to the metadata nodes for
//! `cairn cluster health`.

use super::{Vault, Vaults, api::VaultRejection};
use crate::env::GatewayEnv;
use client::Client;
use diagnosis::VaultStatus;
use futures::future::join_all;
use http::{HeaderValue, Method, StatusCode};
use operator::ClientExt;
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use transport::BoxError;

/// The longest and the shortest pause between two checks.
const MAX_PAUSE: Duration = Duration::from_secs(10);
const MIN_PAUSE: Duration = Duration::from_secs(1);

/// Health warns this long before a token ends, in seconds.
const WARNING_SECONDS: u64 = 7 * 24 * 3600;

/// Vault Agent replaces a token before the last tenth of its lifetime.
const AGENT_DIVISOR: u64 = 10;

/// What earlier checks have learned about the token.
#[derive(Default)]
struct TokenHistory {
    token: Option<HeaderValue>,
    /// The seconds that the last renewal of this token granted.
    granted: Option<u64>,
    /// When the token was last known to expire, unless it is renewed.
    expires: Option<Instant>,
    /// The pause between two checks, which gives a short-lived token several chances of a renewal.
    pause: Option<Duration>,
    /// Whether the token replaced a short-lived one in time, as an agent's tokens do.
    is_from_agent: bool,
}

impl Vaults {
    /// Watches all Vaults. Never returns if there is one.
    pub async fn watch(&self, client: &Client, env: &GatewayEnv, gateway: &str) {
        join_all(self.0.iter().map(|vault| vault.watch(client, env, gateway))).await;
    }
}

impl Vault {
    async fn watch(&self, client: &Client, env: &GatewayEnv, gateway: &str) {
        let vault = &self.config.name;
        let mut history = TokenHistory::default();
        let mut last_failure = None;
        self.failures().increment(0);
        loop {
            let mut status = VaultStatus {
                vault: vault.clone(),
                gateway: gateway.to_owned(),
                ..Default::default()
            };
            match self.check(&mut history, env.now_seconds()).await {
                Ok(seconds) => status.token_seconds = seconds,
                Err(error) => {
                    self.failures().increment(1);
                    status.failure = Some(describe(&error));
                }
            }
            if status.failure != last_failure {
                match &status.failure {
                    Some(error) => tracing::warn!(%vault, %error, "the check of Vault failed"),
                    None => tracing::info!(%vault, "Vault works again"),
                }
                last_failure.clone_from(&status.failure);
            }
            let pause = history.pause.unwrap_or(MAX_PAUSE);
            // A cluster that is down must not hold up the token's renewal.
            let cluster = client.cluster();
            let _ = tokio::join!(timeout(pause, cluster.report_vault(&status)), async {
                sleep(MIN_PAUSE).await;
                timeout(pause - MIN_PAUSE, self.failed.notified()).await
            });
        }
    }

    /// Looks the token up, and renews it if that is due. Returns its remaining seconds if health must warn of its end.
    async fn check(&self, history: &mut TokenHistory, now: u64) -> Result<Option<u64>, BoxError> {
        let token = self.api.token().await?;
        history.note_token(&token);
        let response = self.api.call(Method::GET, "auth/token/lookup-self", &token, None).await?;
        let data = &response["data"];
        let seconds = |field: &str| data[field].as_u64().filter(|seconds| *seconds > 0);
        let Some(mut remaining) = seconds("ttl") else {
            return Ok(None);
        };
        let lifetimes = [seconds("period"), seconds("creation_ttl")];
        let lifetime = lifetimes.into_iter().flatten().min().unwrap_or(remaining);
        let mut is_extensible = data["renewable"] == true;
        let is_due = history.granted.is_none_or(|granted| remaining <= granted / 2);
        if is_extensible && is_due {
            history.granted = self.renew(&token).await;
            remaining = history.granted.unwrap_or(remaining);
        }
        // A renewal grants less than the lifetime once the token's maximum is near.
        is_extensible &= history.granted.is_some_and(|granted| granted >= lifetime);
        history.expires =
            Some(Instant::now() + Duration::from_secs(remaining.min(WARNING_SECONDS)));
        history.pause = Some(Duration::from_secs(remaining / 4).clamp(MIN_PAUSE, MAX_PAUSE));
        let maximum = seconds("creation_time").zip(seconds("explicit_max_ttl"));
        let until_maximum =
            maximum.map(|(start, length)| start.saturating_add(length).saturating_sub(now));
        let until_end = if is_extensible { until_maximum } else { Some(remaining) };
        let is_replaced_soon = history.is_from_agent && lifetime < WARNING_SECONDS;
        let notice = if is_replaced_soon { lifetime / AGENT_DIVISOR } else { WARNING_SECONDS };
        Ok(until_end.filter(|seconds| *seconds < notice))
    }

    /// Returns the token's new lifetime in seconds, unless the renewal fails.
    async fn renew(&self, token: &HeaderValue) -> Option<u64> {
        match self.api.call(Method::POST, "auth/token/renew-self", token, Some(json!({}))).await {
            Ok(response) => response["auth"]["lease_duration"].as_u64(),
            Err(error) => {
                tracing::warn!(vault = %self.config.name, %error, "cannot renew the token of Vault");
                self.failures().increment(1);
                None
            }
        }
    }
}

impl TokenHistory {
    fn note_token(&mut self, token: &HeaderValue) {
        if self.token.as_ref() != Some(token) {
            let is_from_agent = self.expires.is_some_and(|expires| Instant::now() < expires);
            *self = Self { token: Some(token.clone()), is_from_agent, ..Self::default() };
        }
    }
}

/// Completes "Vault NAME".
fn describe(error: &BoxError) -> String {
    match error.downcast_ref::<VaultRejection>() {
        Some(rejection) if rejection.cause.contains("sealed") => "is sealed".to_owned(),
        Some(rejection) if rejection.status == StatusCode::FORBIDDEN => format!(
            "rejects the token, which has expired, was revoked, or lacks the policy default ({rejection})"
        ),
        Some(rejection) => format!("fails ({rejection})"),
        None => format!("cannot be reached ({error})"),
    }
}
