//! The settings of remote volumes, whose chunks are in a provider's bucket: `[[chunk.buckets]]` and
//! `[[server.buckets]]`.

use super::{ByteSize, TimeSpan, Volume};
use crate::failure::usage;
use chunk::RemoteConfig;
use model::{Class, Location};
use provider::{KeyReader, ProviderBucket, ProviderKey, ProviderSettings, api::Internet};
use serde::Deserialize;
use std::{
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use transport::{Renewable, SecretError};

#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoteVolumeSpec {
    url: String,
    endpoint: Option<String>,
    region: Option<String>,
    key_file: PathBuf,
    capacity: ByteSize,
    class: Class,
    path: Option<PathBuf>,
    location: Option<Location>,
    /// The interval at which the chunk server renews its lease on the remote volume.
    beat: Option<TimeSpan>,
}

/// Appends the remote volumes in `specs` to `volumes`. `data` is the server's data directory.
pub fn add(
    volumes: &mut Vec<Volume>,
    specs: Vec<RemoteVolumeSpec>,
    data: &Path,
) -> anyhow::Result<()> {
    for (number, spec) in (1..).zip(specs) {
        let remote_volume = spec.resolve(data).map_err(|error| {
            usage!("remote volume {number} (`buckets` in the settings): {error}")
        })?;
        let url =
            |volume: &Volume| volume.remote.as_ref().map(|remote| remote.bucket.settings().clone());
        if volumes
            .iter()
            .any(|volume| volume.path == remote_volume.path || url(volume) == url(&remote_volume))
        {
            return Err(usage!(
                "remote volume {number} (`buckets` in the settings) has the URL or the path \
                 of another volume; buckets with the same name at two providers each need a \
                 `path`"
            ));
        }
        volumes.push(remote_volume);
    }
    Ok(())
}

impl RemoteVolumeSpec {
    fn resolve(self, data: &Path) -> anyhow::Result<Volume> {
        let settings =
            ProviderSettings::new(&self.url, self.endpoint.as_deref(), self.region.as_deref())?;
        let beat = self.beat.map_or(Duration::from_secs(20), |span| span.0);
        let valid_intervals = Duration::from_millis(200)..=Duration::from_secs(600);
        anyhow::ensure!(valid_intervals.contains(&beat), "`beat` must be from 200ms to 10m");
        anyhow::ensure!(self.capacity.0 > 0, "`capacity` must not be 0");
        let key = key_reader(self.key_file.clone());
        key().map_err(anyhow::Error::msg)?;
        let name = format!("{}-{}", settings.bucket, settings.prefix).replace(['.', '/'], "-");
        let name = name.trim_end_matches('-');
        let path = self.path.unwrap_or_else(|| data.join("buckets").join(name));
        let location = self.location.map_or_else(|| default_location(&settings, name), Ok)?;
        let network = Arc::new(Internet::from_environment());
        let bucket = Arc::new(ProviderBucket::new(settings, key, network));
        Ok(Volume {
            path,
            location,
            class: Some(self.class),
            remote: Some(RemoteConfig {
                bucket,
                key_file: self.key_file,
                capacity: self.capacity.0,
                renewal_interval: beat,
            }),
        })
    }
}

/// Treats the provider's endpoint as the host: its buckets fail together, as the disks of one host do.
fn default_location(settings: &ProviderSettings, name: &str) -> Result<Location, model::Error> {
    let provider = settings.provider().replace(|c: char| !c.is_ascii_alphanumeric(), "-");
    format!("{provider:.64}.{name:.64}").parse()
}

fn key_file_error(error: SecretError) -> String {
    let advice = match &error {
        SecretError::Io { source, .. } if source.kind() == ErrorKind::PermissionDenied => {
            "; the server's user must own the key file. With systemd's DynamicUser, put it in the data directory or \
             use LoadCredential="
        }
        _ => "",
    };
    crate::failure::chain(&error.into()) + advice
}

/// Reads the current key of a remote or a remote volume.
pub(super) fn key_reader(file: PathBuf) -> KeyReader {
    let key = Renewable::new("key of another store", vec![file.clone()], move |_| read_key(&file));
    Arc::new(move || key.read().map(Arc::unwrap_or_clone))
}

/// Reads a provider's key. Discards the TOML parser's error, which would quote the secret.
pub fn read_key(file: &Path) -> Result<ProviderKey, String> {
    let text = transport::read_private(file).map_err(key_file_error)?;
    let malformed =
        |_| format!("{} must have the lines key_id = \"…\" and key = \"…\"", file.display());
    toml::from_str(&text).map_err(malformed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unreadable_key_file_is_rejected_with_advice() {
        let (path, source) = ("/etc/cairn/bucket.toml".into(), ErrorKind::PermissionDenied.into());
        assert!(
            key_file_error(SecretError::Io { action: "read", path, source })
                .contains("LoadCredential=")
        );
    }

    #[test]
    fn the_endpoint_is_the_failure_domain_of_a_remote_volume() {
        for (url, endpoint, expected) in [
            ("s3://b", None, "s3-us-east-1-amazonaws-com.b"),
            ("b2://b", None, "api-backblazeb2-com.b"),
            ("s3://b", Some("https://S3.example:443/"), "s3-example.b"),
            ("s3://b", Some("https://s3.example:9000"), "s3-example-9000.b"),
            ("s3://b", Some("http://[::1]:9000"), "---1--9000.b"),
        ] {
            let settings = ProviderSettings::new(url, endpoint, None).unwrap();
            assert_eq!(default_location(&settings, "b").unwrap().as_str(), expected);
        }
    }
}
