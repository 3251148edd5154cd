//! A daemon's exclusively locked data directory.

use super::stop::deadline::exit;
use crate::failure::Exit;
use anyhow::Context;
use disk::{Disk, OsDisk};
use rustix::io::Errno;
use std::{
    fs::File,
    io,
    os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
    thread,
    time::Duration,
};
use transport::{Secret, SecretError};

/// How often a daemon checks that its data directory is still at its path.
const WATCH_INTERVAL: Duration = Duration::from_millis(250);

/// Cairn's entries in a data directory. A name that ends with `*` is a prefix.
const OWN_ENTRIES: [&str; 7] =
    ["meta", "meta-before-*", "buckets", "volumes", "volumes.json", "volumes.lock", "lock"];

/// The same in the data directory of `cairn meta`, which has the file `node.json`.
const META_ENTRIES: [&str; 9] = [
    "node.json",
    "log",
    "snapshots",
    "state",
    "state.damaged-*",
    "replaced-*",
    "ballast",
    "space-history.json",
    "gateways.json",
];

/// A directory with its lock, which is held until this is dropped.
pub struct DataDir {
    path: PathBuf,
    _lock: Box<dyn Send + Sync>,
}

impl DataDir {
    /// Creates the directory with mode 0700 if it is missing, and locks it.
    pub fn open(path: &Path) -> anyhow::Result<Self> {
        crate::config::check_path(path)?;
        if let Err(missing) = OsDisk.check_mounted(path) {
            // The line may be outdated, and must not stop a store that works.
            let store_files = ["volumes.json", "node.json", "meta/node.json"];
            anyhow::ensure!(store_files.iter().any(|file| path.join(file).exists()), missing);
            tracing::warn!(
                "/etc/fstab names {}, which is not mounted, so the store in {} may not be the real one",
                missing.mount_point.display(),
                path.display()
            );
        }
        let name = path.display();
        if let Some(parent) = path.parent().filter(|p| !p.as_os_str().is_empty()) {
            OsDisk.create_dir_all(parent).map_err(|error| {
                write_error(error, format!("cannot create {}", parent.display()))
            })?;
        }
        match std::fs::DirBuilder::new().mode(0o700).create(path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => {}
            other => other.and_then(|()| sync_parent(path)).map_err(|error| {
                write_error(error, format!("cannot create the data directory {name}"))
            })?,
        }
        let lock = OsDisk.lock(&path.join("lock")).map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => anyhow::anyhow!(
                "the data directory {name} is in use by another process; stop that process \
                 or choose another directory with --data"
            ),
            _ => write_error(error, format!("cannot lock {name}")),
        })?;
        // Resolve symlinks and relative paths, so that printed paths work from any directory.
        let path = path.canonicalize().with_context(|| format!("cannot open {name}"))?;
        make_private(&path);
        Ok(Self { path, _lock: lock })
    }

    /// Ends the process once another directory is at the path, as after a mount. Files are opened by their paths, so
    /// the daemon would write into that directory, even in a graceful shutdown.
    pub fn exit_if_replaced(&self) -> anyhow::Result<()> {
        let path = self.path.clone();
        let own = File::open(&path).with_context(|| format!("cannot open {}", path.display()))?;
        let watch = move || {
            // A union file system may renumber a directory between two calls, so a difference must be seen twice.
            while !(0..2).all(|_| is_replaced(&own, &path)) {
                thread::sleep(WATCH_INTERVAL);
            }
            exit(Exit::Failure, move || {
                tracing::error!(
                    "another directory is now at {}, so the daemon exits: undo the mount or the \
                     move that hides its data directory, and start it again",
                    path.display()
                );
            })
        };
        let builder = thread::Builder::new().name("data-directory".to_owned());
        builder
            .spawn::<_, ()>(watch)
            .context("cannot start the thread that watches the data directory")?;
        Ok(())
    }

    /// The absolute path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Undoes Kubernetes' `fsGroup`, which turns the mode 0600 into 0660 when a volume is mounted. If that fails,
    /// reading the file reports its mode.
    pub fn restore_private_modes(&self, names: &[&str]) {
        for path in names.iter().map(|name| self.path.join(name)) {
            if path.metadata().is_ok_and(|file| file.permissions().mode() & 0o777 == 0o660) {
                let _ = std::fs::set_permissions(path, PermissionsExt::from_mode(0o600));
            }
        }
    }

    /// Tries what the secret and the credentials need of the file system, before a new store depends on it.
    pub fn check_private_files(&self) -> anyhow::Result<()> {
        let probe = self.path.join("private.probe");
        let _ = std::fs::remove_file(&probe);
        let written = create_probe(&probe).map_err(|source| SecretError::Io {
            action: "write",
            path: probe.clone(),
            source,
        });
        let read = transport::read_private(&probe);
        let _ = std::fs::remove_file(&probe);
        let lack = match written.and(read) {
            Err(SecretError::Exposed { mode, .. }) => format!(
                "cannot keep a file private: every file has the mode {mode:03o}, and the store's \
                 secret needs 600. Mount it with file_mode=0600,dir_mode=0700 (CIFS) or umask=077 \
                 (NTFS), or"
            ),
            Err(SecretError::Io { source, .. }) if lacks_links(&source) => {
                format!("has no hard links ({source}), which exFAT and FAT lack. Use another, or")
            }
            // The first real write reports any other error.
            _ => return Ok(()),
        };
        anyhow::bail!(
            "the file system of {} {lack} put --data (CAIRN_DATA) on a local disk and only the \
             volumes here, with --volume (CAIRN_VOLUMES)",
            self.path.display()
        )
    }

    /// Reads the cluster secret in the directory, or creates it if it is missing.
    pub fn secret(&self) -> anyhow::Result<Secret> {
        let path = self.path.join("secret");
        if path.try_exists().with_context(|| format!("cannot access {}", path.display()))? {
            return Ok(Secret::read(&path)?);
        }
        let secret = Secret::new(rand::random());
        secret.write(&path)?;
        Ok(secret)
    }
}

/// Closes what earlier releases have created with the umask's modes. A directory that existed before is the operator's,
/// and may have other files, so its own mode stays.
fn make_private(directory: &Path) {
    let mut patterns = OWN_ENTRIES.to_vec();
    if directory.join("node.json").exists() {
        patterns.extend(META_ENTRIES);
    }
    for entry in OsDisk.read_dir(directory).unwrap_or_default() {
        let is_own = patterns.iter().any(|pattern| match pattern.strip_suffix('*') {
            Some(prefix) => entry.name.starts_with(prefix),
            None => entry.name == *pattern,
        });
        let path = directory.join(entry.name);
        if is_own && let Err(error) = OsDisk.make_private(&path) {
            tracing::warn!(path = %path.display(), %error, "other users may be able to read this: change its mode with chmod");
        }
    }
}

/// Whether a path leads to another directory than `own`. The errors of a disk are left to the code that uses it.
fn is_replaced(own: &File, path: &Path) -> bool {
    let (Ok(own), Ok(found)) = (own.metadata(), path.metadata()) else { return false };
    own.dev() != found.dev() || own.ino() != found.ino()
}

fn sync_parent(path: &Path) -> io::Result<()> {
    match path.parent().map_or(Ok(()), |parent| OsDisk.sync_dir(parent)) {
        // A parent that is writable but not readable cannot be opened. On ext4, XFS and btrfs, a sync of the new
        // directory also stores its name.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => OsDisk.sync_dir(path),
        synced => synced,
    }
}

/// Makes the calls of [`transport::write_private`], without its syncs.
fn create_probe(path: &Path) -> io::Result<()> {
    let temporary = path.with_extension("probe.tmp");
    let _ = std::fs::remove_file(&temporary);
    let file =
        std::fs::File::options().write(true).create_new(true).mode(0o600).open(&temporary)?;
    let _ = file.set_permissions(PermissionsExt::from_mode(0o600));
    drop(file);
    let linked = std::fs::hard_link(&temporary, path);
    linked.and(std::fs::remove_file(&temporary))
}

/// Linux reports a file system without hard links as `EPERM`, and missing rights as `EACCES`.
fn lacks_links(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::Unsupported || Errno::from_io_error(error) == Some(Errno::PERM)
}

/// Adds the remedy to an error. In a container, the operator often does not know which user the daemon runs as.
fn write_error(error: io::Error, action: String) -> anyhow::Error {
    let user = rustix::process::geteuid().as_raw();
    let remedy = match error.kind() {
        io::ErrorKind::PermissionDenied => {
            format!("the daemon runs as user {user}: give that user the directory with `chown`")
        }
        io::ErrorKind::ReadOnlyFilesystem => "mount a writable volume there".to_owned(),
        _ => return anyhow::Error::new(error).context(action),
    };
    anyhow::anyhow!("{action}: {error}; {remedy}, or choose another with --data (CAIRN_DATA)")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_data_directory_has_one_owner_and_keeps_its_secret() {
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path().join("deep/data");
        let data = DataDir::open(&path).unwrap();
        assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o700);
        let error = DataDir::open(&path).err().unwrap();
        assert!(error.to_string().contains("in use by another"), "{error}");
        let secret = data.secret().unwrap();
        std::fs::set_permissions(path.join("secret"), PermissionsExt::from_mode(0o660)).unwrap();
        data.restore_private_modes(&["secret"]);
        assert!(secret == data.secret().unwrap());

        let mode = std::fs::Permissions::from_mode(0o644);
        std::fs::set_permissions(path.join("secret"), mode).unwrap();
        assert!(data.secret().unwrap_err().to_string().contains("chmod 600"));
        drop(data);
        assert!(DataDir::open(&path).is_ok());
    }
}
