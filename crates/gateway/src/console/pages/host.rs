//! One host: whether it may stop, its pause and its drain.

use crate::console::{
    call::Call,
    failure::{Failure, Result},
    links::link,
    names::{Markup, name},
    pages::{pieces::plan, volumes::table},
    reply::{self, Outcome, Section},
    words::span,
};
use askama::Template;
use client::{Administrative, Survey, Topic, VolumeId};
use diagnosis::{domain, volumes_in};
use std::time::Duration;

#[derive(Template)]
#[template(path = "host.html")]
struct Shown {
    name: Markup,
    action: String,
    table: Markup,
    stop: Markup,
    paused: Option<String>,
    drain: Markup,
    may_drain: bool,
}

/// The full name of the host that a request names, and its volumes that are not out.
fn named(call: &Call, survey: &Survey) -> Result<(String, Vec<VolumeId>)> {
    let host = domain(&survey.map, call.text("host"))?;
    let serving =
        volumes_in(&survey.map, &host).filter(|it| it.administrative != Administrative::Out);
    let ids = serving.map(|volume| volume.id).collect();
    Ok((host, ids))
}

/// The page.
pub async fn show(call: &Call) -> Outcome {
    let survey = &call.look().await?.survey;
    let (host, ids) = named(call, survey)?;
    let (volumes, drain) = (volumes_in(&survey.map, &host), survey.drain_plan(&ids));
    let until = volumes
        .clone()
        .filter(|it| it.is_paused(survey.time))
        .find_map(|it| it.standing.paused_until);
    let shown = Shown {
        name: name(&host),
        action: link("host", &[("host", &host)]),
        table: table(&mut volumes.clone()),
        stop: plan(Topic::Stop(&survey.may_stop(&host))),
        paused: until.map(|until| span(until.saturating_sub(survey.time) / 1_000_000)),
        may_drain: drain.obstacle.is_none() && !ids.is_empty(),
        drain: plan(Topic::Drain(&drain)),
    };
    reply::page(Section::Volumes, &host, &shown)
}

/// Pauses, resumes or drains a host.
pub async fn change(call: &Call) -> Outcome {
    let ((host, ids), cluster) = (named(call, &call.look().await?.survey)?, call.cluster());
    match call.text("do") {
        "drain" => drop(Box::pin(cluster.drain_volumes(&ids)).await?),
        deed @ ("pause" | "resume") => {
            let seconds = if deed == "pause" { call.parsed("seconds")? } else { 0 };
            for id in ids {
                cluster.pause_volume(id, Duration::from_secs(seconds)).await?;
            }
        }
        _ => return Err(Failure::invalid("the form names no change")),
    }
    call.memory.watch.forget().await;
    reply::see(&link("host", &[("host", &host)]))
}
