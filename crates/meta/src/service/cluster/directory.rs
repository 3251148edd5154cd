//! The `Directory` service.

use super::{Services, mismatched, refuse, status::status_to};
use crate::partition::Refusal;
use model::{
    Administrative, ChunkName, ClusterId, ClusterMap, Error, ErrorKind, PartitionId, Policy,
    Subject, Vitals, VolumeId, VolumeReport, Worker,
};
use proto::v1::{self, directory_server::Directory, heartbeat_response::Noted};
use state::{Answer, Command, FEATURE_LEVEL, OpenVolume, RegisterVolume, UPKEEP_LEVEL};
use std::{collections::BTreeSet, sync::Arc};
use tonic::{Request, Response, Status};

/// A chunk server whose clock is further off is named.
const CLOCK_SLACK_SECONDS: i64 = 5;

impl Services {
    async fn map(&self, leader: bool) -> Result<Arc<ClusterMap>, Refusal> {
        if leader {
            drop(self.0.directory().read().await?);
        }
        Ok(self.0.0.registry.map()?)
    }

    async fn register(
        &self,
        message: v1::RegisterVolumeRequest,
    ) -> Result<v1::RegisterVolumeResponse, Refusal> {
        let map = self.map(true).await?;
        if !message.cluster.is_empty() {
            let cluster = ClusterId::try_from(&message.cluster[..])?;
            if cluster != map.cluster {
                return Err(Error::new(
                    ErrorKind::Conflict,
                    Subject::Volume,
                    format!(
                        "the volume belongs to cluster {cluster}, this is cluster {}",
                        map.cluster
                    ),
                )
                .into());
            }
        }
        if message.era != self.0.0.registry.era()? {
            let why = "the cluster was restored, and the volume obeys another era: see `cairn recovery show`";
            return Err(Error::new(ErrorKind::Unavailable, Subject::Volume, why).into());
        }
        if message.identity.len() != 32 || !message.identity.bytes().all(|b| b.is_ascii_hexdigit())
        {
            return Err(Error::invalid("a volume's identity is 32 hexadecimal digits").into());
        }
        // A volume that is heard of elsewhere cannot turn up here as well: a copied disk.
        let known = map.volumes.iter().find(|v| v.identity == message.identity);
        // Only heartbeats count, not the logged state: after a restart under another address all
        // volumes were up at the former one.
        let heard_elsewhere =
            known.is_some_and(|v| v.address != message.address && self.0.0.registry.hears(v.id));
        if heard_elsewhere {
            let there = known.map_or("", |v| &v.address);
            // Not for good: a server that crashed and came back elsewhere is heard of at its old
            // address for a little longer. A copied disk is never let in.
            return Err(Error::new(
                ErrorKind::Unavailable,
                Subject::Volume,
                format!(
                    "the volume was heard of at {there} a moment ago; it is taken over once it is \
                     silent there, and two copies of a volume must not run"
                ),
            )
            .into());
        }
        let volume = RegisterVolume {
            identity: message.identity,
            address: message.address,
            location: message.location.parse()?,
            capacity: message.capacity,
            free: message.free,
            // Nothing is heard of it elsewhere, as was just seen.
            take_over: true,
        };
        let kind = message.kind.map(model::VolumeKind::try_from).transpose()?;
        let kind = kind
            .filter(|it| it.class.is_some() || known.is_some_and(|known| known.class().is_some()));
        let volume = Box::new(OpenVolume {
            volume,
            starts: message.starts,
            drive: message.drive.map(Into::into),
        });
        // A bucket says with its first heartbeat whether it takes chunks.
        let trouble = kind
            .as_ref()
            .is_some_and(|it| it.remote)
            .then(|| "its server has just started".to_owned());
        let command = match kind {
            Some(kind) => Command::OpenKind { volume, kind },
            None if self.0.directory().level() >= UPKEEP_LEVEL => Command::OpenVolume(volume),
            None => Command::RegisterVolume(volume.volume),
        };
        let answer = self.propose(self.0.directory(), &message.request_id, command).await?;
        let Answer::Volume { id } = answer else { return Err(mismatched(answer)) };
        let report = VolumeReport {
            id,
            capacity: message.capacity,
            free: message.free,
            score: if trouble.is_some() { 0 } else { 100 },
            failed: None,
            vitals: Vitals { trouble, ..Vitals::default() },
        };
        self.0.0.registry.hear(report);
        Ok(v1::RegisterVolumeResponse { id: id.0, cluster: map.cluster.0.to_vec() })
    }

    fn hear(&self, message: v1::HeartbeatRequest) -> Result<v1::HeartbeatResponse, Error> {
        let map = self.0.0.registry.logged()?;
        let era = self.0.era(&map)?;
        if message.era != era.number {
            return Ok(v1::HeartbeatResponse { era: Some(era), ..Default::default() });
        }
        self.0.0.registry.hear_left_out(&message.address, message.left_out);
        let (mut unknown, mut noted, time) = (Vec::new(), Vec::new(), self.0.cluster_time());
        for report in message.volumes {
            let id = VolumeId(report.id);
            let is_known = map.volume(id).is_some_and(|v| {
                v.exists() && v.identity == report.identity && v.address == message.address
            });
            if !is_known {
                unknown.push(report.id);
                continue;
            }
            // It registered before the cluster was raised, so its starts and its disk are not recorded.
            let is_unopened = |it: &model::Volume| it.standing.drive.is_none();
            if report.clock > 0
                && self.0.directory().level() >= UPKEEP_LEVEL
                && map.volume(id).is_some_and(is_unopened)
            {
                unknown.push(report.id);
            }
            let mut vitals: Vitals = report.vitals.map(Into::into).unwrap_or_default();
            let ahead = time
                .filter(|_| report.clock > 0)
                .map_or(0, |time| report.clock.wrapping_sub(time) as i64);
            vitals.clock_ahead_seconds =
                Some(ahead / 1_000_000).filter(|it| it.abs() > CLOCK_SLACK_SECONDS).unwrap_or(0);
            self.0.0.registry.hear(VolumeReport {
                id,
                capacity: report.capacity,
                free: report.free,
                score: report.score.min(100) as u8,
                failed: (!report.failed.is_empty()).then_some(report.failed),
                vitals,
            });
            let dealt_with = self.hear_damage(id, &report.damaged)?;
            noted.extend(dealt_with.iter().map(|it| Noted { volume: id.0, chunk: it.to_string() }));
        }
        let scrub = self.0.0.registry.settings().of(Worker::Scrub);
        let scrub = Some(proto::convert::setting_to(Worker::Scrub, scrub));
        Ok(v1::HeartbeatResponse {
            epoch: map.epoch,
            unknown,
            time: time.unwrap_or(0),
            noted,
            scrub,
            era: Some(era),
            minority: !self.0.is_in_majority(),
        })
    }

    /// Takes in a scrub's finds in the partitions that this node leads; answers those that are dealt with.
    fn hear_damage(
        &self,
        volume: VolumeId,
        finds: &[String],
    ) -> Result<BTreeSet<ChunkName>, Error> {
        let inbox = &self.0.0.board.inbox;
        let noted = inbox.take_noted(volume);
        for find in finds {
            let chunk: ChunkName = find.parse()?;
            let partition = self.0.of_slot(chunk.blob.slot())?;
            if partition.leads() && !noted.contains(&chunk) {
                inbox.add(partition.id(), (chunk, volume));
            }
        }
        Ok(noted)
    }

    async fn set_volume_state(&self, message: v1::SetVolumeRequest) -> Result<v1::Empty, Refusal> {
        let administrative = Administrative::try_from(message.administrative())?;
        let level = self.0.directory().level();
        if administrative == Administrative::Draining && level < UPKEEP_LEVEL {
            // Leaders of older releases would move nothing.
            self.0.directory().check_leads()?;
            return Err(super::needs_level(UPKEEP_LEVEL, level).into());
        }
        if administrative == Administrative::Out && !message.force {
            self.check_lost(VolumeId(message.id)).await?;
        }
        let command = Command::SetAdministrative { volume: VolumeId(message.id), administrative };
        self.propose(self.0.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    /// A volume that answers is not lost: it is better to move its chunks than to rebuild them.
    async fn check_lost(&self, id: VolumeId) -> Result<(), Refusal> {
        let map = self.map(true).await?;
        let up = map.volume(id).is_some_and(|v| v.liveness == model::Liveness::Up);
        if !up {
            return Ok(());
        }
        let message = format!(
            "volume {id} is up: its chunks are not lost. Stop its server first, or force it, and \
             its chunks are copied from it as long as it answers"
        );
        Err(Error::new(ErrorKind::Conflict, Subject::Volume, message).into())
    }

    async fn set_cluster_policy(
        &self,
        message: v1::SetPolicyRequest,
    ) -> Result<v1::Empty, Refusal> {
        let policy = message.policy.ok_or_else(|| Error::invalid("the policy is missing"))?;
        let policy = Policy::try_from(policy)?;
        let command = Command::SetPolicy { policy, make_default: message.make_default };
        self.propose(self.0.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    async fn set_class(&self, message: v1::SetPolicyClassRequest) -> Result<v1::Empty, Refusal> {
        let v1::SetPolicyRequest { request_id, policy, make_default } =
            message.policy.unwrap_or_default();
        let policy = Policy::try_from(policy.unwrap_or_default())?;
        let class = message.class.map(|it| it.parse()).transpose()?;
        self.propose(
            self.0.directory(),
            &request_id,
            Command::SetPolicyClass { policy, class, make_default },
        )
        .await?;
        Ok(v1::Empty {})
    }

    async fn raise(&self, message: v1::RaiseLevelRequest) -> Result<v1::Empty, Refusal> {
        let v1::RaiseLevelRequest { request_id, partition, level } = message;
        if level > FEATURE_LEVEL {
            return Err(Error::invalid(format!(
                "metadata node {} knows feature levels up to {FEATURE_LEVEL}, not {level}: install \
                 the newer release there first",
                self.0.id()
            ))
            .into());
        }
        let partition = self.0.partition(PartitionId(partition))?;
        self.propose(partition, &request_id, Command::RaiseFeatureLevel { level }).await?;
        Ok(v1::Empty {})
    }
}

#[tonic::async_trait]
impl Directory for Services {
    async fn raise_level(
        &self,
        request: Request<v1::RaiseLevelRequest>,
    ) -> Result<Response<v1::Empty>, Status> {
        self.raise(request.into_inner()).await.map(Response::new).map_err(refuse)
    }

    async fn get_map(
        &self,
        request: Request<v1::GetMapRequest>,
    ) -> Result<Response<v1::ClusterMap>, Status> {
        let map = self.map(request.into_inner().leader).await.map_err(refuse)?;
        let time = self.0.cluster_time().unwrap_or(0);
        let small_bytes = self.announced_small_bytes();
        Ok(Response::new(v1::ClusterMap { time, small_bytes, ..ClusterMap::clone(&map).into() }))
    }

    async fn register_volume(
        &self,
        request: Request<v1::RegisterVolumeRequest>,
    ) -> Result<Response<v1::RegisterVolumeResponse>, Status> {
        self.register(request.into_inner()).await.map(Response::new).map_err(refuse)
    }

    async fn register_volume_kind(
        &self,
        request: Request<v1::RegisterVolumeRequest>,
    ) -> Result<Response<v1::RegisterVolumeResponse>, Status> {
        self.register_volume(request).await
    }

    async fn set_policy_class(
        &self,
        request: Request<v1::SetPolicyClassRequest>,
    ) -> Result<Response<v1::Empty>, Status> {
        self.set_class(request.into_inner()).await.map(Response::new).map_err(refuse)
    }

    async fn heartbeat(
        &self,
        request: Request<v1::HeartbeatRequest>,
    ) -> Result<Response<v1::HeartbeatResponse>, Status> {
        self.hear(request.into_inner()).map(Response::new).map_err(refuse)
    }

    async fn set_volume(
        &self,
        request: Request<v1::SetVolumeRequest>,
    ) -> Result<Response<v1::Empty>, Status> {
        self.set_volume_state(request.into_inner()).await.map(Response::new).map_err(refuse)
    }

    async fn set_policy(
        &self,
        request: Request<v1::SetPolicyRequest>,
    ) -> Result<Response<v1::Empty>, Status> {
        self.set_cluster_policy(request.into_inner()).await.map(Response::new).map_err(refuse)
    }

    async fn get_status(
        &self,
        _: Request<v1::GetStatusRequest>,
    ) -> Result<Response<v1::NodeStatus>, Status> {
        let status = self.0.status().map_err(refuse)?;
        Ok(Response::new(status_to(status)))
    }

    async fn list_lost_objects(
        &self,
        request: Request<v1::ListLostObjectsRequest>,
    ) -> Result<Response<v1::ListLostObjectsResponse>, Status> {
        self.lost_objects(request.into_inner()).await.map(Response::new).map_err(refuse)
    }
}
