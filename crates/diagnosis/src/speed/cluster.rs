//! The causes of slowness that lie within the cluster.

use super::{MIB, MILLISECOND, SECOND, SpeedCause, cost_micros, percent};
use crate::{Survey, Warning};
use model::{
    Liveness, Worker,
    activity::{Activity, Counts},
};
use std::{cmp::Reverse, collections::BTreeMap};

pub(super) fn slow_link(warning: &Warning) -> Option<SpeedCause> {
    match warning {
        Warning::HostSlow { host, millis } => {
            Some(SpeedCause::SlowLink { host: host.clone(), millis: Some(*millis) })
        }
        Warning::LinkBroken { host, .. } => {
            Some(SpeedCause::SlowLink { host: host.clone(), millis: None })
        }
        _ => None,
    }
}

/// The slowest disk comes first.
pub(super) fn slow_disks(total: &Counts, survey: &Survey) -> Vec<SpeedCause> {
    let waited = total.waits.data_micros;
    let requests_wait_for_data = waited >= SECOND && percent(waited, total.waits.store()) >= 30;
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
            let volume = volume.into();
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
    let is_most_of_the_time = percent(waited, total.waits.store()) >= 70;
    (is_slow && is_most_of_the_time).then_some(SpeedCause::SlowMetadata { mean_micros })
}
