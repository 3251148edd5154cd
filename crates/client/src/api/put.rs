//! The options and the result of storing an object.

mod upload;
mod writer;

pub use writer::{ObjectWriter, WriteObject};

use crate::{
    Error,
    builder::{awaitable, of_a_request, takes_conditions, takes_properties},
    error::VolumeFailure,
    rpc::{
        container_handle::ContainerHandle,
        context::{ClientContext, UploadDefaults},
    },
    timings::Timings,
    write::{
        commit::CommitOptions,
        encrypt::KeySource,
        finalize::{AtEndCallback, CommitGate, Ending, Uploaded},
        source::Source,
    },
};
use cipher::WrappingKey;
use model::{
    ContentId, Description, Hash, Lock, ObjectName, PolicyName, Properties, Protection, Version,
    VersionId,
};
use proto::v1::CommitMode;
use serde::Serialize;
use std::{future::Future, sync::Arc};
use tokio::time::Instant;

/// The result of an upload.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Stored {
    /// The content ID.
    pub content: ContentId,
    /// The number of the new version.
    pub version: Version,
    /// The version ID; see [`Changed::id`](crate::Changed::id). It may be absent if the call had no protocol rules,
    /// description, conditions or lock.
    #[serde(skip)]
    pub id: Option<VersionId>,
    /// The time of the commit in the metadata log, in microseconds since 1970. If the server does not report it, this
    /// is the version number, which is a timestamp too.
    #[serde(skip)]
    pub time: u64,
    /// The number of uploaded bytes.
    pub size: u64,
    /// The version's size in bytes, which exceeds `size` after an append.
    pub total: u64,
    /// The BLAKE3 of the uploaded data as it is stored, which may be encrypted.
    pub hash: Hash,
    /// The MD5 of the uploaded data in hexadecimal, if it was requested or if the library encrypted the data.
    pub md5: Option<String>,
    /// The storage policy that was used.
    pub policy: PolicyName,
    /// The number of chunk losses that the least redundant metachunk survives.
    pub tolerance: u32,
    /// The number of chunks that could not be written, and were queued for repair.
    pub dropped: u32,
    /// Whether the data is inline in the metadata, waiting to be packed. Until it is packed, it is as durable as the
    /// metadata, and `tolerance` is at most that of the metadata's replicas.
    #[serde(skip)]
    pub waiting: bool,
    /// Volume failures that the upload tolerated.
    pub failures: Vec<VolumeFailure>,
}

impl Stored {
    /// The ETag in hexadecimal: the MD5 if it was computed, or else the BLAKE3.
    pub fn etag(&self) -> String {
        self.md5.clone().unwrap_or_else(|| self.hash.to_string())
    }
}

/// Stores an object when awaited.
///
/// Dropping the future before the commit leaves nothing behind. If it is dropped during the commit, the object may or
/// may not be stored.
///
/// While the servers are too busy for a new upload, it waits and starts again, for at most three minutes.
#[must_use = "nothing happens until it is awaited"]
pub struct PutObject {
    source: Source,
    at_end: Option<AtEndCallback>,
    gate: Option<CommitGate>,
    upload: PutSettings,
}

/// The destination and the options of an upload.
struct PutSettings {
    client: Arc<ClientContext>,
    handle: ContainerHandle,
    object: ObjectName,
    options: CommitOptions,
    properties: Properties,
    policy: Option<PolicyName>,
    etag: Option<String>,
    key_source: Option<KeySource>,
    md5: bool,
    autocreate: bool,
    check_first: bool,
    as_chunks: bool,
    timings: Option<Timings>,
}

takes_conditions!(PutObject: upload.options.conditions);
takes_properties!(PutObject: upload.properties);
of_a_request!(PutObject: upload.options);
awaitable!(PutObject => Stored);

impl PutObject {
    pub(crate) fn new(
        client: Arc<ClientContext>,
        handle: ContainerHandle,
        object: &ObjectName,
        source: Source,
    ) -> Self {
        let UploadDefaults { md5, autocreate } = client.defaults;
        let upload = PutSettings {
            client,
            handle,
            object: object.clone(),
            options: CommitOptions::default(),
            properties: Properties::new(),
            policy: None,
            etag: None,
            key_source: None,
            md5,
            autocreate,
            check_first: false,
            as_chunks: false,
            timings: None,
        };
        Self { source, at_end: None, gate: None, upload }
    }

    /// Sets all of the object's metadata. [`Self::mime_type`] overrides its media type, and [`Self::property`] adds to
    /// its properties. An empty media type selects the default.
    pub fn description(mut self, description: Description) -> Self {
        self.upload.options.description = Some(description);
        self
    }

    /// Sets the version's retention and legal hold, in a container with object lock. Without a retention, the version
    /// gets the container's default.
    pub fn lock(mut self, lock: Lock) -> Self {
        self.upload.options.lock = lock;
        self
    }

    /// Sets the version's owner and ACL, which only gateways and operators may do, and the wrapped key of data that the
    /// caller has encrypted.
    pub fn protection(mut self, protection: Protection) -> Self {
        self.upload.options.protection = Some(protection);
        self
    }

    /// Encrypts the object under the container's default key, or else under the account's key (SSE-S3). A user's
    /// uploads to a container with default encryption are encrypted without this option.
    pub fn encrypt(mut self) -> Self {
        self.upload.key_source.get_or_insert(KeySource::Cluster(None));
        self
    }

    /// Encrypts the object under a built-in KMS key of the account (SSE-KMS).
    pub fn kms_key(mut self, name: impl Into<String>) -> Self {
        self.upload.key_source = Some(KeySource::Cluster(Some(name.into())));
        self
    }

    /// Encrypts the object with a new data key, sealed under a key that the caller holds. To read the object, pass
    /// the result of [`WrappingKey::open`] to [`OpenObject::with_key`](crate::OpenObject::with_key).
    pub fn encrypt_with(mut self, key: WrappingKey) -> Self {
        self.upload.key_source = Some(KeySource::Caller(key));
        self
    }

    /// Calls `at_end` after the last byte and before the commit, and stores the returned values with the object. If the
    /// callback fails, the upload fails with its error and stores nothing. This allows verifying and storing a trailing
    /// checksum without buffering the data.
    pub fn at_end(
        mut self,
        at_end: impl FnOnce(&Uploaded) -> Result<Ending, Error> + Send + 'static,
    ) -> Self {
        self.at_end = Some(Box::new(at_end));
        self
    }

    /// Awaits `gate` once the data is written and verified, and commits only if it succeeds. The upload holds no
    /// connection meanwhile, so a caller can prepare many objects before it stores the first.
    #[doc(hidden)]
    pub fn before_commit(
        mut self,
        gate: impl Future<Output = Result<(), Error>> + Send + 'static,
    ) -> Self {
        self.gate = Some(Box::pin(gate));
        self
    }

    /// Sets the media type. Defaults to `application/octet-stream`.
    pub fn mime_type(mut self, mime_type: impl Into<String>) -> Self {
        self.upload.options.mime_type = Some(mime_type.into());
        self
    }

    /// Sets the expiry, in seconds since 1970. The version is deleted shortly after that time. An append keeps the
    /// existing expiry unless this is set.
    pub fn delete_at(mut self, seconds: u64) -> Self {
        self.upload.options.delete_at = Some(seconds);
        self
    }

    /// Requires that the object be added as a new version, keeping the existing ones. Fails with [`Error::Conflict`] if
    /// the container's versioning does not keep old versions.
    pub fn as_version(mut self) -> Self {
        self.upload.options.mode = CommitMode::Version;
        self
    }

    /// Keeps the replaced version as an old version, even in an unversioned container. The caller is responsible for
    /// deleting it.
    pub fn keep_latest(mut self) -> Self {
        self.upload.options.mode = CommitMode::Keep;
        self
    }

    /// Sets the storage policy. Defaults to the container's.
    pub fn policy(mut self, policy: PolicyName) -> Self {
        self.upload.policy = Some(policy);
        self
    }

    /// Sets the expected hash in hexadecimal: a BLAKE3 (64 digits) or an MD5 (32 digits). Data with another hash fails
    /// with [`Error::EtagMismatch`], and is not stored.
    pub fn expect_etag(mut self, etag: impl Into<String>) -> Self {
        self.upload.etag = Some(etag.into());
        self
    }

    /// Sets the expected length. Any other length fails with [`Error::LengthMismatch`], and stores nothing.
    pub fn expect_length(mut self, bytes: u64) -> Self {
        // If the source has another length, reading it reveals the mismatch.
        self.source.size = Some(bytes);
        self
    }

    /// Writes even a small object to chunks of its own, so that it can be salvaged from the volumes without the
    /// metadata.
    pub fn as_chunks(mut self) -> Self {
        self.upload.as_chunks = true;
        self
    }

    /// Whether to also compute the MD5 and use it as the ETag. Defaults to the client's setting, which is on by
    /// default. A shared thread pool computes the MD5s of all uploads. MD5 is sequential, so it limits each upload to
    /// between 0.6 and 0.8 GB/s.
    pub fn md5(mut self, md5: bool) -> Self {
        self.upload.md5 = md5;
        self
    }

    /// Whether to create a missing container. Defaults to the client's setting,
    /// [`ClientBuilder::autocreate`](crate::ClientBuilder::autocreate).
    pub fn autocreate(mut self, autocreate: bool) -> Self {
        self.upload.autocreate = autocreate;
        self
    }

    /// Whether to check that the container accepts the write before reading the source. All uploads do so except those
    /// known to be small, for which the check costs an extra request.
    pub fn check_first(mut self, check_first: bool) -> Self {
        self.upload.check_first = check_first;
        self
    }

    /// Sets the content ID, which must be unused in the container. An append to an existing object must use that
    /// object's ID. By default an ID is generated.
    pub fn content(mut self, content: ContentId) -> Self {
        self.upload.options.content = Some(content);
        self
    }

    /// Replaces all options of the commit.
    pub(crate) fn commit_options(mut self, options: CommitOptions) -> Self {
        self.upload.options = options;
        self
    }

    /// Appends to the object, if it exists.
    pub(crate) fn append(mut self) -> Self {
        self.upload.options.mode = CommitMode::Append;
        self
    }

    /// Fails the upload if it is not committed by `deadline`, leaving no object.
    pub fn deadline(mut self, deadline: impl Into<Instant>) -> Self {
        let handle = &mut self.upload.handle;
        handle.metadata = Arc::new(handle.metadata.until(deadline.into()));
        self
    }

    /// Records the duration of each stage.
    pub fn timings(mut self, timings: &Timings) -> Self {
        self.upload.timings = Some(timings.clone());
        self
    }

    fn run(self) -> impl Future<Output = Result<Stored, Error>> {
        self.upload.run(self.source, self.at_end, self.gate)
    }
}
