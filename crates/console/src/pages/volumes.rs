//! All volumes, and the rebalance.

use crate::{
    format::{format_bytes, used_percent},
    links::{link, volume_link},
    markup::{Markup, name},
    navigation::Section,
    pages::components::render_plan,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use client::admin::{Administrative, Liveness, Volume, Worker, WorkerChange};
use diagnosis::volume_state;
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
struct VolumeTable(Vec<VolumeRow>);

struct VolumeRow {
    id: String,
    link: String,
    host: Markup,
    host_link: String,
    disk: Markup,
    state: String,
    is_risk: bool,
    /// The bytes of the chunks in use; unknown until every partition has a census.
    stored: String,
    /// The usage of the whole file system, which may hold other files too.
    used: String,
}

/// Renders a table of volumes, sorted by host.
pub fn table(survey: &Survey, volumes: &mut dyn Iterator<Item = &Volume>) -> Markup {
    let mut volumes: Vec<_> = volumes.filter(|volume| volume.exists()).collect();
    volumes.sort_by_key(|volume| (volume.location.host(), volume.id));
    let is_counted = survey.uncounted() == 0;
    let row = |volume: &Volume| VolumeRow {
        id: volume.id.to_string(),
        link: volume_link("volume", volume.id),
        host: name(volume.location.host()),
        host_link: link("host", &[("host", volume.location.host())]),
        disk: name(volume.location.as_str().rsplit('.').next().unwrap_or_default()),
        state: volume_state(volume) + if volume.vitals.slow { ", slow" } else { "" },
        is_risk: volume.administrative != Administrative::Out
            && (volume.liveness == Liveness::Down || volume.vitals.slow),
        stored: if is_counted {
            format_bytes(survey.load(volume.id).bytes)
        } else {
            "unknown".to_owned()
        },
        used: format!(
            "{} % of {}",
            used_percent(volume.capacity, volume.free),
            format_bytes(volume.capacity)
        ),
    };
    Markup::of(&VolumeTable(volumes.into_iter().map(row).collect()))
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let survey = &request.cluster_snapshot().await?.survey;
    let rebalance = (survey.uncounted() == 0).then(|| survey.rebalance_plan());
    let volumes = VolumesPage {
        table: table(survey, &mut survey.map.volumes.iter()),
        would_move: rebalance.is_some_and(|rebalance| rebalance.bytes > 0 || rebalance.crowded > 0),
        rebalance: rebalance.map(|rebalance| render_plan(Topic::Rebalance(&rebalance))),
    };
    reply::page(Section::Volumes, "Volumes", &volumes)
}

/// Starts a rebalance.
pub async fn rebalance(request: &UserRequest) -> HandlerResult {
    request
        .cluster()
        .set_worker(Worker::Moves, WorkerChange { run: true, ..WorkerChange::default() })
        .await?;
    request.state.health_cache.invalidate().await;
    reply::redirect("work")
}
