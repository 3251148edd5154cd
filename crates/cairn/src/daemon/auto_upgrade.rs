//! The upgrade of a single server to this release's feature level, at its start.

use anyhow::Context;
use client::{Client, Error};
use meta::Config;
use operator::{ClientExt, Levels};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::time::Instant;

/// How long startup waits for the leaders to respond.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(30);

/// The delay between attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Upgrades all partitions to the highest feature level.
pub async fn upgrade(client: &Client) -> Result<(), Error> {
    let deadline = Instant::now() + UPGRADE_TIMEOUT;
    loop {
        match client.cluster().levels(&[]).await {
            Ok(Levels { current, known: supported }) if current >= supported => return Ok(()),
            Ok(Levels { current, known: supported }) => {
                client.cluster().raise(supported).await?;
                tracing::info!(
                    from = current,
                    to = supported,
                    "the store was raised to a new level"
                );
                return Ok(());
            }
            Err(Error::Unavailable(_)) if Instant::now() < deadline => {
                tokio::time::sleep(RETRY_INTERVAL).await
            }
            Err(error) => return Err(error),
        }
    }
}

/// Copies a single server's metadata if this release will upgrade its feature level, and logs how to roll back.
pub async fn copy_before_upgrade(config: &Config, volumes: &[PathBuf]) -> anyhow::Result<()> {
    let (settings, meta) = (config.clone(), shell_quote(&config.data_dir));
    let copied = tokio::task::spawn_blocking(move || meta::copy_before_upgrade(&settings)).await;
    if let Some(copy) = copied.context("the copy of the metadata was interrupted")?? {
        let copy = shell_quote(&copy);
        // The older release would not update the volumes' copies, which a later start would take for the newest.
        let copies =
            volumes.iter().map(|volume| shell_quote(&volume.join(meta::copies::DIRECTORY)));
        let copies = Vec::from_iter(copies).join(" ");
        tracing::warn!(
            "{copy} has the metadata from before the upgrade to this release's feature \
             level. To roll back to the older release, stop the server and run `mv {meta} \
             {meta}-newer && mv {copy} {meta} && rm -rf {copies}`. A rollback loses everything written since the \
             upgrade, and may damage objects that were deleted, replaced or moved since. If \
             you will not roll back, delete the copy: until then, older packs are not compacted"
        );
    }
    Ok(())
}

/// Quotes a path for a shell.
pub fn shell_quote(path: &Path) -> String {
    model::text::shell_word(&path.to_string_lossy())
}
