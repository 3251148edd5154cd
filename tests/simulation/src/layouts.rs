//! Tracks the layout of every version across log entries, and each re-encoded blob from its first chunk on. Runs the
//! checkers of re-encoding, and reports the stages that steps reach.

use crate::{
    invariant::{Invariant, addresses::CommittedBlobs, layout_only, locked_redundancy},
    small::blobs::{self, DurableChunkReader},
    stage::Stage,
    version_records::ContainerRecords,
    workload::{ACCOUNT, containers},
};
use kvstore::Read;
use model::{BlobId, ChunkName, ContainerId, Extent, Object, ObjectEntry, Version};
use state::{
    Failure,
    read::{self, SmallSource},
};
use std::collections::{BTreeMap, BTreeSet};
use stripe::StoredFooter;

/// A version, and where its data is.
#[derive(Clone)]
pub struct Layout {
    /// The version, with its extents or parts.
    pub object: Object,
    /// The pack of a small object.
    pub pack: Option<Extent>,
}

impl Layout {
    /// Reads the layout of a version that has data.
    pub fn read(view: &dyn Read, id: &ContainerId, entry: &ObjectEntry) -> Result<Self, Failure> {
        let (object, source) = match entry.parts {
            Some(_) => (read::locate(view, id, &entry.name, Some(entry.version))?, None),
            None => read::locate_any(view, id, &entry.name, Some(entry.version))?,
        };
        let pack = match source {
            Some(SmallSource::Packed { extent, .. }) => Some(extent),
            _ => None,
        };
        Ok(Self { object, pack })
    }

    /// The blobs that hold the data. Inline data has none.
    pub fn extents(&self) -> impl Iterator<Item = &Extent> {
        self.object.extents().iter().chain(&self.pack)
    }
}

/// The versions that have data, by `container/object` and version.
pub type Layouts = BTreeMap<(String, Version), Layout>;

/// The layouts as of the last log entry, and the steps in progress.
#[derive(Default)]
pub struct LayoutTracker {
    /// The current layouts.
    pub versions: Layouts,
    /// The number of appends and truncations of each object that may still take effect.
    pub resizes: BTreeMap<String, u32>,
    /// The stages that were reached since the observer last took them.
    pub reached: Vec<Stage>,
    /// The new blob of the step that last wrote a chunk.
    pub last_written: Option<BlobId>,
    /// The committed blobs that a step has written, or has replaced wholly or in part.
    pub converted: BTreeSet<BlobId>,
    /// The replaced chunks that are not deleted yet.
    pub replaced: BTreeSet<ChunkName>,
    committed: CommittedBlobs,
    /// For each uncommitted new blob, the sum of the metachunk lengths of the chunks that it still lacks.
    uncommitted: BTreeMap<BlobId, u64>,
    requests: Vec<read::Transition>,
}

impl LayoutTracker {
    /// Handles a new chunk file.
    pub fn chunk_written(&mut self, file: &[u8]) {
        let Ok((footer, _)) = StoredFooter::parse(file) else { return };
        let (origin, method, length) = (footer.origin, footer.method, footer.plain_length());
        self.reached.extend(footer.frames.map(|_| Stage::Compressed));
        if self.committed.get(&origin).is_some() {
            return;
        }
        if !self.uncommitted.contains_key(&origin) {
            let mut extents = self.versions.values().flat_map(|layout| layout.object.extents());
            let Some(bytes) = extents.find_map(|old| tail_bytes(old, origin)) else { return };
            self.uncommitted.insert(origin, bytes * method.width() as u64);
            self.reached.push(Stage::SegmentStarted);
        }
        self.last_written = Some(origin);
        let lacking = self.uncommitted.entry(origin).or_default();
        self.reached.extend((*lacking == length).then_some(Stage::SegmentWritten));
        *lacking = lacking.saturating_sub(length);
    }

    /// Handles the removal of a chunk file.
    pub fn chunk_removed(&mut self, chunk: &ChunkName) {
        self.reached.extend(self.replaced.remove(chunk).then_some(Stage::OldChunkDeleted));
    }

    /// Follows the requests and the aborted steps after any log entry.
    pub fn follow_steps(&mut self, view: &dyn Read) -> Result<(), Failure> {
        let requests = read::transitions(view, None, 1000)?;
        let new = requests.iter().filter(|request| !self.requests.contains(request));
        self.reached.extend(new.map(|_| Stage::TransitionQueued));
        self.requests = requests;
        let is_aborted =
            |blob: &BlobId, _: &mut u64| read::has_tombstone(view, blob).unwrap_or(false);
        for (_, lacking) in self.uncommitted.extract_if(.., is_aborted) {
            self.reached.push(if lacking == 0 { Stage::StepRejected } else { Stage::StepFailed });
        }
        Ok(())
    }

    /// Handles a log entry that changed versions or chunk maps of a partition. Returns the violations.
    pub fn follow_versions(
        &mut self,
        view: &dyn Read,
        is_restored: bool,
        durable: DurableChunkReader<'_>,
    ) -> Result<Vec<(Invariant, String)>, Failure> {
        let mut before = Layouts::new();
        for container in containers() {
            let id = ContainerId::of(&ACCOUNT.parse()?, &container.parse()?);
            if read::find_container(view, &id)?.is_some() {
                let prefix = format!("{container}/");
                before
                    .extend(self.versions.extract_if(.., |(name, _), _| name.starts_with(&prefix)));
            }
        }
        let versions = read_layouts(view)?;
        let mut faults = Vec::new();
        if !is_restored {
            let fault = locked_redundancy::check(&before, &versions);
            faults.extend(fault.map(|fault| (Invariant::LockedRedundancy, fault)));
        }
        for (key @ (name, version), new) in &versions {
            let mut report = |invariant, fault: Option<String>| {
                let describe = |fault| format!("version {version} of {name}: {fault}");
                faults.extend(fault.map(|fault| (invariant, describe(fault))));
            };
            for extent in new.object.extents() {
                if self.committed.get(&extent.blob).is_some() {
                    continue;
                }
                let bytes = blobs::read(extent, durable);
                // A recovery also adopts blobs that lack chunks.
                if self.uncommitted.remove(&extent.blob).is_some() && !is_restored {
                    let fault = layout_only::check_new_blob(extent, bytes.is_some());
                    report(Invariant::LayoutOnly, fault);
                }
                let fault = bytes.and_then(|bytes| self.committed.add(extent.blob, bytes));
                report(Invariant::Addresses, fault);
            }
            let Some(old) = before.get(key) else { continue };
            self.count_steps(old, new, is_restored);
            if self.resizes.get(name).is_none_or(|count| *count == 0) {
                report(Invariant::LayoutOnly, layout_only::check(old, new, &self.committed));
            }
        }
        self.versions.extend(versions);
        Ok(faults)
    }

    fn count_steps(&mut self, old: &Layout, new: &Layout, is_restored: bool) {
        let (before, after) = (old.object.extents(), new.object.extents());
        let entry = &new.object.entry;
        if old.object.entry.policy != entry.policy && after.is_empty() && entry.size > 0 {
            let is_packed = new.pack.is_some();
            self.reached.push(if is_packed { Stage::Repacked } else { Stage::InlineRelabelled });
        }
        for extent in after.iter().filter(|new| before.iter().all(|old| old.blob != new.blob)) {
            let Some(source) = before.iter().find(|old| tail_bytes(old, extent.blob).is_some())
            else {
                continue;
            };
            self.converted.extend([source.blob, extent.blob]);
            if is_restored {
                self.reached.push(Stage::BlobAdopted);
                continue;
            }
            let rest = after.iter().find(|new| new.blob == source.blob);
            let kept = rest.map_or(0, |rest| rest.metachunks.len() as u32);
            let chunks = source.chunks().map(|(_, chunk)| chunk);
            self.replaced.extend(chunks.filter(|chunk| chunk.metachunk >= kept));
            self.reached.push(Stage::Swapped);
            self.reached.extend(rest.map(|_| Stage::SwappedTail));
            self.reached.extend(entry.parts.map(|_| Stage::SwappedPart));
        }
    }
}

/// The number of an extent's bytes from the address of `blob` on, if the extent has that address.
fn tail_bytes(extent: &Extent, blob: BlobId) -> Option<u64> {
    extent.length().checked_sub(extent.blob.offset_of(blob.address(0))).filter(|bytes| *bytes > 0)
}

/// Reads the layouts of the workload's versions in a partition.
pub fn read_layouts(view: &dyn Read) -> Result<Layouts, Failure> {
    let mut layouts = Layouts::new();
    for container in containers() {
        let id = ContainerId::of(&ACCOUNT.parse()?, &container.parse()?);
        let Some(records) = ContainerRecords::read(view, &id)? else { continue };
        for entry in records.revisions.iter().filter(|entry| !entry.marker && !entry.drained) {
            let key = (format!("{container}/{}", entry.name), entry.version);
            layouts.insert(key, Layout::read(view, &id, entry)?);
        }
    }
    Ok(layouts)
}
