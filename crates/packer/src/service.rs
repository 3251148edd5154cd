//! The packer's work for callers of the node.

use crate::blobs::{Blobs, check_hash, policy_of};
use bytes::Bytes;
use client::Client;
use futures::future::BoxFuture;
use meta::packs::{Door, Packing, Purpose, SmallContent, SmallSource};
use model::{AccountName, ContainerId, ContainerName, Error, Extent};
use proto::v1;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::{Mutex, Semaphore};

/// Packed contents that are read for users at once.
const READS_AT_ONCE: usize = 64;

/// Contents that are unpacked at once. A prime, because version numbers are times and may be round.
const LANES: usize = 31;

pub(crate) struct Service {
    client: Client,
    reads: Semaphore,
    /// A version always takes the same lane, so many callers at once unpack it once.
    lanes: [Arc<Mutex<()>>; LANES],
}

impl Service {
    pub(crate) fn new(client: Client) -> Self {
        Self { client, reads: Semaphore::new(READS_AT_ONCE), lanes: Default::default() }
    }
}

impl Packing for Service {
    fn recover(
        &self,
        door: Door,
        blob: Extent,
        only: Option<SmallContent>,
        restored: u64,
    ) -> BoxFuture<'_, Result<BTreeSet<ContainerId>, Error>> {
        let blobs = Blobs { client: self.client.clone(), door };
        Box::pin(async move { crate::recovery::recover(&blobs, &blob, only, restored).await })
    }

    fn read(
        &self,
        account: AccountName,
        container: ContainerName,
        located: v1::LocateResponse,
    ) -> BoxFuture<'_, Result<Bytes, Error>> {
        Box::pin(async move {
            let _turn = self.reads.acquire().await;
            client::pack::read_located(&self.client, &account, &container, located).await
        })
    }

    fn unpack(&self, door: Door, content: SmallContent) -> BoxFuture<'_, Result<(), Error>> {
        let lane = self.lanes[content.at.version.0 as usize % LANES].clone();
        let blobs = Blobs { client: self.client.clone(), door };
        Box::pin(async move {
            let turn = lane.lock_owned().await;
            // The task outlives an impatient caller, whose next try then finds the chunks.
            let task = tokio::spawn(async move {
                let _turn = turn;
                Box::pin(unpack(&blobs, &content)).await
            });
            task.await
                .map_err(|error| Error::unavailable(format!("unpacking was cut off: {error}")))?
        })
    }
}

async fn unpack(blobs: &Blobs, asked: &SmallContent) -> Result<(), Error> {
    let (door, at) = (&blobs.door, &asked.at);
    // It may have been moved while the call waited for its lane.
    let Some(content) = door.content(&at.container, &at.object, at.version)? else { return Ok(()) };
    let Some(source) = door.source(content.at.place)? else { return Ok(()) };
    let policy = match &source {
        SmallSource::Waiting { .. } => blobs.present_policy(&content.policy)?,
        SmallSource::Packed { extent, .. } => policy_of(extent),
    };
    let placing = door.begin(policy, Purpose::Unpack).await?;
    let bytes = match source {
        SmallSource::Waiting { bytes, .. } => bytes.0,
        SmallSource::Packed { extent, .. } => {
            match blobs.read(&extent, std::slice::from_ref(&content)).await {
                Err(_) if door.pack(&extent.blob)?.is_none_or(|now| now.extent != extent) => {
                    return Ok(());
                }
                read => read?.pop().unwrap_or_default(),
            }
        }
    };
    check_hash(&content, &bytes)?;
    let written = blobs.write(placing, &content, Some(at.object.clone()), vec![(0, bytes)]).await?;
    let store = door.store_unpacked(&content, written.extent().clone());
    if written.conclude(store).await? {
        metrics::counter!("cairn_unpacked_total").increment(1);
    }
    Ok(())
}
