//! Findings: conditions in a cluster that need an operator's attention.

use crate::{
    Kind, Room, Survey, VolumeName, WorkerHealth, health::is_target, rules::unserved, successor,
};
use model::{Administrative, Class, Liveness, PolicyName, Volume, VolumeId, Worker};
use serde::Serialize;
use std::collections::BTreeMap;

macro_rules! findings {
    ($($(#[$doc:meta])* $kind:ident = $name:literal { $($field:ident: $type:ty),* })*) => {
        /// A condition that needs attention. Times are microseconds since 1970.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize)]
        #[serde(tag = "kind")]
        #[allow(missing_docs, reason = "the variants describe their fields")]
        pub enum Finding {
            $($(#[$doc])* #[serde(rename = $name)] $kind { $($field: $type),* },)*
        }

        impl Finding {
            /// The names of all kinds, the most dangerous first.
            pub const KINDS: &'static [&'static str] = &[$($name),*];

            /// The name of its kind in JSON and in metrics.
            pub fn kind(&self) -> &'static str {
                match self {
                    $(Self::$kind { .. } => $name,)*
                }
            }
        }
    };
}

findings! {
    /// A referenced chunk was found in a volume's trash, so purging has stopped.
    NamedInTrash = "named_in_trash" { volume: VolumeName }
    /// A worker fails or panics.
    WorkerFailing = "worker_failing" { worker: Worker, why: String }
    /// Fewer volumes are in service than a policy's width.
    DiskNeeded = "disk_needed" { policy: PolicyName, lacking: usize }
    /// A volume is down; `chunks` is the number of referenced chunks on it.
    VolumeDown = "volume_down" { volume: VolumeName, out: bool, since: Option<u64>, chunks: u64, why: Option<String> }
    /// A problem that `cairn cluster status` lists.
    Problem = "problem" { problem: Kind, text: String }
    /// A volume came back as an older copy of itself, and is not reconciled yet.
    OlderCopy = "older_copy" { volume: VolumeName }
    /// A worker is paused.
    WorkerPaused = "worker_paused" { worker: Worker, until: u64 }
    /// A worker's pass takes longer than its period.
    WorkerLate = "worker_late" { worker: Worker, volumes: Vec<VolumeId> }
    /// The garbage collector's circuit breaker is retaining `chunks` orphan chunks on a volume.
    GarbageHeld = "garbage_held" { volume: VolumeName, chunks: u64 }
    /// A volume is much slower than the others.
    SlowVolume = "slow_volume" { volume: VolumeName, latency_micros: u64 }
    /// A chunk server's clock is off.
    ClockOff = "clock_off" { address: String, ahead_seconds: i64 }
    /// The loss of a host or rack would make metachunks unreadable, although a better placement exists.
    Crowded = "crowded" { metachunks: u64 }
    /// The other volumes lack the free space to repair the loss of a host.
    NoRoom = "no_room" { without: String, lacking: u64 }
    /// A host is paused: it may be offline without triggering repairs.
    HostPaused = "host_paused" { host: String, until: u64 }
    /// A volume is draining.
    Draining = "draining" { volume: VolumeName, chunks: u64 }
    /// A volume is drained or out, and no chunk map references it.
    VolumeEmpty = "volume_empty" { volume: VolumeName, out: bool }
}

impl Finding {
    /// The volume that the finding concerns.
    pub fn volume(&self) -> Option<VolumeId> {
        match self {
            Self::NamedInTrash { volume }
            | Self::VolumeDown { volume, .. }
            | Self::OlderCopy { volume }
            | Self::GarbageHeld { volume, .. }
            | Self::SlowVolume { volume, .. }
            | Self::Draining { volume, .. }
            | Self::VolumeEmpty { volume, .. } => Some(volume.id),
            _ => None,
        }
    }
}

impl Survey {
    pub(crate) fn findings(&self, headroom: &Room, workers: &[WorkerHealth]) -> Vec<Finding> {
        let mut findings = Vec::new();
        for problem in &self.problems {
            // A volume that is down or missing has a finding of its own, which names the disk.
            if !matches!(problem.kind, Kind::VolumeDown | Kind::VolumeLeftOut) {
                let text = problem.text.clone();
                findings.push(Finding::Problem { problem: problem.kind, text });
            }
        }
        for text in unserved::reports(&self.nodes) {
            findings.push(Finding::Problem { problem: Kind::VolumeLeftOut, text });
        }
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
            findings.push(Finding::NoRoom { without, lacking });
        }
        findings
            .sort_by_key(|finding| Finding::KINDS.iter().position(|kind| *kind == finding.kind()));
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
            let has_disk_to_pull = !name.shares_disk && !volume.is_unlisted();
            let needs_successor =
                name.vacancy.is_some() && self.needed_disks(volume.class()).is_some();
            let has_step = !is_gone || has_disk_to_pull || needs_successor;
            return has_step.then_some(Finding::VolumeEmpty { volume: name, out });
        }
        if volume.liveness == Liveness::Down && !volume.is_paused(self.time) {
            let since = volume.standing.down_since;
            let why = volume.trouble.clone();
            return Some(Finding::VolumeDown {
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
