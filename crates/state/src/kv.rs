//! The records of a partition: one file for each kind, or for kinds that are written together. The folders
//! group them by subject, as in `partition`.
//!
//! A key begins with the discriminant of its kind, which is permanent; a value begins with the
//! version of its format, followed by the record in postcard's encoding.

pub(crate) mod accounts;
pub(crate) mod admin;
pub(crate) mod chunks;
pub(crate) mod clock;
pub(crate) mod containers;
pub(crate) mod format1;
pub(crate) mod key;
pub(crate) mod multipart;
pub(crate) mod objects;
pub(crate) mod packs;
pub(crate) mod partition;
pub(crate) mod properties;
pub(crate) mod replication;
pub(crate) mod request;
pub(crate) mod sites;

use crate::{Fatal, codec, txn::Txn};
use key::RecordKey;
use kvstore::Read;
use serde::{Serialize, de::DeserializeOwned};
use std::ops::Bound;

/// Keys that begin with this byte belong to the state machine's driver (applied index, membership).
/// They are not part of the state or of its hash.
pub const DRIVER_PREFIX: u8 = 0;

/// The first bytes of the keys of records that last for minutes: inline data and recorded replies. Incremental snapshots
/// store these apart, so the list is part of their format.
pub const SHORT_LIVED_KINDS: [u8; 3] =
    [RecordKind::Waiting as u8, RecordKind::Request as u8, RecordKind::RequestExpiry as u8];

macro_rules! kinds {
    ($($(#[$meta:meta])* $name:ident = $byte:literal,)*) => {
        /// The kind of a record: the first byte of its key. Numbers are never reused.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[repr(u8)]
        pub(crate) enum RecordKind { $($(#[$meta])* $name = $byte,)* }

        impl RecordKind {
            #[cfg(test)]
            pub(crate) const ALL: &[RecordKind] = &[$(RecordKind::$name,)*];

            pub(crate) fn name(byte: u8) -> &'static str {
                match byte {
                    $($byte => stringify!($name),)*
                    _ => "unknown",
                }
            }
        }
    };
}

kinds! {
    /// Log time, GC watermark, counters.
    Partition = 0x01,
    /// The hash over all other records.
    Digest = 0x02,
    /// The unconfirmed steps of the clock that do not fit into `Partition`.
    EarlierSteps = 0x03,
    Account = 0x10,
    AccountProperties = 0x11,
    /// A container in its account's list.
    Listed = 0x12,
    /// The last applied log index of another partition's container states.
    Inbound = 0x13,
    /// The reservation of a bucket name.
    Bucket = 0x14,
    /// The usage of an account's containers in this partition.
    Usage = 0x15,
    Container = 0x20,
    ContainerProperties = 0x21,
    /// A version record: a version of an object, or a delete marker.
    Head = 0x22,
    ObjectProperties = 0x23,
    /// Metachunks of a chunk map that is too long for its version record.
    ChunkPage = 0x24,
    /// The version, part or pack that owns a blob.
    Owner = 0x25,
    /// The tombstone of a blob that must not be committed.
    Barred = 0x26,
    BarredExpiry = 0x27,
    /// Index of versions by expiry time.
    Expiry = 0x28,
    /// Inline data that is not packed yet.
    Waiting = 0x29,
    /// Index of versions by content id.
    Content = 0x2A,
    /// The summary of a blob's staged, uncommitted chunk map.
    Staged = 0x2B,
    StagedExpiry = 0x2C,
    /// An open multipart upload.
    Upload = 0x2D,
    Part = 0x2E,
    /// The state of an upload, and the order of its parts in a version.
    Layout = 0x2F,
    /// States of containers on their way to their accounts.
    Outbox = 0x30,
    OutboxPointer = 0x31,
    Pack = 0x32,
    PackUse = 0x33,
    /// Index of the versions whose data was moved into a pack.
    Roster = 0x34,
    Deletion = 0x40,
    Repair = 0x41,
    RepairPointer = 0x42,
    /// The progress of a scan for the chunks of a volume.
    VolumeScan = 0x43,
    /// A chunk that is being written and that no chunk map references yet.
    Rebuild = 0x44,
    /// Index of uploads with orphan parts, by removal time.
    Leftover = 0x45,
    /// The passes of a worker.
    Worker = 0x46,
    /// Index of fragmented packs, which may be worth compacting.
    Worn = 0x47,
    /// The last restore.
    Recovery = 0x48,
    /// A request to move a version to another policy.
    Transition = 0x49,
    /// The steps that remain of a recovery.
    RecoveryNote = 0x4A,
    Request = 0x50,
    RequestExpiry = 0x51,
    Cluster = 0x60,
    Node = 0x61,
    Volume = 0x62,
    VolumeIdentity = 0x63,
    Policy = 0x64,
    Members = 0x65,
    Slots = 0x66,
    User = 0x67,
    VolumeClass = 0x68,
    PolicyClass = 0x69,
    AccessKey = 0x6A,
    UserAccessKey = 0x6B,
    MasterKey = 0x6C,
    Voters = 0x6D,
    WorkerSetting = 0x6E,
    /// A single-use token.
    Token = 0x6F,
    /// A bucket configuration, which only gateways interpret.
    Document = 0x70,
    /// A change of an object that waits for delivery.
    Event = 0x71,
    Job = 0x72,
    JobDue = 0x73,
    /// The redundancy goal of a policy.
    Goal = 0x74,
    /// A policy that was the default.
    FormerDefault = 0x75,
    /// A user's rights, a group, an IAM role, a named policy or an OIDC provider.
    Identity = 0x76,
    /// Index of the members of each group, and of the holders of each policy.
    IdentityLink = 0x77,
    AccountNumber = 0x78,
    KmsKey = 0x79,
    KmsKeyName = 0x7A,
    /// The APIs that bucket policies bind.
    PoliciesBind = 0x7B,
    /// The target of a source, and the state of its job.
    Replication = 0x7C,
    ReplicationRule = 0x7D,
    /// The counts of a source's queue.
    ChangeQueue = 0x7E,
    /// Index of a source's changed names by time.
    Change = 0x7F,
    ChangePointer = 0x80,
    Replica = 0x81,
    /// Index of imported revisions by their foreign version id.
    VersionAlias = 0x82,
    /// What a container remembers of its targets and former sources.
    ReplicationPeers = 0x83,
    /// A code that a policy had before it got less parity.
    FormerCode = 0x84,
    MinParity = 0x85,
    /// Index of the users of each account, regardless of case.
    UserIndex = 0x8A,
    /// The size of an account's identities and access keys.
    IamBytes = 0x8B,
    /// The suspensions of a user or an account.
    Suspension = 0x90,
    /// The ID of a deleted access key.
    DeletedKey = 0x91,
    /// Index of an account's deleted access keys by age.
    DeletedKeyOrder = 0x92,
    /// Index of containers by name and age.
    NamedContainer = 0x93,
    /// Another site or store.
    Remote = 0x94,
    /// An account's mirror.
    AccountMirror = 0x95,
    /// An identity or an access key that an account mirror shares.
    SharedMark = 0x96,
    /// What a container keeps about the other site.
    BucketSite = 0x97,
    /// The last recorded use of an access key.
    AccessKeyUse = 0x98,
    /// The changes to a container that a rewind of one key cannot revert.
    IrreversibleChanges = 0x99,
    /// The last deletion of a container in a slot.
    ContainerDeletion = 0x9A,
    /// A replica set other than set 0.
    ReplicaSet = 0x9B,
    /// The replica set of a partition, and its move.
    Assignment = 0x9C,
    MoveSettings = 0x9D,
    /// A volume that is newer than the metadata.
    NewerVolume = 0x9E,
    /// Whether an account has a quota.
    QuotaMark = 0x9F,
    /// A partition whose quotas are all marked.
    MarkedPartition = 0xA0,
    /// Whether an operator has chosen the default policy.
    DefaultChoice = 0xA1,
    /// The console logins of a user or IAM role that have ended before their expiry.
    Logouts = 0xA8,
    ShareLink = 0xA9,
    /// The number of share links of an account, a user or an IAM role.
    ShareLinkCount = 0xAA,
    /// The share links of an account, by their expiry.
    ShareLinkExpiry = 0xAB,
    /// The earlier notification configurations of a container's queued events.
    FormerRules = 0xAC,
    /// The data that a source's queued names have lost.
    Superseded = 0xAD,
    /// Whether new data is compressed.
    CompressionSwitch = 0xAE,
}

/// A type that is stored as the value of a key.
pub(crate) trait Record: Serialize + DeserializeOwned {
    /// The highest version of its format. Every version begins with the fields that serde encodes.
    const FORMAT: u8 = 1;

    /// Encodes the format version, then the fields.
    fn encode(&self) -> codec::Encoded {
        codec::in_format(1, self)
    }

    /// Reads the fields that `format` adds, and returns the remaining bytes.
    fn read_rest<'a>(&mut self, _format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        Ok(bytes)
    }
}

/// The empty value of an index entry, whose key holds all the information.
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) struct IndexEntry;

impl Record for IndexEntry {}

/// Reads a record, if its key exists.
pub(crate) fn get<R: Record>(view: &dyn Read, key: &[u8]) -> Result<Option<R>, Fatal> {
    view.get(key)?.map(|value| decode(key, &value)).transpose()
}

/// Reads a record that must exist because another record references it.
pub(crate) fn required<R: Record>(view: &dyn Read, key: &RecordKey) -> Result<R, Fatal> {
    get(view, key.as_bytes())?.ok_or_else(|| missing(key))
}

/// Writes a record.
pub(crate) fn put<R: Record>(txn: &mut Txn, key: RecordKey, record: &R) -> Result<(), Fatal> {
    let key = key.into_bytes();
    let value = record.encode();
    let value = value.map_err(|e| unreadable(&key, format!("it cannot be encoded: {e}")))?;
    txn.put(key, value);
    Ok(())
}

/// Reads a value of a key.
pub(crate) fn decode<R: Record>(key: &[u8], value: &[u8]) -> Result<R, Fatal> {
    let (format, body) =
        value.split_first().ok_or_else(|| unreadable(key, "it is empty".into()))?;
    if !(1..=R::FORMAT).contains(format) {
        return Err(unreadable(key, format!("its format {format} is unknown")));
    }
    let read = postcard::take_from_bytes(body).and_then(|(mut record, rest): (R, _)| {
        let rest = record.read_rest(*format, rest)?;
        Ok((record, rest.len()))
    });
    match read {
        Ok((record, 0)) => Ok(record),
        Ok((_, rest)) => Err(unreadable(key, format!("{rest} bytes follow it"))),
        Err(error) => Err(unreadable(key, error.to_string())),
    }
}

/// The error for a record that cannot be decoded.
pub(crate) fn unreadable(key: &[u8], reason: String) -> Fatal {
    let hex = key.iter().map(|b| format!("{b:02x}")).collect();
    Fatal::Record { kind: RecordKind::name(key.first().copied().unwrap_or(0)), key: hex, reason }
}

/// The error for a required record that is missing.
pub(crate) fn missing(key: &RecordKey) -> Fatal {
    unreadable(key.as_bytes(), "it is missing".into())
}

/// The error for a key that cannot be parsed.
pub(crate) fn malformed_key(key: &[u8]) -> Fatal {
    unreadable(key, "its key is malformed".into())
}

/// The pairs whose keys begin with a prefix, ascending.
pub(crate) fn scan<'a>(view: &'a dyn Read, prefix: &RecordKey) -> kvstore::Pairs<'a> {
    between(view, prefix, prefix)
}

/// The pairs from a key on up to the last that begins with a prefix, ascending.
pub(crate) fn between<'a>(
    view: &'a dyn Read,
    from: &RecordKey,
    prefix: &RecordKey,
) -> kvstore::Pairs<'a> {
    let end = prefix.clone().successor();
    view.range(Bound::Included(from.as_bytes()), Bound::Excluded(&end), false)
}
