//! One turn of a bucket's notification job. It runs a lane for each webhook, and then decides when the job goes on.
//!
//! Events are dropped only for a *dead* webhook, which has accepted nothing for an hour: if the queue is full, or if the
//! bucket's rules no longer ask for them.
//!
//! Touching a bucket asks for a message with its current totals. That message is sent after the turn's events.

use crate::{
    circuit_breaker::WebhookBreaker,
    event_lane::{DeliveryTurn, Lane, QueueRules},
    lease::{JobLease, TurnError},
};
use client::{
    Event,
    admin::JobCounts,
    types::{ContainerId, DocumentKind},
};
use futures::future::join_all;
use gateway::{Gateway, objects::bucket_lookup::S3Bucket, webhook::WebhookSender};
use model::{EventId, EventPage};
use parking_lot::Mutex;
use s3::settings::BucketSettings;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::Instant;

/// The number of events that all lanes of a turn read at once.
const PAGE_EVENTS: u32 = 1000;

/// The retry delay is a quarter of the event's age, within these bounds.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(500);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);

/// The longest retry delay while another webhook works. An idle gateway takes as long to find new events.
const MAX_SHARED_DELAY: Duration = Duration::from_secs(5);

/// How long a gateway remembers a job that other gateways have taken over.
const MEMORY_DURATION: Duration = Duration::from_mins(5);

/// What a gateway remembers between turns.
#[derive(Default)]
pub struct DeliveryMemory {
    breaker: WebhookBreaker,
    /// By container and revision of the rules, with the end of the last turn.
    jobs: Mutex<BTreeMap<(ContainerId, u64), (Instant, Progress)>>,
}

/// What spares a turn work that an earlier one has done. The turns of other gateways cannot make it wrong.
#[derive(Default)]
struct Progress {
    /// The position of each webhook's lane. Without it, a lane first passes over the backlog of the others.
    positions: BTreeMap<String, EventId>,
    /// For each webhook that has got the bucket's totals, the bucket's time of modification then.
    sent_totals: BTreeMap<String, u64>,
}

/// Delivers events until every webhook has failed or has them all, the time slice is over, or the worker is paused.
pub async fn run_turn(
    gateway: &Gateway,
    memory: &DeliveryMemory,
    mut lease: JobLease,
) -> Result<(), TurnError> {
    let jobs = lease.client.jobs();
    let head = jobs.event_page(&lease.job.account, &lease.job.container, None, 1).await?;
    let bucket = lease.bucket(gateway).await?;
    let rules = load_rules(&bucket, &head).ok_or(TurnError::LeaseLost)?;
    let key = (bucket.container.id, lease.job.document);
    let mut progress = memory.jobs.lock().remove(&key).map(|(_, it)| it).unwrap_or_default();
    let mut lanes = new_lanes(&rules, &head, &progress);
    let turn = DeliveryTurn {
        gateway,
        breaker: &memory.breaker,
        lease: &lease,
        bucket: &bucket.container,
        rules: &rules,
        page_size: PAGE_EVENTS.div_ceil(lanes.len() as u32),
        busy_lanes: 0.into(),
        was_idle: false.into(),
    };
    let runs: Vec<_> = lanes.iter_mut().map(|lane| turn.run(lane)).collect();
    for outcome in join_all(runs).await {
        outcome?;
    }
    let (counts, pause) = finish(&turn, &head, &lanes, &mut progress).await?;
    if lanes.len() > 1 {
        progress.positions.extend(lanes.into_iter().filter_map(|it| it.webhook.zip(it.position)));
        let mut remembered = memory.jobs.lock();
        remembered.retain(|_, (ended, _)| ended.elapsed() < MEMORY_DURATION);
        remembered.insert(key, (Instant::now(), progress));
    }
    lease.counts = counts;
    lease.end_pass(pause).await
}

/// `None` if the bucket's configuration cannot be decoded.
fn load_rules(bucket: &S3Bucket, head: &EventPage) -> Option<QueueRules> {
    let current = bucket.settings.notifications.clone();
    if current.is_none() && bucket.container.documents.contains_key(&DocumentKind::Notifications) {
        return None;
    }
    let mut former = Vec::new();
    for (last, document) in &head.former_rules {
        let mut settings = BucketSettings::default();
        settings.load(DocumentKind::Notifications, Some(document.as_slice()));
        former.push((*last, settings.notifications.unwrap_or_default()));
    }
    Some(QueueRules { current: current.unwrap_or_default(), former })
}

fn new_lanes(rules: &QueueRules, head: &EventPage, progress: &Progress) -> Vec<Lane> {
    let webhooks = rules.webhooks();
    if webhooks.len() < 2 || !head.is_selective {
        return vec![Lane::default()];
    }
    let lane = |webhook: &str| Lane {
        webhook: Some(webhook.to_owned()),
        position: progress.positions.get(webhook).copied(),
        ..Lane::default()
    };
    webhooks.into_iter().map(lane).collect()
}

/// Does what follows the lanes. Returns the counts of the pass, and the pause after it.
async fn finish(
    turn: &DeliveryTurn<'_>,
    head: &EventPage,
    lanes: &[Lane],
    progress: &mut Progress,
) -> Result<(JobCounts, Duration), TurnError> {
    let mut counts = JobCounts::default();
    for lane in lanes {
        counts.seen += lane.counts.seen;
        counts.done += lane.counts.done;
        counts.failed += lane.counts.failed;
    }
    let are_totals_sent = send_totals(turn, lanes, progress).await;
    counts.failed += u64::from(!are_totals_sent);
    let failed = Vec::from_iter(lanes.iter().filter_map(|lane| lane.failed.as_ref()));
    let mut times = Vec::from_iter(failed.iter().map(|event| event.time));
    times.extend((!are_totals_sent).then_some(turn.bucket.modified));
    let Some(latest) = times.into_iter().max() else { return Ok((counts, Duration::ZERO)) };

    let longest_pause = if failed.len() == lanes.len() || lanes.len() == 1 {
        MAX_RETRY_DELAY
    } else if counts.done > 0 {
        MIN_RETRY_DELAY
    } else {
        MAX_SHARED_DELAY
    };
    let first_id = head.events.first().map(|(event, _)| event.id);
    // A single lane may have begun with events that no rule asks for.
    let has_failed_at_once = lanes.len() == 1 && counts.done == 0;
    if let Some(first) = failed.iter().find(|it| has_failed_at_once || Some(it.id) == first_id) {
        // A job is failing if its pass has delivered nothing. Only the webhook of the first event counts for that.
        counts.done = 0;
        let dropped = drop_dead_events(turn, head, first).await?;
        if dropped > 0 {
            // The failures of a pass without a pause count as dropped.
            return Ok((JobCounts { failed: dropped, ..counts }, Duration::ZERO));
        }
    }
    let age = Duration::from_micros(turn.lease.safe_now().saturating_sub(latest));
    Ok((counts, (age / 4).clamp(MIN_RETRY_DELAY, longest_pause)))
}

/// Sends a touched bucket's totals to the webhooks whose lanes have not failed. Returns whether all of those have them.
async fn send_totals(turn: &DeliveryTurn<'_>, lanes: &[Lane], progress: &mut Progress) -> bool {
    // The metadata nodes set the job's cursor when the bucket is touched.
    if turn.lease.job.cursor.is_empty() {
        return true;
    }
    let mut sender = WebhookSender::new(turn.gateway, turn.bucket);
    let rules = turn.rules.current.rules();
    let names: BTreeSet<_> = rules.iter().map(|rule| rule.webhook.as_str()).collect();
    let mut are_sent = true;
    for name in names {
        let has_failed = lanes.iter().any(|lane| lane.failed.is_some() && lane.serves(name));
        if has_failed || progress.sent_totals.get(name) == Some(&turn.bucket.modified) {
            continue;
        }
        let send = sender.send_state(name, turn.bucket, turn.gateway.env.now_seconds());
        if turn.deliver(name, send).await {
            progress.sent_totals.insert(name.to_owned(), turn.bucket.modified);
        } else {
            are_sent = false;
            if turn.lease.turn_is_over() {
                break;
            }
        }
    }
    are_sent
}

/// Drops a dead webhook's events from the first page of the queue, whose `first` event has just failed. Returns their number.
async fn drop_dead_events(
    turn: &DeliveryTurn<'_>,
    head: &EventPage,
    first: &Event,
) -> Result<u64, TurnError> {
    let rules = turn.rules;
    let Some(dead) = rules.rule_for(first).map(|rule| rule.webhook.as_str()) else { return Ok(0) };
    let may_drop = |event: &Event| {
        let is_for_dead = rules.rule_for(event).is_some_and(|rule| rule.webhook == dead);
        is_for_dead && (head.must_cut || rules.current.rule_for(event).is_none())
    };
    if !head.is_dead || !may_drop(first) {
        return Ok(0);
    }
    let page = turn.read(None, PAGE_EVENTS).await?;
    let events = page.events.iter().map(|(event, _)| event);
    let mut dropped = Vec::from_iter(events.filter(|event| may_drop(event)).map(|event| event.id));
    // The queue should go on with an event of this webhook. After a success, the webhook would no longer count as dead.
    if dropped.len() > 1 {
        dropped.pop();
    }
    let jobs = turn.lease.client.jobs();
    jobs.remove_events(&turn.bucket.account, &turn.bucket.name, dropped.clone()).await?;
    tracing::warn!(webhook = dead, count = dropped.len(), "dropped the events of a dead webhook");
    Ok(dropped.len() as u64)
}
