//! `cairn worker`.

use super::{session, waiting};
use crate::{
    arguments::{WorkerAction, WorkerCommand, WorkerSettings},
    config::Span,
    failure::{Exit, usage},
    output::{Output, Table, printable, time},
};
use client::{Cluster, Survey, Worker, WorkerChange, WorkerHealth};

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
            .then(|| format!("{worker} is {} {}", health.state(survey.time), progress(&health)))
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
        let period = it.period_seconds.map(time::span).unwrap_or_default().replace(" 0h", "");
        let (name, last) = (it.worker.to_string(), it.last_pass(now).unwrap_or_default());
        table.row([
            name,
            it.state(now),
            progress(it),
            it.speed(it.per_second),
            it.speed(it.rate),
            period,
            last,
        ]);
    }
    let trouble =
        |it: &WorkerHealth| Some(format!("\n{}: {}", it.worker, printable(it.trouble.as_ref()?)));
    table.render() + &workers.iter().filter_map(trouble).collect::<String>()
}

fn progress(worker: &WorkerHealth) -> String {
    worker.permille.map(|done| format!("{} %", done / 10)).unwrap_or_default()
}
