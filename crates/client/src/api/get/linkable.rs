//! An opened version as the source of a link.

use super::OpenObject;
use crate::{
    Error,
    api::multipart::{LinkablePart, PartSource},
    read::{
        locate::LocatedRevision,
        parts::{PartLocation, PartPager, PartQuery},
    },
};
use boxed::boxed;
use std::{ops::Range, sync::Arc};

impl OpenObject {
    pub(crate) fn located(&self) -> Arc<LocatedRevision> {
        self.located.clone()
    }

    /// For gateways: returns the data of a range for [`Client::link_part`](crate::Client::link_part), if the range is
    /// exactly one part, or the whole of a version with one extent. Encrypted data never qualifies, because its key
    /// depends on its upload and part number.
    ///
    /// # Errors
    /// The parts cannot be located.
    #[doc(hidden)]
    #[boxed]
    pub async fn linkable_part(&self, range: Range<u64>) -> Result<Option<LinkablePart>, Error> {
        let object = &self.located.object;
        if object.encryption.is_some() || range.is_empty() {
            return Ok(None);
        }
        match PartPager::of(&self.handle, &object.entry) {
            Some(pager) => part_at(pager, range).await,
            None if range == (0..object.entry.size) => Ok(self.whole_as_part()),
            None => Ok(None),
        }
    }

    fn whole_as_part(&self) -> Option<LinkablePart> {
        let entry = &self.located.object.entry;
        let [extent] = self.located.object.extents() else { return None };
        Some(LinkablePart {
            md5: entry.md5,
            checksum: entry.checksum.clone(),
            hash: entry.hash?,
            extent: extent.clone(),
            volumes: self.located.volumes.clone(),
            source: PartSource::Version(self.handle.clone(), entry.name.clone(), entry.version),
        })
    }
}

/// The part that covers exactly `range`.
async fn part_at(pager: PartPager, range: Range<u64>) -> Result<Option<LinkablePart>, Error> {
    let query = PartQuery::Bytes(range.start..range.start + 1);
    let page = pager.page(&query).await?;
    let covers_range =
        |located: &PartLocation| range == (located.offset..located.offset + located.part.size);
    let Some(PartLocation { part, extent: Some(extent), .. }) =
        page.parts.into_iter().find(covers_range)
    else {
        return Ok(None);
    };
    Ok(Some(LinkablePart {
        md5: Some(part.md5),
        checksum: part.checksum,
        hash: part.hash,
        extent,
        volumes: page.volumes,
        source: PartSource::Part(pager, query),
    }))
}
