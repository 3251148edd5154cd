//! The usage of all accounts, and the space on the volumes.

use crate::cluster::Cluster;
use boxed::boxed;
use client::Error;
use model::{SpaceReport, UsageReport};
use proto::v1;

impl Cluster {
    /// Lists the `limit` largest accounts and buckets: at least one of each, and at most
    /// [`MAX_USAGE_ROWS`](client::admin::MAX_USAGE_ROWS). For operators.
    #[boxed]
    pub async fn usage(&self, limit: u32) -> Result<UsageReport, Error> {
        self.metadata.get_usage(v1::GetUsageRequest { limit, near_quota: false }).await
    }

    /// Reports the free space, the forecast and the last measurement, without touching a volume. For operators.
    #[boxed]
    pub async fn space(&self) -> Result<SpaceReport, Error> {
        self.metadata.get_space().await
    }

    /// Starts to measure all chunk files, unless a measurement is running, and returns at once. Sleeping disks wake up.
    /// Poll [`Self::space`] while [`SpaceReport::measuring`] is set. For operators.
    #[boxed]
    pub async fn measure_space(&self) -> Result<SpaceReport, Error> {
        self.metadata.measure_space().await
    }
}
