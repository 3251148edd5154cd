//! What the nodes tell each other about alerts, and which of them sends. Pure, and needs no leader.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// While the receiver is down, older alerts than these are dropped.
const MAX_ALERTS: usize = 20;

/// One change of the store's health.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Alert {
    pub conditions: BTreeSet<String>,
    pub body: String,
    /// On the scale of ntfy: 3 is normal, and 5 the highest.
    pub priority: u8,
}

/// The alerts that wait, and the last that was delivered.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Outbox {
    /// By ID, which is about the alert's time in microseconds since 1970.
    alerts: BTreeMap<u64, Alert>,
    delivered: Delivery,
}

/// The alert that the receiver has got last. After a split that may be an older one, and the newer are sent again.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Delivery {
    time: u64,
    id: u64,
}

impl Outbox {
    /// The conditions of the last alert. At first there are none, so a healthy start sends nothing.
    pub fn reported(&self) -> BTreeSet<String> {
        self.alerts.values().last().map(|alert| alert.conditions.clone()).unwrap_or_default()
    }

    /// The oldest alert that waits.
    pub fn next(&self) -> Option<(u64, Alert)> {
        self.alerts.range(self.delivered.id + 1..).next().map(|(id, alert)| (*id, alert.clone()))
    }

    pub fn push(&mut self, now: u64, alert: Alert) {
        let last = self.alerts.keys().last().copied().unwrap_or_default();
        self.alerts.insert(now.max(last + 1), alert);
        self.prune();
    }

    pub fn set_delivered(&mut self, now: u64, id: u64) {
        self.delivered = Delivery { time: now.max(self.delivered.time + 1), id };
        self.prune();
    }

    fn merge(&mut self, other: &Self) {
        self.alerts.extend(other.alerts.clone());
        self.delivered = self.delivered.max(other.delivered);
        self.prune();
    }

    fn prune(&mut self) {
        self.alerts.retain(|id, _| *id >= self.delivered.id);
        while self.alerts.len() > MAX_ALERTS {
            self.alerts.pop_first();
        }
    }
}

/// The state of one node, as it is exchanged and stored.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Sender {
    pub node: u64,
    /// The hash of the URL. Only nodes with the same URL share an outbox.
    pub receiver: String,
    /// Whether the node has a recent report.
    pub is_ready: bool,
    /// The ready node with the lowest rank sends, and among equals the one with the lowest ID.
    pub rank: u64,
    pub outbox: Outbox,
}

impl Sender {
    pub fn merge(&mut self, other: &Self) {
        if other.receiver == self.receiver {
            self.outbox.merge(&other.outbox);
        }
    }

    /// Only the sender's own failure raises a rank, so no other node gets the turn during a request.
    pub fn has_turn(&self, peers: &[Self]) -> bool {
        let mut rivals = peers.iter().filter(|it| it.is_ready && it.receiver == self.receiver);
        rivals.all(|peer| (self.rank, self.node) < (peer.rank, peer.node))
    }

    /// Lets all others try first, because they may reach the receiver.
    pub fn pass_turn(&mut self, peers: &[Self]) {
        self.rank = peers.iter().map(|peer| peer.rank).fold(self.rank, u64::max) + 1;
    }
}
