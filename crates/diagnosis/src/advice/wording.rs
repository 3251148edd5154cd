//! The sentences for every finding, in the order of their table.
//!
//! A sentence names whole commands and settings, never a flag alone, because the console and alerts show it too.

use super::{
    Context, Impact, Wording,
    goals::goal_text,
    replication::{self, Route},
    volume_arguments, volume_label, volume_list, volumes,
};
use crate::{
    Finding, FullPart, Kind, MAX_ACCOUNT_EVENTS, RecoveryStep, STALL_SECONDS, Text,
    goal::goal_flags,
    outage::RestoreAdvice,
    rules::{
        copies::cost_of_loss, nodes::shortage, secret::shares_text, writable::unwritable_text,
    },
    status::released::{NO_VOLUMES, is_server_stopped},
    words::text::text,
    words::{
        disks::disk_label, format_bytes, format_count, format_duration, format_metachunks,
        format_method, format_number, format_silent_node,
    },
};
use model::{AccountName, ContainerName, Failures, PolicyName, Worker, text::shell_word};
use std::collections::BTreeMap;

const CHECK_NODES: &str = "check the metadata nodes";
const MAKE_SPACE: &str = "add disks or delete objects";

impl Finding {
    /// The words for this finding.
    pub fn wording(&self, context: &Context<'_>) -> Wording {
        let time_left =
            |until: &u64| format_duration(until.saturating_sub(context.now) / 1_000_000);
        let unless_freeing = |step: &str| (!context.has(Kind::FreeingSpace)).then(|| step.into());
        match self {
            Self::NamedInTrash { volume } => {
                let id = volume.id;
                let text = format!(
                    "a chunk that is still in use was found in the trash of {}; Cairn restored it and stopped purging",
                    volume_label(volume)
                );
                Wording::new("trash", text)
                    .step(text!(Say "report this as a bug; ", Run "garbage allow {id}", Say " resumes purging"))
                    .short(format!("check the trash of volume {id}"))
            }
            Self::WorkerFailing { worker, why } => {
                Wording::new("worker", format!("the {worker} worker is failing: {why}"))
                    .step("see the daemons' logs")
                    .short(format!("check why the {worker} worker fails"))
            }
            Self::DiskNeeded { policy, lacking } => volumes::disk_needed(policy, *lacking as u64, context),
            Self::DiskDown { volume, out, since, chunks, why } => {
                let time = since.and_then(|since| context.now.checked_sub(since));
                let time = time.map(|time| format!(" (for {})", format_duration(time / 1_000_000)));
                let text = format!(
                    "{} is down{} and holds {} in use{}",
                    volume_label(volume),
                    time.unwrap_or_default(),
                    format_count(*chunks, "chunk"),
                    after_colon(why.as_deref())
                );
                let wording = Wording::new("down", text);
                match out {
                    true => volumes::with_replacement_steps(wording, volume, *chunks),
                    false => volumes::with_down_steps(wording, volume, is_server_stopped(why.as_deref()), context),
                }
            }

            Self::MajorityLost { silent } => {
                let advice = RestoreAdvice { missing: silent.clone(), ..RestoreAdvice::default() };
                problem("the metadata nodes have no majority, so clients cannot read or write")
                    .short(advice.start_step())
            }
            Self::SetWithoutMajority { outage, set, buckets } => {
                problem(outage.text(*set, buckets)).short(outage.short_step())
            }
            Self::NodeSilent { address, in_outage: true, .. } => {
                problem(format_silent_node(address) + ", and its replica set has no majority").short(CHECK_NODES)
            }
            Self::NodeSilent { address, why, .. } => {
                problem(why.as_str()).short(format!("start the metadata node {address}, or check its network"))
            }
            Self::NodeNotReady { node, address, why } | Self::NodeStalled { node, address, why } => {
                problem(format!("metadata node {node} ({address}) is not ready: {why}")).short(CHECK_NODES)
            }
            Self::NodeDiskLow { node, address, disk } => {
                let text = format!(
                    "the disk of metadata node {node} ({address}) is nearly full: {}; free some space on it",
                    shortage(*disk)
                );
                let short = unless_freeing("free some space on the disks of the metadata nodes");
                Wording { short, ..problem(text) }
            }
            Self::NodeDiskHangs { node, address } => {
                let text = format!(
                    "the disk of metadata node {node} ({address}) hangs: a write to the node's log has not \
                     completed, and the node accepts no changes until the disk responds"
                );
                problem(text).short(CHECK_NODES)
            }
            Self::NoLeader { partition: model::PartitionId::DIRECTORY } => {
                problem("the cluster partition (partition 0) has no leader").short(CHECK_NODES)
            }
            Self::NoLeader { partition } => {
                problem(format!("partition {partition} has no leader")).short(CHECK_NODES)
            }
            Self::NoVolumes {} => problem(NO_VOLUMES).short("add volumes").impact(Impact::Uploads),
            Self::VolumeDown { volume, why } => problem(format!("{volume} is down{}", after_colon(why.as_deref()))),
            Self::VolumeUnheard { volume, unheard, nodes } => {
                problem(format!("{unheard} of {nodes} metadata nodes have had no heartbeat from {volume} yet"))
            }
            Self::BucketTrouble { volume, takes_chunks, why } => {
                let state = if *takes_chunks { "has a problem" } else { "accepts no new chunks" };
                problem(format!("{volume} {state}: {why}")).short("check the provider of the remote volume")
            }
            Self::VolumeFull { volume, why } => {
                let why = why.as_deref().unwrap_or("it accepts no new chunks");
                Wording { short: volumes::make_space_step(context), ..problem(format!("{volume} is full: {why}")) }
            }
            Self::StoreFull { part, frees_space } => {
                let impact = if matches!(part, FullPart::Partitions(_)) { Impact::SomeUploads } else { Impact::Uploads };
                Wording { short: volumes::make_space_step(context), ..problem(store_full(*part, *frees_space)) }.impact(impact)
            }
            Self::FreeingSpace {} => problem("Cairn is freeing the space of deleted data and of the metadata's log")
                .short("wait up to two minutes, while Cairn frees space"),
            Self::VolumeMissing { volume, address, path, out } => volumes::missing(volume, address, path, *out),
            Self::VolumeLeftOut { report } => problem(report.as_str()).short(
                "check the volume that a chunk server cannot open: mount its disk, or delete its path from \
                 `volumes` and restart that server",
            ),
            Self::VolumeNotEmpty { volume, progress, partitions } => {
                problem(volumes::not_empty(volume, progress, *partitions))
            }
            Self::PolicyUnwritable { uses, is_for_small, why } => {
                let impact = if uses.is_none() && !is_for_small { Impact::Uploads } else { Impact::SomeUploads };
                problem(unwritable_text(uses.as_deref(), *is_for_small, why)).short("add volumes").impact(impact)
            }
            Self::RepairsWaiting { metachunks } => {
                problem(format!("the lost chunks of {} wait for repair", format_metachunks(*metachunks)))
                    .short("wait for the repairs")
            }
            Self::RepairsWithoutVolume { metachunks, locked } => {
                let text = format!(
                    "the repair of {} needs another volume: every writable volume already holds one of their chunks",
                    format_count(*metachunks, "metachunk")
                );
                problem(text).short(match locked.first() {
                    Some(id) => text!(Say "add volumes, or unlock one, as with ", Run "volume unlock {id}"),
                    None => "add volumes".into(),
                })
            }
            Self::ObjectsLost { metachunks } => {
                let count = format_count(*metachunks, "metachunk");
                let text = text!(
                    Say "too few chunks remain of {count}: their objects are lost unless a volume that is down \
                         comes back; ",
                    See "cluster lost", Say " lists them"
                );
                problem(text).short(volumes::lost_objects_step(&[]))
            }
            Self::VolumeExamined { volume } => problem(format!(
                "{volume} has lost a chunk: its other chunks count as unavailable until Cairn has checked them"
            )),
            Self::Searching { partitions } => {
                problem(format!("a search for lost chunks is running in {}", format_count(*partitions, "partition")))
            }
            Self::RepairsPaused { why } => problem(why.as_str()).short("bring back the volumes that are down"),
            Self::PackingStalled { backlog } => {
                let text = format!(
                    "packing has stalled with {} waiting, the oldest for {} minutes; only the metadata nodes \
                     hold their data: {}",
                    format_count(backlog.contents, "small object"),
                    backlog.oldest_seconds / 60,
                    backlog.trouble.as_deref().unwrap_or("the log of the leading metadata node has the reason")
                );
                problem(text).short("check why small objects are not being packed")
            }
            Self::Recovering { step } => {
                let step = step.as_ref().map_or_else(|| text!(Say "see ", Run "recovery show"), RecoveryStep::text);
                let text = text!(
                    Say "the cluster was restored, and neither deletes chunks nor makes backups until the recovery \
                         is finished; next, "
                );
                problem(text + step.clone()).short(match context.has(Kind::NoLeader) {
                    true => text!(Say "finish the recovery, starting with ", Run "recovery show"),
                    false => step,
                })
            }

            Self::OlderCopy { volume } => {
                let text = format!(
                    "{} was rolled back to an older state; its chunks count as unavailable until the next \
                     comparison with the metadata",
                    volume_label(volume)
                );
                Wording::new("old copy", text)
            }
            Self::WorkerPaused { worker, until } => worker_paused(*worker, &time_left(until)),
            Self::WorkerLate { worker, volumes } => {
                let place = match *worker == Worker::Scrub && !volumes.is_empty() {
                    true => format!(" on {}", volume_list(volumes)),
                    false => String::new(),
                };
                Wording::new("worker", format!("the {worker} worker is behind schedule{place}"))
                    .step(text!(
                        Say "raise its rate limit with ", Run "worker set {worker} --rate RATE",
                        Say ", or lengthen its period with ", Run "worker set {worker} --period TIME"
                    ))
                    .short(format!("check why the {worker} worker is late"))
            }
            Self::GarbageHeld { volume, chunks } => {
                let id = volume.id;
                let text = format!(
                    "{} has suspiciously many orphan chunks, so garbage collection is keeping {chunks} of them",
                    volume_label(volume)
                );
                Wording::new("garbage", text)
                    .step(text!(
                        Say "review them with ", See "garbage list {id}", Say ", then run ", Run "garbage allow {id}"
                    ))
                    .short(text!(
                        Say "review the orphan chunks on volume {id}; ", Run "garbage allow {id}", Say " deletes them"
                    ))
            }
            Self::SlowVolume { volume, latency_micros } => {
                let id = volume.id;
                let disk = disk_label(volume);
                let text = format!(
                    "{} needs {} ms per read or sync, so it receives almost no new chunks",
                    volume_label(volume),
                    latency_micros / 1000
                );
                Wording::new("slow", text)
                    .step(text!(Say "check {disk}; ", Run "volume drain {id}", Say " empties it"))
                    .short(format!("check the slow volume {id}"))
            }
            Self::ClockOff { address, ahead_seconds } => {
                let side = if *ahead_seconds > 0 { "ahead" } else { "behind" };
                let offset = format_duration(ahead_seconds.unsigned_abs());
                Wording::new("clock", format!("the clock of chunk server {address} is {offset} {side}"))
                    .urgent_step("synchronize the clocks")
            }
            Self::Crowded { metachunks } => {
                let text = format!(
                    "a single host or rack, or one disk, holds too many chunks of {}, so some objects survive \
                     fewer failures than they could",
                    format_metachunks(*metachunks)
                );
                Wording::new("places", text).step(text!(
                    Say "wait while Cairn spreads the chunks; ", Run "rebalance --wait 1h",
                    Say " reports any that cannot move"
                ))
            }
            Self::NoRoom { without, lacking, is_host } => {
                let text = format!(
                    "if {} {without} fails, the other volumes need {} more free space to rebuild its chunks",
                    if *is_host { "host" } else { "the volume at" },
                    format_bytes(*lacking)
                );
                let short = unless_freeing("add disks or delete objects, to leave space for repairs");
                Wording { short, ..Wording::new("room", text).step("add disks, or delete objects") }
            }
            Self::HostPaused { host, until } => {
                let text = format!(
                    "host {host} is paused for another {}: its chunks count as unavailable, but are not rebuilt",
                    time_left(until)
                );
                Wording::new("paused", text).step(text!(Run "host resume {host}", Say " ends the pause"))
            }
            Self::Draining { volume, chunks } => {
                let left = format_count(*chunks, "chunk");
                Wording::new("draining", format!("{} is draining, with {left} left", volume_label(volume)))
            }
            Self::VolumeEmpty { volume, out } => volumes::empty(volume, *out),

            Self::KeysLost { versions } => {
                Wording::new("keys", format!("no key opens {}", format_count(*versions, "encrypted version")))
                    .urgent_step(text!(
                        Say "if the secret was replaced, put the right one back; otherwise delete the versions that ",
                        See "cluster lost", Say " lists"
                    ))
            }
            Self::SmallObjectsCorrupt { objects } => {
                Wording::new("small", format!("the data of {} is corrupt", format_count(*objects, "small object")))
                    .urgent_step("upload the objects that the metadata nodes' logs name again, and delete their corrupt versions")
                    .impact(Impact::CorruptObjects)
            }
            Self::MetadataRolledBack { volumes } => {
                let ids = volume_arguments(volumes);
                let text = format!(
                    "the metadata was rolled back: it is older than {}, and lacks the later changes. The chunks \
                     of later objects are kept",
                    volume_list(volumes)
                );
                Wording::new("old copy", text).urgent_step(text!(
                    Say "get the later objects back: run ", Run "backup FILE",
                    Say ", stop all servers, move their `meta` directories aside, and start them. The status, or \
                         the log of a single server, then prints the restore: add FILE to its sources. Or delete \
                         those objects for good with ",
                    Run "garbage allow {ids}"
                ))
            }
            Self::GatewayStalled { gateway } => {
                let text = format!(
                    "gateway {gateway} is stalled: requests wait, and none of them has advanced for over \
                     {STALL_SECONDS} s"
                );
                problem(text).short("check the stalled gateway").step(text!(
                    See "top",
                    Say " shows what they wait for; restart the gateway if no other problem explains the stall"
                ))
            }
            Self::LinkBroken { host, others, large_packets_only } => {
                let (limit, step) = match large_packets_only {
                    true => (" with large packets", "check the MTU of their interfaces and of the switches between them"),
                    false => ("", "check the cables, routes and firewalls between them"),
                };
                let text = format!("{host} cannot reach {}{limit}", others.join(" or "));
                Wording::new("network", text.as_str()).step(step).short(format!("check why {text}"))
            }
            Self::MetadataNotCopied { reason } => {
                Wording::new("metadata", format!("the metadata is not copied to enough data disks: {reason}"))
                    .step(text!(
                        Say "bring back the disks that have failed, or free space on them; give up a dead data disk with ",
                        Run "volume rebuild VOLUME"
                    ))
                    .impact(Impact::Uploads)
            }
            Self::ClockOverdue { bucket } => {
                let text = format!(
                    "a lock, a lifecycle rule or an expiry in bucket {bucket} is over a day overdue, because the \
                     store was down or its clock jumped ahead"
                );
                problem(text).urgent_step(confirm_clock_step())
            }
            Self::CertificateInvalid { gateway, path, expired } => {
                let state = if *expired { "has expired" } else { "is not valid yet, or the clock is wrong" };
                Wording::new("https", format!("the certificate of gateway {gateway} {state}"))
                    .urgent_step(renew_certificate_step(path))
                    .impact(Impact::Connections)
            }
            Self::TakeoverUnfinished {} => {
                Wording::new("minio", "clients get 503, because the takeover of MinIO's data is not finished")
                    .step("read the server's log: it has the progress, or says what the takeover waits for")
            }
            Self::MinioChanged { change } => {
                let step = "copy what you need from MinIO to Cairn, and stop MinIO. Then move .minio.sys out of each \
                            of its directories, which gives up its changes. Until then, this server would refuse \
                            to start again";
                Wording::new("minio", format!("MinIO has run since the takeover of its data, and {change}")).step(step)
            }
            Self::MinioFiles { bytes, script } => {
                let text = format!(
                    "MinIO's files still take about {}, and keep its secrets and the objects that you delete",
                    format_bytes(*bytes)
                );
                let script = model::text::shell_word(script);
                Wording::new("minio", text)
                    .step(format!("once you will not go back to MinIO, remove them with `sh {script}`"))
            }
            Self::DeclarationsUnapplied { daemon, declarations } => {
                let text = format!("{daemon} has not applied all its declarations: {}", declarations.join("; "));
                Wording::new("apply", text).step(text!(
                    Say "correct that daemon's variables or file, or enforce its file with ", Run "apply FILE",
                    Say "; then restart it"
                ))
            }

            Self::HostNeeded { policy, hosts, add_disks, add_hosts, disks_per_host } => {
                let text = format!("{policy} objects do not survive the loss of host {}", hosts.join(" or "));
                let add = hardware_step(add_disks, *add_hosts, *disks_per_host);
                Wording::new("disks", text)
                    .step(format!("{add}; Cairn then spreads the chunks automatically"))
                    .short(add)
            }
            Self::TrialVolumes { volumes, remedy } => {
                let text = format!("the trial volumes in the data directory are still in use: {}", volume_list(volumes));
                Wording::new("disks", text).urgent_step(remedy.clone())
            }
            Self::UnprotectedObjects { policies, remedy } => {
                let names = Vec::from_iter(policies.iter().map(PolicyName::as_str)).join(" and ");
                let text = format!("new objects survive the loss of a disk, but older {names} objects do not");
                Wording::new("goal", text).step(remedy.clone())
            }
            Self::RebalanceNeeded { volumes } => {
                let text = format!("other volumes have space for chunks of the full {}", volume_list(volumes));
                Wording::new("disks", text)
                    .step(text!(Say "move chunks to the volumes with space with ", Run "rebalance --wait 1d"))
            }
            Self::BelowGoal { policy, failures, bytes, bytes_to_move } => {
                let step = match bytes_to_move {
                    0 => text!(Say "wait while Cairn re-encodes them; ", See "redundancy show", Say " has the progress"),
                    _ => "bring back or replace any volume that is down; Cairn repairs and moves the chunks".into(),
                };
                let text = format!("{} of {policy} objects do not {}", format_bytes(*bytes), goal_text(*failures));
                Wording::new("goal", text).step(step).short(check_goal_step())
            }
            Self::GoalUnreachable { policy, missing, possible, .. } => {
                let other = possible.map(|goal| text!(Say ", or ") + set_goal_step(policy, goal, context));
                Wording::new("goal", format!("the goal of {policy} needs {missing}"))
                    .step(text!(Say "add the hardware") + other.unwrap_or_default())
                    .short(check_goal_step())
            }
            Self::ReencodeStuck { reason, remedy } => {
                Wording::new("reencode", format!("re-encoding is held up: {reason}")).step(remedy.clone())
            }
            Self::SecretNotShared { reason } => {
                Wording::new("secret", format!("the shares of the secret cannot be updated on {reason}"))
                    .step("check those disks, and keep a copy of the secret on another machine")
            }
            Self::AuditLogFailing { node, reason } => Wording::new("audit", format!("metadata node {node}: {reason}"))
                .step(audit_log_step("node")),
            Self::AlertsFailing { node, reason } => Wording::new("alerts", format!("metadata node {node} {reason}"))
                .step(text!(Say "check the receiver, and its URL in the node's settings; ", Run "alert test", Say " tries it")),
            Self::VaultFailing { vault, gateway, reason } => {
                Wording::new("vault", format!("gateway {gateway}: Vault {vault} {reason}")).impact(Impact::VaultKeys).step(
                    "unseal or start Vault, or correct the gateway's [[vault]] settings or token_file; until then, \
                     requests under its keys can fail",
                )
            }
            Self::VaultTokenExpiring { vault, gateway, seconds } => {
                let text = format!(
                    "gateway {gateway}: the token for Vault {vault} expires in {}, and no renewal extends it",
                    format_duration(*seconds)
                );
                Wording::new("vault", text).step(
                    "run `vault token create -orphan -period=768h -policy=cairn -field=token`, and write the \
                     output into the gateway's token_file",
                )
            }
            Self::HostSlow { host, millis } => {
                let text = format!("{host} is slow: 16 KiB to it and back take {millis} ms, and large uploads wait for it");
                Wording::new("network", text).step(format!("check the speed and the load of {host}'s network link"))
            }
            Self::SyncsSlow { host, millis, peer_millis } => {
                let text = format!(
                    "{host} is slow: a sync of its metadata takes {millis} ms, and {peer_millis} ms on the other nodes"
                );
                Wording::new("metadata", text)
                    .step(format!("check the disk of {host}'s metadata directory, and what else writes to it"))
            }
            Self::DiskUnresponsive { host, volume } => {
                let disk = volume.map_or("the metadata disk".to_owned(), |id| format!("volume {id}"));
                let text = format!(
                    "{disk} of {host} has completed no work for seconds, and is either busy or hung; that is known \
                     within 30 s"
                );
                Wording::new("disks", text)
            }
            Self::GatewayWorkerPaused { worker, seconds, .. } => worker_paused(*worker, &format_duration(*seconds)),
            Self::GatewayWorkerFailing { worker, gateway, why } => {
                Wording::new("worker", format!("the {worker} worker is failing in gateway {gateway}: {why}"))
                    .step("see that gateway's log, and report this as a bug")
            }
            Self::ReplicationPaused { account, bucket, target, reason } => {
                Route(account, bucket, target).paused(*reason)
            }
            Self::ReplicationFailed { account, bucket, target, error, failed } => {
                Route(account, bucket, target).failed(error.as_ref(), *failed)
            }
            Self::ReplicationBehind { account, bucket, target, lag_seconds, queued } => {
                Route(account, bucket, target).behind(*lag_seconds, *queued)
            }
            Self::AccountMirrorFailed { account, problem } => replication::account_failed(account, problem),
            Self::EventsFailing { account, bucket, waiting, dropped } => {
                let mut text =
                    format!("a webhook of {account}/{bucket} fails, with {} undelivered", format_count(*waiting, "event"));
                if *dropped > 0 {
                    text += &format!(" and {} dropped", format_number(*dropped));
                }
                Wording::new("events", text).step(format!(
                    "repair the webhook, which the gateway's log names; once it has failed for an hour and the \
                     account has {} undelivered events, its oldest are dropped",
                    format_number(MAX_ACCOUNT_EVENTS)
                ))
            }
            Self::EventsBehind { account, bucket, waiting } => {
                let text = format!("{account}/{bucket} has {} undelivered", format_count(*waiting, "event"));
                Wording::new("events", text).step(format!(
                    "check that its webhook keeps up, and that a gateway serves S3; once the account has {} \
                     undelivered events, the bucket's writes wait for the webhook",
                    format_number(MAX_ACCOUNT_EVENTS)
                ))
            }
            Self::SetNeeded { reason } => Wording::new("metadata", reason.as_str()).step(text!(
                Say "add three metadata nodes as a further replica set, each with a token from ",
                Run "token --role meta --set NUMBER"
            )),
            Self::SetIncomplete { set } => {
                let text = format!("replica set {set} holds no partitions until three of its nodes are ready");
                Wording::new("metadata", text).step(text!(
                    See "member list", Say " shows what its nodes wait for; add more with ",
                    Run "token --role meta --set {set}"
                ))
            }
            Self::MoveStuck { partition, reason } => {
                Wording::new("metadata", format!("the move of partition {partition} is held up: {reason}"))
                    .step(text!(
                        Say "start the metadata nodes that are down, or free space on their disks; ",
                        See "member list", Say " shows both"
                    ))
            }
            Self::CertificateExpiring { gateway, path, seconds } => {
                let text = format!("the certificate of gateway {gateway} expires in {}", format_duration(*seconds));
                Wording::new("https", text).urgent_step(renew_certificate_step(path))
            }
            Self::FileRejected { gateway, reason } => {
                Wording::new("files", format!("gateway {gateway} cannot load a file: {reason}"))
                    .step("correct the file; until then, the gateway uses the last contents that it could load")
            }
            Self::OidcFailing { gateway, reason } => {
                Wording::new("oidc", format!("gateway {gateway} cannot read the keys of the OIDC provider {reason}"))
                    .step("check the provider, and the gateway's [[oidc]] settings")
                    .impact(Impact::Logins)
            }
            Self::GatewaySilent { gateway, seconds } => {
                let text = format!("gateway {gateway} has not reported for at least {}: it is dead, frozen or cut off", format_duration(*seconds));
                let gateway = shell_word(gateway);
                Wording::new("gateway", text).step(text!(
                    Say "check its machine and restart it; if it will not return, run ",
                    Run "cluster forget-gateway {gateway}"
                ))
            }
            Self::GatewayAuditLogFailing { gateway, reason } => Wording::new("audit", format!("gateway {gateway}: {reason}"))
                .step(audit_log_step("gateway")),
            Self::KeyExpiring { key, user, seconds, .. } => {
                let end = match seconds {
                    0 => "has expired".to_owned(),
                    _ => format!("expires in {}", format_duration(*seconds)),
                };
                Wording::new("keys", format!("access key {key} of {user} was used this week, and {end}")).step(text!(
                    Say "extend it with ", Run "key set {key} --expires TIME",
                    Say ", or give its clients a new key and run ", Run "key delete {key}"
                ))
            }
            Self::FullSoon { seconds } => {
                let text = format!("at the recent rate, the store is full in {}", format_duration(*seconds));
                Wording::new("space", text).urgent_step(MAKE_SPACE)
            }
            Self::VolumesFilling { volumes, inodes } => {
                let resource = if *inodes { "inodes (`df -i`)" } else { "space" };
                Wording::new("space", format!("less than 10% of the {resource} is left on {}", volume_list(volumes)))
                    .urgent_step(text!(Say "{MAKE_SPACE}; ", Run "rebalance --wait 1d", Say " moves chunks to new disks"))
            }
            Self::NodeDiskFilling { node, room } => {
                let text = format!("metadata node {node} accepts only deletes after another {}", format_bytes(*room));
                Wording::new("space", text).step("free some space on the disk of its data directory")
            }
            Self::NearQuota { account, bucket, used, quota, of_objects } => {
                let owner = bucket.as_ref().map_or(format!("account {account}"), |it| format!("bucket {account}/{it}"));
                let [used, quota] = match of_objects {
                    true => [*used, *quota].map(|objects| format_count(objects, "object")),
                    false => [*used, *quota].map(format_bytes),
                };
                Wording::new("quota", format!("{owner} has {used}, and a quota of {quota}"))
                    .step(text!(Say "delete objects, or raise the quota with ") + quota_command(account, bucket.as_ref(), *of_objects))
            }
            Self::EventsBlocking { account } => {
                let limit = format_number(MAX_ACCOUNT_EVENTS);
                Wording::new("events", format!("account {account} has reached its limit of {limit} undelivered events"))
                    .urgent_step("repair or speed up its webhooks, or remove the notifications of its busiest buckets")
                    .impact(Impact::WritesWait)
            }
            Self::LifecycleFailing { account, bucket, failed } => {
                let text = format!("{} failed in the last lifecycle pass of {account}/{bucket}", format_count(*failed, "action"));
                Wording::new("lifecycle", text)
                    .step("remove the cause, which the gateway's log names, or change the rules; Cairn tries again within an hour")
            }
            Self::JobsNotTaken { jobs } => {
                let text = format!("no gateway runs the lifecycle rules, notifications or replication of buckets: {jobs} overdue");
                Wording::new("jobs", text).step("start a gateway that serves S3, or see its log")
            }
            Self::WorkerOverdue { worker, seconds } => {
                Wording::new("worker", format!("the {worker} worker has completed no pass for {}", format_duration(*seconds)))
                    .step(text!(Say "run ", Run "worker run {worker}"))
            }
            Self::DrainStuck { volumes } => {
                let ids = volume_arguments(volumes);
                Wording::new("drain", format!("no other volume takes the remaining chunks of {}", volume_list(volumes)))
                    .step(text!(Say "add or unlock volumes, or free space on them; ", Run "volume unlock {ids}", Say " ends the drain"))
            }
            Self::RepairFailing { reason } => Wording::new("repairs", format!("repairs fail again and again: {reason}"))
                .urgent_step("see the logs of the metadata nodes, and check the disks that they name"),
            Self::MirrorStopped { account, remote, role } => replication::mirror_stopped(account, remote, *role),
            Self::SourceSilent { account, remote, seconds } => {
                let text = format!(
                    "this replica of account {account} has not heard from its source for {}, and takes no writes",
                    format_duration(*seconds)
                );
                let account = shell_word(account.as_str());
                Wording::new("role", text).urgent_step(text!(
                    Say "check the site of remote {remote}; if it is lost, run ", Run "replication failover -a {account}"
                ))
            }
            Self::ReplicationNotCompared { account, bucket, seconds } => {
                let text = format!("{account}/{bucket} was not compared with its target for {}", format_duration(*seconds));
                let [account, bucket] = [account.as_str(), bucket.as_str()].map(shell_word);
                Wording::new("sites", text).step(text!(Say "run ", Run "replication verify {bucket} -a {account}"))
            }
            Self::NotChecked { what } => {
                Wording::new("unchecked", format!("could not be read, so findings may be missing: {}", what.join(", ")))
            }

            Self::SiteRole { role, accounts, silent_seconds } => replication::site_role(*role, accounts, *silent_seconds),
            Self::UpgradeUnfinished { level, supported } => {
                Wording::new("upgrade", format!("the cluster is at feature level {level}, and level {supported} is available"))
                    .step(text!(Say "once all daemons run the new release and you will not roll back, run ", Run "cluster upgrade"))
            }
            Self::EventsDropped { account, bucket, dropped } => {
                let events = format_count(*dropped, "event");
                Wording::new("events", format!("{account}/{bucket} has lost {events} while a webhook was dead"))
            }
            Self::SharedDisk { all: true, .. } => {
                let text = "all volumes are on one disk: fine for a trial, but if that disk fails, all data is lost";
                Wording::new("disks", text).step(
                    "before you store data that matters, give each volume its own disk: list the disks in the \
                     setting `volumes`, and restart",
                )
            }
            Self::SharedDisk { volumes, .. } => {
                Wording::new("disks", format!("{} are on one disk, and would fail together", volume_list(volumes)))
                    .step("give each volume its own disk")
            }
            Self::CheaperCode { policy, failures, usable, usable_now, method } => {
                let [then, now] = [*usable, *usable_now].map(format_bytes);
                let code = format_method(*method);
                let text = format!("as {code}, the disks would hold {then} of {policy} objects instead of {now}");
                Wording::new("goal", text)
                    .step(text!(Say "if the hardware stays, ") + set_goal_step(policy, *failures, context))
            }
            Self::StrongerGoal { policy, failures } => {
                Wording::new("goal", format!("on this hardware, {policy} objects could {}", goal_text(*failures)))
                    .step(set_goal_step(policy, *failures, context))
            }
            Self::NoMinParity { policy, parity } => {
                let text = format!("any writer can choose less redundancy than the default, and policy {policy} is in use");
                Wording::new("access", text)
                    .step(text!(Say "to forbid that, run ", Run "cluster set --min-parity {parity}"))
            }
            Self::MetadataCopies { off, current, needed, lag_millis, further_disks } => {
                Wording::new("metadata", cost_of_loss(*off, *current, *needed, *lag_millis, *further_disks))
            }
            Self::SecretShares { disks, needed } => Wording::new("secret", shares_text(*disks, *needed)),
            Self::DisksAsleep { volumes } => {
                Wording::new("disks", format!("asleep, and not checked: {}", volume_list(volumes)))
                    .step(text!(Run "cluster health --require-tolerance 0", Say " wakes and checks the disks"))
            }
            Self::FormerMember { address, volumes } if volumes.is_empty() => {
                Wording::new("member", format!("{address} still runs, but is no longer a member and has no volumes"))
                    .step("shut it down, unless clients use its gateway")
            }
            Self::FormerMember { address, volumes } => {
                let ids = volume_arguments(volumes);
                let text = format!(
                    "{address} runs without its metadata node, which is no longer a member, and serves {}",
                    volume_list(volumes)
                );
                Wording::new("member", text).step(text!(Say "before you switch it off, run ", Run "volume drain {ids}"))
            }
            Self::LogTimeAhead { seconds } => {
                let text = format!(
                    "log time is {} ahead of the clock: objects that were written before the clock went back keep \
                     their dates; if the clock is right, nothing needs to be done",
                    format_duration(*seconds)
                );
                Wording::new("clock", text)
            }
            Self::ClockUnconfirmed { seconds } => {
                let text = format!(
                    "the store was down, or its clock jumped ahead: retentions and lifecycle rules of older \
                     objects end up to {} late",
                    format_duration(*seconds)
                );
                Wording::new("clock", text).step(confirm_clock_step())
            }
        }
    }
}

fn problem(text: impl Into<Text>) -> Wording {
    Wording::new("problem", text)
}

fn after_colon(why: Option<&str>) -> String {
    why.map(|why| format!(": {why}")).unwrap_or_default()
}

fn store_full(part: FullPart, frees_space: bool) -> String {
    const FULL: &str = "the store is full and accepts only deletes";
    match part {
        _ if frees_space => FULL.to_owned(),
        FullPart::Volumes => format!("{FULL}: delete objects, or add volumes"),
        FullPart::Metadata => {
            format!("{FULL}: delete objects, or free space on the disks of the metadata nodes")
        }
        FullPart::Partitions(count) => format!(
            "a replica set is full, so the buckets in {} accept only deletes: delete objects, or free space on \
             the disks of its metadata nodes",
            format_count(count, "partition")
        ),
    }
}

fn worker_paused(worker: Worker, time_left: &str) -> Wording {
    Wording::new("worker", format!("the {worker} worker is paused for another {time_left}"))
        .step(text!(Run "worker set {worker} --resume", Say " resumes it"))
}

fn audit_log_step(daemon: &str) -> String {
    format!(
        "check the file and the bucket in the {daemon}'s [audit] settings; this warning ends once a change is logged again"
    )
}

fn renew_certificate_step(path: &str) -> String {
    format!("write a renewed certificate into {path}; the gateway loads it within 10 seconds")
}

fn quota_command(account: &AccountName, bucket: Option<&ContainerName>, of_objects: bool) -> Text {
    let account = shell_word(account.as_str());
    match (bucket.map(|bucket| shell_word(bucket.as_str())), of_objects) {
        (Some(bucket), false) => text!(Run "bucket set {bucket} -a {account} --quota SIZE"),
        (Some(bucket), true) => text!(Run "bucket set {bucket} -a {account} -p quota-count=NUMBER"),
        (None, false) => text!(Run "account set {account} --quota SIZE"),
        (None, true) => text!(Run "account set {account} -p swift:x-account-quota-count=NUMBER"),
    }
}

fn confirm_clock_step() -> Text {
    text!(
        Say "check the clock; if it is right, run ", Run "cluster set --confirm-clock",
        Say ", or start the server with the setting `trust_clock` (CAIRN_TRUST_CLOCK=true) so that every downtime counts"
    )
}

fn check_goal_step() -> Text {
    text!(Say "check the goal with ", See "redundancy show")
}

fn set_goal_step(policy: &PolicyName, failures: Failures, context: &Context<'_>) -> Text {
    let flags = goal_flags(policy, failures, context.has(Kind::SharedDisk));
    text!(Say "run ", Run "redundancy set {flags}")
}

/// As in `add 1 disk to node2 and 1 host with 2 disks`.
fn hardware_step(
    add_disks: &BTreeMap<String, usize>,
    hosts: usize,
    disks_per_host: usize,
) -> String {
    let disks = |number: usize| format_count(number as u64, "disk");
    let additions = add_disks.iter().map(|(host, number)| format!("{} to {host}", disks(*number)));
    let mut additions = Vec::from_iter(additions);
    if hosts > 0 {
        let each = if hosts > 1 { " each" } else { "" };
        let hosts = format_count(hosts as u64, "host");
        additions.push(format!("{hosts} with {}{each}", disks(disks_per_host)));
    }
    format!("add {}", additions.join(" and "))
}
