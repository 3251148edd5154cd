//! Asks the metadata nodes that the sources name whether they run, and whether they have metadata.

use super::{Environment, evidence::Evidence};
use futures::future::join_all;
use std::collections::BTreeSet;

/// The most nodes that are asked. A node that is not asked counts as silent.
const MAX_NODES: usize = 256;

pub(super) async fn probe_nodes(evidence: &mut Evidence, environment: &Environment) {
    let Some(probe) = environment.probe else { return };
    let mut addresses = BTreeSet::new();
    for candidate in &evidence.candidates {
        for set in candidate.summary.directory.layout.sets.values() {
            addresses.extend(set.members.nodes.iter().map(|node| node.address.clone()));
        }
    }
    if let Some(volumes) = &evidence.volumes {
        addresses.extend(volumes.nodes.iter().cloned());
    }
    let addresses = Vec::from_iter(addresses.into_iter().take(MAX_NODES));
    let probes = Vec::from_iter(addresses.iter().cloned().map(probe));
    for (address, readiness) in addresses.into_iter().zip(join_all(probes).await) {
        if readiness.is_empty_node() {
            evidence.empty_nodes.insert(address);
        } else if readiness.is_waiting_survivor() {
            evidence.running_survivors.insert(address);
        }
    }
}
