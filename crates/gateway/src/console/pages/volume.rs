//! One volume, and the steps that replace its disk. Each step stands below its plan.

use crate::console::{
    call::Call,
    failure::{Failure, Result},
    links::{link, of_volume},
    names::{Markup, name},
    pages::pieces::{Facts, plan},
    reply::{self, Outcome, Section},
    words::{count, human, moment},
};
use askama::Template;
use client::{Administrative, ErrorKind, Liveness, Survey, Topic, Volume, VolumeId};
use diagnosis::{Rebuild, leaders, volume_state};

#[derive(Template)]
#[template(path = "volume.html")]
struct Shown {
    id: VolumeId,
    state: String,
    host: Markup,
    host_link: String,
    /// The state that the button gives it, and the button's label.
    switch: Option<(&'static str, &'static str)>,
    may_rebuild: bool,
    /// The kind of its daemon.
    daemon: &'static str,
    stage: Stage,
    serial: Option<Markup>,
    path: Option<Markup>,
    disk: Markup,
    vitals: Markup,
}

/// How far the replacement is.
enum Stage {
    Serving { plan: Markup, may_drain: bool },
    Draining { left: String },
    Drained,
    Dead { plan: Markup },
    Rebuilding { progress: String },
    Empty,
}

#[derive(Template)]
#[template(path = "rebuild.html")]
struct RebuildPlan {
    id: VolumeId,
    plan: Markup,
    is_up: bool,
}

fn named<'a>(call: &Call, survey: &'a Survey) -> Result<&'a Volume> {
    let id = VolumeId(call.parsed("volume")?);
    survey
        .map
        .volume(id)
        .ok_or_else(|| Failure::new(ErrorKind::NotFound, &format!("there is no volume {id}")))
}

/// The page.
pub async fn show(call: &Call) -> Outcome {
    let survey = &call.look().await?.survey;
    let volume = named(call, survey)?;
    let drive = volume.standing.drive.clone().unwrap_or_default();
    let mut disk = Facts::default();
    disk.name("place", volume.location.as_str())
        .name("serial", &drive.serial)
        .name("model", &drive.model)
        .name("path", &drive.path)
        .name("server", &volume.address)
        .name("class", &volume.class().map(ToString::to_string).unwrap_or_default())
        .say("free", &format!("{} of {}", human(volume.free), human(volume.capacity)));
    let known = |text: &str| (!text.is_empty()).then(|| name(text));
    let shown = Shown {
        id: volume.id,
        state: volume_state(volume),
        host: name(volume.location.host()),
        host_link: link("host", &[("host", volume.location.host())]),
        switch: match volume.administrative {
            _ if !volume.exists() => None,
            Administrative::In => Some(("lock", "Lock: no new chunks")),
            Administrative::Locked => Some(("unlock", "Unlock")),
            Administrative::Draining => Some(("unlock", "End the drain")),
            Administrative::Out => {
                (volume.liveness == Liveness::Up).then_some(("unlock", "Take it in again"))
            }
        },
        may_rebuild: volume.administrative != Administrative::Out
            && volume.liveness == Liveness::Up,
        daemon: if survey.map.nodes.iter().any(|it| it.address == volume.address) {
            "server"
        } else {
            "chunk"
        },
        stage: stage(survey, volume),
        serial: known(&drive.serial),
        path: known(&drive.path),
        disk: disk.markup(),
        vitals: vitals(survey, volume),
    };
    reply::page(Section::Volumes, &format!("Volume {}", volume.id), &shown)
}

fn stage(survey: &Survey, volume: &Volume) -> Stage {
    let (id, load) = (volume.id, survey.load(volume.id));
    let is_empty = survey.is_exact() && survey.can_spare(id);
    match (volume.administrative, volume.liveness) {
        _ if !volume.exists() => Stage::Empty,
        (Administrative::Out, _) if is_empty => Stage::Empty,
        (Administrative::Out, _) => {
            let partitions: Vec<_> = survey.map.partitions.iter().map(|it| it.id).collect();
            let rebuild = Rebuild::of(id, &partitions, &leaders(&survey.nodes));
            let progress = if rebuild.is_done() {
                "a count checks the result".to_owned()
            } else {
                rebuild.progress()
            };
            Stage::Rebuilding { progress }
        }
        (_, Liveness::Down) => {
            Stage::Dead { plan: plan(Topic::Rebuild(&survey.rebuild_plan(volume))) }
        }
        (Administrative::Draining, _) if is_empty => Stage::Drained,
        (Administrative::Draining, _) => Stage::Draining {
            left: format!("{}, {}", count(load.chunks, "chunk"), human(load.bytes)),
        },
        _ => {
            let drain = survey.drain_plan(&[id]);
            Stage::Serving { plan: plan(Topic::Drain(&drain)), may_drain: drain.obstacle.is_none() }
        }
    }
}

fn vitals(survey: &Survey, volume: &Volume) -> Markup {
    let (load, scrub) = (survey.load(volume.id), volume.vitals.scrub.clone().unwrap_or_default());
    let mut facts = Facts::default();
    facts.say(
        "silent since",
        &volume
            .standing
            .down_since
            .filter(|_| volume.liveness == Liveness::Down)
            .map(moment)
            .unwrap_or_default(),
    );
    facts.say("trouble", volume.trouble.as_deref().unwrap_or_default());
    if survey.uncounted() == 0 {
        facts.say("in use", &format!("{}, {}", count(load.chunks, "chunk"), human(load.bytes)));
    }
    if volume.liveness == Liveness::Up {
        let slow = if volume.vitals.slow { ", far more than on the others" } else { "" };
        facts.say(
            "a read or sync",
            &format!("{:.1} ms{slow}", volume.vitals.latency_micros as f64 / 1000.0),
        );
        facts.say(
            "read in full",
            &scrub.read_since.map_or("not yet".to_owned(), |it| format!("since {}", moment(it))),
        );
        facts.say("damaged", &format!("{} in the last pass", count(scrub.damaged, "chunk")));
    }
    facts.markup()
}

/// The plan of a rebuild.
pub async fn plan_rebuild(call: &Call) -> Outcome {
    let survey = &call.look().await?.survey;
    let rebuild = survey.rebuild_plan(named(call, survey)?);
    let shown = RebuildPlan {
        id: rebuild.volume.id,
        plan: plan(Topic::Rebuild(&rebuild)),
        is_up: rebuild.is_up,
    };
    reply::page(Section::Volumes, "Rebuild", &shown)
}

/// Carries out a step. The cluster checks it again.
pub async fn change(call: &Call) -> Outcome {
    let (cluster, id) = (call.cluster(), VolumeId(call.parsed("volume")?));
    match call.text("do") {
        "lock" => cluster.lock_volume(id).await?,
        "unlock" => cluster.unlock_volume(id).await?,
        "drain" => drop(Box::pin(cluster.drain_volumes(&[id])).await?),
        "remove" => Box::pin(cluster.remove_volume(id)).await?,
        // Without force, a volume that came back since the plan is refused.
        "rebuild" => cluster.rebuild_volume(id, call.query.has("force")).await?,
        _ => return Err(Failure::invalid("the form names no change")),
    }
    call.memory.watch.forget().await;
    reply::see(&of_volume("volume", id))
}
