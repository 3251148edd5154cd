//! All volumes, and the rebalance.

use crate::console::{
    call::Call,
    links::{link, of_volume},
    names::{Markup, name},
    pages::pieces::plan,
    reply::{self, Outcome, Section},
    words::{fill, human},
};
use askama::Template;
use client::{Liveness, Topic, Volume, Worker, WorkerChange};
use diagnosis::volume_state;

#[derive(Template)]
#[template(path = "volumes.html")]
struct Volumes {
    table: Markup,
    /// None while the chunks are not counted.
    rebalance: Option<Markup>,
    would_move: bool,
}

#[derive(Template)]
#[template(path = "volume_table.html")]
struct Table(Vec<Row>);

struct Row {
    id: String,
    link: String,
    host: Markup,
    host_link: String,
    disk: Markup,
    state: String,
    is_risk: bool,
    used: String,
}

/// A table of volumes, by their locations.
pub fn table(volumes: &mut dyn Iterator<Item = &Volume>) -> Markup {
    let mut volumes: Vec<_> = volumes.filter(|volume| volume.exists()).collect();
    volumes.sort_by_key(|volume| (volume.location.host(), volume.id));
    let row = |volume: &Volume| Row {
        id: volume.id.to_string(),
        link: of_volume("volume", volume.id),
        host: name(volume.location.host()),
        host_link: link("host", &[("host", volume.location.host())]),
        disk: name(volume.location.as_str().rsplit('.').next().unwrap_or_default()),
        state: volume_state(volume) + if volume.vitals.slow { ", slow" } else { "" },
        is_risk: volume.liveness == Liveness::Down || volume.vitals.slow,
        used: format!("{} % of {}", fill(volume.capacity, volume.free), human(volume.capacity)),
    };
    Markup::of(&Table(volumes.into_iter().map(row).collect()))
}

/// The page.
pub async fn show(call: &Call) -> Outcome {
    let survey = &call.look().await?.survey;
    let rebalance = (survey.uncounted() == 0).then(|| survey.rebalance_plan());
    let volumes = Volumes {
        table: table(&mut survey.map.volumes.iter()),
        would_move: rebalance.is_some_and(|it| it.bytes > 0 || it.crowded > 0),
        rebalance: rebalance.map(|it| plan(Topic::Rebalance(&it))),
    };
    reply::page(Section::Volumes, "Volumes", &volumes)
}

/// Begins a rebalance.
pub async fn rebalance(call: &Call) -> Outcome {
    call.cluster()
        .set_worker(Worker::Moves, WorkerChange { run: true, ..WorkerChange::default() })
        .await?;
    call.memory.watch.forget().await;
    reply::see("work")
}
