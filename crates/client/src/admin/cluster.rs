//! The cluster as a whole: its map, its volumes, its nodes.

use crate::{
    Error,
    metadata::{MAX_MESSAGE_BYTES, Metadata, Route, ask},
};
use boxed::boxed;
use diagnosis::{
    DiskStatus, NodeStatus, Problem, RepairStatus, ReplicaStatus, SearchStatus, WaitingStatus,
};
use futures::{StreamExt, stream};
use model::{
    AccountName, Administrative, ClusterMap, ContainerName, Node, NodeId, ObjectName, PartitionId,
    Policy, Version, Volume, VolumeId,
};
use proto::v1::{self, directory_client::DirectoryClient};
use serde::Serialize;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::Instant;

/// The calls of operators. From [`Client::cluster`](crate::Client::cluster).
#[derive(Clone)]
pub struct Cluster {
    pub(crate) metadata: Arc<Metadata>,
}

/// A node's status, or the reason why there is none.
#[derive(Debug)]
pub struct NodeReport {
    /// The node.
    pub node: Node,
    /// Its status.
    pub status: Result<NodeStatus, Error>,
}

/// Everything that is wrong with a cluster, by its map and the reports of its nodes.
pub fn problems(map: &ClusterMap, reports: &[NodeReport]) -> Vec<Problem> {
    let reports = reports.iter().map(|report| diagnosis::Report {
        node: report.node.id,
        status: report.status.as_ref().map_err(ToString::to_string),
    });
    diagnosis::problems(map, &reports.collect::<Vec<_>>())
}

/// A version of an object that has too few chunks left to be read.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct LostObject {
    /// Its account.
    pub account: AccountName,
    /// Its container.
    pub container: ContainerName,
    /// Its name.
    pub object: ObjectName,
    /// Its version.
    pub version: Version,
}

pub(crate) const DIRECTORY: Route = Route::Partition(PartitionId::DIRECTORY);

/// How long a node may take to say how it is: a healthy one answers from memory.
const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// Nodes asked at the same time.
pub(crate) const NODES_AT_ONCE: usize = 16;

impl Cluster {
    /// The map as the directory's leader has it now.
    #[boxed]
    pub async fn map(&self) -> Result<Arc<ClusterMap>, Error> {
        let (request, asked) = (v1::GetMapRequest { leader: true }, Instant::now());
        let answer =
            ask!(self.metadata, DIRECTORY, Read, DirectoryClient::get_map, request).await?;
        self.metadata.remember(answer, asked)
    }

    /// The map as any node last saw it, at most about ten seconds old.
    #[boxed]
    pub async fn cached_map(&self) -> Result<Arc<ClusterMap>, Error> {
        self.metadata.map().await
    }

    /// The time by which the cluster judges when objects, tokens and signatures expire, where a
    /// clock of this machine reads `clock`; both in microseconds since 1970. That is `clock` itself,
    /// unless the map, which tells the time, showed that it is more than 5 s off.
    pub fn time(&self, clock: u64) -> u64 {
        self.metadata.time.correct(clock)
    }

    /// The volumes, in the order of their numbers.
    #[boxed]
    pub async fn volumes(&self) -> Result<Vec<Volume>, Error> {
        Ok(self.map().await?.volumes.clone())
    }

    /// How every metadata node is, as it says itself.
    ///
    /// # Errors
    /// No map can be had, or the caller may not ask.
    #[boxed]
    pub async fn status(&self) -> Result<Vec<NodeReport>, Error> {
        let nodes = self.metadata.map().await?.nodes.clone();
        let asking = nodes
            .into_iter()
            .map(|node| async move { NodeReport { status: self.status_of(&node).await, node } });
        let mut reports: Vec<NodeReport> =
            stream::iter(asking).buffered(NODES_AT_ONCE).collect().await;
        let denied = |report: &NodeReport| matches!(report.status, Err(Error::Denied(_)));
        match reports.iter().position(denied).map(|at| reports.swap_remove(at).status) {
            Some(Err(error)) => Err(error),
            _ => Ok(reports),
        }
    }

    pub(crate) fn end_of_status(&self) -> Instant {
        self.metadata.end_of_call().min(Instant::now() + STATUS_TIMEOUT)
    }

    async fn status_of(&self, node: &Node) -> Result<NodeStatus, Error> {
        let send = |channel| async move {
            DirectoryClient::new(channel)
                .max_decoding_message_size(MAX_MESSAGE_BYTES)
                .get_status(v1::GetStatusRequest {})
                .await
        };
        let answer = self.metadata.attempt(&node.address, self.end_of_status(), &send).await;
        let answer = answer.map_err(|refusal| match refusal.repeat {
            true => Error::unavailable(format!(
                "metadata node {} does not answer ({}): see whether it runs and can be reached, \
                 and restart it if it hangs; if it is lost, `cairn member replace` puts another in its place",
                node.id, refusal.error
            )),
            false => refusal.error.into(),
        })?;
        if answer.id != node.id.0 {
            return Err(Error::unavailable(format!(
                "metadata node {} does not answer: node {} listens at {}. If that one takes its place, run \
                 `cairn member replace {2}`",
                node.id, answer.id, node.address
            )));
        }
        Ok(node_status(answer))
    }

    /// The objects that have too few chunks left to be read, unless a volume that is down comes
    /// back. A partition whose leader changed finds its own again within minutes.
    #[boxed]
    pub async fn lost_objects(&self) -> Result<Vec<LostObject>, Error> {
        self.list_lost(false).await
    }

    /// The objects that the last count could not read, also those that no repair has tried yet.
    #[boxed]
    pub async fn unreadable_objects(&self) -> Result<Vec<LostObject>, Error> {
        self.list_lost(true).await
    }

    async fn list_lost(&self, counted: bool) -> Result<Vec<LostObject>, Error> {
        let mut lost = BTreeSet::new();
        for partition in &self.map().await?.partitions {
            let mut after = None;
            loop {
                let request =
                    v1::ListLostObjectsRequest { partition: partition.id.0, after, counted };
                let route = Route::Partition(partition.id);
                let page =
                    ask!(self.metadata, route, Read, DirectoryClient::list_lost_objects, request)
                        .await?;
                for object in page.objects {
                    lost.insert(LostObject {
                        account: object.account.parse()?,
                        container: object.container.parse()?,
                        object: object.object.parse()?,
                        version: Version(object.version),
                    });
                }
                after = page.next;
                if after.is_none() {
                    break;
                }
            }
        }
        Ok(lost.into_iter().collect())
    }

    /// Sets what is wanted of a volume.
    #[boxed]
    pub async fn set_volume(
        &self,
        volume: VolumeId,
        administrative: Administrative,
    ) -> Result<(), Error> {
        self.change_volume(volume, administrative, false).await
    }

    /// Says that a volume is lost: its chunks are made anew elsewhere. Refused (conflict) for one
    /// that is up, unless forced.
    #[boxed]
    pub async fn rebuild_volume(&self, volume: VolumeId, force: bool) -> Result<(), Error> {
        self.change_volume(volume, Administrative::Out, force).await
    }

    async fn change_volume(
        &self,
        volume: VolumeId,
        administrative: Administrative,
        force: bool,
    ) -> Result<(), Error> {
        let request = v1::SetVolumeRequest {
            request_id: self.metadata.request_id(),
            id: volume.0,
            administrative: v1::Administrative::from(administrative).into(),
            force,
        };
        ask!(self.metadata, DIRECTORY, Write, DirectoryClient::set_volume, request).await?;
        Ok(())
    }

    /// Keeps new chunks off a volume.
    #[boxed]
    pub async fn lock_volume(&self, volume: VolumeId) -> Result<(), Error> {
        self.set_volume(volume, Administrative::Locked).await
    }

    /// Lets a volume take chunks again.
    #[boxed]
    pub async fn unlock_volume(&self, volume: VolumeId) -> Result<(), Error> {
        self.set_volume(volume, Administrative::In).await
    }

    /// Adds a policy or replaces the one of its name, and makes it the default on request.
    #[boxed]
    pub async fn set_policy(&self, policy: Policy, make_default: bool) -> Result<(), Error> {
        let request = v1::SetPolicyRequest {
            request_id: self.metadata.request_id(),
            policy: Some(policy.checked()?.into()),
            make_default,
        };
        ask!(self.metadata, DIRECTORY, Write, DirectoryClient::set_policy, request).await?;
        Ok(())
    }

    /// The same, and gives the policy a class of volumes, or none. Stored objects stay where they are.
    #[boxed]
    pub async fn set_policy_class(
        &self,
        policy: Policy,
        class: Option<&model::Class>,
        make_default: bool,
    ) -> Result<(), Error> {
        let (request_id, policy) = (self.metadata.request_id(), Some(policy.checked()?.into()));
        let policy = Some(v1::SetPolicyRequest { request_id, policy, make_default });
        let request = v1::SetPolicyClassRequest { policy, class: class.map(ToString::to_string) };
        ask!(
            self.metadata,
            DIRECTORY,
            Write,
            DirectoryClient::set_policy_class,
            request,
            crate::level::MEMBERS
        )
        .await?;
        Ok(())
    }
}

fn node_status(m: v1::NodeStatus) -> NodeStatus {
    let disk = |disk: v1::node_status::Disk| DiskStatus {
        free: disk.free,
        reserve: disk.reserve,
        low: disk.low,
        hangs: disk.hangs,
    };
    NodeStatus {
        id: NodeId(m.id),
        version: m.version,
        replicas: m.replicas.into_iter().map(replica_status).collect(),
        unheard: m.unheard.into_iter().map(VolumeId).collect(),
        left_out: m.left_out,
        highest_level: m.highest_level,
        recovering: m.recovering,
        trouble: (!m.trouble.is_empty()).then_some(m.trouble),
        disk: m.disk.map(disk),
    }
}

fn replica_status(r: v1::node_status::Replica) -> ReplicaStatus {
    let search = |m: v1::node_status::Search| SearchStatus {
        volume: VolumeId(m.volume),
        done: m.done,
        permille: m.permille,
        versions: m.versions,
        chunks: m.chunks,
        left: m.left.unwrap_or(0),
        // A node of an older version does not count them: any entry of the queue may be one.
        more: m.left.map_or(r.repairs_queued > 0, |_| m.more),
    };
    ReplicaStatus {
        partition: PartitionId(r.partition),
        state: r.state,
        leader: r.leader.map(NodeId),
        term: r.term,
        last_log: r.last_log,
        applied: r.applied,
        snapshot: r.snapshot,
        deletions_queued: r.deletions_queued,
        repairs_queued: r.repairs_queued,
        repairs: r.repairs.map(repair_status),
        searches: r.searches.into_iter().map(search).collect(),
        level: r.level,
        waiting: r.waiting.map(waiting_status),
        policies: r.policies.iter().filter_map(|name| name.parse().ok()).collect(),
    }
}

fn waiting_status(m: v1::node_status::Waiting) -> WaitingStatus {
    let v1::node_status::Waiting { contents, bytes, oldest_seconds, trouble } = m;
    WaitingStatus {
        contents,
        bytes,
        oldest_seconds,
        trouble: (!trouble.is_empty()).then_some(trouble),
    }
}

fn repair_status(m: v1::node_status::Repairs) -> RepairStatus {
    let said = |text: String| (!text.is_empty()).then_some(text);
    RepairStatus {
        repaired: m.repaired,
        failed: m.failed,
        bytes: m.bytes,
        bytes_per_second: m.bytes_per_second,
        active: m.active,
        postponed: m.postponed,
        paused: said(m.paused),
        trouble: said(m.trouble),
        without_target: m.without_target,
        unreadable: m.unreadable,
    }
}
