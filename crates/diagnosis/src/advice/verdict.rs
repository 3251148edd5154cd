//! The sentences of the verdict on a cluster's data: whether all objects are readable, and which failures they survive.

use super::{Impact, Situation, safety::HostLoss, tolerance_text};
use crate::{
    Finding, Kind, Verdict,
    outage::SetOutage,
    words::{format_count, format_metachunks},
};

impl Situation<'_> {
    /// The verdict as text: whether everything is readable, which further failures the objects survive, and the next
    /// step if there is one.
    pub fn verdict(&self) -> String {
        let mut verdict = self.outage().unwrap_or_else(|| self.state());
        if let Some(step) = self.next_step() {
            verdict += &format!(" Next: {}.", step.render(self.options));
        }
        if self.context.has(Kind::DisksAsleep) {
            verdict += " Sleeping disks were not checked.";
        }
        verdict
    }

    fn outage(&self) -> Option<String> {
        let outages = SetOutage::all(self.context.all);
        let unavailable: usize = outages.iter().map(|outage| outage.partitions.len()).sum();
        let all = format_count(self.partitions as u64, "partition");
        let effect = format!("the buckets in {unavailable} of {all} cannot be read or written");
        let outage = match outages.len() {
            0 if self.context.has(Kind::MajorityLost) => {
                "The metadata nodes have no majority, so clients cannot read or write".to_owned()
            }
            0 => return None,
            1 => format!("A replica set has no majority, so {effect}"),
            count => format!("{count} replica sets have no majority, so {effect}"),
        };
        Some(match self.health.verdict {
            Verdict::Lost { .. } => format!("{outage}. {}", self.data()),
            _ => format!("{outage}. It is not known whether all objects are intact."),
        })
    }

    fn state(&self) -> String {
        let mut state = String::new();
        if let Some(impact) = self.context.impacts().min() {
            state = format!("{} ", impact.words().1);
        }
        if self.context.has(Kind::MetadataRolledBack) {
            state += "The metadata was rolled back, so later objects are missing. ";
        }
        if self.has_stall() {
            state += "A part of the store is stalled, so requests may fail. ";
        }
        state += &self.data();
        let is_protected = matches!(self.health.verdict, Verdict::Whole { survives: 1.. });
        if is_protected && self.health.new_disk_losses < 1 && !self.context.has(Kind::SharedDisk) {
            state += " New objects would not survive the loss of a disk.";
        }
        if self.health.waiting > 0
            && matches!(self.health.verdict, Verdict::Whole { .. } | Verdict::Reduced { .. })
        {
            state += " Small objects that are not packed yet are only as safe as the metadata.";
        }
        state
    }

    /// What the censuses and the repairs show.
    fn data(&self) -> String {
        let health = self.health;
        let pending = match health.is_searching() {
            true => "a search for lost chunks is running",
            false => "a redundancy scan is running",
        };
        let all = self.claim_about_all();
        let limit = self.layout_limit();
        match health.verdict {
            Verdict::Lost { metachunks: 0 } => {
                "Some objects cannot be read: they are encrypted, and their key is lost.".to_owned()
            }
            Verdict::Lost { .. } if self.context.is_only_paused() => {
                "A paused host still serves its chunks. While it is off, some objects cannot be read."
                    .to_owned()
            }
            Verdict::Lost { .. } if self.awaits_volumes() => {
                "Some objects cannot be read, because not all volumes are back since the restore."
                    .to_owned()
            }
            Verdict::Lost { metachunks } => format!(
                "Some objects cannot be read: too few chunks remain to reconstruct {}.",
                format_metachunks(metachunks)
            ),
            // A repair reads the chunks, so it can find a loss that the census does not know of.
            _ if health.has(Kind::ObjectsLost) => {
                "Some objects may be unreadable: their repair found too few chunks.".to_owned()
            }
            _ if self.context.has(Kind::SmallObjectsCorrupt) => {
                "The data of some small objects is corrupt.".to_owned()
            }
            Verdict::Unknown { uncounted: 0 } => {
                format!("It is not known yet whether all objects are readable: {pending}.")
            }
            Verdict::Unknown { uncounted } => format!(
                "It is not known whether all objects are readable: the redundancy scan has no result for {} of \
                 the metadata.",
                format_count(uncounted as u64, "partition")
            ),
            Verdict::Empty if health.waiting > 0 => {
                "Only small objects are stored so far. Until they are packed, they are as safe as \
                 the metadata."
                    .to_owned()
            }
            Verdict::Empty => "No object data is stored on the volumes yet.".to_owned(),
            Verdict::Whole { survives: 0 } => format!(
                "{all}, with no known damage. Some have no redundancy, and would not survive the loss of a volume."
            ),
            Verdict::Whole { survives } => {
                format!(
                    "{all}, with no known damage. Each {}{limit}.",
                    tolerance_text(survives, "")
                )
            }
            Verdict::Reduced { survives } => {
                let (verb, bound) = match health.exact {
                    true => ("lack", String::new()),
                    false => ("may lack", format!(" (a lower bound: {pending})")),
                };
                let limit = if survives > 0 { limit.as_str() } else { "" };
                let weakest = tolerance_text(survives, "more ");
                format!("{all}, but some {verb} chunks. The weakest {weakest}{limit}{bound}.")
            }
        }
    }

    /// "All objects are readable", or as much of it as is true. The census shows only that the known chunks exist.
    fn claim_about_all(&self) -> String {
        let has = |kind| self.context.has(kind);
        let may_lack_objects = has(Kind::MetadataRolledBack) || has(Kind::Recovering);
        let objects = if may_lack_objects { "known objects" } else { "objects" };
        let stops_reads = self.has_stall() || self.context.impacts().any(Impact::stops_reads);
        let state = if stops_reads { "stored" } else { "readable" };
        format!("All {objects} are {state}")
    }

    /// Completes the sentence "survives the loss of any 2 volumes" with a clause about shared disks and host failures.
    fn layout_limit(&self) -> String {
        let shared_disk = self.context.all.iter().find_map(|finding| match finding {
            Finding::SharedDisk { all, .. } => Some(*all),
            _ => None,
        });
        let policies = || self.health.policies.iter();
        let without_host = policies().map(|row| row.without_host.losses).min().unwrap_or(0);
        let text = match (shared_disk, self.host_loss) {
            (Some(true), _) => ", but all volumes share one disk",
            (_, HostLoss::ObjectsLost) => ", but some objects depend on a single host",
            (Some(false), _) => {
                let disks = policies().map(|row| row.disk_losses).min().unwrap_or(0);
                let count = format_count(disks.max(0).unsigned_abs().into(), "disk");
                return format!(", but some volumes share a disk, so {count} may fail");
            }
            (None, HostLoss::OnlyHost) => ", but all volumes are on one host",
            (None, HostLoss::MetadataAtRisk) => ", but the metadata may depend on a single host",
            (None, HostLoss::Survived) if without_host > 0 => {
                let volumes = format_count(without_host.unsigned_abs().into(), "more volume");
                return format!(", or of any one host and {volumes}");
            }
            (None, HostLoss::Survived) => ", or of any one host",
            (None, HostLoss::Unknown) => "",
        };
        text.to_owned()
    }

    fn has_stall(&self) -> bool {
        self.context.has(Kind::NodeStalled) || self.context.has(Kind::GatewayStalled)
    }

    /// Whether a restored cluster lacks volumes that may still switch to it.
    fn awaits_volumes(&self) -> bool {
        let is_down = |finding: &Finding| matches!(finding, Finding::DiskDown { out: false, .. });
        self.context.has(Kind::Recovering) && self.context.all.iter().any(is_down)
    }
}
