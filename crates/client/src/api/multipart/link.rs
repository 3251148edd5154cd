//! Links the parts of a version into a new multipart upload, keeping their numbers, checksums and salts.

use super::part::NewPart;
use crate::{
    Error,
    error::VolumeFailure,
    read::parts::{PartLocation, PartPager, PartQuery},
    rpc::{chunk_servers::VolumeRef, context::ClientContext, upload_handle::UploadHandle},
    write::{
        chunk_copy::{ExtentCopy, layout_of},
        orphans::OrphanGuard,
        prepare::prepare_copy,
    },
};
use futures::future::join_all;
use model::{ErrorKind, Extent, JobId, MAX_WIDTH, Part, Subject};
use std::sync::Arc;

/// The number of parts that are located together and copied concurrently.
const MAX_CONCURRENT_PARTS: u64 = 16;

/// A copy of all parts of a version.
pub(crate) struct PartsCopy<'a> {
    pub(crate) client: &'a Arc<ClientContext>,
    pub(crate) source: &'a PartPager,
    pub(crate) target: &'a UploadHandle,
    /// The snapshot job, if the target's container is a snapshot's target.
    pub(crate) job: Option<JobId>,
}

/// The result of copying parts.
pub(crate) struct CopiedParts {
    pub(crate) parts: Vec<Part>,
    /// The first failure of each volume that failed.
    pub(crate) failures: Vec<VolumeFailure>,
    /// The number of chunk losses that every metachunk survives.
    pub(crate) tolerance: u32,
    /// The number of chunks that were not copied.
    pub(crate) dropped: u32,
}

impl CopiedParts {
    fn new(failures: Vec<VolumeFailure>) -> Self {
        Self { parts: Vec::new(), failures, tolerance: MAX_WIDTH as u32, dropped: 0 }
    }

    fn record_redundancy(&mut self, Extent { method, metachunks, .. }: &Extent) {
        for metachunk in metachunks {
            self.tolerance =
                self.tolerance.min(metachunk.durable().saturating_sub(method.data()) as u32);
            self.dropped += method.width().saturating_sub(metachunk.durable()) as u32;
        }
    }

    fn merge(&mut self, other: Self) {
        self.parts.extend(other.parts);
        self.failures.extend(other.failures);
        self.failures.sort_by_key(|failure| failure.volume);
        self.failures.dedup_by_key(|failure| failure.volume);
        self.tolerance = self.tolerance.min(other.tolerance);
        self.dropped += other.dropped;
    }
}

impl PartsCopy<'_> {
    pub(crate) async fn run(&self) -> Result<CopiedParts, Error> {
        let mut total = CopiedParts::new(Vec::new());
        while (total.parts.len() as u64) < self.source.count {
            let first = total.parts.len() as u64;
            let page =
                self.source.page(&PartQuery::Ordinals(first..first + MAX_CONCURRENT_PARTS)).await?;
            let copies = (first..)
                .zip(page.parts)
                .map(|(ordinal, part)| self.link_part(ordinal, part, &page.volumes));
            // Let every copy finish even if another fails: a cancelled copy may leave orphan chunks.
            for copied in join_all(copies).await {
                total.merge(copied?);
            }
        }
        Ok(total)
    }

    async fn link_part(
        &self,
        ordinal: u64,
        PartLocation { part, extent, .. }: PartLocation,
        volumes: &[VolumeRef],
    ) -> Result<CopiedParts, Error> {
        let copy_target = prepare_copy(&self.target.handle, 1, part.size, None, self.job).await?;
        let orphans = OrphanGuard::new(self.client.chunk_servers.clone());
        let outcome = async {
            let mut copy = ExtentCopy::new(self.client, &copy_target, &orphans, extent.as_slice());
            copy.run(extent.as_slice(), volumes).await;
            if copy.has_missing_chunks() {
                let mut current =
                    self.source.page(&PartQuery::Ordinals(ordinal..ordinal + 1)).await?;
                let extents = current.take_extents();
                if extents.iter().map(layout_of).ne(extent.iter().map(layout_of)) {
                    let why = "the object was re-encoded while it was linked: try again";
                    return Err(Error::Conflict(model::Error::new(
                        ErrorKind::Conflict,
                        Subject::Object,
                        why,
                    )));
                }
                copy.run(&extents, &current.volumes).await;
            }
            let (mut extents, failures) = copy.finish()?;
            let mut copied = CopiedParts::new(failures);
            extents.iter().for_each(|extent| copied.record_redundancy(extent));
            let new_part = NewPart {
                incarnation: copy_target.incarnation,
                part: Part { blob: copy_target.blobs[0], ..part },
                extent: extents.pop(),
                job: self.job,
            };
            copied.parts.push(new_part.store(self.target, &orphans).await?);
            Ok(copied)
        }
        .await;
        if outcome.is_err() {
            orphans.clean_up().await;
        }
        outcome
    }
}
