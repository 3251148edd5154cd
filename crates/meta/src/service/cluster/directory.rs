//! The `Directory` service.

use crate::{
    consensus::partition::RequestError,
    service::{Services, unexpected_result},
    storage::pre_upgrade_copy,
    worker::status::status_to_proto,
};
use model::{
    Administrative, ChunkName, ClusterId, ClusterMap, Error, ErrorKind, PartitionId, Policy, SetId,
    Subject, Vitals, VolumeId, VolumeReport, Worker, error_condition::cluster_needs_level, level,
};
use proto::v1::{self, heartbeat_response::Noted};
use state::{Command, CommandResponse, OpenVolume, RegisterVolume, VolumeMark};
use std::{collections::BTreeSet, sync::Arc};

/// A chunk server whose clock is off by more than this is reported.
const CLOCK_SLACK_SECONDS: i64 = 5;

impl Services {
    pub(super) async fn latest_map(&self) -> Result<Arc<ClusterMap>, RequestError> {
        drop(self.node.directory().linearizable_view().await?);
        Ok(self.node.registry.map()?)
    }

    pub(crate) async fn register_volume(
        &self,
        message: v1::RegisterVolumeRequest,
    ) -> Result<v1::RegisterVolumeResponse, RequestError> {
        self.register_volume_kind(message).await
    }

    pub(crate) async fn register_volume_kind(
        &self,
        message: v1::RegisterVolumeRequest,
    ) -> Result<v1::RegisterVolumeResponse, RequestError> {
        let map = self.latest_map().await?;
        if !message.cluster.is_empty() {
            let cluster = ClusterId::try_from(&message.cluster[..])?;
            if cluster != map.cluster {
                return Err(Error::new(
                    ErrorKind::Conflict,
                    Subject::Volume,
                    format!(
                        "the volume belongs to cluster {cluster}, but this is cluster {}",
                        map.cluster
                    ),
                )
                .into());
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
        // A volume that sends heartbeats from another address cannot also be at this one, unless its disk was copied.
        let known = map.volumes.iter().find(|v| v.identity == message.identity);
        // Only heartbeats count, not the state in the log: after a chunk server restarts at another address, the log
        // still shows its volumes as up at the former one.
        let is_active_elsewhere = known.is_some_and(|v| {
            v.address != message.address && self.node.registry.has_heartbeat(v.id)
        });
        if is_active_elsewhere {
            let other_address = known.map_or("", |v| &v.address);
            // The error is retryable: a server that crashed and came back at a new address still has a recent
            // heartbeat from the old one. A copied disk is never accepted.
            return Err(Error::new(
                ErrorKind::Unavailable,
                Subject::Volume,
                format!(
                    "the volume recently sent a heartbeat from {other_address}; it can register here \
                     once those heartbeats stop. Never run two copies of a volume"
                ),
            )
            .into());
        }
        // After a restore, chunk maps may name the volume by a number that the directory did not know.
        let former = map.volume(VolumeId(message.former_id)).filter(|_| known.is_none());
        if let Some(place) = former.filter(|v| v.is_placeholder() && v.exists()) {
            let mark = VolumeMark::Identify(message.identity.clone());
            let command = Command::MarkVolume { volume: place.id, mark };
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
        let kind = kind.filter(|kind| {
            kind.class.is_some() || known.is_some_and(|known| known.class().is_some())
        });
        let volume = Box::new(OpenVolume {
            volume,
            starts: message.starts,
            drive: message.drive.map(Into::into),
        });
        // A remote volume reports with its first heartbeat whether it accepts chunks.
        let error = kind
            .as_ref()
            .is_some_and(|kind| kind.remote)
            .then(|| "its server has just started".to_owned());
        let command = match kind {
            Some(kind) => Command::OpenKind { volume, kind },
            None if self.node.directory().feature_level() >= level::MAINTENANCE => {
                Command::OpenVolume(volume)
            }
            None => Command::RegisterVolume(volume.volume),
        };
        let reply = self.propose(self.node.directory(), &message.request_id, command).await?;
        let CommandResponse::Volume { id } = reply else { return Err(unexpected_result(reply)) };
        let report = VolumeReport {
            id,
            capacity: message.capacity,
            free: message.free,
            score: if error.is_some() { 0 } else { 100 },
            failed: None,
            vitals: Vitals { trouble: error, ..Vitals::default() },
        };
        self.node.registry.record_heartbeat(report, std::time::Duration::ZERO);
        Ok(v1::RegisterVolumeResponse { id: id.0, cluster: map.cluster.0.to_vec() })
    }

    pub(crate) async fn heartbeat(
        &self,
        message: v1::HeartbeatRequest,
    ) -> Result<v1::HeartbeatResponse, RequestError> {
        let map = self.node.registry.logged_map()?;
        let generation = self.node.generation(&map)?;
        if message.era != generation.number || !message.left_out.is_empty() {
            self.node.note_unsettled_server(&message.address);
        }
        // A server without a working disk remembers no generation, and a recovery must still learn of its disks.
        self.node.registry.record_unserved(&message.address, message.left_out);
        if message.era != generation.number {
            return Ok(v1::HeartbeatResponse { era: Some(generation), ..Default::default() });
        }
        let (mut unknown, mut noted, time) = (Vec::new(), Vec::new(), self.node.cluster_time());
        let mut vitals = message.volumes.iter().filter_map(|report| report.vitals.as_ref());
        let has_shortage = vitals.any(|vitals| vitals.shortage.is_some());
        let mut wake = Vec::new();
        let lag = transport::load::reported_lag(message.lag_millis);
        let mut has_own_volume = false;
        for report in message.volumes {
            let id = VolumeId(report.id);
            let is_known = map.volume(id).is_some_and(|v| {
                v.exists() && v.identity == report.identity && v.address == message.address
            });
            if !is_known {
                unknown.push(report.id);
                continue;
            }
            has_own_volume = true;
            // A volume that registered before the cluster's upgrade has no recorded starts or drive. Reporting it as
            // unknown makes it register again.
            let lacks_drive_record = |volume: &model::Volume| volume.standing.drive.is_none();
            if report.clock > 0
                && self.node.directory().feature_level() >= level::MAINTENANCE
                && map.volume(id).is_some_and(lacks_drive_record)
            {
                unknown.push(report.id);
            }
            let mut vitals: Vitals = report.vitals.map(Into::into).unwrap_or_default();
            let ahead = time
                .filter(|_| report.clock > 0)
                .map_or(0, |time| report.clock.wrapping_sub(time) as i64);
            vitals.clock_ahead_seconds = Some(ahead / 1_000_000)
                .filter(|seconds| seconds.abs() > CLOCK_SLACK_SECONDS)
                .unwrap_or(0);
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
            if self.node.registry.sleep.record(id, report.may_sleep, report.asleep) {
                wake.push(id.0);
            }
            if !report.damaged.is_empty() {
                self.node.workers.idle.note_activity();
            }
            let handled = self.accept_damage_reports(id, &report.damaged)?;
            noted.extend(
                handled.iter().map(|chunk| Noted { volume: id.0, chunk: chunk.to_string() }),
            );
        }
        // Volumes that reject one large upload are full for only two heartbeats, so record the rejection now.
        if has_shortage && self.node.registry.map().is_ok_and(|map| map.is_full()) {
            self.node.space.note_rejection();
        }
        // The volumes of another cluster remember other logs.
        let rollback = match has_own_volume {
            true => self.node.check_remembered(&message.remembered).await,
            false => Default::default(),
        };
        let scrub = self.node.registry.settings().of(Worker::Scrub);
        let scrub = Some(proto::convert::setting_to(Worker::Scrub, scrub));
        Ok(v1::HeartbeatResponse {
            epoch: map.epoch,
            unknown,
            time: time.unwrap_or(0),
            noted,
            wake,
            wakes_disks: self.node.directory().feature_level() >= level::DISK_SLEEP,
            scrub,
            era: Some(generation),
            to_remember: rollback.to_remember,
            rolled_back: rollback.is_rolled_back,
            minority: !self.node.is_in_majority(),
        })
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
        let level = self.node.directory().feature_level();
        if administrative == Administrative::Draining && level < level::MAINTENANCE {
            // Leaders of older releases would move nothing.
            self.node.directory().check_is_leader()?;
            return Err(cluster_needs_level(level::MAINTENANCE, level).into());
        }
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
            "volume {id} is up, so its chunks are not lost. Stop its server first, or use \
             --force; its chunks are then copied from it as long as it responds"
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
        let v1::RaiseLevelRequest { request_id, partition, level } = message;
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
        if partition.id() == PartitionId::DIRECTORY
            && level >= level::SUSPENSIONS
            && partition.feature_level() < level::SUSPENSIONS
        {
            partition.check_is_leader()?;
            self.suspend_grants_of_former_accounts().await?;
        }
        let data_dir = &self.node.config.data_dir;
        if partition.feature_level() < level && pre_upgrade_copy::copy_time(data_dir).is_some() {
            drop(partition.linearizable_view().await?);
            pre_upgrade_copy::raise_copy_time(
                data_dir,
                partition.time(self.node.now()).as_micros(),
            )
            .map_err(|error| {
                Error::invalid(format!(
                    "cannot set the time of the copy beside {}: {error}; make this server's \
                         user its owner",
                    data_dir.display()
                ))
            })?;
        }
        self.propose(partition, &request_id, Command::RaiseFeatureLevel { level }).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn confirm_clock(
        &self,
        message: v1::ConfirmClockRequest,
    ) -> Result<v1::Empty, RequestError> {
        let partition = self.node.partition(PartitionId(message.partition))?;
        let request = model::RequestId::try_from(&message.request_id[..])?;
        drop(partition.linearizable_view().await?);
        partition.confirm_clock(self.node.now(), Some(request)).await?;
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
        let small_bytes = self.announced_inline_limit();
        // Read after the map, so that the setting is never older than the epoch.
        let view = self.node.directory().local_view();
        let level = state::read::status(&*view)?.feature_level;
        let bind = state::read::policies_bind(&*view)?;
        // The list can be long, and the maps that daemons and clients keep fetching need none.
        let steps = if message.leader {
            self.node.directory().clock_steps(self.node.now())?
        } else {
            model::clock::ClockSteps::default()
        };
        let layout = self.node.registry.layout()?;
        let homes = layout.assignments.iter().map(|(id, assignment)| (*id, assignment.home.set));
        let further = homes.filter(|(_, set)| *set != SetId::FIRST);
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
            partition_sets: further.map(|(id, set)| (id.0, set.0)).collect(),
            policies_bind_all: bind == model::PoliciesBind::All,
            ..map.into()
        })
    }

    pub(crate) async fn get_status(
        &self,
        request: v1::GetStatusRequest,
    ) -> Result<v1::NodeStatus, RequestError> {
        let probed_links =
            if request.probe_links { Some(self.node.probe_links().await?) } else { None };
        let mut message = status_to_proto(
            self.node.status_with_queued_chunks().await?,
            self.node.config.audit.problem(),
            self.node.reports.vaults.recent(),
            self.node.workers.gateways.recent(),
        );
        message.log_time_ahead = self.node.log_time_ahead();
        message.overdue_bucket = self.node.overdue_bucket().unwrap_or_default();
        message.links = self.node.reports.links.recent();
        message.gateways = self.node.reports.gateways.recent();
        for replica in &mut message.replicas {
            let partition = self.node.partition(model::PartitionId(replica.partition));
            replica.stalled = partition.is_ok_and(|partition| partition.is_stalled());
        }
        message.policy_uses = self.node.policy_uses();
        message.probed_links = probed_links;
        message.host.clone_from(&self.node.config.host);
        if let Ok(map) = self.node.registry.map() {
            message.asleep = self.node.registry.sleep.asleep(&map).iter().map(|id| id.0).collect();
        }
        message.unresponsive_volumes =
            self.node.registry.unresponsive_volumes().iter().map(|id| id.0).collect();
        message.newer_volumes = self.node.registry.newer_volumes()?.iter().map(|id| id.0).collect();
        message.former_members = self.node.former_members.running();
        message.unresponsive_log = self.node.admission.hang_detector().is_unresponsive();
        message.slow_syncs = self.node.admission.loads.slow_syncs();
        message.copies = self.node.copies.status().map(crate::worker::status::copies_to_proto);
        message.offers_to_lead = self.node.offers_to_lead();
        Ok(message)
    }
}
