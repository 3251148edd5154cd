//! Tells the state stores how much space their sweeps of tombstones may fill. This is a loop of its own, because a wait
//! for a snapshot would leave the sweeps with an outdated figure.

use crate::{node::Node, storage::free_space::MIN_FREE_BYTES};
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// An idle node normally checks less often. After the stores' size has changed by a megabyte, this many checks keep to
/// [`CHECK_INTERVAL`]: a store rests between two sweeps, so the last sweep of a deletion may come late.
const CHECKS_AFTER_RESIZING: u32 = 30;

/// Sweeps leave this much of the disk free. They may use the reserve, because they are how deletes free space.
const MIN_FREE_BYTES_FOR_SWEEPS: u64 = 2 * MIN_FREE_BYTES;

pub async fn run(node: Node) {
    let mut state_megabytes = 0;
    let mut quick_checks = 0;
    loop {
        if quick_checks > 0 {
            quick_checks -= 1;
            tokio::time::sleep(CHECK_INTERVAL).await;
        } else {
            node.pause(CHECK_INTERVAL).await;
        }
        let megabytes = node.partitions.values().map(|p| p.store().size() >> 20).sum::<u64>();
        if std::mem::replace(&mut state_megabytes, megabytes) != megabytes {
            quick_checks = CHECKS_AFTER_RESIZING;
        }
        offer(&node).await;
    }
}

/// Lets each store begin or continue a sweep.
pub(super) async fn offer(node: &Node) {
    let usable = node.space.measure().await.map_or(0, |space| space.usable);
    let spare_bytes = usable.saturating_sub(MIN_FREE_BYTES_FOR_SWEEPS);
    let stores: Vec<_> = node.partitions.values().map(|p| (p.id(), p.store().clone())).collect();
    let offer_all = move || {
        for (id, store) in stores {
            if let Err(error) = store.sweep(spare_bytes) {
                tracing::error!(partition = %id, %error, "cannot remove deleted records from a state store");
            }
        }
    };
    disk::offload(&*node.seams.disk, offer_all).await;
}
