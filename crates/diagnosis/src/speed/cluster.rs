//! The causes of slowness that lie within the cluster.

use super::{MIB, MILLISECOND, SECOND, SpeedCause, cost_micros, percent};
use crate::{Finding, Survey, links::host_name};
use model::{
    Liveness, Worker,
    activity::{Activity, Counts},
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

fn host_of(survey: Option<&Survey>, address: &str) -> String {
    survey.map_or_else(|| address.to_owned(), |survey| host_name(&survey.map, address))
}

/// Only operators learn the names of hosts.
pub(super) fn silent_nodes(activity: &Activity, survey: Option<&Survey>) -> Vec<SpeedCause> {
    if !activity.account.is_empty() {
        return Vec::new();
    }
    let hosts = activity.missing_nodes.iter().map(|address| host_of(survey, address));
    hosts.map(|host| SpeedCause::SilentNode { host }).collect()
}

pub(super) fn slow_syncs(warning: &Finding) -> Option<SpeedCause> {
    let Finding::SyncsSlow { host, millis, peer_millis } = warning.clone() else { return None };
    Some(SpeedCause::SlowSyncs { host, millis, peer_millis })
}

pub(super) fn exhausted_processors(
    total: &Counts,
    survey: Option<&Survey>,
    busy_daemons: &[&str],
) -> Option<SpeedCause> {
    let hosts = BTreeSet::from_iter(busy_daemons.iter().map(|daemon| host_of(survey, daemon)));
    let requests_wait = cost_micros(total) >= 50 * MILLISECOND;
    (requests_wait && !hosts.is_empty())
        .then(|| SpeedCause::ExhaustedProcessors { hosts: Vec::from_iter(hosts) })
}

pub(super) fn slow_link(warning: &Finding) -> Option<SpeedCause> {
    match warning {
        Finding::HostSlow { host, millis } => {
            Some(SpeedCause::SlowLink { host: host.clone(), millis: Some(*millis) })
        }
        Finding::LinkBroken { host, .. } => {
            Some(SpeedCause::SlowLink { host: host.clone(), millis: None })
        }
        _ => None,
    }
}

/// The slowest disk comes first.
pub(super) fn slow_disks(total: &Counts, survey: &Survey) -> Vec<SpeedCause> {
    let waited = total.waits.data_micros;
    // Long waits for metadata must not hide a disk.
    let is_noticeable = percent(waited, total.waits.store()) >= 30
        || waited / total.requests.max(1) >= 100 * MILLISECOND;
    let requests_wait_for_data = waited >= SECOND && is_noticeable;
    if !requests_wait_for_data {
        return Vec::new();
    }
    let mut measured: Vec<_> = survey
        .volumes()
        .filter(|volume| volume.liveness == Liveness::Up && !volume.is_remote())
        .filter(|volume| volume.vitals.latency_micros > 0)
        .collect();
    measured.sort_by_key(|volume| Reverse(volume.vitals.latency_micros));
    let mut classes = BTreeMap::<_, Vec<u64>>::new();
    for volume in &measured {
        classes.entry(volume.class()).or_default().push(volume.vitals.latency_micros);
    }
    let mut causes = Vec::new();
    for volume in measured {
        let latencies = &classes[&volume.class()];
        // For a volume in the slower half, this is the lower median of the others.
        let Some(&median_micros) = latencies.get(latencies.len().div_ceil(2)) else { continue };
        let latency_micros = volume.vitals.latency_micros;
        if latency_micros >= 50 * MILLISECOND && latency_micros / median_micros >= 5 {
            let volume = survey.name_of(volume);
            causes.push(SpeedCause::SlowDisk { volume, latency_micros, median_micros });
        }
    }
    causes
}

pub(super) fn background_work(activity: &Activity, survey: &Survey) -> Vec<SpeedCause> {
    let total = &activity.tables.total;
    let client_rate = activity.per_second(total.bytes()) as u64;
    let min_rate = (client_rate / 4).max(MIB / 4);
    let mut workers = vec![Worker::Repair, Worker::Moves];
    // A healthy store scrubs most of the time.
    if cost_micros(total) >= 100 * MILLISECOND {
        workers.push(Worker::Scrub);
    }
    workers
        .into_iter()
        .map(|worker| survey.worker(worker))
        .filter(|health| health.busy && health.per_second >= min_rate)
        .map(|health| SpeedCause::BackgroundWork {
            worker: health.worker,
            bytes_per_second: health.per_second,
        })
        .collect()
}

pub(super) fn slow_metadata(total: &Counts) -> Option<SpeedCause> {
    let waited = total.waits.metadata_micros;
    let mean_micros = waited / total.requests.max(1);
    let is_slow = total.requests >= 5 && mean_micros >= 500 * MILLISECOND;
    is_slow.then_some(SpeedCause::SlowMetadata { mean_micros })
}
