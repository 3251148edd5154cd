//! Links stored data into a multipart upload: all parts of a version, with their numbers, checksums and salts, or one
//! part.

use super::part::NewPart;
use crate::{
    Client, Error,
    error::VolumeFailure,
    read::{
        locate::locate_own_chunks,
        parts::{PartLocation, PartPager, PartQuery},
    },
    rpc::{
        chunk_servers::VolumeRef, container_handle::ContainerHandle, context::ClientContext,
        upload_handle::UploadHandle,
    },
    write::{
        chunk_copy::{ExtentCopy, layout_of},
        orphans::OrphanGuard,
        prepare::prepare_copy,
    },
};
use boxed::boxed;
use futures::future::join_all;
use model::{
    AccountName, Checksum, ContainerName, ErrorKind, Extent, Hash, JobId, MAX_WIDTH, ObjectName,
    Part, PolicyName, Subject, Upload, Version, Which,
};
use proto::convert::part_number;
use std::sync::Arc;

/// The number of parts that are located together and copied concurrently.
const MAX_CONCURRENT_PARTS: u64 = 16;

/// Stored plaintext that can become a part of another upload; see
/// [`OpenObject::linkable_part`](crate::OpenObject::linkable_part).
#[doc(hidden)]
pub struct LinkablePart {
    /// The MD5, if one is stored.
    pub md5: Option<[u8; 16]>,
    /// The checksum, if one is stored.
    pub checksum: Option<Checksum>,
    pub(crate) hash: Hash,
    pub(crate) extent: Extent,
    pub(crate) volumes: Vec<VolumeRef>,
    pub(crate) source: PartSource,
}

impl LinkablePart {
    /// The policy with which the data is stored.
    pub fn policy(&self) -> &PolicyName {
        &self.extent.policy
    }
}

/// What a linked part's chunks belong to.
pub(crate) enum PartSource {
    /// The one part that the query selects.
    Part(PartPager, PartQuery),
    /// A version with one extent.
    Version(ContainerHandle, ObjectName, Version),
}

impl PartSource {
    /// Returns where the chunks are now.
    async fn locate(&self) -> Result<(Vec<Extent>, Vec<VolumeRef>), Error> {
        match self {
            Self::Part(pager, query) => {
                let mut page = pager.page(query).await?;
                Ok((page.take_extents(), page.volumes))
            }
            Self::Version(handle, name, version) => {
                let (object, volumes) =
                    locate_own_chunks(handle, name, Which::Number(*version)).await?;
                Ok((object.extents().to_vec(), volumes))
            }
        }
    }
}

impl Client {
    /// For gateways: like [`Client::put_part`], but the part shares stored data. The caller vouches for its MD5 and
    /// its checksum.
    ///
    /// # Errors
    /// [`Error::Invalid`] if the upload is encrypted; [`Error::NoSuchUpload`] if it is not open.
    #[doc(hidden)]
    #[boxed]
    pub async fn link_part(
        &self,
        account: &AccountName,
        container: &ContainerName,
        upload: &Upload,
        number: u32,
        data: LinkablePart,
    ) -> Result<Part, Error> {
        if upload.protection.encryption.is_some() {
            return Err(Error::invalid("a link cannot encrypt: upload the part"));
        }
        let LinkablePart { md5, checksum, hash, extent, volumes, source } = data;
        let part = Part {
            number: part_number(number)?,
            blob: extent.blob,
            time: 0,
            size: extent.length(),
            hash,
            md5: md5.ok_or_else(|| Error::invalid("a part needs an MD5"))?,
            checksum,
            salt: None,
        };
        let target = UploadHandle::new(self.handle(account, container), &upload.object, upload.id);
        let link = PartLink { client: &self.inner, target: &target, job: None, source };
        Ok(link.run(part, Some(extent), &volumes).await?.parts.remove(0))
    }
}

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
        let Self { client, target, job, .. } = *self;
        let query = PartQuery::Ordinals(ordinal..ordinal + 1);
        let source = PartSource::Part(self.source.clone(), query);
        PartLink { client, target, job, source }.run(part, extent, volumes).await
    }
}

/// The link of one part.
struct PartLink<'a> {
    client: &'a Arc<ClientContext>,
    target: &'a UploadHandle,
    job: Option<JobId>,
    source: PartSource,
}

impl PartLink<'_> {
    /// Copies the chunks of `extent`, and stores `part` with the copies in place of its blob.
    async fn run(
        &self,
        part: Part,
        extent: Option<Extent>,
        volumes: &[VolumeRef],
    ) -> Result<CopiedParts, Error> {
        let copy_target = prepare_copy(&self.target.handle, 1, part.size, None, self.job).await?;
        let orphans = OrphanGuard::new(self.client.chunk_servers.clone());
        let outcome = async {
            let mut copy = ExtentCopy::new(self.client, &copy_target, &orphans, extent.as_slice());
            copy.run(extent.as_slice(), volumes).await;
            if copy.has_missing_chunks() {
                let (extents, volumes) = self.source.locate().await?;
                if extents.iter().map(layout_of).ne(extent.iter().map(layout_of)) {
                    let why = "the object was changed or re-encoded while it was linked: try again";
                    return Err(Error::Conflict(model::Error::new(
                        ErrorKind::Conflict,
                        Subject::Object,
                        why,
                    )));
                }
                copy.run(&extents, &volumes).await;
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
