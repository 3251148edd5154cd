//! Random commands of users among those of packers, which come late, twice or never. A twin partition
//! stores the same contents as chunks: users must see no difference.

use super::*;
use crate::{DiscardSnapshot, RemoveObject, kv::Kind};
use proptest::prelude::*;
use std::collections::BTreeMap;

struct World {
    machine: Machine,
    twin: Machine,
    /// The bytes on the volumes. They go as soon as the metadata permits.
    blobs: BTreeMap<BlobId, Vec<u8>>,
    /// Commands of packers. They stay here after they were applied.
    sent: Vec<Command>,
}

impl World {
    fn new() -> Self {
        let mut machine = Machine::raised(Versioning::Suspended);
        machine.ok(uploads::create_snapshot());
        Self { twin: machine.clone(), machine, blobs: BTreeMap::new(), sent: Vec::new() }
    }

    fn step(&mut self, number: u8, (action, pick): (u8, usize)) {
        use Versioning::*;
        self.machine.time += SECOND;
        (self.twin.time, self.twin.index) = (self.machine.time, self.machine.index);
        let (name, rules) = (["o", "p", "q"][pick % 3], [Rules::S3, Rules::Swift][pick % 2]);
        let smalls = self.machine.smalls();
        let chosen = smalls.get(pick % smalls.len().max(1));
        match (action, chosen) {
            (0, _) => self.both(RemoveObject {
                object: name.parse().unwrap(),
                ..remove(rules, Which::Current)
            }),
            (1, Some(SmallContent { at, .. })) => self.both(RemoveObject {
                object: at.object.clone(),
                ..remove(rules, Which::Number(at.version))
            }),
            (2, _) => {
                self.both(set_versioning([Suspended, Unlimited, Paused, Newest(2)][pick % 4]))
            }
            (3, _) => self.both(
                [purge(1, None).into(), flush(1).into(), drain(None).into(), self.machine.expiry()]
                    [pick % 4]
                    .clone(),
            ),
            (4, Some(content)) => self.both(make_current(content.at.version, None)),
            (5, _) => self.both(self.machine.import_small(7)),
            (6, Some(content)) => {
                let unpack = self.machine.unpack(number, content);
                self.blobs.insert(unpack.extent.blob, self.read(content));
                self.sent.extend([Command::Abort { blob: unpack.extent.blob }, unpack.into()]);
            }
            (7..10, Some(_)) => self.write_pack(number, &smalls, pick),
            (10..20, _) => self.deliver(pick % if action < 17 { 3 } else { 20 }),
            _ => {
                let delete_at = (pick % 5 == 1).then_some(self.machine.time / SECOND + 5);
                self.both(StoreObject { rules, delete_at, ..self.machine.small(name, pick % 23) });
            }
        }
    }

    fn both(&mut self, command: impl Into<Command>) {
        let mut command = command.into();
        let refusal = self.machine.run(command.clone()).err();
        if let Command::StoreObject(store) = &mut command {
            store.content = self.twin.upload(store.rules, store.size).content;
        }
        assert_eq!(self.twin.run(command).err(), refusal);
    }

    fn write_pack(&mut self, number: u8, contents: &[SmallContent], pick: usize) {
        let pack = self.machine.pack_of(number, contents);
        self.blobs.insert(pack.extent.blob, contents.iter().flat_map(|it| self.read(it)).collect());
        self.sent.push(abort(&pack));
        for moves in pack.moves.chunks(1 + pick % 3) {
            self.sent.push(StorePack { moves: moves.into(), ..pack.clone() }.into());
        }
    }

    fn deliver(&mut self, age: usize) {
        let Some(command) = self.sent.iter().nth_back(age) else { return };
        match (self.machine.run(command.clone()), command) {
            (Ok(_), Command::Abort { blob }) => drop(self.blobs.remove(blob)),
            (Ok(_), _) => {}
            (Err(error), _) => assert_eq!(error.kind, ErrorKind::Conflict, "{error}"),
        }
    }

    fn read(&self, content: &SmallContent) -> Vec<u8> {
        match read::small_source(&self.machine.memory, content.at.place).unwrap().unwrap() {
            SmallSource::Waiting { bytes, .. } => bytes.to_vec(),
            SmallSource::Packed { extent, offset } => {
                self.blobs[&extent.blob][offset as usize..][..content.size as usize].to_vec()
            }
        }
    }

    fn check(&mut self) {
        for deletion in self.machine.deletions() {
            self.blobs.remove(&deletion.chunks[0].1.blob);
        }
        let memory = &self.machine.memory;
        assert_eq!(read::audit_small(memory).unwrap(), [""; 0]);
        for content in self.machine.smalls() {
            assert_eq!(hash(&self.read(&content)), content.hash);
        }
        for (_, chunk) in read::named_chunks(memory).unwrap() {
            assert!(self.blobs.contains_key(&chunk.blob), "{chunk}");
        }
        let seen = |it: &Machine| (it.list(&container(), all_revisions(None)), it.outbox());
        assert_eq!(seen(&self.machine), seen(&self.twin));
    }

    /// Removes all objects: no record of them may stay, and no blob.
    fn finish(mut self) {
        self.twin = self.machine.clone();
        self.both(flush(1000));
        self.both(Command::DiscardSnapshot(DiscardSnapshot {
            container: id("a", "s"),
            job: None,
            delete_grace: 0,
        }));
        (0..self.sent.len()).for_each(|age| self.deliver(age));
        self.check();
        self.machine.check_hash();
        assert_eq!((self.machine.census(), self.blobs.len()), ([0; 3], 0));
        let gone = [Kind::Head, Kind::Owner, Kind::Content, Kind::Expiry].map(|kind| kind as u8);
        assert!(self.machine.memory.0.keys().all(|key| !gone.contains(&key[0])));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn every_content_is_readable_at_every_moment(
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
