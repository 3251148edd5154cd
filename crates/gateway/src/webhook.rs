//! Sends a bucket's messages to webhooks. Their addresses come only from the operator's settings.

use crate::{
    config::{S3Config, WebhookConfig},
    http::{headers, outbound::HttpEndpoint},
    objects::gateway::Gateway,
};
use boxed::boxed;
use client::{Container, Event};
use http::{HeaderMap, StatusCode};
use s3::{
    Code,
    notification::{self, EventSource, NotificationConfig, NotificationRule},
};
use std::collections::{BTreeMap, BTreeSet};
use transport::BoxError;

/// Why a message was not delivered to a webhook.
#[derive(Debug, thiserror::Error)]
pub enum DeliveryError {
    /// The webhook is missing or not allowed. Users must not learn which.
    #[error("the gateway has no such webhook, or the bucket's account may not use it")]
    Unknown,
    /// The webhook returned a status other than 2xx.
    #[error("the webhook responded with {0}")]
    Rejected(StatusCode),
    /// The webhook cannot be reached. The cause is only logged, since it may contain host names.
    #[error("the webhook cannot be reached")]
    Unreachable(#[source] BoxError),
}

/// Sends the messages of one bucket, over one connection to each webhook.
pub struct WebhookSender<'a> {
    config: &'a S3Config,
    source: EventSource<'a>,
    endpoints: BTreeMap<&'a str, HttpEndpoint<'a>>,
}

impl<'a> WebhookSender<'a> {
    /// A sender without connections.
    pub fn new(gateway: &'a Gateway, bucket: &'a Container) -> Self {
        let config = &gateway.config.s3;
        let source =
            EventSource { region: &config.region, account: &bucket.account, bucket: &bucket.name };
        Self { config, source, endpoints: BTreeMap::new() }
    }

    /// Sends an event to the webhook of a rule.
    pub async fn send(
        &mut self,
        rule: &NotificationRule,
        event: &Event,
        alias: Option<&str>,
    ) -> Result<(), DeliveryError> {
        self.post(self.find(&rule.webhook)?, self.source.message(rule, event, alias)).await
    }

    /// Sends the bucket's totals to a webhook. No rule asks for this message, so a rejection is retried only on
    /// status 429 or 502 to 504.
    pub async fn send_state(
        &mut self,
        name: &str,
        bucket: &Container,
        now: u64,
    ) -> Result<(), DeliveryError> {
        let message = self.source.state_message(now, bucket.objects, bucket.bytes);
        match self.post(self.find(name)?, message).await {
            Err(DeliveryError::Rejected(status)) if !matches!(status.as_u16(), 429 | 502..=504) => {
                tracing::warn!(webhook = name, %status, "a webhook rejected the event of a touched bucket");
                Ok(())
            }
            sent => sent,
        }
    }

    fn find(&self, name: &str) -> Result<&'a WebhookConfig, DeliveryError> {
        let configured = self.config.webhooks.iter().find(|webhook| webhook.name == name);
        configured
            .filter(|webhook| webhook.accounts.contains(self.source.account))
            .ok_or(DeliveryError::Unknown)
    }

    async fn post(
        &mut self,
        webhook: &'a WebhookConfig,
        message: String,
    ) -> Result<(), DeliveryError> {
        let mut request_headers = HeaderMap::new();
        let secret = webhook.secret.current().await;
        let secret = secret.map_err(|error| DeliveryError::Unreachable(error.into()))?;
        let signature = notification::signature(&secret, &message);
        headers::set(&mut request_headers, "content-type", "application/json");
        headers::set(&mut request_headers, "user-agent", "cairn");
        headers::set(&mut request_headers, "x-cairn-signature", &signature);
        let new_endpoint = HttpEndpoint::new(&self.config.outbound, &webhook.url);
        let endpoint = self.endpoints.entry(&webhook.name).or_insert(new_endpoint);
        match endpoint
            .post(request_headers, message.into())
            .await
            .map_err(DeliveryError::Unreachable)?
        {
            status if status.is_success() => Ok(()),
            status => Err(DeliveryError::Rejected(status)),
        }
    }
}

/// Rejects a notification configuration unless the bucket may use each webhook, and each accepts a test event.
#[boxed]
pub async fn verify(
    gateway: &Gateway,
    bucket: &Container,
    rules: &NotificationConfig,
    request: &HeaderMap,
) -> s3::Result<()> {
    let skip = request.get("x-amz-skip-destination-validation");
    let skips_test = skip.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"true"));
    let names: BTreeSet<_> = rules.rules().iter().map(|rule| rule.webhook.as_str()).collect();
    let mut sender = WebhookSender::new(gateway, bucket);
    for name in names {
        let invalid = |cause: DeliveryError| {
            let text =
                format!("The webhook \"{name:.80}\" cannot be used: {cause}. Ask the operator.");
            Code::InvalidArgument.because(text)
        };
        let webhook = sender.find(name).map_err(invalid)?;
        let message = sender.source.test_message(gateway.env.now_seconds());
        if !skips_test && let Err(cause) = sender.post(webhook, message).await {
            let error: &dyn std::error::Error = &cause;
            tracing::warn!(webhook = name, error, "cannot deliver a test event");
            return Err(invalid(cause));
        }
    }
    Ok(())
}
