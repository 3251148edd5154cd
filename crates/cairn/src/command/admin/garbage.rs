//! `cairn garbage`: lists the orphan chunks of a volume, or allows reconciliation to delete them.

use super::{volume::find_volume, worker};
use crate::{
    arguments::{GarbageAction, GarbageCommand},
    command::common::session,
    output::{Output, printable, words},
};
use client::{Garbage, VolumeId, Worker};
use futures::TryStreamExt;
use serde_json::json;

pub async fn run(command: GarbageCommand, output: Output) -> anyhow::Result<()> {
    let cluster = session::open(&command.access, output).await?.cluster();
    let (GarbageAction::List { volume } | GarbageAction::Allow { volume }) = command.action;
    let volume = find_volume(&*cluster.map().await?, VolumeId(volume))?.id;
    if let GarbageAction::Allow { .. } = command.action {
        cluster.allow_garbage(volume).await?;
        worker::request_pass(&cluster, Worker::Comparison, None, output).await?;
        let message = format!(
            "started a comparison of metadata and disks, which may delete all orphan chunks \
             of volume {volume}"
        );
        return Ok(output.show(&json!({ "volume": volume }), |_| message)?);
    }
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
