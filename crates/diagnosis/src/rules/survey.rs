//! The findings about volumes and workers that follow from the censuses and the workers' reports.

use crate::{
    Finding, Kind, List, Room, Survey, VolumeName, WorkerHealth, health::is_target,
    status::released::is_server_stopped, successor,
};
use model::{Administrative, Class, Liveness, Volume};
use std::collections::BTreeMap;

impl Survey {
    pub(crate) fn findings(&self, headroom: &Room, workers: &[WorkerHealth]) -> Vec<Finding> {
        let problems = self.problems.iter().filter(|it| it.kind().list() == List::Problems);
        let mut findings = Vec::from_iter(problems.cloned());
        for volume in self.volumes() {
            self.add_volume_findings(volume, &mut findings);
        }
        for health in workers {
            add_worker_findings(health, &mut findings);
        }
        for (address, ahead_seconds) in self.clock_offsets_by_address() {
            findings.push(Finding::ClockOff { address, ahead_seconds });
        }
        for (host, until) in self.pause_ends_by_host() {
            findings.push(Finding::HostPaused { host, until });
        }
        findings
            .extend(self.map.volume_classes().into_iter().filter_map(|it| self.needed_disks(it)));
        let crowded = self.crowded();
        if crowded > 0 {
            findings.push(Finding::Crowded { metachunks: crowded });
        }
        if let Room::Bytes { without, lacking } = headroom.clone() {
            let is_host = self.volumes().any(|volume| volume.location.host() == without);
            findings.push(Finding::NoRoom { without, lacking, is_host });
        }
        // The problems keep the order of their rules, which has causes before effects.
        findings.sort_by_key(|finding| match finding.kind() {
            kind if kind.list() == List::Problems => Kind::MajorityLost,
            kind => kind,
        });
        findings
    }

    pub(crate) fn crowded(&self) -> u64 {
        self.censuses().flat_map(|census| &census.policies).map(|count| count.crowded).sum()
    }

    fn clock_offsets_by_address(&self) -> BTreeMap<String, i64> {
        let mut offsets = BTreeMap::new();
        for volume in self.volumes() {
            if volume.liveness == Liveness::Up && volume.vitals.clock_ahead_seconds != 0 {
                offsets.insert(volume.address.clone(), volume.vitals.clock_ahead_seconds);
            }
        }
        offsets
    }

    fn pause_ends_by_host(&self) -> BTreeMap<String, u64> {
        let mut ends = BTreeMap::new();
        for volume in self.volumes() {
            if let Some(until) = volume.standing.paused_until
                && volume.is_paused(self.time)
            {
                ends.insert(volume.location.host().to_owned(), until);
            }
        }
        ends
    }

    fn needed_disks(&self, class: Option<&Class>) -> Option<Finding> {
        let is_in_service = |volume: &&Volume| {
            is_target(volume)
                || volume.is_paused(self.time)
                || volume.administrative == Administrative::Locked
        };
        let (policy, method) = self.widest_policy(class)?;
        let lacking = method.width().saturating_sub(self.pool(class).filter(is_in_service).count());
        (lacking > 0).then_some(Finding::DiskNeeded { policy, lacking })
    }

    pub(crate) fn name_of(&self, volume: &Volume) -> VolumeName {
        VolumeName::new(&self.map, volume)
    }

    fn add_volume_findings(&self, volume: &Volume, findings: &mut Vec<Finding>) {
        if let Some(finding) = self.volume_state_finding(volume) {
            findings.push(finding);
        }
        let comparisons = || self.partitions.values().map(|report| &report.comparison);
        if comparisons().any(|comparison| comparison.is_alarmed_by(volume)) {
            findings.push(Finding::NamedInTrash { volume: self.name_of(volume) });
        }
        if comparisons().any(|comparison| comparison.doubts(volume)) {
            findings.push(Finding::OlderCopy { volume: self.name_of(volume) });
        }
        let last_passes = comparisons().filter_map(|comparison| comparison.last.as_ref());
        let unapproved = last_passes.filter(|pass| pass.epoch >= volume.standing.garbage_allowed);
        let held: u64 = unapproved.filter_map(|pass| pass.held.get(&volume.id)).sum();
        if held > 0 {
            findings.push(Finding::GarbageHeld { volume: self.name_of(volume), chunks: held });
        }
        if volume.vitals.slow {
            let latency_micros = volume.vitals.latency_micros;
            findings.push(Finding::SlowVolume { volume: self.name_of(volume), latency_micros });
        }
    }

    /// Reports a volume as empty, down or draining: the first that applies.
    fn volume_state_finding(&self, volume: &Volume) -> Option<Finding> {
        let chunks = self.load(volume.id).chunks;
        let out = volume.administrative == Administrative::Out;
        let is_draining = volume.administrative == Administrative::Draining;
        let is_replaced = successor(&self.map, volume).is_some();
        if out && is_replaced || self.is_drained_trial(volume) {
            // The operator has nothing left to do. `Kind::VolumeNotEmpty` reports the rebuild until it is done.
            return None;
        }
        if (out || is_draining) && !is_replaced && self.can_spare(volume.id) && self.is_exact() {
            let name = self.name_of(volume);
            let is_gone = out && volume.liveness == Liveness::Down;
            // A server that was shut down after the removal may never return.
            let is_stopped = is_server_stopped(volume.trouble.as_deref());
            let has_disk_to_pull = !name.shares_disk && !volume.is_unlisted() && !is_stopped;
            let needs_successor =
                name.vacancy.is_some() && self.needed_disks(volume.class()).is_some();
            let has_step = !is_gone || has_disk_to_pull || needs_successor;
            return has_step.then_some(Finding::VolumeEmpty { volume: name, out });
        }
        if volume.liveness == Liveness::Down && !volume.is_paused(self.time) {
            let since = volume.standing.down_since;
            let why = volume.trouble.clone();
            return Some(Finding::DiskDown {
                volume: self.name_of(volume),
                out,
                since,
                chunks,
                why,
            });
        }
        if is_draining {
            return Some(Finding::Draining { volume: self.name_of(volume), chunks });
        }
        None
    }
}

fn add_worker_findings(health: &WorkerHealth, findings: &mut Vec<Finding>) {
    let worker = health.worker;
    if let Some(why) = &health.trouble {
        findings.push(Finding::WorkerFailing { worker, why: why.clone() });
    }
    if let Some(until) = health.paused_until {
        findings.push(Finding::WorkerPaused { worker, until });
    }
    if health.late {
        findings.push(Finding::WorkerLate { worker, volumes: health.volumes.clone() });
    }
}
