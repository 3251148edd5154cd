//! Fencing: volumes accept control requests from one cluster generation only. Messages and files call it `era`.
//!
//! Each restore starts a new generation. Volumes switch to it only when the metadata nodes of their own generation have
//! long been silent or in the minority, or when the new generation responds at their addresses. So a test restore
//! or a mistake cannot take over a live cluster. Volumes never switch back. The generation and its nodes are stored in
//! each volume's state file, `standing.json`.

use crate::volume::Volume;
use futures::future::join_all;
use model::{ClusterId, Error, ErrorKind, Subject};
use parking_lot::Mutex;
use proto::v1;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};

/// How long the current generation must be silent before volumes switch, even if an offer's `patience_millis` asks for
/// less.
const MIN_SILENCE: Duration = Duration::from_secs(5);

/// An offer of a newer generation expires unless it is repeated within this time.
const OFFER_TTL: Duration = Duration::from_secs(30);

/// An offer must be as old as the silence that it requires, up to this limit. After a network partition, the current
/// generation's nodes may respond later than the new generation's.
const MAX_OFFER_WAIT: Duration = Duration::from_secs(15);

/// The timeout for saving the generation, so that a hung disk does not delay heartbeats.
const SAVE_TIMEOUT: Duration = Duration::from_secs(1);

/// A server's current generation and any offer of a newer one. Shared by heartbeats and the control
/// service.
pub struct GenerationFence(Mutex<FenceState>);

struct FenceState {
    generation: u64,
    nodes: Vec<String>,
    cluster: Option<ClusterId>,
    /// When a majority of this generation last responded, or the server started.
    confirmed_at: Instant,
    /// The newest generation on offer, and when the offer was last repeated.
    offer: Option<(v1::Era, Instant)>,
    /// Since when that generation has been offered continuously.
    offered_since: Instant,
}

impl Default for GenerationFence {
    fn default() -> Self {
        Self(Mutex::new(FenceState {
            generation: 0,
            nodes: Vec::new(),
            cluster: None,
            confirmed_at: Instant::now(),
            offer: None,
            offered_since: Instant::now(),
        }))
    }
}

impl GenerationFence {
    pub(crate) fn current(&self) -> v1::Era {
        let FenceState { generation, nodes, cluster, .. } = &*self.0.lock();
        let cluster = cluster.map(|cluster| cluster.0.to_vec()).unwrap_or_default();
        v1::Era { number: *generation, nodes: nodes.clone(), patience_millis: 0, cluster }
    }

    /// Rejects a control request from another generation.
    pub(crate) fn check(&self, generation: u64) -> Result<(), Error> {
        let state = self.0.lock();
        if generation == state.generation {
            return Ok(());
        }
        let why = format!(
            "the volume belongs to another generation of this cluster, with metadata nodes \
             at {}; a restore starts a new generation",
            state.nodes.join(", ")
        );
        Err(Error::new(ErrorKind::Unavailable, Subject::Volume, why))
    }

    /// Records that a majority of the current generation has responded.
    pub(crate) fn confirm(&self) {
        self.0.lock().confirmed_at = Instant::now();
    }

    /// Remembers the nodes of a generation for the next start.
    pub(crate) fn remember_nodes(&self, generation: u64, nodes: Vec<String>) {
        let mut state = self.0.lock();
        if state.generation == generation {
            state.nodes = nodes;
        }
    }

    /// Records an offer of a newer generation. `has_displaced` means that the new generation's nodes respond at the
    /// addresses of the current one. The offer's required silence, `patience_millis`, is then set to 0 and stays 0.
    pub(crate) fn offer(&self, mut generation: v1::Era, has_displaced: bool) {
        let mut state = self.0.lock();
        state.offer.take_if(|(_, repeated_at)| repeated_at.elapsed() > OFFER_TTL);
        let is_ours = state.cluster.is_none_or(|ours| generation.cluster == ours.0);
        let is_latest =
            state.offer.as_ref().is_none_or(|(other, _)| other.number <= generation.number);
        if is_ours && is_latest && generation.number > state.generation {
            let same_offer =
                state.offer.as_ref().filter(|(candidate, _)| candidate.number == generation.number);
            let had_displaced =
                same_offer.is_some_and(|(candidate, _)| candidate.patience_millis == 0);
            if same_offer.is_none() {
                state.offered_since = Instant::now();
            }
            let minimum = MIN_SILENCE.as_millis() as u64;
            generation.patience_millis = if has_displaced || had_displaced {
                0
            } else {
                generation.patience_millis.max(minimum)
            };
            state.offer = Some((generation, Instant::now()));
        }
    }

    #[cfg(test)]
    pub(crate) fn offered_silence_millis(&self) -> Option<u64> {
        self.0.lock().offer.as_ref().map(|(generation, _)| generation.patience_millis)
    }

    /// Loads the generation from the volumes' state files. Returns whether they have a newer one.
    pub(crate) fn load(&self, volumes: &[Arc<Volume>]) -> bool {
        let mut state = self.0.lock();
        let before = state.generation;
        for volume in volumes {
            let stored = volume.state.lock();
            state.cluster = state.cluster.or(volume.identity().cluster);
            if stored.era > state.generation
                || (stored.era == state.generation && state.nodes.is_empty())
            {
                (state.generation, state.nodes) = (stored.era, stored.nodes.clone());
            }
        }
        state.generation > before
    }

    /// Accepts an offer that is due, and saves the generation on the volumes. Returns whether the generation
    /// changed. A server that belongs to no cluster yet switches immediately.
    pub(crate) async fn switch_if_due(&self, volumes: &[Arc<Volume>]) -> bool {
        let has_changed = self.load(volumes);
        let due = {
            let FenceState { generation, cluster, confirmed_at, offer, offered_since, .. } =
                &*self.0.lock();
            let is_due = |(candidate, repeated_at): &&(v1::Era, Instant)| {
                let silence = Duration::from_millis(candidate.patience_millis);
                let has_waited = cluster.is_none()
                    || (confirmed_at.elapsed() >= silence
                        && offered_since.elapsed() >= silence.min(MAX_OFFER_WAIT));
                candidate.number > *generation && repeated_at.elapsed() <= OFFER_TTL && has_waited
            };
            offer.as_ref().filter(is_due).map(|(candidate, _)| candidate.clone())
        };
        let generation = due.clone().unwrap_or_else(|| self.current());
        let saved = join_all(volumes.iter().map(|volume| save(volume, &generation))).await;
        if due.is_none() || !saved.contains(&true) {
            return has_changed;
        }
        tracing::warn!(
            generation = generation.number,
            nodes = generation.nodes.join(", "),
            "the volumes have switched to a restored cluster"
        );
        let mut state = self.0.lock();
        (state.generation, state.nodes, state.confirmed_at, state.offer) =
            (generation.number, generation.nodes, Instant::now(), None);
        true
    }
}

/// Returns whether this call wrote the state file. On failure, rolls back the generation number so that the next call
/// saves again; the nodes are not rolled back.
async fn save(volume: &Volume, generation: &v1::Era) -> bool {
    let before = {
        let mut stored = volume.state.lock();
        if (stored.era, &stored.nodes) == (generation.number, &generation.nodes)
            || volume.health().problem().is_some()
        {
            return false;
        }
        stored.nodes.clone_from(&generation.nodes);
        if stored.era != generation.number {
            stored.committed.clear();
        }
        std::mem::replace(&mut stored.era, generation.number)
    };
    let is_saved = timeout(SAVE_TIMEOUT, volume.save_state()).await == Ok(true);
    if !is_saved {
        volume.state.lock().era = before;
    }
    is_saved
}
