//! What to import, from where, and how far.

use model::{AccountName, ContainerName, Error};
use provider::{ProviderKey, api::EndpointConfig};
use std::{
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
    sync::Arc,
    time::Duration,
};

/// The settings of one run.
pub struct Config {
    /// The source's S3 endpoint, or its Swift storage URL. For drives, it only names the source.
    pub source: EndpointConfig,
    /// The credentials for the source, which also select its protocol.
    pub login: SourceLogin,
    /// Supplies new credentials when the source rejects the old ones.
    pub read_login: LoginReader,
    /// Whether the import agrees to pay for its requests to the source.
    pub requester_pays: bool,
    /// The source's region, unless its responses name another.
    pub region: String,
    /// The S3 endpoint of the cluster.
    pub gateway: EndpointConfig,
    /// The account that receives the buckets and users.
    pub account: AccountName,
    /// The buckets at the source, with their new names. Empty selects all.
    pub buckets: Vec<(String, ContainerName)>,
    /// Objects that the source's listings omit, by the bucket's name at the source.
    pub hidden: BTreeMap<String, BTreeSet<String>>,
    /// Whether MinIO's users are imported too.
    pub users: bool,
    /// Whether an import continues in a bucket that was promoted early, which loses the changes made since.
    pub discard: bool,
    /// Whether an import continues in finished buckets, which become read-only again.
    pub reopen: bool,
    /// Whether the proof reads all data on both sides.
    pub read_data: bool,
    /// The ids of the differences that do not keep the import from finishing.
    pub accepted: BTreeSet<String>,
    /// The buckets that may be more open than at the source, by either name.
    pub public: BTreeSet<String>,
    /// How far the run goes.
    pub mode: Mode,
    /// Maximum number of concurrent transfers; at least 1.
    pub concurrency: usize,
    /// Whether the source's ETags may differ from the MD5 of the data.
    pub ignore_etags: bool,
    /// Whether the import begins although the buckets may not fit.
    pub ignores_space: bool,
    /// How long to wait, in total, for MinIO's object counts to match its listings. Zero skips the check. Without a
    /// value, only a finish waits.
    pub count_wait: Option<Duration>,
}

impl Config {
    /// Rejects an S3 endpoint with a path, which the server would take for a bucket.
    pub(crate) fn check_urls(&self) -> Result<(), Error> {
        let has_path =
            |endpoint: &EndpointConfig| endpoint.url.trim_end_matches('/').matches('/').count() > 2;
        let subject = match self.login {
            SourceLogin::S3(_) if has_path(&self.source) => "the source's URL",
            _ if has_path(&self.gateway) => "--gateway",
            _ => return Ok(()),
        };
        Err(Error::invalid(format!("{subject} must have no path; select buckets with --bucket")))
    }
}

/// Reads the current credentials; `None` if it cannot.
pub type LoginReader = Rc<dyn Fn() -> Option<SourceLogin>>;

/// The credentials for the source.
#[derive(Clone, PartialEq, Eq)]
pub enum SourceLogin {
    /// An S3 access key.
    S3(ProviderKey),
    /// A Swift token.
    Swift(String),
    /// The drives of a stopped MinIO, which do not have the key of its root user.
    Drives {
        /// The opened drives.
        drives: Arc<minio::Drives>,
        /// The root user's key, if it is known.
        root: Option<ProviderKey>,
    },
}

/// How far a run goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Counts the source's versions, and changes nothing.
    Plan,
    /// Copies, and leaves the buckets read-only.
    Copy,
    /// Copies, compares, and makes the buckets writable if none differs.
    Finish,
    /// Like `Finish`, but makes all buckets writable.
    AcceptDifferences,
}

impl Mode {
    /// Whether the run ends with the proof.
    pub fn finishes(self) -> bool {
        matches!(self, Self::Finish | Self::AcceptDifferences)
    }
}
