//! Keeps long scans out of the state machine, where they would pause the whole partition.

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

/// Has each voter run the scans of a command in its scan pool, so that the command can skip the tombstones of deleted
/// objects. The followers matter too: other partitions' leaders wait for them, to check a quota or a bucket's name.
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
    // A follower that is down or slow at most doubles the time, and then passes the tombstones when it applies.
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

/// Failures are ignored: a follower applies the command correctly in any case.
fn ask_followers(node: &Node, id: PartitionId, command: &Command) -> Result<JoinHandle<()>, Error> {
    let command =
        postcard::to_allocvec(command).map_err(|error| Error::internal(error.to_string()))?;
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
