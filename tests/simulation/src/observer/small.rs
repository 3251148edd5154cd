//! The observer's watch over small contents and packs, and the totals that show their coverage.

use super::{MAX_CHUNK_BYTES, Observer, State, VolumeSite, chunk_at};
use crate::{disk::Platter, invariant::Invariant, small::Stage};
use bytes::Bytes;
use chunk::files::Paths;
use model::{ChunkName, VolumeId};
use std::{collections::BTreeMap, path::Path};
use store::Read;

impl Observer {
    /// Notes an event, and counts it among the totals.
    pub fn count(&self, event: &str) {
        self.note(format_args!("{event}"));
        *self.0.lock().totals.entry(event.to_owned()).or_default() += 1;
    }

    /// The counted events, and the stages of small contents.
    pub fn totals(&self) -> BTreeMap<String, u64> {
        let state = self.0.lock();
        let stages =
            state.trail.reached.iter().map(|(it, count)| (format!("stage {it:?}"), *count));
        stages.chain(state.totals.clone()).collect()
    }

    /// A stage was reached that no store and no chunk shows.
    pub fn reach(&self, stage: Stage) {
        self.0.lock().trail.reach(stage);
    }

    /// How often a stage was reached.
    pub fn reached(&self, stage: Stage) -> u64 {
        self.0.lock().trail.reached.get(&stage).copied().unwrap_or(0)
    }

    /// The node that was the first to apply the last change of a container.
    pub fn leader(&self) -> String {
        self.0.lock().leader.clone()
    }

    /// A disk has lost power or data.
    pub fn disk_damaged(&self) {
        self.0.lock().trail.doubt(None);
    }

    /// A file has got another name: a chunk may have come or gone.
    pub fn file_renamed(&self, platter: &Platter, from: &Path, to: &Path) {
        let state = &mut *self.0.lock();
        state.trail.doubt(chunk_at(from).or(chunk_at(to)).map(|(_, chunk)| chunk.blob));
        if let Some(file) = chunk_at(to).and_then(|_| read(platter, to)) {
            state.trail.chunk_written(file, state.now_micros);
        }
    }

    /// Reads the packs whose files have changed since the last tick.
    pub fn verify_packs(&self) {
        let state = &mut *self.0.lock();
        if state.restored {
            return;
        }
        let faults = state.trail.verify(&mut |id, chunk| durable(&mut state.volumes, id, chunk));
        faults.into_iter().for_each(|fault| state.violate(Invariant::Placed, fault));
    }
}

impl State {
    /// Checks the small contents after a log entry. Simulated clusters have one data partition.
    pub(super) fn follow_small(&mut self, node: &str, keys: &[Vec<u8>], view: &dyn Read) {
        node.clone_into(&mut self.leader);
        let mut files = |id, chunk: &ChunkName| durable(&mut self.volumes, id, chunk);
        let faults = self.trail.applied(view, keys, self.now_micros, &mut files);
        let unreadable =
            |error| vec![(Invariant::Placed, format!("a record is unreadable: {error}"))];
        for (invariant, fault) in faults.unwrap_or_else(unreadable) {
            self.violate(invariant, fault);
        }
    }
}

fn durable(volumes: &mut [VolumeSite], id: VolumeId, chunk: &ChunkName) -> Option<Bytes> {
    let site = volumes.iter_mut().find_map(|it| (it.id() == Some(id)).then_some(it))?;
    let path = Paths::new(&site.root, Paths::DIGITS).chunk(chunk);
    read(&site.platter, &path).filter(|_| site.platter.is_durable(&path))
}

fn read(platter: &Platter, path: &Path) -> Option<Bytes> {
    ::disk::read_file(&platter.inspect(), path, MAX_CHUNK_BYTES).ok().map(Bytes::from)
}
