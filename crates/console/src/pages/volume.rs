//! The volume page, with the steps for replacing its disk. Each step is shown below its plan.

use crate::{
    failure::{ConsoleError, Result},
    format::{format_bytes, format_count, sentence, timestamp},
    links::{link, volume_link},
    markup::{Markup, name, prose},
    navigation::Section,
    pages::components::render_plan,
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use client::{
    ErrorKind,
    admin::{Administrative, Liveness, Volume, VolumeId},
};
use diagnosis::{RebuildProgress, VolumeName, leaders, volume_state};
use operate::view::Facts;
use operator::{Survey, Topic};

#[derive(Template)]
#[template(path = "volume.html")]
struct VolumePage {
    id: VolumeId,
    state: String,
    host: Markup,
    host_link: String,
    /// The action and the label of the button that changes the volume's state.
    toggle: Option<(&'static str, &'static str)>,
    may_rebuild: bool,
    stage: Stage,
    /// The volume that is now at this one's path or location.
    successor: Option<VolumeId>,
    shares_disk: bool,
    /// The serial number, unless another volume has it too.
    serial: Option<Markup>,
    replacement: Option<Markup>,
    disk: Markup,
    vitals: Markup,
}

/// The stage of the disk's replacement.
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
struct RebuildPage {
    id: VolumeId,
    plan: Markup,
    is_up: bool,
}

fn requested_volume<'a>(request: &UserRequest, survey: &'a Survey) -> Result<&'a Volume> {
    let id = VolumeId(request.required("volume")?);
    survey
        .map
        .volume(id)
        .ok_or_else(|| ConsoleError::new(ErrorKind::NotFound, &format!("there is no volume {id}")))
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let survey = &request.cluster_snapshot().await?.survey;
    let volume = requested_volume(request, survey)?;
    let drive = volume.standing.drive.clone().unwrap_or_default();
    let mut disk = Facts::default();
    disk.add_name("location", volume.location.as_str())
        .add_name("serial number", &drive.serial)
        .add_name("model", &drive.model)
        .add_name(
            if volume.liveness == Liveness::Up { "path" } else { "last seen at" },
            &drive.path,
        )
        .add_name("server", &volume.address)
        .add_name("class", &volume.class().map(ToString::to_string).unwrap_or_default())
        .add_text(
            "free space",
            &format!("{} of {}", format_bytes(volume.free), format_bytes(volume.capacity)),
        );
    let volume_name = VolumeName::new(&survey.map, volume);
    let serial = volume_name.drive.as_ref().map(|drive| drive.serial.as_str());
    let page = VolumePage {
        id: volume.id,
        state: volume_state(volume),
        host: name(volume.location.host()),
        host_link: link("host", &[("host", volume.location.host())]),
        toggle: match volume.administrative {
            _ if !volume.exists() => None,
            Administrative::In => Some(("lock", "Lock: no new chunks")),
            Administrative::Locked => Some(("unlock", "Unlock")),
            Administrative::Draining => Some(("unlock", "Stop the drain")),
            Administrative::Out => {
                (volume.liveness == Liveness::Up).then_some(("unlock", "Mark it in again"))
            }
        },
        may_rebuild: volume.administrative != Administrative::Out
            && volume.liveness == Liveness::Up,
        stage: stage(survey, volume),
        successor: diagnosis::successor(&survey.map, volume).map(|successor| successor.id),
        shares_disk: volume_name.shares_disk,
        serial: serial.filter(|serial| !serial.is_empty()).map(name),
        replacement: volume_name.replacement_step().map(|step| prose(&sentence(&step))),
        disk: disk.markup(),
        vitals: vitals(survey, volume),
    };
    reply::page(Section::Volumes, &format!("Volume {}", volume.id), &page)
}

fn stage(survey: &Survey, volume: &Volume) -> Stage {
    let (id, load) = (volume.id, survey.load(volume.id));
    let is_empty = survey.is_exact() && survey.can_spare(id);
    match (volume.administrative, volume.liveness) {
        _ if !volume.exists() => Stage::Empty,
        (Administrative::Out, _) if is_empty => Stage::Empty,
        (Administrative::Out, _) => {
            let partitions: Vec<_> =
                survey.map.partitions.iter().map(|partition| partition.id).collect();
            let rebuild = RebuildProgress::of(id, &partitions, &leaders(&survey.nodes));
            let progress = if rebuild.is_done() {
                "a redundancy scan is verifying the result".to_owned()
            } else {
                rebuild.progress()
            };
            Stage::Rebuilding { progress }
        }
        (_, Liveness::Down) => {
            Stage::Dead { plan: render_plan(Topic::Rebuild(&survey.rebuild_plan(volume))) }
        }
        (Administrative::Draining, _) if is_empty => Stage::Drained,
        (Administrative::Draining, _) => Stage::Draining {
            left: format!("{}, {}", format_count(load.chunks, "chunk"), format_bytes(load.bytes)),
        },
        _ => {
            let drain = survey.drain_plan(&[id]);
            Stage::Serving {
                plan: render_plan(Topic::Drain(&drain)),
                may_drain: drain.obstacle.is_none(),
            }
        }
    }
}

fn vitals(survey: &Survey, volume: &Volume) -> Markup {
    let (load, scrub) = (survey.load(volume.id), volume.vitals.scrub.clone().unwrap_or_default());
    let mut facts = Facts::default();
    facts.add_text(
        "down since",
        &volume
            .standing
            .down_since
            .filter(|_| volume.liveness == Liveness::Down)
            .map(timestamp)
            .unwrap_or_default(),
    );
    facts.add_text("error", volume.trouble.as_deref().unwrap_or_default());
    if survey.uncounted() == 0 {
        facts.add_text(
            "Cairn's data",
            &format!("{}, {}", format_count(load.chunks, "chunk"), format_bytes(load.bytes)),
        );
    }
    if volume.liveness == Liveness::Up {
        let slow = if volume.vitals.slow { ", far more than on the others" } else { "" };
        facts.add_text(
            "read or sync latency",
            &format!("{:.1} ms{slow}", volume.vitals.latency_micros as f64 / 1000.0),
        );
        facts.add_text(
            "last full scrub",
            &scrub
                .read_since
                .map_or("none yet".to_owned(), |since| format!("started {}", timestamp(since))),
        );
        facts.add_text(
            "damaged",
            &format!("{} in the last scrub", format_count(scrub.damaged, "chunk")),
        );
    }
    facts.markup()
}

/// Renders the plan of a rebuild, for confirmation.
pub async fn plan_rebuild(request: &UserRequest) -> HandlerResult {
    let survey = &request.cluster_snapshot().await?.survey;
    let rebuild = survey.rebuild_plan(requested_volume(request, survey)?);
    let page = RebuildPage {
        id: rebuild.volume.id,
        plan: render_plan(Topic::Rebuild(&rebuild)),
        is_up: rebuild.is_up,
    };
    reply::page(Section::Volumes, "Rebuild", &page)
}

/// Performs an action on a volume. The cluster checks its preconditions again.
pub async fn change(request: &UserRequest) -> HandlerResult {
    let (cluster, id) = (request.cluster(), VolumeId(request.required("volume")?));
    match request.text("do") {
        "lock" => {
            if request.may_see_cluster()
                && let Ok(snapshot) = request.cluster_snapshot().await
                && let Some(why) = diagnosis::unwritable_after_lock(&snapshot.survey, &[id])
            {
                return Err(ConsoleError::stops_uploads(&why));
            }
            cluster.lock_volume(id).await?;
        }
        "unlock" => cluster.unlock_volume(id).await?,
        "drain" => drop(Box::pin(cluster.drain_volumes(&[id])).await?),
        "remove" => Box::pin(cluster.remove_volume(id)).await?,
        // Without `force`, the rebuild is rejected if the volume has come back up since the plan.
        "rebuild" => cluster.rebuild_volume(id, request.query.has("force")).await?,
        _ => return Err(ConsoleError::invalid("the form has no valid action")),
    }
    request.state.health_cache.invalidate().await;
    reply::redirect(&volume_link("volume", id))
}
