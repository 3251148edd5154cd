//! `cairn redundancy`.

use crate::{
    arguments::{GoalArgs, RedundancyAction, RedundancyCommand},
    command::common::{confirm, session, waiting},
    config::TimeSpan,
    failure::{Exit, usage},
    output::{Advised, Output},
};
use client::{admin::Failures, types::Subject};
use operator::{ClientExt, Cluster, GoalPlan, GoalRequest, GoalStatus, Survey};
use serde::Serialize;

const NO_GOAL: &str = "no redundancy goal is set: `cairn redundancy set` recommends one";

const NO_LEADER: &str = "no partition has a leader: see `cairn cluster status`";

/// A plan, for `--json`.
#[derive(Serialize)]
struct PlanView<'a> {
    #[serde(flatten)]
    plan: &'a GoalPlan,
    applied: bool,
}

pub async fn run(command: RedundancyCommand, output: Output) -> anyhow::Result<Exit> {
    let cluster = session::open(&command.access, output).await?.cluster();
    match command.action {
        RedundancyAction::Set(args) => set(&cluster, &args, output).await.map(|()| Exit::Ok),
        RedundancyAction::Show { wait } => show(&cluster, wait, output).await,
    }
}

fn request(args: &GoalArgs) -> anyhow::Result<GoalRequest> {
    let mut request = GoalRequest::default();
    let (hosts, disks) = (args.host_failures, args.disk_failures);
    request.failures =
        hosts.or(disks).map(|_| Failures { hosts: hosts.unwrap_or(0), disks: disks.unwrap_or(0) });
    if let Some(class) = &args.volume_class {
        request.class = Some((class != "none").then(|| class.parse()).transpose()?);
    }
    request.policy = args.policy.clone();
    request.without = args.without.clone();
    request.include = args.include.clone();
    request.force = args.force;
    Ok(request)
}

async fn set(cluster: &Cluster, args: &GoalArgs, output: Output) -> anyhow::Result<()> {
    let mut request = request(args)?;
    let plan = match cluster.plan_goal(&request).await {
        // A dry run changes nothing, and its plan warns of shared disks.
        Err(client::Error::Conflict(_)) if args.plan && !args.force => {
            request.force = true;
            cluster.plan_goal(&request).await?
        }
        plan => plan?,
    };
    let print = |applied| {
        let view = Advised { value: PlanView { plan: &plan, applied }, advice: plan.advice() };
        output.show(&view, Advised::text)
    };
    if args.plan {
        print(false)?;
        if plan.shared_disks && !args.force {
            output.note("while volumes share a disk, only --force sets this goal");
        }
        return Ok(());
    }
    if !output.json {
        print(false)?;
    }
    let answer = confirm::ask("Apply?".to_owned(), args.yes, output).await?;
    anyhow::ensure!(answer != Some(false), "cancelled: nothing was changed");
    let is_confirmed = answer.is_some() || args.yes;
    let applies = is_confirmed || request.failures.is_some();
    if applies && !is_confirmed && plan.weakens() {
        return Err(usage!(
            "this plan reduces redundancy, so nothing was changed: --yes applies it"
        ));
    }
    if applies {
        cluster.set_goal(&plan).await?;
        output.note("the goal is set: `cairn redundancy show --wait 1d` follows the progress");
    } else {
        output.note("nothing was changed: --yes applies this recommendation");
    }
    if output.json {
        print(applies)?;
    }
    Ok(())
}

async fn show(cluster: &Cluster, wait: Option<TimeSpan>, output: Output) -> anyhow::Result<Exit> {
    let pending_reason = |survey: &Survey| match survey.partitions.is_empty() {
        true => Some(NO_LEADER.to_owned()),
        false => survey.goal_statuses().iter().find_map(GoalStatus::progress),
    };
    let survey = waiting::poll_survey(cluster, wait, output, pending_reason).await?;
    if survey.partitions.is_empty() {
        return Err(model::Error::unavailable(NO_LEADER).into());
    }
    let statuses = survey.goal_statuses();
    match wait {
        _ if !statuses.is_empty() => {}
        Some(_) => return Err(model::Error::not_found(Subject::Policy, NO_GOAL).into()),
        None => output.note(NO_GOAL),
    }
    let views: Vec<_> =
        statuses.iter().map(|status| Advised { value: status, advice: status.advice() }).collect();
    output.list(&views, |views| Vec::from_iter(views.iter().map(Advised::text)).join("\n"))?;
    anyhow::ensure!(
        wait.is_none() || statuses.iter().all(|status| status.done),
        "timed out waiting; the work continues in the background"
    );
    Ok(if statuses.iter().all(|status| status.met) { Exit::Ok } else { Exit::Failure })
}
