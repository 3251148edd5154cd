//! Delivers a bucket's events in order, at least once. A failed event is retried, and later events wait. Only if
//! the metadata nodes find the queue full and a webhook dead are the events of that webhook dropped.
//!
//! Touching a bucket asks for a message with its current totals. That message is sent after the current batch of events.

use crate::{
    jobs::{
        circuit_breaker::WebhookBreaker,
        lease::{JobLease, TurnError},
        webhook::{DeliveryError, WebhookSender},
    },
    objects::gateway::Gateway,
};
use client::Event;
use s3::notification::NotificationConfig;
use std::{collections::BTreeSet, time::Duration};

const EVENTS_PER_TURN: u32 = 1000;

/// The time for the other webhooks while a queue is cut. The attempt on the dead one may have used up the turn.
const CUT_DURATION: Duration = Duration::from_secs(10);

/// The retry delay is a quarter of the event's age, within these bounds.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(500);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);

/// Delivers the oldest events, until one fails, the time slice is over, or the worker is paused.
pub async fn run_turn(
    gateway: &Gateway,
    breaker: &WebhookBreaker,
    mut lease: JobLease,
) -> Result<(), TurnError> {
    let jobs = lease.client.jobs();
    let worker = &gateway.workers.notifications;
    let (events, must_cut) =
        jobs.events_with_aliases(&lease.job.account, &lease.job.container, EVENTS_PER_TURN).await?;
    // The rules are read after the events, so that an event is never discarded by rules that are older than it.
    let bucket = lease.bucket(gateway).await?;
    let rules = bucket.settings.notifications.as_ref().ok_or(TurnError::LeaseLost)?;
    let mut sender = WebhookSender::new(gateway, &bucket.container);
    let (mut last_handled, mut retry_delay) = (None, Duration::ZERO);
    for (index, (event, alias)) in events.iter().enumerate() {
        let rule = rules.rule_for(event);
        worker.take(rule.is_some().into()).await;
        if worker.is_paused() {
            break;
        }
        lease.counts.seen += 1;
        if let Some(rule) = rule {
            if !deliver(breaker, &rule.webhook, sender.send(rule, event, alias.as_deref())).await {
                if must_cut && index == 0 {
                    let queue = FullQueue { rules, events: &events, dead: &rule.webhook };
                    if let Some(last) = queue.cut(breaker, &mut sender, &mut lease).await {
                        jobs.events_done(bucket.account(), bucket.name(), last.id).await?;
                        return lease.end_pass(Duration::ZERO).await;
                    }
                }
                retry_delay = record_failure(&mut lease, event.time);
                break;
            }
            lease.counts.done += 1;
        }
        last_handled = Some(event.id);
        if lease.turn_is_over() {
            break;
        }
    }
    if let Some(last_handled) = last_handled {
        jobs.events_done(bucket.account(), bucket.name(), last_handled).await?;
    }
    // The metadata nodes set the job's cursor when the bucket is touched.
    if retry_delay.is_zero() && !lease.job.cursor.is_empty() {
        let names: BTreeSet<_> = rules.rules().iter().map(|rule| rule.webhook.as_str()).collect();
        for name in names {
            let send = sender.send_state(name, &bucket.container, gateway.env.now_seconds());
            if !deliver(breaker, name, send).await {
                retry_delay = record_failure(&mut lease, bucket.container.modified);
                break;
            }
        }
    }
    lease.end_pass(retry_delay).await
}

/// The oldest events of a full queue, whose first event is for a dead webhook.
struct FullQueue<'a> {
    rules: &'a NotificationConfig,
    events: &'a [(Event, Option<String>)],
    dead: &'a str,
}

impl<'a> FullQueue<'a> {
    /// Drops the events of the dead webhook, and delivers those of the bucket's other webhooks. Returns the last event that
    /// may leave the queue.
    ///
    /// The queue goes on with an event of the dead webhook. Otherwise the next turn would begin with a success, and the
    /// webhook would no longer count as dead.
    async fn cut(
        self,
        breaker: &WebhookBreaker,
        sender: &mut WebhookSender<'_>,
        lease: &mut JobLease,
    ) -> Option<&'a Event> {
        let is_for_dead = |event: &Event| {
            self.rules.rule_for(event).is_some_and(|rule| rule.webhook == self.dead)
        };
        let last_dead = self.events.iter().rposition(|(event, _)| is_for_dead(event))?;
        // If the page has only one such event, that one must go.
        let end = if last_dead == 0 { 1 } else { last_dead };
        let started = tokio::time::Instant::now();
        let mut handled = None;
        for (event, alias) in &self.events[..end] {
            if is_for_dead(event) {
                if started.elapsed() >= CUT_DURATION {
                    break;
                }
                lease.counts.failed += 1;
            } else if let Some(rule) = self.rules.rule_for(event) {
                let send = sender.send(rule, event, alias.as_deref());
                if !deliver(breaker, &rule.webhook, send).await {
                    break;
                }
                lease.counts.done += 1;
            }
            handled = Some(event);
        }
        tracing::warn!(webhook = self.dead, count = lease.counts.failed, "dropping events");
        handled
    }
}

/// Counts a failed delivery of an event that occurred at `time`, and returns the retry delay.
fn record_failure(lease: &mut JobLease, time: u64) -> Duration {
    lease.counts.failed += 1;
    let age = Duration::from_micros(lease.safe_now().saturating_sub(time));
    (age / 4).clamp(MIN_RETRY_DELAY, MAX_RETRY_DELAY)
}

/// Sends a message, and returns whether the webhook accepted it.
async fn deliver(
    breaker: &WebhookBreaker,
    webhook: &str,
    send: impl Future<Output = Result<(), DeliveryError>>,
) -> bool {
    let Some(sent) = breaker.attempt(webhook, send).await else { return false };
    let outcome = if sent.is_ok() { "done" } else { "failed" };
    let labels = [("webhook", webhook.to_owned()), ("outcome", outcome.to_owned())];
    metrics::counter!("cairn_gateway_notifications_total", &labels).increment(1);
    if let Err(cause) = &sent {
        let error: &dyn std::error::Error = cause;
        tracing::warn!(webhook, error, "cannot deliver an event; it stays queued");
    }
    sent.is_ok()
}
