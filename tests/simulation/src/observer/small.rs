//! The part of the observer that tracks small objects and packs, and counts events to show coverage.

use super::{MAX_CHUNK_BYTES, Observer, State, VolumeLocation, chunk_at};
use crate::{invariant::Invariant, stage::Stage};
use bytes::Bytes;
use chunk::files::VolumePaths;
use disk::testing::DiskDevice;
use kvstore::Read;
use model::{ChunkName, VolumeId};
use std::{collections::BTreeMap, path::Path};

impl Observer {
    /// Records an event, and counts it in the totals.
    pub fn count(&self, event: &str) {
        self.note(format_args!("{event}"));
        *self.0.lock().totals.entry(event.to_owned()).or_default() += 1;
    }

    /// The counts of events and of stages.
    pub fn totals(&self) -> BTreeMap<String, u64> {
        let state = self.0.lock();
        let stages =
            state.tracker.reached.iter().map(|(stage, count)| (format!("stage {stage:?}"), *count));
        stages.chain(state.totals.clone()).collect()
    }

    /// Counts a stage that is visible neither in a state store nor in a chunk.
    pub fn reach(&self, stage: Stage) {
        self.0.lock().tracker.reach(stage);
    }

    /// How often a stage was reached.
    pub fn times_reached(&self, stage: Stage) -> u64 {
        self.0.lock().tracker.reached.get(&stage).copied().unwrap_or(0)
    }

    /// The node that first applied the latest change to a container.
    pub fn leader(&self) -> String {
        self.0.lock().leader.clone()
    }

    /// Records that a disk has lost power or data.
    pub fn disk_damaged(&self) {
        self.0.lock().tracker.mark_changed(None);
    }

    /// Stops verifying the packs that have lost more chunks than their parity covers, because a scenario intended that.
    pub fn excuse_lost_packs(&self) {
        let state = &mut *self.0.lock();
        state.tracker.excuse_lost(&mut |id, chunk| read_if_durable(&mut state.volumes, id, chunk));
    }

    /// Handles a rename, which may have added or removed a chunk.
    pub fn file_renamed(&self, device: &DiskDevice, from: &Path, to: &Path) {
        let state = &mut *self.0.lock();
        state.tracker.mark_changed(chunk_at(from).or(chunk_at(to)).map(|(_, chunk)| chunk.blob));
        if let Some(file) = chunk_at(to).and_then(|_| read(device, to)) {
            state.layouts.chunk_written(&file);
            state.count_layout_stages();
            state.tracker.chunk_written(file, state.now_micros);
        }
    }

    /// Verifies the packs whose files have changed since the last tick.
    pub fn verify_packs(&self) {
        let state = &mut *self.0.lock();
        if state.restored {
            return;
        }
        let faults =
            state.tracker.verify(&mut |id, chunk| read_if_durable(&mut state.volumes, id, chunk));
        faults.into_iter().for_each(|fault| state.violate(Invariant::SmallData, fault));
    }
}

impl State {
    /// Checks the small objects after a log entry.
    pub(super) fn follow_small(
        &mut self,
        node: &str,
        partition: &str,
        keys: &[Vec<u8>],
        view: &dyn Read,
    ) {
        node.clone_into(&mut self.leader);
        let mut files = |id, chunk: &ChunkName| read_if_durable(&mut self.volumes, id, chunk);
        let faults = self.tracker.on_log_entry(partition, view, keys, self.now_micros, &mut files);
        let unreadable =
            |error| vec![(Invariant::SmallData, format!("a record is unreadable: {error}"))];
        for (invariant, fault) in faults.unwrap_or_else(unreadable) {
            self.violate(invariant, fault);
        }
    }
}

pub(super) fn read_if_durable(
    volumes: &mut [VolumeLocation],
    id: VolumeId,
    chunk: &ChunkName,
) -> Option<Bytes> {
    let location =
        volumes.iter_mut().find_map(|volume| (volume.id() == Some(id)).then_some(volume))?;
    let path = VolumePaths::new(&location.root, VolumePaths::DIGITS).chunk(chunk);
    // A power cut may leave a torn file, which the next start replaces from the journal.
    if let Some(bytes) = location.journaled(chunk) {
        return Some(bytes.into());
    }
    read(&location.device, &path).filter(|_| location.device.is_durable(&path))
}

fn read(device: &DiskDevice, path: &Path) -> Option<Bytes> {
    disk::read_file(&device.inspect(), path, MAX_CHUNK_BYTES).ok().map(Bytes::from)
}
