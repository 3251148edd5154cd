//! Clients for other object stores. No error contains a secret key or a token.
//!
//! [`ProviderBucket`] stores the files of a remote volume, and knows nothing of chunks. It retries transient failures,
//! and rereads its key when the key is rejected. The modules `s3_driver` and `b2` implement one protocol each.
//!
//! [`api`] is the HTTP client below them. It also serves imports, replication, webhooks, OIDC and Vault.
#![forbid(unsafe_code)]

pub mod api;
mod b2;
mod bucket;
mod deadline;
mod download;
mod error;
mod s3_driver;
mod settings;
mod signature;

pub use bucket::ProviderBucket;
pub use download::DownloadStream;
pub use error::{Error, FailureKind};
pub use settings::{KeyReader, ProviderKey, ProviderSettings};

use api::ListMarker;
use async_trait::async_trait;
use bytes::Bytes;
use http_body_util::{BodyExt, Full, combinators::UnsyncBoxBody};
use std::{io, ops::Range, sync::Arc};

/// The body of a request.
pub type ProviderBody = UnsyncBoxBody<Bytes, io::Error>;

/// A body with these bytes.
pub fn full_body(bytes: impl Into<Bytes>) -> ProviderBody {
    Full::new(bytes.into()).map_err(|never| match never {}).boxed_unsync()
}

/// A checksum of the kind that the provider requires.
pub type UploadChecksum = ring::digest::Context;

/// The data of an upload, which may be sent several times.
#[derive(Clone)]
pub struct UploadContent {
    /// The length in bytes.
    pub bytes: u64,
    /// The checksum, created by [`ProviderBucket::checksum`].
    pub checksum: UploadChecksum,
    /// Opens a new stream of the data.
    pub open: Arc<dyn Fn() -> ProviderBody + Send + Sync>,
}

/// A file, or one version of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProviderFile {
    pub name: String,
    /// The length in bytes; 0 for a delete marker.
    pub bytes: u64,
    /// The version ID, in a listing of versions.
    pub version: Option<String>,
    /// In a listing of versions: whether this is the newest version of its name.
    pub is_latest: bool,
}

/// One page of a listing. It may be empty and still not be the last.
struct ListingPage {
    files: Vec<ProviderFile>,
    /// `None` in the last page.
    next: Option<ListMarker>,
}

/// Maximum files per page.
const MAX_PAGE_FILES: usize = 1000;

/// One provider protocol. Each call is a single attempt, and names include the prefix.
#[async_trait]
trait ProviderDriver: Send + Sync {
    fn new_checksum(&self) -> UploadChecksum;

    async fn log_in(&self, key: ProviderKey) -> Result<(), Error>;

    async fn put(&self, name: &str, upload: &UploadContent) -> Result<(), Error>;

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<DownloadStream, Error>;

    async fn head(&self, name: &str) -> Result<u64, Error>;

    async fn copy(&self, from: &str, to: &str) -> Result<(), Error>;

    /// Lists the files after `after`. The page may include `after` itself.
    async fn list(
        &self,
        prefix: &str,
        after: &str,
        limit: usize,
        marker: ListMarker,
    ) -> Result<ListingPage, Error>;

    /// Lists versions and delete markers.
    async fn versions(&self, prefix: &str, marker: ListMarker) -> Result<ListingPage, Error>;

    async fn delete(&self, file: &ProviderFile) -> Result<(), Error>;
}
