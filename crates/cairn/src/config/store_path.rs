//! Finds the store in the directory that the operator has named.

use crate::failure::usage;
use client::Credentials;
use std::{
    io::ErrorKind,
    path::{Path, PathBuf},
};

/// The empty file that marks a store which `minio server` has created.
pub const MINIO_MARKER: &str = "created-as-minio";

/// The file with the port that a server has taken because its default was in use.
pub const MOVED_PORT_FILE: &str = "port";

/// The loopback address that the server of a store has taken in place of the default.
pub fn moved_address(store: &Path) -> Option<String> {
    let port: u16 =
        std::fs::read_to_string(store.join(MOVED_PORT_FILE)).ok()?.trim().parse().ok()?;
    Some(format!("127.0.0.1:{port}"))
}

/// The subdirectory in which `minio server` has created a store, or else `data` itself.
pub fn store_directory(data: &Path) -> anyhow::Result<PathBuf> {
    let hidden = data.join(Credentials::HIDDEN_DATA);
    // A directory that cannot be searched cannot be locked either, and that error has the remedy.
    if hidden.symlink_metadata().is_err() {
        return Ok(data.to_owned());
    }
    if !is_store(data)? {
        return Ok(hidden);
    }
    if is_store(&hidden)? {
        return Err(usage!(
            "there are two stores, in {} and in {}: move one of them away",
            data.display(),
            hidden.display()
        ));
    }
    Ok(data.to_owned())
}

/// Whether a server has its files directly in this directory. A server may have volumes and no metadata.
pub fn is_store(directory: &Path) -> anyhow::Result<bool> {
    Ok(is_file(&directory.join("meta/node.json"))? || is_file(&directory.join("volumes.json"))?)
}

fn is_file(path: &Path) -> anyhow::Result<bool> {
    match path.metadata() {
        Ok(metadata) => Ok(metadata.is_file()),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Ok(false)
        }
        Err(error) => anyhow::bail!(
            "cannot access {}: {error}; the daemon runs as user {}: give that user the data \
             directory with `chown -R`",
            path.display(),
            rustix::process::geteuid().as_raw()
        ),
    }
}

pub fn has_minio_data(directory: &Path) -> bool {
    directory.join(".minio.sys").exists()
}

/// A compose file that is changed from MinIO still mounts MinIO's data, and an empty store beside it would look like
/// a loss of that data.
pub fn reject_minio_data(data: &Path) -> anyhow::Result<()> {
    if has_minio_data(data) && !is_store(&store_directory(data)?)? {
        return Err(usage!(
            "{} has MinIO's data, which Cairn cannot read and has not changed. Give Cairn an empty \
             directory or a new volume. To keep the objects, run MinIO on the old one and import \
             them: see `cairn import --help`, and install/move-from-minio.md in the manual",
            data.display()
        ));
    }
    Ok(())
}
