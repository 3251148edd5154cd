//! The copies of a single server's metadata on its data disks, and the start that takes one over.

use super::{
    auto_upgrade::shell_quote,
    data_dir::DataDir,
    lost_metadata::{is_served_elsewhere, rejoin_if_lost, restore_command},
    server_files::{SERVER_FILES, ensure_secret_of_copy, has_node},
};
use crate::{
    config::{MinioStore, ServerSettings},
    output::time,
    secret::KeeperHandle,
};
use anyhow::Context;
use chunk::{ChunkServer, identity::VolumeIdentity};
use disk::OsDisk;
use meta::copies::{
    CopySettings, CopyTarget, FoundCopy, Start, Takeover, VolumeDir, find_copies, plan_start,
};
use model::ClusterId;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::task::spawn_blocking;

/// An empty file that says that the credentials file may be lost or outdated, because the metadata was taken over.
pub const TAKEN_OVER: &str = "taken-over";

pub fn settings(
    config: &ServerSettings,
    server: &ChunkServer,
    shares: KeeperHandle,
) -> CopySettings {
    let volumes = server.volumes().clone();
    // The volumes of a container are often on one device, and are still removed one by one.
    let has_declared_disks = config.minio_store == Some(MinioStore::Disks);
    let data = std::path::absolute(&config.data).unwrap_or_else(|_| config.data.clone());
    let target = move |volume: Arc<chunk::volume::Volume>| {
        let identity = volume.identity();
        let is_beside_metadata = volume.path().parent().is_some_and(|disk| data.starts_with(disk));
        Some(CopyTarget {
            dir: VolumeDir { disk: volume.local_disk()?.clone(), path: volume.path().to_owned() },
            // A volume gets no copy until it has had the chance to get its share of the secret.
            cluster: identity
                .id
                .and(identity.cluster)
                .filter(|_| shares.has_visited(&identity.identity)),
            identity: identity.identity,
            is_working: volume.health().problem().is_none(),
            is_declared_disk: has_declared_disks && !is_beside_metadata,
        })
    };
    CopySettings {
        lag: config.metadata_lag,
        targets: Arc::new(move || volumes.all().into_iter().filter_map(&target).collect()),
        server_files: &SERVER_FILES,
        is_on_data_disk: has_declared_disks,
    }
}

/// Replaces the metadata with its newest copy if it is missing, damaged or older. Returns whether it did.
pub async fn take_over_if_needed(
    config: &mut ServerSettings,
    data: &DataDir,
) -> anyhow::Result<bool> {
    if !config.metadata.join().is_empty() && !has_node(data) {
        return Ok(false);
    }
    let meta = data.path().join("meta");
    let volumes =
        config.local_volumes().into_iter().map(|path| VolumeDir { disk: Arc::new(OsDisk), path });
    // A slower disk is compared once the server has opened it.
    let mut copies = find_copies(volumes.collect(), config.disk_patience()).await;
    let dir = meta.clone();
    let plan = move || {
        copies.retain(|copy| !is_served_elsewhere(copy.volume()));
        plan_start(&OsDisk, &dir, copies)
    };
    let takeover = match spawn_blocking(plan).await?? {
        Start::Ordinary => return Ok(false),
        Start::OtherCluster(cluster) => {
            return check_has_own_volume(config, data, cluster).map(|()| false);
        }
        Start::Takeover(takeover) => takeover,
    };
    if !takeover.has_quorum() {
        // A server keeps a few copies if their disks were away when it got peers.
        let has_cluster = !config.peers.is_empty()
            || (rejoin_if_lost(config, data.path()).await.is_ok()
                && !config.metadata.join().is_empty());
        anyhow::ensure!(has_cluster, too_few_copies(config, data, &takeover));
        return Ok(false);
    }
    if let Some(newest) = takeover.copies().first() {
        ensure_secret_of_copy(config, data, newest).await?;
    }
    tracing::warn!(
        "the metadata in {} {}: taking over its newest copy",
        meta.display(),
        takeover.reason
    );
    let marker = data.path().join(TAKEN_OVER);
    disk::replace_file(&OsDisk, &marker, b"")
        .with_context(|| format!("cannot write {}", marker.display()))?;
    let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
    let aside = format!("replaced-{}", now.as_millis());
    let aside_path = meta.join(&aside);
    let takeover = Arc::new(takeover);
    let running = takeover.clone();
    let run = move || running.run(&OsDisk, &meta, &aside, &SERVER_FILES).cloned();
    let copy = match spawn_blocking(run).await? {
        Err(meta::Error::TooFewCopies { .. }) => {
            anyhow::bail!(too_few_copies(config, data, &takeover))
        }
        copy => copy?,
    };
    tracing::warn!(
        "the metadata is back from {}, with the changes until {}",
        copy.volume().display(),
        time::rfc3339(copy.time())
    );
    if aside_path.exists() {
        tracing::warn!("{} has the replaced metadata, and can be deleted", aside_path.display());
    }
    Ok(true)
}

/// Completes the data directory of a server whose `meta` directory was restored from a copy.
pub fn restore_server_files(copy: &FoundCopy, meta: &Path) -> anyhow::Result<()> {
    let meta = std::path::absolute(meta)?;
    if !meta.ends_with("meta") {
        return Ok(());
    }
    let missing =
        Vec::from_iter(SERVER_FILES.into_iter().filter(|name| !meta.with_file_name(name).exists()));
    copy.write_server_files(&OsDisk, &meta, &missing)
        .and_then(|()| disk::replace_file(&OsDisk, &meta.with_file_name(TAKEN_OVER), b""))
        .with_context(|| format!("cannot write the server's files beside {}", meta.display()))
}

/// A start without metadata and before the data disks are mounted creates a new store in the mount points.
fn check_has_own_volume(
    config: &ServerSettings,
    data: &DataDir,
    other: ClusterId,
) -> anyhow::Result<()> {
    let cluster_of =
        |path: PathBuf| VolumeIdentity::read(&OsDisk, &path.join("volume.json")).ok()??.cluster;
    let has_own =
        config.local_volumes().into_iter().filter_map(cluster_of).any(|cluster| cluster != other);
    let [meta, record] = ["meta", "volumes.json"].map(|name| shell_quote(&data.path().join(name)));
    let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    anyhow::ensure!(
        has_own,
        "the volumes belong to another store ({other}) than the metadata in {meta}. If the data disks \
         are not mounted, mount them: a start without them has left that store in their mount \
         points. If they are mounted, and you want their store, run `mv {meta} {meta}-{now} && rm -f \
         {record}`, and start again"
    );
    Ok(())
}

fn too_few_copies(config: &ServerSettings, data: &DataDir, takeover: &Takeover) -> String {
    let meta = data.path().join("meta");
    let has_copy = |path: &PathBuf| takeover.copies().iter().any(|copy| copy.volume() == path);
    let (with_copy, without): (Vec<_>, Vec<_>) =
        config.local_volumes().into_iter().partition(has_copy);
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
    let mut command = restore_command(config, &meta, &[]) + " --accept-loss";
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
