//! All volumes, and the rebalance.

use crate::{
    format::{format_bytes, used_percent},
    markup::Markup,
    navigation::Section,
    pages::components::{render_plan, show_change},
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use client::admin::{Administrative, Liveness, Volume, Worker};
use diagnosis::volume_state;
use model::Right;
use operate::{
    tasks::{volumes, workers},
    view::{Table, Target, Value},
};
use operator::{Survey, Topic};

#[derive(Template)]
#[template(path = "volumes.html")]
struct VolumesPage {
    table: Markup,
    /// `None` until the census has finished.
    rebalance: Option<Markup>,
    would_move: bool,
}

#[derive(Template)]
#[template(path = "volume_table.html")]
struct VolumeTable(Markup);

/// Renders a table of volumes, sorted by host.
pub fn table(survey: &Survey, listed: &[Volume]) -> Markup {
    let mut listed: Vec<_> = listed.iter().filter(|volume| volume.exists()).collect();
    listed.sort_by_key(|volume| (volume.location.host(), volume.id));
    let mut table =
        Table::new(&["Volume", "Host", "Disk", "State", ">Cairn's data", ">Disk usage"]);
    for volume in listed {
        let host = volume.location.host();
        let state = volume_state(volume) + if volume.vitals.slow { ", slow" } else { "" };
        let is_risk = volume.administrative != Administrative::Out
            && (volume.liveness == Liveness::Down || volume.vitals.slow);
        let load = volumes::counted_load(survey, volume.id);
        let used = used_percent(volume.capacity, volume.free);
        table.row([
            Value::from(format!("Volume {}", volume.id)).with_target(Target::Volume(volume.id)),
            Value::name(host).with_target(Target::Host(host.to_owned())),
            Value::name(volume.location.as_str().rsplit('.').next().unwrap_or_default()),
            Value::from(state).alert_if(is_risk),
            load.map_or("unknown".to_owned(), |load| format_bytes(load.bytes)).into(),
            format!("{used} % of {}", format_bytes(volume.capacity)).into(),
        ]);
    }
    Markup::of(&VolumeTable(table.markup()))
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let survey = &request.cluster_snapshot().await?.survey;
    let rebalance = volumes::rebalance_plan(survey).ok();
    let volumes = VolumesPage {
        table: table(survey, &survey.map.volumes),
        would_move: rebalance.is_some_and(|rebalance| rebalance.bytes > 0 || rebalance.crowded > 0),
        rebalance: rebalance.map(|rebalance| render_plan(Topic::Rebalance(&rebalance))),
    };
    reply::page(Section::Volumes, "Volumes", &volumes)
}

/// Starts a rebalance.
pub async fn rebalance(request: &UserRequest) -> HandlerResult {
    // The metadata nodes reject a user who is no operator, and write the audit line.
    if request.may(Right::Cluster)
        && request.may_see_cluster()
        && let Ok(snapshot) = request.cluster_snapshot().await
    {
        volumes::rebalance_plan(&snapshot.survey)?;
    }
    workers::start_pass(&request.cluster(), Worker::Moves).await?;
    show_change(request, "work").await
}
