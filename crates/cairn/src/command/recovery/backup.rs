//! `cairn backup`.

use super::sources::{Machine, explain, request, shell_words};
use crate::{
    arguments::{BackupAction, BackupCommand},
    command::common::session,
    daemon::shell_quote,
    failure::usage,
    output::{Output, TransferProgress, time, words},
};
use anyhow::Context;
use disk::{Disk, OsDisk};
use futures::TryStreamExt;
use meta::backup::{self, BackupHeader, VerifiedBackup};
use operator::ClientExt;
use recovery::restore::{self, Plan, Source};
use serde::Serialize;
use std::{
    fs::File,
    io::{ErrorKind, Read, Write},
    path::{Path, PathBuf},
};
use tempfile::NamedTempFile;

#[derive(Serialize)]
struct WrittenBackup {
    #[serde(flatten)]
    backup: VerifiedBackup,
    /// Only for an offline backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    plan: Option<Plan>,
}

pub async fn backup(command: BackupCommand, output: Output) -> anyhow::Result<()> {
    if let Some(BackupAction::Check { file }) = &command.action {
        let verified = check(file).await?;
        return Ok(output.show(&verified, |verified| {
            format!(
                "{} is valid: {}\nOnly this file was checked. The objects' data is not in it, but on the volumes.",
                file.display(),
                summary(verified)
            )
        })?);
    }
    let path = command.file.clone().or(command.out.clone());
    let path = path.ok_or_else(|| usage!("no output file given"))?;
    let context = || format!("cannot write {}", path.display());
    let (mut file, dir) = temporary_file(&path)?;
    let plan = if command.offline.is_empty() {
        let cluster = session::open(&command.access, output).await?.cluster();
        let (mut parts, mut progress) =
            (Box::pin(cluster.backup().await?), TransferProgress::new(output, "backup", None));
        while let Some(part) = parts.try_next().await? {
            file.write_all(&part).with_context(context)?;
            progress.advance(part.len() as u64);
        }
        progress.finish();
        None
    } else {
        let plan = back_up_offline(&command, &path, file.path(), output).await?;
        output.note(&plan.text());
        Some(plan)
    };
    file.as_file().sync_all().with_context(context)?;
    let verified = check(file.path()).await?;
    check_replaceable(&path, &verified.header, plan.is_some())?;
    file.persist(&path)
        .map_err(Into::into)
        .and_then(|_| File::open(dir)?.sync_all())
        .with_context(context)?;
    Ok(output.show(&WrittenBackup { backup: verified, plan }, |written| {
        let mut text = format!("wrote {}: {}", path.display(), summary(&written.backup));
        if written.plan.is_some() {
            let file = shell_quote(&path);
            text += &format!("\nNext: `cairn restore {file} --data DIR --address HOST:PORT`");
        }
        text
    })?)
}

/// The header of the backup at `path`. `None` if there is no file, or one that ends before it names a cluster.
fn existing_backup(path: &Path) -> anyhow::Result<Option<BackupHeader>> {
    let mut bytes = Vec::new();
    let limit = backup::HEADER_BYTES as u64;
    match File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => {
            return Err(usage!("cannot read {}: {error}; choose another file", path.display()));
        }
        Ok(_) => {}
    }
    let header = BackupHeader::decode(&bytes);
    let is_cut =
        bytes.len() < backup::HEADER_BYTES && bytes.iter().zip(b"CAIRNBK").all(|(a, b)| a == b);
    if header.is_none() && !is_cut {
        return Err(usage!("{} exists and is not a backup: choose another file", path.display()));
    }
    Ok(header)
}

/// Keeps a backup that knows what the new one does not. A running cluster has its newest state, whatever its clock says.
fn check_replaceable(path: &Path, new: &BackupHeader, is_offline: bool) -> anyhow::Result<()> {
    let Some(old) = existing_backup(path)? else { return Ok(()) };
    let name = path.display();
    if old.cluster != new.cluster {
        return Err(usage!(
            "{name} is a backup of another cluster ({}) than this one ({}), and is left unchanged. If you \
             expected the same cluster, check that the server's disks are mounted. Otherwise choose another file",
            old.cluster,
            new.cluster
        ));
    }
    if is_offline && old.time > new.time {
        return Err(usage!(
            "{name} is newer than the sources, and is left unchanged: choose another file"
        ));
    }
    Ok(())
}

/// Creates a private temporary file that can replace `path`. Returns it with its directory.
fn temporary_file(path: &Path) -> anyhow::Result<(NamedTempFile, PathBuf)> {
    OsDisk.check_mounted(path)?;
    existing_backup(path)?;
    let dir = std::path::absolute(path)?.parent().unwrap_or(Path::new("/")).to_owned();
    let file = tempfile::Builder::new().prefix(".cairn-backup-").tempfile_in(&dir);
    Ok((file.with_context(|| format!("cannot write into {}", dir.display()))?, dir))
}

/// Writes the newest state of each partition into the empty file `out`, which will be `path`.
async fn back_up_offline(
    command: &BackupCommand,
    path: &Path,
    out: &Path,
    output: Output,
) -> anyhow::Result<Plan> {
    let request = request(&command.offline, command.accept_loss);
    if request.sources.iter().any(|source| matches!(source, Source::Server(_))) {
        return Err(usage!(
            "--offline contacts no server: pass addresses to `cairn restore SOURCE... --data DIR \
             --address HOST:PORT`"
        ));
    }
    let machine = Machine::new(path, None)?;
    let note = |line: &str| output.note(line);
    let sources = shell_words(&command.offline);
    let advised = |servers: &[String], accept_loss: bool| match servers {
        [] => {
            let order = if accept_loss { " --accept-loss" } else { "" };
            format!("cairn backup --offline {sources} --out {}{order}", shell_quote(path))
        }
        _ => format!(
            "cairn restore {sources} {} --secret SECRET_FILE --data DIR --address HOST:PORT",
            shell_words(servers)
        ),
    };
    let written = restore::back_up(&request, out, &machine.environment, &note).await;
    written.map_err(|error| explain(error, advised))
}

async fn check(path: &Path) -> anyhow::Result<VerifiedBackup> {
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
