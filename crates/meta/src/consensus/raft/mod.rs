//! The openraft integration: log, state machine, snapshots and network. The rest of the crate uses
//! [`crate::consensus::partition::Partition`], so that an upgrade of openraft is a contained change.

mod changed_keys;
mod log;
mod machine;
mod member;
mod network;
mod pipeline;
mod restore;
mod runtime;
mod snapshot;
pub mod wire;

pub use log::LogStore;
pub use machine::{APPLIED_KEY, StateMachine, applied_sequence};
pub use member::{address_of, incarnation_of, names_replica, raft_node};
pub use network::{NetworkFactory, SNAPSHOT_DEADLINE};
pub use pipeline::await_previous_entries;
pub use restore::create_group;
pub use runtime::with_seed;
pub use snapshot::{
    EachPair, SnapshotDir, SnapshotEncoder, SnapshotFile, as_changes, fill_store, scan_at,
};

use bytes::Bytes;
use openraft::{impls::leader_id_adv::LeaderId, type_config::alias};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

openraft::declare_raft_types!(
    /// The types of the Raft groups: batches of commands in, their results out.
    pub TypeConfig:
        D = CommandBatch,
        R = BatchReplies,
        AsyncRuntime = runtime::SeededRuntime,
);

/// One partition's Raft instance.
pub type Raft = openraft::Raft<TypeConfig, StateMachine>;
/// A position in the log.
pub type LogId = alias::LogIdOf<TypeConfig>;
/// A group's members, and the log entry that set them.
pub type Membership = alias::StoredMembershipOf<TypeConfig>;
/// A term with its leader or candidate.
pub type Vote = alias::VoteOf<TypeConfig>;
/// An entry of the log.
pub type Entry = alias::EntryOf<TypeConfig>;
/// A snapshot, and the position in the log that it covers.
pub type Snapshot = alias::SnapshotOf<TypeConfig, SnapshotFile>;

/// The id of the entry at `index` that `node` has appended in `term`.
pub fn log_id(term: u64, node: u64, index: u64) -> LogId {
    LogId::new(LeaderId { term, node_id: node }, index)
}

/// Maximum commands per batch: their ordinals must fit in `ORDINAL_BITS`.
pub const MAX_BATCH: usize = 1 << ORDINAL_BITS;

/// A command's sequence number is the log index of its batch, followed by this many bits for
/// its place in the batch.
const ORDINAL_BITS: u32 = 10;

/// The sequence number of a command: grows along the log and is never used twice.
pub fn sequence(log_index: u64, ordinal: usize) -> u64 {
    (log_index << ORDINAL_BITS) | (ordinal as u64 & (MAX_BATCH as u64 - 1))
}

/// Commands that share a log entry, and therefore a sync and one write to the state store.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CommandBatch(
    /// Encoded [`state::Entry`]s, in order.
    pub Vec<EncodedEntry>,
);

impl std::fmt::Display for CommandBatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} commands", self.0.len())
    }
}

/// The bytes of the commands of a log entry.
fn command_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        openraft::EntryPayload::Normal(batch) => {
            batch.0.iter().map(|command| command.0.len()).sum()
        }
        _ => 0,
    }
}

/// Encodes a value into one allocation of the right size.
fn encode(value: &impl Serialize) -> Result<Bytes, wire::EncodeError> {
    let size = postcard::serialized_size(value)?;
    postcard::serialize_with_flavor(value, Vec::with_capacity(size)).map(Bytes::from)
}

/// An encoded [`state::Entry`]. Encoded once, by the proposer.
#[derive(Clone)]
pub struct EncodedEntry(pub Bytes);

/// Shows only the length, because the bytes may be a user's data.
impl std::fmt::Debug for EncodedEntry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "EncodedEntry({} bytes)", self.0.len())
    }
}

impl Serialize for EncodedEntry {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for EncodedEntry {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        let bytes: &[u8] = Deserialize::deserialize(d)?;
        Ok(Self(Bytes::copy_from_slice(bytes)))
    }
}

/// The results of a batch, in its order.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct BatchReplies(pub Vec<state::Reply>);
