//! `cairn worker`.

use crate::{
    arguments::{WorkerAction, WorkerCommand, WorkerSettings},
    command::common::{session, waiting},
    config::TimeSpan,
    failure::Exit,
    output::{Output, Render, Table, printable, time},
};
use client::admin::{Worker, WorkerChange};
use model::{Administrative, Liveness, Volume};
use operate::tasks::workers;
use operator::{ClientExt, Cluster, Survey, WorkerHealth};

pub async fn run(command: WorkerCommand, output: Output) -> anyhow::Result<Exit> {
    let cluster = session::open(&command.access, output).await?.cluster();
    let (survey, selected_worker) = match command.action {
        WorkerAction::List => (cluster.survey().await?, None),
        WorkerAction::Set(settings) => (set(&cluster, &settings).await?, Some(settings.worker)),
        WorkerAction::Run { worker, wait } => {
            workers::check_can_run(worker)?;
            let survey = request_pass(&cluster, worker, wait, output).await?;
            if wait.is_some() && worker == Worker::Comparison {
                check_no_volume_skipped(&survey)?;
            }
            if wait.is_some() && worker == Worker::Reencode {
                check_all_rewritten(&survey)?;
            }
            (survey, Some(worker))
        }
    };
    let mut workers = Cluster::all_workers(&survey);
    workers.retain(|health| selected_worker.is_none_or(|selected| health.worker == selected));
    let unreported = survey.map.partitions.len().saturating_sub(survey.partitions.len());
    if unreported > 0 {
        output.warning(&format!(
            "this list lacks the workers of {unreported} of the partitions, for which no \
             leader responded: see `cairn cluster status`"
        ));
    }
    let mut views = Vec::new();
    for health in &workers {
        let mut view = serde_json::to_value(health)?;
        view["unreported_partitions"] = unreported.into();
        views.push(view);
    }
    output.list(&views, |_| table(&workers, survey.time))?;
    if workers.iter().any(|health| health.worker == Worker::Scrub) {
        note_unscrubbed_volumes(&survey, output);
    }
    Ok(Exit::Ok)
}

fn check_all_rewritten(survey: &Survey) -> anyhow::Result<()> {
    let stuck = survey.worker(Worker::Reencode).last.unwrap_or_default().stuck;
    anyhow::ensure!(
        stuck == 0,
        "the pass could not rewrite {stuck} of the objects and packs, which stay as they are: \
         the log of the metadata node has the reasons"
    );
    Ok(())
}

fn note_unscrubbed_volumes(survey: &Survey, output: Output) {
    let is_left_out = |volume: &&Volume| {
        let may_have_chunks = volume.exists() && volume.administrative != Administrative::Out;
        may_have_chunks && (volume.liveness != Liveness::Up || volume.is_remote())
    };
    let left_out = survey.map.volumes.iter().filter(is_left_out);
    let numbers: Vec<_> = left_out.map(|volume| volume.id.to_string()).collect();
    if !numbers.is_empty() {
        output.note(&format!(
            "note: the scrub's pass leaves out volumes that are down or remote: {}",
            numbers.join(", ")
        ));
    }
}

fn check_no_volume_skipped(survey: &Survey) -> anyhow::Result<()> {
    let skipped = survey.worker(Worker::Comparison).volumes;
    let numbers: Vec<_> = skipped.iter().map(ToString::to_string).collect();
    anyhow::ensure!(
        skipped.is_empty(),
        "the comparison skipped volume {}: run it again when all volumes are up and have \
         built their indexes",
        numbers.join(", ")
    );
    Ok(())
}

async fn set(cluster: &Cluster, settings: &WorkerSettings) -> anyhow::Result<Survey> {
    let pause = settings.pause.map(|time| time.0.as_secs().max(1));
    let change = WorkerChange {
        pause_seconds: pause.or(settings.resume.then_some(0)),
        rate: settings.rate.map(|rate| rate.0.map(|rate| rate.0)),
        period_seconds: settings.period.map(|period| period.0.map(|span| span.0.as_secs())),
        run: false,
    };
    let setting = cluster.set_worker(settings.worker, change).await?;
    // The responding node may not have applied the change yet.
    let mut survey = cluster.survey().await?;
    survey.settings.set(settings.worker, setting);
    Ok(survey)
}

/// Requests a pass from a worker, and waits for it to finish if `wait` is set.
pub async fn request_pass(
    cluster: &Cluster,
    worker: Worker,
    wait: Option<TimeSpan>,
    output: Output,
) -> anyhow::Result<Survey> {
    // Only the leader of the cluster partition reports that a backup was requested, so its silence could look like
    // completion. Therefore also wait until the time of the last backup advances.
    let previous_pass = match worker {
        Worker::Backup => Some(cluster.survey().await?.worker(worker).proof),
        _ => None,
    };
    let setting = workers::start_pass(cluster, worker).await?;
    let with_request = |mut survey: Survey| {
        survey.settings.set(worker, setting);
        survey
    };
    let pending_reason = |survey: &Survey| {
        let health = with_request(survey.clone()).worker(worker);
        let is_done = !health.requested
            && previous_pass.is_none_or(|previous_pass| health.proof > previous_pass);
        (!is_done)
            .then(|| format!("{worker} is {} {}", health.state(survey.time), progress(&health)))
    };
    Ok(with_request(match wait {
        Some(wait) => waiting::until_done(cluster, wait, output, pending_reason).await?,
        None => cluster.survey().await?,
    }))
}

fn table(workers: &[WorkerHealth], now: u64) -> String {
    let mut table =
        Table::new(&["WORKER", "STATE", ">PASS", ">RATE", ">LIMIT", ">PERIOD", "LAST PASS"]);
    for health in workers {
        let period =
            health.period_seconds.map(time::format_duration).unwrap_or_default().replace(" 0h", "");
        let (name, last) = (health.worker.to_string(), health.last_pass(now).unwrap_or_default());
        table.row([
            name,
            health.state(now),
            progress(health),
            health.speed(health.per_second),
            health.speed(health.rate),
            period,
            last,
        ]);
    }
    let error_line = |health: &WorkerHealth| {
        Some(format!("\n{}: {}\n", health.worker, printable(health.trouble.as_ref()?)))
    };
    table.render() + &workers.iter().filter_map(error_line).collect::<String>()
}

fn progress(worker: &WorkerHealth) -> String {
    worker.permille.map(|done| format!("{} %", done / 10)).unwrap_or_default()
}
