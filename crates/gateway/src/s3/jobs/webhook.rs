//! Sending the messages of a bucket to webhooks. Only the operator's settings hold addresses.

use crate::{
    config::{S3, Webhook},
    http::{headers, outbound::Endpoint},
    objects::gateway::Gateway,
};
use client::{Container, Event};
use http::{HeaderMap, StatusCode};
use s3::{
    Code,
    notification::{self, Configuration, Rule, Source},
};
use std::collections::{BTreeMap, BTreeSet};
use transport::BoxError;

/// The reason for which a webhook did not take a message.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// A user does not learn which of both it is.
    #[error("the gateway has no such webhook, or does not allow it to the bucket's account")]
    Unknown,
    /// It answered with another status than 2xx.
    #[error("it answered {0}")]
    Refused(StatusCode),
    /// The cause is for the log alone: it may name hosts.
    #[error("it cannot be reached")]
    Unreachable(#[source] BoxError),
}

/// Sends the messages of one bucket, over one connection to each webhook.
pub struct Sender<'a> {
    config: &'a S3,
    source: Source<'a>,
    endpoints: BTreeMap<&'a str, Endpoint<'a>>,
}

impl<'a> Sender<'a> {
    /// A sender without connections.
    pub fn new(gateway: &'a Gateway, bucket: &'a Container) -> Self {
        let config = &gateway.config.s3;
        let source =
            Source { region: &config.region, account: &bucket.account, bucket: &bucket.name };
        Self { config, source, endpoints: BTreeMap::new() }
    }

    /// Sends an event to the webhook of a rule.
    pub async fn send(&mut self, rule: &Rule, event: &Event) -> Result<(), Failure> {
        self.post(self.find(&rule.webhook)?, self.source.message(rule, event)).await
    }

    fn find(&self, name: &str) -> Result<&'a Webhook, Failure> {
        let named = self.config.webhooks.iter().find(|webhook| webhook.name == name);
        named.filter(|it| it.accounts.contains(self.source.account)).ok_or(Failure::Unknown)
    }

    async fn post(&mut self, webhook: &'a Webhook, message: String) -> Result<(), Failure> {
        let mut head = HeaderMap::new();
        let signature = notification::signature(&webhook.secret, &message);
        headers::set(&mut head, "content-type", "application/json");
        headers::set(&mut head, "user-agent", "cairn");
        headers::set(&mut head, "x-cairn-signature", &signature);
        let new = Endpoint::new(&self.config.outbound, &webhook.url);
        let endpoint = self.endpoints.entry(&webhook.name).or_insert(new);
        match endpoint.post(head, message.into()).await.map_err(Failure::Unreachable)? {
            status if status.is_success() => Ok(()),
            status => Err(Failure::Refused(status)),
        }
    }
}

/// Refuses notifications unless the bucket may use each webhook, and each takes a test event.
pub async fn verify(
    gateway: &Gateway,
    bucket: &Container,
    rules: &Configuration,
    request: &HeaderMap,
) -> s3::Result<()> {
    let skip = request.get("x-amz-skip-destination-validation");
    let skips_test = skip.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"true"));
    let names: BTreeSet<_> = rules.rules().iter().map(|rule| rule.webhook.as_str()).collect();
    let mut sender = Sender::new(gateway, bucket);
    for name in names {
        let refusal = |why: Failure| {
            let text =
                format!("The webhook \"{name:.80}\" cannot be used: {why}. Ask the operator.");
            Code::InvalidArgument.because(text)
        };
        let webhook = sender.find(name).map_err(refusal)?;
        let message = sender.source.test_message(gateway.seams.now_seconds());
        if !skips_test && let Err(why) = sender.post(webhook, message).await {
            let error: &dyn std::error::Error = &why;
            tracing::warn!(webhook = name, error, "a test event was not delivered");
            return Err(refusal(why));
        }
    }
    Ok(())
}
