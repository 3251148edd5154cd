//! The workers restore order by themselves: part of invariant 8.
//!
//! Health calls every object whole, dead volumes are removed and drained ones empty. The census equals a
//! count from the disks, and each file on a disk is named or barred; the trash is empty.

use crate::{invariant::converges::partitions, machine::Machine, observer::Observer};
use client::{Survey, Verdict, Worker};
use model::{Administrative, Liveness};
use store::Store;

/// The first thing that is not in order. The scrub must have read everything since a time.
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
        return Some(format!("the scrub is not through: {:?}", survey.worker(Worker::Scrub)));
    }
    let (named, files) = (observer.named(), observer.files());
    for volume in survey.map.volumes.iter().filter(|volume| volume.exists()) {
        let (id, counted) = (volume.id, survey.load(volume.id).chunks);
        let there = files.iter().filter(|file| file.0 == id && named.contains(file)).count() as u64;
        if volume.liveness == Liveness::Down || observer.lost_volumes().contains(&id) {
            return Some(format!("volume {id} is down, and not removed"));
        }
        if counted != there || (volume.administrative == Administrative::Draining && there > 0) {
            return Some(format!(
                "{volume:?} has {there} named files, and the census counts {counted}"
            ));
        }
    }
    let views: Vec<_> =
        partitions(machines).values().map(|replicas| replicas[0].1.snapshot()).collect();
    let is_barred =
        |blob| views.iter().any(|view| state::read::is_barred(&**view, blob).unwrap_or(false));
    // A volume that was cut off for longer than the short period of removal keeps its files.
    let counts = |id| survey.map.volume(id).is_none_or(model::Volume::exists);
    let stray = files
        .iter()
        .filter(|file| counts(file.0))
        .find(|file| !named.contains(file) && !is_barred(&file.1.blob));
    stray.map(|(volume, chunk)| format!("volume {volume} keeps {chunk}, which nothing names"))
}
