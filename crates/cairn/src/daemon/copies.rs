//! The copies of a single server's metadata on its data disks, and the start that takes one over.

use super::{
    auto_upgrade::shell_quote,
    data_dir::DataDir,
    lost_metadata::{is_served_elsewhere, rejoin_if_lost, rescue_command},
    server_files::{SERVER_FILES, check_secret_of_copy},
};
use crate::{config::ServerSettings, output::time};
use anyhow::Context;
use chunk::ChunkServer;
use disk::OsDisk;
use meta::copies::{CopySettings, CopyTarget, Start, Takeover, VolumeDir, find_copies, plan_start};
use std::{path::PathBuf, sync::Arc};
use tokio::task::spawn_blocking;

/// An empty file that says that the credentials file may be lost or outdated, because the metadata was taken over.
pub const TAKEN_OVER: &str = "taken-over";

pub fn settings(config: &ServerSettings, server: &ChunkServer) -> CopySettings {
    let volumes = server.volumes().clone();
    let target = |volume: Arc<chunk::volume::Volume>| {
        let identity = volume.identity();
        Some(CopyTarget {
            dir: VolumeDir { disk: volume.local_disk()?.clone(), path: volume.path().to_owned() },
            cluster: identity.id.and(identity.cluster),
            identity: identity.identity,
            is_working: volume.health().problem().is_none(),
        })
    };
    CopySettings {
        lag: config.metadata_lag,
        targets: Arc::new(move || volumes.all().into_iter().filter_map(target).collect()),
        server_files: &SERVER_FILES,
    }
}

/// The directories of the configured volumes that are not remote.
pub fn local_volumes(config: &ServerSettings) -> Vec<PathBuf> {
    let local = config.chunk.volumes.iter().filter(|volume| volume.remote.is_none());
    local.map(|volume| std::path::absolute(&volume.path).unwrap_or(volume.path.clone())).collect()
}

/// Replaces the metadata with its newest copy if it is missing, damaged or older.
pub async fn take_over_if_needed(
    config: &mut ServerSettings,
    data: &DataDir,
) -> anyhow::Result<()> {
    let meta = data.path().join("meta");
    let volumes = local_volumes(config).into_iter();
    let copies =
        find_copies(volumes.map(|path| VolumeDir { disk: Arc::new(OsDisk), path }).collect());
    let mut copies = copies.await;
    let dir = meta.clone();
    let plan = move || {
        copies.retain(|copy| !is_served_elsewhere(copy.volume()));
        plan_start(&OsDisk, &dir, copies)
    };
    let Start::Takeover(takeover) = spawn_blocking(plan).await?? else { return Ok(()) };
    if !takeover.has_quorum() {
        // A server keeps a few copies if their disks were away when it got peers.
        let has_cluster = !config.peers.is_empty()
            || (rejoin_if_lost(config, data.path()).await.is_ok()
                && !config.metadata.join().is_empty());
        anyhow::ensure!(has_cluster, too_few_copies(config, data, &takeover));
        return Ok(());
    }
    for copy in takeover.copies().iter().take(1) {
        check_secret_of_copy(config, data, copy.fingerprints())?;
    }
    let refusal = too_few_copies(config, data, &takeover);
    tracing::warn!(
        "the metadata in {} {}: taking over its newest copy",
        meta.display(),
        takeover.reason
    );
    let marker = data.path().join(TAKEN_OVER);
    let run = move || {
        disk::replace_file(&OsDisk, &marker, b"")
            .with_context(|| format!("cannot write {}", marker.display()))?;
        let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
        let aside = format!("replaced-{}", now.as_millis());
        let copy = match takeover.run(&OsDisk, &meta, &aside, &SERVER_FILES) {
            Err(meta::Error::TooFewCopies { .. }) => anyhow::bail!(refusal),
            copy => copy?,
        };
        tracing::warn!(
            "the metadata is back from {}, with the changes until {}",
            copy.volume().display(),
            time::rfc3339(copy.time())
        );
        let aside = meta.join(aside);
        if aside.exists() {
            tracing::warn!("{} has the replaced metadata, and can be deleted", aside.display());
        }
        Ok(())
    };
    spawn_blocking(run).await?
}

fn too_few_copies(config: &ServerSettings, data: &DataDir, takeover: &Takeover) -> String {
    let meta = data.path().join("meta");
    let has_copy = |path: &PathBuf| takeover.copies().iter().any(|copy| copy.volume() == path);
    let (with_copy, without): (Vec<_>, Vec<_>) =
        local_volumes(config).into_iter().partition(has_copy);
    let first_step = match without.is_empty() {
        true => "If a data disk is not in the settings, add it".to_owned(),
        false => {
            let paths = Vec::from_iter(without.iter().map(|path| shell_quote(path)));
            format!(
                "There is none on {}: if such a disk only is not mounted, mount it",
                paths.join(", ")
            )
        }
    };
    let mut command = rescue_command(config, &meta);
    if meta.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
        let meta = shell_quote(&meta);
        command = format!("mv {meta} {meta}-old && {command}");
    }
    format!(
        "the metadata in {} {}, and its copies on {} are too few, or too damaged, to be sure that \
         one has the last changes. {first_step}, and start again. Otherwise restore the newest \
         copy with `{command}`",
        meta.display(),
        takeover.reason,
        crate::output::words::format_count(with_copy.len() as u64, "data disk"),
    )
}
