//! How busy the processors and log disks of the metadata nodes are. Every Raft message carries its sender's figures.
//!
//! A node checks its log disk every second, and compares it with the disks of its peers. A disk counts as slow only if
//! it is much slower than theirs. If all disks are slow the cause is load, and another leader would do no better.
//!
//! A node's *lag* is how late its timers fire, for lack of processor time.

use model::report::SlowSyncs;
use parking_lot::Mutex;
use proto::v1::NodeLoad;
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};
use transport::load::{self, Stopwatch};

/// A log is slow once, in this many checks in a row, every sync took longer than both [`MIN_SLOW_SYNC`] and
/// [`SLOW_FACTOR`] times those of the peers. Checks without a finished sync do not count.
const SYNC_SAMPLES: usize = 5;
const SLOW_FACTOR: u32 = 5;

/// Longer than the sync of an idle hard disk, whose peers may have flash.
const MIN_SLOW_SYNC: Duration = Duration::from_millis(50);

/// For how many checks the longest wait for the disk is remembered. A remembered wait can delay the failover from a
/// hung disk for that many checks.
const PEAK_SAMPLES: usize = 8;

/// A peer's figures count for this long. So the load of a leader that has died delays its replacement by no more.
const LIFETIME: Duration = Duration::from_millis(3500);

/// The most that a peer's load adds to a timeout.
const MAX_DELAY: Duration = Duration::from_secs(10);

/// The load of this node and of its peers.
#[derive(Default)]
pub struct NodeLoads(Mutex<LoadState>);

#[derive(Default)]
struct LoadState {
    /// The fastest sync of each recent check, newest first.
    syncs: VecDeque<Duration>,
    /// The wait for the disk that each recent check has found, newest first.
    waits: VecDeque<Duration>,
    own: NodeLoad,
    peers: BTreeMap<u64, PeerLoad>,
}

struct PeerLoad {
    load: NodeLoad,
    /// Only the disks of voters are compared. Other nodes may have less to write, and cannot take over.
    is_voter: bool,
    age: Stopwatch,
}

impl PeerLoad {
    fn is_recent(&self) -> bool {
        self.age.elapsed() < LIFETIME
    }
}

impl LoadState {
    /// The median of a figure over the other voters: a time that more than half of them do not exceed.
    fn of_most_voters(&self, millis: fn(&NodeLoad) -> u32) -> Option<Duration> {
        let voters = self.peers.values().filter(|peer| peer.is_voter && peer.is_recent());
        upper_median(voters.map(|peer| Duration::from_millis(millis(&peer.load).into())))
    }

    /// Whether this node's log is much slower than those of most other voters. False if none of them has reported.
    fn has_slow_syncs(&self) -> bool {
        let Some(usual) = self.of_most_voters(|load| load.sync_millis) else { return false };
        let bound = (usual * SLOW_FACTOR).max(MIN_SLOW_SYNC);
        if self.own.has_slow_syncs {
            // A slow disk stays slow until a sync takes at most half the bound. Otherwise a node near the bound would
            // lose and regain its leadership in turn.
            return self.syncs.front().is_some_and(|last| *last > bound / 2);
        }
        // A sync returns only once its thread gets a processor, so this node's lag explains some delay.
        let lag_allowance = load::lag() / 2;
        // Under a new load, the peers' usual time stays low until their first slow sync ends. Their peak rises at once.
        let peak_of_peers = self.of_most_voters(|load| load.peak_sync_millis).unwrap_or_default();
        let bound = bound.max(lag_allowance).max(peak_of_peers);
        self.syncs.len() == SYNC_SAMPLES && self.syncs.iter().all(|sync| *sync > bound)
    }
}

impl NodeLoads {
    /// Records a check of this node's log: the fastest sync since the previous check, and for how long the write in flight
    /// has waited.
    pub fn record_check(&self, fastest_sync: Option<Duration>, wait: Duration) {
        let mut state = self.0.lock();
        state.peers.retain(|_, peer| peer.is_recent());
        if let Some(sync) = fastest_sync {
            state.syncs.push_front(sync);
            state.syncs.truncate(SYNC_SAMPLES);
        }
        state.waits.push_front(wait.max(fastest_sync.unwrap_or_default()));
        state.waits.truncate(PEAK_SAMPLES);
        state.own.sync_millis = to_millis(upper_median(state.syncs.iter().copied()));
        state.own.peak_sync_millis = to_millis(state.waits.iter().copied().max());
        state.own.has_slow_syncs = state.has_slow_syncs();
    }

    pub fn record_space(&self, is_low: bool) {
        self.0.lock().own.lacks_space = is_low;
    }

    pub fn record_peer(&self, id: u64, load: NodeLoad, is_voter: bool) {
        self.0.lock().peers.insert(id, PeerLoad { load, is_voter, age: Stopwatch::start() });
    }

    pub fn own(&self) -> NodeLoad {
        let own = self.0.lock().own;
        NodeLoad { lag_millis: load::lag_millis(), ..own }
    }

    /// A peer's last figures. They are all zero if the peer is silent.
    pub fn of_peer(&self, id: u64) -> NodeLoad {
        let state = self.0.lock();
        let peer = state.peers.get(&id).filter(|peer| peer.is_recent());
        peer.map(|peer| peer.load).unwrap_or_default()
    }

    /// The figures of this node's log, while it is much slower than those of its peers.
    pub fn slow_syncs(&self) -> Option<SlowSyncs> {
        let state = self.0.lock();
        state.own.has_slow_syncs.then(|| SlowSyncs {
            millis: state.own.sync_millis,
            peer_millis: to_millis(state.of_most_voters(|load| load.sync_millis)),
        })
    }

    /// The longest time for which most other voters have recently waited for their disks.
    pub fn peak_sync_of_peers(&self) -> Duration {
        self.0.lock().of_most_voters(|load| load.peak_sync_millis).unwrap_or_default()
    }

    /// The highest lag of a peer's processors.
    pub fn lag_of_peers(&self) -> Duration {
        let state = self.0.lock();
        let recent = state.peers.values().filter(|peer| peer.is_recent());
        load::reported_lag(recent.map(|peer| peer.load.lag_millis).max().unwrap_or(0))
    }

    /// By how much load may delay a message from a peer. The message may wait for the current sync, and for its own.
    pub fn delay_of(&self, id: u64) -> Duration {
        let peer = self.of_peer(id);
        let syncs = 2 * Duration::from_millis(peer.peak_sync_millis.into());
        load::lag() + (load::reported_lag(peer.lag_millis) + syncs).min(MAX_DELAY)
    }
}

fn upper_median(times: impl Iterator<Item = Duration>) -> Option<Duration> {
    let mut times = Vec::from_iter(times);
    times.sort_unstable();
    times.get(times.len() / 2).copied()
}

fn to_millis(time: Option<Duration>) -> u32 {
    u32::try_from(time.unwrap_or_default().as_millis()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_slow(own_millis: &[u64], peer_millis: &[u32]) -> bool {
        let loads = NodeLoads::default();
        for (id, &sync_millis) in (1..).zip(peer_millis) {
            loads.record_peer(id, NodeLoad { sync_millis, ..NodeLoad::default() }, true);
        }
        for &millis in own_millis {
            loads.record_check(Some(Duration::from_millis(millis)), Duration::ZERO);
        }
        loads.slow_syncs().is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn a_log_is_slow_only_while_it_keeps_lagging_behind_most_peers() {
        assert!(is_slow(&[100; 5], &[1, 2]));
        assert!(is_slow(&[100; 5], &[1, 2, 2, 100]));
        assert!(!is_slow(&[900; 5], &[400, 600]), "all disks are busy");
        assert!(!is_slow(&[100; 5], &[1, 100]), "every majority has a slow disk");
        assert!(!is_slow(&[900; 5], &[]), "a single node");
        assert!(!is_slow(&[30; 5], &[0, 0]), "a hard disk beside flash");
        assert!(!is_slow(&[900, 900, 1, 900, 900], &[1, 2]), "two bursts");
        assert!(is_slow(&[60, 60, 60, 60, 60, 40], &[1, 2]), "near the bound");
        assert!(!is_slow(&[60, 60, 60, 60, 60, 2], &[1, 2]), "the disk has recovered");
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_peer_gets_more_time_only_until_it_falls_silent() {
        let loads = NodeLoads::default();
        loads.record_peer(1, NodeLoad { lag_millis: 6000, ..NodeLoad::default() }, true);
        assert_eq!(loads.delay_of(1), Duration::from_secs(6));
        tokio::time::advance(LIFETIME).await;
        assert_eq!([loads.delay_of(1), loads.lag_of_peers()], [Duration::ZERO; 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_log_is_not_slow_while_its_peers_wait_longer() {
        let loads = NodeLoads::default();
        let waiting = NodeLoad { sync_millis: 10, peak_sync_millis: 4000, ..NodeLoad::default() };
        (1..=2).for_each(|id| loads.record_peer(id, waiting, true));
        for _ in 0..SYNC_SAMPLES {
            loads.record_check(Some(Duration::from_millis(300)), Duration::ZERO);
        }
        assert_eq!(loads.slow_syncs(), None);
    }
}
