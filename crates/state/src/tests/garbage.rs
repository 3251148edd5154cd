//! The rules of garbage, in every order of an upload, a move and a comparison. Each rule is also
//! broken on purpose, and some order must then lose data.

use super::harness::{Machine, chunks_of, extents_of};
use crate::{
    Command, Commit, Rebuilding, Swap,
    read::{self, Held, Verdict},
};
use model::{BlobId, ChunkName, Versioning, VolumeId, WriteId};
use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Broken {
    Nothing,
    /// The comparison has a fence that commits do not check.
    FenceAtCommit,
    /// Its names are from an earlier view than its fence.
    OneView,
    /// It takes a replaced chunk although the replacement is not there.
    LastCopy,
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Write,
    Commit,
    Announce,
    Copy,
    Swap,
    /// The disk with the copy dies, before the comparison lists it.
    LoseCopy,
    EarlyView,
    Fence,
    List,
    Judge,
    Trash,
}

const WRITER: &[Step] =
    &[Step::Write, Step::Commit, Step::Announce, Step::Copy, Step::Swap, Step::LoseCopy];
const COMPARISON: &[Step] = &[Step::EarlyView, Step::Fence, Step::List, Step::Judge, Step::Trash];

type Files = BTreeSet<(ChunkName, VolumeId)>;

#[derive(Clone)]
struct World {
    broken: Broken,
    machine: Machine,
    commit: Commit,
    swap: Option<Swap>,
    files: Files,
    early: Option<Machine>,
    listed: Option<Files>,
    garbage: Files,
}

impl World {
    fn new(broken: Broken) -> Self {
        let (mut machine, container) = Machine::with_container(Versioning::Suspended);
        let commit = machine.commit(&container, "o", 100);
        // The upload is late.
        machine.time += 1_000_000;
        let (files, garbage) = Default::default();
        Self { broken, machine, commit, swap: None, files, early: None, listed: None, garbage }
    }

    fn written(&self) -> Files {
        chunks_of(&extents_of(&self.commit))
            .into_iter()
            .map(|(volume, chunk)| (chunk, volume))
            .collect()
    }

    /// The first chunk, and its copy on another volume.
    fn moving(&self) -> [(ChunkName, VolumeId); 2] {
        let old = self.written().pop_first().unwrap();
        [old, (ChunkName { write: WriteId(old.0.write.0 + 1), ..old.0 }, VolumeId(9))]
    }

    fn fence(&self) -> Command {
        Command::RaiseFence { millis: self.moving()[1].0.write.millis() + 1 }
    }

    fn step(&mut self, step: Step) {
        let [old, new] = self.moving();
        match step {
            Step::Write => self.files.extend(self.written()),
            Step::Commit if self.machine.run(self.commit.clone()).is_ok() => {
                self.swap = Some(Swap {
                    container: self.commit.container,
                    object: self.commit.object.clone(),
                    version: self.machine.versions(&self.commit.container, "o")[0].0,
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
                let rebuilds = vec![Rebuilding { chunk: new.0, volume: new.1 }];
                let _ = self.machine.run(Command::BeginRebuilds { rebuilds });
            }
            Step::Copy => self.files.extend([new]),
            Step::Swap => drop(self.swap.clone().map(|swap| self.machine.run(Command::Swap(swap)))),
            Step::LoseCopy if self.listed.is_none() => drop(self.files.remove(&new)),
            Step::EarlyView => self.early = Some(self.machine.clone()),
            Step::Fence if self.broken != Broken::FenceAtCommit => {
                drop(self.machine.ok(self.fence()))
            }
            Step::List => self.listed = Some(self.files.clone()),
            Step::Judge => self.garbage = self.judge(),
            Step::Trash => self.files.retain(|file| !self.garbage.contains(file)),
            Step::Commit | Step::LoseCopy | Step::Fence => {}
        }
    }

    fn judge(&self) -> Files {
        let early = self.early.as_ref().filter(|_| self.broken == Broken::OneView);
        let mut view = early.unwrap_or(&self.machine).clone();
        view.ok(self.fence());
        let volumes = [1, 2, 3, 4, 9].map(VolumeId).into();
        let held =
            Held { from: BlobId::NONE, to: None, volumes, chunks: self.listed.clone().unwrap() };
        let goes = |verdict| match verdict {
            Verdict::Orphan | Verdict::Replaced(..) => true,
            Verdict::LastCopy => self.broken == Broken::LastCopy,
            Verdict::Named | Verdict::Pending => false,
        };
        let strays = read::compare(&view.memory, &held, 100).unwrap().strays.into_iter();
        strays.filter(|it| goes(it.verdict)).map(|it| (it.chunk, it.volume)).collect()
    }

    /// The orders of the remaining steps: those that end with a committed place without any file, and
    /// those that collect garbage.
    fn explore(&self, writer: &[Step], comparison: &[Step]) -> (u32, u32) {
        let after = |step: &Step, writer, comparison| {
            let mut world = self.clone();
            world.step(*step);
            world.explore(writer, comparison)
        };
        let one = writer.split_first().map(|(step, rest)| after(step, rest, comparison));
        let other = comparison.split_first().map(|(step, rest)| after(step, writer, rest));
        one.into_iter().chain(other).reduce(|a, b| (a.0 + b.0, a.1 + b.1)).unwrap_or_else(|| {
            let places: BTreeSet<_> = self.files.iter().map(|(chunk, _)| chunk.position).collect();
            (
                u32::from(self.swap.is_some() && places.len() < 4),
                u32::from(!self.garbage.is_empty()),
            )
        })
    }
}

#[test]
fn no_order_loses_a_committed_chunk() {
    let (lost, collected) = World::new(Broken::Nothing).explore(WRITER, COMPARISON);
    assert!(lost == 0 && collected > 0, "{lost} orders lose data, {collected} collect garbage");
}

#[test]
fn without_any_one_rule_some_order_does() {
    for broken in [Broken::FenceAtCommit, Broken::OneView, Broken::LastCopy] {
        assert!(World::new(broken).explore(WRITER, COMPARISON).0 > 0, "{broken:?}");
    }
}
