//! The usage of all accounts, and the space on the volumes.

use crate::cluster::Cluster;
use boxed::boxed;
use client::{
    Error,
    rpc::metadata::{DIRECTORY, call},
};
use model::{SpaceReport, UsageReport};
use proto::v1::{self, upkeep_client::UpkeepClient};

impl Cluster {
    /// Lists the `limit` largest accounts and buckets: at least one of each, and at most
    /// [`MAX_USAGE_ROWS`](client::admin::MAX_USAGE_ROWS). For operators.
    #[boxed]
    pub async fn usage(&self, limit: u32) -> Result<UsageReport, Error> {
        self.fetch_usage(v1::GetUsageRequest { limit, near_quota: false }).await
    }

    pub(crate) async fn fetch_usage(
        &self,
        request: v1::GetUsageRequest,
    ) -> Result<UsageReport, Error> {
        let report =
            call!(self.metadata, DIRECTORY, Read, UpkeepClient::get_usage, request).await?;
        Ok(report.try_into()?)
    }

    /// Reports the free space, the forecast and the last measurement, without touching a volume. For operators.
    #[boxed]
    pub async fn space(&self) -> Result<SpaceReport, Error> {
        let request = v1::Empty {};
        let report =
            call!(self.metadata, DIRECTORY, Read, UpkeepClient::get_space, request).await?;
        Ok(report.try_into()?)
    }

    /// Starts to measure all chunk files, unless a measurement is running, and returns at once. Sleeping disks wake up.
    /// Poll [`Self::space`] while [`SpaceReport::measuring`] is set. For operators.
    #[boxed]
    pub async fn measure_space(&self) -> Result<SpaceReport, Error> {
        let request = v1::Empty {};
        let report =
            call!(self.metadata, DIRECTORY, Read, UpkeepClient::measure_space, request).await?;
        Ok(report.try_into()?)
    }
}
