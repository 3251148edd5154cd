//! Small objects and packs: builders for their commands, and their tests.

mod contents;
mod packs;
mod races;
mod random;
mod repairs;

use super::{
    harness::{TestPartition, container_id, extent},
    objects::*,
    uploads,
};
use crate::{
    Command, CommandResponse, ImportBody, PackMove, StoreObject, StorePack, Unpack, VersionPayload,
    read::{self, SmallCounters, SmallObjectInfo, SmallSource},
};
use model::{
    BlobId, ContentId, ErrorKind, Hash, Rules, Slot, SmallBytes, SmallPlace, UploadId, Versioning,
    Which,
};

fn hash(bytes: &[u8]) -> Hash {
    Hash(blake3::hash(bytes).into())
}

impl TestPartition {
    /// A partition with inline (not yet packed) objects of these sizes, named `o`, `oo` and so on.
    fn with_inline_objects(sizes: &[usize]) -> Self {
        let mut partition = Self::at_highest_level(Versioning::Suspended);
        for (length, size) in (1..).zip(sizes) {
            partition.apply_and_audit(partition.build_small_store(&"o".repeat(length), *size));
        }
        partition
    }

    /// Data and a content id that differ from entry to entry.
    fn unique_data(&self, size: usize) -> (ContentId, SmallBytes) {
        let id = ContentId(u128::from(self.index).to_be_bytes());
        (id, SmallBytes(vec![self.index as u8; size].into()))
    }

    pub(super) fn build_small_store(&self, name: &str, size: usize) -> StoreObject {
        let (content, bytes) = self.unique_data(size);
        StoreObject {
            object: name.parse().unwrap(),
            content_id: Some(content),
            hash: Some(hash(&bytes)),
            content: VersionPayload::Bytes { incarnation: 1, bytes },
            ..self.build_store(Rules::S3, size as u64)
        }
    }

    /// Builds the import of a small object `o` into the snapshot `a/s`.
    pub(super) fn build_small_import(&self, size: usize) -> Command {
        let mut command = uploads::import(&self.build_part(UploadId([0; 16]), 1, 0));
        let Command::ImportObject(import) = &mut command else { unreachable!() };
        let (content, bytes) = self.unique_data(size);
        import.container = container_id("a", "s");
        import.body = ImportBody::Bytes { content, hash: hash(&bytes), md5: Some([3; 16]), bytes };
        command
    }

    pub(super) fn small_objects(&self) -> Vec<SmallObjectInfo> {
        read::small_objects(&self.memory).unwrap()
    }

    /// Builds a pack of these objects, one after the other, followed by a table of contents of 100 bytes.
    pub(super) fn build_pack_of(&self, number: u8, contents: &[SmallObjectInfo]) -> StorePack {
        let (mut moves, mut content_bytes) = (Vec::new(), 0);
        for content in contents {
            moves.push(PackMove { from: content.at.clone(), offset: content_bytes });
            content_bytes += content.size;
        }
        let extent = extent(BlobId::new(Slot(7), [number; 14]), content_bytes + 100, 3, self.time);
        StorePack { extent, content_bytes, moves, delete_grace: 1000, relabel: Vec::new() }
    }

    /// Builds a pack of all small objects.
    pub(super) fn build_pack(&self, number: u8) -> StorePack {
        self.build_pack_of(number, &self.small_objects())
    }

    pub(super) fn build_unpack(&self, number: u8, content: &SmallObjectInfo) -> Unpack {
        let blob = BlobId::new(content.at.container.slot(), [number; 14]);
        let extent = extent(blob, content.size, 1, self.time);
        Unpack { from: content.at.clone(), extent, delete_grace: 1000, reserved: None }
    }

    fn apply_and_audit(&mut self, command: impl Into<Command>) -> CommandResponse {
        let response = self.apply_ok(command);
        assert_eq!(read::audit_small(&self.memory).unwrap(), [""; 0]);
        response
    }

    /// Applies a `StorePack`, and returns the number of objects that it moved.
    fn store_pack(&mut self, command: &StorePack) -> u32 {
        let CommandResponse::Moved { contents, .. } = self.apply_and_audit(command.clone()) else {
            panic!()
        };
        contents
    }

    fn small_counters(&self) -> SmallCounters {
        read::status(&self.memory).unwrap().small
    }

    /// The numbers of unpacked objects, of packed objects, and of packs.
    fn pack_counts(&self) -> [u64; 3] {
        let counters = self.small_counters();
        [counters.unpacked, counters.packed, counters.packs]
    }

    fn pack_usage(&self, pack: &StorePack) -> read::PackUse {
        read::find_pack(&self.memory, &pack.extent.blob).unwrap().unwrap().usage
    }

    fn data_source(&self) -> Option<SmallSource> {
        read::locate_any(&self.memory, &container(), &object(), None).unwrap().1
    }
}

/// Splits a `StorePack` into one command for each of its objects.
fn split_into_commands(pack: &StorePack) -> Vec<StorePack> {
    pack.moves
        .iter()
        .map(|pack_move| StorePack { moves: vec![pack_move.clone()], ..pack.clone() })
        .collect()
}

fn abort(pack: &StorePack) -> Command {
    Command::Abort { blob: pack.extent.blob }
}

fn delete(name: &str) -> Command {
    super::harness::delete(&container(), name, None)
}
