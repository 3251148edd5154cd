//! The background workers, and garbage that waits for an operator.

use crate::console::{
    call::Call,
    failure::{Failure, Result},
    names::{Markup, prose},
    reply::{self, Outcome, Section},
    words::{sentence, span},
};
use askama::Template;
use client::{Topic, VolumeId, Worker, WorkerChange, WorkerHealth, advice};
use model::Unit;

/// The unit of the field for a rate in bytes.
const MIB: u64 = 1 << 20;

#[derive(Template)]
#[template(path = "work.html")]
struct Work {
    garbage: Vec<(VolumeId, Markup)>,
    rows: Vec<Row>,
}

struct Row {
    worker: Worker,
    state: String,
    is_paused: bool,
    has_passes: bool,
    permille: Option<u32>,
    detail: String,
    trouble: Option<Markup>,
    unit: Option<&'static str>,
}

/// The page.
pub async fn show(call: &Call) -> Outcome {
    let look = call.look().await?;
    let notes = advice(Topic::Health(&look.health)).notes.into_iter();
    let held = notes.filter(|note| ["garbage", "trash"].contains(&note.label));
    let garbage = held.filter_map(|note| Some((note.volume?, prose(&sentence(&note.text)))));
    let rows = look.health.workers.iter().map(|worker| row(worker, look.survey.time));
    reply::page(Section::Work, "Work", &Work { garbage: garbage.collect(), rows: rows.collect() })
}

fn row(it: &WorkerHealth, now: u64) -> Row {
    let details = [
        (it.per_second > 0).then(|| it.speed(it.per_second)),
        (it.rate > 0).then(|| format!("at most {}", it.speed(it.rate))),
        it.period_seconds.map(|seconds| format!("period {}", span(seconds).replace(" 0h", ""))),
        it.last_pass(now).map(|last| format!("last pass {last}")),
    ];
    Row {
        worker: it.worker,
        state: it.state(now),
        is_paused: it.paused_until.is_some(),
        // A pass of the moves is a rebalance, which has a plan.
        has_passes: it.worker.has_passes() && it.worker != Worker::Moves,
        permille: it.permille,
        detail: details.into_iter().flatten().collect::<Vec<_>>().join("; "),
        trouble: it.trouble.as_deref().map(prose),
        unit: it.unit.map(|unit| if unit == Unit::Bytes { "MiB/s" } else { "chunks/s" }),
    }
}

/// Changes a worker, or lets the comparison collect the garbage of a volume.
pub async fn change(call: &Call) -> Outcome {
    let (cluster, mut change) = (call.cluster(), WorkerChange::default());
    let worker = call.parsed("worker")?;
    match call.text("do") {
        "pause" => change.pause_seconds = Some(call.parsed("seconds")?),
        "resume" => change.pause_seconds = Some(0),
        "rate" => change.rate = Some(rate(call, worker)?),
        "run" => change.run = true,
        "allow" => {
            cluster.allow_garbage(VolumeId(call.parsed("volume")?)).await?;
            change.run = true;
        }
        _ => return Err(Failure::invalid("the form names no change")),
    }
    cluster.set_worker(worker, change).await?;
    call.memory.watch.forget().await;
    reply::see("work")
}

/// None is the default.
fn rate(call: &Call, worker: Worker) -> Result<Option<u64>> {
    let unit = if worker.unit() == Some(Unit::Bytes) { MIB } else { 1 };
    Ok(call.optional::<u32>("rate")?.map(|rate| u64::from(rate) * unit))
}
