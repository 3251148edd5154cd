//! Keeps long scans out of the state machine, where they would pause the whole partition.
//!
//! Some commands scan a container's keys when they are applied. After many deletions, such a scan passes a long run of
//! tombstones. So each replica runs the same scan before the command is proposed, and its store can then skip that run.

use crate::{
    consensus::partition::{Partition, RequestError},
    node::Node,
    storage::{fence::read_error, scan_pool},
};
use boxed::boxed;
use futures::future::join_all;
use model::{Error, PartitionId};
use proto::v1;
use state::Command;
use std::time::Duration;
use tokio::{
    task::JoinHandle,
    time::{Instant, timeout},
};
use transport::{AccountTag, Tenant};

/// How long a call to a follower stays open. Scans that have begun outlast the call.
const FOLLOWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Has each voter run the scans of a command in its scan pool. The followers must not pause either: the leaders of
/// other partitions read from them, to check a quota or a bucket's name.
///
/// The scans continue if the call times out meanwhile, so its retry succeeds.
pub(super) async fn scan_ahead(
    node: &Node,
    partition: &Partition,
    command: &Command,
) -> Result<(), RequestError> {
    if !state::scans_container(command) {
        return Ok(());
    }
    partition.check_is_leader()?;
    let began = Instant::now();
    let followers = ask_followers(node, partition.id(), command)?;
    run_scans(partition, command).await?;
    // Wait for the followers only as long again as the local scans took. A follower that is not done by then reads
    // through the tombstones when it applies the command.
    let _ = timeout(began.elapsed(), followers).await;
    Ok(())
}

/// Serves `ScanAhead`.
pub(super) async fn serve(node: &Node, request: v1::ScanAheadRequest) -> Result<(), Error> {
    let command = postcard::from_bytes(&request.command).map_err(|_| {
        Error::invalid("cannot decode the command: it may come from an incompatible release")
    })?;
    run_scans(node.partition(PartitionId(request.partition))?, &command).await
}

/// Starts the scans on the followers. Failures are ignored: a follower applies the command correctly in any case.
fn ask_followers(node: &Node, id: PartitionId, command: &Command) -> Result<JoinHandle<()>, Error> {
    let command = postcard::to_vec(command).map_err(|error| Error::internal(error.to_string()))?;
    let request = v1::ScanAheadRequest { partition: id.0, command };
    let mut calls = Vec::new();
    for address in node.other_holders(&[id].into()).unwrap_or_default() {
        let Ok(mut follower) = node.peers.get(&address) else { continue };
        let request = request.clone();
        calls.push(timeout(FOLLOWER_TIMEOUT, async move { follower.scan_ahead(request).await }));
    }
    Ok(tokio::spawn(async move { drop(join_all(calls).await) }))
}

#[boxed]
async fn run_scans(partition: &Partition, command: &Command) -> Result<(), Error> {
    let planned = state::planned_scans(command, || partition.local_view()).map_err(read_error)?;
    let Some(planned) = planned else { return Ok(()) };
    let tenant =
        Tenant::container(AccountTag::of(planned.account.as_str()), planned.container.as_str());
    let store = partition.store().clone();
    let scans = async move { planned.scans.iter().try_for_each(|scan| store.prepare_scan(scan)) };
    scan_pool::run_listing(tenant, Box::pin(scans)).await?.map_err(read_error)
}
