//! Small contents and packs: their commands with everything filled in, and their tests.

mod contents;
mod packs;
mod races;
mod random;
mod repairs;

use super::{
    harness::{Machine, extent, id},
    objects::*,
    uploads,
};
use crate::{
    Answer, Command, Content, ImportBody, Move, StoreObject, StorePack, Unpack,
    read::{self, SmallContent, SmallCounters, SmallSource},
};
use model::{
    BlobId, ContentId, ErrorKind, Hash, Rules, Slot, SmallBytes, SmallPlace, UploadId, Versioning,
    Which,
};

fn hash(bytes: &[u8]) -> Hash {
    Hash(blake3::hash(bytes).into())
}

impl Machine {
    /// With waiting contents of these sizes, named `o`, `oo` and so on.
    fn with_waiting(sizes: &[usize]) -> Self {
        let mut machine = Self::raised(Versioning::Suspended);
        for (length, size) in (1..).zip(sizes) {
            machine.audited(machine.small(&"o".repeat(length), *size));
        }
        machine
    }

    /// A content and an id that differ from entry to entry.
    fn fresh(&self, size: usize) -> (ContentId, SmallBytes) {
        let id = ContentId(u128::from(self.index).to_be_bytes());
        (id, SmallBytes(vec![self.index as u8; size].into()))
    }

    pub(super) fn small(&self, name: &str, size: usize) -> StoreObject {
        let (content, bytes) = self.fresh(size);
        StoreObject {
            object: name.parse().unwrap(),
            content_id: Some(content),
            hash: Some(hash(&bytes)),
            content: Content::Bytes { incarnation: 1, bytes },
            ..self.upload(Rules::S3, size as u64)
        }
    }

    /// Of the object `o` into the snapshot `a/s`.
    pub(super) fn import_small(&self, size: usize) -> Command {
        let mut command = uploads::import(&self.part(UploadId([0; 16]), 1, 0));
        let Command::ImportObject(import) = &mut command else { unreachable!() };
        let (content, bytes) = self.fresh(size);
        import.container = id("a", "s");
        import.body = ImportBody::Bytes { content, hash: hash(&bytes), md5: Some([3; 16]), bytes };
        command
    }

    pub(super) fn smalls(&self) -> Vec<SmallContent> {
        read::small_contents(&self.memory).unwrap()
    }

    /// A pack of these contents, one behind the other, and a directory of 100 bytes.
    pub(super) fn pack_of(&self, number: u8, contents: &[SmallContent]) -> StorePack {
        let (mut moves, mut content_bytes) = (Vec::new(), 0);
        for content in contents {
            moves.push(Move { from: content.at.clone(), offset: content_bytes });
            content_bytes += content.size;
        }
        let extent = extent(BlobId::new(Slot(7), [number; 14]), content_bytes + 100, 3, self.time);
        StorePack { extent, content_bytes, moves, delete_grace: 1000, reserved: None }
    }

    /// A pack of all small contents.
    pub(super) fn pack(&self, number: u8) -> StorePack {
        self.pack_of(number, &self.smalls())
    }

    pub(super) fn unpack(&self, number: u8, content: &SmallContent) -> Unpack {
        let blob = BlobId::new(content.at.container.slot(), [number; 14]);
        let extent = extent(blob, content.size, 1, self.time);
        Unpack { from: content.at.clone(), extent, delete_grace: 1000, reserved: None }
    }

    fn audited(&mut self, command: impl Into<Command>) -> Answer {
        let answer = self.ok(command);
        assert_eq!(read::audit_small(&self.memory).unwrap(), [""; 0]);
        answer
    }

    /// How many contents a command moves.
    fn moved(&mut self, command: &StorePack) -> u32 {
        let Answer::Moved { contents, .. } = self.audited(command.clone()) else { panic!() };
        contents
    }

    fn small_counters(&self) -> SmallCounters {
        read::status(&self.memory).unwrap().small
    }

    /// Contents that wait, contents in packs, and packs.
    fn census(&self) -> [u64; 3] {
        let counters = self.small_counters();
        [counters.waiting, counters.packed, counters.packs]
    }

    fn used(&self, pack: &StorePack) -> read::PackUse {
        read::find_pack(&self.memory, &pack.extent.blob).unwrap().unwrap().used
    }

    fn source(&self) -> Option<SmallSource> {
        read::locate_any(&self.memory, &container(), &object(), None).unwrap().1
    }
}

/// One command for each content of a pack.
fn pieces(pack: &StorePack) -> Vec<StorePack> {
    pack.moves.iter().map(|one| StorePack { moves: vec![one.clone()], ..pack.clone() }).collect()
}

fn abort(pack: &StorePack) -> Command {
    Command::Abort { blob: pack.extent.blob }
}

fn delete(name: &str) -> Command {
    super::harness::delete(&container(), name, None)
}
