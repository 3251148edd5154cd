//! Keeps long scans out of the state machine, where they would pause the whole partition.

use super::read_failed;
use crate::{
    consensus::partition::{Partition, RequestError},
    storage::scan_pool,
};
use state::Command;
use transport::{AccountTag, Tenant};

/// Runs the scans of a command in the scan pool, so that the command can skip the tombstones of deleted objects.
///
/// The scans continue if the call times out meanwhile, so its retry succeeds.
pub(super) async fn scan_ahead(
    partition: &Partition,
    command: &Command,
) -> Result<(), RequestError> {
    let planned = state::planned_scans(command, || partition.local_view()).map_err(read_failed)?;
    let Some(planned) = planned else { return Ok(()) };
    partition.check_is_leader()?;
    let tenant =
        Tenant::container(AccountTag::of(planned.account.as_str()), planned.container.as_str());
    let store = partition.store().clone();
    let scans = async move { planned.scans.iter().try_for_each(|scan| store.prepare_scan(scan)) };
    Ok(scan_pool::run_listing(tenant, Box::pin(scans)).await??)
}
