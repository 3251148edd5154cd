//! `cairn garbage`: lists the orphan chunks of a volume, or allows reconciliation to delete them.

use super::volume::existing_ids;
use crate::{
    arguments::{GarbageAction, GarbageCommand},
    command::common::session,
    output::{Output, printable, words},
};
use client::admin::{Garbage, VolumeId};
use futures::TryStreamExt;
use operate::tasks::{volumes, workers};
use operator::{ClientExt, Cluster};
use serde_json::json;

pub async fn run(command: GarbageCommand, output: Output) -> anyhow::Result<()> {
    let client = session::open(&command.access, output).await?;
    let cluster = client.cluster();
    match command.action {
        GarbageAction::List { volume } => {
            let volume = volumes::find(&*cluster.map().await?, VolumeId(volume))?.id;
            list(&cluster, volume, output).await
        }
        GarbageAction::Allow { volumes } => {
            allow(&cluster, &existing_ids(&client, volumes).await?, output).await
        }
    }
}

async fn allow(cluster: &Cluster, volumes: &[VolumeId], output: Output) -> anyhow::Result<()> {
    workers::allow_garbage(cluster, volumes).await?;
    for volume in volumes {
        let message = format!(
            "started a comparison of metadata and disks, which may delete all orphan chunks \
             of volume {volume}"
        );
        output.show(&json!({ "volume": volume }), |_| message)?;
    }
    Ok(())
}

async fn list(cluster: &Cluster, volume: VolumeId, output: Output) -> anyhow::Result<()> {
    let (mut pages, mut chunks, mut bytes) = (cluster.garbage(volume).await?, 0, 0);
    while let Some(page) = pages.try_next().await? {
        chunks += page.len() as u64;
        bytes += page.iter().map(|chunk| chunk.bytes).sum::<u64>();
        output.list(&page, |page| page.iter().map(orphan_line).collect())?;
    }
    output.note(&format!(
        "{}, {}",
        words::format_count(chunks, "orphan chunk"),
        words::format_bytes(bytes)
    ));
    Ok(())
}

fn orphan_line(Garbage { chunk, in_trash, bytes, written_for }: &Garbage) -> String {
    let location = if *in_trash { "in the trash" } else { "on the volume" };
    let object = printable(written_for.as_deref().unwrap_or("(its footer cannot be read)"));
    format!("{chunk}  {:>10}  {location:<13}  {object}\n", words::format_bytes(*bytes))
}
