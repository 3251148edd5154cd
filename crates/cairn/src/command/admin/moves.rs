//! Drains and rebalances: the plan first, then the moves.

use super::{session, waiting, worker};
use crate::{
    arguments::{Moving, RebalanceCommand},
    failure::Exit,
    output::{Advised, Output, size},
};
use client::{Cluster, Survey, Topic, VolumeId, Worker};
use model::Administrative;

pub async fn drain(
    cluster: &Cluster,
    volumes: &[VolumeId],
    moving: &Moving,
    output: Output,
) -> anyhow::Result<Exit> {
    let plan = match moving.plan {
        true => cluster.plan_drain(volumes).await?,
        false => cluster.drain_volumes(volumes).await?,
    };
    output.show(&Advised::new(&plan, Topic::Drain(&plan)), Advised::text)?;
    let Some(wait) = moving.wait else {
        return Ok(if plan.obstacle.is_some() { Exit::Conflict } else { Exit::Ok });
    };
    let is_given_up = |survey: &Survey| {
        let is_back = |id: &VolumeId| {
            survey.map.volume(*id).is_some_and(|it| it.administrative == Administrative::In)
        };
        volumes.iter().any(is_back)
    };
    let missing = |survey: &Survey| {
        let left: u64 = volumes.iter().map(|id| survey.load(*id).chunks).sum();
        let is_over = (left == 0 && survey.is_exact()) || is_given_up(survey);
        (!is_over).then(|| format!("{} left", size::count(left, "chunk")))
    };
    let survey = waiting::until_done(cluster, wait, output, missing).await?;
    anyhow::ensure!(!is_given_up(&survey), "the drain was ended by `cairn volume unlock`");
    for id in volumes {
        output.note(&format!("volume {id} is empty: `cairn volume remove {id}` takes it out"));
    }
    Ok(Exit::Ok)
}

pub async fn rebalance(command: RebalanceCommand, output: Output) -> anyhow::Result<Exit> {
    let RebalanceCommand { access, moving } = command;
    let cluster = session::open(&access, output).await?.cluster();
    let survey = cluster.count(waiting::COUNT_PATIENCE).await?;
    if survey.uncounted() > 0 {
        let why = "the chunks are not counted yet: try again, or see `cairn cluster health`";
        return Err(model::Error::unavailable(why).into());
    }
    let plan = survey.rebalance_plan();
    output.show(&Advised::new(plan, Topic::Rebalance(&plan)), Advised::text)?;
    if moving.plan {
        return Ok(Exit::Ok);
    }
    let survey = worker::pass(&cluster, Worker::Moves, moving.wait, output).await?;
    let Some(counts) = survey.worker(Worker::Moves).last.filter(|_| moving.wait.is_some()) else {
        output.note("the rebalance has begun: `cairn worker list` shows its progress");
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
        size::count(crowded, "metachunk")
    );
    output.note(&format!("the rebalance is done{summary}"));
    Ok(Exit::Ok)
}
