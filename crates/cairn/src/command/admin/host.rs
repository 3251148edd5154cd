//! `cairn host`.

use super::{moves, rebuild, volume};
use crate::{
    arguments::{HostAction, HostCommand},
    command::common::session,
    failure::Exit,
    output::{Output, time},
};
use model::VolumeId;
use operate::tasks::volumes::Host;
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
    let host = Host::find(&map, host)?;
    let (name, volumes) = (&host.name, host.in_service());
    let all_volumes: Vec<_> = host.volumes.iter().map(|volume| volume.id).collect();
    let seconds = match &command.action {
        HostAction::Drain { options, .. } => {
            return moves::drain(&cluster, &volumes, options, output).await;
        }
        HostAction::Rebuild { options, .. } => {
            let lost = host.lost_volumes(options.force);
            let kept = all_volumes.iter().filter(|id| !lost.contains(id)).map(ToString::to_string);
            let kept = Vec::from_iter(kept).join(" ");
            if !kept.is_empty() {
                output
                    .note(&format!("these volumes of {name} are up, and stay in service: {kept}"));
            }
            return rebuild::run_for_host(&client, &lost, options, output).await;
        }
        HostAction::Remove { .. } => return volume::remove(&client, &all_volumes, output).await,
        HostAction::Pause { time, .. } => time.0.as_secs().max(1),
        HostAction::Resume { .. } => 0,
    };
    host.pause(&cluster, Duration::from_secs(seconds)).await?;
    output.show(
        &PausedHostView { host: host.name, volumes, seconds },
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
