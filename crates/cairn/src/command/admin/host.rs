//! `cairn host`.

use super::{moves, rebuild, volume};
use crate::{
    arguments::{HostAction, HostCommand},
    command::common::session,
    failure::Exit,
    output::{Output, time},
};
use diagnosis::{domain, volumes_in};
use model::{Administrative, Liveness, Volume, VolumeId};
use operator::ClientExt;
use serde::Serialize;
use std::time::Duration;

/// A host that was paused or resumed, for `--json`.
#[derive(Serialize)]
struct PausedHostView {
    host: String,
    volumes: Vec<VolumeId>,
    seconds: u64,
}

pub async fn run(command: HostCommand, output: Output) -> anyhow::Result<Exit> {
    let client = session::open(&command.access, output).await?;
    let cluster = client.cluster();
    let map = cluster.map().await?;
    let (HostAction::Drain { host, .. }
    | HostAction::Rebuild { host, .. }
    | HostAction::Remove { host }
    | HostAction::Pause { host, .. }
    | HostAction::Resume { host }) = &command.action;
    let host = domain(&map, host)?;
    let in_service =
        volumes_in(&map, &host).filter(|volume| volume.administrative != Administrative::Out);
    let volumes: Vec<_> = in_service.map(|volume| volume.id).collect();
    let all_volumes: Vec<_> = volumes_in(&map, &host).map(|volume| volume.id).collect();
    let seconds = match &command.action {
        HostAction::Drain { options, .. } => {
            return moves::drain(&cluster, &volumes, options, output).await;
        }
        HostAction::Rebuild { options, .. } => {
            let of_host: Vec<_> = volumes_in(&map, &host).collect();
            let lost = lost_volumes(&of_host, options.force);
            let kept = all_volumes.iter().filter(|id| !lost.contains(id)).map(ToString::to_string);
            let kept = Vec::from_iter(kept).join(" ");
            if !kept.is_empty() {
                output
                    .note(&format!("these volumes of {host} are up, and stay in service: {kept}"));
            }
            return rebuild::run_for_host(&client, &lost, options, output).await;
        }
        HostAction::Remove { .. } => return volume::remove(&client, &all_volumes, output).await,
        HostAction::Pause { time, .. } => time.0.as_secs().max(1),
        HostAction::Resume { .. } => 0,
    };
    for volume in &volumes {
        cluster.pause_volume(*volume, Duration::from_secs(seconds)).await?;
    }
    output.show(
        &PausedHostView { host, volumes, seconds },
        |PausedHostView { host, .. }| match seconds {
            0 => format!("resumed {host}: any pause has ended"),
            _ => format!(
                "paused {host}: it may be offline for {} without triggering repairs; health \
             checks count it as offline",
                time::format_duration(seconds)
            ),
        },
    )?;
    Ok(Exit::Ok)
}

/// The volumes that `host rebuild` gives up. A new machine may have taken over the host's name, so working volumes are
/// kept if the host also has volumes that are down. `force` gives up those that are not a successor's.
fn lost_volumes(of_host: &[&Volume], force: bool) -> Vec<VolumeId> {
    let down: Vec<_> = of_host.iter().filter(|volume| volume.liveness != Liveness::Up).collect();
    let is_successor = |volume: &Volume| {
        let replaces_one = down.iter().any(|old| old.location == volume.location);
        let is_elsewhere = down.iter().all(|old| old.address != volume.address);
        down.iter().all(|old| old.id < volume.id) && (replaces_one || is_elsewhere)
    };
    let is_lost = |volume: &Volume| {
        down.is_empty()
            || volume.liveness != Liveness::Up
            || volume.administrative == Administrative::Out
            || (force && !is_successor(volume))
    };
    of_host.iter().filter(|volume| is_lost(volume)).map(|volume| volume.id).collect()
}
