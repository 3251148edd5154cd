//! This node's report on its background work, and the combined report of all nodes.

use super::PartitionLeader;
use crate::node::Node;
use boxed::boxed;
use diagnosis::Survey;
use futures::future::join_all;
use model::{Error, PartitionId, Upkeep};
use proto::v1;
use std::time::Duration;
use tokio::time::timeout;

/// Timeout for another node's report, which it serves from memory.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);

impl Node {
    /// The data partitions that this node leads.
    pub fn led_partitions(&self) -> impl Iterator<Item = PartitionLeader> {
        let led = self
            .partitions
            .values()
            .filter(|partition| partition.id() != PartitionId::DIRECTORY && partition.is_leader());
        led.map(|partition| PartitionLeader { node: self.clone(), partition: partition.clone() })
    }

    pub fn worker_report(&self) -> Result<Upkeep, Error> {
        Ok(Upkeep {
            time: self.time(),
            waking: self.registry.map().is_ok_and(|map| self.registry.sleep.is_waking(&map)),
            settings: (*self.registry.settings()).clone(),
            workers: self.with_backups(self.workers.reports())?,
            partitions: self
                .led_partitions()
                .map(|leader| leader.report())
                .collect::<Result<_, _>>()?,
        })
    }

    /// The map, and the reports of all nodes that respond.
    #[boxed]
    pub async fn survey(&self) -> Result<Survey, Error> {
        let map = self.registry.map()?;
        let fetch = async |address: &str| {
            let mut peer = self.peers.maintenance(address).ok()?;
            let response =
                timeout(REPORT_TIMEOUT, peer.get_upkeep(v1::GetUpkeepRequest::default())).await;
            Upkeep::try_from(response.ok()?.ok()?.into_inner()).ok()
        };
        let others = map.nodes.iter().filter(|node| node.id != self.id());
        let responses = join_all(others.map(|node| fetch(&node.address))).await;
        let mut reports = vec![self.worker_report()?];
        reports.extend(responses.into_iter().flatten());
        Ok(Survey::new(map, reports))
    }
}
