//! `cairn backup` and `cairn restore`.

use crate::{
    arguments::{BackupAction, BackupCommand, NewNode, RestoreCommand},
    command::common::session,
    daemon::{self, DataDir, shell_quote},
    failure::usage,
    output::{Output, TransferProgress, time, words},
};
use anyhow::Context;
use disk::OsDisk;
use futures::TryStreamExt;
use meta::{
    backup::{self, RestoreSource, VerifiedBackup},
    copies::FoundCopy,
};
use std::{
    fs::File,
    io::{Read, Write},
    path::{Path, PathBuf},
    sync::Arc,
};
use tempfile::NamedTempFile;

pub async fn backup(command: BackupCommand, output: Output) -> anyhow::Result<()> {
    if let Some(BackupAction::Check { file }) = &command.action {
        let verified = check(file).await?;
        return Ok(output.show(&verified, |verified| {
            format!("{} is valid: {}", file.display(), summary(verified))
        })?);
    }
    let path = command.file.or(command.out).ok_or_else(|| usage!("no output file given"))?;
    let context = || format!("cannot write {}", path.display());
    let (mut file, dir) = temporary_file(&path)?;
    if command.offline.is_empty() {
        let cluster = session::open(&command.access, output).await?.cluster();
        let (mut parts, mut progress) =
            (Box::pin(cluster.backup().await?), TransferProgress::new(output, "backup", None));
        while let Some(part) = parts.try_next().await? {
            file.write_all(&part).with_context(context)?;
            progress.advance(part.len() as u64);
        }
        progress.finish();
    } else {
        back_up_offline(&command.offline, file.as_file_mut()).await?;
        output.note("this backup lacks any changes that only the other metadata nodes had");
    }
    file.as_file().sync_all().with_context(context)?;
    let verified = check(file.path()).await?;
    file.persist(&path)
        .map_err(Into::into)
        .and_then(|_| File::open(dir)?.sync_all())
        .with_context(context)?;
    Ok(output
        .show(&verified, |verified| format!("wrote {}: {}", path.display(), summary(verified)))?)
}

/// Creates a private temporary file that can replace `path`. Returns it with its directory.
fn temporary_file(path: &Path) -> anyhow::Result<(NamedTempFile, PathBuf)> {
    let mut magic = Vec::new();
    if File::open(path).is_ok_and(|existing| {
        existing.take(7).read_to_end(&mut magic).is_err() || !b"CAIRNBK".starts_with(&magic)
    }) {
        return Err(usage!("{} exists and is not a backup: choose another file", path.display()));
    }
    let dir = std::path::absolute(path)?.parent().unwrap_or(Path::new("/")).to_owned();
    let file = tempfile::Builder::new().prefix(".cairn-backup-").tempfile_in(&dir);
    Ok((file.with_context(|| format!("cannot write into {}", dir.display()))?, dir))
}

async fn back_up_offline(dirs: &[PathBuf], out: &mut File) -> anyhow::Result<()> {
    // `cairn server` keeps its metadata node's directory in the subdirectory `meta`.
    let meta_dir = |dir: &PathBuf| {
        Some(dir.join("meta")).filter(|meta| meta.join("node.json").exists()).unwrap_or(dir.clone())
    };
    let configs = dirs
        .iter()
        .map(|dir| config(meta_dir(dir), "", "EC42"))
        .collect::<anyhow::Result<Vec<_>>>()?;
    match Box::pin(backup::offline(&configs, &node_environment(), out)).await {
        Err(error @ meta::Error::IncompleteBackup { .. }) => Err(error.into()),
        result => result.context(
            "cannot create the backup; stop the nodes first, and leave out any damaged directory",
        ),
    }
}

/// Turns a single server's copy of its metadata into a backup file in `scratch`.
pub async fn of_copy(copy: FoundCopy, scratch: &Path) -> anyhow::Result<NamedTempFile> {
    let dir = tempfile::tempdir_in(scratch)?.keep();
    let config = config(dir.clone(), "", "EC42")?;
    // The recovery looks for what has changed since the time of the backup.
    let time = copy.time();
    let is_intact = tokio::task::spawn_blocking(move || copy.extract(&OsDisk, &dir)).await??;
    anyhow::ensure!(is_intact, "it is damaged");
    let seams = meta::Seams { clock: Arc::new(move || time), ..node_environment() };
    let mut file = NamedTempFile::new_in(scratch)?;
    Box::pin(backup::offline(&[config], &seams, file.as_file_mut())).await?;
    Ok(file)
}

pub async fn check(path: &Path) -> anyhow::Result<VerifiedBackup> {
    let path = path.to_owned();
    Ok(tokio::task::spawn_blocking(move || backup::check(&OsDisk, &path)).await??)
}

fn summary(backup: &VerifiedBackup) -> String {
    format!(
        "{} and {} of cluster {} at {}, {}",
        words::format_count(backup.containers, "bucket"),
        words::format_count(backup.versions, "version"),
        backup.header.cluster,
        time::rfc3339_from_seconds(backup.header.time / 1_000_000),
        words::format_bytes(backup.bytes)
    )
}

pub async fn restore(command: RestoreCommand, output: Output) -> anyhow::Result<()> {
    restore_node(RestoreSource::Backup(&command.file), &command.node, ("EC42", None), output).await
}

/// Writes the restored node and prints the next steps. The default policy and the partition count apply only
/// if there is no backup.
pub async fn restore_node(
    origin: RestoreSource<'_>,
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
    let restored = Box::pin(backup::restore(origin, &config, &node_environment())).await?;
    if restored.backup.is_some() {
        output.note(
            "warning: rights are as they were at the backup. Deleted users and access keys work again; \
             newer policies, Denies and changes of KMS keys are lost. All temporary keys have ended. \
             Repeat those changes, or run `cairn apply FILE`, before clients connect",
        );
    }
    Ok(output.show(&restored, |restored| {
        format!(
            "restored {}\nStart the node with the old cluster's secret (or start `cairn server`, if this is its `meta` directory):\n  cairn meta --data {} --listen {address} --secret FILE\nThen `cairn recovery show` prints the next step.",
            restored.backup.as_ref().map_or(format!("cluster {} without metadata", restored.cluster), summary),
            shell_quote(data.path())
        )
    })?)
}

fn config(dir: PathBuf, address: &str, policy: &str) -> anyhow::Result<meta::Config> {
    Ok(meta::Config::new(dir, address.to_owned(), policy.parse()?))
}

fn node_environment() -> meta::Seams {
    daemon::seams(Arc::new(transport::TcpConnector), 32 << 20)
}
