//! The sentences of the verdict on a cluster's data: whether all objects are readable, and which failures they survive.

use super::{
    DownHost,
    next_step::next_step,
    safety::{HostLoss, has_problem, has_stall, rollback},
    tolerance_text,
};
use crate::{
    Finding, Health, Kind, Verdict, Warning,
    words::{format_count, format_metachunks},
};

/// The verdict as text: whether everything is readable, which further failures the objects survive, and the next step
/// if there is one.
pub(super) fn verdict(
    health: &Health,
    warnings: &[Warning],
    hosts: HostLoss,
    down_hosts: &[DownHost<'_>],
) -> String {
    let mut state = state(health, warnings, hosts);
    if has_stall(health, warnings) {
        // The census shows only that the chunks exist.
        let data = state.replace("All objects are readable", "All objects are stored");
        state = format!("A part of the store is stalled, so requests may fail. {data}");
    }
    if rollback(warnings).is_some() {
        let known = state.replace("All objects", "All known objects");
        state = format!("The metadata was rolled back, so later objects are missing. {known}");
    } else if has_problem(health, Kind::Recovering) {
        state = state.replace("All objects", "All known objects");
    }
    if health.waiting > 0
        && matches!(health.verdict, Verdict::Whole { .. } | Verdict::Reduced { .. })
    {
        state += " Small objects that are not packed yet are only as safe as the metadata.";
    }
    match next_step(health, warnings, down_hosts) {
        Some(step) => format!("{state} Next: {step}."),
        None => state,
    }
}

pub(super) fn state(health: &Health, warnings: &[Warning], hosts: HostLoss) -> String {
    const INTACT: &str = "All objects are readable, with no known damage.";
    let pending = match has_problem(health, Kind::Searching) {
        true => "a search for lost chunks is running",
        false => "a redundancy scan is running",
    };
    let limit = layout_limit(health, warnings, hosts);
    match health.verdict {
        Verdict::Lost { metachunks: 0 } => {
            "Some objects cannot be read: they are encrypted, and their key is lost.".to_owned()
        }
        Verdict::Lost { .. } if awaits_volumes(health) => {
            "Some objects cannot be read, because not all volumes are back since the restore.".to_owned()
        }
        Verdict::Lost { metachunks } => format!(
            "Some objects cannot be read: too few chunks remain to reconstruct {}.",
            format_metachunks(metachunks)
        ),
        // A repair reads the chunks, so it can find a loss that the census does not know of.
        _ if has_problem(health, Kind::ObjectsLost) => {
            "Some objects may be unreadable: their repair found too few chunks.".to_owned()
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
            "Only small objects are stored so far. Until they are packed, they are as safe as the metadata."
                .to_owned()
        }
        Verdict::Empty => "No object data is stored on the volumes yet.".to_owned(),
        Verdict::Whole { survives: 0 } => {
            format!("{INTACT} Some have no redundancy, and would not survive the loss of a volume.")
        }
        Verdict::Whole { survives } => {
            format!("{INTACT} Each {}{limit}.", tolerance_text(survives, ""))
        }
        Verdict::Reduced { survives } => {
            let (verb, bound) = match health.exact {
                true => ("lack", String::new()),
                false => ("may lack", format!(" (a lower bound: {pending})")),
            };
            let limit = if survives > 0 { limit.as_str() } else { "" };
            format!(
                "All objects are readable, but some {verb} chunks. The weakest {}{limit}{bound}.",
                tolerance_text(survives, "more ")
            )
        }
    }
}

/// Completes the sentence "survives the loss of any 2 volumes" with a clause about shared disks and host failures.
fn layout_limit(health: &Health, warnings: &[Warning], hosts: HostLoss) -> String {
    let shared_disk = warnings.iter().find_map(|warning| match warning {
        Warning::SharedDisk { all, .. } => Some(*all),
        _ => None,
    });
    let without_host = health.policies.iter().map(|row| row.without_host.losses).min().unwrap_or(0);
    let text = match (shared_disk, hosts) {
        (Some(true), _) => ", but all volumes share one disk",
        (_, HostLoss::ObjectsLost) => ", but some objects depend on a single host",
        (Some(false), _) => {
            let disks = health.policies.iter().map(|row| row.disk_losses).min().unwrap_or(0);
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

/// Whether a restored cluster lacks volumes that may still switch to it.
fn awaits_volumes(health: &Health) -> bool {
    let is_down = |finding: &Finding| matches!(finding, Finding::VolumeDown { out: false, .. });
    has_problem(health, Kind::Recovering) && health.findings.iter().any(is_down)
}
