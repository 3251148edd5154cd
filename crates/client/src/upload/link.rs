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
use model::{JobId, Part};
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

impl PartsCopy<'_> {
    /// The new parts, and the first failure of each volume that had one.
    pub(crate) async fn run(&self) -> Result<(Vec<Part>, Vec<VolumeFailure>), Error> {
        let (mut parts, mut failures) = (Vec::new(), Vec::new());
        while (parts.len() as u64) < self.source.count {
            let first = parts.len() as u64;
            let page = self.source.page(&Wanted::Positions(first..first + PARTS_AT_ONCE)).await?;
            let copies =
                (first..).zip(page.parts).map(|(at, part)| self.link(at, part, &page.volumes));
            // Each copy ends, even if another fails: one that is cut off may leave chunks behind.
            for copied in join_all(copies).await {
                let (part, failed) = copied?;
                parts.push(part);
                failures.extend(failed);
            }
            failures.sort_by_key(|failure| failure.volume);
            failures.dedup_by_key(|failure| failure.volume);
        }
        Ok((parts, failures))
    }

    async fn link(
        &self,
        position: u64,
        LocatedPart { part, extent, .. }: LocatedPart,
        volumes: &[VolumeRef],
    ) -> Result<(Part, Vec<VolumeFailure>), Error> {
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
            let new = NewPart {
                incarnation: names.incarnation,
                part: Part { blob: names.blobs[0], ..part },
                extent: extents.pop(),
                job: self.job,
            };
            Ok((new.store(self.target, &leftovers).await?, failures))
        }
        .await;
        if outcome.is_err() {
            leftovers.tidy().await;
        }
        outcome
    }
}
