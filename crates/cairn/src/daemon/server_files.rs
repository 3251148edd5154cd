//! What the data directory of `cairn server` says about earlier starts.

use super::data_dir::DataDir;
use crate::{config::ServerSettings, failure::usage};
use anyhow::Context;
use std::path::Path;
use transport::Secret;

/// An empty file that says that the cluster secret is outside the data directory.
const EXTERNAL_SECRET: &str = "secret.external";

/// An empty file that says that a new store's declarations could not be applied.
const APPLY_FAILED: &str = "apply.failed";

pub fn has_node(data: &DataDir) -> bool {
    data.path().join("meta/node.json").exists()
}

/// Reads the cluster secret. A server that stands alone creates one in its data directory.
pub fn cluster_secret(config: &ServerSettings, data: &DataDir) -> anyhow::Result<Secret> {
    let own = data.path().join("secret");
    let marker = data.path().join(EXTERNAL_SECRET);
    // CAIRN_SECRET_FILE may be meant for the command line, and name the file that this start creates.
    let is_own = |path: &Path| path == own || path == config.data.join("secret");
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
        if !own.exists() && !marker.exists() {
            std::fs::write(&marker, "")
                .with_context(|| format!("cannot write {}", marker.display()))?;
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
        tracing::warn!(
            "{} is missing, so a new secret is created. Existing access keys, encrypted \
             objects and other servers need the old secret: if you have a copy, stop this \
             server and put the copy there",
            own.display()
        );
    }
    data.secret()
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
