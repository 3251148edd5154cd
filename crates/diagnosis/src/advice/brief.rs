//! The shortest answer to "is my data safe?", for `cairn status`. It counts disks, where the other reports count
//! volumes.

use super::{
    Note,
    routine::backup_note,
    safety::{HostLoss, host_loss},
};
use crate::{Finding, Kind, Report, Survey, Verdict, words::format_count};
use model::{Administrative, Liveness, Volume};

/// A [`Report`] in a few words.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct BriefReport {
    /// The disks that work. Volumes that share a disk count once.
    pub disks: usize,
    /// The size of these disks in bytes.
    pub capacity: u64,
    /// Their free bytes.
    pub free: u64,
    /// How many of these disks may fail, whichever they are. `None` unless all objects are known to be readable.
    pub losses_survived: Option<usize>,
    /// What intact objects survive, and the step that improves it. `None` if objects may lack chunks, or if clients are
    /// affected by a finding.
    pub safety: Option<Note>,
    /// That Cairn is rebuilding lost data, or looking for it. `None` also if the repairs cannot run.
    pub repairs: Option<Note>,
    /// The site's roles, and an unfinished upgrade.
    pub notices: Vec<Note>,
    /// The age of the metadata's last backup.
    pub backup: Note,
    /// What the loss of a single server's system disk would cost, unless that disk holds too many of the objects.
    pub system_disk: Option<Note>,
    /// How the data disks of a single server hold its secret, if they do.
    pub secret: Option<Note>,
}

impl BriefReport {
    /// Shortens the report on a survey.
    pub fn new(survey: &Survey, report: &Report) -> Self {
        let disks = model::volumes_by_disk(working_volumes(survey)).len();
        let verdict = report.health.verdict;
        let losses = usize::try_from(report.health.disk_losses()).unwrap_or(0);
        let is_intact = matches!(verdict, Verdict::Whole { .. } | Verdict::Empty);
        let may_lack_objects = report.has(Kind::ObjectsLost)
            || report.has(Kind::SmallObjectsCorrupt)
            || report.has(Kind::Recovering)
            || report.has(Kind::MetadataRolledBack);
        let is_about_system_disk = |warning: &&Finding| {
            matches!(warning, Finding::MetadataCopies { further_disks: 0.., .. })
        };
        let is_notice =
            |it: &&Finding| matches!(it.kind(), Kind::SiteRole | Kind::UpgradeUnfinished);
        let is_about_secret = |warning: &&Finding| matches!(warning, Finding::SecretShares { .. });
        let up = survey.volumes().filter(|volume| volume.liveness == Liveness::Up);
        let capacity = model::Capacity::of(up.filter(|volume| !survey.is_drained_trial(volume)));
        Self {
            disks,
            secret: report.warnings.iter().find(is_about_secret).map(Finding::note),
            capacity: capacity.total,
            free: capacity.free,
            losses_survived: (report.health.is_readable() && !may_lack_objects).then_some(losses),
            notices: report.warnings.iter().filter(is_notice).map(Finding::note).collect(),
            safety: (is_intact && report.impact.is_none())
                .then(|| safety_note(survey, report, disks, losses)),
            repairs: repairs_note(report),
            backup: backup_note(&report.health),
            system_disk: report.warnings.iter().find(is_about_system_disk).map(Finding::note),
        }
    }
}

fn working_volumes(survey: &Survey) -> impl Iterator<Item = &Volume> {
    survey.volumes().filter(|volume| {
        volume.liveness == Liveness::Up
            && volume.administrative != Administrative::Out
            && !survey.is_drained_trial(volume)
    })
}

fn repairs_note(report: &Report) -> Option<Note> {
    // Waiting does not bring back unreadable objects.
    let step =
        report.health.is_readable().then(|| "wait, then run `cairn status` again".to_owned());
    let text = if report.is_rebuilding() {
        "Cairn is rebuilding the lost data"
    } else if report.health.is_searching() && report.can_repair() {
        "Cairn is looking for lost data, and is rebuilding what it finds"
    } else {
        return None;
    };
    Some(super::note("repairs", text.to_owned(), step))
}

fn safety_note(survey: &Survey, report: &Report, disks: usize, losses: usize) -> Note {
    let is_shared = report.shared_disk().is_some();
    let hosts = match host_loss(survey, &report.health, &report.warnings) {
        HostLoss::Survived => ", or of any one host",
        HostLoss::ObjectsLost => ", but some depend on a single host",
        HostLoss::MetadataAtRisk => ", but the metadata may depend on a single host",
        HostLoss::OnlyHost | HostLoss::Unknown => "",
    };
    let survival = match losses {
        0 if disks == 1 => "but all are on one disk: if it fails, they are lost".to_owned(),
        0 => "but some may not survive the loss of one disk".to_owned(),
        1 => format!("and survive the loss of any one disk{hosts}"),
        _ => format!("and survive the loss of any {}{hosts}", format_count(losses as u64, "disk")),
    };
    let mut text = format!("all objects are readable, {survival}");
    if report.health.waiting > 0 && losses > 0 {
        text += "; the newest small objects are only as safe as the metadata";
    }
    if report.has(Kind::DisksAsleep) {
        text += "; sleeping disks were not checked";
    }
    let step = "before you store data that matters, add disks; `cairn cluster health` says how";
    super::note("safety", text, (losses == 0 && is_shared).then(|| step.to_owned()))
}
