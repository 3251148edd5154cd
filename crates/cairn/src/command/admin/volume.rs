//! `cairn volume`.

use super::{moves, rebuild, wipe};
use crate::{
    arguments::{VolumeAction, VolumeCommand},
    command::common::{
        batch::{BatchResults, merge_output_error},
        session,
    },
    failure::Exit,
    output::{Output, Render, Table, printable, time, words},
};
use client::Client;
use diagnosis::{RebuildProgress, leaders, volume_state};
use model::{Administrative, ClusterMap, ErrorKind, Liveness, Load, Subject, Volume, VolumeId};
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
            let volume = std::slice::from_ref(find_volume(&map, VolumeId(volume))?);
            let survey = latest_census(&client).await;
            for view in volume_views(&client, &map, volume).await {
                let load = survey.as_ref().map(|survey| survey.load(view.volume.id));
                let is_removable = survey
                    .as_ref()
                    .is_some_and(|survey| survey.is_exact() && survey.can_spare(view.volume.id));
                output.show(&VolumeDetails { view, load, is_removable }, text)?;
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
    #[serde(skip)]
    is_removable: bool,
}

/// Adds rebuild progress to volumes. Every user may list volumes, but only operators may read the progress.
async fn volume_views<'a>(
    client: &Client,
    map: &ClusterMap,
    volumes: &'a [Volume],
) -> Vec<VolumeView<'a>> {
    let is_out = |volume: &Volume| volume.administrative == Administrative::Out;
    // `exists()` is false for a removed volume, which stays in the map for a while.
    let needs_no_rebuild =
        |volume: &Volume| !volume.exists() || (volume.liveness == Liveness::Up && !is_out(volume));
    let reports = match volumes.iter().all(needs_no_rebuild) {
        true => None,
        false => client.cluster().status().await.ok(),
    };
    let leaders = reports
        .as_ref()
        .map(|reports| leaders(reports.iter().filter_map(|report| report.status.as_ref().ok())));
    let partitions: Vec<_> = map.partitions.iter().map(|partition| partition.id).collect();
    let view = |volume: &'a Volume| {
        let rebuild =
            leaders.as_ref().map(|leaders| RebuildProgress::of(volume.id, &partitions, leaders));
        // A volume that is down counts as lost once any partition has finished searching for its chunks.
        let is_lost = |r: &RebuildProgress| is_out(volume) || r.searching < partitions.len();
        VolumeView {
            volume,
            kind: &volume.standing.kind,
            rebuild: rebuild.filter(|r| !needs_no_rebuild(volume) && is_lost(r)),
        }
    };
    volumes.iter().map(view).collect()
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
    volumes.into_iter().map(|volume| Ok(find_volume(&map, VolumeId(volume))?.id)).collect()
}

pub fn find_volume(map: &ClusterMap, id: VolumeId) -> anyhow::Result<&Volume> {
    map.volume(id).ok_or_else(|| {
        let message = format!("there is no volume {id}; see `cairn volume list`");
        anyhow::Error::new(model::Error::new(ErrorKind::NotFound, Subject::Volume, message))
    })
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

/// The optional lines of a volume's details.
fn details(volume: &Volume, load: Option<Load>, is_removable: bool) -> String {
    let chunks = load.map(|Load { chunks, bytes }| match (volume.administrative, chunks) {
        (Administrative::Draining, _) if is_removable => "none left: safe to remove".to_owned(),
        (Administrative::Draining, _) => format!("{chunks} left, {}", words::format_bytes(bytes)),
        _ => format!("{chunks} in use, {}", words::format_bytes(bytes)),
    });
    let class = volume.class().map(ToString::to_string);
    let disk = volume.standing.drive.as_ref().map(|drive| {
        let fields = [&drive.path, &drive.model, &drive.serial].map(String::as_str);
        let known = Vec::from_iter(fields.into_iter().filter(|field| !field.is_empty())).join(", ");
        if volume.liveness == Liveness::Up { known } else { format!("last seen at {known}") }
    });
    let read_since = volume.vitals.scrub.as_ref().and_then(|scrub| scrub.read_since);
    let scrub_text = read_since.map(|since| {
        let started = time::rfc3339_from_seconds(since / 1_000_000);
        format!("the last complete pass started {started}")
    });
    let lines =
        [("class", class), ("disk", disk), ("chunks", chunks), ("scrub", scrub_text)].into_iter();
    lines.filter_map(|(label, text)| Some(format!("{label:<10}{}\n", printable(&text?)))).collect()
}

fn text(
    VolumeDetails { view: VolumeView { volume, rebuild, .. }, load, is_removable }: &VolumeDetails<
        '_,
    >,
) -> String {
    let rebuild = rebuild.as_ref().map(|r| format!("rebuild   {}\n", r.progress()));
    format!(
        "volume    {}\nstate     {}\nscore     {}\nfree      {} ({})\ncapacity  {} ({})\n\
         location  {}\naddress   {}\nidentity  {}\n{}",
        volume.id,
        volume_state(volume),
        score(volume),
        volume.free,
        words::format_bytes(volume.free),
        volume.capacity,
        words::format_bytes(volume.capacity),
        volume.location,
        volume.address,
        volume.identity,
        details(volume, *load, *is_removable) + &rebuild.unwrap_or_default(),
    ) + &volume.trouble.as_ref().map_or(String::new(), |message| format!("error     {message}\n"))
}
