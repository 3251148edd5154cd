//! The jumps of the cluster's clock.

use crate::cluster::Cluster;
use boxed::boxed;
use client::{
    Error,
    rpc::metadata::{DIRECTORY, call},
};
use model::{
    PartitionId,
    clock::{ClockState, ClockSteps},
};
use proto::v1::{self, directory_client::DirectoryClient};

impl Cluster {
    /// Fetches what the leader of the directory partition knows of the clock.
    #[doc(hidden)]
    #[boxed]
    pub async fn clock(&self) -> Result<ClockState, Error> {
        let request = v1::GetMapRequest { leader: true, without_volumes: false };
        let map = call!(self.metadata, DIRECTORY, Read, DirectoryClient::get_map, request).await?;
        let steps = ClockSteps(map.clock_steps.into_iter().map(Into::into).collect());
        Ok(ClockState { time: map.time, log_time_ahead: map.log_time_ahead, steps })
    }

    /// Confirms that the cluster's clock is right, so that downtimes and jumps of the clock count towards retentions,
    /// lifecycle rules and expiry. A cluster with several metadata nodes does this by itself.
    #[boxed]
    pub async fn confirm_clock(&self) -> Result<(), Error> {
        let map = self.map().await?;
        // The directory partition comes last, so health shows the jump until all have forgotten it.
        let all = map.partitions.iter().map(|partition| partition.id);
        let data = all.filter(|id| *id != PartitionId::DIRECTORY);
        for partition in data.chain([PartitionId::DIRECTORY]) {
            let request_id = self.metadata.request_id();
            let request = v1::ConfirmClockRequest { request_id, partition: partition.0 };
            self.metadata.confirm_clock(request).await?;
        }
        Ok(())
    }
}
