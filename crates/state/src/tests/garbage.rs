//! The rules of garbage collection, under every interleaving of an upload, a move and a reconciliation. Each rule is
//! also broken on purpose, and some interleaving must then lose data.

use super::harness::{TestPartition, chunks_of, extents_of};
use crate::{
    AnnouncedChunk, Command, Commit, SwapChunk,
    read::{self, ChunkVerdict, ListedChunks},
};
use model::{BlobId, ChunkName, Versioning, VolumeId, WriteId};
use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BrokenRule {
    /// All rules hold.
    Nothing,
    /// The reconciliation uses a GC watermark that commits do not check.
    WatermarkAtCommit,
    /// The reconciliation reads the references from a view that predates the watermark.
    SingleView,
    /// The reconciliation deletes a replaced chunk although the replacement does not exist.
    LastCopy,
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Write,
    Commit,
    Announce,
    Copy,
    Swap,
    /// The disk with the copy fails before the reconciliation lists it.
    LoseCopy,
    EarlyView,
    AdvanceWatermark,
    List,
    FindGarbage,
    Trash,
}

const WRITER: &[Step] =
    &[Step::Write, Step::Commit, Step::Announce, Step::Copy, Step::Swap, Step::LoseCopy];
const RECONCILIATION: &[Step] =
    &[Step::EarlyView, Step::AdvanceWatermark, Step::List, Step::FindGarbage, Step::Trash];

type Files = BTreeSet<(ChunkName, VolumeId)>;

#[derive(Clone)]
struct World {
    broken: BrokenRule,
    partition: TestPartition,
    commit: Commit,
    swap: Option<SwapChunk>,
    files: Files,
    early_view: Option<TestPartition>,
    listed: Option<Files>,
    garbage: Files,
}

impl World {
    fn new(broken: BrokenRule) -> Self {
        let (mut partition, container) = TestPartition::with_container(Versioning::Suspended);
        let commit = partition.build_commit(&container, "o", 100);
        // The upload is slow, so the GC watermark can pass its chunks before the commit.
        partition.time += 1_000_000;
        let (files, garbage) = Default::default();
        Self {
            broken,
            partition,
            commit,
            swap: None,
            files,
            early_view: None,
            listed: None,
            garbage,
        }
    }

    fn uploaded_files(&self) -> Files {
        chunks_of(&extents_of(&self.commit))
            .into_iter()
            .map(|(volume, chunk)| (chunk, volume))
            .collect()
    }

    /// The first chunk, and its copy on another volume.
    fn moved_file(&self) -> [(ChunkName, VolumeId); 2] {
        let old = self.uploaded_files().pop_first().unwrap();
        [old, (ChunkName { write: WriteId(old.0.write.0 + 1), ..old.0 }, VolumeId(9))]
    }

    fn advance_watermark(&self) -> Command {
        Command::RaiseFence { millis: self.moved_file()[1].0.write.millis() + 1 }
    }

    fn step(&mut self, step: Step) {
        let [old, new] = self.moved_file();
        match step {
            Step::Write => self.files.extend(self.uploaded_files()),
            Step::Commit if self.partition.run(self.commit.clone()).is_ok() => {
                self.swap = Some(SwapChunk {
                    container: self.commit.container,
                    object: self.commit.object.clone(),
                    version: self.partition.versions(&self.commit.container, "o")[0].0,
                    blob: old.0.blob,
                    metachunk: 0,
                    position: 0,
                    old: Some((old.1, old.0.write)),
                    volume: new.1,
                    write: new.0.write,
                    delete_grace: 1000,
                });
            }
            Step::Announce => {
                let rebuilds = vec![AnnouncedChunk { chunk: new.0, volume: new.1 }];
                let _ = self.partition.run(Command::BeginRebuilds { rebuilds });
            }
            Step::Copy => self.files.extend([new]),
            Step::Swap => {
                drop(self.swap.clone().map(|swap| self.partition.run(Command::Swap(swap))))
            }
            Step::LoseCopy if self.listed.is_none() => drop(self.files.remove(&new)),
            Step::EarlyView => self.early_view = Some(self.partition.clone()),
            Step::AdvanceWatermark if self.broken != BrokenRule::WatermarkAtCommit => {
                drop(self.partition.apply_ok(self.advance_watermark()))
            }
            Step::List => self.listed = Some(self.files.clone()),
            Step::FindGarbage => self.garbage = self.find_garbage(),
            Step::Trash => self.files.retain(|file| !self.garbage.contains(file)),
            Step::Commit | Step::LoseCopy | Step::AdvanceWatermark => {}
        }
    }

    fn find_garbage(&self) -> Files {
        let early = self.early_view.as_ref().filter(|_| self.broken == BrokenRule::SingleView);
        let mut view = early.unwrap_or(&self.partition).clone();
        view.apply_ok(self.advance_watermark());
        let volumes = [1, 2, 3, 4, 9].map(VolumeId).into();
        let listed = ListedChunks {
            from: BlobId::NONE,
            to: None,
            volumes,
            chunks: self.listed.clone().unwrap(),
        };
        let is_garbage = |verdict| match verdict {
            ChunkVerdict::Orphan | ChunkVerdict::Replaced(..) => true,
            ChunkVerdict::LastCopy => self.broken == BrokenRule::LastCopy,
            ChunkVerdict::Referenced | ChunkVerdict::Pending => false,
        };
        let strays = read::reconcile_chunks(&view.memory, &listed, 100).unwrap().strays.into_iter();
        strays
            .filter(|stray| is_garbage(stray.verdict))
            .map(|stray| (stray.chunk, stray.volume))
            .collect()
    }

    /// Runs all interleavings of the remaining steps. Counts those that leave a committed position without any file,
    /// and those that collect garbage.
    fn explore(&self, writer: &[Step], reconciliation: &[Step]) -> (u32, u32) {
        let after = |step: &Step, writer, reconciliation| {
            let mut world = self.clone();
            world.step(*step);
            world.explore(writer, reconciliation)
        };
        let writer_first =
            writer.split_first().map(|(step, rest)| after(step, rest, reconciliation));
        let reconciliation_first =
            reconciliation.split_first().map(|(step, rest)| after(step, writer, rest));
        writer_first
            .into_iter()
            .chain(reconciliation_first)
            .reduce(|a, b| (a.0 + b.0, a.1 + b.1))
            .unwrap_or_else(|| {
                let positions: BTreeSet<_> =
                    self.files.iter().map(|(chunk, _)| chunk.position).collect();
                (
                    u32::from(self.swap.is_some() && positions.len() < 4),
                    u32::from(!self.garbage.is_empty()),
                )
            })
    }
}

#[test]
fn no_order_loses_a_committed_chunk() {
    let (lost, collected) = World::new(BrokenRule::Nothing).explore(WRITER, RECONCILIATION);
    assert!(lost == 0 && collected > 0, "{lost} orders lose data, {collected} collect garbage");
}

#[test]
fn breaking_any_one_rule_loses_a_chunk_in_some_order() {
    for broken in [BrokenRule::WatermarkAtCommit, BrokenRule::SingleView, BrokenRule::LastCopy] {
        assert!(World::new(broken).explore(WRITER, RECONCILIATION).0 > 0, "{broken:?}");
    }
}

/// A restore loses the record of a move, so no deletion is ever queued for the copy.
#[test]
fn unknown_copy_of_a_deleted_blob_is_garbage_once_the_tombstone_expires() {
    let mut world = World::new(BrokenRule::Nothing);
    [Step::Commit, Step::Copy, Step::List].into_iter().for_each(|step| world.step(step));
    let overwrite = world.partition.build_commit(&world.commit.container, "o", 100);
    world.partition.apply_ok(overwrite);
    assert_eq!(world.find_garbage(), Files::new());
    world.partition.time += 3 * 24 * 3600 * 1_000_000;
    assert_eq!(world.find_garbage(), [world.moved_file()[1]].into());
}
