//! The volume page, with the steps for replacing its disk. Each step is shown below its plan.

use crate::{
    failure::{ConsoleError, Result},
    format::{format_bytes, format_count, sentence},
    links::{link, volume_link},
    markup::{Markup, name, prose},
    navigation::Section,
    pages::components::{render_plan, show_change},
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use client::admin::{Administrative, Liveness, Volume, VolumeId};
use diagnosis::{VolumeName, volume_state};
use operate::tasks::volumes;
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
    Ok(volumes::find(&survey.map, VolumeId(request.required("volume")?))?)
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let survey = &request.cluster_snapshot().await?.survey;
    let volume = requested_volume(request, survey)?;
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
        disk: volumes::disk_facts(volume).markup(),
        vitals: volumes::status_facts(volume, Some(survey), survey.time).markup(),
    };
    reply::page(Section::Volumes, &format!("Volume {}", volume.id), &page)
}

fn stage(survey: &Survey, volume: &Volume) -> Stage {
    let (id, load) = (volume.id, survey.load(volume.id));
    let is_empty = volumes::is_removable(survey, id);
    match (volume.administrative, volume.liveness) {
        _ if !volume.exists() => Stage::Empty,
        (Administrative::Out, _) if is_empty => Stage::Empty,
        (Administrative::Out, _) => {
            let progress = match volumes::rebuild_progress(&survey.map, volume, &survey.nodes) {
                Some(rebuild) if !rebuild.is_done() => rebuild.progress(),
                _ => "a redundancy scan is verifying the result".to_owned(),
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
    show_change(request, &volume_link("volume", id)).await
}
