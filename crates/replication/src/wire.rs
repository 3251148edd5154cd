//! The messages of the replica API, and their framing. Other releases read them, so add variants only at the end.

use crate::{
    account::{AccountCall, AccountReply, SiteState},
    change::{Change, Data, Encoding, OpenUpload, PartInfo},
    entry::{Entry, Page},
    error::{Error, ErrorKind, Result},
};
use model::Fingerprint;
use model::{
    Checkpoints, ContainerLock, Hash, JobId, LostCursor, ObjectName, Peer, Timeline, UploadId,
    Version, VersionPosition, Versioning, sites::SourceSettings,
};
use serde::{Deserialize, Deserializer, Serialize, de};
use std::fmt;

/// The magic number and the format's version.
const MAGIC: [u8; 4] = *b"CRP\x01";

/// Bytes of a frame before the message: the magic number and the message's length.
pub const PREFIX_BYTES: usize = 8;

/// Maximum size of a frame.
pub const MAX_FRAME_BYTES: usize = 8 << 20;

/// The size at which a batch of changes or pages ends.
pub const BATCH_BYTES: usize = 2 << 20;

/// Maximum number of changes or names in a request.
pub const MAX_BATCH: usize = 1000;

/// Maximum size of one version's data in a batch.
pub const MAX_INLINE_BYTES: u64 = 256 << 10;

/// Maximum number of bytes in the response to a read.
pub const MAX_READ_BYTES: u64 = 4 << 20;

/// Maximum number of bytes that one request has the replica check, so that the response comes in time.
pub const MAX_CHECK_BYTES: u64 = 64 << 20;

/// A range of the stored bytes of a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataRange {
    pub at: VersionPosition,
    /// The first byte.
    pub offset: u64,
    /// The number of bytes.
    pub length: u64,
}

impl DataRange {
    /// Cuts the range into pieces of at most `bytes`.
    pub fn split(self, bytes: u64) -> impl Iterator<Item = Self> {
        (0..self.length.div_ceil(bytes)).map(move |index| Self {
            at: self.at.clone(),
            offset: self.offset + index * bytes,
            length: bytes.min(self.length - index * bytes),
        })
    }
}

/// The objects that a bucket's replica keeps aside.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kept {
    /// There are none.
    Nothing,
    /// Some remain.
    Objects,
    /// The call has reached its limit, and another one would delete more.
    Surplus,
}

/// The source, as it presents itself to a replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Open {
    /// The source's identity.
    pub source: Peer,
    /// Whether the replica is to follow a source that was restored since the last session.
    pub discard: bool,
    /// The source's versioning.
    pub versioning: Versioning,
    /// The source's object lock. `None` leaves the replica's unchanged.
    pub lock: Option<ContainerLock>,
}

/// The message of a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Opens a session.
    Open(Open),
    /// A call in a session.
    InSession(JobId, Call),
    /// Checks that the bucket is a replica that accepts the sender.
    Probe,
    /// A call of the other site of an account mirror.
    Account(SiteState, AccountCall),
    /// Asks whether the bucket has replaced its source.
    Replaced {
        /// The source's identity.
        source: Peer,
        /// The identity that the bucket had as its replica.
        replica: Peer,
    },
}

/// A call in a session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Call {
    List {
        after: Option<VersionPosition>,
        limit: u32,
    },
    Versions {
        names: Vec<(ObjectName, Option<Version>)>,
        limit: u32,
    },
    Digest {
        after: Option<VersionPosition>,
        through: Option<VersionPosition>,
        skip: Vec<ObjectName>,
    },
    Sync(#[serde(deserialize_with = "bounded_batch")] Vec<(Change, Data)>),
    Put(Box<Change>, Encoding),
    Upload {
        entry: Box<Entry>,
        encoding: Encoding,
        restart: bool,
    },
    PutPart {
        name: ObjectName,
        upload: UploadId,
        is_import: bool,
        part: PartInfo,
    },
    AbortUploads,
    /// Sent only by releases that are no longer supported, and rejected. It keeps the numbers of the later calls.
    Progress {
        complete_up_to: Option<u64>,
        checkpoint: u64,
    },
    /// Asks for [`Reply::Leader`].
    Leader,
    /// Records the replica's progress. Ends with `StaleSession` unless the replica has this leader and the `previous` checkpoint.
    Advance {
        leader: u64,
        previous: u64,
        complete_up_to: Option<u64>,
        checkpoint: u64,
    },
    Lost(LostCursor),
    Check(Vec<DataRange>),
    Read(DataRange),
    Heal {
        at: VersionPosition,
        part: Option<u32>,
        length: u64,
    },
    Configure {
        settings: Box<SourceSettings>,
        /// Whether the replica may lack changes of objects that are older than the settings.
        is_behind: bool,
    },
    /// The periods for which the source has lost its history.
    LostHistory(Vec<std::ops::Range<u64>>),
    /// The timelines of up to [`MAX_BATCH`] versions. Release 0.5 rejects this call and all later ones.
    Timelines(Vec<(VersionPosition, Timeline)>),
    /// Keeps the current versions of these names aside. [`Reply::Synced`] has the result of each.
    Keep(Vec<ObjectName>),
    /// Deletes the kept objects that match none of the source's `unsent` ones. Without a list, it deletes nothing.
    Release {
        unsent: Option<Vec<Fingerprint>>,
    },
}

/// The message of a successful response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    Done,
    Opened { session: JobId, replica: Peer, complete_up_to: Option<u64>, checkpoints: Checkpoints },
    Pages(Vec<Page>),
    Digest(Option<Hash>),
    Synced(Vec<Result<()>>),
    Upload(OpenUpload),
    Part { md5: [u8; 16] },
    Leader(u64),
    Lost(Vec<VersionPosition>),
    Data(Vec<u8>),
    Account(AccountReply),
    Replaced(bool),
    Configured(Vec<String>),
    LostPage(Vec<VersionPosition>, Option<LostCursor>),
    Kept(Kept),
}

/// Limits a batch while it is decoded, because a change can be a hundred times larger in memory than on the wire.
fn bounded_batch<'de, D: Deserializer<'de>>(decoder: D) -> Result<Vec<(Change, Data)>, D::Error> {
    struct BatchVisitor;

    impl<'de> de::Visitor<'de> for BatchVisitor {
        type Value = Vec<(Change, Data)>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(f, "at most {MAX_BATCH} changes")
        }

        fn visit_seq<A: de::SeqAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
            let mut batch = Vec::new();
            while let Some(item) = items.next_element()? {
                if batch.len() == MAX_BATCH {
                    return Err(de::Error::invalid_length(MAX_BATCH + 1, &self));
                }
                batch.push(item);
            }
            Ok(batch)
        }
    }

    decoder.deserialize_seq(BatchVisitor)
}

/// Encodes a value.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    postcard::to_vec(value).expect("every list has a known length")
}

/// The size of an encoded value.
pub fn size<T: Serialize>(value: &T) -> usize {
    postcard::serialized_size(value).expect("every list has a known length")
}

/// Decodes a value that takes all the bytes.
pub fn decode<T: de::DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Ok(value),
        _ => Err(Error::new(
            ErrorKind::Rejected,
            "the message is malformed, or from a later release",
        )),
    }
}

/// Encodes a message as a frame.
pub fn frame<T: Serialize>(message: &T) -> Vec<u8> {
    let message = encode(message);
    let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
    [&MAGIC[..], &length.to_be_bytes(), &message, blake3::hash(&message).as_bytes()].concat()
}

/// The number of bytes that follow the prefix of a frame.
pub fn rest_length(prefix: &[u8]) -> Result<usize> {
    let length = prefix.strip_prefix(&MAGIC).and_then(|length| length.try_into().ok());
    match length.map(|length| u32::from_be_bytes(length) as usize) {
        Some(length) if length <= MAX_FRAME_BYTES - PREFIX_BYTES - Hash::LEN => {
            Ok(length + Hash::LEN)
        }
        Some(length) => Err(Error::new(
            ErrorKind::Rejected,
            format!("a message of {length} bytes is too large"),
        )),
        None => Err(Error::new(
            ErrorKind::Rejected,
            "the body is not in this release's format of the replica API",
        )),
    }
}

/// Verifies and decodes the bytes that follow the prefix of a frame.
pub fn decode_rest<T: de::DeserializeOwned>(rest: &[u8]) -> Result<T> {
    match rest.split_last_chunk::<{ Hash::LEN }>() {
        Some((message, hash)) if blake3::hash(message) == *hash => decode(message),
        _ => Err(Error::new(ErrorKind::Corrupt, "the message was damaged in transit")),
    }
}

/// Identifies the data of a multipart version, so that only parts of the same data are reused.
pub fn upload_tag(entry: &Entry, encoding: &Encoding) -> String {
    let foreign = (*encoding == Encoding::Import).then_some((
        entry.modified,
        &entry.foreign_id,
        &entry.foreign_etag,
    ));
    blake3::hash(&encode(&(entry.version, entry.created, entry.data_identity(), foreign)))
        .to_string()
}
