//! Re-encoding, transitions and goals: builders for their commands, an audit, and their tests.

mod adoptions;
mod goals;
mod locks;
mod steps;
mod transitions;

use super::{
    harness::{DAY, EC22, TestPartition, extent},
    objects::*,
    uploads,
};
use crate::{
    Command, CommandResponse, Commit, CommitMode, FinishTransition, LogTime, QueueTransition,
    RemoveParts, ReplaceExtent, SetFrozen, SetGoal, VersionKey,
    kv::RecordKind,
    read::{self, ChunkVerdict},
};
use model::{
    BlobId, ChunkName, ErrorKind, Extent, Failures, Frozen, Method, Policy, PolicyName, Rules,
    Versioning, VolumeId, Which,
};
use std::collections::BTreeSet;

const EC31: Method = Method::Erasure { data: 3, parity: 1 };

pub(super) fn name(policy: &str) -> PolicyName {
    policy.parse().unwrap()
}

pub(super) fn request(at: &VersionKey, policy: &str) -> QueueTransition {
    QueueTransition { at: at.clone(), conditions: Vec::new(), policy: name(policy), weakens: false }
}

pub(super) fn finish(at: &VersionKey, policy: &str, rename: &[BlobId]) -> FinishTransition {
    FinishTransition {
        at: at.clone(),
        request: name(policy),
        policy: name(policy),
        rename: rename.into(),
    }
}

fn freeze() -> Command {
    Command::SetFrozen(SetFrozen { container: container(), frozen: Frozen::Forever, job: None })
}

impl TestPartition {
    /// A partition whose object `o` has one extent, with metachunks of 10 bytes. Its addresses wrap around.
    fn with_extent(metachunks: u64) -> Self {
        let mut partition = Self::at_highest_level(Versioning::Suspended);
        let blob = BlobId::new(container().slot(), [0xff; 14]);
        let mut commit = Commit { blob, ..partition.build_commit(&container(), "o", 0) };
        partition
            .set_extent(&mut commit, &extent(blob, 10 * metachunks, metachunks, partition.time));
        partition.apply_ok(commit);
        partition
    }

    fn with_parts(sizes: &[u64]) -> Self {
        let mut partition = Self::at_highest_level(Versioning::Suspended);
        let (upload, parts) = partition.open_upload(sizes);
        partition.apply_ok(uploads::complete(upload, &parts));
        partition
    }

    pub(super) fn current_key(&self) -> VersionKey {
        let version = self.head_object(Which::Current).entry.version;
        VersionKey { container: container(), object: object(), version }
    }

    fn current_policy(&self) -> PolicyName {
        self.head_object(Which::Current).entry.policy
    }

    pub(super) fn current_blobs(&self) -> Vec<BlobId> {
        match read::version_content(&self.memory, &self.current_key()).unwrap() {
            read::VersionContent::Blobs(blobs) => blobs,
            small => panic!("{small:?}"),
        }
    }

    fn current_source(&self, index: usize) -> read::ExtentSource {
        read::extent_source(&self.memory, &self.current_blobs()[index]).unwrap().unwrap()
    }

    fn requested_policies(&self) -> Vec<PolicyName> {
        let queue = read::transitions(&self.memory, None, 100).unwrap();
        queue.into_iter().map(|transition| transition.policy).collect()
    }

    /// Builds the step that moves an extent of `o`, from metachunk `keep` on, to `COLD`: 3+1 on the volumes 11 to 14.
    pub(super) fn build_step(&self, index: usize, keep: u32) -> ReplaceExtent {
        let source = self.current_source(index);
        let old = &source.extent;
        let offset: u64 = old.metachunks[..keep as usize].iter().map(|row| row.length).sum();
        let blob = old.blob.reencoded(offset, [self.index as u8 % 200 + 1; 6]);
        let mut new = extent(blob, old.length() - offset, 1, self.time);
        new.metachunks[0].volumes = (11..=14).map(|volume| Some(VolumeId(volume))).collect();
        source.replace(keep, Extent { policy: name("COLD"), method: EC31, ..new }, 1000)
    }

    fn build_appended_extent(&self) -> Commit {
        Commit { mode: CommitMode::Append, ..self.build_commit(&container(), "o", 5) }
    }

    pub(super) fn build_goal(&self, policy: &str, replaces: &[&str]) -> SetGoal {
        SetGoal {
            policy: Policy::new(policy, EC22).unwrap(),
            class: None,
            failures: Failures { hosts: 1, disks: 1 },
            replaces: replaces.iter().copied().map(name).collect(),
            make_default: true,
            epoch: read::cluster_map(&self.memory).unwrap().unwrap().epoch,
        }
    }

    /// Checks that the records agree with each other. Returns the chunks that are referenced or queued for deletion.
    fn audit_chunks(&self) -> BTreeSet<(VolumeId, ChunkName)> {
        assert_eq!(read::audit_small(&self.memory).unwrap(), [""; 0]);
        let mut known = BTreeSet::from_iter(read::referenced_chunks(&self.memory).unwrap());
        for (volume, chunk) in known.iter().filter(|(_, chunk)| chunk.position == 0) {
            assert_eq!(read::find_chunk(&self.memory, chunk).unwrap(), Some(*volume));
        }
        for queued in self.deletions().into_iter().flat_map(|due| due.chunks) {
            assert!(known.insert(queued), "{queued:?} is referenced, or queued twice");
        }
        for queued in self.repairs() {
            assert!(read::metachunk_of_repair(&self.memory, &queued.repair).unwrap().is_some());
        }
        known
    }

    /// Runs a command, and checks that the records agree and that no chunk was forgotten.
    fn run_audited(&mut self, command: impl Into<Command>) -> crate::Reply {
        let before = self.audit_chunks();
        let reply = self.run(command);
        assert!(self.audit_chunks().is_superset(&before));
        reply
    }

    fn has_changed(&mut self, command: impl Into<Command>) -> bool {
        self.run_audited(command).unwrap() == CommandResponse::Changed(true)
    }

    /// All that a step must keep: `o` without its layout and policy, the address of each byte, and unrelated records.
    fn user_view(&self) -> impl PartialEq + std::fmt::Debug + use<> {
        use RecordKind::*;
        let mut shown = self.head_object(Which::Current);
        (shown.method, shown.entry.policy) = (None, name("ANY"));
        let located = read::locate(&self.memory, &container(), &object(), None).unwrap();
        let addresses: Vec<_> = (located.extents().iter())
            .flat_map(|extent| (0..extent.length()).map(move |offset| extent.blob.address(offset)))
            .collect();
        let parts = read::PartRange::Bytes(0..u64::MAX);
        let parts = self.current_source(0).part.map(|id| {
            let parts =
                read::locate_parts(&self.memory, &container(), &object(), &id.upload, parts)
                    .unwrap();
            Vec::from_iter(parts.into_iter().map(|located| located.part))
        });
        let layout = [Head, Part, ChunkPage, Owner, Barred, BarredExpiry];
        let progress = [Partition, Digest, Deletion, Repair, RepairPointer, Recovery, Transition];
        let mut records = self.memory.0.clone();
        records.retain(|key, _| layout.iter().chain(&progress).all(|kind| key[0] != *kind as u8));
        (shown, addresses, parts, records)
    }

    /// Applies a step, and checks that only layout and policy change, and that the old chunks raise no alarm.
    fn apply_step(&mut self, step: ReplaceExtent) {
        let old = read::blob_extent(&self.memory, &step.old).unwrap().unwrap();
        let before = self.user_view();
        self.run_audited(step.clone()).unwrap();
        assert_eq!(self.user_view(), before);
        assert_eq!(read::blob_extent(&self.memory, &step.extent.blob).unwrap(), Some(step.extent));
        let early = read::due_deletions(
            &self.memory,
            LogTime::MIN,
            LogTime::from_micros(self.time + step.delete_grace - 1),
            100,
        );
        let early = BTreeSet::from_iter(early.unwrap().into_iter().flat_map(|due| due.chunks));
        for (volume, chunk) in old.chunks().filter(|(_, chunk)| chunk.position == 0) {
            let is_kept = chunk.metachunk < step.keep;
            let expected = if is_kept { ChunkVerdict::Referenced } else { ChunkVerdict::Pending };
            assert_eq!(read::judge_queued(&self.memory, chunk, volume).unwrap(), expected);
            assert!(!early.contains(&(volume, chunk)));
        }
    }

    /// Empties the container, and checks that no record of its data remains.
    fn empty_without_leftovers(mut self) {
        use RecordKind::*;
        self.run_audited(empty_container(100)).unwrap();
        self.time += 4 * DAY;
        self.run_audited(RemoveParts { from: LogTime::MIN, upto: LogTime::from_micros(self.time) })
            .unwrap();
        for queued in read::transitions(&self.memory, None, 100).unwrap() {
            assert!(self.has_changed(finish(&queued.at, queued.policy.as_str(), &[])));
        }
        assert_eq!(self.count_records(&[Head, Part, ChunkPage, Owner, Repair, Transition]), 0);
    }
}
