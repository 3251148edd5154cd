//! The settings of replication.

use model::{AccountName, ReplicationMode};
use provider::{KeyReader, api::EndpointConfig};
use std::{fmt, path::PathBuf, time::Duration};

/// Another object store, to which buckets can be replicated.
#[derive(Clone)]
pub struct RemoteConfig {
    /// The name by which replication rules refer to the remote.
    pub name: String,
    /// The URL of the remote's S3 API.
    pub url: String,
    /// The region for which requests are signed.
    pub region: String,
    /// Reads the access key. It is called for each turn of a job, so a new key needs no restart.
    pub key: KeyReader,
    /// The accounts whose buckets may use this remote.
    pub accounts: Vec<AccountName>,
    /// Whether the remote's buckets are exact replicas, or are written through plain S3.
    pub mode: ReplicationMode,
    /// The certificates to trust in place of the system's.
    pub ca_file: Option<PathBuf>,
    /// Whether a copy sends the tags of objects.
    pub tags: bool,
    /// Whether a copy needs the target to encrypt the objects that are encrypted here.
    pub encrypt: bool,
}

impl RemoteConfig {
    /// The settings of a remote that is stored in the cluster, without its certificates.
    pub fn of_stored(remote: &model::sites::Remote, key: provider::ProviderKey) -> Self {
        Self {
            name: remote.name.clone(),
            url: remote.url.clone(),
            region: remote.region.clone(),
            key: std::sync::Arc::new(move || Ok(key.clone())),
            accounts: remote.accounts.clone(),
            mode: remote.mode,
            ca_file: None,
            tags: remote.tags,
            encrypt: remote.encrypt,
        }
    }

    /// Rejects settings that could never work, and plain HTTP beyond the loopback interface.
    pub fn check(&self) -> Result<(), String> {
        let endpoint = EndpointConfig { allow_http: false, ..self.endpoint() };
        let has_path = self.url.parse().is_ok_and(|url: http::Uri| url.path().len() > 1);
        let problem = if has_path {
            "url must have no path; name the bucket in the rule, as in --to REMOTE/BUCKET"
        } else if endpoint.check().is_err() {
            "url must look like https://b.example:9000; http:// is allowed only for localhost"
        } else if self.accounts.is_empty() {
            "accounts must list the accounts whose buckets may use this remote"
        } else if self.mode == ReplicationMode::Mirror && !(self.tags && self.encrypt) {
            "a mirror always keeps tags and encryption: remove tags and encrypt, or use mode = \"copy\""
        } else if self.ca_file.is_some() && self.url.starts_with("http:") {
            "ca_file needs a url with https"
        } else {
            return Ok(());
        };
        Err(problem.to_owned())
    }

    pub(crate) fn endpoint(&self) -> EndpointConfig {
        EndpointConfig { url: self.url.clone(), ca_file: self.ca_file.clone(), allow_http: true }
    }
}

impl fmt::Debug for RemoteConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RemoteConfig").field("name", &self.name).finish_non_exhaustive()
    }
}

/// The intervals and page size of replication jobs. Only a simulation changes them.
#[derive(Debug, Clone, Copy)]
pub struct ReplicationTuning {
    /// The interval at which a gateway looks for due jobs, and the first pause after an error.
    pub poll: Duration,
    /// The job of a crashed gateway waits this long. A request may stall for four times as long.
    pub lease: Duration,
    /// After this time a job yields to other due jobs.
    pub turn: Duration,
    /// The interval at which an idle job contacts its target, to notice a restore.
    pub idle: Duration,
    /// The longest pause after an error.
    pub max_retry: Duration,
    /// The interval between comparisons.
    pub compare_every: Duration,
    /// Maximum number of versions or names in one read.
    pub page: u32,
}

impl Default for ReplicationTuning {
    fn default() -> Self {
        Self {
            poll: Duration::from_secs(1),
            lease: Duration::from_secs(15),
            turn: Duration::from_secs(30),
            idle: Duration::from_secs(5 * 60),
            max_retry: Duration::from_secs(30),
            compare_every: Duration::from_secs(24 * 3600),
            page: 1000,
        }
    }
}
