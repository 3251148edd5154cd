//! Storing an object: the options and the result.

mod upload;

use crate::{
    Error, VolumeFailure,
    changes::{awaitable, of_a_request, takes_conditions, takes_properties},
    client::{Defaults, Inner},
    commit::Options,
    container::Place,
    ending::{AtEnd, Ending, Uploaded},
    source::Source,
    timings::Timings,
};
use model::{
    ContentId, Description, Hash, Lock, ObjectName, PolicyName, Precondition, Properties,
    Protection, Version, VersionId,
};
use proto::v1::CommitMode;
use serde::Serialize;
use std::{future::Future, sync::Arc};
use tokio::time::Instant;

/// What was stored.
#[derive(Debug, Clone, Serialize)]
pub struct Stored {
    /// The id of the content.
    pub content: ContentId,
    /// The version it became.
    pub version: Version,
    /// Its id, as [`Changed::id`](crate::Changed::id). A call without rules, description,
    /// conditions and lock may not be told one.
    #[serde(skip)]
    pub id: Option<VersionId>,
    /// Log time of the commit, in microseconds since 1970. If the server does not tell it, the time
    /// that the version's number stands for.
    #[serde(skip)]
    pub time: u64,
    /// Bytes that were uploaded.
    pub size: u64,
    /// Bytes of the version's content: more than were uploaded, after an append.
    pub total: u64,
    /// BLAKE3 of what was uploaded.
    pub hash: Hash,
    /// MD5 of what was uploaded in hexadecimal, if it was asked for.
    pub md5: Option<String>,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// Losses that the metachunk with the fewest durable chunks survives.
    pub tolerance: u32,
    /// Chunks that are not durable and were queued for repair.
    pub dropped: u32,
    /// Whether the content is small and waits in the metadata for a pack. Until then it is as durable
    /// as the metadata, and `tolerance` is at most that of the metadata's replicas.
    #[serde(skip)]
    pub waiting: bool,
    /// Volumes that failed on the way.
    pub failures: Vec<VolumeFailure>,
}

impl Stored {
    /// The entity tag in hexadecimal: MD5 where there is one, else BLAKE3.
    pub fn etag(&self) -> String {
        self.md5.clone().unwrap_or_else(|| self.hash.to_string())
    }
}

/// Stores an object when awaited. Dropped before that, it leaves nothing behind; dropped while
/// the commit is under way, the object may or may not be there.
#[must_use = "nothing happens until it is awaited"]
pub struct PutObject {
    source: Source,
    at_end: Option<AtEnd>,
    upload: Upload,
}

/// Everything about an upload but its bytes.
struct Upload {
    client: Arc<Inner>,
    place: Place,
    object: ObjectName,
    options: Options,
    properties: Properties,
    policy: Option<PolicyName>,
    etag: Option<String>,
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
        client: Arc<Inner>,
        place: Place,
        object: &ObjectName,
        source: Source,
    ) -> Self {
        let Defaults { md5, autocreate } = client.defaults;
        let upload = Upload {
            client,
            place,
            object: object.clone(),
            options: Options::default(),
            properties: Properties::new(),
            policy: None,
            etag: None,
            md5,
            autocreate,
            check_first: false,
            as_chunks: false,
            timings: None,
        };
        Self { source, at_end: None, upload }
    }

    /// All that the object says beside its content. [`Self::mime_type`] replaces its media type, and
    /// [`Self::property`] adds to its properties. An empty media type stands for the default.
    pub fn description(mut self, description: Description) -> Self {
        self.upload.options.description = Some(description);
        self
    }

    /// The retention and legal hold of the version, in a container with object lock. Without a
    /// retention it gets the container's default.
    pub fn lock(mut self, lock: Lock) -> Self {
        self.upload.options.lock = lock;
        self
    }

    /// The owner and the access list of the version, which only gateways and operators may set, and
    /// the sealed key of a content that the caller has encrypted.
    pub fn protection(mut self, protection: Protection) -> Self {
        self.upload.options.protection = Some(protection);
        self
    }

    /// Calls `at_end` after the last byte and before the commit, and stores its values with the
    /// object. If it fails, nothing is stored and the upload ends with its error. So a checksum that
    /// follows the content can be verified and kept without buffering the content.
    pub fn at_end(
        mut self,
        at_end: impl FnOnce(&Uploaded) -> Result<Ending, Error> + Send + 'static,
    ) -> Self {
        self.at_end = Some(Box::new(at_end));
        self
    }

    /// The media type; `application/octet-stream` otherwise.
    pub fn mime_type(mut self, mime_type: impl Into<String>) -> Self {
        self.upload.options.mime_type = Some(mime_type.into());
        self
    }

    /// When the version goes by itself, in seconds since 1970: for good, within moments of that
    /// time. An append leaves it as it is unless this says when.
    pub fn delete_at(mut self, seconds: u64) -> Self {
        self.upload.options.delete_at = Some(seconds);
        self
    }

    /// Stores it only as a version beside those there are; [`Error::Conflict`] where versions are
    /// not kept.
    pub fn as_version(mut self) -> Self {
        self.upload.options.mode = CommitMode::Version;
        self
    }

    /// Lets the version that it takes the place of stay as an older one also where versions are not
    /// kept, for who has a use for it and deletes it then.
    pub fn keep_latest(mut self) -> Self {
        self.upload.options.mode = CommitMode::Keep;
        self
    }

    /// The policy to keep it with; the container's otherwise.
    pub fn policy(mut self, policy: PolicyName) -> Self {
        self.upload.policy = Some(policy);
        self
    }

    /// What the content must hash to, in hexadecimal: BLAKE3 (64 digits) or MD5 (32 digits).
    /// A content that does not is not stored.
    pub fn expect_etag(mut self, etag: impl Into<String>) -> Self {
        self.upload.etag = Some(etag.into());
        self
    }

    /// How many bytes must come. Another number is not stored.
    pub fn expect_length(mut self, bytes: u64) -> Self {
        // A source that knows better shows the mismatch when it is read.
        self.source.size = Some(bytes);
        self
    }

    /// What must hold of the object when it is committed.
    pub fn precondition(mut self, precondition: Precondition) -> Self {
        self.upload.options.precondition = precondition;
        self
    }

    /// Gives even a small content chunks of its own at once, so that it can be found on the disks alone.
    pub fn as_chunks(mut self) -> Self {
        self.upload.as_chunks = true;
        self
    }

    /// Computes the MD5 too and makes it the entity tag. Other threads do it, of all uploads
    /// together, but no upload is faster than its own MD5: 0.6 to 0.8 GB/s.
    pub fn md5(mut self, md5: bool) -> Self {
        self.upload.md5 = md5;
        self
    }

    /// Whether a container that does not exist is created; it is unless this says otherwise.
    pub fn autocreate(mut self, autocreate: bool) -> Self {
        self.upload.autocreate = autocreate;
        self
    }

    /// Asks whether the container takes the content before any byte of the source is read. Uploads do
    /// so anyway, except those that are known to be small: for these it costs one more call.
    pub fn check_first(mut self, check_first: bool) -> Self {
        self.upload.check_first = check_first;
        self
    }

    /// The id of the content, which must be new in the container; of an append to an object that
    /// is there, it must be that object's. One is drawn otherwise.
    pub fn content(mut self, content: ContentId) -> Self {
        self.upload.options.content = Some(content);
        self
    }

    /// Adds to the object, if it is there.
    pub(crate) fn append(mut self) -> Self {
        self.upload.options.mode = CommitMode::Append;
        self
    }

    /// When the upload is given up, if it is not committed by then: no object is left.
    pub fn deadline(mut self, deadline: impl Into<Instant>) -> Self {
        let place = &mut self.upload.place;
        place.metadata = Arc::new(place.metadata.until(deadline.into()));
        self
    }

    /// Measures the stages.
    pub fn timings(mut self, timings: &Timings) -> Self {
        self.upload.timings = Some(timings.clone());
        self
    }

    fn run(self) -> impl Future<Output = Result<Stored, Error>> {
        self.upload.run(self.source, self.at_end)
    }
}
