//! `cairn volume`.

use super::{moves, rebuild, wipe};
use crate::{
    arguments::{VolumeAction, VolumeCommand},
    command::common::{
        batch::{BatchResults, merge_output_error},
        session,
    },
    failure::Exit,
    identity::now_micros,
    output::{Output, Render, Table, words},
};
use client::Client;
use diagnosis::{RebuildProgress, volume_state};
use model::{Administrative, ClusterMap, Liveness, Load, Volume, VolumeId};
use operate::{tasks::volumes, view::Facts};
use operator::{ClientExt, Survey};
use serde::Serialize;
use std::time::Duration;

pub async fn run(command: VolumeCommand, output: Output) -> anyhow::Result<Exit> {
    let client = session::open(&command.access, output).await?;
    match command.action {
        VolumeAction::List => {
            let map = client.cluster().map().await?;
            output.list(&volume_views(&client, &map, &map.volumes).await, table)?;
        }
        VolumeAction::Show { volume } => {
            let map = client.cluster().map().await?;
            let volume = std::slice::from_ref(volumes::find(&map, VolumeId(volume))?);
            let survey = latest_census(&client).await;
            for view in volume_views(&client, &map, volume).await {
                let load = survey.as_ref().map(|survey| survey.load(view.volume.id));
                let text = details(&view, survey.as_ref(), now_micros(&client)).render();
                output.show(&VolumeDetails { view, load }, |_| text)?;
            }
        }
        VolumeAction::Lock { volumes } => {
            let volumes = existing_ids(&client, volumes).await?;
            let survey = client.cluster().survey().await.ok();
            let why = survey.and_then(|survey| diagnosis::unwritable_after_lock(&survey, &volumes));
            for volume in volumes {
                client.cluster().lock_volume(volume).await?;
                let state_view = VolumeStateView { volume, administrative: Administrative::Locked };
                output
                    .show(&state_view, |d| format!("volume {} accepts no new chunks", d.volume))?;
            }
            if let Some(why) = why {
                output.warning(&format!("uploads will fail, because policy {why}"));
            }
        }
        VolumeAction::Unlock { volumes } => {
            for volume in existing_ids(&client, volumes).await? {
                client.cluster().unlock_volume(volume).await?;
                let state_view = VolumeStateView { volume, administrative: Administrative::In };
                output.show(&state_view, |d| format!("volume {} accepts new chunks", d.volume))?;
            }
        }
        VolumeAction::Drain { volumes, options } => {
            let volumes = existing_ids(&client, volumes).await?;
            return moves::drain(&client.cluster(), &volumes, &options, output).await;
        }
        VolumeAction::Remove { volumes } => {
            return remove(&client, &existing_ids(&client, volumes).await?, output).await;
        }
        VolumeAction::Wipe { path } => wipe::run(&client.cluster(), &path, output).await?,
        VolumeAction::Rebuild { volumes, options } => {
            let volumes = existing_ids(&client, volumes).await?;
            let exit = rebuild::run(&client, &volumes, &options, output).await?;
            Box::pin(crate::command::recovery::show_next_step(&client, &command.access, output))
                .await;
            return Ok(exit);
        }
    }
    Ok(Exit::Ok)
}

/// Removes empty volumes. A volume that cannot be removed does not block the others.
pub async fn remove(client: &Client, volumes: &[VolumeId], output: Output) -> anyhow::Result<Exit> {
    output.note("counting the chunks ...");
    let mut batch = BatchResults::new(output, volumes.len());
    for &volume in volumes {
        let removed = client.cluster().remove_volume(volume).await.map(|()| {
            let state_view = VolumeStateView { volume, administrative: Administrative::Out };
            output.show(&state_view, |_| {
                format!(
                    "volume {volume} is out and empty: you can remove its disk. The volume stays \
                     listed until it has been down for an hour"
                )
            })
        });
        batch.record(merge_output_error(removed))?;
    }
    Ok(batch.exit())
}

/// A volume, with its rebuild progress if it is lost.
#[derive(Serialize)]
struct VolumeView<'a> {
    #[serde(flatten)]
    volume: &'a Volume,
    #[serde(flatten)]
    kind: &'a model::VolumeKind,
    /// Null for a volume that is not lost, and for users who are not operators.
    rebuild: Option<RebuildProgress>,
}

/// The latest census, refreshed if that is cheap. `None` unless the user is an operator.
/// In the client's API, a `Survey` holds the census, and `count` refreshes it.
pub async fn latest_census(client: &Client) -> Option<Survey> {
    let mut survey = client.cluster().survey().await.ok()?;
    if survey.is_cheap() {
        survey = client.cluster().count_without_waking(Duration::from_secs(2)).await.ok()?;
    }
    (survey.uncounted() == 0).then_some(survey)
}

/// A volume, with the number and size of the chunks that the metadata references on it.
#[derive(Serialize)]
struct VolumeDetails<'a> {
    #[serde(flatten)]
    view: VolumeView<'a>,
    /// The stored chunks and bytes, not I/O load. Null without a census.
    load: Option<Load>,
}

/// Adds rebuild progress to volumes. Every user may list volumes, but only operators may read the progress.
async fn volume_views<'a>(
    client: &Client,
    map: &ClusterMap,
    listed: &'a [Volume],
) -> Vec<VolumeView<'a>> {
    let mut nodes = None;
    if listed.iter().any(volumes::may_be_lost)
        && let Ok(reports) = client.cluster().status().await
    {
        nodes = Some(Vec::from_iter(reports.into_iter().filter_map(|report| report.status.ok())));
    }
    let view = |volume: &'a Volume| VolumeView {
        volume,
        kind: &volume.standing.kind,
        rebuild: nodes.as_ref().and_then(|nodes| volumes::rebuild_progress(map, volume, nodes)),
    };
    listed.iter().map(view).collect()
}

/// The new administrative state of a volume.
#[derive(Serialize)]
struct VolumeStateView {
    volume: VolumeId,
    administrative: Administrative,
}

/// Checks that all volumes exist before any is changed.
pub async fn existing_ids(client: &Client, volumes: Vec<u32>) -> anyhow::Result<Vec<VolumeId>> {
    let map = client.cluster().map().await?;
    volumes.into_iter().map(|volume| Ok(volumes::find(&map, VolumeId(volume))?.id)).collect()
}

/// The volume's score for new chunks, which is not known while it is down.
fn score(volume: &Volume) -> String {
    match volume.liveness {
        Liveness::Up => volume.score.to_string(),
        Liveness::Down => "-".to_owned(),
    }
}

fn table(volumes: &[VolumeView<'_>]) -> String {
    let mut table = Table::new(&[
        ">VOLUME",
        "STATE",
        ">SCORE",
        ">FREE",
        ">CAPACITY",
        "LOCATION",
        "ADDRESS",
        "REBUILD",
    ]);
    for VolumeView { volume, rebuild, .. } in volumes {
        table.row([
            volume.id.to_string(),
            volume_state(volume),
            score(volume),
            words::format_bytes(volume.free),
            words::format_bytes(volume.capacity),
            volume.class().map_or(volume.location.to_string(), |class| {
                format!("{} ({class})", volume.location)
            }),
            volume.address.clone(),
            rebuild.as_ref().map(RebuildProgress::progress).unwrap_or_default(),
        ]);
    }
    let errors = volumes
        .iter()
        .map(|view| view.volume)
        .filter_map(|volume| Some(format!("volume {}: {}\n", volume.id, volume.trouble.as_ref()?)));
    let errors: String = errors.collect();
    table.render() + if errors.is_empty() { "" } else { "\n" } + &errors
}

fn details(view: &VolumeView<'_>, survey: Option<&Survey>, now: u64) -> Facts {
    let volume = view.volume;
    let mut facts = Facts::default();
    facts.add("volume", volume.id.to_string()).add("state", volume_state(volume));
    facts.0.extend(volumes::disk_facts(volume).0);
    facts.0.extend(volumes::status_facts(volume, survey, now).0);
    facts.add("rebuild", view.rebuild.as_ref().map(RebuildProgress::progress));
    facts
}
