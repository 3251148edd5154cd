//! Nodes that are no longer members, while their processes go on serving volumes and gateways. Such a node serves no
//! call, because its replicas no longer follow the log. It tells the members that it runs, and status shows that.

use super::Node;
use crate::{consensus::partition::RequestError, peers::peer_set::PeerSet};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::{sync::watch, time::Instant};

/// The interval at which a former member reports to the members.
pub(crate) const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// How long a report counts.
const LIFETIME: Duration = Duration::from_secs(15);

const MAX_REPORTS: usize = 256;
const MAX_ADDRESS_BYTES: usize = 512;

#[derive(Default)]
pub(crate) struct FormerMembers {
    /// The newest known membership, once this node has learned that it is not in it.
    remaining: watch::Sender<Option<PeerSet>>,
    /// When each former member has last reported to this node, by address.
    reports: Mutex<BTreeMap<String, Instant>>,
}

impl FormerMembers {
    /// Records that this node is not among these members.
    pub(crate) fn note_own_removal(&self, members: PeerSet) {
        self.remaining.send_modify(|known| {
            if known.as_ref().is_none_or(|known| members.is_newer_than(known)) {
                *known = Some(members);
            }
        });
    }

    /// The members, if this node is no longer one of them.
    pub(crate) fn remaining(&self) -> Option<PeerSet> {
        self.remaining.borrow().clone()
    }

    pub(crate) fn record_report(&self, address: &str) {
        let mut reports = self.reports.lock();
        reports.retain(|other, arrival| other != address && arrival.elapsed() < LIFETIME);
        if reports.len() < MAX_REPORTS && address.len() <= MAX_ADDRESS_BYTES {
            reports.insert(address.to_owned(), Instant::now());
        }
    }

    /// The addresses of the former members that still run.
    pub(crate) fn running(&self) -> Vec<String> {
        let reports = self.reports.lock();
        let recent = reports.iter().filter(|(_, arrival)| arrival.elapsed() < LIFETIME);
        recent.map(|(address, _)| address.clone()).collect()
    }
}

impl Node {
    /// Whether the members have reported that this node is no longer one of them.
    pub fn is_removed(&self) -> bool {
        self.former_members.remaining.borrow().is_some()
    }

    /// Returns once this node [is removed](Self::is_removed).
    pub async fn removed(&self) {
        let mut remaining = self.former_members.remaining.subscribe();
        // The sender lives as long as the node.
        let _ = remaining.wait_for(Option::is_some).await;
    }

    /// Redirects a call to a removed node, so that a client which knows only this address still finds the cluster.
    pub fn check_is_member(&self) -> Result<(), RequestError> {
        let Some(members) = self.former_members.remaining() else { return Ok(()) };
        // The redirect names a random member, because any one of them may be down.
        let choice = usize::from(u16::from_le_bytes(self.seams.random_bytes()));
        let count = members.nodes.len().max(1);
        let leader = members.nodes.into_values().nth(choice % count);
        Err(RequestError::NotLeader { leader, proposed: false })
    }
}
