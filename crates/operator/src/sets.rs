//! Replica sets of metadata nodes, and the moves of partitions between them.

use crate::cluster::Cluster;
use boxed::boxed;
use client::{
    Error,
    rpc::metadata::{CallRoute, call},
};
use futures::future::join_all;
use model::{ErrorKind, PartitionId, SetId, SetsReport};
use proto::v1::{
    self,
    change_sets_request::{Change, Move},
    metadata_client::MetadataClient,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// How long a partition may take to show that it serves: longer than an election.
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);

/// A request to change the replica sets. Repeating one changes nothing more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum SetOrder {
    /// Moves all partitions of a set to the other sets.
    Drain(SetId),
    /// Cancels the drain of a set.
    Keep(SetId),
    /// Removes a set without partitions, and all its nodes.
    Remove(SetId),
    /// Moves one partition.
    Move {
        /// A data partition.
        partition: PartitionId,
        /// The target. Naming the source of a running move cancels that move.
        to: SetId,
    },
    /// Limits the bytes per second that a node sends for moves.
    Rate(u64),
    /// Pauses or resumes the automatic balancing.
    Paused(bool),
}

impl SetOrder {
    fn to_change(self) -> Change {
        match self {
            Self::Drain(set) => Change::Drain(set.0),
            Self::Keep(set) => Change::Keep(set.0),
            Self::Remove(set) => Change::Remove(set.0),
            Self::Move { partition, to } => {
                Change::Relocate(Move { partition: partition.0, to: to.0 })
            }
            Self::Rate(bytes_per_second) => Change::Rate(bytes_per_second),
            Self::Paused(paused) => Change::Paused(paused),
        }
    }
}

impl Cluster {
    /// The partitions outside set 0 that serve no read within a few seconds, each with its set.
    #[doc(hidden)]
    #[boxed]
    pub async fn silent_partitions(&self) -> Result<BTreeMap<PartitionId, SetId>, Error> {
        self.metadata.map().await?;
        let metadata = &Arc::new(self.metadata.until(Instant::now() + PROBE_TIMEOUT));
        let probe = |(id, set): (PartitionId, SetId)| async move {
            let request =
                v1::ListAccountsRequest { partition: id.0, marker: String::new(), limit: 1 };
            let route = CallRoute::Partition(id);
            let page = call!(metadata, route, Read, MetadataClient::list_accounts, request).await;
            page.is_err_and(|error| error.kind() == ErrorKind::Unavailable).then_some((id, set))
        };
        let probes = Vec::from_iter(metadata.known_sets().into_iter().map(probe));
        Ok(join_all(probes).await.into_iter().flatten().collect())
    }

    /// Returns the replica sets, and the running and planned moves of partitions.
    #[boxed]
    pub async fn sets(&self) -> Result<SetsReport, Error> {
        let report = self.metadata.get_sets().await?;
        Ok(SetsReport::try_from(report)?)
    }

    /// Starts a change of the replica sets. [`Self::sets`] shows its progress.
    #[boxed]
    pub async fn change_sets(&self, order: SetOrder) -> Result<SetsReport, Error> {
        let request = v1::ChangeSetsRequest { change: Some(order.to_change()), plan: false };
        let report = self.metadata.change_sets(request).await?;
        Ok(SetsReport::try_from(report)?)
    }

    /// Returns what [`Self::change_sets`] would, and changes nothing.
    #[boxed]
    pub async fn plan_sets(&self, order: SetOrder) -> Result<SetsReport, Error> {
        let request = v1::ChangeSetsRequest { change: Some(order.to_change()), plan: true };
        let report = self.metadata.change_sets(request).await?;
        Ok(SetsReport::try_from(report)?)
    }
}
