//! Cluster administration: the cluster map, volumes, policies and node status.

use crate::gateway_workers::GatewayReports;
use boxed::boxed;
use client::{
    Client, Error,
    admin::{Jobs, Replications},
    list_sites,
    rpc::metadata::{CallRoute, DIRECTORY, MAX_MESSAGE_BYTES, MetadataRpc, NodeChannel, call},
};
use diagnosis::{
    DiskStatus, GatewayWorker, Kind, NodeStatus, PolicyUse, Problem, RepairStatus, ReplicaStatus,
    SearchStatus, Survey, VaultStatus, WaitingStatus, Warning,
};
use futures::{StreamExt, stream};
use model::{
    AccountName, Administrative, ClusterMap, ContainerName, Node, NodeId, ObjectName, PartitionId,
    Policy, SetsReport, Version, Volume, VolumeId,
};
use proto::v1::{self, directory_client::DirectoryClient, upkeep_client::UpkeepClient};
use serde::Serialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::Instant;

/// The warnings about declarations that daemons could not apply; none if they cannot be read. `now` is the cluster
/// time. For the command line and the console.
#[boxed]
pub async fn declaration_warnings(client: &Client, now: u64) -> Vec<Warning> {
    let Ok(system) = model::SYSTEM_ACCOUNT.parse() else { return Vec::new() };
    match client.until(Cluster::of(client).status_deadline()).show_account(&system).await {
        Ok(account) => diagnosis::declarations::warnings(&account.properties, now),
        Err(_) => Vec::new(),
    }
}

/// The cluster administration API, from [`ClientExt::cluster`](crate::ClientExt::cluster).
#[derive(Clone)]
pub struct Cluster {
    pub(crate) metadata: Arc<MetadataRpc>,
}

/// A node's status, or the reason why there is none.
#[derive(Debug)]
pub struct NodeReport {
    /// The node.
    pub node: Node,
    /// The node's status.
    pub status: Result<NodeStatus, Error>,
}

/// Returns all problems that the cluster map and the nodes' reports reveal.
pub fn problems(map: &ClusterMap, reports: &[NodeReport]) -> Vec<Problem> {
    problems_naming_buckets(map, reports, &[])
}

fn problems_naming_buckets(
    map: &ClusterMap,
    reports: &[NodeReport],
    uses: &[PolicyUse],
) -> Vec<Problem> {
    let reports = reports.iter().map(|report| diagnosis::StatusResponse {
        node: report.node.id,
        status: report.status.as_ref().map_err(ToString::to_string),
    });
    diagnosis::problems_naming_buckets(map, &reports.collect::<Vec<_>>(), uses)
}

fn policy_use(message: &v1::PolicyUse) -> Option<PolicyUse> {
    Some(PolicyUse {
        policy: message.policy.parse().ok()?,
        account: message.account.parse().ok()?,
        bucket: message.container.parse().ok()?,
    })
}

/// An object version that is unreadable because too few of its chunks remain.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct LostObject {
    /// The account.
    pub account: AccountName,
    /// The container.
    pub container: ContainerName,
    /// The object's name.
    pub object: ObjectName,
    /// The version.
    pub version: Version,
}

/// Timeout of a status request. A healthy node responds from memory.
const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// The voters that set 0 needs before a node can join another set.
const MIN_SET_NODES: usize = 3;

/// Maximum number of nodes queried concurrently.
pub(crate) const MAX_CONCURRENT_NODES: usize = 16;

impl Cluster {
    #[inline]
    pub(crate) fn of(client: &Client) -> Self {
        Self { metadata: client.metadata().clone() }
    }

    /// Fetches the current map from the leader of the directory partition.
    #[boxed]
    pub async fn map(&self) -> Result<Arc<ClusterMap>, Error> {
        self.metadata.leader_map().await
    }

    /// Returns the client's cached map, which may come from any node and be about ten seconds old.
    #[boxed]
    pub async fn cached_map(&self) -> Result<Arc<ClusterMap>, Error> {
        self.metadata.map().await
    }

    /// Converts the local time `clock` to the cluster time, which governs the expiry of objects, tokens and
    /// signatures. Both are in microseconds since 1970. Returns `clock` unchanged unless the timestamp in the
    /// cluster map showed a skew of more than 5 s.
    #[inline]
    pub fn time(&self, clock: u64) -> u64 {
        self.metadata.time.correct(clock)
    }

    /// Returns the volumes, sorted by ID.
    #[boxed]
    pub async fn volumes(&self) -> Result<Vec<Volume>, Error> {
        Ok(self.map().await?.volumes.clone())
    }

    /// Fetches the status of every metadata node.
    ///
    /// # Errors
    /// Fails if the map is unavailable or the caller lacks permission.
    #[boxed]
    pub async fn status(&self) -> Result<Vec<NodeReport>, Error> {
        let nodes = self.metadata.map().await?.nodes.clone();
        let requests = nodes.into_iter().map(|node| async move {
            NodeReport { status: self.fetch_node_status(&node).await.map(node_status), node }
        });
        let mut reports: Vec<NodeReport> =
            stream::iter(requests).buffered(MAX_CONCURRENT_NODES).collect().await;
        let is_denied = |report: &NodeReport| matches!(report.status, Err(Error::Denied(_)));
        match reports.iter().position(is_denied).map(|at| reports.swap_remove(at).status) {
            Some(Err(error)) => Err(error),
            _ => Ok(reports),
        }
    }

    /// Like [`problems`], but names the buckets whose policy cannot be written, and the next step of a recovery.
    /// [`NodeStatus`] cannot hold those, so the nodes are then asked again.
    #[doc(hidden)]
    #[boxed]
    pub async fn problems(&self, map: &ClusterMap, reports: &[NodeReport]) -> Vec<Problem> {
        let mut found = self.problems_with_buckets(map, reports).await;
        let has_leaders = found.iter().all(|problem| problem.kind != Kind::NoLeader);
        if let Some(problem) = found.iter_mut().find(|problem| problem.kind == Kind::Recovering)
            && has_leaders
            && let Ok(Ok(Some(progress))) =
                tokio::time::timeout_at(self.status_deadline(), self.recovery_progress()).await
        {
            *problem = diagnosis::recovery_problem(progress.next_step().as_ref());
        }
        found
    }

    async fn problems_with_buckets(
        &self,
        map: &ClusterMap,
        reports: &[NodeReport],
    ) -> Vec<Problem> {
        let found = problems(map, reports);
        if found.iter().all(|problem| problem.kind != Kind::PolicyUnwritable) {
            return found;
        }
        let mut uses = BTreeSet::new();
        for report in reports {
            let Ok(status) = &report.status else { continue };
            let has_uses = status.replicas.iter().any(|replica| !replica.policies.is_empty());
            if has_uses && let Ok(status) = self.fetch_node_status(&report.node).await {
                uses.extend(status.policy_uses.iter().filter_map(policy_use));
            }
        }
        problems_naming_buckets(map, reports, &Vec::from_iter(uses))
    }

    /// The warnings about access control, links, gateways, log time, replication and replica sets, and about the audit
    /// logs of the nodes that responded to this client's survey.
    #[boxed]
    pub async fn access_warnings(&self, survey: &Survey) -> Vec<Warning> {
        let mut warnings = Vec::from_iter(survey.min_parity_warning());
        let mut vaults = BTreeMap::new();
        let mut log_time_ahead = 0;
        let mut workers = GatewayReports::default();
        let (nodes, statuses): (Vec<_>, Vec<_>) =
            self.refetch_statuses(survey).await.into_iter().unzip();
        warnings.extend(self.warnings_of_statuses(&survey.map, &statuses).await);
        for (node, status) in nodes.into_iter().zip(statuses) {
            log_time_ahead = log_time_ahead.max(status.log_time_ahead);
            warnings.extend(crate::copies::status_of(&status).and_then(|it| it.promise(survey)));
            if let Some(v1::node_status::Shares { disks, needed, trouble }) = status.shares {
                let trouble = Some(trouble).filter(|trouble| !trouble.is_empty());
                warnings.push(diagnosis::ShareStatus { disks, needed, trouble }.warning());
            }
            if !status.audit_trouble.is_empty() {
                warnings.push(Warning::AuditLogFailing { node, reason: status.audit_trouble });
            }
            for v1::VaultStatus { vault, gateway, failure, token_seconds } in status.vaults {
                let key = (vault.clone(), gateway.clone());
                vaults.insert(key, VaultStatus { vault, gateway, failure, token_seconds });
            }
            workers.add(status.gateway_workers);
        }
        warnings.extend(workers.into_list().iter().filter_map(GatewayWorker::warning));
        warnings.extend(vaults.into_values().filter_map(VaultStatus::warning));
        warnings.extend(Warning::of_log_time(log_time_ahead));
        // The listing fails without a leader, which the survey reports.
        let metadata = Arc::new(self.metadata.until(self.status_deadline()));
        if let Ok(clock) = crate::clock::fetch(&metadata).await {
            warnings.extend(Warning::of_clock_steps(&clock.steps));
        }
        if let Ok(listed) =
            Replications::list(&metadata, &[v1::list_replications_request::Kind::Sources]).await
        {
            warnings.extend(listed.sources.iter().flat_map(diagnosis::replication_warnings));
        }
        if let Ok(sites) = list_sites(&metadata, None).await {
            warnings.extend(sites.mirrors.into_iter().filter_map(Warning::of_account_mirror));
        }
        let jobs = Jobs { metadata };
        let mut last_job = None;
        while let Ok(mut page) = jobs.page(last_job.as_ref()).await
            && !page.is_empty()
        {
            warnings.extend(page.iter().filter_map(Warning::of_events));
            last_job = page.pop();
        }
        // The report waits for silent nodes. Spare a cluster with one set that delay.
        let nodes = &survey.map.nodes;
        let holds_partition = |node: &model::Node| {
            survey.map.partitions.iter().any(|partition| partition.members.contains(&node.id))
        };
        let has_one_set = nodes.len() <= MIN_SET_NODES
            || (nodes.len() < 2 * MIN_SET_NODES && nodes.iter().all(holds_partition));
        let needs_sets = !has_one_set || survey.nodes.len() >= nodes.len().max(MIN_SET_NODES);
        if needs_sets {
            let cluster = Self { metadata: Arc::new(self.metadata.until(self.status_deadline())) };
            warnings.extend(Warning::of_sets(&cluster.sets().await.unwrap_or_default()));
        }
        warnings
    }

    /// Like [`Self::sets`], but the report is empty unless the cluster has several replica sets.
    #[doc(hidden)]
    #[boxed]
    pub async fn sets_if_several(&self) -> Result<SetsReport, Error> {
        let nodes = self.map().await?.nodes.len();
        if nodes <= MIN_SET_NODES {
            return Ok(SetsReport::default());
        }
        let report = self.sets().await?;
        Ok(if report.sets.len() > 1 { report } else { SetsReport::default() })
    }

    /// Like [`Survey::host_named`], but also knows the names of the machines that have only metadata nodes.
    #[doc(hidden)]
    #[boxed]
    pub async fn host_named(&self, survey: &Survey, name: &str) -> Result<String, model::Error> {
        match survey.host_named(name) {
            Err(error) if error.kind == model::ErrorKind::NotFound => {
                let statuses = self.refetch_statuses(survey).await.into_iter();
                let hosts = statuses.map(|(address, status)| (address, status.host));
                survey.metadata_machine_named(name, &hosts.collect(), error)
            }
            named => named,
        }
    }

    /// The address and the whole status of each node that responded to a survey, and responds again.
    pub(crate) async fn refetch_statuses(&self, survey: &Survey) -> Vec<(String, v1::NodeStatus)> {
        let mut statuses = Vec::new();
        for node in &survey.map.nodes {
            if survey.nodes.iter().any(|status| status.id == node.id)
                && let Ok(status) = self.fetch_node_status(node).await
            {
                statuses.push((node.address.clone(), status));
            }
        }
        statuses
    }

    /// Sends the result of a check of a Vault to every metadata node that responds. For gateways, which repeat it.
    #[doc(hidden)]
    #[boxed]
    pub async fn report_vault(&self, status: &VaultStatus) -> Result<(), Error> {
        let VaultStatus { vault, gateway, failure, token_seconds } = status.clone();
        let request = v1::VaultStatus { vault, gateway, failure, token_seconds };
        self.send_to_every_node(|channel| {
            let request = request.clone();
            async move { UpkeepClient::new(channel).report_vault(request).await }
        })
        .await
    }

    /// The same for the remotes in a gateway's settings, each with the accounts that may use it.
    #[doc(hidden)]
    #[boxed]
    pub async fn report_remotes(
        &self,
        gateway: &str,
        remotes: &[(String, Vec<AccountName>)],
    ) -> Result<(), Error> {
        let remotes = remotes.iter().map(|(name, accounts)| v1::report_remotes_request::Remote {
            name: name.clone(),
            accounts: accounts.iter().map(AccountName::to_string).collect(),
        });
        let request =
            v1::ReportRemotesRequest { gateway: gateway.to_owned(), remotes: remotes.collect() };
        self.send_to_every_node(|channel| {
            let request = request.clone();
            async move { UpkeepClient::new(channel).report_remotes(request).await }
        })
        .await
    }

    pub(crate) async fn send_to_every_node<F>(
        &self,
        send: impl Fn(NodeChannel) -> F + Sync,
    ) -> Result<(), Error>
    where
        F: Future<Output = Result<tonic::Response<v1::Empty>, tonic::Status>> + Send,
    {
        let map = self.cached_map().await?;
        let send = &send;
        let attempts = Vec::from_iter(map.nodes.iter().map(|node| async move {
            self.metadata.attempt(&node.address, self.status_deadline(), send).await
        }));
        // `cairn cluster health` reports a node that does not respond.
        stream::iter(attempts).buffer_unordered(MAX_CONCURRENT_NODES).count().await;
        Ok(())
    }

    pub(crate) fn status_deadline(&self) -> Instant {
        self.metadata.call_deadline().min(Instant::now() + STATUS_TIMEOUT)
    }

    pub(crate) async fn fetch_node_status(&self, node: &Node) -> Result<v1::NodeStatus, Error> {
        self.request_node_status(node, v1::GetStatusRequest::default()).await
    }

    pub(crate) async fn request_node_status(
        &self,
        node: &Node,
        request: v1::GetStatusRequest,
    ) -> Result<v1::NodeStatus, Error> {
        let send = |channel| async move {
            DirectoryClient::new(channel)
                .max_decoding_message_size(MAX_MESSAGE_BYTES)
                .get_status(request)
                .await
        };
        let response = self.metadata.attempt(&node.address, self.status_deadline(), &send).await;
        let response = response.map_err(|failure| match failure.retryable {
            true => Error::unavailable(format!(
                "{} (ID {}; {}): start it, or restart it if it hangs; if it is lost, join a new \
                 node and run `cairn member replace {}`",
                diagnosis::words::format_silent_node(&node.address),
                node.id,
                failure.error,
                node.address
            )),
            false => failure.error.into(),
        })?;
        if response.id != node.id.0 {
            return Err(Error::unavailable(format!(
                "metadata node {0} (ID {1}) does not respond: a node with ID {2} listens there. If \
                 that node is its replacement, run `cairn member replace {0}`",
                node.address, node.id, response.id
            )));
        }
        Ok(response)
    }

    /// Returns the objects that repair found unreadable: too few chunks remain, unless a volume that is down returns.
    /// After a leader change, a partition needs some minutes to find its lost objects again.
    #[boxed]
    pub async fn lost_objects(&self) -> Result<Vec<LostObject>, Error> {
        self.list_lost_objects(v1::ListLostObjectsRequest::default()).await
    }

    /// Returns the objects that the last census (redundancy scan) found unreadable, including those that no repair has
    /// attempted yet.
    #[boxed]
    pub async fn unreadable_objects(&self) -> Result<Vec<LostObject>, Error> {
        let request = v1::ListLostObjectsRequest { counted: true, ..Default::default() };
        self.list_lost_objects(request).await
    }

    /// Returns the encrypted objects that no key opens, as of the last census: up to 10,000 of each partition.
    #[boxed]
    pub async fn objects_without_key(&self) -> Result<Vec<LostObject>, Error> {
        let request = v1::ListLostObjectsRequest { lost_keys_from: Some(0), ..Default::default() };
        self.list_lost_objects(request).await
    }

    /// Reads all pages of all partitions, each from the request `first` on.
    async fn list_lost_objects(
        &self,
        first: v1::ListLostObjectsRequest,
    ) -> Result<Vec<LostObject>, Error> {
        let mut lost_objects = BTreeSet::new();
        for partition in &self.map().await?.partitions {
            let mut next =
                v1::ListLostObjectsRequest { partition: partition.id.0, ..first.clone() };
            loop {
                let request = next.clone();
                let route = CallRoute::Partition(partition.id);
                let page =
                    call!(self.metadata, route, Read, DirectoryClient::list_lost_objects, request)
                        .await?;
                for object in page.objects {
                    lost_objects.insert(LostObject {
                        account: object.account.parse()?,
                        container: object.container.parse()?,
                        object: object.object.parse()?,
                        version: Version(object.version),
                    });
                }
                (next.after, next.lost_keys_from) = (page.next, page.lost_keys_next);
                if next.after.is_none() && next.lost_keys_from.is_none() {
                    break;
                }
            }
        }
        Ok(lost_objects.into_iter().collect())
    }

    /// Sets a volume's administrative state.
    #[boxed]
    pub async fn set_volume(
        &self,
        volume: VolumeId,
        administrative: Administrative,
    ) -> Result<(), Error> {
        self.change_volume(volume, administrative, false).await
    }

    /// Marks a volume out, so that its chunks are rebuilt elsewhere. Fails with a conflict if the volume is up,
    /// unless `force` is set.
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
        call!(self.metadata, DIRECTORY, Write, DirectoryClient::set_volume, request).await?;
        Ok(())
    }

    /// Stops the placement of new chunks on a volume.
    #[boxed]
    pub async fn lock_volume(&self, volume: VolumeId) -> Result<(), Error> {
        self.set_volume(volume, Administrative::Locked).await
    }

    /// Allows new chunks on a volume again.
    #[boxed]
    pub async fn unlock_volume(&self, volume: VolumeId) -> Result<(), Error> {
        self.set_volume(volume, Administrative::In).await
    }

    /// Adds a storage policy, or replaces the policy with the same name. `make_default` makes it the cluster's default.
    #[boxed]
    pub async fn set_policy(&self, policy: Policy, make_default: bool) -> Result<(), Error> {
        let request = v1::SetPolicyRequest {
            request_id: self.metadata.request_id(),
            policy: Some(policy.checked()?.into()),
            make_default,
        };
        call!(self.metadata, DIRECTORY, Write, DirectoryClient::set_policy, request).await?;
        Ok(())
    }

    /// Like `set_policy`, and also sets or clears the policy's volume class. Existing objects are not moved.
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
        call!(self.metadata, DIRECTORY, Write, DirectoryClient::set_policy_class, request).await?;
        Ok(())
    }
}

fn node_status(message: v1::NodeStatus) -> NodeStatus {
    let disk = |disk: v1::node_status::Disk| DiskStatus {
        free: disk.free,
        reserve: disk.reserve,
        low: disk.low,
        hangs: disk.hangs,
        frees_space: disk.frees_space,
    };
    NodeStatus {
        id: NodeId(message.id),
        version: message.version,
        replicas: message.replicas.into_iter().map(replica_status).collect(),
        unheard: message.unheard.into_iter().map(VolumeId).collect(),
        left_out: message.left_out,
        highest_level: message.highest_level,
        recovering: message.recovering,
        trouble: (!message.trouble.is_empty()).then_some(message.trouble),
        disk: message.disk.map(disk),
    }
}

fn replica_status(replica: v1::node_status::Replica) -> ReplicaStatus {
    let search = |message: v1::node_status::Search| SearchStatus {
        volume: VolumeId(message.volume),
        done: message.done,
        permille: message.permille,
        versions: message.versions,
        chunks: message.chunks,
        left: message.left.unwrap_or(0),
        more: message.more,
    };
    ReplicaStatus {
        partition: PartitionId(replica.partition),
        state: replica.state,
        leader: replica.leader.map(NodeId),
        term: replica.term,
        last_log: replica.last_log,
        applied: replica.applied,
        snapshot: replica.snapshot,
        deletions_queued: replica.deletions_queued,
        repairs_queued: replica.repairs_queued,
        repairs: replica.repairs.map(repair_status),
        searches: replica.searches.into_iter().map(search).collect(),
        level: replica.level,
        waiting: replica.waiting.map(waiting_status),
        policies: replica.policies.iter().filter_map(|name| name.parse().ok()).collect(),
    }
}

fn waiting_status(message: v1::node_status::Waiting) -> WaitingStatus {
    let v1::node_status::Waiting { contents, bytes, oldest_seconds, trouble } = message;
    WaitingStatus {
        contents,
        bytes,
        oldest_seconds,
        trouble: (!trouble.is_empty()).then_some(trouble),
    }
}

fn repair_status(message: v1::node_status::Repairs) -> RepairStatus {
    let non_empty = |text: String| (!text.is_empty()).then_some(text);
    RepairStatus {
        repaired: message.repaired,
        failed: message.failed,
        bytes: message.bytes,
        bytes_per_second: message.bytes_per_second,
        active: message.active,
        postponed: message.postponed,
        paused: non_empty(message.paused),
        trouble: non_empty(message.trouble),
        without_target: message.without_target,
        unreadable: message.unreadable,
    }
}
