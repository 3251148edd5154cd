//! The reports of daemons about their faulty network links, and this node's own probes. Faulty links give a node a
//! [`Penalty`], so that a better connected node leads.

use super::RecentReports;
use crate::node::Node;
use diagnosis::{FaultyLink, LinkFault};
use futures::future::join_all;
use model::{
    ClusterMap, Error, Liveness, VolumeId,
    report::{LinkReport, LinkStatus, ProbeFault},
};
use std::{collections::BTreeSet, time::Duration};
use transport::{ProbeSize, load};

/// How long a report counts. A daemon repeats it every second or two.
const LIFETIME_SECONDS: u64 = 6;

/// The penalty of a broken link or of a slow log, and the least for which a leader looks for a better node. A slow link
/// has half of it, so two reports are needed: a single daemon's view can be wrong.
pub(crate) const FAULT_PENALTY: usize = 2;

/// How long a probe waits without load. Clients wait three seconds for the status that contains the result.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_millis(1500);

const MAX_REPORTS: usize = 256;
const MAX_LINKS: usize = 64;
const MAX_ADDRESS_BYTES: usize = 512;

/// How poorly a node would lead.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Penalty {
    pub(crate) for_broken_links: usize,
    /// For slow links and a slow log.
    pub(crate) for_slowness: usize,
}

impl Penalty {
    pub(crate) fn total(self) -> usize {
        self.for_broken_links + self.for_slowness
    }
}

impl Node {
    /// Probes every other metadata node, and every chunk server that is up. Returns the links that failed.
    #[boxed::boxed]
    pub(crate) async fn probe_links(&self) -> Result<LinkReport, Error> {
        let map = self.registry.logged_map()?;
        let volumes = map.volumes.iter().filter(|v| v.exists() && v.liveness == Liveness::Up);
        let mut servers: BTreeSet<_> = volumes.map(|volume| volume.address.clone()).collect();
        servers.extend(map.nodes.iter().map(|node| node.address.clone()));
        servers.remove(&self.config.address);
        let probes = Vec::from_iter(servers.into_iter().map(|address| self.probe_link(address)));
        let links = join_all(probes).await.into_iter().flatten().collect();
        Ok(LinkReport { daemon: self.config.address.clone(), links, ..LinkReport::default() })
    }

    /// Probes a server with a full-size and a small request. Returns the link and its fault if the full-size probe
    /// fails.
    async fn probe_link(&self, address: String) -> Option<LinkStatus> {
        let lag = self.admission.loads.lag_of_peers().max(self.registry.lag_of_chunk_servers());
        let probe =
            |size| load::timeout(PROBE_TIMEOUT + lag, self.peers.probes.probe(&address, size));
        // The outer `None` is a timeout, and the inner `None` a probe that failed.
        let (full, small) = tokio::join!(probe(ProbeSize::Full), probe(ProbeSize::Small));
        let has_small_succeeded = matches!(small, Some(Some(_)));
        let fault = match full {
            Some(Some(_)) => return None,
            Some(None) => ProbeFault::Refused,
            None if has_small_succeeded => ProbeFault::LosesLargePackets,
            None => ProbeFault::Silent,
        };
        Some(LinkStatus { address, fault, millis: 0 })
    }
}

/// The last report of each daemon that has a faulty link or exhausted processors.
#[derive(Default)]
pub struct LinkReports(RecentReports<String, LinkReport, LIFETIME_SECONDS>);

impl LinkReports {
    pub fn record(&self, mut report: LinkReport) -> Result<(), Error> {
        report.links.truncate(MAX_LINKS);
        let is_too_long = |address: &String| address.len() > MAX_ADDRESS_BYTES;
        if is_too_long(&report.daemon) || report.links.iter().any(|link| is_too_long(&link.address))
        {
            return Err(Error::invalid("an address in the report of links is too long"));
        }
        let has_faults = !report.links.is_empty();
        // Reports that only say that a daemon is busy must leave room for the reports of faults.
        let limit = if has_faults { MAX_REPORTS } else { MAX_REPORTS / 8 };
        let is_kept = has_faults || report.processors_exhausted;
        self.0.replace(report.daemon.clone(), is_kept.then_some(report), limit);
        Ok(())
    }

    pub(crate) fn has_faults(&self) -> bool {
        self.recent().iter().any(|report| !report.links.is_empty())
    }

    pub(crate) fn recent(&self) -> Vec<LinkReport> {
        self.0.recent()
    }

    /// How poorly the daemon at `address` is connected. A refused connection does not count, since that server is
    /// probably stopped.
    pub(crate) fn penalty(&self, address: &str) -> Penalty {
        let reports = self.recent();
        let mut unreachable = BTreeSet::new();
        let mut slow_links = 0;
        for LinkReport { daemon, links, .. } in &reports {
            for link in links {
                match link.fault {
                    ProbeFault::Refused => {}
                    ProbeFault::Slow => slow_links += usize::from(link.address == address),
                    ProbeFault::Silent | ProbeFault::LosesLargePackets => {
                        if daemon == address {
                            unreachable.insert(&link.address);
                        } else if link.address == address {
                            unreachable.insert(daemon);
                        }
                    }
                }
            }
        }
        Penalty { for_broken_links: FAULT_PENALTY * unreachable.len(), for_slowness: slow_links }
    }

    /// The links with any other fault than slowness.
    pub(crate) fn broken(&self) -> Vec<FaultyLink> {
        let mut broken = Vec::new();
        for LinkReport { daemon, links, .. } in self.recent() {
            for link in links.into_iter().filter(|link| link.fault != ProbeFault::Slow) {
                broken.push(FaultyLink {
                    from: daemon.clone(),
                    to: link.address,
                    fault: LinkFault::Broken,
                });
            }
        }
        broken
    }

    /// The servers that `daemon` has failed to reach for at least this long.
    pub(crate) fn unreachable_for(&self, daemon: &str, time: Duration) -> Vec<String> {
        let reports = self.recent().into_iter().filter(|report| report.daemon == daemon);
        reports
            .flat_map(|report| report.links)
            .filter(|link| {
                link.fault != ProbeFault::Slow && u128::from(link.millis) >= time.as_millis()
            })
            .map(|link| link.address)
            .collect()
    }

    /// The volumes on which a chunk from `daemon` would wait for its timeout.
    pub(crate) fn unreachable_volumes(&self, daemon: &str, map: &ClusterMap) -> Vec<VolumeId> {
        let mut unreachable = Vec::new();
        for report in self.recent().iter().filter(|report| report.daemon == daemon) {
            for link in &report.links {
                if matches!(link.fault, ProbeFault::Silent | ProbeFault::LosesLargePackets) {
                    let volumes =
                        map.volumes.iter().filter(|volume| volume.address == link.address);
                    unreachable.extend(volumes.map(|volume| volume.id));
                }
            }
        }
        unreachable
    }
}
