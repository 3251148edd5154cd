//! The cluster secret of `cairn server`: its file, and its shares on the data disks. `DECISIONS.md` has the reasons.
//!
//! A data directory that is itself on a data disk, as with `minio server DIR{1...4}`, has no file with the secret. The
//! file's path still stands for the secret, so commands use [`read`] and [`replace`].

mod disks;
mod keeper;
pub mod password;
mod place;
mod plan;
mod sharing;

pub use disks::in_time;
pub use keeper::{KeeperHandle, ShareKeeper};
pub use place::{
    Origin, Place, ServerSecret, is_on_data_disk, mark_as_new, other_directories, recover_at_start,
    was_never_used,
};

use anyhow::{Context, Result};
use chunk::{DISK_VOLUME, SHARE_FILE, identity::KnownVolumes};
use disk::OsDisk;
use disks::FoundOnDisk;
use model::{ClusterId, Sealed};
use std::{
    io::Write,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::mpsc,
    time::{Duration, SystemTime},
};
use transport::Secret;

/// The name of the secret's file in a data directory.
pub const FILE: &str = "secret";

/// In a data directory without [`FILE`]: the next step of a rotation, encrypted under the present secret. The start that
/// shares the step empties the file.
const STEP_FILE: &str = "secret.step";

/// How long a command waits for the next disk's share.
const SHARE_TIMEOUT: Duration = Duration::from_secs(10);

/// Whether a secret has one of the fingerprints, as adjacent steps of a rotation do.
pub fn are_related(secret: &Secret, fingerprints: &[String]) -> bool {
    secret.fingerprints().iter().any(|own| fingerprints.contains(own))
}

/// Reads a secret file. If a server's own file is absent, combines the shares on that server's disks.
pub fn read(path: &Path) -> Result<Secret> {
    if path.ends_with(FILE)
        && !path.exists()
        && let Some(secret) = from_own_disks(&std::path::absolute(path)?)
    {
        return Ok(next_step(path, &secret).unwrap_or(secret));
    }
    Ok(Secret::read(path)?)
}

/// Whether the path is a file, or stands for a secret that only the data disks hold.
pub fn exists(path: &Path) -> bool {
    path.is_file() || volume_beside(path).is_some_and(|volume| volume.join(SHARE_FILE).exists())
}

/// The volume on the disk of `minio server DIR{1...4}` that has this file of a data directory.
fn volume_beside(file: &Path) -> Option<PathBuf> {
    let mut candidates = file.ancestors().skip(1).take(2).map(|dir| dir.join(DISK_VOLUME));
    candidates.find(|volume| volume.exists())
}

fn from_own_disks(file: &Path) -> Option<Secret> {
    let known = KnownVolumes::read(&OsDisk, file.parent()?).unwrap_or_default();
    recover_from(known.volumes.into_keys(), known.cluster).or_else(|| {
        // Only the disk with the metadata has the record, whose paths may be those inside a container.
        let own = volume_beside(file)?;
        let cluster = disks::identity_of(&own).ok()?.cluster?;
        let neighbours = own.parent()?.parent()?.read_dir().ok()?.flatten();
        recover_from(neighbours.map(|disk| disk.path().join(DISK_VOLUME)), Some(cluster))
    })
}

/// Calls `attempt` with the secret of the first disks that respond, until it succeeds. A disk that hangs must not stop
/// the commands that report it.
fn try_fastest_disks<T>(file: &Path, attempt: impl Fn(&Secret) -> Option<T>) -> Option<T> {
    let known = KnownVolumes::read(&OsDisk, file.parent()?).unwrap_or_default();
    let (sender, receiver) = mpsc::channel();
    for volume in known.volumes.into_keys() {
        let sender = sender.clone();
        std::thread::spawn(move || {
            if let Ok(disk) = FoundOnDisk::read(&volume) {
                let _ = sender.send(disk);
            }
        });
    }
    drop(sender);
    let mut found = Vec::new();
    loop {
        found.push(receiver.recv_timeout(SHARE_TIMEOUT).ok()?);
        let secret = disks::recover(found.clone(), known.cluster, None);
        if let Some(result) = secret.as_ref().and_then(&attempt) {
            return Some(result);
        }
    }
}

/// Combines the shares of volumes, or of disks of `minio server DIR{1...4}`. Ignores all other paths.
pub fn from_disks(paths: &[PathBuf]) -> Option<Secret> {
    recover_from(paths.iter().flat_map(|path| [path.clone(), path.join(DISK_VOLUME)]), None)
}

fn recover_from(
    volumes: impl Iterator<Item = PathBuf>,
    cluster: Option<ClusterId>,
) -> Option<Secret> {
    disks::recover(volumes.flat_map(|volume| FoundOnDisk::read(&volume)).collect(), cluster, None)
}

/// The step of a rotation that follows `secret`, if [`replace`] has left one beside `path`.
fn next_step(path: &Path, secret: &Secret) -> Option<Secret> {
    let sealed = hex::decode(std::fs::read(path.with_file_name(STEP_FILE)).ok()?).ok()?;
    let text = secret.sealing_key().open(secret.reveal().as_bytes(), &Sealed(sealed))?;
    Secret::parse(str::from_utf8(&text).ok()?)
}

/// Replaces the secret `old`, which [`read`] has returned for the path, atomically and durably.
pub fn replace(path: &Path, old: &Secret, new: &Secret) -> Result<()> {
    if path.exists() {
        return Ok(write_for_owner(&path.canonicalize()?, &new.reveal(), path)?);
    }
    let path = std::path::absolute(path)?;
    let record = KnownVolumes::path(&path.with_file_name("."));
    anyhow::ensure!(record.exists(), "name the secret on the disk that has the metadata");
    // The next start opens the step with the secret in the shares, and this step replaces the one that leads to `old`.
    anyhow::ensure!(
        from_own_disks(&path).as_ref() == Some(old),
        "the data disks do not hold the last step yet: `cairn status` says why"
    );
    let context = old.reveal();
    let text = new.reveal();
    let sealed = old.sealing_key().seal(rand::random(), context.as_bytes(), text.as_bytes());
    Ok(write_for_owner(&path.with_file_name(STEP_FILE), &hex::encode(sealed.0), &record)?)
}

/// When [`replace`] last changed the secret, or a little later.
pub fn changed_at(path: &Path) -> Option<SystemTime> {
    path.metadata().or_else(|_| path.with_file_name(STEP_FILE).metadata()).ok()?.modified().ok()
}

/// Writes a new secret file for the owner of its directory. Root may run a command for the server's user.
pub fn create(path: &Path, secret: &Secret) -> Result<()> {
    secret.write(path)?;
    let directory = std::path::absolute(path)?.with_file_name(".");
    let owner = directory.metadata().context("cannot access the secret's directory")?.uid();
    // Other users can give no file away, and need not.
    let _ = std::os::unix::fs::chown(path, Some(owner), None);
    Ok(())
}

/// Replaces a private file, and gives it the owner of `model`: the daemons may run as another user than this command.
pub fn write_for_owner(path: &Path, text: &str, model: &Path) -> std::io::Result<()> {
    let dir = path.parent().unwrap_or(Path::new("/"));
    let mut new = tempfile::NamedTempFile::new_in(dir)?;
    new.write_all(text.as_bytes())?;
    std::os::unix::fs::fchown(new.as_file(), Some(model.metadata()?.uid()), None)?;
    new.as_file().sync_all()?;
    new.persist(path)?;
    std::fs::File::open(dir)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_of_a_rotation_is_refused_until_the_disks_hold_the_last() {
        let data = tempfile::tempdir().unwrap();
        std::fs::write(KnownVolumes::path(data.path()), "{}").unwrap();
        let step_file = data.path().join(STEP_FILE);
        std::fs::write(&step_file, "last step").unwrap();
        let last = Secret::new([1; 32]).announce([2; 32]);
        let error = replace(&data.path().join(FILE), &last, &last.swap().unwrap()).unwrap_err();
        assert!(error.to_string().contains("do not hold the last step"), "{error}");
        assert_eq!(std::fs::read_to_string(step_file).unwrap(), "last step");
    }
}
