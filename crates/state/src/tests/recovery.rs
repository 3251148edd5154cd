//! Restores, adoptions and tokens.

use super::{harness::Machine, users};
use crate::{
    Adoption, Answer, BeginRecovery, Command, MEMBERS_LEVEL,
    read::{self, Held},
};
use model::{
    BlobId, ChunkName, ErrorKind, Hash, Node, NodeId, TokenKind, Versioning, VolumeId, WriteId,
};

fn restored() -> Machine {
    let (mut machine, container) = Machine::with_container(Versioning::Suspended);
    machine.put(&container, "o", 50);
    machine.ok(Command::RaiseFeatureLevel { level: MEMBERS_LEVEL });
    machine.ok(users::init_cluster());
    let node = Node { id: NodeId(9), address: "restored:1".into() };
    machine.ok(Command::BeginRecovery(BeginRecovery { era: 5, backup: 4, node }));
    machine
}

/// The adoptions after chunks of the first row have moved: each position with its new volume.
pub(super) fn moved(machine: &Machine, moves: &[(u8, u32)]) -> Vec<Adoption> {
    let mut named: Vec<_> = read::named_chunks(&machine.memory).unwrap().into_iter().collect();
    named.sort_by_key(|(_, chunk)| *chunk);
    for &(position, volume) in moves {
        let (on, chunk) = &mut named[usize::from(position)];
        (*on, *chunk) =
            (VolumeId(volume), ChunkName { write: WriteId(7 + u64::from(position)), ..*chunk });
    }
    let chunks = named.into_iter().map(|(volume, chunk)| (chunk, volume)).collect();
    let held =
        Held { from: BlobId::NONE, to: None, volumes: (1..100).map(VolumeId).collect(), chunks };
    let found = read::compare(&machine.memory, &held, 100).unwrap();
    read::adoptions(&machine.memory, &held, &found.strays).unwrap()
}

fn volumes(machine: &Machine) -> Vec<u32> {
    let mut named: Vec<_> = read::named_chunks(&machine.memory).unwrap().into_iter().collect();
    named.sort_by_key(|(_, chunk)| *chunk);
    named.into_iter().map(|(volume, _)| volume.0).collect()
}

#[test]
fn a_restore_leaves_one_node_and_an_epoch_beyond_the_old_cluster() {
    let machine = restored();
    let map = read::cluster_map(&machine.memory).unwrap().unwrap();
    assert_eq!(map.nodes, [Node { id: NodeId(9), address: "restored:1".into() }]);
    assert!(map.epoch > 5 << 20 && map.partitions.iter().all(|it| it.members == [NodeId(9)]));
    let status = read::status(&machine.memory).unwrap();
    assert_eq!(status.fence, status.log_time / 1000);
}

#[test]
fn chunks_that_exchanged_their_places_are_adopted_once() {
    let mut machine = restored();
    let mut expected = volumes(&machine);
    let adoptions = moved(&machine, &[(0, expected[1]), (1, expected[0]), (2, 90)]);
    (expected[0], expected[1], expected[2]) = (expected[1], expected[0], 90);
    for _ in 0..2 {
        machine.ok(Command::Adopt(adoptions.clone()));
        assert_eq!(volumes(&machine), expected);
    }
    assert_eq!(read::recovery(&machine.memory).unwrap().unwrap().adopted, 3);
    assert!(machine.repairs().is_empty() && machine.deletions().is_empty());
}

#[test]
fn a_stray_never_displaces_a_chunk_that_is_there() {
    let machine = restored();
    assert_eq!(moved(&machine, &[(0, volumes(&machine)[1])]), []);
}

#[test]
fn nothing_passes_the_fence_once_garbage_may_go() {
    let mut machine = restored();
    let adoptions = moved(&machine, &[(0, 90)]);
    machine.ok(Command::FinishRecovery);
    assert_eq!(machine.refused_as(Command::Adopt(adoptions)), ErrorKind::Conflict);
}

#[test]
fn wrong_used_and_expired_tokens_get_one_answer() {
    let mut machine = restored();
    let put =
        |byte| Command::PutToken { hash: Hash([byte; 32]), kind: TokenKind::Machine, seconds: 60 };
    let take = |byte| Command::UseToken { hash: Hash([byte; 32]) };
    machine.ok(put(1));
    machine.ok(put(2));
    assert_eq!(machine.ok(take(1)), Answer::Token(TokenKind::Machine));
    assert_eq!(
        [machine.refused(take(1)), machine.refused(take(3))],
        [read::bad_token(), read::bad_token()]
    );
    machine.time += 61_000_000;
    assert_eq!(machine.refused(take(2)), read::bad_token());
}
