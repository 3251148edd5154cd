//! `cairn backup` and `cairn restore`.

use super::session;
use crate::{
    arguments::{BackupAction, BackupCommand, NewNode, RestoreCommand},
    daemon::{self, DataDir, quoted},
    failure::usage,
    output::{Output, Progress, size, time},
};
use anyhow::Context;
use disk::OsDisk;
use futures::TryStreamExt;
use meta::backup::{self, Checked, Origin};
use std::{
    fs::File,
    io::{Read, Write},
    path::{Path, PathBuf},
    sync::Arc,
};
use tempfile::NamedTempFile;

pub async fn backup(command: BackupCommand, output: Output) -> anyhow::Result<()> {
    if let Some(BackupAction::Check { file }) = &command.action {
        let checked = check(file).await?;
        return Ok(
            output.show(&checked, |it| format!("{} is whole: {}", file.display(), words(it)))?
        );
    }
    let path = command.file.or(command.out).ok_or_else(|| usage!("name the file to write"))?;
    let unwritten = || format!("cannot write {}", path.display());
    let (mut file, dir) = beside(&path)?;
    if command.offline.is_empty() {
        let cluster = session::open(&command.access, output).await?.cluster();
        let (mut parts, mut progress) =
            (Box::pin(cluster.backup().await?), Progress::new(output, "backup", None));
        while let Some(part) = parts.try_next().await? {
            file.write_all(&part).with_context(unwritten)?;
            progress.advance(part.len() as u64);
        }
        progress.finish();
    } else {
        offline(&command.offline, file.as_file_mut()).await?;
        output.note("changes that only the other metadata nodes had are missing in this backup");
    }
    file.as_file().sync_all().with_context(unwritten)?;
    let checked = check(file.path()).await?;
    file.persist(&path)
        .map_err(Into::into)
        .and_then(|_| File::open(dir)?.sync_all())
        .with_context(unwritten)?;
    Ok(output.show(&checked, |it| format!("wrote {}: {}", path.display(), words(it)))?)
}

/// A private file that can take the place of `path`, and their directory.
fn beside(path: &Path) -> anyhow::Result<(NamedTempFile, PathBuf)> {
    let mut start = Vec::new();
    if File::open(path).is_ok_and(|there| {
        there.take(7).read_to_end(&mut start).is_err() || !b"CAIRNBK".starts_with(&start)
    }) {
        return Err(usage!("{} exists and is no backup: name another file", path.display()));
    }
    let dir = std::path::absolute(path)?.parent().unwrap_or(Path::new("/")).to_owned();
    let file = tempfile::Builder::new().prefix(".cairn-backup-").tempfile_in(&dir);
    Ok((file.with_context(|| format!("cannot write into {}", dir.display()))?, dir))
}

async fn offline(dirs: &[PathBuf], out: &mut File) -> anyhow::Result<()> {
    // The directory of `cairn server` has the node's in it.
    let inner = |dir: &PathBuf| {
        Some(dir.join("meta")).filter(|it| it.join("node.json").exists()).unwrap_or(dir.clone())
    };
    let configs = dirs
        .iter()
        .map(|dir| config(inner(dir), "", "EC42"))
        .collect::<anyhow::Result<Vec<_>>>()?;
    let made = Box::pin(backup::offline(&configs, &seams(), out)).await;
    made.context("no backup was made; the nodes must be stopped, and a damaged directory left out")
}

pub async fn check(path: &Path) -> anyhow::Result<Checked> {
    let path = path.to_owned();
    Ok(tokio::task::spawn_blocking(move || backup::check(&OsDisk, &path)).await??)
}

fn words(backup: &Checked) -> String {
    format!(
        "{} and {} of cluster {} at {}, {}",
        size::count(backup.containers, "container"),
        size::count(backup.versions, "version"),
        backup.header.cluster,
        time::second(backup.header.time / 1_000_000),
        size::human(backup.bytes)
    )
}

pub async fn restore(command: RestoreCommand, output: Output) -> anyhow::Result<()> {
    make_node(Origin::Backup(&command.file), &command.node, ("EC42", None), output).await
}

/// Writes the node, and tells the next steps. The default policy and the partitions are those of metadata
/// without a backup.
pub async fn make_node(
    origin: Origin<'_>,
    node: &NewNode,
    (policy, partitions): (&str, Option<u32>),
    output: Output,
) -> anyhow::Result<()> {
    let NewNode { data, address } = node;
    if address
        .rsplit_once(':')
        .is_none_or(|(host, port)| host.is_empty() || port.parse::<u16>().is_err())
    {
        return Err(usage!("{address:?} is not an address: write HOST:PORT, as in meta1:7800"));
    }
    let data = DataDir::open(data)?;
    output.note(&format!("restoring into {} ...", data.path().display()));
    let mut config = config(data.path().to_owned(), address, policy)?;
    config.partitions = partitions.unwrap_or(config.partitions);
    let restored = Box::pin(backup::restore(origin, &config, &seams())).await?;
    Ok(output.show(&restored, |restored| {
        format!(
            "restored {}\nStart the node with the old cluster's secret, or `cairn server` if this is its `meta`:\n  \
             cairn meta --data {} --listen {address} --secret FILE\nThen `cairn recovery show` tells the next step.",
            restored.backup.as_ref().map_or(format!("cluster {} without metadata", restored.cluster), words),
            quoted(data.path())
        )
    })?)
}

fn config(dir: PathBuf, address: &str, policy: &str) -> anyhow::Result<meta::Config> {
    Ok(meta::Config::new(dir, address.to_owned(), policy.parse()?))
}

fn seams() -> meta::Seams {
    daemon::seams(Arc::new(transport::TcpConnector), 32 << 20)
}
