//! `cairn host`.

use super::{moves, rebuild, volume};
use crate::{
    arguments::{HostAction, HostCommand},
    command::common::session,
    failure::Exit,
    output::{Output, time},
};
use diagnosis::{domain, volumes_in};
use model::{Administrative, VolumeId};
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
            return rebuild::run(&client, &all_volumes, options, output).await;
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
