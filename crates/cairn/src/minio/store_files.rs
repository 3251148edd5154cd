//! The files that a start adds to a store of `minio server`, under either name of the binary.

use crate::config::ServerSettings;
use anyhow::Context;
use client::Credentials;
use std::{os::unix::fs::symlink, path::Path};

/// Call this with the data directory locked.
pub fn prepare_store(config: &ServerSettings) {
    if config.minio_store.is_some() {
        link_hidden_name(&config.data);
    }
}

/// Records the kind of a new store.
pub fn mark_store(config: &ServerSettings) -> anyhow::Result<()> {
    let Some(kind) = config.minio_store else { return Ok(()) };
    kind.write(&config.data).with_context(|| format!("cannot write to {}", config.data.display()))
}

/// Keeps the paths of release 0.4 working. Every start tries, because a copy with `DIR/*` leaves the link out.
fn link_hidden_name(store: &Path) {
    let link = store.with_file_name(Credentials::HIDDEN_DATA);
    if store.ends_with(Credentials::MINIO_DATA)
        && link.symlink_metadata().is_err()
        && let Err(error) = symlink(Credentials::MINIO_DATA, &link)
    {
        tracing::warn!(
            "cannot create the link {}: {error}; use {} in paths",
            link.display(),
            store.display()
        );
    }
}
