//! Renders warnings as text.

use super::{Note, goals::goal_text, note, replication::Route, volume_arguments, volume_list};
use crate::{
    STALL_SECONDS, Warning,
    goal::goal_flags,
    warning::{copies::cost_of_loss, secret::shares_text},
    words::{format_bytes, format_count, format_duration, format_method},
};

/// The next step after a downtime.
const CONFIRM_CLOCK: &str = "check the clock; if it is right, run `cairn cluster set --confirm-clock`, or \
     start the server with --trust-clock (CAIRN_TRUST_CLOCK=true) so that every downtime counts";

impl Warning {
    /// The warning and its next step as text.
    pub fn note(&self) -> Note {
        self.note_for(false)
    }

    /// Like [`Self::note`], with a next step that fits the cluster's other warnings.
    pub(super) fn note_among(&self, all: &[Warning]) -> Note {
        self.note_for(all.iter().any(|other| matches!(other, Self::SharedDisk { .. })))
    }

    pub(super) fn note_for(&self, shared_disks: bool) -> Note {
        let set_command = |policy, failures| {
            format!("`cairn redundancy set {}`", goal_flags(policy, failures, shared_disks))
        };
        match self {
            Self::SharedDisk { all: true, .. } => note(
                "disks",
                "all volumes are on one disk: fine for a trial, but if that disk fails, all data is lost"
                    .to_owned(),
                "before you store data that matters, give each volume its own disk: list the disks in \
                 the setting `volumes`, and restart".to_owned(),
            ),
            Self::TrialVolumes { volumes, remedy } => note(
                "disks",
                format!("the trial volumes in the data directory are still in use: {}", volume_list(volumes)),
                remedy.clone(),
            ),
            Self::UnprotectedObjects { policies, remedy } => {
                let names = Vec::from_iter(policies.iter().map(ToString::to_string)).join(" and ");
                let text = format!("new objects survive the loss of a disk, but older {names} objects do not");
                note("goal", text, remedy.clone())
            }
            Self::RebalanceNeeded { volumes } => note(
                "disks",
                format!("other volumes have space for chunks of the full {}", volume_list(volumes)),
                "move chunks to the volumes with space with `cairn rebalance --wait 1d`".to_owned(),
            ),
            Self::SharedDisk { volumes, .. } => note(
                "disks",
                format!("{} are on one disk, and would fail together", volume_list(volumes)),
                "give each volume its own disk".to_owned(),
            ),
            Self::MetadataRolledBack { volumes } => note(
                "old copy",
                format!(
                    "the metadata was rolled back: it is older than {}, and lacks the later changes. \
                     The chunks of later objects are kept",
                    volume_list(volumes)
                ),
                format!(
                    "get the later objects back: run `cairn backup FILE`, stop all servers, move their \
                     `meta` directories aside, and start them. The status, or the log of a single \
                     server, then prints the restore: add FILE to its sources. Or delete those objects \
                     for good with `cairn garbage allow {}`",
                    volume_arguments(volumes)
                ),
            ),
            Self::FormerMember { address, volumes } if volumes.is_empty() => note(
                "member",
                format!("{address} still runs, but is no longer a member and has no volumes"),
                "shut it down, unless clients use its gateway".to_owned(),
            ),
            Self::FormerMember { address, volumes } => note(
                "member",
                format!(
                    "{address} runs without its metadata node, which is no longer a member, and serves {}",
                    volume_list(volumes)
                ),
                format!("before you switch it off, run `cairn volume drain {}`", volume_arguments(volumes)),
            ),
            Self::DisksAsleep { volumes } => note(
                "disks",
                format!("asleep, and not checked: {}", volume_list(volumes)),
                "`cairn cluster health --require-tolerance 0` wakes and checks the disks".to_owned(),
            ),
            Self::HostNeeded { policy, hosts, .. } => note(
                "disks",
                format!("{policy} objects do not survive the loss of host {}", hosts.join(" or ")),
                hardware_to_add(self).map(|step| format!("{step}; Cairn then spreads the chunks automatically")),
            ),
            Self::BelowGoal { policy, failures, bytes, bytes_to_move } => {
                let step = match bytes_to_move {
                    0 => "wait while Cairn re-encodes them; `cairn redundancy show` has the progress",
                    _ => "bring back or replace any volume that is down; Cairn repairs and moves the chunks",
                };
                let (size, goal) = (format_bytes(*bytes), goal_text(*failures));
                note("goal", format!("{size} of {policy} objects do not {goal}"), step.to_owned())
            }
            Self::GoalUnreachable { policy, missing, possible, .. } => {
                let other = possible.map(|goal| format!(", or run {}", set_command(policy, goal)));
                let step = format!("add the hardware{}", other.unwrap_or_default());
                note("goal", format!("the goal of {policy} needs {missing}"), step)
            }
            Self::ReencodeStuck { reason, remedy } => {
                note("reencode", format!("re-encoding is held up: {reason}"), remedy.clone())
            }
            Self::CheaperCode { policy, failures, usable, usable_now, method } => {
                let [then, now] = [*usable, *usable_now].map(format_bytes);
                let code = format_method(*method);
                note(
                    "goal",
                    format!("as {code}, the disks would hold {then} of {policy} objects instead of {now}"),
                    format!("if the hardware stays, run {}", set_command(policy, *failures)),
                )
            }
            Self::LogTimeAhead { seconds } => {
                let lead = format!("log time is {} ahead of the clock", format_duration(*seconds));
                let effect = "objects that were written before the clock went back keep their dates";
                note("clock", format!("{lead}: {effect}"), "check the clock; if it is right, nothing needs to be done".to_owned())
            }
            Self::ClockUnconfirmed { seconds } => note(
                "clock",
                format!(
                    "the store was down, or its clock jumped ahead: retentions and lifecycle rules of older objects end up to {} late",
                    format_duration(*seconds)
                ),
                CONFIRM_CLOCK.to_owned(),
            ),
            Self::ClockOverdue { bucket } => note(
                "problem",
                format!("a lock, a lifecycle rule or an expiry in bucket {bucket} is over a day overdue, because the store was down or its clock jumped ahead"),
                CONFIRM_CLOCK.to_owned(),
            ),
            Self::NoMinParity { policy, parity } => note(
                "access",
                format!("any writer can choose less redundancy than the default, and policy {policy} is in use"),
                format!("to forbid that, run `cairn cluster set --min-parity {parity}`"),
            ),
            Self::MetadataCopies { off, current, needed, lag_millis, further_disks } => {
                note("metadata", cost_of_loss(*off, *current, *needed, *lag_millis, *further_disks), None)
            }
            Self::MetadataNotCopied { reason } => note(
                "metadata",
                format!("the metadata is not copied to enough data disks: {reason}"),
                "bring back the disks that have failed, or free space on them; give up a dead data disk with `cairn volume rebuild VOLUME`".to_owned(),
            ),
            Self::SecretShares { disks, needed } => note("secret", shares_text(*disks, *needed), None),
            Self::SecretNotShared { reason } => note(
                "secret",
                format!("the shares of the secret cannot be updated on {reason}"),
                "check those disks, and keep a copy of the secret on another machine".to_owned(),
            ),
            Self::KeysLost { versions } => note(
                "keys",
                format!("no key opens {}", format_count(*versions, "encrypted version")),
                "if the secret was replaced, put the right one back; otherwise delete the versions \
                 that `cairn cluster lost` lists"
                    .to_owned(),
            ),
            Self::AuditLogFailing { node, reason } => note(
                "audit",
                format!("metadata node {node}: {reason}"),
                "check the file and the bucket in the node's [audit] settings".to_owned(),
            ),
            Self::DeclarationsUnapplied { daemon, declarations } => note(
                "apply",
                format!("{daemon} has not applied all its declarations: {}", declarations.join("; ")),
                "correct that daemon's variables or file, and restart it; if it has a file, `cairn apply FILE` enforces that".to_owned(),
            ),
            Self::GatewayWorkerPaused { worker, seconds, .. } => note(
                "worker",
                format!("the {worker} worker is paused for another {}", format_duration(*seconds)),
                format!("`cairn worker set {worker} --resume` resumes it"),
            ),
            Self::GatewayWorkerFailing { worker, gateway, why } => note(
                "worker",
                format!("the {worker} worker is failing in gateway {gateway}: {why}"),
                "see that gateway's log, and report this as a bug".to_owned(),
            ),
            Self::LinkBroken { host, others, large_packets_only: false } => note(
                "network",
                format!("{host} cannot reach {}", others.join(" or ")),
                "check the cables, routes and firewalls between them".to_owned(),
            ),
            Self::LinkBroken { host, others, large_packets_only: true } => note(
                "network",
                format!("{host} cannot reach {} with large packets", others.join(" or ")),
                "check the MTU of their interfaces and of the switches between them".to_owned(),
            ),
            Self::GatewayStalled { gateway } => note(
                "problem",
                format!("gateway {gateway} is stalled: requests wait, and none of them has advanced for over {STALL_SECONDS} s"),
                "`cairn top` shows what they wait for; restart the gateway if no other problem explains the stall".to_owned(),
            ),
            Self::HostSlow { host, millis } => note(
                "network",
                format!("{host} is slow: 16 KiB to it and back take {millis} ms, and large uploads wait for it"),
                format!("check the speed and the load of {host}'s network link"),
            ),
            Self::SyncsSlow { host, millis, peer_millis } => note(
                "metadata",
                format!("{host} is slow: a sync of its metadata takes {millis} ms, and {peer_millis} ms on the other nodes"),
                format!("check the disk of {host}'s metadata directory, and what else writes to it"),
            ),
            Self::DiskUnresponsive { host, volume } => {
                let disk = volume.map_or("the metadata disk".to_owned(), |id| format!("volume {id}"));
                note(
                    "disks",
                    format!("{disk} of {host} has completed no work for seconds, and is either busy or hung"),
                    "that is known within 30 s; --wait waits for it".to_owned(),
                )
            }
            Self::VaultFailing { vault, gateway, reason } => note(
                "vault",
                format!("gateway {gateway}: Vault {vault} {reason}"),
                "unseal or start Vault, or correct the gateway's [[vault]] settings or token_file; until then, requests under its keys can fail"
                    .to_owned(),
            ),
            Self::VaultTokenExpiring { vault, gateway, seconds } => note(
                "vault",
                format!(
                    "gateway {gateway}: the token for Vault {vault} expires in {}, and no renewal extends it",
                    format_duration(*seconds)
                ),
                "run `vault token create -orphan -period=768h -policy=cairn -field=token`, and write the output into the gateway's token_file"
                    .to_owned(),
            ),
            Self::ReplicationBehind { account, bucket, target, lag_seconds, queued } => {
                Route(account, bucket, target).behind(*lag_seconds, *queued)
            }
            Self::ReplicationFailed { account, bucket, target, error, failed } => {
                Route(account, bucket, target).failed(error.as_ref(), *failed)
            }
            Self::ReplicationPaused { account, bucket, target, reason } => {
                Route(account, bucket, target).paused(*reason)
            }
            Self::AccountMirrorFailed { account, problem } => {
                super::replication::account_failed(account, problem)
            }
            Self::EventsFailing { account, bucket, waiting, dropped } => {
                super::events::failing(account, bucket, *waiting, *dropped)
            }
            Self::EventsBehind { account, bucket, waiting } => {
                super::events::behind(account, bucket, *waiting)
            }
            Self::SetNeeded { reason } => note(
                "metadata",
                reason.clone(),
                "add three metadata nodes as a further replica set; see --set of `cairn token --role meta`".to_owned(),
            ),
            Self::SetIncomplete { set } => note(
                "metadata",
                format!("replica set {set} holds no partitions until three of its nodes are ready"),
                format!(
                    "`cairn member list` shows what its nodes wait for; add more with \
                     `cairn token --role meta --set {set}`"
                ),
            ),
            Self::MoveStuck { partition, reason } => note(
                "metadata",
                format!("the move of partition {partition} is held up: {reason}"),
                "`cairn member list` shows the nodes and their free space".to_owned(),
            ),
            Self::StrongerGoal { policy, failures } => note(
                "goal",
                format!("on this hardware, {policy} objects could {}", goal_text(*failures)),
                format!("run {}", set_command(policy, *failures)),
            ),
        }
    }
}

/// The disks and hosts that resolve a `HostNeeded` warning, as in `add 1 disk to node2 and 1 host with 2 disks`.
pub(super) fn hardware_to_add(warning: &Warning) -> Option<String> {
    let Warning::HostNeeded { add_disks, add_hosts, disks_per_host, .. } = warning else {
        return None;
    };
    let disks = |number: &usize| format_count(*number as u64, "disk");
    let mut steps: Vec<_> =
        add_disks.iter().map(|(host, number)| format!("{} to {host}", disks(number))).collect();
    if *add_hosts > 0 {
        let each = if *add_hosts > 1 { " each" } else { "" };
        let hosts = format_count(*add_hosts as u64, "host");
        steps.push(format!("{hosts} with {}{each}", disks(disks_per_host)));
    }
    Some(format!("add {}", steps.join(" and ")))
}
