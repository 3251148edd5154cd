//! Reports on usage and space. One node adds up all partitions, and fails if it cannot read one.

use crate::worker::space::{
    history::space_forecast, measure::request_measurement, reads::confirm_all_partitions,
    usage::usage_report,
};
use meta::{Services, upkeep::RequestError};
use model::{AccountName, Administrative, SpaceReport, UsageReport};
use proto::v1;

pub(crate) async fn get_usage(
    services: &Services,
    message: v1::GetUsageRequest,
) -> Result<UsageReport, RequestError> {
    services.node.directory().check_is_leader()?;
    if message.near_quota {
        return Ok(services.node.usage.near_quota.lock().clone());
    }
    confirm_all_partitions(&services.node).await?;
    Ok(usage_report(&services.node, None, message.limit).await?.largest)
}

pub(crate) async fn get_account_usage(
    services: &Services,
    message: v1::GetAccountUsageRequest,
) -> Result<UsageReport, RequestError> {
    let account: AccountName = message.account.parse()?;
    services.existing_account(&account).await?;
    confirm_all_partitions(&services.node).await?;
    Ok(usage_report(&services.node, Some(&account), message.limit).await?.largest)
}

pub(crate) async fn get_space(
    services: &Services,
    _: v1::Empty,
) -> Result<SpaceReport, RequestError> {
    services.node.directory().check_is_leader()?;
    let mut report = services.node.usage.report.lock().clone();
    report.time = services.node.time();
    with_free_space(services, report)
}

pub(crate) async fn measure_space(
    services: &Services,
    _: v1::Empty,
) -> Result<SpaceReport, RequestError> {
    services.node.directory().check_is_leader()?;
    with_free_space(services, request_measurement(&services.node))
}

fn with_free_space(
    services: &Services,
    mut report: SpaceReport,
) -> Result<SpaceReport, RequestError> {
    let map = services.node.registry.map()?;
    let capacity = model::Capacity::of(&map.volumes);
    (report.capacity, report.free) = (capacity.total, capacity.free);
    for volume in &map.volumes {
        if volume.exists() && volume.administrative != Administrative::Out {
            report.disks_may_sleep |= services.node.registry.sleep.may_sleep(volume.id);
        }
    }
    report.forecast = space_forecast(&services.node)?;
    Ok(report)
}
