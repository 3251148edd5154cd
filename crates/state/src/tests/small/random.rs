//! Random user commands, mixed with packer commands that are delayed, duplicated or lost. A second partition stores the
//! same objects as chunks, and users must see no difference.

use super::*;
use crate::{DiscardSnapshot, RemoveObject, kv::RecordKind};
use proptest::prelude::*;
use std::collections::BTreeMap;

struct World {
    partition: TestPartition,
    /// Receives the same user commands, but stores every object as chunks.
    chunked_twin: TestPartition,
    /// The bytes on the volumes. They are deleted as soon as the metadata permits.
    blobs: BTreeMap<BlobId, Vec<u8>>,
    /// Commands that packers have sent. They stay here after they are applied, so they can be delivered again.
    sent: Vec<Command>,
}

impl World {
    fn new() -> Self {
        let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
        partition.apply_ok(uploads::create_snapshot());
        Self {
            chunked_twin: partition.clone(),
            partition,
            blobs: BTreeMap::new(),
            sent: Vec::new(),
        }
    }

    fn step(&mut self, number: u8, (action, pick): (u8, usize)) {
        use Versioning::*;
        self.partition.time += SECOND;
        (self.chunked_twin.time, self.chunked_twin.index) =
            (self.partition.time, self.partition.index);
        let (name, rules) = (["o", "p", "q"][pick % 3], [Rules::S3, Rules::Swift][pick % 2]);
        let small_objects = self.partition.small_objects();
        let chosen = small_objects.get(pick % small_objects.len().max(1));
        match (action, chosen) {
            (0, _) => self.apply_to_both(RemoveObject {
                object: name.parse().unwrap(),
                ..remove(rules, Which::Current)
            }),
            (1, Some(SmallObjectInfo { at, .. })) => self.apply_to_both(RemoveObject {
                object: at.object.clone(),
                ..remove(rules, Which::Number(at.version))
            }),
            (2, _) => self
                .apply_to_both(set_versioning([Suspended, Unlimited, Paused, Newest(2)][pick % 4])),
            (3, _) => self.apply_to_both(
                [
                    purge(1, None).into(),
                    empty_container(1).into(),
                    discard_data(None).into(),
                    self.partition.build_expire(),
                ][pick % 4]
                    .clone(),
            ),
            (4, Some(content)) => self.apply_to_both(make_current(content.at.version, None)),
            (5, _) => self.apply_to_both(self.partition.build_small_import(7)),
            (6, Some(content)) => {
                let unpack = self.partition.build_unpack(number, content);
                self.blobs.insert(unpack.extent.blob, self.read(content));
                self.sent.extend([Command::Abort { blob: unpack.extent.blob }, unpack.into()]);
            }
            (7..10, Some(_)) => self.write_pack(number, &small_objects, pick),
            (10..20, _) => self.deliver(pick % if action < 17 { 3 } else { 20 }),
            _ => {
                let delete_at = (pick % 5 == 1).then_some(self.partition.time / SECOND + 5);
                self.apply_to_both(StoreObject {
                    rules,
                    delete_at,
                    ..self.partition.build_small_store(name, pick % 23)
                });
            }
        }
    }

    fn apply_to_both(&mut self, command: impl Into<Command>) {
        let mut command = command.into();
        let rejection = self.partition.run(command.clone()).err();
        if let Command::StoreObject(store) = &mut command {
            store.content = self.chunked_twin.build_store(store.rules, store.size).content;
        }
        assert_eq!(self.chunked_twin.run(command).err(), rejection);
    }

    fn write_pack(&mut self, number: u8, contents: &[SmallObjectInfo], pick: usize) {
        let pack = self.partition.build_pack_of(number, contents);
        self.blobs.insert(
            pack.extent.blob,
            contents.iter().flat_map(|object| self.read(object)).collect(),
        );
        self.sent.push(abort(&pack));
        for moves in pack.moves.chunks(1 + pick % 3) {
            self.sent.push(StorePack { moves: moves.into(), ..pack.clone() }.into());
        }
    }

    fn deliver(&mut self, age: usize) {
        let Some(command) = self.sent.iter().nth_back(age) else { return };
        match (self.partition.run(command.clone()), command) {
            (Ok(_), Command::Abort { blob }) => drop(self.blobs.remove(blob)),
            (Ok(_), _) => {}
            (Err(error), _) => assert_eq!(error.kind, ErrorKind::Conflict, "{error}"),
        }
    }

    fn read(&self, content: &SmallObjectInfo) -> Vec<u8> {
        match read::small_source(&self.partition.memory, content.at.location).unwrap().unwrap() {
            SmallSource::Waiting { bytes, .. } => bytes.to_vec(),
            SmallSource::Packed { extent, offset } => {
                self.blobs[&extent.blob][offset as usize..][..content.size as usize].to_vec()
            }
        }
    }

    fn check(&mut self) {
        for deletion in self.partition.deletions() {
            self.blobs.remove(&deletion.chunks[0].1.blob);
        }
        let memory = &self.partition.memory;
        assert_eq!(read::audit_small(memory).unwrap(), [""; 0]);
        for content in self.partition.small_objects() {
            assert_eq!(hash(&self.read(&content)), content.hash);
        }
        for (_, chunk) in read::referenced_chunks(memory).unwrap() {
            assert!(self.blobs.contains_key(&chunk.blob), "{chunk}");
        }
        let visible_state = |partition: &TestPartition| {
            (partition.list(&container(), all_revisions(None)), partition.outbox())
        };
        assert_eq!(visible_state(&self.partition), visible_state(&self.chunked_twin));
    }

    /// Removes all objects: no record of them may stay, and no blob.
    fn finish(mut self) {
        self.chunked_twin = self.partition.clone();
        self.apply_to_both(empty_container(1000));
        self.apply_to_both(Command::DiscardSnapshot(DiscardSnapshot {
            container: container_id("a", "s"),
            job: None,
            delete_grace: 0,
        }));
        (0..self.sent.len()).for_each(|age| self.deliver(age));
        self.check();
        self.partition.check_hash();
        assert_eq!((self.partition.pack_counts(), self.blobs.len()), ([0; 3], 0));
        let removed_kinds =
            [RecordKind::Head, RecordKind::Owner, RecordKind::Content, RecordKind::Expiry]
                .map(|kind| kind as u8);
        assert!(self.partition.memory.0.keys().all(|key| !removed_kinds.contains(&key[0])));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn every_object_is_readable_at_every_moment(
        steps in prop::collection::vec((0..26u8, 0..10_000usize), 1..120),
    ) {
        let mut world = World::new();
        for (number, step) in (1..).zip(steps) {
            world.step(number, step);
            world.check();
        }
        world.finish();
    }
}
