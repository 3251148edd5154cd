//! Chunks that the comparison found and kept: no row names them, and each may be the last of its place.

use super::Place;
use model::{ChunkName, VolumeId};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// Most metachunks whose spares are remembered. The next pass finds the others again.
const MOST: usize = 65_536;

/// The spares of each metachunk, and how many were ever found.
#[derive(Default)]
pub struct Spares(Mutex<(BTreeMap<Place, Vec<Spare>>, u64)>);

type Spare = (ChunkName, VolumeId);

impl Spares {
    /// Remembers a spare.
    pub fn add(&self, chunk: ChunkName, volume: VolumeId) {
        let (all, found) = &mut *self.0.lock();
        if all.len() >= MOST {
            all.pop_first();
        }
        let spares = all.entry(Place { blob: chunk.blob, metachunk: chunk.metachunk }).or_default();
        if !spares.contains(&(chunk, volume)) {
            spares.push((chunk, volume));
            *found += 1;
        }
    }

    /// The spares of a metachunk.
    pub fn of(&self, place: Place) -> Vec<Spare> {
        self.0.lock().0.get(&place).cloned().unwrap_or_default()
    }

    /// Forgets a spare that turned out to be gone or damaged.
    pub fn forget(&self, place: Place, spare: Spare) {
        self.0.lock().0.entry(place).and_modify(|spares| spares.retain(|it| *it != spare));
    }

    /// Grows with every new spare.
    pub fn found(&self) -> u64 {
        self.0.lock().1
    }
}
