//! The files in which the data directory of `cairn server` records earlier starts.

use super::{auto_upgrade::shell_quote, data_dir::DataDir};
use crate::{
    config::{MINIO_MARKER, ServerSettings},
    failure::usage,
    secret::{self, Origin, Place, ServerSecret},
};
use anyhow::Context;
use client::Client;
use meta::copies::FoundCopy;
use std::{
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};
use transport::{Secret, SecretError};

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

/// Reads the cluster secret, or gets it back from the data disks. A new server that stands alone creates one.
pub async fn cluster_secret(
    config: &ServerSettings,
    data: &DataDir,
) -> anyhow::Result<ServerSecret> {
    let place = Place::of(config);
    if let Place::Elsewhere(path) = &place {
        return Ok(ServerSecret { secret: named_secret(path, data)?, origin: Origin::Stored });
    }
    let found = own_secret(config, data, &place).await?;
    // The secret was named once, and is the store's own again. A marker that stays only changes advice.
    let _ = std::fs::remove_file(data.path().join(EXTERNAL_SECRET));
    Ok(found)
}

async fn own_secret(
    config: &ServerSettings,
    data: &DataDir,
    place: &Place,
) -> anyhow::Result<ServerSecret> {
    let own = data.path().join(secret::FILE);
    let joins = !config.peers.is_empty() || !config.metadata.join().is_empty();
    let cluster = meta::cluster_of(&disk::OsDisk, &data.path().join("meta"));
    let is_missing = !own.try_exists().unwrap_or(true);
    let is_damaged = matches!(Secret::read(&own), Err(SecretError::Malformed { .. }));
    if (has_node(data) || joins)
        && (is_missing || is_damaged)
        && let Some(found) = secret::recover_at_start(config, cluster, None).await
    {
        put_back(&own, &found.secret, place)?;
        return Ok(found);
    }
    // The secret was given up while its disks were not mounted, and the master key has not been replaced yet.
    if let Ok(new) = Secret::read(&own)
        && replaces_lost_secret(&own, &new)
        && let Some(found) = secret::recover_at_start(config, cluster, None).await
        && !secret::are_related(&found.secret, &new.fingerprints())
    {
        tracing::warn!("the data disks hold the secret, so the reset of the secret is cancelled");
        put_back(&own, &found.secret, place)?;
        let _ = std::fs::remove_file(reset_order(&own));
        return Ok(found);
    }
    let is_in_use = has_node(data) && !secret::was_never_used(data.path());
    if is_missing && is_in_use && data.path().join(EXTERNAL_SECRET).exists() {
        return Err(usage!(
            "this store's secret is not in its data directory: set --secret (CAIRN_SECRET_FILE)"
        ));
    }
    let secret = if joins {
        Secret::read(&own).context("a server that joins needs the cluster's secret")?
    } else if is_missing && is_in_use {
        return Err(missing_secret(&own));
    } else if is_missing && *place == Place::DataDisks {
        secret::mark_as_new(data.path())?;
        return Ok(ServerSecret { secret: Secret::new(rand::random()), origin: Origin::New });
    } else {
        data.secret()?
    };
    Ok(ServerSecret { secret, origin: Origin::Stored })
}

/// Makes a secret from the data disks the server's own. Sets any other file at its path aside.
fn put_back(own: &Path, secret: &Secret, place: &Place) -> anyhow::Result<()> {
    if own.symlink_metadata().is_ok() {
        let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
        let aside = own.with_file_name(format!("secret-replaced-{}", now.as_millis()));
        std::fs::rename(own, &aside).with_context(|| format!("cannot move {}", own.display()))?;
        tracing::warn!(
            "{} was not this store's secret, and is now {}",
            own.display(),
            aside.display()
        );
    }
    if *place != Place::DataDisks {
        secret.write(own)?;
        tracing::warn!("the secret in {} is back from the data disks", own.display());
    }
    Ok(())
}

/// Reads a secret that the settings name outside the data directory, and notes its path.
fn named_secret(path: &Path, data: &DataDir) -> anyhow::Result<Secret> {
    let own = data.path().join(secret::FILE);
    let marker = data.path().join(EXTERNAL_SECRET);
    let secret = secret::read(path)?;
    if own.exists() && !secret::are_related(&Secret::read(&own)?, &secret.fingerprints()) {
        return Err(usage!(
            "{} differs from this store's secret in {}. Remove --secret \
             (CAIRN_SECRET_FILE), or move the second file away if you have rotated the secret",
            path.display(),
            own.display()
        ));
    }
    let absolute = std::path::absolute(path)?;
    if external_secret(data.path()).as_ref() != Some(&absolute) {
        let is_marked = marker.exists();
        let written = std::fs::write(&marker, absolute.as_os_str().as_encoded_bytes());
        // The path is only a convenience, for which a full disk must not stop the server.
        if !is_marked && !own.exists() {
            written.with_context(|| format!("cannot write {}", marker.display()))?;
        }
    }
    Ok(secret)
}

/// Where the server with this data directory has last read its secret, if that was outside the directory.
pub fn external_secret(data: &Path) -> Option<PathBuf> {
    std::fs::read_to_string(data.join(EXTERNAL_SECRET)).ok().map(PathBuf::from)
}

fn secret_path(config: &ServerSettings, data: &DataDir) -> PathBuf {
    match Place::of(config) {
        Place::Elsewhere(path) => path,
        _ => data.path().join(secret::FILE),
    }
}

fn missing_secret(path: &Path) -> anyhow::Error {
    usage!(
        "this store's secret is missing, and the data disks do not hold it: mount the disks that are \
         missing, or copy the secret to {path}, with mode 600, and start again. If it is permanently lost, `cairn secret reset {path} --lose-keys` lets the next start bring back \
         everything but the access keys and the objects that the server encrypted",
        path = shell_quote(path)
    )
}

/// Gets the secret with which a copy of the metadata was made back from the data disks, unless the server has it. Fails
/// if that is not possible, and the secret was not given up.
pub async fn ensure_secret_of_copy(
    config: &ServerSettings,
    data: &DataDir,
    copy: &FoundCopy,
) -> anyhow::Result<()> {
    let path = secret_path(config, data);
    let place = Place::of(config);
    let read = || match &place {
        Place::Elsewhere(path) => secret::read(path),
        _ => Ok(Secret::read(&path)?),
    };
    if read().is_ok_and(|secret| secret::are_related(&secret, copy.fingerprints())) {
        return Ok(());
    }
    let cluster = Some(copy.cluster());
    let fingerprints = Some(copy.fingerprints());
    // This precedes an order to give the secret up, which took the secret for lost.
    if !matches!(place, Place::Elsewhere(_))
        && let Some(found) = secret::recover_at_start(config, cluster, fingerprints).await
    {
        return put_back(&path, &found.secret, &place);
    }
    if !path.try_exists().unwrap_or(true) {
        return Err(missing_secret(&path));
    }
    if replaces_lost_secret(&path, &read()?) {
        return Ok(());
    }
    Err(usage!(
        "{path} is not the secret of the store on the data disks: put that secret there, and start \
         again. If it is permanently lost, `mv {path} {path}-other && cairn secret reset {path} \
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
