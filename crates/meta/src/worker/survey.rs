//! This node's report on its background work, and those of all nodes together.

use crate::{node::Node, worker::Lead};
use diagnosis::Survey;
use futures::future::join_all;
use model::{Error, PartitionId, Upkeep};
use proto::v1;
use std::time::Duration;
use tokio::time::timeout;

/// How long another node may take to answer from its memory.
const PATIENCE: Duration = Duration::from_secs(3);

impl Node {
    /// The data partitions that this node leads.
    pub(crate) fn leads(&self) -> impl Iterator<Item = Lead> {
        let led =
            self.0.partitions.values().filter(|it| it.id() != PartitionId::DIRECTORY && it.leads());
        led.map(|partition| Lead { node: self.clone(), partition: partition.clone() })
    }

    /// The report of this node.
    pub(crate) fn upkeep(&self) -> Result<Upkeep, Error> {
        Ok(Upkeep {
            time: self.time(),
            settings: (*self.0.registry.settings()).clone(),
            workers: self.0.board.reports(),
            partitions: self.leads().map(|lead| lead.report()).collect::<Result<_, _>>()?,
        })
    }

    /// The map, and the reports of all nodes that answer.
    pub(crate) async fn survey(&self) -> Result<Survey, Error> {
        let map = self.0.registry.map()?;
        let ask = async |address: &str| {
            let mut peer = self.0.peers.upkeep(address).ok()?;
            let answer =
                timeout(PATIENCE, peer.get_upkeep(v1::GetUpkeepRequest { count: false })).await;
            Upkeep::try_from(answer.ok()?.ok()?.into_inner()).ok()
        };
        let others = map.nodes.iter().filter(|node| node.id != self.id());
        let answers = join_all(others.map(|node| ask(&node.address))).await;
        let reports = [self.upkeep()?].into_iter().chain(answers.into_iter().flatten());
        Ok(Survey::new(map, reports.collect()))
    }
}
