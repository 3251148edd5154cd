//! Measures how much time this node spends applying commands, which shows when its set is overloaded.

use crate::node::Node;
use model::PartitionId;
use std::{collections::BTreeMap, sync::atomic::Ordering, time::Duration};
use tokio::time::{Instant, sleep};

/// The period of one measurement. It is long, so that a burst of writes does not look like an overload.
const WINDOW: Duration = Duration::from_secs(5 * 60);

pub(in crate::worker) async fn run(node: Node) {
    node.wait_until_layout(|layout| layout.voter_count() > 1).await;
    loop {
        let started = Instant::now();
        let before = apply_micros(&node);
        sleep(WINDOW).await;
        let mut spent_micros = 0;
        for (id, total) in apply_micros(&node) {
            if let Some(earlier) = before.get(&id) {
                spent_micros += total.saturating_sub(*earlier);
            }
        }
        // Microseconds per millisecond are thousandths.
        let permille = u128::from(spent_micros) / started.elapsed().as_millis().max(1);
        node.workers.apply_permille.store(permille.min(1000) as u32, Ordering::Relaxed);
    }
}

/// The total time that each replica has spent applying commands. A replica that is still being copied replays its log
/// as fast as it can, and does not count.
fn apply_micros(node: &Node) -> BTreeMap<PartitionId, u64> {
    let serving = node.data_partitions().filter(|partition| partition.is_serving());
    serving.map(|partition| (partition.id(), partition.apply_micros())).collect()
}
