//! Delivers the events of one webhook in order, at least once. A failed event is retried, and that webhook's later events
//! wait. Each webhook of a bucket has its own *lane* through the bucket's queue, so none waits for another.

use crate::{
    circuit_breaker::WebhookBreaker,
    lease::{JobLease, TurnError},
};
use client::{Container, Event, admin::JobCounts};
use gateway::{
    Gateway,
    webhook::{DeliveryError, WebhookSender},
};
use model::{EventId, EventPage};
use s3::notification::{NotificationConfig, NotificationRule};
use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    time::Duration,
};

/// How often a lane without events looks for new ones while another lane keeps the turn going.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The rules of a queue's events.
pub struct QueueRules {
    /// The bucket's present rules.
    pub current: NotificationConfig,
    /// The earlier ones, the oldest first. Each has the last event that was queued under it.
    pub former: Vec<(EventId, NotificationConfig)>,
}

impl QueueRules {
    /// The present rule for an event, or else the one under which it was queued.
    pub fn rule_for(&self, event: &Event) -> Option<&NotificationRule> {
        self.current.rule_for(event).or_else(|| {
            let (_, rules) = self.former.iter().find(|(last, _)| event.id <= *last)?;
            rules.rule_for(event)
        })
    }

    /// The names of the webhooks in all rules.
    pub fn webhooks(&self) -> BTreeSet<&str> {
        let all = self.former.iter().map(|(_, rules)| rules).chain([&self.current]);
        all.flat_map(NotificationConfig::rules).map(|rule| rule.webhook.as_str()).collect()
    }
}

/// The progress of one webhook in a turn.
#[derive(Default)]
pub struct Lane {
    /// `None` if this is the only lane, which takes all events.
    pub webhook: Option<String>,
    /// No event of this lane is queued up to this one.
    pub position: Option<EventId>,
    /// What the lane has done.
    pub counts: JobCounts,
    /// The event that has failed, and so has ended the lane's turn.
    pub failed: Option<Event>,
}

impl Lane {
    /// Whether the lane has a webhook's events.
    pub fn serves(&self, webhook: &str) -> bool {
        self.webhook.as_deref().is_none_or(|own| own == webhook)
    }
}

/// What the lanes of a turn share.
pub struct DeliveryTurn<'a> {
    pub gateway: &'a Gateway,
    pub breaker: &'a WebhookBreaker,
    pub lease: &'a JobLease,
    pub bucket: &'a Container,
    pub rules: &'a QueueRules,
    /// The number of events that a lane reads at once.
    pub page_size: u32,
    /// The number of lanes that are reading or sending events.
    pub busy_lanes: AtomicUsize,
    /// Whether that number has dropped to zero, which ends the turn.
    pub was_idle: AtomicBool,
}

impl DeliveryTurn<'_> {
    /// Delivers a lane's events until one fails, the turn is over, or no lane has any.
    pub async fn run(&self, lane: &mut Lane) -> Result<(), TurnError> {
        let mut sender = WebhookSender::new(self.gateway, self.bucket);
        loop {
            self.busy_lanes.fetch_add(1, Ordering::Relaxed);
            let outcome = self.drain(lane, &mut sender).await;
            if self.busy_lanes.fetch_sub(1, Ordering::Relaxed) == 1 {
                self.was_idle.store(true, Ordering::Relaxed);
            }
            if self.was_idle.load(Ordering::Relaxed) || outcome.is_err() || self.must_stop(lane) {
                return outcome;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Reads events, and checks that the rules are still those of the turn: older rules must not discard an event.
    pub async fn read(&self, after: Option<EventId>, limit: u32) -> Result<EventPage, TurnError> {
        let jobs = self.lease.client.jobs();
        let job = &self.lease.job;
        let page = jobs.event_page(&job.account, &job.container, after, limit).await?;
        if page.events.is_empty() {
            return Ok(page);
        }
        let stored = jobs.of(&job.account, &job.container).await?;
        let is_unchanged =
            stored.iter().any(|it| it.kind == job.kind && it.document == job.document);
        if is_unchanged { Ok(page) } else { Err(TurnError::LeaseLost) }
    }

    /// Sends a message, and returns whether the webhook accepted it.
    pub async fn deliver(
        &self,
        webhook: &str,
        send: impl Future<Output = Result<(), DeliveryError>>,
    ) -> bool {
        let Some(sent) = self.breaker.attempt(webhook, send).await else { return false };
        let outcome = if sent.is_ok() { "done" } else { "failed" };
        let labels = [("webhook", webhook.to_owned()), ("outcome", outcome.to_owned())];
        metrics::counter!("cairn_gateway_notifications_total", &labels).increment(1);
        if let Err(cause) = &sent {
            let error: &dyn std::error::Error = cause;
            tracing::warn!(webhook, error, "cannot deliver an event; it stays queued");
        }
        sent.is_ok()
    }

    fn must_stop(&self, lane: &Lane) -> bool {
        lane.failed.is_some()
            || self.lease.turn_is_over()
            || self.gateway.workers.notifications.is_paused()
    }

    /// Handles pages up to the end of the queue.
    async fn drain(
        &self,
        lane: &mut Lane,
        sender: &mut WebhookSender<'_>,
    ) -> Result<(), TurnError> {
        let jobs = self.lease.client.jobs();
        let Container { account, name, .. } = self.bucket;
        // A failing webhook needs only one event, and the tombstones of all other lanes may follow that.
        let mut limit = if self.lease.job.is_failing() { 1 } else { self.page_size };
        loop {
            let page = self.read(lane.position, limit).await?;
            let handled = self.send_page(lane, sender, &page).await;
            if let Some(last) = handled.last().copied() {
                match lane.webhook {
                    Some(_) => jobs.remove_events(account, name, handled).await?,
                    None => jobs.events_done(account, name, last).await?,
                }
            }
            if page.events.len() < limit as usize || self.must_stop(lane) {
                return Ok(());
            }
            limit = self.page_size;
        }
    }

    /// Returns the events that may leave the queue: the lane's delivered ones, and those that no rule asks for.
    async fn send_page(
        &self,
        lane: &mut Lane,
        sender: &mut WebhookSender<'_>,
        page: &EventPage,
    ) -> Vec<EventId> {
        let mut handled = Vec::new();
        for (event, alias) in &page.events {
            let rule = self.rules.rule_for(event);
            if rule.is_some_and(|rule| !lane.serves(&rule.webhook)) {
                lane.position = Some(event.id);
                continue;
            }
            let worker = &self.gateway.workers.notifications;
            worker.take(rule.is_some().into()).await;
            if worker.is_paused() {
                break;
            }
            lane.counts.seen += 1;
            if let Some(rule) = rule {
                if !self.deliver(&rule.webhook, sender.send(rule, event, alias.as_deref())).await {
                    lane.counts.failed += 1;
                    lane.failed = Some(event.clone());
                    break;
                }
                lane.counts.done += 1;
            }
            handled.push(event.id);
            lane.position = Some(event.id);
            if self.lease.turn_is_over() {
                break;
            }
        }
        handled
    }
}
