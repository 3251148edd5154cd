//! The background workers heal the cluster without an operator: part of invariant 8.
//!
//! Health reports full redundancy for every object, dead volumes are removed, and drained volumes are empty. The census
//! matches a count from the disks. Each chunk file is referenced or belongs to an aborted blob, and the trash is empty.

use crate::{invariant::convergence::partitions, machine::Machine, observer::Observer};
use client::admin::Worker;
use kvstore::Store;
use model::{Administrative, Liveness};
use operator::{Survey, Verdict};

/// Describes the first thing that is not healed, if any. The scrub must have read all chunks after `since`.
pub fn check(
    survey: &Survey,
    since: u64,
    machines: &[Machine],
    observer: &Observer,
) -> Option<String> {
    let health = survey.health();
    if !health.exact || !matches!(health.verdict, Verdict::Whole { .. } | Verdict::Empty) {
        return Some(format!("health is {:?}: {:?}", health.verdict, health.findings));
    }
    if survey.worker(Worker::Scrub).proof < Some(since) {
        return Some(format!("the scrub has not finished: {:?}", survey.worker(Worker::Scrub)));
    }
    let (referenced, files) = (observer.referenced_chunks(), observer.files());
    for volume in survey.map.volumes.iter().filter(|volume| volume.exists()) {
        let (id, counted) = (volume.id, survey.load(volume.id).chunks);
        let on_disk =
            files.iter().filter(|file| file.0 == id && referenced.contains(file)).count() as u64;
        if volume.liveness == Liveness::Down || observer.lost_volumes().contains(&id) {
            return Some(format!("volume {id} is down, and not removed"));
        }
        if counted != on_disk || (volume.administrative == Administrative::Draining && on_disk > 0)
        {
            return Some(format!(
                "{volume:?} has {on_disk} referenced files, but the census counts {counted}"
            ));
        }
    }
    let views: Vec<_> =
        partitions(machines).values().map(|replicas| replicas[0].1.snapshot()).collect();
    let is_aborted =
        |blob| views.iter().any(|view| state::read::has_tombstone(&**view, blob).unwrap_or(false));
    // A volume that was unreachable for longer than the shortened removal period keeps its files.
    let is_in_cluster = |id| survey.map.volume(id).is_none_or(model::Volume::exists);
    let stray = files
        .iter()
        .filter(|file| is_in_cluster(file.0))
        .find(|file| !referenced.contains(file) && !is_aborted(&file.1.blob));
    stray.map(|(volume, chunk)| format!("volume {volume} keeps {chunk}, which nothing references"))
}
