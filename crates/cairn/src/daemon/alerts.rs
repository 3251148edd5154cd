//! Sends each change of the store's health to a URL, and heartbeats to another.
//!
//! Every metadata node with the URL follows its own reports (`changes`). The nodes share an outbox, and take turns at
//! sending it (`outbox`). They talk only when one starts or an alert is due.

mod changes;
mod message;
mod outbox;
mod receiver;
#[cfg(test)]
mod tests;

use super::health::Latest;
use crate::{config::AlertSettings, identity::now_micros};
use changes::{HOLD, History};
use client::Client;
use diagnosis::Report;
use disk::OsDisk;
use futures::future::OptionFuture;
use meta::Node;
use operator::ClientExt;
use outbox::{Outbox, Sender};
use parking_lot::Mutex;
use proto::v1::{self, alerts_server, test_alerts_response::Attempt};
use receiver::{Failures, Receiver};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Request, Response, Status};

/// In the node's directory. After a restart, it tells which fault the receiver still believes in.
const FILE: &str = "alerts.json";
const MAX_FILE_BYTES: u64 = 4 << 20;

/// A disk that hangs must not hold up the alert about it.
const SAVE_TIMEOUT: Duration = Duration::from_secs(2);

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
const HEARTBEAT_INTERVAL: Duration = Duration::from_mins(1);

/// A node whose last report is older leaves the alerts to others.
const MAX_REPORT_AGE: Duration = Duration::from_secs(90);

/// The alerts of one metadata node.
pub struct Alerts {
    node: Node,
    client: Client,
    receiver: Option<Receiver>,
    monitor: Option<Receiver>,
    sender: Mutex<Sender>,
}

impl Alerts {
    pub fn new(node: &Node, client: Client, settings: &AlertSettings) -> Arc<Self> {
        let receiver = settings.url.as_ref().map(|url| url.hash()).unwrap_or_default();
        let mut sender = Sender { node: node.id().0, receiver, ..Sender::default() };
        // Without the file, the faults that still hold are sent again.
        let stored = disk::read_file(&OsDisk, &node.config.data_dir.join(FILE), MAX_FILE_BYTES);
        sender.merge(&serde_json::from_slice(&stored.unwrap_or_default()).unwrap_or_default());
        Arc::new(Self {
            node: node.clone(),
            client,
            receiver: settings.url.clone().map(|url| Receiver::new(url, "alerts")),
            monitor: settings.heartbeat_url.clone().map(|url| Receiver::new(url, "heartbeats")),
            sender: Mutex::new(sender),
        })
    }

    pub fn service(self: &Arc<Self>) -> alerts_server::AlertsServer {
        alerts_server::AlertsServer::new(AlertService(self.clone()))
    }

    /// Never returns.
    pub async fn run(&self, latest: Latest) {
        let alerts = self.receiver.as_ref().map(|to| self.send_alerts(to, latest.clone()));
        let heartbeats = self.monitor.as_ref().map(|to| self.send_heartbeats(to, latest));
        tokio::join!(OptionFuture::from(alerts), OptionFuture::from(heartbeats));
        std::future::pending().await
    }

    /// Each heartbeat needs a new report, so a node that no longer checks the store falls silent.
    async fn send_heartbeats(&self, monitor: &Receiver, mut latest: Latest) {
        let mut failures = Failures::new(&self.node, monitor);
        loop {
            next_report(&mut latest).await;
            match monitor.get().await {
                Ok(()) => {
                    failures.clear();
                    sleep(HEARTBEAT_INTERVAL).await;
                }
                Err(cause) => sleep(failures.add(&cause)).await,
            }
        }
    }

    async fn send_alerts(&self, receiver: &Receiver, mut latest: Latest) {
        loop {
            let report = next_report(&mut latest).await;
            self.sender.lock().is_ready = true;
            self.exchange().await;
            self.follow_reports(receiver, report, &mut latest).await;
            self.sender.lock().is_ready = false;
        }
    }

    /// Returns once reports no longer come.
    async fn follow_reports(
        &self,
        receiver: &Receiver,
        mut report: Arc<Report>,
        latest: &mut Latest,
    ) {
        let mut failures = Failures::new(&self.node, receiver);
        let mut history = History::default();
        let mut saved = Outbox::default();
        let mut reported_at = Instant::now();
        let mut observed_at = Instant::now();
        // The node that had the turn until now may be in the middle of a request.
        let mut may_send_at = Instant::now() + HOLD;
        while reported_at.elapsed() < MAX_REPORT_AGE {
            if let Ok(newer) = timeout(CHECK_INTERVAL, next_report(latest)).await {
                (report, reported_at) = (newer, Instant::now());
            }
            let now = message::conditions(&report);
            let reported = || self.sender.lock().outbox.reported();
            // One report proves nothing about a time in which the process was frozen.
            history.observe(&now, &reported(), observed_at.elapsed().min(HOLD / 2));
            observed_at = Instant::now();

            let waiting = || self.sender.lock().outbox.next();
            let is_sendable = waiting().is_some() && observed_at >= may_send_at;
            if is_sendable || history.is_due(&now, &reported()) {
                let peers = self.exchange().await;
                let has_turn = self.sender.lock().has_turn(&peers);
                if has_turn && history.is_due(&now, &reported()) {
                    let time = now_micros(&self.client);
                    let alert = message::change(&report, &self.node.config.host, time);
                    self.sender.lock().outbox.push(time, alert);
                    self.save(&mut saved).await;
                }
                if has_turn && observed_at >= may_send_at {
                    if let Err(cause) = self.deliver(receiver, &mut saved).await {
                        may_send_at = Instant::now() + failures.add(&cause);
                        self.sender.lock().pass_turn(&peers);
                    }
                    self.exchange().await;
                }
            }
            if waiting().is_none() {
                failures.clear();
            }
            self.save(&mut saved).await;
        }
        failures.clear();
    }

    /// Sends the oldest alert that waits.
    async fn deliver(&self, receiver: &Receiver, saved: &mut Outbox) -> Result<(), String> {
        let Some((id, alert)) = self.sender.lock().outbox.next() else { return Ok(()) };
        receiver.post(alert).await?;
        self.sender.lock().outbox.set_delivered(now_micros(&self.client), id);
        tracing::info!(receiver = %receiver.url, "sent an alert");
        self.save(saved).await;
        Ok(())
    }

    /// Merges the outboxes of all nodes that respond, and returns their states.
    async fn exchange(&self) -> Vec<Sender> {
        let mut nodes = self.node.cluster_map().map(|map| map.nodes.clone()).unwrap_or_default();
        nodes.retain(|node| node.id != self.node.id());
        let states = self.client.cluster().exchange_alerts(&nodes, &self.json()).await;
        states.iter().filter_map(|state| self.merge(state).ok()).collect()
    }

    fn merge(&self, state: &v1::AlertState) -> serde_json::Result<Sender> {
        let peer = serde_json::from_slice(&state.json)?;
        self.sender.lock().merge(&peer);
        Ok(peer)
    }

    fn json(&self) -> Vec<u8> {
        serde_json::to_vec(&*self.sender.lock()).unwrap_or_default()
    }

    /// Stores the outbox unless it equals `saved`.
    async fn save(&self, saved: &mut Outbox) {
        if self.sender.lock().outbox == *saved {
            return;
        }
        *saved = self.sender.lock().outbox.clone();
        let (path, json) = (self.node.config.data_dir.join(FILE), self.json());
        let write = disk::offload(&OsDisk, move || disk::replace_file(&OsDisk, &path, &json));
        if let Ok(Err(error)) = timeout(SAVE_TIMEOUT, write).await {
            tracing::warn!(%error, "cannot store the last alert: a restart may repeat or omit one");
        }
    }
}

/// Waits for a report that `latest` has not returned yet.
async fn next_report(latest: &mut Latest) -> Arc<Report> {
    while latest.changed().await.is_ok() {
        if let Some(report) = latest.borrow_and_update().clone() {
            return report;
        }
    }
    std::future::pending().await
}

struct AlertService(Arc<Alerts>);

#[tonic::async_trait]
impl alerts_server::Alerts for AlertService {
    async fn exchange_alerts(
        &self,
        request: Request<v1::AlertState>,
    ) -> tonic::Result<Response<v1::AlertState>> {
        self.0.merge(request.get_ref()).map_err(|it| Status::invalid_argument(it.to_string()))?;
        Ok(Response::new(v1::AlertState { json: self.0.json() }))
    }

    async fn test_alerts(
        &self,
        _: Request<v1::Empty>,
    ) -> tonic::Result<Response<v1::TestAlertsResponse>> {
        let Alerts { node, client, receiver, monitor, .. } = &*self.0;
        let attempt = |to: &Receiver, result: Result<(), String>| {
            if result.is_ok() {
                node.reports.alert_failures.lock().remove(to.what);
            }
            Attempt { receiver: to.url.to_string(), failure: result.err() }
        };
        let alert = message::test(&node.config.host, now_micros(client));
        let alert = receiver.as_ref().map(|to| async move { attempt(to, to.post(alert).await) });
        let heartbeat = monitor.as_ref().map(|to| async move { attempt(to, to.get().await) });
        let (alert, heartbeat) =
            tokio::join!(OptionFuture::from(alert), OptionFuture::from(heartbeat));
        Ok(Response::new(v1::TestAlertsResponse { alert, heartbeat }))
    }
}
