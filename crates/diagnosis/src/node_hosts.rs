//! The hosts that metadata nodes run on. Only volumes have a location, so a node's host follows from its address.

use model::ClusterMap;
use std::{collections::BTreeSet, net::SocketAddr};

/// The hosts that the metadata node at an address could run on: those of the disks in its process, or else those of
/// the disks at its machine's name, or else that name. Several hosts can share a name, such as a proxy's.
pub fn possible_hosts<'a>(map: &'a ClusterMap, address: &'a str) -> BTreeSet<&'a str> {
    let machine = strip_port(address);
    let disks = map.volumes.iter().filter(|volume| {
        volume.exists() && !volume.is_remote() && strip_port(&volume.address) == machine
    });
    if let Some(own) = disks.clone().find(|volume| volume.address == address) {
        return BTreeSet::from([own.location.host()]);
    }
    let hosts: BTreeSet<_> = disks.map(|volume| volume.location.host()).collect();
    if hosts.is_empty() { BTreeSet::from([machine]) } else { hosts }
}

/// Like [`possible_hosts`], for the effect of a host's loss. On a loopback address, locations that name several hosts
/// can only stand for daemons, and a metadata node does not stop with another daemon.
pub(crate) fn hosts_depended_on<'a>(map: &'a ClusterMap, address: &'a str) -> BTreeSet<&'a str> {
    let hosts = possible_hosts(map, address);
    if hosts.len() > 1 && is_loopback(address) { BTreeSet::from([address]) } else { hosts }
}

/// The least number of nodes that remain after the loss of `lost` hosts. Each node is given by its possible hosts.
pub fn nodes_left(nodes: &[&BTreeSet<&str>], lost: u8) -> usize {
    if lost == 0 {
        return nodes.len();
    }
    let others = |host: &&str| -> Vec<_> {
        nodes.iter().copied().filter(|hosts| !hosts.contains(host)).collect()
    };
    // Many hosts can leave the same nodes.
    let outcomes: BTreeSet<_> = nodes.iter().copied().flatten().map(others).collect();
    outcomes.iter().map(|left| nodes_left(left, lost - 1)).min().unwrap_or_default()
}

/// Whether a `host:port` is a loopback address, also in a form such as `127.1`.
pub fn is_loopback(address: &str) -> bool {
    let machine = strip_port(address);
    let is_numeric = machine.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    machine == "localhost"
        || (is_numeric && machine.starts_with("127."))
        || address.parse::<SocketAddr>().is_ok_and(|socket| socket.ip().is_loopback())
}

/// An address without its port.
pub(crate) fn strip_port(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(machine, _)| machine)
}
