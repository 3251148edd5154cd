//! The `Directory` service: the registration and the heartbeats of volumes, storage policies, feature levels, the
//! cluster map, and a node's status.
//!
//! A volume has a permanent `identity`, and gets its number (`VolumeId`) when it registers. Each restore of the cluster
//! from a backup begins a new *generation*, which messages call `era`. A chunk server of another generation can neither
//! register volumes nor report on them.

use crate::{
    consensus::partition::RequestError,
    service::{Services, unexpected_result},
    storage::pre_upgrade_copy,
};
use model::{
    Administrative, ChunkName, ClusterId, ClusterMap, Error, ErrorKind, PartitionId, Policy, SetId,
    Subject, Vitals, Volume, VolumeId, VolumeReport, Worker, level, report::NodeStatus,
};
use proto::v1::{self, heartbeat_request::Report, heartbeat_response::Noted};
use state::{Command, CommandResponse, OpenVolume, RegisterVolume, VolumeMark};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// A chunk server whose clock is off by more than this is reported.
const CLOCK_SLACK_SECONDS: i64 = 5;

/// What the response to a heartbeat says about the server's volumes.
#[derive(Default)]
struct VolumeReplies {
    /// Whether any of the volumes is registered in this cluster.
    has_registered_volume: bool,
    /// The volumes that must register again.
    unknown: Vec<u32>,
    /// The sleeping volumes that must wake up.
    wake: Vec<u32>,
    /// The damaged chunks that need not be reported again.
    noted: Vec<Noted>,
}

impl Services {
    /// The cluster map with all acknowledged changes.
    pub(super) async fn latest_map(&self) -> Result<Arc<ClusterMap>, RequestError> {
        drop(self.node.directory().linearizable_view().await?);
        Ok(self.node.registry.map()?)
    }

    /// Chunk servers of release 0.5 register a volume with a class under this name.
    pub(crate) async fn register_volume_kind(
        &self,
        message: v1::RegisterVolumeRequest,
    ) -> Result<v1::RegisterVolumeResponse, RequestError> {
        self.register_volume(message).await
    }

    /// Registers a new volume, or one whose server has started again, and returns its number. A volume's *kind* is its
    /// class, and whether it is remote.
    pub(crate) async fn register_volume(
        &self,
        message: v1::RegisterVolumeRequest,
    ) -> Result<v1::RegisterVolumeResponse, RequestError> {
        let map = self.latest_map().await?;
        self.check_registration(&map, &message)?;
        let known = map.volumes.iter().find(|volume| volume.identity == message.identity);
        if let Some(known) = known {
            self.check_not_active_elsewhere(known, &message.address)?;
        }
        // After a restore, chunk maps may name the volume by a number that the directory did not know. A placeholder
        // has kept that number for the volume.
        if known.is_none()
            && let Some(former) = map.volume(VolumeId(message.former_id))
            && former.is_placeholder()
            && former.exists()
        {
            let mark = VolumeMark::Identify(message.identity.clone());
            let command = Command::MarkVolume { volume: former.id, mark };
            self.propose(self.node.directory(), &self.new_request_id(), command).await?;
        }
        let volume = RegisterVolume {
            identity: message.identity,
            address: message.address,
            location: message.location.parse()?,
            capacity: message.capacity,
            free: message.free,
            // As checked above, it sends no heartbeats from another address.
            take_over: true,
        };
        let kind = message.kind.map(model::VolumeKind::try_from).transpose()?;
        // The kind is recorded only if it gives the volume a class, or takes one away.
        let had_class = known.is_some_and(|known| known.class().is_some());
        let kind = kind.filter(|kind| kind.class.is_some() || had_class);
        let volume = Box::new(OpenVolume {
            volume,
            starts: message.starts,
            drive: message.drive.map(Into::into),
        });
        // A remote volume reports with its first heartbeat whether it accepts chunks.
        let is_remote = kind.as_ref().is_some_and(|kind| kind.remote);
        let trouble = is_remote.then(|| "its server has just started".to_owned());
        let command = match kind {
            Some(kind) => Command::OpenKind { volume, kind },
            None => Command::OpenVolume(volume),
        };
        let reply = self.propose(self.node.directory(), &message.request_id, command).await?;
        let CommandResponse::Volume { id } = reply else { return Err(unexpected_result(reply)) };
        let report = VolumeReport {
            id,
            capacity: message.capacity,
            free: message.free,
            score: if is_remote { 0 } else { 100 },
            failed: None,
            vitals: Vitals { trouble, ..Vitals::default() },
        };
        self.node.registry.record_heartbeat(report, Duration::ZERO);
        Ok(v1::RegisterVolumeResponse {
            id: id.0,
            cluster: map.cluster.0.to_vec(),
            provisional: self.node.copies.is_provisional(),
        })
    }

    /// Rejects a volume of another cluster or generation, or with a malformed identity.
    fn check_registration(
        &self,
        map: &ClusterMap,
        message: &v1::RegisterVolumeRequest,
    ) -> Result<(), RequestError> {
        if !message.cluster.is_empty() {
            let cluster = ClusterId::try_from(&message.cluster[..])?;
            if cluster != map.cluster {
                let why = format!(
                    "the volume belongs to cluster {cluster}, but this is cluster {}",
                    map.cluster
                );
                return Err(Error::new(ErrorKind::Conflict, Subject::Volume, why).into());
            }
        }
        if message.era != self.node.registry.generation()? {
            self.node.note_unsettled_server(&message.address);
            let why = "the cluster was restored, and the volume belongs to another generation: see \
                       `cairn recovery show`";
            return Err(Error::new(ErrorKind::Unavailable, Subject::Volume, why).into());
        }
        if message.identity.len() != 32 || !message.identity.bytes().all(|b| b.is_ascii_hexdigit())
        {
            return Err(Error::invalid("a volume's identity must be 32 hexadecimal digits").into());
        }
        Ok(())
    }

    /// Rejects a volume that sends heartbeats from another address. It cannot also be at `address`, unless its disk was
    /// copied.
    fn check_not_active_elsewhere(&self, volume: &Volume, address: &str) -> Result<(), Error> {
        // Only heartbeats count, not the state in the log: after a chunk server restarts at another address, the log
        // still shows its volumes as up at the former one.
        if volume.address == address || !self.node.registry.has_heartbeat(volume.id) {
            return Ok(());
        }
        // The error is retryable: a server that crashed and came back at a new address still has a recent heartbeat
        // from the old one. A copied disk is never accepted.
        let why = format!(
            "the volume recently sent a heartbeat from {}; it can register here once those \
             heartbeats stop. Never run two copies of a volume",
            volume.address
        );
        Err(Error::new(ErrorKind::Unavailable, Subject::Volume, why))
    }

    /// Records the state of a chunk server's volumes. A server of another generation is only told the present one.
    pub(crate) async fn heartbeat(
        &self,
        message: v1::HeartbeatRequest,
    ) -> Result<v1::HeartbeatResponse, RequestError> {
        let map = self.node.registry.logged_map()?;
        let generation = self.node.generation(&map)?;
        let has_unserved = !message.left_out.is_empty() || !message.empty_paths.is_empty();
        if message.era != generation.number || has_unserved {
            self.node.note_unsettled_server(&message.address);
        }
        // A server without a working disk remembers no generation, and a recovery must still learn of its disks.
        let empty_paths = message.empty_paths.into_iter().flat_map(TryInto::try_into).collect();
        self.node.registry.record_unserved(&message.address, message.left_out, empty_paths);
        if message.era != generation.number {
            return Ok(v1::HeartbeatResponse { era: Some(generation), ..Default::default() });
        }
        let time = self.node.cluster_time();
        let mut vitals = message.volumes.iter().filter_map(|report| report.vitals.as_ref());
        let has_shortage = vitals.any(|vitals| vitals.shortage.is_some());
        let lag = transport::load::reported_lag(message.lag_millis);
        let mut replies = VolumeReplies::default();
        for report in message.volumes {
            let registered = map.volume(VolumeId(report.id)).filter(|volume| {
                volume.exists()
                    && volume.identity == report.identity
                    && volume.address == message.address
            });
            match registered {
                Some(volume) => {
                    self.record_volume_report(volume, report, time, lag, &mut replies)?
                }
                None => replies.unknown.push(report.id),
            }
        }
        // Volumes that reject a large upload show as full for only two heartbeats. Recording the rejection keeps
        // `Node::is_full` true for longer, so that deletions free space early.
        if has_shortage && self.node.registry.map().is_ok_and(|map| map.is_full()) {
            self.node.space.note_rejection();
        }
        // Volumes remember an entry of each log, which shows whether the metadata was rolled back. The volumes of
        // another cluster remember other logs, and prove nothing.
        let rollback = if replies.has_registered_volume {
            self.node.check_remembered(&message.remembered).await
        } else {
            Default::default()
        };
        let scrub = self.node.registry.settings().of(Worker::Scrub);
        let scrub = Some(proto::convert::setting_to(Worker::Scrub, scrub));
        Ok(v1::HeartbeatResponse {
            epoch: map.epoch,
            unknown: replies.unknown,
            time: time.unwrap_or(0),
            noted: replies.noted,
            wake: replies.wake,
            wakes_disks: true,
            scrub,
            era: Some(generation),
            to_remember: rollback.to_remember,
            rolled_back: rollback.is_rolled_back,
            minority: !self.node.is_in_majority(),
            requires_tls: !self.node.config.older_callers.are_admitted(),
            level: self.node.directory().feature_level(),
        })
    }

    /// Records what a heartbeat reports about a registered volume, and adds to the replies.
    fn record_volume_report(
        &self,
        volume: &Volume,
        report: Report,
        cluster_time: Option<u64>,
        lag: Duration,
        replies: &mut VolumeReplies,
    ) -> Result<(), Error> {
        let id = VolumeId(report.id);
        replies.has_registered_volume = true;
        // An older store has no record of a volume's starts and drive. Reporting the volume as unknown makes it register
        // again.
        if report.clock > 0 && volume.standing.drive.is_none() {
            replies.unknown.push(report.id);
        }
        let mut vitals = Vitals::try_from(report.vitals.unwrap_or_default())?;
        vitals.clock_ahead_seconds = clock_ahead_seconds(report.clock, cluster_time);
        let heartbeat = VolumeReport {
            id,
            capacity: report.capacity,
            free: report.free,
            score: report.score.min(100) as u8,
            failed: (!report.failed.is_empty()).then_some(report.failed),
            vitals,
        };
        self.node.registry.record_heartbeat(heartbeat, lag);
        self.node.registry.note_unresponsive(id, report.unresponsive);
        let must_wake = self.node.registry.sleep.record(id, report.may_sleep, report.asleep);
        if must_wake {
            replies.wake.push(id.0);
        }
        if !report.damaged.is_empty() {
            self.node.workers.idle.note_activity();
        }
        for chunk in self.accept_damage_reports(id, &report.damaged)? {
            replies.noted.push(Noted { volume: id.0, chunk: chunk.to_string() });
        }
        Ok(())
    }

    /// Accepts a scrub's damage reports for the partitions that this node leads. Returns the chunks whose reports have
    /// been handled.
    fn accept_damage_reports(
        &self,
        volume: VolumeId,
        reports: &[String],
    ) -> Result<BTreeSet<ChunkName>, Error> {
        let inbox = &self.node.workers.damage_reports;
        let handled = inbox.take_handled(volume);
        for report in reports {
            let chunk: ChunkName = report.parse()?;
            let id = self.node.partition_id(chunk.blob.slot())?;
            let Some(partition) = self.node.partitions.get(&id) else { continue };
            if partition.is_leader() && !handled.contains(&chunk) {
                inbox.add(partition.id(), (chunk, volume));
            }
        }
        Ok(handled)
    }

    pub(crate) async fn set_volume(
        &self,
        message: v1::SetVolumeRequest,
    ) -> Result<v1::Empty, RequestError> {
        let administrative = Administrative::try_from(message.administrative())?;
        if administrative == Administrative::Out && !message.force {
            self.check_volume_is_down(VolumeId(message.id)).await?;
        }
        let command = Command::SetAdministrative { volume: VolumeId(message.id), administrative };
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    /// Rejects marking out a volume that is up. Its chunks are not lost, and moving them is better than rebuilding
    /// them.
    async fn check_volume_is_down(&self, id: VolumeId) -> Result<(), RequestError> {
        let map = self.latest_map().await?;
        let is_up = map.volume(id).is_some_and(|v| v.liveness == model::Liveness::Up);
        if !is_up {
            return Ok(());
        }
        let message = format!(
            "volume {id} is up, so its chunks are not lost. Stop its server first, or run \
             `cairn volume rebuild {id} --force`; its chunks are then copied from it as long as it responds"
        );
        Err(Error::new(ErrorKind::Conflict, Subject::Volume, message).into())
    }

    pub(crate) async fn set_policy(
        &self,
        message: v1::SetPolicyRequest,
    ) -> Result<v1::Empty, RequestError> {
        let policy = message.policy.ok_or_else(|| Error::invalid("the policy is missing"))?;
        let policy = Policy::try_from(policy)?;
        let command = Command::SetPolicy { policy, make_default: message.make_default };
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn set_policy_class(
        &self,
        message: v1::SetPolicyClassRequest,
    ) -> Result<v1::Empty, RequestError> {
        let v1::SetPolicyRequest { request_id, policy, make_default } =
            message.policy.unwrap_or_default();
        let policy = Policy::try_from(policy.unwrap_or_default())?;
        let class = message.class.map(|class| class.parse()).transpose()?;
        self.propose(
            self.node.directory(),
            &request_id,
            Command::SetPolicyClass { policy, class, make_default },
        )
        .await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn raise_level(
        &self,
        message: v1::RaiseLevelRequest,
    ) -> Result<v1::Empty, RequestError> {
        let v1::RaiseLevelRequest { request_id, partition, level, check_only } = message;
        if level > level::HIGHEST {
            return Err(Error::invalid(format!(
                "metadata node {} supports feature levels up to {}, not {level}: install the \
                 newer release there first",
                self.node.id(),
                level::HIGHEST
            ))
            .into());
        }
        let partition = self.node.partition(PartitionId(partition))?;
        let ends_older_callers =
            level >= level::TLS_ONLY && self.node.config.older_callers.are_admitted();
        if check_only {
            if ends_older_callers {
                partition.check_is_leader()?;
                self.node.check_daemons_for_upgrade().await?;
            }
            return Ok(v1::Empty {});
        }
        // The command line of an older release has asked for no check.
        if ends_older_callers {
            self.node.check_no_older_daemon_calls()?;
        }
        if level >= level::BOUND_POLICIES {
            self.log_newly_bound_buckets(partition).await?;
        }
        // A single server keeps a copy of its metadata from before the upgrade, for a rollback, and spares the packs
        // created up to that copy's modification time. Log time can be ahead of the clock, so the modification time is
        // raised to it. Otherwise a pack that the copy needs could be compacted.
        let data_dir = &self.node.config.data_dir;
        if partition.feature_level() < level && pre_upgrade_copy::copy_time(data_dir).is_some() {
            drop(partition.linearizable_view().await?);
            let log_time = partition.time(self.node.now()).as_micros();
            pre_upgrade_copy::raise_copy_time(data_dir, log_time).map_err(|error| {
                Error::invalid(format!(
                    "cannot set the time of the copy beside {}: {error}; make this server's \
                         user its owner",
                    data_dir.display()
                ))
            })?;
        }
        self.propose(partition, &request_id, Command::RaiseFeatureLevel { level }).await?;
        if ends_older_callers && partition.id() == PartitionId::DIRECTORY {
            self.node.wait_until_servers_require_tls().await?;
        }
        Ok(v1::Empty {})
    }

    pub(crate) async fn get_map(
        &self,
        message: v1::GetMapRequest,
    ) -> Result<v1::ClusterMap, RequestError> {
        if message.leader {
            drop(self.lookup_view(self.node.directory()).await?);
        }
        let (map, goals) = self.node.registry.map_and_goals()?;
        let goals = Some(Arc::unwrap_or_clone(goals).into());
        let time = self.node.cluster_time().unwrap_or(0);
        let small_bytes = self.inline_limit();
        let view = self.node.directory().local_view();
        let level = state::read::status(&*view)?.feature_level;
        // The list of clock steps can be long. Daemons and clients keep fetching the map from any node, and do not need
        // the list.
        let steps = if message.leader {
            self.node.directory().clock_steps(self.node.now())?
        } else {
            model::clock::ClockSteps::default()
        };
        let layout = self.node.registry.layout()?;
        let homes = layout.assignments.iter().map(|(id, assignment)| (*id, assignment.home.set));
        let outside_first_set = homes.filter(|(_, set)| *set != SetId::FIRST);
        let map = ClusterMap {
            volumes: if message.without_volumes { Vec::new() } else { map.volumes.clone() },
            nodes: map.nodes.clone(),
            policies: map.policies.clone(),
            classes: map.classes.clone(),
            default_policy: map.default_policy.clone(),
            partitions: map.partitions.clone(),
            slots: map.slots.clone(),
            ..*map
        };
        Ok(v1::ClusterMap {
            clock_steps: steps.0.into_iter().map(Into::into).collect(),
            log_time_ahead: self.node.log_time_ahead(),
            time,
            small_bytes,
            goals,
            level,
            partition_sets: outside_first_set.map(|(id, set)| (id.0, set.0)).collect(),
            policies_bind_all: true,
            private_buckets: self.node.config.private_buckets,
            ..map.into()
        })
    }

    pub(crate) async fn get_status(
        &self,
        request: v1::GetStatusRequest,
    ) -> Result<NodeStatus, RequestError> {
        let node = &self.node;
        let probed_links = if request.probe_links { Some(node.probe_links().await?) } else { None };
        let status = node.status_with_queued_chunks().await?;
        let asleep = node.registry.map().map(|map| node.registry.sleep.asleep(&map));
        Ok(NodeStatus {
            probed_links,
            host: node.config.host.clone(),
            audit_trouble: node.config.audit.problem(),
            vaults: node.reports.vaults.recent(),
            gateway_workers: node.workers.gateways.recent(),
            log_time_ahead: node.log_time_ahead(),
            overdue_bucket: node.overdue_bucket(),
            alert_failures: node.reports.alert_failures.lock().values().cloned().collect(),
            links: node.reports.links.recent(),
            gateways: node.reports.gateways.recent(),
            absent_gateways: node.reports.gateways.absent(),
            policy_uses: node.policy_uses(),
            asleep: Vec::from_iter(asleep.unwrap_or_default()),
            unresponsive_volumes: Vec::from_iter(node.registry.unresponsive_volumes()),
            newer_volumes: Vec::from_iter(node.registry.newer_volumes()?),
            former_members: node.former_members.running(),
            unresponsive_log: node.admission.hang_detector().is_unresponsive(),
            slow_syncs: node.admission.loads.slow_syncs(),
            copies: node.copies.status(),
            shares: node.workers.secret_shares.lock().clone(),
            versions_without_key: node.workers.census.versions_without_key(),
            corrupt_small_objects: node.corrupt_small_objects(),
            uptime_seconds: node.started.elapsed().as_secs(),
            disk_capacity: node.space.last_measurement().map_or(0, |space| space.total),
            offers_to_lead: node.offers_to_lead(),
            ..status
        })
    }
}

/// By how many seconds a chunk server's clock is ahead of the cluster's time, or behind if negative. Zero if either
/// time is unknown, or the difference is within [`CLOCK_SLACK_SECONDS`].
fn clock_ahead_seconds(server_clock: u64, cluster_time: Option<u64>) -> i64 {
    let Some(cluster_time) = cluster_time else { return 0 };
    if server_clock == 0 {
        return 0;
    }
    let seconds = server_clock.wrapping_sub(cluster_time) as i64 / 1_000_000;
    if seconds.abs() > CLOCK_SLACK_SECONDS { seconds } else { 0 }
}
