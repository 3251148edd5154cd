//! Reports on usage and space. One node adds up all partitions, and fails if it cannot read one.

use crate::{consensus::partition::RequestError, service::Services};
use model::{AccountName, Administrative, SpaceReport};
use proto::v1;

impl Services {
    pub(crate) async fn get_usage(
        &self,
        message: v1::GetUsageRequest,
    ) -> Result<v1::UsageReport, RequestError> {
        self.node.directory().check_is_leader()?;
        self.node.confirm_all_partitions().await?;
        Ok(self.node.usage_report(None, message.limit).await?.into())
    }

    pub(crate) async fn get_account_usage(
        &self,
        message: v1::GetAccountUsageRequest,
    ) -> Result<v1::UsageReport, RequestError> {
        let account: AccountName = message.account.parse()?;
        self.existing_account(&account).await?;
        self.node.confirm_all_partitions().await?;
        Ok(self.node.usage_report(Some(&account), message.limit).await?.into())
    }

    pub(crate) async fn get_space(&self, _: v1::Empty) -> Result<v1::SpaceReport, RequestError> {
        self.node.directory().check_is_leader()?;
        let mut report = self.node.usage.report.lock().clone();
        report.time = self.node.time();
        self.with_free_space(report)
    }

    pub(crate) async fn measure_space(
        &self,
        _: v1::Empty,
    ) -> Result<v1::SpaceReport, RequestError> {
        self.node.directory().check_is_leader()?;
        self.with_free_space(self.node.request_measurement())
    }

    fn with_free_space(&self, mut report: SpaceReport) -> Result<v1::SpaceReport, RequestError> {
        let map = self.node.registry.map()?;
        let capacity = model::Capacity::of(&map.volumes);
        (report.capacity, report.free) = (capacity.total, capacity.free);
        for volume in &map.volumes {
            if volume.exists() && volume.administrative != Administrative::Out {
                report.disks_may_sleep |= self.node.registry.sleep.may_sleep(volume.id);
            }
        }
        report.forecast = self.node.space_forecast()?;
        Ok(report.into())
    }
}
