//! Buckets as operators name them: `[[chunk.buckets]]` and `[[server.buckets]]`.

use super::{Bytes, Span, Volume};
use crate::failure::usage;
use bucket::{Bucket, Key, Settings};
use chunk::BucketConfig;
use model::{Class, Location};
use serde::Deserialize;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BucketSpec {
    url: String,
    endpoint: Option<String>,
    region: Option<String>,
    key_file: PathBuf,
    capacity: Bytes,
    class: Class,
    path: Option<PathBuf>,
    location: Option<Location>,
    beat: Option<Span>,
}

/// Adds buckets to the volumes of a server with a data directory.
pub fn add(volumes: &mut Vec<Volume>, specs: Vec<BucketSpec>, data: &Path) -> anyhow::Result<()> {
    for (number, spec) in (1..).zip(specs) {
        let new = spec
            .settle(data)
            .map_err(|error| usage!("bucket {number} of the settings: {error}"))?;
        let url = |it: &Volume| it.bucket.as_ref().map(|it| it.bucket.settings().clone());
        if volumes.iter().any(|it| it.path == new.path || url(it) == url(&new)) {
            return Err(usage!(
                "bucket {number} of the settings has the URL or the path of another volume"
            ));
        }
        volumes.push(new);
    }
    Ok(())
}

impl BucketSpec {
    fn settle(self, data: &Path) -> anyhow::Result<Volume> {
        let settings = Settings::new(&self.url, self.endpoint.as_deref(), self.region.as_deref())?;
        let beat = self.beat.map_or(Duration::from_secs(20), |it| it.0);
        let beats = Duration::from_millis(200)..=Duration::from_secs(600);
        anyhow::ensure!(beats.contains(&beat), "`beat` must be from 200ms to 10m");
        anyhow::ensure!(self.capacity.0 > 0, "`capacity` must not be 0");
        read_key(&self.key_file).map_err(anyhow::Error::msg)?;
        let name = format!("{}-{}", settings.bucket, settings.prefix).replace(['.', '/'], "-");
        let name = name.trim_end_matches('-');
        let path = self.path.unwrap_or_else(|| data.join("buckets").join(name));
        // The provider is the domain that fails together.
        let location =
            self.location.map_or_else(|| format!("{}.{name:.64}", settings.scheme).parse(), Ok)?;
        let key_file = self.key_file.clone();
        let bucket = Arc::new(Bucket::new(settings, Arc::new(move || read_key(&self.key_file)))?);
        Ok(Volume {
            path,
            location,
            class: Some(self.class),
            bucket: Some(BucketConfig { bucket, key_file, capacity: self.capacity.0, beat }),
        })
    }
}

/// The parser's words would show the lines of the file.
fn read_key(file: &Path) -> Result<Key, String> {
    let text =
        transport::read_private(file).map_err(|error| crate::failure::chain(&error.into()))?;
    let malformed =
        |_| format!("{} must have the lines key_id = \"…\" and key = \"…\"", file.display());
    toml::from_str(text.trim_start_matches('\u{feff}')).map_err(malformed)
}
