//! Commands that move the data of small objects. Users see no change, so frozen containers do not
//! block them, and a lock only if redundancy falls.

use super::{METACHUNKS_PER_PAGE, Reserved, reencode::VersionKey};
use model::{ContainerId, Extent, ObjectName, PolicyName, SmallPlace, Version};
use serde::{Deserialize, Serialize};

/// Maximum number of objects that one [`StorePack`] moves.
pub const MAX_MOVES: usize = 512;

/// Maximum number of metachunks of the chunk map of a pack.
pub const MAX_PACK_METACHUNKS: usize = METACHUNKS_PER_PAGE;

/// Maximum number of objects in a pack.
pub const MAX_PACK_CONTENTS: u32 = 65_536;

/// Maximum number of bytes of names in one [`StorePack`]. The other fields and the longest chunk map fit into the
/// rest of an entry.
const MAX_NAME_BYTES: usize = 128 << 10;

/// A version of a small object, and the location from which its data was read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SmallVersion {
    pub container: ContainerId,
    pub object: ObjectName,
    pub version: Version,
    /// The location. A command moves the data only if it is still there.
    pub location: SmallPlace,
}

impl SmallVersion {
    /// The version, without its location.
    pub fn key(&self) -> VersionKey {
        VersionKey { container: self.container, object: self.object.clone(), version: self.version }
    }
}

/// A small object whose data was written into a pack.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackMove {
    /// The object.
    pub from: SmallVersion,
    /// The offset of its data in the pack.
    pub offset: u64,
}

/// Moves small objects into a pack whose chunks are durable. Skips those whose location has changed.
///
/// A pack's commands may arrive in any order, and more than once. The first that moves an object stores the
/// pack; until then they are rejected (conflict), as are those of an aborted or removed pack. The proposer
/// may delete the chunks only after an [`Abort`](crate::Command::Abort) succeeds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorePack {
    /// The chunks of the pack, in at most [`MAX_PACK_METACHUNKS`] metachunks. The slot of its blob must belong to the
    /// partition.
    pub extent: Extent,
    /// Bytes of all objects in the pack, without padding and the table of contents.
    pub content_bytes: u64,
    /// At most [`MAX_MOVES`], by ascending offset.
    pub moves: Vec<PackMove>,
    /// The minimum time for which the packs that the objects leave keep their chunks, in microseconds.
    pub delete_grace: u64,
    /// The names that resolve to the pack's policy, if the objects are to get that policy. Then
    /// an object moves only if its request is listed, which ends the request, or if its own policy is.
    #[serde(with = "crate::added")]
    pub relabel: Vec<PolicyName>,
}

impl StorePack {
    /// The commands for all moves of a pack. Each fits into an entry, however long the names are.
    pub fn split(
        extent: &Extent,
        content_bytes: u64,
        moves: impl IntoIterator<Item = PackMove>,
        delete_grace: u64,
    ) -> Vec<Self> {
        let (mut commands, mut name_bytes) = (Vec::<Self>::new(), 0);
        for next in moves {
            let length = next.from.object.as_str().len();
            name_bytes += length;
            match commands.last_mut() {
                Some(last) if last.moves.len() < MAX_MOVES && name_bytes <= MAX_NAME_BYTES => {
                    last.moves.push(next);
                }
                _ => {
                    let (extent, moves) = (extent.clone(), vec![next]);
                    commands.push(Self {
                        extent,
                        content_bytes,
                        moves,
                        delete_grace,
                        relabel: Vec::new(),
                    });
                    name_bytes = length;
                }
            }
        }
        commands
    }
}

/// Moves the data of a small object into chunks of its own. Rejected (conflict) if its location has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unpack {
    /// The object.
    pub from: SmallVersion,
    /// Its chunks, under a blob of the container's slot.
    pub extent: Extent,
    /// The minimum time for which the pack that the object leaves keeps its chunks, in microseconds.
    pub delete_grace: u64,
    /// Fields of later feature levels.
    pub reserved: Option<Reserved>,
}
