//! Findings: conditions in a cluster that need an operator's attention.

use crate::{Kind, Room, Survey, WorkerHealth, health::is_target, successor};
use model::{Administrative, Drive, Liveness, Location, PolicyName, Volume, VolumeId, Worker};
use serde::Serialize;
use std::collections::BTreeMap;

/// A volume, with everything that helps to find its disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct VolumeName {
    /// The volume's ID.
    pub id: VolumeId,
    /// Its location.
    pub location: Location,
    /// The disk, if the chunk server reported it.
    pub drive: Option<Drive>,
}

impl From<&Volume> for VolumeName {
    fn from(volume: &Volume) -> Self {
        Self {
            id: volume.id,
            location: volume.location.clone(),
            drive: volume.standing.drive.clone(),
        }
    }
}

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
        // A volume that is down has a finding of its own, which names the disk.
        let problems = self.problems.iter().filter(|problem| problem.kind != Kind::VolumeDown);
        findings.extend(
            problems.map(|problem| Finding::Problem {
                problem: problem.kind,
                text: problem.text.clone(),
            }),
        );
        self.volumes().for_each(|volume| self.add_volume_findings(volume, &mut findings));
        for WorkerHealth { worker, trouble, paused_until, late, volumes, .. } in
            workers.iter().cloned()
        {
            findings.extend(trouble.map(|why| Finding::WorkerFailing { worker, why }));
            findings.extend(paused_until.map(|until| Finding::WorkerPaused { worker, until }));
            findings.extend(late.then_some(Finding::WorkerLate { worker, volumes }));
        }
        let (mut clocks, mut pauses) = (BTreeMap::new(), BTreeMap::new());
        for volume in self.volumes() {
            if volume.liveness == Liveness::Up && volume.vitals.clock_ahead_seconds != 0 {
                clocks.insert(volume.address.clone(), volume.vitals.clock_ahead_seconds);
            }
            let until = volume.standing.paused_until.filter(|_| volume.is_paused(self.time));
            pauses.extend(until.map(|until| (volume.location.host().to_owned(), until)));
        }
        findings.extend(
            clocks
                .into_iter()
                .map(|(address, ahead_seconds)| Finding::ClockOff { address, ahead_seconds }),
        );
        findings
            .extend(pauses.into_iter().map(|(host, until)| Finding::HostPaused { host, until }));

        let is_in_service = |volume: &&Volume| {
            is_target(volume)
                || volume.is_paused(self.time)
                || volume.administrative == Administrative::Locked
        };
        for class in self.map.volume_classes() {
            if let Some((policy, method)) = self.widest_policy(class)
                && let lacking @ 1.. =
                    method.width().saturating_sub(self.pool(class).filter(is_in_service).count())
            {
                findings.push(Finding::DiskNeeded { policy, lacking });
            }
        }
        if let metachunks @ 1.. = self.crowded() {
            findings.push(Finding::Crowded { metachunks });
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

    fn add_volume_findings(&self, subject: &Volume, findings: &mut Vec<Finding>) {
        let (volume, chunks) = (|| VolumeName::from(subject), self.load(subject.id).chunks);
        let out = subject.administrative == Administrative::Out;
        let is_leaving = out || subject.administrative == Administrative::Draining;
        let is_replaced = successor(&self.map, subject).is_some();
        if out && is_replaced {
            // The operator has nothing left to do. `Kind::VolumeNotEmpty` reports the rebuild until it is done.
        } else if is_leaving && !is_replaced && self.can_spare(subject.id) && self.is_exact() {
            findings.push(Finding::VolumeEmpty { volume: volume(), out });
        } else if subject.liveness == Liveness::Down && !subject.is_paused(self.time) {
            let (since, why) = (subject.standing.down_since, subject.trouble.clone());
            findings.push(Finding::VolumeDown { volume: volume(), out, since, chunks, why });
        } else if is_leaving && !out {
            findings.push(Finding::Draining { volume: volume(), chunks });
        }
        let passes = || self.partitions.values().map(|report| &report.comparison);
        if passes().any(|passes| passes.is_alarmed_by(subject)) {
            findings.push(Finding::NamedInTrash { volume: volume() });
        }
        if passes().any(|passes| passes.doubts(subject)) {
            findings.push(Finding::OlderCopy { volume: volume() });
        }
        let last = passes().filter_map(|passes| passes.last.as_ref());
        let unapproved = last.filter(|pass| pass.epoch >= subject.standing.garbage_allowed);
        if let chunks @ 1.. = unapproved.filter_map(|pass| pass.held.get(&subject.id)).sum() {
            findings.push(Finding::GarbageHeld { volume: volume(), chunks });
        }
        if subject.vitals.slow {
            findings.push(Finding::SlowVolume {
                volume: volume(),
                latency_micros: subject.vitals.latency_micros,
            });
        }
    }
}
