//! Computes from the partitions' censuses how many more lost volumes each policy's objects survive.
//!
//! Where volumes went silent or chunks were lost since a count, its numbers give way to lower bounds.

use crate::{
    Finding, Survey, WaitingStatus, WorkerHealth, leaders,
    survey::{is_in, volumes_in},
};
use model::{
    Administrative, Liveness, Margin, Method, PartitionReport, PolicyCount, PolicyName, Volume,
};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The safety of a cluster's data.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Health {
    /// The cluster's time, in microseconds since 1970.
    pub time: u64,
    /// The whole in short.
    pub verdict: Verdict,
    /// Whether the numbers were counted as things are now. Otherwise they are lower bounds.
    pub exact: bool,
    /// Whether every count that was asked for is done. Otherwise recent objects may be in none.
    pub counted: bool,
    /// The metachunks by policy, and by method where a policy was redefined.
    pub policies: Vec<PolicyHealth>,
    /// The effect of the loss of each site, rack and host.
    pub domains: Vec<DomainHealth>,
    /// Small contents that wait for a pack, and are as safe as the metadata.
    pub waiting: u64,
    /// Whether a further loss could be repaired.
    pub room: Room,
    /// The workers, with the age of their proofs.
    pub workers: Vec<WorkerHealth>,
    /// Everything that deserves a look, the most dangerous first.
    pub findings: Vec<Finding>,
}

/// The safety of all objects together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Verdict {
    /// No object has chunks.
    Empty,
    /// Every metachunk has all its chunks.
    Whole {
        /// Volumes that may be lost.
        survives: i32,
    },
    /// Every metachunk can be read, and some lack chunks.
    Reduced {
        /// Further volumes that may be lost.
        survives: i32,
    },
    /// Some metachunks cannot be read.
    Lost {
        /// How many.
        metachunks: u64,
    },
    /// No count proves that everything can be read.
    Unknown {
        /// Partitions without any count.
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
    /// Their number.
    pub metachunks: u64,
    /// The losses that a whole one survives.
    pub at_best: i32,
    /// The weakest of them.
    pub now: Margin,
    /// The weakest after the loss of any one host.
    pub without_host: Margin,
}

/// A site, rack or host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DomainHealth {
    /// Its name, as in locations.
    pub name: String,
    /// The further losses that each of [`Health::policies`] survives without it; negative if some of
    /// its objects cannot be read then.
    pub survives: Vec<i32>,
}

/// Whether the loss of any one host could be repaired; of any one volume where there is one host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Room {
    /// It could.
    Enough {
        /// Whether that is about hosts.
        hosts: bool,
    },
    /// The others lack free bytes.
    Bytes {
        /// The host, or the volume's location.
        without: String,
        /// How many.
        lacking: u64,
    },
    /// The others are fewer than a policy is wide.
    Volumes {
        /// The host, or the volume's location.
        without: String,
        /// The policy.
        policy: PolicyName,
        /// By how many.
        lacking: usize,
    },
}

impl Health {
    /// Whether the last counts show that every object can be read.
    pub fn is_readable(&self) -> bool {
        !matches!(self.verdict, Verdict::Unknown { .. } | Verdict::Lost { .. })
    }

    /// The rows that hold for the whole cluster. While a partition has no count, these are only those
    /// that lack chunks: the missing count can make them no better.
    pub fn proved(&self) -> impl Iterator<Item = &PolicyHealth> {
        let is_partial = matches!(self.verdict, Verdict::Unknown { uncounted: 1.. });
        self.policies.iter().filter(move |row| !is_partial || row.now.losses < row.at_best)
    }

    /// Whether every object survives so many more lost volumes, or as many as its policy ever does.
    pub fn tolerates(&self, losses: u32) -> bool {
        self.holds(losses, self.policies.iter().map(|row| row.now.losses))
    }

    /// The same after the loss of a site, rack or host, by its full name.
    pub fn tolerates_without(&self, domain: &str, losses: u32) -> bool {
        match self.domains.iter().find(|it| it.name == domain) {
            Some(domain) => self.holds(losses, domain.survives.iter().copied()),
            None => self.tolerates(losses),
        }
    }

    fn holds(&self, losses: u32, survives: impl Iterator<Item = i32>) -> bool {
        let losses = i32::try_from(losses).unwrap_or(i32::MAX);
        self.counted
            && self.is_readable()
            && survives.zip(&self.policies).all(|(has, row)| has >= losses.min(row.at_best))
    }
}

impl Survey {
    /// The safety of the data.
    pub fn health(&self) -> Health {
        let locations = self.volumes().map(|volume| &volume.location);
        let names: BTreeSet<_> = locations.flat_map(|it| it.domains().chain([it.host()])).collect();
        let (hosts, mut rows) = (self.hosts(), BTreeMap::new());
        for report in self.partitions.values() {
            let newly_off: Vec<_> = self.newly_off(report).collect();
            for count in report.census.iter().flat_map(|census| &census.policies) {
                let key = (count.policy.clone(), count.method.data(), count.method.width());
                let (row, without) = rows
                    .entry(key)
                    .or_insert_with(|| (PolicyHealth::new(count), vec![Margin::NONE; names.len()]));
                let bound = Bound { survey: self, report, count, newly_off: &newly_off };
                row.metachunks += count.metachunks;
                row.now = row.now.with(bound.now());
                for (name, margin) in names.iter().zip(without) {
                    *margin = margin.with(bound.without(name));
                }
            }
        }
        let domain = |(at, name): (usize, &&str)| DomainHealth {
            name: (*name).to_owned(),
            survives: rows.values().map(|(_, without)| without[at].losses).collect(),
        };
        let domains = names.iter().enumerate().map(domain).collect();
        let with_hosts = |(row, without): (PolicyHealth, Vec<Margin>)| {
            let of_hosts = names.iter().zip(without).filter(|(name, _)| hosts.contains(*name));
            let worst =
                of_hosts.map(|(_, margin)| margin).min_by_key(|it| (it.losses, !it.metachunks));
            PolicyHealth { without_host: worst.unwrap_or(row.now), ..row }
        };
        let policies: Vec<_> = rows.into_values().map(with_hosts).collect();
        let (room, workers) = (self.room(), self.worker_health());
        Health {
            time: self.time,
            verdict: self.verdict(&policies),
            exact: self.is_exact(),
            counted: self.is_counted(),
            findings: self.findings(&room, &workers),
            waiting: WaitingStatus::sum(leaders(&self.nodes).values().map(|it| it.1)).contents,
            policies,
            domains,
            room,
            workers,
        }
    }

    fn verdict(&self, policies: &[PolicyHealth]) -> Verdict {
        let uncounted = self.uncounted();
        // A count of an earlier state proves no loss: its volumes may be back.
        let current = self.partitions.values().filter(|report| report.current);
        let counts = current.flat_map(|report| &report.census).flat_map(|census| &census.policies);
        let metachunks = counts.map(|count| count.lost).sum();
        match policies.iter().map(|row| row.now.losses).min() {
            _ if metachunks > 0 => Verdict::Lost { metachunks },
            Some(..0) => Verdict::Unknown { uncounted },
            _ if uncounted > 0 => Verdict::Unknown { uncounted },
            None => Verdict::Empty,
            Some(survives) if policies.iter().all(|row| row.now.losses >= row.at_best) => {
                Verdict::Whole { survives }
            }
            Some(survives) => Verdict::Reduced { survives },
        }
    }

    fn room(&self) -> Room {
        let hosts = self.hosts().len() > 1;
        let mut classes = self.map.volume_classes();
        classes.retain(|class| !self.pool(*class).any(Volume::is_remote));
        let mut rooms = classes.into_iter().map(|class| self.room_within(class, hosts));
        rooms.find(|room| !matches!(room, Room::Enough { .. })).unwrap_or(Room::Enough { hosts })
    }

    fn room_within(&self, class: Option<&model::Class>, hosts: bool) -> Room {
        let mut groups = BTreeMap::<&str, (usize, u64, u64)>::new();
        let (mut volumes, mut free, mut homeless) = (0, 0, 0);
        for volume in self.pool(class) {
            let bytes = self.load(volume.id).bytes;
            if !is_target(volume) {
                // These chunks need room first; a locked volume keeps its own.
                let leaves = volume.administrative != Administrative::Locked;
                homeless += if leaves && !volume.is_paused(self.time) { bytes } else { 0 };
                continue;
            }
            let name = if hosts { volume.location.host() } else { volume.location.as_str() };
            let group = groups.entry(name).or_default();
            *group = (group.0 + 1, group.1 + volume.free, group.2 + bytes);
            (volumes, free) = (volumes + 1, free + volume.free);
        }
        let most = groups.iter().max_by_key(|(_, group)| group.0);
        if let (Some((name, group)), Some((policy, method))) = (most, self.widest(class))
            && let lacking @ 1.. = method.width().saturating_sub(volumes - group.0)
        {
            return Room::Volumes { without: (*name).to_owned(), policy, lacking };
        }
        let lacking =
            |group: &(usize, u64, u64)| (group.2 + homeless).saturating_sub(free - group.1);
        match groups.iter().map(|(name, group)| (lacking(group), *name)).max() {
            Some((lacking @ 1.., name)) => Room::Bytes { without: name.to_owned(), lacking },
            _ => Room::Enough { hosts },
        }
    }
}

/// Whether repairs and moves may go to a volume, room apart.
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
            without_host: Margin::NONE,
        }
    }
}

/// The margins of one policy in one partition, lowered by everything that happened since its count.
struct Bound<'a> {
    survey: &'a Survey,
    report: &'a PartitionReport,
    count: &'a PolicyCount,
    newly_off: &'a [&'a Volume],
}

impl Bound<'_> {
    /// Each newly silent volume costs one chunk at most, and all of one domain no more than the
    /// count without that domain says.
    fn now(&self) -> Margin {
        let one_by_one = less(self.count.now, self.newly_off.len());
        let domains = self.newly_off.iter().flat_map(|volume| volume.location.domains());
        let better =
            |best: Margin, other: Margin| if other.losses > best.losses { other } else { best };
        self.with_queue(domains.map(|name| self.counted_without(name)).fold(one_by_one, better), 0)
    }

    fn without(&self, domain: &str) -> Margin {
        let chunks = || volumes_in(&self.survey.map, domain).count().min(self.count.method.width());
        self.with_queue(
            self.counted_without(domain),
            if self.report.current { 0 } else { chunks() },
        )
    }

    fn counted_without(&self, domain: &str) -> Margin {
        let counted =
            self.count.without.get(domain).filter(|it| it.losses <= self.count.now.losses);
        let elsewhere = self.newly_off.iter().filter(|volume| !is_in(volume, domain));
        less(counted.copied().unwrap_or(self.count.now), elsewhere.count())
    }

    /// The repair queue may have metachunks that the count saw whole. They lose `chunks` more.
    fn with_queue(&self, margin: Margin, chunks: usize) -> Margin {
        let queued = self.report.queued.filter(|_| !self.report.current);
        let queued = queued.map(|losses| less(Margin { losses, metachunks: 1 }, chunks));
        queued.filter(|it| it.losses < margin.losses).unwrap_or(margin)
    }
}

fn less(margin: Margin, chunks: usize) -> Margin {
    Margin { losses: margin.losses - chunks as i32, ..margin }
}
