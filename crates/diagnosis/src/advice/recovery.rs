//! The state of a recovery, and its next step. Status, the console and the commands of the recovery all use this
//! module, so they agree.

use super::{volume_arguments, volume_list};
use crate::{
    Finding, Kind, RecoveryStep, Survey, Text, UnregisteredServer, Verdict, goal::goal_flags,
    words::format_count, words::text::text,
};
use model::{Losses, ReplicationStatus, VolumeId};
use serde::Serialize;
use std::collections::BTreeSet;

/// The fewest hosts on which the metadata survives the loss of one.
const REDUNDANT_HOSTS: usize = 3;

/// The progress of a recovery, summed over all partitions. Times are in microseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RecoveryReport {
    /// When the backup started; `None` if the recovery did not start from a backup.
    pub backup: Option<u64>,
    /// When the backup was restored.
    pub restored: u64,
    /// When an operator finished the recovery, which resumes garbage collection.
    pub finished: Option<u64>,
    /// Volumes that every partition has scanned.
    pub searched: Vec<VolumeId>,
    /// Volumes that are up and still being scanned.
    pub searching: Vec<VolumeId>,
    /// Volumes that still accept control requests only from the metadata nodes from before the restore.
    pub disobeying: Vec<VolumeId>,
    /// The addresses of the metadata nodes that the volumes in `disobeying` still accept requests from.
    pub obeyed: Vec<String>,
    /// Volumes that are down for another reason, and are neither scanned nor marked out.
    pub silent: Vec<VolumeId>,
    /// The number of chunks that had moved since the backup, and were found at their new locations.
    pub adopted: u64,
    /// The number of chunks that the backup references on scanned volumes, but that no longer exist.
    pub missing: u64,
    /// The number of unclaimed chunks, which belong to data that the backup does not reference.
    pub unclaimed: u64,
    /// The number of unclaimed chunks that were written for containers with object lock.
    pub locked: u64,
    /// The number of unclaimed packs that could not be searched for objects of the backup.
    pub unread_packs: u64,
}

/// A [`RecoveryReport`], and all else that decides the next step.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RecoveryProgress {
    /// The search.
    #[serde(flatten)]
    pub report: RecoveryReport,
    /// The time of the oldest source of any partition.
    pub oldest_source: Option<u64>,
    /// The time of the newest.
    pub newest_source: Option<u64>,
    /// The number of partitions that had no source, or one that was rolled back. 0 if no partition has a date.
    pub undated_partitions: u32,
    /// Those of the silent volumes whose servers run, and cannot open them.
    pub unopened: Vec<VolumeId>,
    /// The servers whose volumes the cluster map lacks.
    pub unregistered: Vec<UnregisteredServer>,
    /// Whether a salvage has run to its end since the last volume was searched.
    pub salvaged: bool,
    /// Whether lost versions remain to be dropped.
    pub losses: Losses,
}

/// What is wrong, and what to do.
pub fn unregistered_text(server: &UnregisteredServer) -> String {
    let address = &server.address;
    if server.volumes == 0 {
        return format!(
            "{address} does not respond, and may have volumes: start it. If it is lost, run `cairn member \
                 remove {address}`, or wait ten minutes if it is no member"
        );
    }
    if server.unopened > 0 {
        return format!(
            "{address} cannot open {} that the restored metadata lacks: mount the disks, or \
                 delete the paths of dead ones from `volumes` and restart it",
            format_count(server.unopened.into(), "volume")
        );
    }
    format!(
        "{address} has yet to register {} that the restored metadata lacks",
        format_count(server.volumes.into(), "volume")
    )
}

impl RecoveryProgress {
    /// The next step; `None` once the recovery is finished, when [`Survey::step_after_recovery`] has the rest.
    pub fn next_step(&self) -> Option<RecoveryStep> {
        let report = &self.report;
        if report.finished.is_some() {
            return None;
        }
        Some(if !report.disobeying.is_empty() {
            RecoveryStep::Switch {
                volumes: report.disobeying.clone(),
                nodes: report.obeyed.clone(),
            }
        } else if !self.unregistered.is_empty() {
            RecoveryStep::Register { servers: self.unregistered.clone() }
        } else if !report.searching.is_empty() {
            RecoveryStep::Search { volumes: report.searching.clone() }
        } else if !self.unopened.is_empty() && self.unopened == report.silent {
            RecoveryStep::MarkOut { volumes: self.unopened.clone() }
        } else if !report.silent.is_empty() || report.searched.is_empty() {
            RecoveryStep::StartVolumes { volumes: report.silent.clone() }
        } else if self.has_unsalvaged() {
            RecoveryStep::PutBack
        } else if self.losses != Losses::None {
            RecoveryStep::DropLost { force: self.losses == Losses::InUnreadBlobs }
        } else {
            RecoveryStep::Finish { unread: report.unread_packs, locked: report.locked }
        })
    }

    /// Whether there are unclaimed chunks that no salvage has looked at.
    pub fn has_unsalvaged(&self) -> bool {
        self.report.unclaimed > 0 && !self.salvaged
    }
}

impl Survey {
    /// What a cluster still needs after its recovery. `sources` are its replicated containers.
    pub fn step_after_recovery(&self, sources: &[ReplicationStatus]) -> RecoveryStep {
        if sources.iter().any(|source| source.paused.is_some()) {
            return RecoveryStep::CheckReplication;
        }
        // The end of the recovery outdates a census, so a failed repair may be the only sign.
        let has_failed_repair = self.has(Kind::ObjectsLost);
        if has_failed_repair || matches!(self.health().verdict, Verdict::Lost { .. }) {
            return RecoveryStep::ListLost;
        }
        let local = self.volumes().filter(|volume| !volume.is_remote());
        let hosts = BTreeSet::from_iter(local.map(|volume| volume.location.host()));
        if hosts.len() >= REDUNDANT_HOSTS && self.map.nodes.len() < REDUNDANT_HOSTS {
            return RecoveryStep::AddMembers;
        }
        let goals = self.goals();
        for status in self.goal_statuses() {
            let is_dormant =
                goals.covering(&status.policy).is_some_and(|goal| goals.is_dormant(goal));
            if is_dormant && status.bytes_to_rewrite > 0 {
                let flags = goal_flags(&status.policy, status.failures, status.shared_disks);
                return RecoveryStep::ConfirmGoal { flags };
            }
        }
        let lacking = self.health().findings.into_iter().filter_map(|finding| match finding {
            Finding::DiskNeeded { lacking, .. } => Some(lacking),
            _ => None,
        });
        lacking.max().map_or(RecoveryStep::Done, |lacking| RecoveryStep::AddDisks { lacking })
    }
}

impl RecoveryStep {
    /// Whether some disk is neither searched nor marked out.
    pub fn awaits_search(&self) -> bool {
        self.is_wait() || matches!(self, Self::MarkOut { .. })
    }

    /// Whether the step may end without an order.
    pub fn is_wait(&self) -> bool {
        matches!(
            self,
            Self::Switch { .. }
                | Self::Register { .. }
                | Self::Search { .. }
                | Self::StartVolumes { .. }
        )
    }

    /// What the step is for, without its command.
    pub fn sentence(&self) -> String {
        self.purpose().to_string()
    }

    fn purpose(&self) -> Text {
        Text::from(match self {
            Self::Switch { volumes, nodes } => format!(
                "wait for the volumes to switch: the cluster at {} still controls {}. That takes \
                 seconds if restored or empty nodes run at those addresses, and otherwise ends once \
                 most of them have been off for the time in the setting `takeover_after` (ten minutes). Only a node that still \
                 runs with its old metadata must be stopped, and its directory moved aside",
                nodes.join(", "),
                format_count(volumes.len() as u64, "volume")
            ),
            Self::Register { servers } => {
                let texts = Vec::from_iter(servers.iter().map(unregistered_text));
                format!("wait for all disks: {}", texts.join("; "))
            }
            Self::Search { volumes } => format!("wait for the search of {}", volume_list(volumes)),
            Self::StartVolumes { volumes } if volumes.is_empty() => {
                "start the chunk servers with this node's address: no volume has responded yet"
                    .to_owned()
            }
            Self::StartVolumes { volumes } => {
                let names = volume_list(volumes);
                let ids = volume_arguments(volumes);
                return text!(
                    Say "start the chunk servers: there is no response from {names}. Only if all their disks are \
                         dead, mark them out with ",
                    Run "volume rebuild {ids} --no-wait"
                );
            }
            Self::MarkOut { volumes } => format!(
                "there is no working disk for {}, although the server runs. Mount each disk that \
                 still works; if all are dead, mark them out, so that their data is rebuilt",
                volume_list(volumes)
            ),
            Self::PutBack => "put back the objects that the restored metadata lacks. Multipart uploads return only \
                 if you agree when asked, or with `cairn recovery put-back --unknown-completion`".to_owned(),
            Self::DropLost { force: false } => "drop the versions whose data is gone".to_owned(),
            Self::DropLost { force: true } => {
                "bring back the disks of the unread blobs, which the nodes' logs name, or give up the \
                 versions that may be in them"
                    .to_owned()
            }
            Self::Finish { unread: 0, locked: 0 } => "finish the recovery, which deletes the chunks that no object uses".to_owned(),
            Self::Finish { unread: 0, .. } => {
                "check that the salvaged objects of buckets with object lock are complete, and finish \
                 the recovery, which deletes their originals"
                    .to_owned()
            }
            Self::Finish { unread, .. } => format!(
                "finish the recovery, which gives up {} and all other unclaimed chunks, locked or not",
                format_count(*unread, "unread blob")
            ),
            Self::CheckReplication => {
                "resume the replication, which is paused because the other site may have newer data"
                    .to_owned()
            }
            Self::ListLost => "look at the objects that are still unreadable".to_owned(),
            Self::AddMembers => {
                "add metadata nodes until there are three, each with a token for its machine".to_owned()
            }
            Self::ConfirmGoal { .. } => {
                "confirm the restored redundancy goal, which rewrites nothing until then".to_owned()
            }
            Self::AddDisks { lacking } => format!(
                "the recovery is finished, but full redundancy needs {}: add or replace disks, and check",
                format_count(*lacking as u64, "more volume")
            ),
            Self::Done => "nothing: the recovery is finished".to_owned(),
        })
    }

    /// The step's command, without the options of the connection.
    pub fn command(&self) -> Option<String> {
        Some(format!("cairn {}", self.action()?.commands().next()?))
    }

    fn action(&self) -> Option<Text> {
        Some(match self {
            Self::Switch { .. }
            | Self::Register { .. }
            | Self::Search { .. }
            | Self::StartVolumes { .. } => text!(Run "recovery show --wait 1h"),
            Self::MarkOut { volumes } => {
                let ids = volume_arguments(volumes);
                text!(Run "volume rebuild {ids} --no-wait")
            }
            Self::PutBack => text!(Run "recovery put-back"),
            Self::DropLost { force: false } => text!(Run "recovery drop-lost"),
            Self::DropLost { force: true } => text!(Run "recovery drop-lost --force"),
            Self::Finish { unread: 0, locked: 0 } => text!(Run "recovery finish"),
            Self::Finish { .. } => text!(Run "recovery finish --force"),
            Self::CheckReplication => text!(Run "cluster health"),
            Self::ListLost => text!(Run "cluster lost"),
            Self::AddMembers => text!(Run "token --role meta"),
            Self::ConfirmGoal { flags } => text!(Run "redundancy set {flags}"),
            Self::AddDisks { .. } => text!(Run "cluster status"),
            Self::Done => return None,
        })
    }

    /// Whether the step's command is one of `cairn recovery`, which also work with the cluster secret.
    pub fn has_recovery_command(&self) -> bool {
        self.is_wait()
            || matches!(self, Self::PutBack | Self::DropLost { .. } | Self::Finish { .. })
    }

    /// The sentence and the command.
    pub fn text(&self) -> Text {
        match self.action() {
            Some(action) if self.is_wait() => self.purpose() + "; " + action + " waits",
            Some(action) => self.purpose() + ": " + action,
            None => self.purpose(),
        }
    }
}
