//! `cairn garbage`.

use super::{session, volume::known, worker};
use crate::{
    arguments::{GarbageAction, GarbageCommand},
    output::{Output, printable, size},
};
use client::{Garbage, VolumeId, Worker};
use futures::TryStreamExt;
use serde_json::json;

pub async fn run(command: GarbageCommand, output: Output) -> anyhow::Result<()> {
    let cluster = session::open(&command.access, output).await?.cluster();
    let (GarbageAction::List { volume } | GarbageAction::Allow { volume }) = command.action;
    let volume = known(&*cluster.map().await?, VolumeId(volume))?.id;
    if let GarbageAction::Allow { .. } = command.action {
        cluster.allow_garbage(volume).await?;
        worker::pass(&cluster, Worker::Comparison, None, output).await?;
        let done =
            format!("a comparison has begun, and may collect all garbage of volume {volume}");
        return Ok(output.show(&json!({ "volume": volume }), |_| done)?);
    }
    let (mut pages, mut chunks, mut bytes) = (cluster.garbage(volume).await?, 0, 0);
    while let Some(page) = pages.try_next().await? {
        chunks += page.len() as u64;
        bytes += page.iter().map(|it| it.bytes).sum::<u64>();
        output.list(&page, |page| page.iter().map(line).collect())?;
    }
    output.note(&format!(
        "{} without an owner, {}",
        size::count(chunks, "chunk"),
        size::human(bytes)
    ));
    Ok(())
}

fn line(Garbage { chunk, in_trash, bytes, written_for }: &Garbage) -> String {
    let place = if *in_trash { "in the trash" } else { "on the volume" };
    let object = printable(written_for.as_deref().unwrap_or("(its footer cannot be read)"));
    format!("{chunk}  {:>10}  {place:<13}  {object}\n", size::human(*bytes))
}
