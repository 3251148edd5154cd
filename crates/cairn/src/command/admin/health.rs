//! `cairn cluster health`.

use super::{cluster::lost, session, waiting};
use crate::{
    arguments::{Access, HealthArgs},
    failure::Exit,
    output::{Advised, Output, Table},
};
use client::{Cluster, Health, Survey, Topic, advice};
use diagnosis::{PolicyHealth, domain};
use model::Margin;

pub async fn run(access: &Access, args: &HealthArgs, output: Output) -> anyhow::Result<Exit> {
    let cluster = match args.wait {
        Some(_) => session::open_unreached(access)?.cluster(),
        None => session::open(access, output).await?.cluster(),
    };
    let is_good = match &args.may_stop {
        Some(host) => may_stop(&cluster, host, args, output).await?,
        None => tolerates(&cluster, args, output).await?,
    };
    Ok(if is_good { Exit::Ok } else { Exit::Failure })
}

async fn tolerates(cluster: &Cluster, args: &HealthArgs, output: Output) -> anyhow::Result<bool> {
    let without = match &args.without {
        Some(name) => Some(domain(&*cluster.map().await?, name)?),
        None => None,
    };
    let losses = args.require_tolerance.unwrap_or(0);
    let is_good = |health: &Health| match &without {
        Some(domain) => health.tolerates_without(domain, losses),
        None if args.require_tolerance.is_some() => health.tolerates(losses),
        None => health.is_readable(),
    };
    let missing = |survey: &Survey| {
        let health = survey.health();
        let is_done = health.exact && (args.lost || is_good(&health));
        (!is_done).then(|| advice(Topic::Health(&health)).verdict)
    };
    let health = waiting::until(cluster, args.wait, output, missing).await?.health();
    match &without {
        _ if args.lost => output.list(&cluster.unreadable_objects().await?, lost)?,
        Some(domain) => {
            output.show(&Advised::new(&health, Topic::Without(&health, domain)), Advised::text)?
        }
        None => output.show(&Advised::new(&health, Topic::Health(&health)), text)?,
    }
    Ok(is_good(&health))
}

async fn may_stop(
    cluster: &Cluster,
    host: &str,
    args: &HealthArgs,
    output: Output,
) -> anyhow::Result<bool> {
    let verdict = |survey: &Survey| survey.host_named(host).map(|host| survey.may_stop(&host));
    let missing = |survey: &Survey| {
        let notes = advice(Topic::Stop(&verdict(survey).ok()?)).notes;
        notes.into_iter().next().map(|note| note.text)
    };
    let verdict = verdict(&waiting::until(cluster, args.wait, output, missing).await?)?;
    output.show(&Advised::new(&verdict, Topic::Stop(&verdict)), Advised::text)?;
    Ok(verdict.objections.is_empty())
}

fn text(shown: &Advised<&Health>) -> String {
    let mut table =
        Table::new(&["POLICY", ">METACHUNKS", ">SURVIVES", "NOW", "WITHOUT ANY ONE HOST"]);
    for PolicyHealth { policy, metachunks, at_best, now, without_host, .. } in &shown.value.policies
    {
        let margin = |Margin { losses, metachunks: weakest }: &Margin| {
            let losses = if *losses < 0 { "lost".to_owned() } else { losses.to_string() };
            if weakest < metachunks && shown.value.exact {
                format!("{losses} ({weakest} of them)")
            } else {
                losses
            }
        };
        table.row([
            policy.to_string(),
            metachunks.to_string(),
            at_best.to_string(),
            margin(now),
            margin(without_host),
        ]);
    }
    let table = if shown.value.policies.is_empty() { String::new() } else { table.render() + "\n" };
    format!("{}\n\n{table}{}", shown.advice.verdict, shown.notes())
}
