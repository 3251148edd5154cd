//! Commands that move small contents (level 9). They change nothing that a user sees of a version, so
//! neither locks nor frozen containers stop them.

use super::{PAGE_ROWS, Reserved};
use model::{ContainerId, Extent, ObjectName, SmallPlace, Version};
use serde::{Deserialize, Serialize};

/// Most contents that one [`StorePack`] moves.
pub const MAX_MOVES: usize = 512;

/// Most rows of the chunk table of a pack.
pub const MAX_PACK_ROWS: usize = PAGE_ROWS;

/// Most contents of a pack.
pub const MAX_PACK_CONTENTS: u32 = 65_536;

/// Most bytes of names in one [`StorePack`]. The other fields and the longest chunk table fit into the
/// rest of an entry.
const MAX_NAME_BYTES: usize = 128 << 10;

/// A version with a small content, and the place at which that content was read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SmallVersion {
    /// The container.
    pub container: ContainerId,
    /// The object's name.
    pub object: ObjectName,
    /// Its version.
    pub version: Version,
    /// The place. A command moves the content only while it is there.
    pub place: SmallPlace,
}

/// A content that was written into a pack.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    /// The content.
    pub from: SmallVersion,
    /// Its first byte in the pack.
    pub offset: u64,
}

/// Moves contents into a pack whose chunks are durable. Contents that have left their places are skipped.
///
/// The commands of a pack may come in any order, and more than once. The first that moves a content
/// stores the pack; until then they are refused (conflict). So are those of a pack that was aborted or is
/// gone again. The proposer may delete the chunks only after an [`Abort`](crate::Command::Abort) is granted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorePack {
    /// The chunks of the pack, in at most [`MAX_PACK_ROWS`] rows. The slot of its blob must belong to
    /// the partition.
    pub extent: Extent,
    /// Bytes of all contents in the pack, without padding and directory.
    pub content_bytes: u64,
    /// At most [`MAX_MOVES`], by rising offset.
    pub moves: Vec<Move>,
    /// How long the chunks of the packs that contents leave are kept at least, in microseconds.
    pub delete_grace: u64,
    /// The fields of later levels.
    pub reserved: Option<Reserved>,
}

impl StorePack {
    /// The commands for all moves of a pack. Each fits into an entry, however long the names are.
    pub fn split(
        extent: &Extent,
        content_bytes: u64,
        moves: impl IntoIterator<Item = Move>,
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
                        reserved: None,
                    });
                    name_bytes = length;
                }
            }
        }
        commands
    }
}

/// Gives a small content chunks of its own. Refused (conflict) if it has left its place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unpack {
    /// The content.
    pub from: SmallVersion,
    /// Its chunks, under a blob of the container's slot.
    pub extent: Extent,
    /// How long the chunks of the pack that it leaves are kept at least, in microseconds.
    pub delete_grace: u64,
    /// The fields of later levels.
    pub reserved: Option<Reserved>,
}
