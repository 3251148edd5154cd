//! Faults of single links and of one host's network.

use super::{FaultSchedule, UndoAction};
use crate::cluster::Cluster;
use std::time::Duration;

impl FaultSchedule {
    /// Breaks a link in one or both directions, or makes a host deaf, mute or slow, until the given time.
    pub fn inject_link_fault(&mut self, cluster: &mut Cluster<'_>, until: Duration) {
        // Half of the faults are among the metadata nodes, where they matter most.
        let machines = if self.rng.one_in(2) { cluster.metas() } else { cluster.machines.clone() };
        let mut others: Vec<_> = machines.iter().map(|machine| machine.name().to_owned()).collect();
        let host = others.remove(self.rng.below(others.len() as u64) as usize);
        let Some(peer) = self.rng.pick(&others).cloned() else { return };
        let from_host = |other: String| (host.clone(), other);
        let to_host = |other: String| (other, host.clone());
        let (kind, directions) = match self.rng.below(7) {
            0 | 1 => ("broken links", vec![from_host(peer.clone()), to_host(peer)]),
            2 => ("one-way links", vec![from_host(peer)]),
            3 => ("mute hosts", cluster.other_hosts(&host).into_iter().map(from_host).collect()),
            4 => ("deaf hosts", cluster.other_hosts(&host).into_iter().map(to_host).collect()),
            _ => {
                cluster.set_latency(&host, Some(Duration::from_millis(self.rng.within(100..700))));
                self.undo.push((until, UndoAction::Latency(host.clone())));
                ("slow hosts", Vec::new())
            }
        };
        cluster.context.observer.note(format_args!("a fault at {host} drops {directions:?}"));
        cluster.context.observer.count(kind);
        for (from, to) in directions {
            cluster.sim.partition_oneway(from.as_str(), to.as_str());
            self.undo.push((until, UndoAction::Repair(from, to)));
        }
    }
}
