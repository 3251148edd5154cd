//! The metadata nodes that a server's volumes obey.
//!
//! A restore begins a new era. Volumes follow it only when the nodes of their own era have been silent, or in
//! the minority, for a long time; or when the new era answers at all their addresses. So neither a trial nor a
//! mistake takes over a living cluster. They never go back. Era and nodes are kept in `standing.json`.

use crate::volume::Volume;
use futures::future::join_all;
use model::{ClusterId, Error, ErrorKind, Subject};
use parking_lot::Mutex;
use proto::v1;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};

/// The least silence before volumes follow, whatever a restored node asks for.
const LEAST_PATIENCE: Duration = Duration::from_secs(5);

/// An offer counts while it is repeated.
const OFFER_LASTS: Duration = Duration::from_secs(30);

/// An offer must have stood so long. After a cut network the obeyed nodes may answer later than the new one.
const OFFER_STANDS: Duration = Duration::from_secs(15);

/// A disk that hangs must not hold up heartbeats.
const SAVE_WITHIN: Duration = Duration::from_secs(1);

/// Shared by the server's heartbeats and its control service.
pub struct Allegiance(Mutex<State>);

struct State {
    era: u64,
    nodes: Vec<String>,
    cluster: Option<ClusterId>,
    /// When a majority of this era last answered, or the server started.
    obeyed: Instant,
    /// The latest era that is on offer, and when it was last heard of.
    offer: Option<(v1::Era, Instant)>,
    /// Since when that era is offered without a break.
    offered: Instant,
}

impl Default for Allegiance {
    fn default() -> Self {
        Self(Mutex::new(State {
            era: 0,
            nodes: Vec::new(),
            cluster: None,
            obeyed: Instant::now(),
            offer: None,
            offered: Instant::now(),
        }))
    }
}

impl Allegiance {
    /// The era that is obeyed.
    pub(crate) fn era(&self) -> v1::Era {
        let State { era, nodes, cluster, .. } = &*self.0.lock();
        let cluster = cluster.map(|it| it.0.to_vec()).unwrap_or_default();
        v1::Era { number: *era, nodes: nodes.clone(), patience_millis: 0, cluster }
    }

    /// Refuses an order of another era.
    pub(crate) fn check(&self, era: u64) -> Result<(), Error> {
        let state = self.0.lock();
        if era == state.era {
            return Ok(());
        }
        let why =
            format!("the volume obeys another era of the cluster, at {}", state.nodes.join(", "));
        Err(Error::new(ErrorKind::Unavailable, Subject::Volume, why))
    }

    /// Takes note that a majority of the obeyed era has answered.
    pub(crate) fn confirm(&self) {
        self.0.lock().obeyed = Instant::now();
    }

    /// Remembers the nodes of an era for the next start.
    pub(crate) fn learn(&self, era: u64, nodes: Vec<String>) {
        let mut state = self.0.lock();
        if state.era == era {
            state.nodes = nodes;
        }
    }

    /// Takes note of a later era. `has_displaced` says that it answers at every address of the obeyed one.
    pub(crate) fn offer(&self, mut era: v1::Era, has_displaced: bool) {
        let mut state = self.0.lock();
        state.offer.take_if(|(_, heard)| heard.elapsed() > OFFER_LASTS);
        let is_ours = state.cluster.is_none_or(|ours| era.cluster == ours.0);
        let is_latest = state.offer.as_ref().is_none_or(|(other, _)| other.number <= era.number);
        if is_ours && is_latest && era.number > state.era {
            let same = state.offer.as_ref().filter(|(it, _)| it.number == era.number);
            let is_known = same.is_some_and(|(it, _)| it.patience_millis == 0);
            if same.is_none() {
                state.offered = Instant::now();
            }
            let least = LEAST_PATIENCE.as_millis() as u64;
            era.patience_millis =
                if has_displaced || is_known { 0 } else { era.patience_millis.max(least) };
            state.offer = Some((era, Instant::now()));
        }
    }

    /// Takes over the records of volumes. Answers whether they are of a later era.
    pub(crate) fn recall(&self, volumes: &[Arc<Volume>]) -> bool {
        let mut state = self.0.lock();
        let before = state.era;
        for volume in volumes {
            let standing = volume.standing.lock();
            state.cluster = state.cluster.or(volume.identity().cluster);
            if standing.era > state.era || (standing.era == state.era && state.nodes.is_empty()) {
                (state.era, state.nodes) = (standing.era, standing.nodes.clone());
            }
        }
        state.era > before
    }

    /// Follows an offer that is due, and writes the allegiance on the volumes. Answers whether the era has
    /// changed. A server without a past follows at once.
    pub(crate) async fn settle(&self, volumes: &[Arc<Volume>]) -> bool {
        let has_changed = self.recall(volumes);
        let due = {
            let State { era, cluster, obeyed, offer, offered, .. } = &*self.0.lock();
            let is_due = |(it, heard): &&(v1::Era, Instant)| {
                let patience = Duration::from_millis(it.patience_millis);
                let has_waited = cluster.is_none()
                    || (obeyed.elapsed() >= patience
                        && offered.elapsed() >= patience.min(OFFER_STANDS));
                it.number > *era && heard.elapsed() <= OFFER_LASTS && has_waited
            };
            offer.as_ref().filter(is_due).map(|(it, _)| it.clone())
        };
        let era = due.clone().unwrap_or_else(|| self.era());
        let saved = join_all(volumes.iter().map(|volume| save(volume, &era))).await;
        if due.is_none() || !saved.contains(&true) {
            return has_changed;
        }
        tracing::warn!(era = era.number, nodes = ?era.nodes, "the volumes follow a restored cluster from now on");
        let mut state = self.0.lock();
        (state.era, state.nodes, state.obeyed, state.offer) =
            (era.number, era.nodes, Instant::now(), None);
        true
    }
}

/// Whether it was written now. New nodes alone are not worth a second try.
async fn save(volume: &Volume, era: &v1::Era) -> bool {
    let before = {
        let mut standing = volume.standing.lock();
        if (standing.era, &standing.nodes) == (era.number, &era.nodes)
            || volume.health().trouble().is_some()
        {
            return false;
        }
        standing.nodes.clone_from(&era.nodes);
        std::mem::replace(&mut standing.era, era.number)
    };
    let is_saved = timeout(SAVE_WITHIN, volume.save_standing()).await == Ok(true);
    if !is_saved {
        volume.standing.lock().era = before;
    }
    is_saved
}
