//! The background workers, and garbage that waits for an operator.

use crate::{
    failure::{ConsoleError, Result},
    format::{format_duration, sentence},
    markup::{Markup, prose},
    navigation::Section,
    pages::components::show_change,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use client::admin::{VolumeId, Worker, WorkerChange};
use model::Unit;
use operate::tasks::workers;
use operator::WorkerHealth;

/// The unit of the field for a rate in bytes.
const MIB: u64 = 1 << 20;

#[derive(Template)]
#[template(path = "work.html")]
struct WorkPage {
    garbage: Vec<(VolumeId, Markup)>,
    rows: Vec<WorkerRow>,
}

struct WorkerRow {
    worker: Worker,
    purpose: &'static str,
    state: String,
    is_paused: bool,
    has_passes: bool,
    permille: Option<u32>,
    detail: String,
    error: Option<Markup>,
    unit: Option<String>,
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let snapshot = request.cluster_snapshot().await?;
    let notes = snapshot.safety.advice.notes.iter();
    let garbage_notes = notes.filter(|note| ["garbage", "trash"].contains(&note.label));
    let garbage =
        garbage_notes.filter_map(|note| Some((note.volume?, prose(&sentence(&note.text)))));
    let workers = operator::Cluster::all_workers(&snapshot.survey);
    let rows = workers.iter().map(|health| row(health, snapshot.survey.time));
    reply::page(
        Section::Work,
        "Work",
        &WorkPage { garbage: garbage.collect(), rows: rows.collect() },
    )
}

fn row(health: &WorkerHealth, now: u64) -> WorkerRow {
    let worker = health.worker;
    let details = [
        (health.per_second > 0).then(|| health.speed(health.per_second)),
        (health.rate > 0).then(|| format!("at most {}", health.speed(health.rate))),
        health
            .period_seconds
            .map(|seconds| format!("period {}", format_duration(seconds).replace(" 0h", ""))),
        health.last_pass(now).map(|last| format!("last pass {last}")),
    ];
    WorkerRow {
        worker,
        purpose: purpose(worker),
        state: health.state(now),
        is_paused: health.paused_until.is_some(),
        has_passes: worker.can_run() && workers::check_can_run(worker).is_ok(),
        permille: health.permille,
        detail: details.into_iter().flatten().collect::<Vec<_>>().join("; "),
        error: health.trouble.as_deref().map(prose),
        unit: worker.unit().map(|unit| format!("{}/s", unit.name().replace("bytes", "MiB"))),
    }
}

fn purpose(worker: Worker) -> &'static str {
    match worker {
        Worker::Repair => "Rebuilds lost chunks.",
        Worker::Moves => "Moves chunks to drain or rebalance volumes.",
        Worker::Census => "Counts how many failures the objects survive.",
        Worker::Comparison => "Compares disks and metadata, to find missing chunks and garbage.",
        Worker::Scrub => "Reads every chunk and verifies its checksums.",
        Worker::Removal => "Removes volumes that are empty and have long been down.",
        Worker::Deletions => "Deletes the chunks of deleted objects.",
        Worker::Expiry => "Deletes versions whose expiry time has passed.",
        Worker::Parts => "Removes the parts of uploads that no object uses.",
        Worker::Packs => "Moves small objects from the metadata into packs on the volumes.",
        Worker::Outbox => "Sends the buckets' usage counters to their accounts.",
        Worker::Liveness => "Records which volumes respond.",
        Worker::Keeper => "Takes snapshots of the metadata and truncates its log.",
        Worker::Members => "Adds and removes metadata nodes, and balances their leadership.",
        Worker::Backup => "Stores a backup of the metadata in the cluster.",
        Worker::Recovery => "After a restore, finds the chunks that have moved.",
        Worker::Reencode => "Rewrites objects for a redundancy goal or another storage policy.",
        Worker::Lifecycle => "Applies the lifecycle rules of buckets.",
        Worker::Notifications => "Delivers the events of buckets to webhooks.",
        Worker::Replication => "Sends the changes of buckets to other sites.",
    }
}

/// Changes a worker's settings, or allows reconciliation to collect a volume's garbage.
pub async fn change(request: &UserRequest) -> HandlerResult {
    let (cluster, mut change) = (request.cluster(), WorkerChange::default());
    let worker = request.required("worker")?;
    match request.text("do") {
        "pause" => change.pause_seconds = Some(request.required("seconds")?),
        "resume" => change.pause_seconds = Some(0),
        "rate" => change.rate = Some(rate(request, worker)?),
        "run" => {
            workers::check_can_run(worker)?;
            change.run = true;
        }
        "allow" => {
            workers::allow_garbage(&cluster, &[VolumeId(request.required("volume")?)]).await?;
            return show_change(request, "work").await;
        }
        _ => return Err(ConsoleError::invalid("the form has no valid action")),
    }
    cluster.set_worker(worker, change).await?;
    show_change(request, "work").await
}

/// The form's rate; `None` selects the default.
fn rate(request: &UserRequest, worker: Worker) -> Result<Option<u64>> {
    let unit = if worker.unit() == Some(Unit::Bytes) { MIB } else { 1 };
    Ok(request.query.non_empty("rate").map(|text| model::units::rate(text, unit)).transpose()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_worker_is_explained() {
        for worker in Worker::ALL {
            assert!(!purpose(worker).is_empty(), "{worker}");
        }
    }
}
