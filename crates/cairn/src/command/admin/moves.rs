//! `cairn volume drain`, `cairn host drain` and `cairn rebalance`. Each prints its plan before it waits for the chunks
//! to move.

use super::worker;
use crate::{
    arguments::{MoveArgs, RebalanceCommand},
    command::common::{session, waiting},
    failure::Exit,
    output::{Advised, Output, words},
};
use client::admin::{VolumeId, Worker};
use model::Administrative;
use operate::tasks::volumes;
use operator::{ClientExt, Cluster, Survey, Topic};

pub async fn drain(
    cluster: &Cluster,
    volumes: &[VolumeId],
    options: &MoveArgs,
    output: Output,
) -> anyhow::Result<Exit> {
    let plan = match options.plan {
        true => cluster.plan_drain(volumes).await?,
        false => cluster.drain_volumes(volumes).await?,
    };
    output.show(&Advised::new(&plan, Topic::Drain(&plan)), Advised::text)?;
    let Some(wait) = options.wait else {
        return Ok(if plan.obstacle.is_some() { Exit::Conflict } else { Exit::Ok });
    };
    let is_cancelled = |survey: &Survey| {
        let is_in_service_again = |id: &VolumeId| {
            survey.map.volume(*id).is_some_and(|volume| volume.administrative == Administrative::In)
        };
        volumes.iter().any(is_in_service_again)
    };
    let pending_reason = |survey: &Survey| {
        let chunks_left: u64 = volumes.iter().map(|id| survey.load(*id).chunks).sum();
        let is_finished = (chunks_left == 0 && survey.is_exact()) || is_cancelled(survey);
        (!is_finished).then(|| format!("{} left", words::format_count(chunks_left, "chunk")))
    };
    let survey = waiting::until_done(cluster, wait, output, pending_reason).await?;
    anyhow::ensure!(
        !is_cancelled(&survey),
        "the drain was cancelled by `cairn volume unlock VOLUME`"
    );
    for id in volumes {
        let step = if survey.map.volume(*id).is_some_and(model::trial::is_trial) {
            "its server removes it once the old chunks are deleted".to_owned()
        } else {
            format!("remove it with `cairn volume remove {id}`")
        };
        output.note(&format!("volume {id} is empty: {step}"));
    }
    Ok(Exit::Ok)
}

pub async fn rebalance(command: RebalanceCommand, output: Output) -> anyhow::Result<Exit> {
    let RebalanceCommand { access, options } = command;
    let cluster = session::open(&access, output).await?.cluster();
    let survey = cluster.count_without_waking(waiting::CENSUS_TIMEOUT).await?;
    let plan = volumes::rebalance_plan(&survey)?;
    output.show(&Advised::new(plan, Topic::Rebalance(&plan)), Advised::text)?;
    if options.plan {
        return Ok(Exit::Ok);
    }
    let survey = worker::request_pass(&cluster, Worker::Moves, options.wait, output).await?;
    let Some(counts) = survey.worker(Worker::Moves).last.filter(|_| options.wait.is_some()) else {
        output.note("started the rebalance: `cairn worker list` shows its progress");
        return Ok(Exit::Ok);
    };
    let summary = diagnosis::pass_counts(Worker::Moves, counts);
    anyhow::ensure!(
        counts.stuck == 0,
        "the rebalance is incomplete{summary}; see `cairn cluster health`, then run it again"
    );
    let crowded = cluster.count_to_the_end().await?.rebalance_plan().crowded;
    anyhow::ensure!(
        crowded == 0,
        "the rebalance is incomplete{summary}; {} would still not survive the loss of a host or rack: \
         see `cairn cluster health`, then run it again",
        words::format_count(crowded, "metachunk")
    );
    output.note(&format!("the rebalance is done{summary}"));
    Ok(Exit::Ok)
}
