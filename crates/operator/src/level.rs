//! The cluster's feature level. Partitions use no format unknown to older releases until an operator upgrades.

use crate::cluster::{Cluster, NodeReport};
use boxed::boxed;
use client::Error;
use diagnosis::leaders;
use futures::future::join_all;
use model::{ErrorKind, NodeId, PartitionId, Subject, level::TLS_ONLY};
use proto::v1;
use serde::Serialize;

/// Partitions that are upgraded concurrently, so that they share a sync of the log.
const PARTITIONS_AT_ONCE: usize = 16;

/// The feature levels of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Levels {
    /// The lowest feature level of any partition.
    pub current: u32,
    /// The highest feature level that all metadata nodes support.
    pub known: u32,
}

impl Levels {
    /// Computes the feature levels from node reports, ignoring the permanently lost nodes in `without`.
    ///
    /// # Errors
    /// Fails if `without` contains an unknown node, a node does not respond or runs an older release than the others,
    /// or a partition has no leader.
    pub fn of(reports: &[NodeReport], without: &[NodeId]) -> Result<Self, Error> {
        if let Some(id) = without.iter().find(|id| reports.iter().all(|r| r.node.id != **id)) {
            let message = format!("the cluster has no metadata node {id}");
            return Err(model::Error::not_found(Subject::Node, message).into());
        }
        let mut nodes = Vec::new();
        for report in reports.iter().filter(|report| !without.contains(&report.node.id)) {
            nodes.push(report.status.as_ref().map_err(|error| {
                Error::unavailable(format!(
                    "the release of metadata node {} is not known: {error}. Exclude the node \
                     only if it is permanently lost",
                    report.node.id
                ))
            })?);
        }
        let known = nodes.iter().map(|node| node.highest_level).max().unwrap_or_default();
        if let Some(older) = nodes.iter().find(|node| node.highest_level < known) {
            let message = format!(
                "metadata node {} runs the older release {}: install the release of the other \
                 nodes there and restart it",
                older.id, older.version
            );
            return Err(model::Error::new(ErrorKind::Conflict, Subject::Node, message).into());
        }
        let leaders = leaders(nodes.iter().copied());
        let partitions = nodes.iter().flat_map(|node| &node.replicas).map(|r| r.partition);
        if let Some(leaderless) = partitions.into_iter().find(|id| !leaders.contains_key(id)) {
            return Err(no_leader(leaderless));
        }
        let current = leaders.values().map(|(_, replica)| replica.level).min().unwrap_or(known);
        Ok(Self { current, known: known.max(current) })
    }
}

fn no_leader(partition: PartitionId) -> Error {
    Error::unavailable(format!("partition {partition} has no leader: see `cairn cluster status`"))
}

impl Cluster {
    /// Fetches the cluster's feature levels from all metadata nodes except those in `without`.
    ///
    /// # Errors
    /// As [`Levels::of`] and [`Cluster::status`].
    #[boxed]
    pub async fn levels(&self, without: &[NodeId]) -> Result<Levels, Error> {
        let map = self.cached_map().await?;
        let reports = self.status().await?;
        let levels = Levels::of(&reports, without)?;
        // If `without` has a whole replica set, no other node reports that set's partitions.
        let included = reports.iter().filter(|report| !without.contains(&report.node.id));
        let leaders = leaders(included.filter_map(|report| report.status.as_ref().ok()));
        match map.partitions.iter().find(|partition| !leaders.contains_key(&partition.id)) {
            Some(partition) => Err(no_leader(partition.id)),
            None => Ok(levels),
        }
    }

    /// Upgrades all partitions to the feature level `level`, which every metadata node must support. This is
    /// irreversible: older releases can no longer serve the partitions. Idempotent.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the level would lock out a chunk server or a gateway of an older release.
    #[boxed]
    pub async fn raise(&self, level: u32) -> Result<(), Error> {
        let map = self.map().await?;
        if level >= TLS_ONLY {
            self.request_level(PartitionId::DIRECTORY, level, true).await?;
        }
        for partitions in map.partitions.chunks(PARTITIONS_AT_ONCE) {
            let raises: Vec<_> = partitions
                .iter()
                .map(|partition| self.raise_partition(partition.id, level))
                .collect();
            join_all(raises).await.into_iter().collect::<Result<(), Error>>()?;
        }
        // The directory partition comes last, so its feature level signals that all other partitions are upgraded.
        self.raise_partition(PartitionId::DIRECTORY, level).await
    }

    async fn raise_partition(&self, partition: PartitionId, level: u32) -> Result<(), Error> {
        self.request_level(partition, level, false).await?;
        tracing::debug!(%partition, level, "a partition was raised");
        Ok(())
    }

    async fn request_level(
        &self,
        partition: PartitionId,
        level: u32,
        check_only: bool,
    ) -> Result<(), Error> {
        let request = v1::RaiseLevelRequest {
            request_id: self.metadata.request_id(),
            partition: partition.0,
            level,
            check_only,
        };
        self.metadata.raise_level(request).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use diagnosis::{NodeStatus, ReplicaStatus};
    use model::Node;

    fn report(id: u64, highest_level: u32, level: Option<u32>) -> NodeReport {
        let replica = |partition| ReplicaStatus {
            partition: PartitionId(partition),
            state: if id == 1 { "leader" } else { "follower" }.to_owned(),
            leader: Some(NodeId(1)),
            term: 1,
            last_log: 1,
            applied: 1,
            snapshot: 0,
            deletions_queued: 0,
            repairs_queued: 0,
            repairs: None,
            waiting: None,
            stalled: false,
            searches: Vec::new(),
            level: level.unwrap_or_default() + partition,
            policies: Vec::new(),
        };
        let status = NodeStatus {
            recovering: false,
            id: NodeId(id),
            version: "1.2".to_owned(),
            replicas: (0..2).map(replica).collect(),
            unheard: Vec::new(),
            disk: None,
            left_out: Vec::new(),
            highest_level,
            trouble: None,
            ..Default::default()
        };
        let node = Node { id: NodeId(id), address: format!("node-{id}:1") };
        let status = level.map(|_| status).ok_or_else(|| Error::unavailable("no response"));
        NodeReport { node, status }
    }

    #[test]
    fn cluster_level_is_the_lowest_partition_level() {
        let reports = [report(1, 3, Some(1)), report(2, 3, Some(1))];
        assert_eq!(Levels::of(&reports, &[]).unwrap(), Levels { current: 1, known: 3 });
    }

    #[test]
    fn errors_identify_old_unresponsive_and_unknown_nodes() {
        let error_text = |reports: &[NodeReport], without: &[NodeId]| {
            Levels::of(reports, without).unwrap_err().to_string()
        };
        let older = [report(1, 3, Some(1)), report(2, 0, Some(1))];
        assert!(error_text(&older, &[]).contains("node 2 runs the older release 1.2"));
        let unresponsive = [report(1, 3, Some(1)), report(2, 3, None)];
        assert!(error_text(&unresponsive, &[]).contains("node 2 is not known: no response"));
        assert_eq!(Levels::of(&unresponsive, &[NodeId(2)]).unwrap().known, 3);
        assert!(error_text(&unresponsive, &[NodeId(7)]).contains("no metadata node 7"));
        assert!(
            error_text(&unresponsive[1..], &[NodeId(2), NodeId(1)]).contains("no metadata node 1")
        );
        assert!(error_text(&[report(2, 3, Some(1))], &[]).contains("partition 0 has no leader"));
    }
}
