//! `cairn host`.

use super::{moves, session};
use crate::{
    arguments::{HostAction, HostCommand},
    failure::Exit,
    output::{Output, time},
};
use diagnosis::{domain, volumes_in};
use model::{Administrative, VolumeId};
use serde::Serialize;
use std::time::Duration;

/// A pause that began or ended.
#[derive(Serialize)]
struct Paused {
    host: String,
    volumes: Vec<VolumeId>,
    seconds: u64,
}

pub async fn run(command: HostCommand, output: Output) -> anyhow::Result<Exit> {
    let cluster = session::open(&command.access, output).await?.cluster();
    let map = cluster.map().await?;
    let (HostAction::Drain { host, .. }
    | HostAction::Pause { host, .. }
    | HostAction::Resume { host }) = &command.action;
    let host = domain(&map, host)?;
    let in_service = volumes_in(&map, &host).filter(|it| it.administrative != Administrative::Out);
    let volumes: Vec<_> = in_service.map(|volume| volume.id).collect();
    let seconds = match &command.action {
        HostAction::Drain { moving, .. } => {
            return moves::drain(&cluster, &volumes, moving, output).await;
        }
        HostAction::Pause { time, .. } => time.0.as_secs().max(1),
        HostAction::Resume { .. } => 0,
    };
    for volume in &volumes {
        cluster.pause_volume(*volume, Duration::from_secs(seconds)).await?;
    }
    output.show(&Paused { host, volumes, seconds }, |Paused { host, .. }| match seconds {
        0 => format!("{host} is not paused"),
        _ => format!(
            "{host} may be off for {} without repair; health counts it as off",
            time::span(seconds)
        ),
    })?;
    Ok(Exit::Ok)
}
