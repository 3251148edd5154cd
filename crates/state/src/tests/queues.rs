//! Rules of the deletion and repair queues.

use super::harness::{TestPartition, delete, extent};
use crate::{
    AnnouncedChunk, Command, CommandResponse, Commit, DamagedChunk, DeletionKey, IntactPositions,
    LogTime, PostponedDeletion, RecordScan, RepairKey, ScanStep, SwapChunk, kv::RecordKind, read,
};
use model::{
    BlobId, ChunkName, ContainerId, ErrorKind, Metachunk, ObjectName, Version, Versioning,
    VolumeId, WriteId,
};

const OBJECT: &str = "o";

/// A partition with one object of `metachunks` metachunks. Each (metachunk, position) in `dropped` has no chunk.
fn partition_with_object(
    dropped: &[(usize, usize)],
    metachunks: u64,
) -> (TestPartition, CommittedObject, Version) {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let mut commit = partition.build_commit(&c, OBJECT, 3000);
    let mut extent = extent(commit.blob, 3000, metachunks, partition.time);
    for (metachunk, position) in dropped {
        extent.metachunks[*metachunk].volumes[*position] = None;
    }
    partition.set_extent(&mut commit, &extent);
    let version = partition.put_commit(commit.clone());
    let Commit { container, object, blob, .. } = commit;
    (partition, CommittedObject { container, object, blob, metachunks: extent.metachunks }, version)
}

/// The committed object.
struct CommittedObject {
    container: ContainerId,
    object: ObjectName,
    blob: BlobId,
    metachunks: Vec<Metachunk>,
}

fn damage(
    commit: &CommittedObject,
    version: Version,
    metachunk: u32,
    position: u8,
) -> DamagedChunk {
    let locations = &commit.metachunks[metachunk as usize];
    DamagedChunk {
        container: commit.container,
        object: commit.object.clone(),
        version,
        blob: commit.blob,
        metachunk,
        position,
        volume: locations.volumes[usize::from(position)].unwrap_or(VolumeId(1)),
        write: locations.write,
    }
}

fn swap(commit: &CommittedObject, version: Version, metachunk: u32, position: u8) -> SwapChunk {
    let locations = &commit.metachunks[metachunk as usize];
    SwapChunk {
        container: commit.container,
        object: commit.object.clone(),
        version,
        blob: commit.blob,
        metachunk,
        position,
        old: locations.volumes[usize::from(position)].map(|volume| (volume, locations.write)),
        volume: VolumeId(9),
        write: WriteId(locations.write.0 + 1),
        delete_grace: 500,
    }
}

fn new_chunk(swap: &SwapChunk) -> ChunkName {
    let SwapChunk { blob, metachunk, position, write, .. } = swap;
    ChunkName { blob: *blob, metachunk: *metachunk, position: *position, write: *write }
}

/// Announces the new chunk of a swap.
fn announce(partition: &mut TestPartition, swap: &SwapChunk) {
    let rebuilds = vec![AnnouncedChunk { chunk: new_chunk(swap), volume: swap.volume }];
    partition.apply_ok(Command::BeginRebuilds { rebuilds });
}

fn read_metachunk(partition: &TestPartition, commit: &CommittedObject, index: usize) -> Metachunk {
    let object = read::locate(&partition.memory, &commit.container, &commit.object, None).unwrap();
    object.extents()[0].metachunks[index].clone()
}

/// The tolerance, the metachunk and the lost positions (as bits) of each entry in the repair queue.
fn repair_queue(partition: &TestPartition) -> Vec<(u8, u32, u32)> {
    let queue = partition.repairs();
    queue.iter().map(|q| (q.key.tolerance, q.repair.metachunk, q.repair.positions)).collect()
}

#[test]
fn a_commit_queues_positions_without_a_chunk() {
    let (partition, commit, version) = partition_with_object(&[(0, 1), (2, 3)], 3);
    assert_eq!(repair_queue(&partition), [(1, 0, 0b10), (1, 2, 0b1000)]);
    let repair = &partition.repairs()[0].repair;
    assert_eq!((repair.blob, repair.version), (commit.blob, version));
    assert_eq!((repair.container, &repair.object), (commit.container, &commit.object));
    let after = read::repairs(&partition.memory, Some(partition.repairs()[0].key), 10).unwrap();
    assert_eq!(after.len(), 1);
    let entry = read::queued_repair(&partition.memory, &commit.blob, 2).unwrap();
    assert_eq!(entry.as_ref(), Some(&partition.repairs()[1].repair));
    assert_eq!(read::queued_repair(&partition.memory, &commit.blob, 1).unwrap(), None);
    let volumes = |metachunks: &[usize]| {
        let mut counts = std::collections::BTreeMap::<VolumeId, u64>::new();
        let all = metachunks
            .iter()
            .flat_map(|metachunk| commit.metachunks[*metachunk].volumes.iter().flatten());
        all.for_each(|volume| *counts.entry(*volume).or_default() += 1);
        counts
    };
    assert_eq!(read::queued_chunks(&partition.memory, 10).unwrap(), volumes(&[0, 2]));
    assert_eq!(read::queued_chunks(&partition.memory, 1).unwrap(), volumes(&[0]));
    assert_eq!(read::queued_chunks(&partition.memory, 0).unwrap(), volumes(&[]));
}

#[test]
fn the_response_reports_dropped_chunks() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let mut commit = partition.build_commit(&c, OBJECT, 3000);
    let mut extent = extent(commit.blob, 3000, 3, partition.time);
    extent.metachunks[1].volumes[0] = None;
    partition.set_extent(&mut commit, &extent);
    match partition.apply_ok(Command::Commit(Box::new(commit))) {
        CommandResponse::Committed { tolerance, dropped, .. } => {
            assert_eq!((tolerance, dropped), (1, 1))
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn damage_lowers_the_tolerance_and_stale_reports_do_nothing() {
    let (mut partition, commit, version) = partition_with_object(&[(0, 1)], 3);
    let damaged = |metachunk, position| damage(&commit, version, metachunk, position);
    partition.apply_ok(Command::QueueRepair { damages: vec![damaged(1, 0), damaged(0, 3)] });
    assert_eq!(repair_queue(&partition), [(0, 0, 0b1010), (1, 1, 0b1)]);
    let first = partition.repairs();
    let stale = [
        DamagedChunk { write: WriteId(1), ..damaged(2, 0) },
        DamagedChunk { volume: VolumeId(7), ..damaged(2, 0) },
        DamagedChunk { version: Version(version.0 + 10), ..damaged(2, 0) },
        DamagedChunk { metachunk: 3, ..damaged(2, 0) },
        DamagedChunk { position: 4, ..damaged(2, 0) },
        DamagedChunk { position: 200, ..damaged(2, 0) },
        damaged(0, 1),
        // Reported again: the entry keeps its position in the queue.
        damaged(1, 0),
    ];
    partition.apply_ok(Command::QueueRepair { damages: stale.to_vec() });
    assert_eq!(partition.repairs(), first);
    partition.apply_ok(Command::QueueRepair { damages: vec![damaged(0, 0)] });
    // Metachunk 0 has one chunk left and needs two, so it is beyond repair: it gets tolerance 255 and sorts last.
    assert_eq!(repair_queue(&partition), [(1, 1, 0b1), (255, 0, 0b1011)]);
    // Positions 0 and 1 are reported as intact. Position 1 has no chunk, so it stays lost.
    let intact = vec![IntactPositions { key: partition.repairs()[1].key, positions: 0b11 }];
    partition.apply_ok(Command::RepairsDone { whole: intact });
    assert_eq!(repair_queue(&partition), [(0, 0, 0b1010), (1, 1, 0b1)]);
    let all = |key| IntactPositions { key, positions: u32::MAX };
    let intact = partition.repairs().iter().map(|q| all(q.key)).collect();
    partition.apply_ok(Command::RepairsDone { whole: intact });
    let unknown_entry = vec![all(RepairKey { tolerance: 0, sequence: 0 })];
    partition.apply_ok(Command::RepairsDone { whole: unknown_entry });
    assert_eq!(repair_queue(&partition), [(1, 0, 0b10)], "the position without a chunk");
    partition.apply_ok(delete(&commit.container, OBJECT, None));
    assert!(partition.repairs().is_empty());
    assert_eq!(partition.count_records(&[RecordKind::Repair, RecordKind::RepairPointer]), 0);
}

#[test]
fn a_chunk_lost_during_its_check_stays_queued() {
    let (mut partition, commit, version) = partition_with_object(&[], 3);
    let damaged = damage(&commit, version, 1, 0);
    partition.apply_ok(Command::QueueRepair { damages: vec![damaged.clone()] });
    // The chunk is found intact, and then its volume is declared lost.
    let intact = vec![IntactPositions { key: partition.repairs()[0].key, positions: 1 }];
    partition.apply_ok(Command::SetLost { volumes: vec![damaged.volume] });
    partition.apply_ok(Command::RepairsDone { whole: intact.clone() });
    assert_eq!(repair_queue(&partition).len(), 1);
    partition.apply_ok(Command::SetLost { volumes: Vec::new() });
    partition.apply_ok(Command::RepairsDone { whole: intact });
    assert!(partition.repairs().is_empty());
}

#[test]
fn a_volume_that_is_lost_again_is_scanned_again() {
    let (mut partition, ..) = partition_with_object(&[], 1);
    let scan = |step| Command::RecordScan(RecordScan { volume: VolumeId(1), step });
    partition.apply_ok(Command::SetLost { volumes: vec![VolumeId(2), VolumeId(1)] });
    partition.apply_ok(scan(ScanStep::Start));
    partition.apply_ok(Command::SetLost { volumes: vec![VolumeId(1)] });
    assert_eq!(read::volume_scans(&partition.memory).unwrap().len(), 1);
    partition.apply_ok(Command::SetLost { volumes: vec![VolumeId(2)] });
    assert!(read::volume_scans(&partition.memory).unwrap().is_empty());
}

#[test]
fn repairs_are_removed_with_their_version() {
    let (mut partition, commit, _) = partition_with_object(&[(0, 1), (1, 1)], 3);
    partition.apply_ok(delete(&commit.container, OBJECT, None));
    assert!(partition.repairs().is_empty());
    assert_eq!(partition.count_records(&[RecordKind::Repair, RecordKind::RepairPointer]), 0);
}

#[test]
fn a_swap_references_the_new_chunk_and_deletes_the_old() {
    for (metachunks, index) in [(3u64, 0u32), (300, 0), (300, 299)] {
        let (mut partition, commit, version) =
            partition_with_object(&[(index as usize, 1)], metachunks);
        partition
            .apply_ok(Command::QueueRepair { damages: vec![damage(&commit, version, index, 2)] });
        assert_eq!(repair_queue(&partition), [(0, index, 0b110)]);
        // Rebuild the position that had no chunk.
        let first = swap(&commit, version, index, 1);
        announce(&mut partition, &first);
        partition.apply_ok(Command::Swap(first.clone()));
        assert_eq!(repair_queue(&partition), [(1, index, 0b100)]);
        assert!(partition.deletions().is_empty());
        // Rebuild the damaged position.
        let before = read_metachunk(&partition, &commit, index as usize);
        let mut second = swap(&commit, version, index, 2);
        second.volume = VolumeId(10);
        second.write.0 += 1;
        announce(&mut partition, &second);
        partition.apply_ok(Command::Swap(second.clone()));
        assert!(partition.repairs().is_empty());
        let metachunk = read_metachunk(&partition, &commit, index as usize);
        assert_eq!(metachunk.volumes, [1, 9, 10, 4].map(|v| Some(VolumeId(v))));
        assert_eq!(metachunk.rewritten, [(1, first.write), (2, second.write)]);
        let find = |partition: &TestPartition, position, write| {
            let name = ChunkName { blob: commit.blob, metachunk: index, position, write };
            read::find_chunk(&partition.memory, &name).unwrap()
        };
        assert_eq!(find(&partition, 2, second.write), Some(VolumeId(10)));
        assert_eq!(find(&partition, 2, before.write), None);
        assert_eq!(find(&partition, 3, before.write), Some(VolumeId(4)));
        assert_eq!(find(&partition, 4, before.write), None);
        let deletions = partition.deletions();
        assert_eq!(deletions[0].key.due, LogTime::from_micros(partition.time + 500));
        let name = &deletions[0].chunks[0].1;
        assert_eq!((deletions.len(), deletions[0].chunks.len()), (1, 1));
        assert_eq!(deletions[0].chunks[0].0, VolumeId(3));
        assert_eq!((name.metachunk, name.position), (index, 2));
        assert_eq!(name.write, before.write_of(2));
        // Repeating the swap is rejected, because the chunk map has changed.
        assert_eq!(partition.expect_error_kind(Command::Swap(second.clone())), ErrorKind::Conflict);
        // Deleting the version queues the chunks that the map references now.
        partition.apply_ok(delete(&commit.container, OBJECT, None));
        assert_eq!(find(&partition, 2, second.write), None);
        let chunks: Vec<_> = partition.deletions().into_iter().flat_map(|d| d.chunks).collect();
        assert!(chunks.iter().any(|(v, n)| (*v, n.write) == (VolumeId(9), first.write)));
        assert_eq!(chunks.len() as u64, metachunks * 4 + 1);
    }
}

#[test]
fn invalid_swaps_are_rejected() {
    type Edit = fn(&mut SwapChunk);
    let table: &[(&str, ErrorKind, Edit)] = &[
        ("the swap expects another chunk", ErrorKind::Conflict, |s| {
            s.old = Some((VolumeId(8), s.write))
        }),
        ("the swap expects an empty position", ErrorKind::Conflict, |s| s.old = None),
        ("a volume with another chunk", ErrorKind::Conflict, |s| s.volume = VolumeId(1)),
        ("volume 0", ErrorKind::Invalid, |s| s.volume = VolumeId(0)),
        ("no such position", ErrorKind::Invalid, |s| s.position = 4),
        ("no such metachunk", ErrorKind::Conflict, |s| s.metachunk = 3),
        ("no such extent", ErrorKind::Conflict, |s| s.blob.0[9] ^= 1),
        ("no such version", ErrorKind::NotFound, |s| s.version = Version(7)),
        ("the same write id", ErrorKind::Invalid, |s| s.write = s.old.unwrap().1),
        ("older than the GC watermark", ErrorKind::Conflict, |s| s.write = WriteId(1)),
    ];
    let (mut partition, commit, version) = partition_with_object(&[], 3);
    partition.apply_ok(Command::RaiseFence { millis: 1000 });
    for (case, kind, edit) in table {
        let mut swap = swap(&commit, version, 1, 2);
        edit(&mut swap);
        let error = partition.expect_error(Command::Swap(swap));
        assert_eq!(error.kind, *kind, "{case}: {error}");
    }
    // A swap onto the volume that already has the chunk, with a new write id, is valid once it is announced.
    let same = SwapChunk { volume: VolumeId(3), ..swap(&commit, version, 1, 2) };
    assert_eq!(partition.expect_error_kind(Command::Swap(same.clone())), ErrorKind::Conflict);
    announce(&mut partition, &same);
    // Nothing is moved to a volume that is lost.
    partition.apply_ok(Command::SetLost { volumes: vec![VolumeId(7), VolumeId(3), VolumeId(7)] });
    assert_eq!(read::lost_volumes(&partition.memory).unwrap(), [VolumeId(3), VolumeId(7)]);
    assert_eq!(partition.expect_error_kind(Command::Swap(same.clone())), ErrorKind::Conflict);
    partition.apply_ok(Command::SetLost { volumes: vec![] });
    partition.apply_ok(Command::Swap(same));
    assert!(read::rebuilds(&partition.memory, 10).unwrap().is_empty());
    let too_many = Command::SetLost { volumes: (1..2000).map(VolumeId).collect() };
    assert_eq!(partition.expect_error_kind(too_many), ErrorKind::Invalid);
}

#[test]
fn a_commit_queues_chunks_on_lost_volumes() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    partition.apply_ok(Command::SetLost { volumes: vec![VolumeId(2), VolumeId(4)] });
    let commit = partition.build_commit(&c, OBJECT, 3000);
    partition.put_commit(commit);
    assert_eq!(repair_queue(&partition), [(0, 0, 0b1010)]);
}

#[test]
fn an_abandoned_chunk_is_deleted_and_never_referenced() {
    let (mut partition, commit, version) = partition_with_object(&[(1, 1)], 3);
    let swap = swap(&commit, version, 1, 1);
    announce(&mut partition, &swap);
    let duplicate = Command::BeginRebuilds {
        rebuilds: vec![AnnouncedChunk { chunk: new_chunk(&swap), volume: VolumeId(3) }],
    };
    assert_eq!(partition.expect_error_kind(duplicate), ErrorKind::AlreadyExists);
    let chunk = new_chunk(&swap);
    assert_eq!(read::rebuilds(&partition.memory, 10).unwrap(), [(chunk, swap.volume)]);
    let other = ChunkName { position: 0, ..chunk };
    partition.apply_ok(Command::EndRebuilds { chunks: vec![chunk, other, chunk], delete_grace: 9 });
    let deletions = partition.deletions();
    assert_eq!((deletions.len(), deletions[0].key.due.as_micros()), (1, partition.time + 9));
    assert_eq!(deletions[0].chunks, [(swap.volume, chunk)]);
    assert_eq!(partition.expect_error_kind(Command::Swap(swap.clone())), ErrorKind::Conflict);
    assert_eq!(repair_queue(&partition), [(1, 1, 0b10)], "the repair is still queued");
    // A chunk that was swapped in can no longer be abandoned.
    let swap = SwapChunk { write: WriteId(swap.write.0 + 1), ..swap };
    announce(&mut partition, &swap);
    partition.apply_ok(Command::Swap(swap.clone()));
    partition.apply_ok(Command::EndRebuilds { chunks: vec![new_chunk(&swap)], delete_grace: 9 });
    assert_eq!(partition.deletions().len(), 1);
}

#[test]
fn deletions_are_listed_when_due_and_removed_when_done() {
    let (mut partition, commit, _) = partition_with_object(&[], 300);
    partition.apply_ok(delete(&commit.container, OBJECT, None));
    let due = partition.time + 1000;
    assert!(
        read::due_deletions(&partition.memory, LogTime::MIN, LogTime::from_micros(due - 1), 10)
            .unwrap()
            .is_empty()
    );
    assert_eq!(
        read::due_deletions(&partition.memory, LogTime::MIN, LogTime::from_micros(due), 1)
            .unwrap()
            .len(),
        1
    );
    assert!(
        read::due_deletions(&partition.memory, LogTime::from_micros(due + 1), LogTime::MAX, 10)
            .unwrap()
            .is_empty()
    );
    let entries = read::due_deletions(
        &partition.memory,
        LogTime::from_micros(due),
        LogTime::from_micros(due),
        10,
    )
    .unwrap();
    let sizes: Vec<_> = entries.iter().map(|e| e.chunks.len()).collect();
    assert_eq!(sizes, [256 * 4, 44 * 4]);

    let postponed = vec![
        PostponedDeletion {
            key: entries[1].key,
            due: LogTime::from_micros(due + 7),
            volumes: vec![VolumeId(2)],
        },
        PostponedDeletion {
            key: DeletionKey { due: LogTime::from_micros(1), sequence: 1 },
            due: LogTime::from_micros(due + 7),
            volumes: vec![VolumeId(2)],
        },
    ];
    partition
        .apply_ok(Command::DeletionsDone { done: vec![entries[0].key, entries[0].key], postponed });
    let left = partition.deletions();
    assert_eq!((left.len(), left[0].key.due.as_micros()), (1, due + 7));
    assert_eq!(left[0].chunks.len(), 44);
    assert!(left[0].chunks.iter().all(|(v, n)| *v == VolumeId(2) && n.metachunk >= 256));
    // An entry that is postponed without any volume is removed.
    let postponed = vec![PostponedDeletion {
        key: left[0].key,
        due: LogTime::from_micros(due + 9),
        volumes: vec![],
    }];
    partition.apply_ok(Command::DeletionsDone { done: vec![], postponed });
    assert!(partition.deletions().is_empty());
}
