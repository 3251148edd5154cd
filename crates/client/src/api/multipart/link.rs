//! Linking the parts of a version into an upload. Numbers, sums and salts stay as they are.

use super::{UploadRef, part::NewPart};
use crate::{
    Error, VolumeFailure, VolumeRef,
    client::Inner,
    copy::Copy,
    leftovers::Leftovers,
    parts::{LocatedPart, Parts, Wanted},
    prepare::prepare_names,
};
use futures::future::join_all;
use model::{Extent, JobId, MAX_WIDTH, Part};
use std::sync::Arc;

/// Parts that are located together and copied at the same time.
const PARTS_AT_ONCE: u64 = 16;

/// A copy of all parts of a version.
pub(crate) struct PartsCopy<'a> {
    pub(crate) client: &'a Arc<Inner>,
    pub(crate) source: &'a Parts,
    pub(crate) target: &'a UploadRef,
    /// Makes the snapshot that the target's container is to become.
    pub(crate) job: Option<JobId>,
}

/// Parts that were copied.
pub(crate) struct Copied {
    pub(crate) parts: Vec<Part>,
    /// The first failure of each volume that had one.
    pub(crate) failures: Vec<VolumeFailure>,
    /// Further losses that every metachunk survives.
    pub(crate) tolerance: u32,
    /// Chunks that were not copied.
    pub(crate) dropped: u32,
}

impl Copied {
    fn new(failures: Vec<VolumeFailure>) -> Self {
        Self { parts: Vec::new(), failures, tolerance: MAX_WIDTH as u32, dropped: 0 }
    }

    fn count(&mut self, Extent { method, metachunks, .. }: &Extent) {
        for row in metachunks {
            self.tolerance = self.tolerance.min(row.durable().saturating_sub(method.data()) as u32);
            self.dropped += method.width().saturating_sub(row.durable()) as u32;
        }
    }

    fn add(&mut self, more: Self) {
        self.parts.extend(more.parts);
        self.failures.extend(more.failures);
        self.failures.sort_by_key(|failure| failure.volume);
        self.failures.dedup_by_key(|failure| failure.volume);
        self.tolerance = self.tolerance.min(more.tolerance);
        self.dropped += more.dropped;
    }
}

impl PartsCopy<'_> {
    pub(crate) async fn run(&self) -> Result<Copied, Error> {
        let mut all = Copied::new(Vec::new());
        while (all.parts.len() as u64) < self.source.count {
            let first = all.parts.len() as u64;
            let page = self.source.page(&Wanted::Positions(first..first + PARTS_AT_ONCE)).await?;
            let copies =
                (first..).zip(page.parts).map(|(at, part)| self.link(at, part, &page.volumes));
            // Each copy ends, even if another fails: one that is cut off may leave chunks behind.
            for copied in join_all(copies).await {
                all.add(copied?);
            }
        }
        Ok(all)
    }

    async fn link(
        &self,
        position: u64,
        LocatedPart { part, extent, .. }: LocatedPart,
        volumes: &[VolumeRef],
    ) -> Result<Copied, Error> {
        let names = prepare_names(&self.target.place, 1, part.size, None, self.job).await?;
        let leftovers = Leftovers::new(self.client.servers.clone());
        let outcome = async {
            let mut copy = Copy::new(self.client, &names, &leftovers, extent.as_slice());
            copy.run(extent.as_slice(), volumes).await;
            if copy.misses_chunks() {
                let mut now = self.source.page(&Wanted::Positions(position..position + 1)).await?;
                copy.run(&now.take_extents(), &now.volumes).await;
            }
            let (mut extents, failures) = copy.finish()?;
            let mut copied = Copied::new(failures);
            extents.iter().for_each(|extent| copied.count(extent));
            let new = NewPart {
                incarnation: names.incarnation,
                part: Part { blob: names.blobs[0], ..part },
                extent: extents.pop(),
                job: self.job,
            };
            copied.parts.push(new.store(self.target, &leftovers).await?);
            Ok(copied)
        }
        .await;
        if outcome.is_err() {
            leftovers.tidy().await;
        }
        outcome
    }
}
