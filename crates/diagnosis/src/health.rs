//! Computes from the partitions' censuses how many more lost volumes and disks each policy's objects survive.
//!
//! If volumes went offline or chunks were lost after a census, lower bounds replace its numbers.

use crate::{
    Finding, Kind, Survey, WaitingStatus, WorkerHealth, leaders,
    survey::{is_in, volumes_in},
};
use model::{
    Administrative, Encoding, Liveness, Margin, Method, PartitionReport, PolicyCount, PolicyName,
    Volume, VolumeId, disk_losses, volumes_by_disk,
};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The safety of a cluster's data.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Health {
    /// The cluster's time, in microseconds since 1970.
    pub time: u64,
    /// The overall verdict.
    pub verdict: Verdict,
    /// Whether the censuses reflect the current state. Otherwise the numbers are lower bounds.
    pub exact: bool,
    /// Whether every requested census has finished. Otherwise recent objects may be uncounted.
    pub counted: bool,
    /// The metachunks by policy, and by method where a policy was redefined.
    pub policies: Vec<PolicyHealth>,
    /// The number of disks that a new object with the default policy could lose.
    pub new_disk_losses: i32,
    /// The number of volumes on each disk that has several.
    #[serde(skip)]
    pub volumes_per_shared_disk: Vec<usize>,
    /// The effect of the loss of each site, rack and host.
    pub domains: Vec<DomainHealth>,
    /// The number of inline objects that are not packed yet. They are as durable as the metadata.
    pub waiting: u64,
    /// The repair headroom: whether there are enough volumes and free space to repair a further loss.
    pub room: Room,
    /// The workers, with the times of their last complete passes.
    pub workers: Vec<WorkerHealth>,
    /// The findings, the most dangerous first.
    pub findings: Vec<Finding>,
}

/// The safety of all objects together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Verdict {
    /// No object has chunks.
    Empty,
    /// All objects are intact: no chunk is known to be missing or damaged. Only the scrub reads all chunks.
    Whole {
        /// The number of volumes that can be lost without losing an object.
        survives: i32,
    },
    /// Every metachunk can be read, and some lack chunks.
    Reduced {
        /// The number of further volumes that can be lost without losing an object.
        survives: i32,
    },
    /// Some objects cannot be read.
    Lost {
        /// The number of unreadable metachunks; 0 if only the keys of encrypted objects are lost.
        metachunks: u64,
    },
    /// The censuses do not prove that everything is readable, or a repair found too few chunks.
    Unknown {
        /// The number of partitions without a census.
        uncounted: usize,
    },
}

/// The metachunks of one policy that have one method.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PolicyHealth {
    /// The policy.
    pub policy: PolicyName,
    /// The method.
    pub method: Method,
    /// The number of metachunks.
    pub metachunks: u64,
    /// The tolerance of a metachunk that has all its chunks.
    pub at_best: i32,
    /// The current tolerance of the weakest metachunks.
    pub now: Margin,
    /// The number of further disks that can be lost. Volumes on one disk are lost together.
    pub disk_losses: i32,
    /// The tolerance of the weakest metachunks after the worst loss of one host.
    pub without_host: Margin,
}

/// A site, rack or host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DomainHealth {
    /// Its name, as in locations.
    pub name: String,
    /// For each of [`Health::policies`], the further volume losses that it survives without this domain; negative if
    /// some of its objects cannot be read then.
    pub survives: Vec<i32>,
}

/// Repair headroom: whether the loss of any one host could be repaired. In a cluster with one host, the loss
/// of any one volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Room {
    /// The loss could be repaired.
    Enough {
        /// Whether hosts were checked, rather than volumes.
        hosts: bool,
    },
    /// The remaining volumes lack free space.
    Bytes {
        /// The host, or the volume's location, whose loss could not be repaired.
        without: String,
        /// The shortfall in bytes.
        lacking: u64,
    },
    /// Fewer volumes would remain than a policy's width.
    Volumes {
        /// The host, or the volume's location, whose loss could not be repaired.
        without: String,
        /// The policy.
        policy: PolicyName,
        /// The shortfall in volumes.
        lacking: usize,
    },
}

impl Health {
    /// Whether [`Self::findings`] has one of this kind.
    pub fn has(&self, kind: Kind) -> bool {
        self.findings.iter().any(|finding| finding.kind() == kind)
    }

    /// Whether a search for lost chunks is running.
    pub fn is_searching(&self) -> bool {
        self.has(Kind::Searching) || self.has(Kind::VolumeExamined)
    }

    /// Whether the last censuses show that every object is readable, and no repair has found otherwise.
    pub fn is_readable(&self) -> bool {
        !matches!(self.verdict, Verdict::Unknown { .. } | Verdict::Lost { .. })
    }

    /// The entries of `policies` that hold for the whole cluster. While a partition has no census, only policies that
    /// lack chunks qualify, because the missing census cannot improve their numbers.
    pub fn proved(&self) -> impl Iterator<Item = &PolicyHealth> {
        let is_partial = matches!(self.verdict, Verdict::Unknown { uncounted: 1.. });
        self.policies.iter().filter(move |row| !is_partial || row.now.losses < row.at_best)
    }

    /// Whether a finished census shows that every object has all its chunks.
    pub fn has_full_redundancy(&self) -> bool {
        self.counted && matches!(self.verdict, Verdict::Whole { .. } | Verdict::Empty)
    }

    /// How many more disks may fail, whichever they are, for stored and new objects alike.
    pub fn disk_losses(&self) -> i32 {
        self.policies.iter().map(|row| row.disk_losses).fold(self.new_disk_losses, i32::min)
    }

    /// Whether stored and new objects survive `losses` more lost disks.
    pub fn tolerates(&self, losses: u32) -> bool {
        self.counted && self.is_readable() && i64::from(self.disk_losses()) >= losses.into()
    }

    /// Like [`Self::tolerates`], after the loss of a site, rack or host, given by its full name.
    pub fn tolerates_without(&self, domain: &str, losses: u32) -> bool {
        self.tolerates(losses) && self.weaker_than(losses, Some(domain)).is_none()
    }

    /// The weakest policy that may not survive `losses` more lost disks, after the loss of a domain if one is given,
    /// and the number of disks that it does survive.
    pub(crate) fn weaker_than(
        &self,
        losses: u32,
        domain: Option<&str>,
    ) -> Option<(&PolicyHealth, i32)> {
        let domain = self.domains.iter().find(|entry| Some(&*entry.name) == domain);
        let rows = self.policies.iter().enumerate().map(|(index, row)| {
            let volumes = domain.and_then(|domain| domain.survives.get(index).copied());
            let shared = self.volumes_per_shared_disk.iter().copied();
            match volumes.filter(|volumes| *volumes < row.now.losses) {
                Some(volumes) => (row, disk_losses(volumes, shared)),
                None => (row, row.disk_losses),
            }
        });
        rows.min_by_key(|(_, disks)| *disks).filter(|(_, disks)| i64::from(*disks) < losses.into())
    }
}

impl Survey {
    /// The safety of the data.
    pub fn health(&self) -> Health {
        let locations = self.volumes().map(|volume| &volume.location);
        let names: BTreeSet<_> =
            locations.flat_map(|location| location.domains().chain([location.host()])).collect();
        let (hosts, mut rows) = (self.hosts(), BTreeMap::new());
        let disks = volumes_by_disk(self.volumes()).into_iter().map(|volumes| volumes.len());
        let shared: Vec<_> = disks.filter(|volumes| *volumes > 1).collect();
        for report in self.partitions.values() {
            let newly_offline: Vec<_> = self.newly_offline(report).collect();
            for count in report.census.iter().flat_map(|census| &census.policies) {
                let key = (count.policy.clone(), count.method.data(), count.method.width());
                let (row, without) = rows
                    .entry(key)
                    .or_insert_with(|| (PolicyHealth::new(count), vec![Margin::NONE; names.len()]));
                let bound = LowerBound { survey: self, report, count, newly_off: &newly_offline };
                row.metachunks += count.metachunks;
                row.now = row.now.with(bound.current());
                row.disk_losses = row.disk_losses.min(bound.disk_losses(&shared));
                for (name, margin) in names.iter().zip(without) {
                    *margin = margin.with(bound.without(name));
                }
            }
        }
        let domain = |(index, name): (usize, &&str)| DomainHealth {
            name: (*name).to_owned(),
            survives: rows.values().map(|(_, without)| without[index].losses).collect(),
        };
        let domains = names.iter().enumerate().map(domain).collect();
        let with_hosts = |(row, without): (PolicyHealth, Vec<Margin>)| {
            // A provider counts as a host, unless the policy relies on the provider's redundancy alone.
            let is_host = |name: &str| {
                hosts.contains(name)
                    || (row.at_best > 0
                        && self.volumes().any(|volume| volume.location.host() == name))
            };
            let host_margins = names.iter().zip(without).filter(|(name, _)| is_host(name));
            let worst = host_margins.map(|(_, margin)| margin).reduce(worse_margin);
            let is_intact = row.now.losses >= row.at_best;
            let encoding =
                Encoding { method: row.method, class: self.map.classes.get(&row.policy) };
            let disk_losses = match is_intact && self.map.is_at_provider(encoding) {
                true => self.map.parity(encoding) as i32,
                false => row.disk_losses,
            };
            PolicyHealth { without_host: worst.unwrap_or(row.now), disk_losses, ..row }
        };
        let policies: Vec<_> = rows.into_values().map(with_hosts).collect();
        let (headroom, workers) = (self.repair_headroom(), self.worker_health());
        Health {
            time: self.time,
            verdict: self.verdict(&policies),
            exact: self.is_exact(),
            counted: self.is_counted(),
            findings: self.findings(&headroom, &workers),
            waiting: WaitingStatus::sum(leaders(&self.nodes).values().map(|leader| leader.1))
                .contents,
            policies,
            new_disk_losses: self.new_disk_losses(),
            volumes_per_shared_disk: shared,
            domains,
            room: headroom,
            workers,
        }
    }

    /// Whether some objects are known to have no redundancy left. A lower bound can count one failing volume twice, as
    /// down and as damaged, so it needs as many faulty volumes as a policy has parity.
    pub(crate) fn is_at_risk(&self, health: &Health) -> bool {
        let mut faulty = self.damaged_volumes();
        faulty.extend(self.volumes().filter(|it| it.is_off(self.time)).map(|it| it.id));
        let mut weakest = health.policies.iter().filter(|row| row.now.losses < 1);
        health.exact || weakest.any(|row| faulty.len() as i32 >= row.at_best)
    }

    fn new_disk_losses(&self) -> i32 {
        let default = self.map.policy(self.goals().resolve(&self.map.default_policy));
        default.map_or(0, |policy| self.disk_losses_with(&policy.name, policy.method, &[]))
    }

    /// How many disks an object of a policy could lose, if it were written now without some volumes.
    pub(crate) fn disk_losses_with(
        &self,
        policy: &PolicyName,
        method: Method,
        without: &[VolumeId],
    ) -> i32 {
        let class = self.map.classes.get(policy);
        if self.map.is_at_provider(Encoding { method, class }) {
            return self.map.parity(Encoding { method, class }) as i32;
        }
        let stays = |volume: &&Volume| {
            matches!(volume.administrative, Administrative::In | Administrative::Locked)
                && volume.liveness == Liveness::Up
                && !without.contains(&volume.id)
        };
        let volumes: Vec<_> = self.pool(class).filter(stays).collect();
        placement::disk_losses_after_placing(&volumes, self.goals().spread(policy, method))
    }

    fn verdict(&self, policies: &[PolicyHealth]) -> Verdict {
        let uncounted = self.uncounted();
        // An outdated census proves no loss: the volumes may be back.
        let current = self.partitions.values().filter(|report| report.current);
        let counts = current.flat_map(|report| &report.census).flat_map(|census| &census.policies);
        let metachunks = counts.map(|count| count.lost).sum();
        let repair_found_loss = self.has(Kind::ObjectsLost);
        // A leader that has lost its majority still reports its last census.
        let has_outage = self.problems.iter().any(Finding::is_outage);
        match policies.iter().map(|row| row.now.losses).min() {
            _ if metachunks > 0 => Verdict::Lost { metachunks },
            Some(..0) => Verdict::Unknown { uncounted },
            _ if uncounted > 0 || repair_found_loss || has_outage => Verdict::Unknown { uncounted },
            None => Verdict::Empty,
            Some(survives) if policies.iter().all(|row| row.now.losses >= row.at_best) => {
                Verdict::Whole { survives }
            }
            Some(survives) => Verdict::Reduced { survives },
        }
    }

    fn repair_headroom(&self) -> Room {
        let hosts = self.hosts().len() > 1;
        let mut classes = self.map.volume_classes();
        classes.retain(|class| !self.pool(*class).any(Volume::is_remote));
        let mut headrooms = classes.into_iter().map(|class| self.class_headroom(class, hosts));
        headrooms
            .find(|headroom| !matches!(headroom, Room::Enough { .. }))
            .unwrap_or(Room::Enough { hosts })
    }

    fn class_headroom(&self, class: Option<&model::Class>, hosts: bool) -> Room {
        // For each host or volume: the number of volumes, their free bytes, and the bytes of their chunks.
        let mut groups = BTreeMap::<&str, (usize, u64, u64)>::new();
        let (mut volumes, mut free, mut displaced) = (0, 0, 0);
        for volume in self.pool(class) {
            let bytes = self.load(volume.id).bytes;
            if !is_target(volume) {
                // The chunks of a volume that is down, draining or out need free space first. A locked volume keeps
                // its chunks.
                let is_leaving = volume.administrative != Administrative::Locked;
                displaced += if is_leaving && !volume.is_paused(self.time) { bytes } else { 0 };
                continue;
            }
            let name = if hosts { volume.location.host() } else { volume.location.as_str() };
            let group = groups.entry(name).or_default();
            *group = (group.0 + 1, group.1 + volume.free, group.2 + bytes);
            (volumes, free) = (volumes + 1, free + volume.free);
        }
        let largest = groups.iter().max_by_key(|(_, group)| group.0);
        if let (Some((name, group)), Some((policy, method))) = (largest, self.widest_policy(class))
            && let lacking @ 1.. = method.width().saturating_sub(volumes - group.0)
        {
            return Room::Volumes { without: (*name).to_owned(), policy, lacking };
        }
        let lacking =
            |group: &(usize, u64, u64)| (group.2 + displaced).saturating_sub(free - group.1);
        match groups.iter().map(|(name, group)| (lacking(group), *name)).max() {
            Some((lacking @ 1.., name)) => Room::Bytes { without: name.to_owned(), lacking },
            _ => Room::Enough { hosts },
        }
    }
}

/// Whether a volume can be the target of repairs and moves, ignoring free space.
pub(crate) fn is_target(volume: &Volume) -> bool {
    volume.administrative == Administrative::In && volume.liveness == Liveness::Up
}

impl PolicyHealth {
    fn new(count: &PolicyCount) -> Self {
        Self {
            policy: count.policy.clone(),
            method: count.method,
            metachunks: 0,
            at_best: count.method.parity() as i32,
            now: Margin::NONE,
            disk_losses: i32::MAX,
            without_host: Margin::NONE,
        }
    }
}

/// Lower bounds on one policy's loss tolerance in one partition, given the failures since its census.
struct LowerBound<'a> {
    survey: &'a Survey,
    report: &'a PartitionReport,
    count: &'a PolicyCount,
    newly_off: &'a [&'a Volume],
}

impl LowerBound<'_> {
    /// The current tolerance. Each newly offline volume costs a metachunk at most one chunk, and all such volumes of
    /// one domain cost no more than the census found for the loss of that domain.
    fn current(&self) -> Margin {
        let one_by_one = reduce_margin(self.count.now, self.newly_off.len());
        let domains = self.newly_off.iter().flat_map(|volume| volume.location.domains());
        let better =
            |best: Margin, other: Margin| if other.losses > best.losses { other } else { best };
        self.with_queue(
            domains.map(|name| self.census_margin_without(name)).fold(one_by_one, better),
            0,
        )
    }

    /// The current tolerance in disks. Unless the census proves more, each volume of a shared disk may hold a chunk.
    fn disk_losses(&self, volumes_per_shared_disk: &[usize]) -> i32 {
        let is_exact = self.report.current && self.newly_off.is_empty();
        let at_worst =
            || disk_losses(self.current().losses, volumes_per_shared_disk.iter().copied());
        self.count.disk_losses.filter(|_| is_exact).unwrap_or_else(at_worst)
    }

    fn without(&self, domain: &str) -> Margin {
        let chunks = || volumes_in(&self.survey.map, domain).count().min(self.count.method.width());
        self.with_queue(
            self.census_margin_without(domain),
            if self.report.current { 0 } else { chunks() },
        )
    }

    fn census_margin_without(&self, domain: &str) -> Margin {
        let counted =
            self.count.without.get(domain).filter(|margin| margin.losses <= self.count.now.losses);
        let elsewhere = self.newly_off.iter().filter(|volume| !is_in(volume, domain));
        reduce_margin(counted.copied().unwrap_or(self.count.now), elsewhere.count())
    }

    /// Lowers `margin` to that of the repair queue, which may hold metachunks that were intact during the census.
    /// Assumes that those metachunks lose `chunks` further chunks.
    fn with_queue(&self, margin: Margin, chunks: usize) -> Margin {
        let queued = self.report.queued.filter(|_| !self.report.current);
        let queued = queued.map(|losses| reduce_margin(Margin { losses, metachunks: 1 }, chunks));
        queued.filter(|queued| queued.losses < margin.losses).unwrap_or(margin)
    }
}

/// The worse of the margins after the loss of either of two hosts. If both losses make metachunks unreadable,
/// the result has the larger number of them.
fn worse_margin(first: Margin, other: Margin) -> Margin {
    let losses = first.losses.min(other.losses);
    let weakest =
        [first, other].into_iter().filter(|margin| margin.losses == losses || margin.losses < 0);
    Margin { losses, metachunks: weakest.map(|margin| margin.metachunks).max().unwrap_or(0) }
}

fn reduce_margin(margin: Margin, chunks: usize) -> Margin {
    Margin { losses: margin.losses - chunks as i32, ..margin }
}
