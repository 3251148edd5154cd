//! The things about a cluster that deserve an operator's look, as values.

use crate::{Kind, Room, Survey, WorkerHealth, health::is_target};
use model::{Administrative, Drive, Liveness, Location, PolicyName, Volume, VolumeId, Worker};
use serde::Serialize;
use std::collections::BTreeMap;

/// A volume, with everything that helps to find its disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct VolumeName {
    /// Its number.
    pub id: VolumeId,
    /// Its location.
    pub location: Location,
    /// Its disk, if its server told that.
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
        /// Something that deserves a look. Times are microseconds since 1970.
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
    /// A named chunk was in a volume's trash, and nothing is purged.
    NamedInTrash = "named_in_trash" { volume: VolumeName }
    /// A worker fails or panics.
    WorkerFailing = "worker_failing" { worker: Worker, why: String }
    /// Fewer volumes are in service than a policy is wide.
    DiskNeeded = "disk_needed" { policy: PolicyName, lacking: usize }
    /// A volume is down, with so many chunks that rows name.
    VolumeDown = "volume_down" { volume: VolumeName, out: bool, since: Option<u64>, chunks: u64, why: Option<String> }
    /// A problem that `cairn cluster status` lists.
    Problem = "problem" { problem: Kind, text: String }
    /// A volume came back as an older copy of itself, and is not compared yet.
    OlderCopy = "older_copy" { volume: VolumeName }
    /// A worker is paused.
    WorkerPaused = "worker_paused" { worker: Worker, until: u64 }
    /// A worker's pass takes longer than its period.
    WorkerLate = "worker_late" { worker: Worker, volumes: Vec<VolumeId> }
    /// The brake keeps so many chunks without a row on a volume.
    GarbageHeld = "garbage_held" { volume: VolumeName, chunks: u64 }
    /// A volume is much slower than the others.
    SlowVolume = "slow_volume" { volume: VolumeName, latency_micros: u64 }
    /// A chunk server's clock is off.
    ClockOff = "clock_off" { address: String, ahead_seconds: i64 }
    /// The loss of a host or rack would break metachunks for which better places exist.
    Crowded = "crowded" { metachunks: u64 }
    /// The other volumes lack the bytes to repair the loss of a host.
    NoRoom = "no_room" { without: String, lacking: u64 }
    /// A host may be off without repair.
    HostPaused = "host_paused" { host: String, until: u64 }
    /// A volume is being emptied.
    Draining = "draining" { volume: VolumeName, chunks: u64 }
    /// A volume is drained or out, and no row names it.
    VolumeEmpty = "volume_empty" { volume: VolumeName, out: bool }
}

impl Finding {
    /// The volume that it is about.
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
    pub(crate) fn findings(&self, room: &Room, workers: &[WorkerHealth]) -> Vec<Finding> {
        let mut found = Vec::new();
        // A volume that is down has a finding of its own, which names the disk.
        let problems = self.problems.iter().filter(|problem| problem.kind != Kind::VolumeDown);
        found.extend(
            problems.map(|it| Finding::Problem { problem: it.kind, text: it.text.clone() }),
        );
        self.volumes().for_each(|volume| self.examine(volume, &mut found));
        for WorkerHealth { worker, trouble, paused_until, late, volumes, .. } in
            workers.iter().cloned()
        {
            found.extend(trouble.map(|why| Finding::WorkerFailing { worker, why }));
            found.extend(paused_until.map(|until| Finding::WorkerPaused { worker, until }));
            found.extend(late.then_some(Finding::WorkerLate { worker, volumes }));
        }
        let (mut clocks, mut pauses) = (BTreeMap::new(), BTreeMap::new());
        for volume in self.volumes() {
            if volume.liveness == Liveness::Up && volume.vitals.clock_ahead_seconds != 0 {
                clocks.insert(volume.address.clone(), volume.vitals.clock_ahead_seconds);
            }
            let until = volume.standing.paused_until.filter(|_| volume.is_paused(self.time));
            pauses.extend(until.map(|until| (volume.location.host().to_owned(), until)));
        }
        found.extend(
            clocks
                .into_iter()
                .map(|(address, ahead_seconds)| Finding::ClockOff { address, ahead_seconds }),
        );
        found.extend(pauses.into_iter().map(|(host, until)| Finding::HostPaused { host, until }));

        let stays = |it: &&Volume| {
            is_target(it) || it.is_paused(self.time) || it.administrative == Administrative::Locked
        };
        for class in self.map.volume_classes() {
            if let Some((policy, method)) = self.widest(class)
                && let lacking @ 1.. =
                    method.width().saturating_sub(self.pool(class).filter(stays).count())
            {
                found.push(Finding::DiskNeeded { policy, lacking });
            }
        }
        if let metachunks @ 1.. = self.crowded() {
            found.push(Finding::Crowded { metachunks });
        }
        if let Room::Bytes { without, lacking } = room.clone() {
            found.push(Finding::NoRoom { without, lacking });
        }
        found.sort_by_key(|it| Finding::KINDS.iter().position(|kind| *kind == it.kind()));
        found
    }

    pub(crate) fn crowded(&self) -> u64 {
        self.censuses().flat_map(|census| &census.policies).map(|count| count.crowded).sum()
    }

    fn examine(&self, it: &Volume, found: &mut Vec<Finding>) {
        let (volume, chunks) = (|| VolumeName::from(it), self.load(it.id).chunks);
        let out = it.administrative == Administrative::Out;
        let leaves = out || it.administrative == Administrative::Draining;
        if leaves && self.can_spare(it.id) && self.is_exact() {
            found.push(Finding::VolumeEmpty { volume: volume(), out });
        } else if it.liveness == Liveness::Down && !it.is_paused(self.time) {
            let (since, why) = (it.standing.down_since, it.trouble.clone());
            found.push(Finding::VolumeDown { volume: volume(), out, since, chunks, why });
        } else if leaves && !out {
            found.push(Finding::Draining { volume: volume(), chunks });
        }
        let passes = || self.partitions.values().map(|report| &report.comparison);
        if passes().any(|passes| passes.is_alarmed_by(it)) {
            found.push(Finding::NamedInTrash { volume: volume() });
        }
        if passes().any(|passes| passes.doubts(it)) {
            found.push(Finding::OlderCopy { volume: volume() });
        }
        let last = passes().filter_map(|passes| passes.last.as_ref());
        let unanswered = last.filter(|pass| pass.epoch >= it.standing.garbage_allowed);
        if let chunks @ 1.. = unanswered.filter_map(|pass| pass.held.get(&it.id)).sum() {
            found.push(Finding::GarbageHeld { volume: volume(), chunks });
        }
        if it.vitals.slow {
            found.push(Finding::SlowVolume {
                volume: volume(),
                latency_micros: it.vitals.latency_micros,
            });
        }
    }
}
