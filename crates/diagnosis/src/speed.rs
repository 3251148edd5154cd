//! Finds the causes of slowness. The manual's "Why is it slow?" lists the thresholds of the rules.

pub(crate) mod clients;
mod cluster;

use crate::{Finding, Survey, VolumeName};
use model::{
    Worker,
    activity::{Activity, Counts},
};
use serde::Serialize;

const MAX_CAUSES_OF_A_KIND: usize = 3;
const MIB: u64 = 1 << 20;

// In microseconds.
const MILLISECOND: u64 = 1000;
const SECOND: u64 = 1_000_000;

/// A reason why requests are slow. An empty `user` is anonymous; `key` is empty if the user used no access key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum SpeedCause {
    /// A metadata node does not respond.
    SilentNode { host: String },
    /// A probe of a host takes `millis`. With `None`, a link of the host is broken.
    SlowLink { host: String, millis: Option<u32> },
    /// A metadata node syncs its log much more slowly than its peers.
    SlowSyncs { host: String, millis: u32, peer_millis: u32 },
    /// A volume's reads and syncs take much longer than the median of the other volumes of its class.
    SlowDisk { volume: VolumeName, latency_micros: u64, median_micros: u64 },
    /// A worker competes with requests for disks and the network.
    BackgroundWork { worker: Worker, bytes_per_second: u64 },
    /// A limit has rejected or delayed a caller's requests.
    RateLimit { user: String, key: String, rejected: u64, waited_micros: u64 },
    /// A caller has `percent` of the store's time or bytes, and other callers wait.
    GreedyCaller { user: String, key: String, percent: u64 },
    /// The daemons of these hosts need more processor time than they get.
    ExhaustedProcessors { hosts: Vec<String> },
    /// The mean request waits this long for metadata.
    SlowMetadata { mean_micros: u64 },
    /// The store waits for a client to send or receive. This comes last, because it delays no other client.
    SlowClient { address: String, bytes_per_second: u64 },
}

pub(crate) fn is_idle(activity: &Activity) -> bool {
    let total = &activity.tables.total;
    total.requests == 0 && total.bytes() == 0 && total.waits.total() == 0
}

pub(crate) fn find_causes(
    activity: &Activity,
    survey: Option<&Survey>,
    warnings: &[Finding],
    busy_daemons: &[&str],
) -> Vec<SpeedCause> {
    let total = &activity.tables.total;
    let callers = clients::across_accounts(&activity.tables.callers);
    let addresses = clients::across_accounts(&activity.tables.addresses);
    let mut causes = Vec::new();
    causes.extend(cluster::silent_nodes(activity, survey).into_iter().take(MAX_CAUSES_OF_A_KIND));
    causes.extend(warnings.iter().filter_map(cluster::slow_link).take(MAX_CAUSES_OF_A_KIND));
    causes.extend(warnings.iter().filter_map(cluster::slow_syncs).take(MAX_CAUSES_OF_A_KIND));
    if let Some(survey) = survey {
        causes.extend(cluster::slow_disks(total, survey).into_iter().take(MAX_CAUSES_OF_A_KIND));
        causes.extend(cluster::background_work(activity, survey));
    }
    causes.extend(callers.iter().filter_map(clients::rate_limit).take(MAX_CAUSES_OF_A_KIND));
    causes.extend(callers.iter().find_map(|caller| clients::greedy_caller(caller, activity)));
    causes.extend(cluster::exhausted_processors(total, survey, busy_daemons));
    causes.extend(cluster::slow_metadata(total));
    causes.extend(addresses.iter().filter_map(clients::slow_client).take(MAX_CAUSES_OF_A_KIND));
    causes
}

/// The store's time per request or MiB, so that small and large requests can be compared.
fn cost_micros(counts: &Counts) -> u64 {
    counts.waits.store() / counts.requests.saturating_add(counts.bytes() / MIB).max(1)
}

/// Rounded down, and at most 100.
pub(crate) fn percent(part: u64, whole: u64) -> u64 {
    (u128::from(part) * 100 / u128::from(whole.max(1))).min(100) as u64
}
