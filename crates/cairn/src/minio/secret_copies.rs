//! Keeps the secret on each disk of `minio server DIR{1...4}`. A container mounts nothing else, so the secret would be
//! lost with the first disk.

use super::directory::is_volume;
use crate::{
    config::{MinioStore, ServerSettings},
    failure::chain,
};
use anyhow::{Context, Result};
use chunk::ChunkServer;
use client::Credentials;
use disk::{Disk, OsDisk};
use futures::future::join_all;
use std::{
    collections::BTreeSet,
    fs::{self, DirBuilder},
    os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt},
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};
use transport::Secret;

const FILE: &str = "secret";

/// How long a disk may delay the start.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// How often the served volumes are searched for a new disk. That touches no disk.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The directory of the copy on a volume's disk, if the volume is of that form.
fn directory_beside(volume: &Path) -> Option<PathBuf> {
    volume.ends_with(chunk::DISK_VOLUME).then(|| volume.with_file_name(Credentials::MINIO_DATA))
}

/// Whether the settings name a secret other than the data directory's own and its copies.
pub fn has_named_secret(config: &ServerSettings) -> bool {
    let Some(path) = &config.secret else { return false };
    // A link from a disk to a secret elsewhere does not make that secret a copy.
    let in_resolved = |file: &Path| Some(resolve(file.parent()?).join(file.file_name()?));
    let names = [Some(resolve(path)), in_resolved(path)];
    let copies = config.chunk.volumes.iter().filter_map(|volume| directory_beside(&volume.path));
    let mut directories = [config.data.clone()].into_iter().chain(copies);
    !directories.any(|directory| names.contains(&Some(resolve(&directory).join(FILE))))
}

/// Follows the links of a path, whose end may be missing with its disk.
fn resolve(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    path.canonicalize().unwrap_or_else(|_| match (path.parent(), path.file_name()) {
        (Some(parent), Some(name)) if name == Credentials::HIDDEN_DATA => {
            resolve(parent).join(Credentials::MINIO_DATA)
        }
        (Some(parent), Some(name)) => resolve(parent).join(name),
        _ => path.clone(),
    })
}

fn file_id(path: &Path) -> Option<(u64, u64)> {
    path.metadata().ok().map(|file| (file.dev(), file.ino()))
}

/// Gives a data directory without a secret the one that most disks have. A disk that was away may have an older one.
pub(super) fn restore(config: &ServerSettings) -> Result<()> {
    let own = config.data.join(FILE);
    if has_named_secret(config) || own.exists() {
        return Ok(());
    }
    let volumes = config.chunk.volumes.iter().map(|volume| &volume.path);
    let files = volumes.filter_map(|volume| {
        let file = directory_beside(volume)?.join(FILE);
        (is_volume(volume) && file.exists()).then_some(file)
    });
    let mut secrets = Vec::new();
    let mut failure = None;
    for file in files {
        match read_copy(&file) {
            Ok(secret) => secrets.push(secret),
            Err(error) => failure = Some(error),
        }
    }
    let count = |secret: &&Secret| secrets.iter().filter(|other| other == secret).count();
    let Some(secret) = secrets.iter().max_by_key(count) else {
        let missing = format!("{} is missing, and no copy can be read", own.display());
        return failure.map_or(Ok(()), |error| Err(error.context(missing)));
    };
    secret.write(&own)?;
    tracing::warn!("{} was missing, and is restored from the other disks", own.display());
    Ok(())
}

fn read_copy(file: &Path) -> Result<Secret> {
    // Kubernetes' `fsGroup` sets this mode whenever it mounts a volume.
    if file.metadata().is_ok_and(|file| file.permissions().mode() & 0o777 == 0o660) {
        let _ = fs::set_permissions(file, PermissionsExt::from_mode(0o600));
    }
    Ok(Secret::read(file)?)
}

/// The copies on the disks that a server serves. An empty mount point, or the disk of another store, gets none.
pub struct SecretCopies {
    contents: CopyContents,
    /// The identities of the volumes whose disks this run has written to.
    written: BTreeSet<String>,
}

#[derive(Clone)]
struct CopyContents {
    data: PathBuf,
    /// `None` if the operator keeps the secret elsewhere.
    secret: Option<Secret>,
    /// The file that the settings name.
    named: Option<PathBuf>,
    /// A start without the first disk needs the store's defaults before it has the metadata.
    kind: Option<MinioStore>,
}

impl SecretCopies {
    pub async fn write(config: &ServerSettings, secret: &Secret, server: &ChunkServer) -> Self {
        let secret = (!has_named_secret(config)).then(|| secret.clone());
        let has_disks = config.chunk.volumes.iter().any(|it| directory_beside(&it.path).is_some());
        if has_disks && secret.is_some() {
            tracing::warn!(
                "each disk keeps the store's secret, so that any disk may fail. Whoever gets the \
                 disks can therefore read encrypted objects. To keep the secret elsewhere, copy {} \
                 and name the copy in CAIRN_SECRET_FILE",
                config.data.join(FILE).display()
            );
        }
        let contents = CopyContents {
            data: config.data.clone(),
            secret,
            named: config.secret.clone(),
            kind: config.minio_store,
        };
        let mut copies = Self { contents, written: BTreeSet::new() };
        copies.write_to_new_disks(server).await;
        copies
    }

    /// Writes to the disks that return or are replaced. Never returns.
    pub async fn watch<T>(mut self, server: &ChunkServer) -> T {
        loop {
            sleep(POLL_INTERVAL).await;
            self.write_to_new_disks(server).await;
        }
    }

    async fn write_to_new_disks(&mut self, server: &ChunkServer) {
        let mut writes = Vec::new();
        for volume in server.volumes().all() {
            let Some(directory) = directory_beside(volume.path()) else { continue };
            if self.written.insert(volume.identity().identity) {
                writes.push(self.contents.clone().write_in_time(directory));
            }
        }
        join_all(writes).await;
    }
}

impl CopyContents {
    async fn write_in_time(self, directory: PathBuf) {
        let name = directory.display().to_string();
        let write = spawn_blocking(move || self.write(&directory));
        let cause = match timeout(WRITE_TIMEOUT, write).await {
            Ok(Ok(Ok(()))) => return,
            Ok(Ok(Err(error))) => chain(&error),
            Ok(Err(_)) | Err(_) => "the disk does not respond".to_owned(),
        };
        tracing::warn!("cannot keep the secret in {name}: {cause}; the next start tries again");
    }

    fn write(&self, directory: &Path) -> Result<()> {
        if !directory.exists() {
            DirBuilder::new().mode(0o700).create(directory)?;
            OsDisk.sync_dir(&directory.with_file_name("."))?;
        }
        if let Some(kind) = self.kind.filter(|kind| MinioStore::read(directory) != Some(*kind)) {
            kind.write(directory)?;
        }
        let file = directory.join(FILE);
        let Some(secret) = &self.secret else {
            if file.exists() && file_id(&file) != self.named.as_deref().and_then(file_id) {
                tracing::warn!(
                    "{} still has the secret: delete it, since CAIRN_SECRET_FILE names another file",
                    file.display()
                );
            }
            return Ok(());
        };
        // The operator may be rotating the data directory's own file.
        if directory.canonicalize()? == self.data.canonicalize()? {
            return Ok(());
        }
        replace_copy(&file, secret).with_context(|| format!("cannot write {}", file.display()))
    }
}

fn replace_copy(file: &Path, secret: &Secret) -> Result<()> {
    if let Ok(old) = read_copy(file) {
        if old == *secret {
            return Ok(());
        }
        // Each step of a rotation keeps a secret of the step before. Any other copy may be the last of the right one.
        let old_fingerprints = old.fingerprints();
        if !secret.fingerprints().iter().any(|new| old_fingerprints.contains(new)) {
            let kept = file.with_extension(old_fingerprints.join("-"));
            fs::rename(file, &kept)?;
            tracing::warn!(
                "{} had another secret, which is now in {}",
                file.display(),
                kept.display()
            );
        }
    }
    let temporary = file.with_extension("new");
    if temporary.exists() {
        fs::remove_file(&temporary)?;
    }
    secret.write(&temporary)?;
    fs::rename(&temporary, file)?;
    Ok(OsDisk.sync_dir(&file.with_file_name("."))?)
}
