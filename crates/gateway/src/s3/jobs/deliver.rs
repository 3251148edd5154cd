//! The delivery of a bucket's events: in their order, and each at least once. An event that its
//! webhook does not take is repeated, and the later ones wait.

use crate::{
    objects::gateway::Gateway,
    s3::jobs::{
        lease::{Interrupted, Lease},
        webhook::Sender,
    },
};
use client::Event;
use s3::notification::Rule;
use std::time::Duration;

const EVENTS_PER_TURN: u32 = 1000;

/// The pause after a failure is a quarter of the event's age, within these bounds.
const SHORTEST_PAUSE: Duration = Duration::from_millis(500);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// Delivers the oldest events, until one fails or the turn is over.
pub async fn turn(gateway: &Gateway, mut lease: Lease) -> Result<(), Interrupted> {
    let jobs = lease.client.jobs();
    let events = jobs.events(&lease.job.account, &lease.job.container, EVENTS_PER_TURN).await?;
    // Read after the events, so that rules from before an event never discard it.
    let bucket = lease.bucket(gateway).await?;
    let rules = bucket.settings.notifications.as_ref().ok_or(Interrupted::Lost)?;
    let mut sender = Sender::new(gateway, &bucket.container);
    let (mut through, mut pause) = (None, Duration::ZERO);
    for event in &events {
        lease.counts.seen += 1;
        if let Some(rule) = rules.rule_for(event) {
            if !deliver(&mut sender, rule, event).await {
                lease.counts.failed += 1;
                let age = Duration::from_micros(lease.passed().saturating_sub(event.time));
                pause = (age / 4).clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
                break;
            }
            lease.counts.done += 1;
        }
        through = Some(event.id);
        if lease.turn_is_over() {
            break;
        }
    }
    if let Some(through) = through {
        jobs.events_done(bucket.account(), bucket.name(), through).await?;
    }
    lease.end(pause).await
}

/// Whether the webhook took the event.
async fn deliver(sender: &mut Sender<'_>, rule: &Rule, event: &Event) -> bool {
    let sent = sender.send(rule, event).await;
    let outcome = if sent.is_ok() { "done" } else { "failed" };
    let labels = [("webhook", rule.webhook.clone()), ("outcome", outcome.to_owned())];
    metrics::counter!("cairn_gateway_notifications_total", &labels).increment(1);
    if let Err(why) = &sent {
        let error: &dyn std::error::Error = why;
        tracing::warn!(
            webhook = rule.webhook,
            error,
            "an event was not delivered and stays queued"
        );
    }
    sent.is_ok()
}
