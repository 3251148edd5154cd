//! Files in a bucket at a provider. The crate knows no chunks.
//!
//! [`Bucket`] repeats calls that fail in passing, and reads its key anew when it is refused. `s3` and `b2` speak one
//! protocol each over `wire`. No error has a key or a token in it.
#![forbid(unsafe_code)]

mod b2;
mod calls;
mod error;
mod s3;
mod settings;
mod wire;

pub use calls::Bucket;
pub use error::{Error, Kind};
pub use settings::{Key, ReadKey, Settings};
pub use wire::{Body, Download};

use async_trait::async_trait;
use std::{ops::Range, sync::Arc};

/// The sum of a content, of the kind that a provider wants.
pub type Sum = ring::digest::Context;

/// The content of an upload, which may be sent several times.
#[derive(Clone)]
pub struct Content {
    /// Its length.
    pub bytes: u64,
    /// Its sum, begun by [`Bucket::sum`].
    pub sum: Sum,
    /// Gives its bytes from the start.
    pub open: Arc<dyn Fn() -> Body + Send + Sync>,
}

/// A file, or one version of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct File {
    /// Its name.
    pub name: String,
    /// Its length; 0 for the marker of a deletion.
    pub bytes: u64,
    /// The id of the version, in a listing of versions.
    pub version: Option<String>,
}

/// Most files in one answer.
const PAGE: usize = 1000;

/// One protocol. Each call is one try, and names are whole.
#[async_trait]
trait Driver: Send + Sync {
    fn sum(&self) -> Sum;

    async fn log_in(&self, key: Key) -> Result<(), Error>;

    async fn put(&self, name: &str, content: &Content) -> Result<(), Error>;

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Download, Error>;

    async fn head(&self, name: &str) -> Result<u64, Error>;

    async fn copy(&self, from: &str, to: &str) -> Result<(), Error>;

    /// The files behind `after`, and whether there are more.
    async fn list(
        &self,
        prefix: &str,
        after: &str,
        limit: usize,
    ) -> Result<(Vec<File>, bool), Error>;

    /// The first versions and markers, the newest of each name first, and whether there are more.
    async fn versions(&self, prefix: &str) -> Result<(Vec<File>, bool), Error>;

    async fn delete(&self, file: &File) -> Result<(), Error>;
}
