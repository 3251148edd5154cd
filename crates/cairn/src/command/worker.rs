//! `cairn worker`.

use super::{session, waiting};
use crate::{
    arguments::{WorkerAction, WorkerCommand, WorkerSettings},
    config::Span,
    failure::{Exit, usage},
    output::{Output, Table, printable, size, time},
};
use client::{Cluster, Survey, Worker, WorkerChange, WorkerHealth};
use model::{PassCounts, Unit};

pub async fn run(command: WorkerCommand, output: Output) -> anyhow::Result<Exit> {
    let cluster = session::open(&command.access, output).await?.cluster();
    let (survey, only) = match command.action {
        WorkerAction::List => (cluster.survey().await?, None),
        WorkerAction::Set(settings) => (set(&cluster, &settings).await?, Some(settings.worker)),
        WorkerAction::Run { worker: Worker::Moves, .. } => {
            return Err(usage!("a pass of the moves is a rebalance: run `cairn rebalance`"));
        }
        WorkerAction::Run { worker, wait } => {
            let survey = pass(&cluster, worker, wait, output).await?;
            if wait.is_some() && worker == Worker::Comparison {
                check_complete(&survey)?;
            }
            (survey, Some(worker))
        }
    };
    let mut workers = survey.worker_health();
    workers.retain(|it| only.is_none_or(|only| it.worker == only));
    output.list(&workers, |workers| table(workers, survey.time))?;
    Ok(Exit::Ok)
}

fn check_complete(survey: &Survey) -> anyhow::Result<()> {
    let skipped = survey.worker(Worker::Comparison).volumes;
    let numbers: Vec<_> = skipped.iter().map(ToString::to_string).collect();
    anyhow::ensure!(
        skipped.is_empty(),
        "the comparison left out volume {}: run it again when all are up and have built their indexes",
        numbers.join(", ")
    );
    Ok(())
}

async fn set(cluster: &Cluster, settings: &WorkerSettings) -> anyhow::Result<Survey> {
    let pause = settings.pause.map(|time| time.0.as_secs().max(1));
    let change = WorkerChange {
        pause_seconds: pause.or(settings.resume.then_some(0)),
        rate: settings.rate.map(|rate| rate.0.map(|it| it.0)),
        period_seconds: settings.period.map(|period| period.0.map(|it| it.0.as_secs())),
        run: false,
    };
    let setting = cluster.set_worker(settings.worker, change).await?;
    // The node that answers may not have applied it yet.
    let mut survey = cluster.survey().await?;
    survey.settings.0.insert(settings.worker, setting);
    Ok(survey)
}

/// Asks a worker for a pass, and waits for its end if so told.
pub async fn pass(
    cluster: &Cluster,
    worker: Worker,
    wait: Option<Span>,
    output: Output,
) -> anyhow::Result<Survey> {
    let setting =
        cluster.set_worker(worker, WorkerChange { run: true, ..Default::default() }).await?;
    let with_request = |mut survey: Survey| {
        survey.settings.0.entry(worker).or_default().requested = setting.requested;
        survey
    };
    let missing = |survey: &Survey| {
        let health = with_request(survey.clone()).worker(worker);
        let is_done = !health.requested;
        (!is_done)
            .then(|| format!("{worker} is {} {}", state(&health, survey.time), progress(&health)))
    };
    Ok(with_request(match wait {
        Some(wait) => waiting::until_done(cluster, wait, output, missing).await?,
        None => cluster.survey().await?,
    }))
}

fn table(workers: &[WorkerHealth], now: u64) -> String {
    let mut table =
        Table::new(&["WORKER", "STATE", ">PASS", ">RATE", ">LIMIT", ">PERIOD", "LAST PASS"]);
    for it in workers {
        let rate = |rate| match (it.unit, rate) {
            (None, _) | (_, 0) => String::new(),
            (Some(Unit::Bytes), _) => format!("{}/s", size::human(rate)),
            (Some(Unit::Chunks), _) => format!("{rate}/s"),
        };
        let last = it.proof.map(|since| {
            let counts = it.last.map(|counts| found(it.worker, counts)).unwrap_or_default();
            format!("began {} ago{counts}", time::span(now.saturating_sub(since) / 1_000_000))
        });
        let period = it.period_seconds.map(time::span).unwrap_or_default().replace(" 0h", "");
        let (name, last) = (it.worker.to_string(), last.unwrap_or_default());
        table.row([
            name,
            state(it, now),
            progress(it),
            rate(it.per_second),
            rate(it.rate),
            period,
            last,
        ]);
    }
    let trouble =
        |it: &WorkerHealth| Some(format!("\n{}: {}", it.worker, printable(it.trouble.as_ref()?)));
    table.render() + &workers.iter().filter_map(trouble).collect::<String>()
}

fn state(worker: &WorkerHealth, now: u64) -> String {
    match worker.paused_until {
        Some(until) => format!("paused for {}", time::span(until.saturating_sub(now) / 1_000_000)),
        None if worker.trouble.is_some() => "failing".to_owned(),
        None if worker.late => "late".to_owned(),
        None if worker.busy || worker.requested => "running".to_owned(),
        None => "idle".to_owned(),
    }
}

fn progress(worker: &WorkerHealth) -> String {
    worker.permille.map(|done| format!("{} %", done / 10)).unwrap_or_default()
}

/// The counts of a pass that are not zero, after a colon.
pub fn found(worker: Worker, counts: PassCounts) -> String {
    let PassCounts { missing, trashed, purged, kept, moved, stuck, .. } = counts;
    let counts = [
        (missing, if worker == Worker::Scrub { "damaged" } else { "missing" }),
        (trashed, "to the trash"),
        (purged, "purged"),
        (kept, "kept as last copies"),
        (moved, "moved"),
        (stuck, "could not move"),
    ];
    let told: Vec<_> =
        counts.iter().filter(|it| it.0 > 0).map(|(n, words)| format!("{n} {words}")).collect();
    if told.is_empty() { String::new() } else { format!(": {}", told.join(", ")) }
}
