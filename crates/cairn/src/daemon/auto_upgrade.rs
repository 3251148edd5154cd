//! Stores that are raised to the feature level of this release without an operator: those of one
//! process, and new ones.

use anyhow::Context;
use client::{Client, Error, Levels};
use meta::Config;
use std::{path::Path, time::Duration};
use tokio::time::Instant;

/// How long a start waits for all metadata nodes and leaders to answer.
const PATIENCE: Duration = Duration::from_secs(30);

/// How long between two tries.
const PAUSE: Duration = Duration::from_millis(200);

/// Raises all partitions to the highest level that every metadata node knows.
pub async fn raise(client: &Client) -> Result<(), Error> {
    let end = Instant::now() + PATIENCE;
    loop {
        match client.cluster().levels(&[]).await {
            Ok(Levels { current, known }) if current >= known => return Ok(()),
            Ok(Levels { current, known }) => {
                client.cluster().raise(known).await?;
                tracing::info!(from = current, to = known, "the store was raised to a new level");
                return Ok(());
            }
            Err(Error::Unavailable(_)) if Instant::now() < end => tokio::time::sleep(PAUSE).await,
            Err(error) => return Err(error),
        }
    }
}

/// Keeps a copy of a single server's metadata, if this release will raise them, and says how to go
/// back to it.
pub async fn keep_earlier(config: &Config) -> anyhow::Result<()> {
    let (settings, meta) = (config.clone(), quoted(&config.data_dir));
    let kept = tokio::task::spawn_blocking(move || meta::keep_earlier(&settings)).await;
    if let Some(copy) = kept.context("the copy of the metadata was interrupted")?? {
        let copy = quoted(&copy);
        tracing::warn!(
            "{copy} has the metadata from before the store's raise to the level of this release. To \
             go back to the older release, stop the server and run \
             `mv {meta} {meta}-newer && mv {copy} {meta}`. Everything written since is lost then, \
             and objects deleted, replaced or moved since may be damaged. Otherwise remove the copy"
        );
    }
    Ok(())
}

/// A path as one word of a shell's command.
pub fn quoted(path: &Path) -> String {
    let path = path.display().to_string();
    match path.chars().all(|c| c.is_alphanumeric() || "/._-".contains(c)) {
        true => path,
        false => format!("'{}'", path.replace('\'', r"'\''")),
    }
}
