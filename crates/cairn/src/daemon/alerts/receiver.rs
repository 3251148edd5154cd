//! The requests to the URLs of alerts and heartbeats.

use super::outbox::Alert;
use crate::config::SecretUrl;
use http::{HeaderValue, Method, Request, header};
use meta::Node;
use provider::api::{Internet, Network};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};

/// Includes the connect. With an exchange between the nodes, this must stay below `changes::HOLD`.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// A receiver that has failed for this long is a finding, and is tried again at this interval.
const PATIENCE: Duration = Duration::from_secs(30);

/// The interval of retries until then.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Without these, ntfy would show the JSON. They are constant, so no name can get into a header.
const ALERT_HEADERS: [(&str, &str); 4] = [
    ("content-type", "application/json"),
    ("x-template", "yes"),
    ("x-title", "{{.title}}"),
    ("x-message", "{{.message}}"),
];

/// The server at a URL. Errors name its host and port, and quote neither the rest of the URL nor the response.
pub struct Receiver {
    pub url: SecretUrl,
    /// What it gets: `alerts` or `heartbeats`.
    pub what: &'static str,
    network: Network,
}

impl Receiver {
    pub fn new(url: SecretUrl, what: &'static str) -> Self {
        Self { url, what, network: Network::new(Arc::new(Internet::from_environment()), None) }
    }

    pub async fn post(&self, alert: Alert) -> Result<(), String> {
        let mut request = Request::new(provider::full_body(alert.body));
        *request.method_mut() = Method::POST;
        for (name, value) in ALERT_HEADERS {
            request.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        request.headers_mut().insert("x-priority", u16::from(alert.priority).into());
        self.send(request).await
    }

    pub async fn get(&self) -> Result<(), String> {
        self.send(Request::new(provider::full_body(""))).await
    }

    async fn send(&self, mut request: Request<provider::ProviderBody>) -> Result<(), String> {
        *request.uri_mut() = self.url.uri.clone();
        if let Some(authorization) = &self.url.authorization {
            request.headers_mut().insert(header::AUTHORIZATION, authorization.clone());
        }
        let send = async { self.network.endpoint(&self.url.uri)?.send(request).await };
        match timeout(REQUEST_TIMEOUT, send).await {
            Ok(Ok(response)) if response.status.is_success() => Ok(()),
            Ok(Ok(response)) => Err(format!("the response was {}", response.status)),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err(format!("no response within {} s", REQUEST_TIMEOUT.as_secs())),
        }
    }
}

/// The consecutive failures of a receiver. Those that last become part of the node's status.
pub struct Failures<'a> {
    node: &'a Node,
    receiver: &'a Receiver,
    since: Option<Instant>,
}

impl<'a> Failures<'a> {
    pub fn new(node: &'a Node, receiver: &'a Receiver) -> Self {
        Self { node, receiver, since: None }
    }

    /// Returns how long to wait before the next attempt.
    pub fn add(&mut self, cause: &str) -> Duration {
        let Receiver { url, what, .. } = self.receiver;
        let text = format!("cannot send {what} to {url}: {cause}");
        if self.since.is_none() {
            tracing::warn!("{text}");
        }
        if self.since.get_or_insert_with(Instant::now).elapsed() < PATIENCE {
            return RETRY_INTERVAL;
        }
        self.node.reports.alert_failures.lock().insert(what, text);
        PATIENCE
    }

    pub fn clear(&mut self) {
        if self.since.take().is_some() {
            self.node.reports.alert_failures.lock().remove(self.receiver.what);
        }
    }
}
