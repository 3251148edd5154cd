//! Restores, adoptions and tokens.

use super::{harness::TestPartition, users};
use crate::{
    Adoption, BeginRecovery, Command, CommandResponse,
    read::{self, ListedChunks},
};
use model::{
    BlobId, ChunkName, ErrorKind, Hash, Node, NodeId, TokenKind, Versioning, VolumeId, WriteId,
};

fn restored_partition() -> TestPartition {
    let (mut partition, container) = TestPartition::with_container(Versioning::Suspended);
    partition.put(&container, "o", 50);
    partition.apply_ok(users::init_cluster());
    let node = Node { id: NodeId(9), address: "restored:1".into() };
    partition.apply_ok(Command::BeginRecovery(BeginRecovery {
        generation: 5,
        backup_time: 4,
        node,
    }));
    partition
}

/// The adoptions that a recovery computes if chunks of the first metachunk have moved since the backup. `moves` has
/// each position with its new volume.
pub(super) fn adoptions_after_moves(
    partition: &TestPartition,
    moves: &[(u8, u32)],
) -> Vec<Adoption> {
    let mut referenced: Vec<_> =
        read::referenced_chunks(&partition.memory).unwrap().into_iter().collect();
    referenced.sort_by_key(|(_, chunk)| *chunk);
    for &(position, volume) in moves {
        let (chunk_volume, chunk) = &mut referenced[usize::from(position)];
        (*chunk_volume, *chunk) =
            (VolumeId(volume), ChunkName { write: WriteId(7 + u64::from(position)), ..*chunk });
    }
    let chunks = referenced.into_iter().map(|(volume, chunk)| (chunk, volume)).collect();
    let listed = ListedChunks {
        from: BlobId::NONE,
        to: None,
        volumes: (1..100).map(VolumeId).collect(),
        chunks,
    };
    let result = read::reconcile_chunks(&partition.memory, &listed, 100).unwrap();
    read::adoptions(&partition.memory, &listed, &result.strays).unwrap()
}

fn volumes(partition: &TestPartition) -> Vec<u32> {
    let mut referenced: Vec<_> =
        read::referenced_chunks(&partition.memory).unwrap().into_iter().collect();
    referenced.sort_by_key(|(_, chunk)| *chunk);
    referenced.into_iter().map(|(volume, _)| volume.0).collect()
}

#[test]
fn a_restore_leaves_one_node_and_an_epoch_beyond_the_old_cluster() {
    let partition = restored_partition();
    let map = read::cluster_map(&partition.memory).unwrap().unwrap();
    assert_eq!(map.nodes, [Node { id: NodeId(9), address: "restored:1".into() }]);
    assert!(
        map.epoch > 5 << 20
            && map.partitions.iter().all(|replicas| replicas.members == [NodeId(9)])
    );
    let status = read::status(&partition.memory).unwrap();
    assert_eq!(status.gc_watermark, status.log_time.as_millis());
}

#[test]
fn chunks_that_exchanged_their_volumes_are_adopted_once() {
    let mut partition = restored_partition();
    let mut expected = volumes(&partition);
    let adoptions =
        adoptions_after_moves(&partition, &[(0, expected[1]), (1, expected[0]), (2, 90)]);
    (expected[0], expected[1], expected[2]) = (expected[1], expected[0], 90);
    for _ in 0..2 {
        partition.apply_ok(Command::Adopt(adoptions.clone()));
        assert_eq!(volumes(&partition), expected);
    }
    assert_eq!(read::recovery(&partition.memory).unwrap().unwrap().adopted, 3);
    assert!(partition.repairs().is_empty() && partition.deletions().is_empty());
}

#[test]
fn a_stray_never_displaces_an_existing_chunk() {
    let partition = restored_partition();
    assert_eq!(adoptions_after_moves(&partition, &[(0, volumes(&partition)[1])]), []);
}

#[test]
fn nothing_is_adopted_after_the_recovery_has_finished() {
    let mut partition = restored_partition();
    let adoptions = adoptions_after_moves(&partition, &[(0, 90)]);
    partition.apply_ok(Command::FinishRecovery);
    assert_eq!(partition.expect_error_kind(Command::Adopt(adoptions)), ErrorKind::Conflict);
}

#[test]
fn wrong_used_and_expired_tokens_get_the_same_error() {
    let mut partition = restored_partition();
    let put =
        |byte| Command::PutToken { hash: Hash([byte; 32]), kind: TokenKind::Machine, seconds: 60 };
    let use_token = |byte| Command::UseToken { hash: Hash([byte; 32]) };
    partition.apply_ok(put(1));
    partition.apply_ok(put(2));
    assert_eq!(partition.apply_ok(use_token(1)), CommandResponse::Token(TokenKind::Machine));
    assert_eq!(
        [partition.expect_error(use_token(1)), partition.expect_error(use_token(3))],
        [read::invalid_token(), read::invalid_token()]
    );
    partition.time += 61_000_000;
    assert_eq!(partition.expect_error(use_token(2)), read::invalid_token());
}

#[test]
fn a_version_is_not_put_back_over_a_deletion_since_the_restore() {
    let (mut partition, container) = TestPartition::with_container(Versioning::Suspended);
    let restored_version = partition.put(&container, "dropped", 50);
    partition.put(&container, "deleted", 50);
    let node = Node { id: NodeId(9), address: "restored:1".into() };
    partition.time += 1_000_000;
    partition.apply_ok(Command::BeginRecovery(BeginRecovery {
        generation: 5,
        backup_time: 4,
        node,
    }));
    partition.apply_ok(super::harness::delete(&container, "deleted", None));
    partition.apply_ok(super::harness::delete(&container, "dropped", Some(restored_version)));
    // Tombstones outlast their three days while the recovery goes on.
    partition.time += 4 * 24 * 3600 * 1_000_000;
    partition.put(&container, "other", 50);
    for (name, error) in [("deleted", Some(ErrorKind::Precondition)), ("dropped", None)] {
        let content = model::ContentId::of_put_back(&name.parse().unwrap(), b"upload");
        let mut commit = partition.build_commit(&container, name, 50);
        commit.content = Some(content);
        assert_eq!(partition.dry_run_error(commit), error, "{name}");
    }
    partition.apply_ok(Command::FinishRecovery);
    partition.put(&container, "deleted", 50);
}
