//! `cairn volume`.

use super::{moves, rebuild, session, wipe};
use crate::{
    arguments::{VolumeAction, VolumeCommand},
    failure::Exit,
    output::{Output, Table, printable, size, time},
};
use client::{Client, Survey};
use diagnosis::{Rebuild, leaders, volume_state};
use model::{Administrative, ClusterMap, ErrorKind, Liveness, Load, Subject, Volume, VolumeId};
use serde::Serialize;
use std::time::Duration;

pub async fn run(command: VolumeCommand, output: Output) -> anyhow::Result<Exit> {
    let client = session::open(&command.access, output).await?;
    match command.action {
        VolumeAction::List => {
            let map = client.cluster().map().await?;
            output.list(&shown(&client, &map, &map.volumes).await, table)?;
        }
        VolumeAction::Show { volume } => {
            let map = client.cluster().map().await?;
            let volume = std::slice::from_ref(known(&map, VolumeId(volume))?);
            let survey = last_count(&client).await;
            for shown in shown(&client, &map, volume).await {
                let load = survey.as_ref().map(|survey| survey.load(shown.volume.id));
                let is_spare = survey.as_ref().is_some_and(|it| it.can_spare(shown.volume.id));
                output.show(&Counted { shown, load, is_spare }, text)?;
            }
        }
        VolumeAction::Lock { volumes } => {
            for volume in checked(&client, volumes).await? {
                client.cluster().lock_volume(volume).await?;
                let done = Changed { volume, administrative: Administrative::Locked };
                output.show(&done, |d| format!("volume {} takes no new chunks", d.volume))?;
            }
        }
        VolumeAction::Unlock { volumes } => {
            for volume in checked(&client, volumes).await? {
                client.cluster().unlock_volume(volume).await?;
                let done = Changed { volume, administrative: Administrative::In };
                output.show(&done, |d| format!("volume {} takes new chunks", d.volume))?;
            }
        }
        VolumeAction::Drain { volumes, moving } => {
            let volumes = checked(&client, volumes).await?;
            return moves::drain(&client.cluster(), &volumes, &moving, output).await;
        }
        VolumeAction::Remove { volume } => {
            let volume = known(&*client.cluster().map().await?, VolumeId(volume))?.id;
            output.note("counting the chunks ...");
            client.cluster().remove_volume(volume).await?;
            let done = Changed { volume, administrative: Administrative::Out };
            output.show(&done, |d| {
                format!("volume {} is out and empty: its disk may be pulled", d.volume)
            })?;
        }
        VolumeAction::Wipe { path } => wipe::run(&client.cluster(), &path, output).await?,
        VolumeAction::Rebuild { volume, force, no_wait } => {
            let map = client.cluster().map().await?;
            let volume = known(&map, VolumeId(volume))?;
            let out = volume.administrative == Administrative::Out;
            return rebuild::run(&client, volume.id, out, force, no_wait, output).await;
        }
    }
    Ok(Exit::Ok)
}

/// A volume, and how far it is rebuilt if it is lost.
#[derive(Serialize)]
struct Shown<'a> {
    #[serde(flatten)]
    volume: &'a Volume,
    #[serde(flatten)]
    kind: &'a model::VolumeKind,
    /// Null for a volume that is not lost, and for users who may not ask.
    rebuild: Option<Rebuild>,
}

/// A new count where that costs little. Only operators may ask, and only nodes of this release count.
async fn last_count(client: &Client) -> Option<Survey> {
    let mut survey = client.cluster().survey().await.ok()?;
    if survey.is_cheap() {
        survey = client.cluster().count(Duration::from_secs(2)).await.ok()?;
    }
    (survey.uncounted() == 0).then_some(survey)
}

/// A volume, and the chunks that the metadata names on it.
#[derive(Serialize)]
struct Counted<'a> {
    #[serde(flatten)]
    shown: Shown<'a>,
    /// Null without a count.
    load: Option<Load>,
    #[serde(skip)]
    is_spare: bool,
}

/// Volumes with their rebuilds. Only operators may ask for these, and all may list volumes.
async fn shown<'a>(client: &Client, map: &ClusterMap, volumes: &'a [Volume]) -> Vec<Shown<'a>> {
    let is_out = |volume: &Volume| volume.administrative == Administrative::Out;
    let is_whole =
        |volume: &Volume| !volume.exists() || (volume.liveness == Liveness::Up && !is_out(volume));
    let reports = match volumes.iter().all(is_whole) {
        true => None,
        false => client.cluster().status().await.ok(),
    };
    let leaders = reports
        .as_ref()
        .map(|reports| leaders(reports.iter().filter_map(|report| report.status.as_ref().ok())));
    let partitions: Vec<_> = map.partitions.iter().map(|partition| partition.id).collect();
    let shown = |volume: &'a Volume| {
        let rebuild = leaders.as_ref().map(|all| Rebuild::of(volume.id, &partitions, all));
        // One that is down is lost once partitions have searched for its chunks.
        let is_lost = |r: &Rebuild| is_out(volume) || r.searching < partitions.len();
        Shown {
            volume,
            kind: &volume.standing.kind,
            rebuild: rebuild.filter(|r| !is_whole(volume) && is_lost(r)),
        }
    };
    volumes.iter().map(shown).collect()
}

/// The new administrative state of a volume.
#[derive(Serialize)]
struct Changed {
    volume: VolumeId,
    administrative: Administrative,
}

/// Volumes that exist, all of them, before any is changed.
async fn checked(client: &Client, volumes: Vec<u32>) -> anyhow::Result<Vec<VolumeId>> {
    let map = client.cluster().map().await?;
    volumes.into_iter().map(|volume| Ok(known(&map, VolumeId(volume))?.id)).collect()
}

pub fn known(map: &ClusterMap, id: VolumeId) -> anyhow::Result<&Volume> {
    map.volume(id).ok_or_else(|| {
        let why = format!("there is no volume {id}; `cairn volume list` shows those there are");
        anyhow::Error::new(model::Error::new(ErrorKind::NotFound, Subject::Volume, why))
    })
}

/// The volume's score for new chunks, which is not known while it is down.
fn score(volume: &Volume) -> String {
    match volume.liveness {
        Liveness::Up => volume.score.to_string(),
        Liveness::Down => "-".to_owned(),
    }
}

fn table(volumes: &[Shown<'_>]) -> String {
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
    for Shown { volume, rebuild, .. } in volumes {
        table.row([
            volume.id.to_string(),
            volume_state(volume),
            score(volume),
            size::human(volume.free),
            size::human(volume.capacity),
            volume.class().map_or(volume.location.to_string(), |class| {
                format!("{} ({class})", volume.location)
            }),
            volume.address.clone(),
            rebuild.as_ref().map(Rebuild::progress).unwrap_or_default(),
        ]);
    }
    let trouble = volumes
        .iter()
        .map(|shown| shown.volume)
        .filter_map(|volume| Some(format!("volume {}: {}\n", volume.id, volume.trouble.as_ref()?)));
    let trouble: String = trouble.collect();
    table.render() + if trouble.is_empty() { "" } else { "\n" } + &trouble
}

/// The lines that a volume has only at times.
fn details(volume: &Volume, load: Option<Load>, is_spare: bool) -> String {
    let chunks = load.map(|Load { chunks, bytes }| match (volume.administrative, chunks) {
        (Administrative::Draining, _) if is_spare => "none left: it may be removed".to_owned(),
        (Administrative::Draining, _) => format!("{chunks} left, {}", size::human(bytes)),
        _ => format!("{chunks} in use, {}", size::human(bytes)),
    });
    let class = volume.class().map(ToString::to_string);
    let disk = volume.standing.drive.as_ref().map(|drive| {
        let fields = [&drive.path, &drive.model, &drive.serial].map(String::as_str);
        fields.into_iter().filter(|it| !it.is_empty()).collect::<Vec<_>>().join(", ")
    });
    let read = volume.vitals.scrub.as_ref().and_then(|scrub| scrub.read_since);
    let read = read.map(|since| format!("in full since {}", time::second(since / 1_000_000)));
    let lines = [("class", class), ("disk", disk), ("chunks", chunks), ("read", read)].into_iter();
    lines.filter_map(|(label, text)| Some(format!("{label:<10}{}\n", printable(&text?)))).collect()
}

fn text(Counted { shown: Shown { volume, rebuild, .. }, load, is_spare }: &Counted<'_>) -> String {
    let rebuild = rebuild.as_ref().map(|r| format!("rebuild   {}\n", r.progress()));
    format!(
        "volume    {}\nstate     {}\nscore     {}\nfree      {} ({})\ncapacity  {} ({})\n\
         location  {}\naddress   {}\nidentity  {}\n{}",
        volume.id,
        volume_state(volume),
        score(volume),
        volume.free,
        size::human(volume.free),
        volume.capacity,
        size::human(volume.capacity),
        volume.location,
        volume.address,
        volume.identity,
        details(volume, *load, *is_spare) + &rebuild.unwrap_or_default(),
    ) + &volume.trouble.as_ref().map_or(String::new(), |why| format!("trouble   {why}\n"))
}
