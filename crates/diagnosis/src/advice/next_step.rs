//! Chooses the operator's most urgent step, with which the verdict on a cluster's data ends.

use super::{
    DownHost,
    findings::{start_server_step, volume_to_replace},
    safety::{has_problem, has_stall, rollback},
    volume_list,
    warnings::hardware_to_add,
};
use crate::{
    Finding, Health, Kind, Vacancy, Verdict, Warning,
    words::{
        disks::{dead_disks_step, short_replacement_step},
        format_count,
    },
};

/// The most urgent step, in a few words. The notes have all steps in full.
pub(super) fn next_step(
    health: &Health,
    warnings: &[Warning],
    down_hosts: &[DownHost<'_>],
) -> Option<String> {
    // Volumes that are down and objects that are lost are the recovery's business, but it needs its leaders.
    if let Some(step) = recovery_step(health)
        && !has_problem(health, Kind::NoLeader)
    {
        return Some(step.to_owned());
    }
    if health.verdict == (Verdict::Lost { metachunks: 0 }) {
        return super::safety::lost_keys(warnings)?.note().step;
    }
    if matches!(health.verdict, Verdict::Lost { .. }) || has_problem(health, Kind::ObjectsLost) {
        let names = Vec::from_iter(down_hosts.iter().map(|host| host.name));
        let missing = match names.is_empty() {
            true => "any volumes that are down".to_owned(),
            false => {
                format!("host {}, and any other volumes that are down", names.join(" and host "))
            }
        };
        return Some(format!("bring back {missing}; `cairn cluster lost` lists the objects"));
    }
    if let Some(link) = warnings.iter().find(|warning| warning.is_broken_link()) {
        return Some(format!("check why {}", link.note().text));
    }
    if let Some(warning) = rollback(warnings) {
        return warning.note().step;
    }
    let findings = || health.findings.iter();
    let needs_step = |finding: &Finding| {
        matches!(finding, Finding::VolumeDown { chunks: 1.., .. }) || short_step(finding).is_some()
    };
    for host in down_hosts {
        if findings().any(|finding| host.explains(finding) && needs_step(finding)) {
            return Some(host.short_step());
        }
    }
    let down = findings().filter(|finding| matches!(finding, Finding::VolumeDown { .. }));
    let repairing = has_problem(health, Kind::RepairsWaiting);
    let misses_goal = warnings.iter().any(|warning| {
        matches!(warning, Warning::BelowGoal { .. } | Warning::GoalUnreachable { .. })
    });
    let lacks_copy = warnings.iter().any(|warning| warning.kind().starts_with("replication_"));
    let step_of =
        |is_kind: fn(&Warning) -> bool| warnings.iter().find(|it| is_kind(it))?.note().step;
    let leave_trial = step_of(|it| matches!(it, Warning::TrialVolumes { .. }));
    let make_space =
        leave_trial.clone().or_else(|| step_of(|it| matches!(it, Warning::RebalanceNeeded { .. })));
    let is_freeing_space = has_problem(health, Kind::FreeingSpace);
    let step = |finding: &Finding| match finding {
        Finding::NoRoom { .. }
        | Finding::Problem {
            problem: Kind::VolumeFull | Kind::StoreFull | Kind::NodeDiskLow,
            ..
        } if is_freeing_space => None,
        Finding::Problem { problem: Kind::VolumeFull | Kind::StoreFull, .. }
            if make_space.is_some() =>
        {
            make_space.clone()
        }
        Finding::VolumeDown { out: false, .. } if start_server_step(finding).is_none() => {
            Some(step_for_down_volumes(health))
        }
        Finding::DiskNeeded { .. } => {
            volume_to_replace(health).and_then(short_replacement_step).or(short_step(finding))
        }
        _ => short_step(finding),
    };
    down.chain(findings())
        .find_map(step)
        .or_else(|| has_stall(health, warnings).then(|| "check the stalled gateway".to_owned()))
        .or_else(|| step_of(|it| matches!(it, Warning::ClockOverdue { .. })))
        .or_else(|| warnings.iter().find_map(hardware_to_add))
        .or_else(|| repairing.then(|| "wait for the repairs".to_owned()))
        .or(leave_trial)
        .or_else(|| misses_goal.then(|| "check the goal with `cairn redundancy show`".to_owned()))
        .or_else(|| lacks_copy.then(|| "check `cairn replication status`".to_owned()))
}

fn recovery_step(health: &Health) -> Option<&str> {
    health.findings.iter().find_map(|finding| match finding {
        Finding::Problem { problem: Kind::Recovering, text } => {
            crate::problem::recovery_step_in(text)
        }
        _ => None,
    })
}

/// One command covers all volumes that are down, because the rebuild of one may need the replacement of another.
fn step_for_down_volumes(health: &Health) -> String {
    let down = Vec::from_iter(health.findings.iter().filter_map(|finding| match finding {
        Finding::VolumeDown { volume, out: false, .. } if start_server_step(finding).is_none() => {
            Some(volume)
        }
        _ => None,
    }));
    let ids = Vec::from_iter(down.iter().map(|volume| volume.id));
    let step = format!("bring back or replace {}", volume_list(&ids));
    // After a restore, working volumes are down too.
    if has_problem(health, Kind::Recovering) {
        return step;
    }
    let condition = match down[..] {
        [volume] if volume.shares_disk => "if it is lost",
        [_] => "if its disk is dead",
        _ => "if all their disks are dead",
    };
    format!("{step}; {condition}, {}", dead_disks_step(&down))
}

/// The next step for a finding. `None` if the finding needs no action, or an operator caused it on purpose.
fn short_step(finding: &Finding) -> Option<String> {
    Some(match finding {
        Finding::VolumeDown { volume, out: true, .. }
        | Finding::VolumeEmpty { volume, out: true }
            if matches!(volume.vacancy, Some(Vacancy::NewDisk(_))) =>
        {
            short_replacement_step(volume)?
        }
        // The volume was probably drained and pulled, which the next census confirms.
        Finding::VolumeDown { out: true, chunks: 0, .. } => return None,
        Finding::VolumeDown { volume, out: true, .. } => short_replacement_step(volume)?,
        Finding::VolumeDown { volume, .. } => start_server_step(finding)
            .unwrap_or_else(|| format!("bring back or replace volume {}", volume.id)),
        Finding::NamedInTrash { volume } => format!("check the trash of volume {}", volume.id),
        Finding::WorkerFailing { worker, .. } => format!("check why the {worker} worker fails"),
        Finding::DiskNeeded { lacking, .. } => {
            format!("add {}", format_count(*lacking as u64, "volume"))
        }
        Finding::Problem { problem, .. } => problem_step(*problem)?.to_owned(),
        Finding::WorkerLate { worker, .. } => format!("check why the {worker} worker is late"),
        Finding::GarbageHeld { volume, .. } => {
            format!(
                "review the orphan chunks on volume {0}; `cairn garbage allow {0}` deletes them",
                volume.id
            )
        }
        Finding::SlowVolume { volume, .. } => format!("check the slow volume {}", volume.id),
        Finding::ClockOff { .. } => "synchronize the clocks".to_owned(),
        Finding::NoRoom { .. } => {
            "add disks or delete objects, to leave space for repairs".to_owned()
        }
        Finding::OlderCopy { .. }
        | Finding::WorkerPaused { .. }
        | Finding::Crowded { .. }
        | Finding::HostPaused { .. }
        | Finding::Draining { .. }
        | Finding::VolumeEmpty { .. } => return None,
    })
}

fn problem_step(kind: Kind) -> Option<&'static str> {
    Some(match kind {
        Kind::NodeSilent
        | Kind::NodeNotReady
        | Kind::NodeStalled
        | Kind::NodeDiskHangs
        | Kind::NoLeader => "check the metadata nodes",
        Kind::NodeDiskLow => "free some space on the disks of the metadata nodes",
        Kind::VolumeFull | Kind::StoreFull => "add disks or delete objects",
        Kind::FreeingSpace => "wait up to two minutes, while Cairn frees space",
        Kind::NoVolumes | Kind::PolicyUnwritable | Kind::RepairsWithoutVolume => "add volumes",
        Kind::VolumeDown | Kind::RepairsPaused | Kind::ObjectsLost => {
            "bring back the volumes that are down"
        }
        Kind::VolumeLeftOut => {
            "check the volume that a chunk server cannot open: mount its disk, or delete its path from `volumes` (--volume) and restart that server"
        }
        Kind::BucketTrouble => "check the provider of the remote volume",
        Kind::PackingStalled => "check why small objects are not being packed",
        Kind::Recovering => "finish the recovery, starting with `cairn recovery show`",
        Kind::VolumeUnheard | Kind::VolumeNotEmpty | Kind::RepairsWaiting | Kind::Searching => {
            return None;
        }
    })
}
