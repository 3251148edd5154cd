//! What the data directory of `cairn server` says about earlier starts.

use super::{auto_upgrade::shell_quote, data_dir::DataDir};
use crate::{
    config::{MINIO_MARKER, ServerSettings},
    failure::usage,
    minio::has_named_secret,
};
use anyhow::Context;
use client::Client;
use std::{
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};
use transport::Secret;

/// A file that says that the cluster secret is outside the data directory. It has the secret's path, unless an earlier
/// release wrote it.
const EXTERNAL_SECRET: &str = "secret.external";

/// An empty file that says that a new store's declarations could not be applied.
const APPLY_FAILED: &str = "apply.failed";

/// The files of the data directory that the copies of the metadata include.
pub const SERVER_FILES: [&str; 4] = ["volumes.json", MINIO_MARKER, EXTERNAL_SECRET, APPLY_FAILED];

pub fn has_node(data: &DataDir) -> bool {
    data.path().join("meta/node.json").exists()
}

/// Reads the cluster secret. A server that stands alone creates one in its data directory.
pub fn cluster_secret(config: &ServerSettings, data: &DataDir) -> anyhow::Result<Secret> {
    let own = data.path().join("secret");
    let marker = data.path().join(EXTERNAL_SECRET);
    // CAIRN_SECRET_FILE may be meant for the command line, and name the file that this start creates.
    // It may also name the copy on a disk that is away.
    let is_own = |path: &Path| {
        path == own
            || path == config.data.join("secret")
            || (!path.exists() && !has_named_secret(config))
    };
    if let Some(path) =
        config.secret.as_ref().filter(|path| !config.peers.is_empty() || !is_own(path))
    {
        let secret = Secret::read(path)?;
        let is_known = |fingerprint| secret.fingerprints().contains(&fingerprint);
        if own.exists() && !Secret::read(&own)?.fingerprints().into_iter().any(is_known) {
            return Err(usage!(
                "{} differs from this store's secret in {}. Remove --secret \
                 (CAIRN_SECRET_FILE), or move the second file away if you have rotated the secret",
                path.display(),
                own.display()
            ));
        }
        let absolute = std::path::absolute(path)?;
        if !own.exists() && external_secret(data.path()).as_ref() != Some(&absolute) {
            let is_marked = marker.exists();
            let written = std::fs::write(&marker, absolute.as_os_str().as_encoded_bytes());
            // The path is only a convenience, for which a full disk must not stop the server.
            if !is_marked {
                written.with_context(|| format!("cannot write {}", marker.display()))?;
            }
        }
        return Ok(secret);
    }
    if has_node(data) && marker.exists() && !own.exists() {
        return Err(usage!(
            "this store's secret is not in its data directory: set --secret (CAIRN_SECRET_FILE)"
        ));
    }
    if !config.metadata.join().is_empty() {
        return Secret::read(&own).context("a server that joins needs the cluster's secret");
    }
    if has_node(data) && !own.exists() {
        return Err(missing_secret(&own));
    }
    data.secret()
}

/// Where the server with this data directory has last read its secret, if that was outside the directory.
pub fn external_secret(data: &Path) -> Option<PathBuf> {
    std::fs::read_to_string(data.join(EXTERNAL_SECRET)).ok().map(PathBuf::from)
}

fn secret_path(config: &ServerSettings, data: &DataDir) -> PathBuf {
    config.secret.clone().unwrap_or_else(|| data.path().join("secret"))
}

fn missing_secret(path: &Path) -> anyhow::Error {
    usage!(
        "this store's secret is missing: copy it to {path}, with mode 600, and start again. If it \
         is lost for good, `cairn secret reset {path} --lose-keys` lets the next start bring back \
         everything but the access keys and the objects that the server encrypted",
        path = shell_quote(path)
    )
}

/// Fails unless the server has the secret with which a copy of the metadata was made, or that secret was given up.
pub fn check_secret_of_copy(
    config: &ServerSettings,
    data: &DataDir,
    fingerprints: &[String],
) -> anyhow::Result<()> {
    let path = secret_path(config, data);
    if !path.try_exists().unwrap_or(true) {
        return Err(missing_secret(&path));
    }
    let secret = Secret::read(&path)?;
    let is_known = secret.fingerprints().iter().any(|own| fingerprints.contains(own));
    if is_known || replaces_lost_secret(&path, &secret) {
        return Ok(());
    }
    Err(usage!(
        "{path} is not the secret of the store on the data disks: put that secret there, and start \
         again. If it is lost for good, `mv {path} {path}-other && cairn secret reset {path} \
         --lose-keys` lets the next start bring back everything but the access keys and the objects that the server \
         encrypted",
        path = shell_quote(&path)
    ))
}

/// The file beside a new secret that orders the next start to replace the master key. It has the secret's fingerprint.
fn reset_order(secret: &Path) -> PathBuf {
    let mut path = secret.as_os_str().to_owned();
    path.push(".reset");
    path.into()
}

fn replaces_lost_secret(path: &Path, secret: &Secret) -> bool {
    std::fs::read_to_string(reset_order(path))
        .is_ok_and(|order| order == secret.fingerprints().concat())
}

/// Writes a new secret where a server's own is missing, and orders the server to give up the old one.
pub fn replace_lost_secret(path: &Path) -> anyhow::Result<()> {
    let secret = Secret::new(rand::random());
    let path = std::path::absolute(path)?;
    let order = reset_order(&path);
    disk::replace_file(&disk::OsDisk, &order, secret.fingerprints().concat().as_bytes())
        .with_context(|| format!("cannot write {}", order.display()))?;
    secret.write(&path)?;
    // Root may run this command for the server's user.
    if let Ok(dir) = path.with_file_name("").metadata() {
        for file in [&path, &order] {
            let _ = std::os::unix::fs::chown(file, Some(dir.uid()), None);
        }
    }
    Ok(())
}

/// Carries out the order of [`replace_lost_secret`], if there is one.
pub async fn reset_master_key_if_ordered(
    config: &ServerSettings,
    data: &DataDir,
    secret: &Secret,
    client: &Client,
) -> anyhow::Result<()> {
    let path = secret_path(config, data);
    if !replaces_lost_secret(&path, secret) {
        return Ok(());
    }
    let keys = client.access_keys();
    match keys.master_key(&secret.sealing_key()).await {
        Ok(_) => {}
        Err(client::Error::Conflict(_)) => {
            keys.reset_master_key(&secret.sealing_key())
                .await
                .context("cannot replace the master key")?;
            tracing::warn!(
                "the lost secret is given up: replace every access key with `cairn key create USER`"
            );
        }
        Err(error) => return Err(error).context("cannot read the master key"),
    }
    // An order that stays, as on a read-only mount, changes nothing any more.
    let _ = std::fs::remove_file(reset_order(&path));
    Ok(())
}

/// Calls `apply` with whether the store is new. The store stays new while that fails, or an automatic restart would
/// serve the store without its buckets.
pub async fn apply_declarations(
    data: &DataDir,
    is_new_store: bool,
    apply: impl AsyncFnOnce(bool) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let marker = data.path().join(APPLY_FAILED);
    let has_failed = marker.exists();
    let outcome = apply(is_new_store || has_failed).await;
    let marked = match outcome {
        Ok(()) if has_failed => std::fs::remove_file(&marker),
        Ok(()) => Ok(()),
        Err(_) => std::fs::write(&marker, ""),
    };
    outcome.and(marked.with_context(|| format!("cannot remove {}", marker.display())))
}
