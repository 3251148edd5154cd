//! The host page: whether the host can be stopped safely, and pausing or draining it.

use crate::{
    failure::{ConsoleError, Result},
    format::format_duration,
    links::link,
    markup::{Markup, name},
    navigation::Section,
    pages::{components::render_plan, volumes::table},
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use client::admin::{Administrative, VolumeId};
use diagnosis::{domain, unresponsive_disks, volumes_in};
use operator::{Survey, Topic};
use std::time::Duration;

#[derive(Template)]
#[template(path = "host.html")]
struct HostPage {
    name: Markup,
    action: String,
    table: Markup,
    stop: Markup,
    paused: Option<String>,
    drain: Markup,
    may_drain: bool,
}

/// The full name of the requested host, and its volumes that are not out.
fn requested_host(request: &UserRequest, survey: &Survey) -> Result<(String, Vec<VolumeId>)> {
    let host = domain(&survey.map, request.text("host"))?;
    let serving = volumes_in(&survey.map, &host)
        .filter(|volume| volume.administrative != Administrative::Out);
    let ids = serving.map(|volume| volume.id).collect();
    Ok((host, ids))
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let snapshot = request.cluster_snapshot().await?;
    let survey = &snapshot.survey;
    let (host, ids) = requested_host(request, survey)?;
    let mut warnings = unresponsive_disks(&survey.map, &survey.nodes);
    warnings.extend_from_slice(&snapshot.safety.warnings);
    let (volumes, drain) = (volumes_in(&survey.map, &host), survey.drain_plan(&ids));
    let until = volumes
        .clone()
        .filter(|volume| volume.is_paused(survey.time))
        .find_map(|volume| volume.standing.paused_until);
    let page = HostPage {
        name: name(&host),
        action: link("host", &[("host", &host)]),
        table: table(survey, &mut volumes.clone()),
        stop: survey.stop_advice_with(&survey.may_stop_with(&host, &warnings), &warnings).markup(),
        paused: until.map(|until| format_duration(until.saturating_sub(survey.time) / 1_000_000)),
        may_drain: drain.obstacle.is_none() && !ids.is_empty(),
        drain: render_plan(Topic::Drain(&drain)),
    };
    reply::page(Section::Volumes, &host, &page)
}

/// Pauses, resumes or drains a host.
pub async fn change(request: &UserRequest) -> HandlerResult {
    let ((host, ids), cluster) =
        (requested_host(request, &request.cluster_snapshot().await?.survey)?, request.cluster());
    match request.text("do") {
        "drain" => drop(Box::pin(cluster.drain_volumes(&ids)).await?),
        action @ ("pause" | "resume") => {
            let seconds = if action == "pause" { request.required("seconds")? } else { 0 };
            for id in ids {
                cluster.pause_volume(id, Duration::from_secs(seconds)).await?;
            }
        }
        _ => return Err(ConsoleError::invalid("the form has no valid action")),
    }
    request.state.health_cache.invalidate().await;
    reply::redirect(&link("host", &[("host", &host)]))
}
