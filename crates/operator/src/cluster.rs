//! Cluster administration: the cluster map, volumes, policies and node status.

use boxed::boxed;
use client::{
    Client, Error,
    rpc::metadata::{AttemptError, MetadataRpc},
};
use diagnosis::{Finding, NodeStatus, Survey, VaultStatus};
use futures::{StreamExt, future::join_all, stream};
use model::{
    AccountName, Administrative, ClusterMap, Node, Policy, SetsReport, Volume, VolumeId,
    report::LostObject,
};
use proto::v1;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::Instant;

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
pub fn problems(map: &ClusterMap, reports: &[NodeReport]) -> Vec<Finding> {
    let reports = reports.iter().map(|report| diagnosis::StatusResponse {
        node: report.node.id,
        status: report.status.as_ref().map_err(ToString::to_string),
    });
    diagnosis::problems(map, &reports.collect::<Vec<_>>())
}

/// Gives a survey the statuses of the nodes that responded, and the problems that follow from all reports.
pub(crate) fn add_statuses(survey: &mut Survey, reports: &[NodeReport]) {
    survey.problems = problems(&survey.map, reports);
    survey.nodes = reports.iter().flat_map(|report| &report.status).cloned().collect();
}

/// Timeout of a status request. A healthy node responds from memory.
const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// The voters that set 0 needs before a node can join another set.
pub(crate) const MIN_SET_NODES: usize = 3;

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
        self.status_of(&*self.metadata.map().await?).await
    }

    /// The status of every metadata node in a map.
    #[boxed]
    pub(crate) async fn status_of(&self, map: &ClusterMap) -> Result<Vec<NodeReport>, Error> {
        let requests = map.nodes.clone().into_iter().map(|node| async move {
            let status = self.request_node_status(&node, v1::GetStatusRequest::default()).await;
            NodeReport { status, node }
        });
        let mut reports: Vec<NodeReport> =
            stream::iter(requests).buffered(MAX_CONCURRENT_NODES).collect().await;
        let is_denied = |report: &NodeReport| matches!(report.status, Err(Error::Denied(_)));
        match reports.iter().position(is_denied).map(|at| reports.swap_remove(at).status) {
            Some(Err(error)) => Err(error),
            _ => Ok(reports),
        }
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
    pub fn host_named(survey: &Survey, name: &str) -> Result<String, model::Error> {
        match survey.host_named(name) {
            Err(error) if error.kind == model::ErrorKind::NotFound => {
                let hosts = survey.nodes.iter().filter_map(|status| {
                    Some((survey.map.node(status.id)?.address.clone(), status.host.clone()))
                });
                survey.metadata_machine_named(name, &hosts.collect(), error)
            }
            named => named,
        }
    }

    /// Sends the result of a check of a Vault to every metadata node that responds. For gateways, which repeat it.
    #[doc(hidden)]
    #[boxed]
    pub async fn report_vault(&self, status: &VaultStatus) -> Result<(), Error> {
        self.send_to_every_node(|node, end| self.metadata.report_vault(node, end, status.clone()))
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
        self.send_to_every_node(|node, end| {
            self.metadata.report_remotes(node, end, request.clone())
        })
        .await
    }

    /// `send` gets a node's address and a deadline.
    pub(crate) async fn send_to_every_node<F>(
        &self,
        send: impl Fn(String, Instant) -> F,
    ) -> Result<(), Error>
    where
        F: Future<Output = Result<(), AttemptError>>,
    {
        let map = self.cached_map().await?;
        let attempts =
            map.nodes.iter().map(|node| send(node.address.clone(), self.status_deadline()));
        // `cairn cluster health` reports a node that does not respond.
        join_all(Vec::from_iter(attempts)).await;
        Ok(())
    }

    pub(crate) fn status_deadline(&self) -> Instant {
        self.metadata.call_deadline().min(Instant::now() + STATUS_TIMEOUT)
    }

    pub(crate) async fn request_node_status(
        &self,
        node: &Node,
        request: v1::GetStatusRequest,
    ) -> Result<NodeStatus, Error> {
        let response =
            self.metadata.get_status(&node.address, self.status_deadline(), request).await;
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
        if response.id != node.id {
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
                let page = self.metadata.list_lost_objects(next.clone()).await?;
                for object in page.objects {
                    lost_objects.insert(LostObject::try_from(object)?);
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
        self.metadata.set_volume(request).await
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
        self.metadata.set_policy(request).await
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
        self.metadata.set_policy_class(request).await
    }
}
