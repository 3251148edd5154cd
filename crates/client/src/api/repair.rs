//! Verifies an object's chunks on their volumes, and rebuilds the damaged ones.

use crate::{
    Client, Error,
    builder::awaitable,
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use model::{AccountName, ContainerName, ObjectName, Version};
use proto::v1::{self, metadata_client::MetadataClient};
use serde::Serialize;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The interval between polls for the progress of repairs.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The result of verifying an object's chunks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct ChunkCheck {
    /// Intact chunks: their server read and verified them in full.
    pub whole: u64,
    /// Chunks that are missing or damaged, and positions without a chunk.
    pub lost: u64,
    /// Chunks whose server did not report a state.
    pub unknown: u64,
}

/// The result of repairing an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Repaired {
    /// The version.
    pub version: Version,
    /// The result of the first verification.
    pub before: ChunkCheck,
    /// The result of the verification after the repair; `None` if nothing was lost, or the call did not wait.
    pub after: Option<ChunkCheck>,
    /// The number of metachunks that are still queued for repair.
    pub waiting: u64,
    /// The number of queued metachunks that cannot be repaired until a volume becomes available.
    pub stuck: u64,
}

impl Repaired {
    /// Whether every chunk was intact at the end.
    pub fn is_whole(&self) -> bool {
        let last = self.after.unwrap_or(self.before);
        last.lost == 0 && last.unknown == 0 && self.waiting == 0
    }
}

impl Client {
    /// Verifies every chunk of an object on its volume, and queues missing or damaged chunks for repair. For a packed
    /// object it verifies the pack's chunks; an object with inline data has no chunks.
    pub fn repair_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> RepairObject {
        RepairObject::new(self.handle(account, container), object.clone())
    }
}

/// Repairs an object when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct RepairObject {
    handle: ContainerHandle,
    object: ObjectName,
    version: Option<Version>,
    wait: Duration,
}

awaitable!(RepairObject => Repaired);

impl RepairObject {
    pub(super) fn new(handle: ContainerHandle, object: ObjectName) -> Self {
        Self { handle, object, version: None, wait: Duration::ZERO }
    }

    /// Selects the version. Defaults to the latest.
    pub fn version(mut self, version: Version) -> Self {
        self.version = Some(version);
        self
    }

    /// Sets how long to wait for the repairs. By default the call returns after the verification.
    pub fn wait(mut self, wait: Duration) -> Self {
        self.wait = wait;
        self
    }

    async fn run(self) -> Result<Repaired, Error> {
        let started = Instant::now();
        let (version, before) = self.check(self.version).await?;
        let mut repaired = Repaired { version, before, after: None, waiting: 0, stuck: 0 };
        loop {
            let response = self.check_chunks(Some(version), None).await?;
            (repaired.waiting, repaired.stuck) = (response.waiting, response.stuck);
            let timed_out = started.elapsed() >= self.wait;
            if repaired.waiting <= repaired.stuck || timed_out {
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
        if before.lost > 0 && !self.wait.is_zero() {
            repaired.after = Some(self.check(Some(version)).await?.1);
        }
        Ok(repaired)
    }

    async fn check(&self, version: Option<Version>) -> Result<(Version, ChunkCheck), Error> {
        let v1::CheckChunksResponse { version, whole, lost, unknown, .. } =
            self.verify_all(version).await?;
        Ok((Version(version), ChunkCheck { whole, lost, unknown }))
    }

    /// Verifies all chunks, and joins the pages of results.
    pub(super) async fn verify_all(
        &self,
        version: Option<Version>,
    ) -> Result<v1::CheckChunksResponse, Error> {
        let mut all = self.check_chunks(version, Some(0)).await?;
        while let Some(from) = all.next {
            // Later pages must refer to the same version as the first.
            let page = self.check_chunks(Some(Version(all.version)), Some(from)).await?;
            all.whole += page.whole;
            all.lost += page.lost;
            all.unknown += page.unknown;
            all.verified.extend(page.verified);
            all.next = page.next;
        }
        Ok(all)
    }

    #[doc(hidden)]
    pub async fn check_chunks(
        &self,
        version: Option<Version>,
        from: Option<u64>,
    ) -> Result<v1::CheckChunksResponse, Error> {
        let request = v1::CheckChunksRequest {
            account: self.handle.account.to_string(),
            container: self.handle.container.to_string(),
            object: self.object.to_string(),
            version: version.map(|v| v.0),
            from,
        };
        let (metadata, route) = (&self.handle.metadata, self.handle.route());
        call!(metadata, route, Read, MetadataClient::check_chunks, request).await
    }
}
