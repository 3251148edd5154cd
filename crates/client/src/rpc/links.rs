//! The state of the network between this process and each server.
//!
//! A probe is a liveness check that needs no disk, so it distinguishes a server that is busy from one that is out of
//! reach. Daemons probe all servers in turn. Other clients probe only the servers of a transfer that takes long.

use super::volume_health::VolumeTracker;
use model::report::{LinkStatus, ProbeFault};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};
use tokio::time::Instant;
use transport::{HttpPool, ProbeSize, load};

/// The lag of busy processors at both ends is added to this.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The most that a server's lag adds to a probe's timeout, since a busy server can die too.
const MAX_SERVER_LAG: Duration = Duration::from_secs(2);

/// The shortest interval between two probes of a server.
const MIN_PROBE_INTERVAL: Duration = Duration::from_millis(900);

/// For how long after its start a failed probe counts.
const FAULT_LIFETIME: Duration = Duration::from_secs(10);

/// A link is slow if this many probes in a row took longer than both `MIN_SLOW_ROUND_TRIP` and `SLOW_FACTOR` times
/// those of the fastest link.
const SAMPLES: usize = 3;
const MIN_SLOW_ROUND_TRIP: Duration = Duration::from_millis(15);
const SLOW_FACTOR: u32 = 5;

/// A probe that seems slow is repeated at once, up to this often and for this long, and the fastest counts. A slow link
/// delays every probe; a busy processor delays only some.
const MAX_REPEATS: usize = 8;
const MAX_REPEAT_TIME: Duration = Duration::from_millis(400);

/// A fault is confirmed after this many failed probes in a row. One can fail because this process was paused.
const CONFIRMING_FAILURES: u32 = 2;

/// The number of relays that one read tries concurrently.
const MAX_RELAYS: usize = 3;

/// Why a probe failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LinkFault {
    /// The connection was refused or closed, as by a server that is stopping.
    Refused,
    /// No response arrived.
    Silent,
    /// Only a small probe got a response, as with a wrong MTU.
    LosesLargePackets,
}

impl From<LinkFault> for ProbeFault {
    fn from(fault: LinkFault) -> Self {
        match fault {
            LinkFault::Refused => Self::Refused,
            LinkFault::Silent => Self::Silent,
            LinkFault::LosesLargePackets => Self::LosesLargePackets,
        }
    }
}

#[derive(Default)]
struct Link {
    /// The times of the last successful probes.
    round_trips: VecDeque<Duration>,
    /// The result of the last probe if it failed, and when that probe started.
    fault: Option<(LinkFault, Instant)>,
    /// The number of probes that have failed in a row.
    failures: u32,
    /// When the first of them started.
    failing_since: Option<Instant>,
    /// The lag of the server, as of its last response.
    server_lag: Duration,
    /// Whether the link was slow at its last probe.
    is_slow: bool,
    /// Whether it was also slower than the lag of both ends explains. Reads avoid a slow server whatever the cause, but
    /// only this is reported.
    is_network_slow: bool,
    probed_at: Option<Instant>,
    is_probing: bool,
    /// Whether the server may be asked to relay a read.
    relays: bool,
    /// When the server last acknowledged a chunk.
    stored_at: Option<Instant>,
}

impl Link {
    /// The fault that the last probe found, if that started after `since`. A probe also fails on a link that is
    /// full of chunks, which is no fault.
    fn fault_since(&self, since: Option<Instant>) -> Option<LinkFault> {
        let (fault, started) = self.fault?;
        let is_recent = started.elapsed() < FAULT_LIFETIME && Some(started) >= since;
        let is_only_full = fault != LinkFault::Refused && self.stored_at > Some(started);
        (is_recent && !is_only_full).then_some(fault)
    }

    fn confirmed_fault(&self) -> Option<LinkFault> {
        if self.failures < CONFIRMING_FAILURES {
            return None;
        }
        self.fault_since(None)
    }

    /// Whether a request would probably wait for its timeout, or has been refused for a while.
    fn seems_unreachable(&self) -> bool {
        self.fault_since(None).is_some_and(|fault| fault != LinkFault::Refused)
            || self.is_unreachable()
    }

    fn is_unreachable(&self) -> bool {
        self.confirmed_fault().is_some()
    }

    fn is_recently_slow(&self) -> bool {
        self.is_slow && self.probed_at.is_some_and(|at| at.elapsed() < FAULT_LIFETIME)
    }

    fn best_round_trip(&self) -> Option<Duration> {
        self.round_trips.iter().min().copied()
    }
}

/// The round trip above which a link is slow, given that of the fastest link.
fn slow_bound(fastest: Duration) -> Duration {
    (fastest * SLOW_FACTOR).max(MIN_SLOW_ROUND_TRIP)
}

/// The results of the probes, by address.
pub struct LinkTracker {
    pool: HttpPool,
    /// Gets the queues that the servers report.
    volumes: Arc<VolumeTracker>,
    links: Mutex<BTreeMap<String, Link>>,
}

impl LinkTracker {
    pub(crate) fn new(pool: HttpPool, volumes: Arc<VolumeTracker>) -> Self {
        Self { pool, volumes, links: Mutex::default() }
    }

    /// Probes a server in the background, unless it was just probed.
    pub fn probe(self: &Arc<Self>, address: &str) {
        let started = Instant::now();
        let mut links = self.links.lock();
        let link = links.entry(address.to_owned()).or_default();
        if link.is_probing || link.probed_at.is_some_and(|at| started - at < MIN_PROBE_INTERVAL) {
            return;
        }
        link.is_probing = true;
        link.probed_at = Some(started);
        tokio::spawn(self.clone().run_probe(address.to_owned(), started));
    }

    async fn run_probe(self: Arc<Self>, address: String, started: Instant) {
        let outcome = match self.exchange(&address, ProbeSize::Full, PROBE_TIMEOUT).await {
            Ok(round_trip) => Ok(self.repeat_if_newly_slow(&address, round_trip).await),
            Err(fault) => Err(fault),
        };
        self.record(&address, started, outcome);
        if outcome == Err(LinkFault::Silent) {
            let fault = match self.exchange(&address, ProbeSize::Small, PROBE_TIMEOUT / 4).await {
                Ok(_) => LinkFault::LosesLargePackets,
                Err(_) => LinkFault::Silent,
            };
            self.update(&address, |link| link.fault = Some((fault, started)));
        }
        self.update(&address, |link| link.is_probing = false);
    }

    /// Returns the shortest round trip.
    async fn repeat_if_newly_slow(&self, address: &str, first: Duration) -> Duration {
        let fastest = self.links.lock().values().filter_map(Link::best_round_trip).min();
        let Some(bound) = fastest.map(slow_bound) else { return first };
        let bound = match self.links.lock().get(address) {
            Some(link) if link.is_network_slow => return first,
            Some(link) if link.is_slow => bound.max(load::lag() + link.server_lag),
            _ => bound,
        };
        let started = Instant::now();
        let mut shortest = first;
        for _ in 0..MAX_REPEATS {
            let has_time = started.elapsed() + shortest < MAX_REPEAT_TIME;
            if shortest <= bound || !has_time {
                break;
            }
            let Ok(round_trip) = self.exchange(address, ProbeSize::Full, PROBE_TIMEOUT).await
            else {
                break;
            };
            shortest = shortest.min(round_trip);
        }
        shortest
    }

    /// Returns the time until the response.
    async fn exchange(
        &self,
        address: &str,
        size: ProbeSize,
        limit: Duration,
    ) -> Result<Duration, LinkFault> {
        let started = Instant::now();
        match load::timeout(limit + self.server_lag(address), self.pool.probe(address, size)).await
        {
            Some(Some(response)) => {
                self.update(address, |link| link.server_lag = response.lag);
                response.queues.into_iter().for_each(|queue| self.volumes.record_queue(queue));
                Ok(started.elapsed())
            }
            // A later failure is the timeout of the connection.
            Some(None) if started.elapsed() <= limit => Err(LinkFault::Refused),
            Some(None) | None => Err(LinkFault::Silent),
        }
    }

    fn server_lag(&self, address: &str) -> Duration {
        self.links
            .lock()
            .get(address)
            .map_or(Duration::ZERO, |link| link.server_lag.min(MAX_SERVER_LAG))
    }

    fn record(&self, address: &str, started: Instant, outcome: Result<Duration, LinkFault>) {
        let mut links = self.links.lock();
        let others = links.iter().filter(|(other, _)| *other != address);
        let fastest_other = others.filter_map(|(_, link)| link.best_round_trip()).min();
        let Some(link) = links.get_mut(address) else { return };
        match outcome {
            Ok(round_trip) => {
                link.fault = None;
                link.failures = 0;
                link.failing_since = None;
                link.round_trips.truncate(SAMPLES - 1);
                link.round_trips.push_front(round_trip);
            }
            Err(fault) => {
                // A wrong MTU stays the diagnosis until a small probe fails too.
                let fault = match (fault, link.fault) {
                    (LinkFault::Silent, Some((known @ LinkFault::LosesLargePackets, _))) => known,
                    _ => fault,
                };
                link.fault = Some((fault, started));
                link.failures = link.failures.saturating_add(1);
                link.failing_since.get_or_insert(started);
                link.round_trips.clear();
            }
        }
        let lag = load::lag() + link.server_lag;
        let bound = fastest_other.map(slow_bound);
        link.is_slow = link.round_trips.len() == SAMPLES
            && bound.is_some_and(|bound| link.best_round_trip() > Some(bound));
        link.is_network_slow = link.is_slow && link.best_round_trip() > Some(lag);
    }

    fn update(&self, address: &str, change: impl FnOnce(&mut Link)) {
        if let Some(link) = self.links.lock().get_mut(address) {
            change(link);
        }
    }

    /// Records that a server has acknowledged a chunk.
    pub(crate) fn record_stored(&self, address: &str) {
        self.update(address, |link| link.stored_at = Some(Instant::now()));
    }

    /// Whether the server has refused a probe that started after `since`, as it does when it begins to stop.
    pub(crate) fn has_refused_since(&self, address: &str, since: Instant) -> bool {
        let links = self.links.lock();
        links
            .get(address)
            .is_some_and(|link| link.fault_since(Some(since)) == Some(LinkFault::Refused))
    }

    /// The servers that get no new chunks.
    pub fn unreachable(self: &Arc<Self>) -> BTreeSet<String> {
        self.probe_where(Link::is_unreachable)
    }

    /// The same with those that have missed one probe, for which a stalled chunk does not wait long.
    pub fn seemingly_unreachable(self: &Arc<Self>) -> BTreeSet<String> {
        self.probe_where(Link::seems_unreachable)
    }

    /// Selects servers, and probes them again, so that a fault counts no longer than it lasts.
    fn probe_where(self: &Arc<Self>, is_selected: impl Fn(&Link) -> bool) -> BTreeSet<String> {
        let addresses: BTreeSet<String> = {
            let links = self.links.lock();
            let selected = links.iter().filter(|(_, link)| is_selected(link));
            selected.map(|(address, _)| address.clone()).collect()
        };
        addresses.iter().for_each(|address| self.probe(address));
        addresses
    }

    /// Probes the servers whose last probe failed, or took long enough for a slow link.
    pub fn probe_suspects(self: &Arc<Self>) {
        let fastest = self.links.lock().values().filter_map(Link::best_round_trip).min();
        let bound = slow_bound(fastest.unwrap_or_default());
        self.probe_where(|link| link.round_trips.front().is_none_or(|last| *last > bound));
    }

    /// Forgets the servers that have left the cluster, and records which ones have volumes.
    pub fn set_servers(&self, all: &BTreeSet<&str>, chunk_servers: &BTreeSet<&str>) {
        self.links.lock().retain(|address, link| {
            link.relays = chunk_servers.contains(address.as_str());
            all.contains(address.as_str())
        });
    }

    /// The servers through which to read from `address`, if that seems out of reach. They are on different machines,
    /// because the nearest one may be on this side of the fault.
    pub(crate) fn relays_to(&self, address: &str) -> Vec<String> {
        let links = self.links.lock();
        if !links.get(address).is_some_and(Link::seems_unreachable) {
            return Vec::new();
        }
        let working = links.iter().filter(|(_, link)| link.relays && link.fault.is_none());
        let by_machine: BTreeMap<_, _> = working
            .map(|(relay, _)| (relay.rsplit_once(':').map(|(host, _)| host), relay))
            .collect();
        by_machine.into_values().take(MAX_RELAYS).cloned().collect()
    }

    /// The links that are broken or slow.
    pub fn faults(&self) -> Vec<LinkStatus> {
        let describe = |(address, link): (&String, &Link)| {
            let (fault, time) = match link.confirmed_fault() {
                Some(fault) => (fault.into(), link.failing_since?.elapsed()),
                None if link.is_network_slow => (ProbeFault::Slow, link.best_round_trip()?),
                None => return None,
            };
            let millis = u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
            Some(LinkStatus { address: address.clone(), fault, millis })
        };
        self.links.lock().iter().filter_map(describe).collect()
    }

    /// The highest lag of the servers that respond to probes.
    pub(crate) fn highest_lag(&self) -> Duration {
        let responds = |link: &&Link| {
            !link.is_unreachable() && link.probed_at.is_some_and(|at| at.elapsed() < FAULT_LIFETIME)
        };
        let links = self.links.lock();
        links.values().filter(responds).map(|link| link.server_lag).max().unwrap_or_default()
    }

    /// Whether a request to a server would probably get no response.
    pub(crate) fn seems_unreachable(&self, address: &str) -> bool {
        self.links.lock().get(address).is_some_and(Link::seems_unreachable)
    }

    /// Whether reads should prefer other servers.
    pub(crate) fn is_poor(&self, address: &str) -> bool {
        let links = self.links.lock();
        links.get(address).is_some_and(|link| link.seems_unreachable() || link.is_recently_slow())
    }

    /// Whether the link to a server is many times slower than the others.
    pub(crate) fn is_slow(&self, address: &str) -> bool {
        self.links.lock().get(address).is_some_and(Link::is_recently_slow)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use transport::{Secret, TcpConnector};

    #[tokio::test(start_paused = true)]
    async fn a_slow_link_is_reported_only_if_lag_does_not_explain_it() {
        let keys = Secret::new([7; 32]).keys();
        let tracker =
            LinkTracker::new(HttpPool::new(Arc::new(TcpConnector), &keys.daemon), Arc::default());
        for (address, millis, lag) in [("fast", 1, 0), ("busy", 80, 200), ("slow", 80, 20)] {
            let link = Link { server_lag: Duration::from_millis(lag), ..Link::default() };
            tracker.links.lock().insert(address.to_owned(), link);
            for _ in 0..SAMPLES {
                tracker.record(address, Instant::now(), Ok(Duration::from_millis(millis)));
            }
        }
        assert_eq!(Vec::from_iter(tracker.faults().into_iter().map(|link| link.address)), ["slow"]);
        assert!(tracker.links.lock()["busy"].is_slow, "reads avoid the busy server too");
    }
}
