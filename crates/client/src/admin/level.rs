//! The feature level of a cluster: its partitions use nothing that an older program does not know,
//! until an operator raises them.

use crate::{
    Cluster, Error, NodeReport,
    metadata::{Route, ask},
};
use boxed::boxed;
use diagnosis::leaders;
use model::{ErrorKind, NodeId, PartitionId, Subject, Versioning};
use proto::v1::{self, directory_client::DirectoryClient};
use serde::Serialize;

/// The level of null revisions, rules, conditions and descriptions.
pub(crate) const REVISIONS: u32 = 2;

/// The level of [`Versioning::Newest`].
const NEWEST: u32 = 3;

/// The level of object lock.
pub(crate) const LOCKS: u32 = 4;

/// The level of access keys and bucket names.
pub(crate) const KEYS: u32 = 5;

/// The level of documents.
pub(crate) const DOCUMENTS: u32 = 7;

/// The level of uploads made of parts, and of owners, grants and encryption.
pub(crate) const UPLOADS: u32 = 6;

/// The level of events, their causes, and jobs.
pub(crate) const EVENTS: u32 = 8;

/// The level of workers' settings, drains and garbage.
pub(crate) const UPKEEP: u32 = 10;

/// The level of changing members, tokens, backups and classes.
pub(crate) const MEMBERS: u32 = 11;

/// The level of a request that sets this versioning.
pub(crate) fn of_versioning(versioning: Option<Versioning>) -> u32 {
    match versioning {
        Some(Versioning::Paused) => REVISIONS,
        Some(Versioning::Newest(_)) => NEWEST,
        _ => 0,
    }
}

/// The feature levels of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Levels {
    /// All partitions are at this one at least.
    pub current: u32,
    /// All metadata nodes know this one.
    pub known: u32,
}

impl Levels {
    /// Of the reports of all nodes but those `without`, which are lost for good.
    ///
    /// # Errors
    /// `without` names no node, a node does not answer or has an older release than the others, or
    /// a partition has no leader.
    pub fn of(reports: &[NodeReport], without: &[NodeId]) -> Result<Self, Error> {
        if let Some(id) = without.iter().find(|id| reports.iter().all(|r| r.node.id != **id)) {
            let message = format!("the cluster has no metadata node {id}");
            return Err(model::Error::not_found(Subject::Node, message).into());
        }
        let mut nodes = Vec::new();
        for report in reports.iter().filter(|report| !without.contains(&report.node.id)) {
            nodes.push(report.status.as_ref().map_err(|error| {
                Error::unavailable(format!(
                    "the release of metadata node {} is not known: {error}. Leave the node out \
                     only if it is lost for good",
                    report.node.id
                ))
            })?);
        }
        let known = nodes.iter().map(|node| node.highest_level).max().unwrap_or_default();
        // The first release does not tell its level, and cannot be asked to raise one.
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
        if let Some(headless) = partitions.into_iter().find(|id| !leaders.contains_key(id)) {
            return Err(Error::unavailable(format!(
                "partition {headless} has no leader: see `cairn cluster status`"
            )));
        }
        let current = leaders.values().map(|(_, replica)| replica.level).min().unwrap_or(known);
        Ok(Self { current, known: known.max(current) })
    }
}

impl Cluster {
    /// The feature levels of the cluster, asked of all metadata nodes but those `without`.
    ///
    /// # Errors
    /// Those of [`Levels::of`] and [`Cluster::status`].
    #[boxed]
    pub async fn levels(&self, without: &[NodeId]) -> Result<Levels, Error> {
        Levels::of(&self.status().await?, without)
    }

    /// Raises all partitions to a level that every metadata node must know. There is no way back:
    /// an older program cannot serve them any more. Safe to repeat.
    #[boxed]
    pub async fn raise(&self, level: u32) -> Result<(), Error> {
        let map = self.map().await?;
        // The directory comes last: it tells others that the rest is done.
        let partitions = map.partitions.iter().map(|partition| partition.id);
        for partition in partitions.chain([PartitionId::DIRECTORY]) {
            let request = v1::RaiseLevelRequest {
                request_id: self.metadata.request_id(),
                partition: partition.0,
                level,
            };
            let route = Route::Partition(partition);
            ask!(self.metadata, route, Write, DirectoryClient::raise_level, request).await?;
            tracing::debug!(%partition, level, "a partition was raised");
        }
        Ok(())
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
        };
        let node = Node { id: NodeId(id), address: format!("node-{id}:1") };
        let status = level.map(|_| status).ok_or_else(|| Error::unavailable("it is silent"));
        NodeReport { node, status }
    }

    #[test]
    fn a_cluster_is_at_the_lowest_level_of_its_partitions() {
        let reports = [report(1, 3, Some(1)), report(2, 3, Some(1))];
        assert_eq!(Levels::of(&reports, &[]).unwrap(), Levels { current: 1, known: 3 });
        let first_release = [report(1, 0, Some(0))];
        assert_eq!(Levels::of(&first_release, &[]).unwrap(), Levels { current: 0, known: 0 });
    }

    #[test]
    fn nodes_that_are_older_or_silent_or_unknown_are_named() {
        let refusal = |reports: &[NodeReport], without: &[NodeId]| {
            Levels::of(reports, without).unwrap_err().to_string()
        };
        let older = [report(1, 3, Some(1)), report(2, 0, Some(1))];
        assert!(refusal(&older, &[]).contains("node 2 runs the older release 1.2"));
        let silent = [report(1, 3, Some(1)), report(2, 3, None)];
        assert!(refusal(&silent, &[]).contains("node 2 is not known: it is silent"));
        assert_eq!(Levels::of(&silent, &[NodeId(2)]).unwrap().known, 3);
        assert!(refusal(&silent, &[NodeId(7)]).contains("no metadata node 7"));
        assert!(refusal(&silent[1..], &[NodeId(2), NodeId(1)]).contains("no metadata node 1"));
        assert!(refusal(&[report(2, 3, Some(1))], &[]).contains("partition 0 has no leader"));
    }
}
