//! The host page: whether the host can be stopped safely, and pausing or draining it.

use crate::{
    failure::ConsoleError,
    format::format_duration,
    links::link,
    markup::{Markup, name},
    navigation::Section,
    pages::{
        components::{render_plan, show_change},
        volumes::table,
    },
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use diagnosis::unresponsive_disks;
use operate::tasks::volumes::Host;
use operator::Topic;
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

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let snapshot = request.cluster_snapshot().await?;
    let survey = &snapshot.survey;
    let found = Host::find(&survey.map, request.text("host"))?;
    let (host, ids) = (&found.name, found.in_service());
    let mut warnings = unresponsive_disks(&survey.map, &survey.nodes);
    warnings.extend_from_slice(&snapshot.safety.warnings);
    let drain = survey.drain_plan(&ids);
    let until = found
        .volumes
        .iter()
        .filter(|volume| volume.is_paused(survey.time))
        .find_map(|volume| volume.standing.paused_until);
    let page = HostPage {
        name: name(host),
        action: link("host", &[("host", host)]),
        table: table(survey, &found.volumes),
        stop: survey.stop_advice_with(&survey.may_stop_with(host, &warnings), &warnings).markup(),
        paused: until.map(|until| format_duration(until.saturating_sub(survey.time) / 1_000_000)),
        may_drain: drain.obstacle.is_none() && !ids.is_empty(),
        drain: render_plan(Topic::Drain(&drain)),
    };
    reply::page(Section::Volumes, host, &page)
}

/// Pauses, resumes or drains a host.
pub async fn change(request: &UserRequest) -> HandlerResult {
    let host = Host::find(&request.cluster_snapshot().await?.survey.map, request.text("host"))?;
    let cluster = request.cluster();
    match request.text("do") {
        "drain" => drop(Box::pin(cluster.drain_volumes(&host.in_service())).await?),
        "pause" => host.pause(&cluster, Duration::from_secs(request.required("seconds")?)).await?,
        "resume" => host.pause(&cluster, Duration::ZERO).await?,
        _ => return Err(ConsoleError::invalid("the form has no valid action")),
    }
    show_change(request, &link("host", &[("host", &host.name)])).await
}
