//! The secret's files on the data disks. All functions but [`in_time`] block.

use super::{
    FILE, are_related,
    sharing::{Share, Sharing},
};
use anyhow::{Context, Result};
use chunk::{DISK_VOLUME, SHARE_FILE, identity::VolumeIdentity};
use client::Credentials;
use disk::{Disk, OsDisk};
use model::ClusterId;
use std::{
    cmp::Reverse,
    fs::{self, File},
    io::{self, ErrorKind, Write},
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    time::Duration,
};
use transport::Secret;

/// Far more than several sharings among 255 disks need.
const MAX_BYTES: u64 = 1 << 20;

/// Runs blocking work on a disk that may hang.
pub async fn in_time<T: Send + 'static>(
    timeout: Duration,
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let done = tokio::time::timeout(timeout, tokio::task::spawn_blocking(work)).await;
    done.ok().context("the disk does not respond")??
}

/// Leaves out damaged lines.
pub fn read_shares(volume: &Path) -> io::Result<Vec<Share>> {
    let bytes = match disk::read_file(&OsDisk, &volume.join(SHARE_FILE), MAX_BYTES) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidData) => {
            Vec::new()
        }
        read => read?,
    };
    Ok(bytes.split(|byte| *byte == b'\n').flat_map(serde_json::from_slice).collect())
}

/// Replaces a volume's shares, atomically and durably.
pub fn write_shares(volume: &Path, shares: &[Share]) -> Result<()> {
    write_share_file(volume, SHARE_FILE, shares)
}

/// Saves a share in a file that no server reads or replaces.
pub fn set_aside(volume: &Path, share: &Share) -> Result<()> {
    let id = blake3::hash(share.label.id.as_bytes()).to_hex();
    let name = format!("{SHARE_FILE}.replaced-{}", &id[..8]);
    let file = volume.join(&name);
    if !file.try_exists()? {
        write_share_file(volume, &name, std::slice::from_ref(share))?;
        tracing::warn!("kept the share of a former secret in {}", file.display());
    }
    Ok(())
}

fn write_share_file(volume: &Path, name: &str, shares: &[Share]) -> Result<()> {
    let file = volume.join(name);
    let temporary = volume.join(SHARE_FILE).with_extension("tmp");
    erase(&temporary, || fs::remove_file(&temporary))?;
    if shares.is_empty() {
        return erase(&file, || fs::remove_file(&file));
    }
    let mut text = String::new();
    for share in shares {
        text += &(serde_json::to_string(share)? + "\n");
    }
    let mut new = File::options().write(true).create_new(true).mode(0o600).open(&temporary)?;
    new.write_all(text.as_bytes())?;
    new.sync_all()?;
    erase(&file, || fs::rename(&temporary, &file))
}

/// Removes or replaces a file with `unlink`, durably, and then overwrites the blocks that no name leads to any more.
fn erase(file: &Path, unlink: impl FnOnce() -> io::Result<()>) -> Result<()> {
    let old = File::options().write(true).open(file);
    match unlink() {
        Err(error) if error.kind() == ErrorKind::NotFound && old.is_err() => return Ok(()),
        unlinked => unlinked?,
    }
    OsDisk.sync_dir(&file.with_file_name("."))?;
    if let Ok(mut old) = old
        && let Ok(metadata) = old.metadata()
        && metadata.nlink() == 0
    {
        // This fails on a full disk that copies on write, where it would achieve nothing anyway.
        let zeros = vec![0; metadata.len().min(MAX_BYTES) as usize];
        let _ = old.write_all(&zeros).and_then(|()| old.sync_data());
    }
    Ok(())
}

/// The directory in which a store of `minio server DIR{1...4}` has its other files on a volume's disk.
pub fn directory_beside(volume: &Path) -> Option<PathBuf> {
    volume.ends_with(DISK_VOLUME).then(|| volume.with_file_name(Credentials::MINIO_DATA))
}

fn read_whole(file: &Path) -> Option<Secret> {
    Secret::parse(&fs::read_to_string(file).ok()?)
}

/// Erases the whole secrets in a directory that `is_kept` does not want. Release 0.5 wrote one to each disk, and renamed
/// those that it replaced after their fingerprints.
pub fn erase_whole(directory: &Path, is_kept: impl Fn(&Path, &Secret) -> bool) -> Result<()> {
    let is_fingerprint = |word: &str| word.len() == 8 && hex::decode(word).is_ok();
    for entry in directory.read_dir().into_iter().flatten() {
        let entry = entry?;
        let path = entry.path();
        let ending = path.extension().map(|ending| ending.to_string_lossy());
        let is_own_name = path.file_stem().is_some_and(|stem| stem == FILE)
            && ending.is_none_or(|ending| ending.split('-').all(is_fingerprint));
        if is_own_name
            && entry.file_type()?.is_file()
            && read_whole(&path).is_some_and(|secret| !is_kept(&path, &secret))
        {
            erase(&path, || fs::remove_file(&path))
                .with_context(|| format!("cannot remove {}", path.display()))?;
            tracing::info!("removed the whole secret in {}", path.display());
        }
    }
    Ok(())
}

pub fn identity_of(volume: &Path) -> Result<VolumeIdentity> {
    VolumeIdentity::read(&OsDisk, &volume.join("volume.json"))?.context("the volume is gone")
}

/// The shares and the whole secret on a volume's disk.
#[derive(Clone)]
pub struct FoundOnDisk {
    pub cluster: Option<ClusterId>,
    shares: Vec<Share>,
    /// The copy that release 0.5 kept.
    whole: Option<Secret>,
}

impl FoundOnDisk {
    pub fn read(volume: &Path) -> Result<Self> {
        Ok(Self {
            cluster: identity_of(volume)?.cluster,
            shares: read_shares(volume)?,
            whole: directory_beside(volume).and_then(|directory| read_whole(&directory.join(FILE))),
        })
    }
}

/// The secret of a cluster, by default of the one that most volumes belong to. With `fingerprints`, a server must have
/// run with one of them.
pub fn recover(
    mut found: Vec<FoundOnDisk>,
    cluster: Option<ClusterId>,
    fingerprints: Option<&[String]>,
) -> Option<Secret> {
    let count =
        |cluster: &ClusterId| found.iter().filter(|it| it.cluster == Some(*cluster)).count();
    let cluster = cluster.or_else(|| found.iter().filter_map(|it| it.cluster).max_by_key(count));
    // A new volume gets its share before it learns its cluster.
    found.retain(|disk| disk.cluster.is_none() || disk.cluster == cluster);
    let is_wanted = |secret: &Secret| fingerprints.is_none_or(|known| are_related(secret, known));
    let sharings = Sharing::open_all(found.iter().flat_map(|disk| &disk.shares));
    if let Some(sharing) = sharings.iter().find(|sharing| sharing.secrets.iter().any(is_wanted)) {
        return sharing.secrets.first().cloned();
    }
    // A disk that was away may have an older copy than most.
    let copies = || found.iter().filter_map(|disk| disk.whole.as_ref());
    let rarity = |secret: &&Secret| Reverse(copies().filter(|other| other == secret).count());
    copies().filter(|secret| is_wanted(secret)).min_by_key(rarity).cloned()
}
