//! Passing leadership to another node, which takes a round trip or two instead of an election timeout.
//!
//! A *successor* is a voter that could lead instead of this node. A node's *penalty* grows with its broken or slow
//! network links and with a slow log disk, and the node with the lowest penalty is preferred. To *probe* its links, a
//! node calls every other server, and reports those that fail. A replica that *yields* neither leads nor starts
//! elections.

use super::{
    Node,
    reports::links::{FAULT_PENALTY, PROBE_TIMEOUT, Penalty},
};
use crate::consensus::partition::Partition;
use futures::future::join_all;
use model::{
    PartitionId,
    report::{LinkReport, NodeStatus, ProbeFault},
};
use openraft::{Instant, async_runtime::WatchReceiver};
use proto::v1::GetStatusRequest;
use std::{cmp::Reverse, ops::Range, time::Duration};
use tokio::time::timeout;

/// A successor must have responded to the leader within this time.
const MAX_SILENCE: Duration = Duration::from_secs(1);

/// The silence of a follower, or of a chunk server, is *new* while its length is in this range. During that time a
/// leader probes its own links and those of its successors. Later it can rely on the daemons' reports of faulty links.
const NEW_FOLLOWER_SILENCE: Range<Duration> = MAX_SILENCE..Duration::from_secs(10);
const NEW_CHUNK_SERVER_SILENCE: Range<Duration> = Duration::from_secs(2)..Duration::from_secs(10);

/// How much longer than its probes a node may take to report them.
const RESPONSE_MARGIN: Duration = Duration::from_millis(200);

/// How long a handover may take. After that, openraft starts an election.
const HANDOVER_TIMEOUT: Duration = Duration::from_millis(1500);

/// A node that has failed to take over is not asked again for this long, because each failure costs an election.
const RETRY_DELAY: Duration = Duration::from_secs(60);

/// How long a node that resigns yields leadership: longer than any shutdown.
const UNTIL_EXIT: Duration = Duration::from_secs(24 * 3600);

/// With fewer voters, no majority is left when this node stops.
const MIN_VOTERS: usize = 3;

/// A handover that has timed out.
#[derive(Clone, Copy)]
pub(super) struct FailedHandover {
    partition: PartitionId,
    at: tokio::time::Instant,
}

impl Node {
    /// Hands over every partition that this node leads, and leads none from now on. Call it before a planned stop.
    #[boxed::boxed]
    pub async fn resign(&self) {
        self.failed_handovers.lock().clear();
        let resign = async |partition: &Partition| {
            if partition.voter_count() >= MIN_VOTERS {
                partition.yield_for(UNTIL_EXIT);
                self.hand_over(partition).await;
            }
        };
        join_all(self.partitions.values().map(resign).collect::<Vec<_>>()).await;
    }

    /// Passes a partition that this node leads to its [successor](Self::successor), and waits until that leads.
    pub(crate) async fn hand_over(&self, partition: &Partition) {
        if let Some(successor) = self.successor(partition) {
            self.hand_over_to(partition, successor).await;
        }
    }

    /// Hands all partitions over if a server has just fallen silent here, and a successor reaches more servers than this
    /// node. Otherwise this node would mark that server's volumes down, and its gateway would reach no leader.
    #[boxed::boxed]
    pub(crate) async fn hand_over_after_broken_link(&self) {
        let led: Vec<_> = self.partitions.values().filter(|p| p.is_leader()).collect();
        let has_new_silence = led.iter().copied().any(has_newly_silent_follower)
            || self.registry.has_heartbeat_aged(&NEW_CHUNK_SERVER_SILENCE);
        if !has_new_silence {
            return;
        }
        let Some(successor) = self.better_connected_successor(&led).await else { return };
        let movable =
            led.into_iter().filter(|partition| self.successors(partition).contains(&successor));
        let handovers = movable.map(|partition| self.hand_over_to(partition, successor));
        join_all(Vec::from_iter(handovers)).await;
    }

    /// The first successor for any of the `led` partitions whose probes reach more servers than this node's.
    async fn better_connected_successor(&self, led: &[&Partition]) -> Option<u64> {
        let mut candidates = Vec::new();
        for partition in led {
            for id in self.successors(partition) {
                if !candidates.contains(&id) {
                    candidates.push(id);
                }
            }
        }
        // A node with a higher penalty would soon hand the partitions back.
        candidates.retain(|id| self.penalty(*id).total() <= self.penalty(self.id.0).total());
        if candidates.is_empty() {
            return None;
        }
        let probes = join_all(Vec::from_iter(candidates.iter().map(|id| self.probe_from(*id))));
        let (own_report, their_reports) = tokio::join!(self.probe_links(), probes);
        let own_report = own_report.ok()?;
        for (id, report) in candidates.iter().zip(their_reports) {
            if report.is_some_and(|report| reaches_more(&report, &own_report)) {
                return Some(*id);
            }
        }
        None
    }

    /// The links that fail when another node probes them.
    async fn probe_from(&self, id: u64) -> Option<LinkReport> {
        self.probed_status(id).await?.probed_links
    }

    /// Asks another node to probe its links, and returns its status with the result.
    async fn probed_status(&self, id: u64) -> Option<NodeStatus> {
        let mut peer = self.peers.directory(self.peer_set().nodes.get(&id)?).ok()?;
        let status = peer.get_status(GetStatusRequest { probe_links: true });
        let Ok(Ok(response)) = timeout(PROBE_TIMEOUT + RESPONSE_MARGIN, status).await else {
            return None;
        };
        response.into_inner().try_into().ok()
    }

    /// Whether another node offers to lead, and reaches every server that this node reaches.
    #[boxed::boxed]
    pub(crate) async fn is_fit_to_lead(&self, id: u64) -> bool {
        let (Ok(own), Some(other)) = tokio::join!(self.probe_links(), self.probed_status(id))
        else {
            return false;
        };
        other.offers_to_lead
            && other.probed_links.is_some_and(|links| reaches_as_much(&links, &own))
    }

    /// Whether this node would serve a further partition well.
    pub(crate) fn offers_to_lead(&self) -> bool {
        self.ready().is_ok()
            && !self.space.is_low()
            && !self.has_slow_syncs(self.id.0)
            && !self.partitions.values().any(Partition::is_yielding)
    }

    /// Passes a partition that this node leads to a voter, and waits until that leads.
    pub(crate) async fn hand_over_to(&self, partition: &Partition, successor: u64) {
        tracing::info!(
            partition = %partition.id(),
            successor,
            link_penalty = self.link_penalty(self.id.0).total(),
            has_slow_syncs = self.has_slow_syncs(self.id.0),
            is_yielding = partition.is_yielding(),
            "handing over the leadership of a partition"
        );
        partition.note_handover();
        let raft = partition.raft();
        let handover = async {
            raft.trigger().transfer_leader(successor).await.ok()?;
            let has_moved = |leader: Option<u64>| leader.is_some_and(|leader| leader != self.id.0);
            raft.metrics().wait_until(|metrics| has_moved(metrics.current_leader)).await.ok()
        };
        let loads = &self.admission.loads;
        // This node learns of its successor only once it has synced its vote.
        let own_syncs = 2 * Duration::from_millis(loads.own().sync_millis.into());
        let limit = HANDOVER_TIMEOUT + transport::load::lag() + loads.lag_of_peers() + own_syncs;
        let has_timed_out = timeout(limit, handover).await.is_err();
        // While this node's own disk hangs, the timeout says nothing about the successor.
        if has_timed_out && !self.admission.hang_detector().is_hung() {
            let failure =
                FailedHandover { partition: partition.id(), at: tokio::time::Instant::now() };
            self.failed_handovers.lock().insert(successor, failure);
        }
    }

    /// The voter that should lead instead of this node.
    pub(crate) fn successor(&self, partition: &Partition) -> Option<u64> {
        self.successors(partition).first().copied()
    }

    /// The voters that could lead instead of this node: first those with free space, then with the lowest penalty, and
    /// then with the longest log. Empty if this node does not lead.
    pub(crate) fn successors(&self, partition: &Partition) -> Vec<u64> {
        let metrics = partition.metrics();
        let (Some(matched), Some(responses)) = (metrics.replication, metrics.heartbeat) else {
            return Vec::new();
        };
        let responds = |id: &u64| {
            responses.get(id).is_some_and(|at| at.is_some_and(|at| at.elapsed() < MAX_SILENCE))
        };
        let others = metrics.membership_config.voter_ids().filter(|id| *id != self.id.0);
        let mut successors: Vec<u64> =
            others.filter(|id| !self.has_failed_to_take_over(*id)).filter(responds).collect();
        successors.sort_by_cached_key(|id| {
            // `false` sorts before `true`.
            let lacks_space = self.lacks_space(*id);
            let penalty = self.penalty(*id).total();
            let longest_log_first = Reverse(matched.get(id).copied());
            (lacks_space, penalty, longest_log_first)
        });
        successors
    }

    /// Whether a recent handover to another node has failed. A handover that timed out has not failed if that node
    /// now leads the partition: with a slow disk, this node learns late of a success.
    pub(crate) fn has_failed_to_take_over(&self, id: u64) -> bool {
        let Some(FailedHandover { partition, at }) = self.failed_handovers.lock().get(&id).copied()
        else {
            return false;
        };
        let was_only_late =
            self.partition(partition).is_ok_and(|partition| partition.leader() == Some(id));
        at.elapsed() < RETRY_DELAY && !was_only_late
    }

    /// Whether another node's metadata disk is so full that it would accept only deletes.
    pub(crate) fn lacks_space(&self, id: u64) -> bool {
        self.admission.loads.of_peer(id).lacks_space
    }

    /// How poorly a node would lead.
    pub(crate) fn penalty(&self, id: u64) -> Penalty {
        let mut penalty = self.link_penalty(id);
        if self.has_slow_syncs(id) {
            penalty.for_slowness += FAULT_PENALTY;
        }
        penalty
    }

    /// How poorly other daemons reach a node.
    fn link_penalty(&self, id: u64) -> Penalty {
        if !self.reports.links.has_faults() {
            return Penalty::default();
        }
        self.peer_set()
            .nodes
            .get(&id)
            .map(|address| self.reports.links.penalty(address))
            .unwrap_or_default()
    }

    fn has_slow_syncs(&self, id: u64) -> bool {
        let loads = &self.admission.loads;
        let load = if id == self.id.0 { loads.own() } else { loads.of_peer(id) };
        load.has_slow_syncs
    }
}

fn has_newly_silent_follower(partition: &Partition) -> bool {
    let responses = partition.metrics().heartbeat.unwrap_or_default();
    let mut followers = responses.into_iter().filter(|(id, _)| !partition.is_on_node(*id));
    followers.any(|(_, at)| at.is_some_and(|at| NEW_FOLLOWER_SILENCE.contains(&at.elapsed())))
}

/// Whether `other` reaches a server that is silent for `own`, and every server that `own` reaches. A link that loses
/// only large probes does not count as silent: it may just be busy with chunks, so the daemons' reports decide.
fn reaches_more(other: &LinkReport, own: &LinkReport) -> bool {
    let mut silent = own.links.iter().filter(|link| link.fault == ProbeFault::Silent);
    silent.any(|link| !has_failed(other, &link.address)) && reaches_as_much(other, own)
}

/// Whether `other` reaches every server that `own` reaches.
fn reaches_as_much(other: &LinkReport, own: &LinkReport) -> bool {
    other.links.iter().all(|link| has_failed(own, &link.address))
}

/// Whether the probe of `address` has failed. A report lists only the links that failed.
fn has_failed(report: &LinkReport, address: &str) -> bool {
    report.links.iter().any(|link| link.address == address)
}
