//! Moves the data of one version, and checks it against the source's ETag.

mod repair;

pub use repair::{Reading, compare_bytes};

use crate::{
    error::Failure,
    plan::UNCHECKED,
    report::BucketReport,
    rights::anonymous::Exposure,
    source::{Attributes, Bucket, Dialect, parts, swift},
};
use futures::{StreamExt, TryStreamExt, stream};
use http::Method;
use model::{ChecksumAlgorithm, SmallBytes, Version};
use provider::api::{ApiResponse, ListEntry};
use replication::{
    Change, Cipher, Data, Encoding, Entry, EntryKind, MAX_INLINE_BYTES, OpenUpload, PartInfo,
    Session,
};
use std::cell::RefCell;
use tokio::sync::{Mutex, Semaphore};

/// Maximum number of concurrent parts of one version.
const PARTS_AT_ONCE: usize = 8;

/// The transfers of one session.
pub struct Transfers<'a> {
    pub source: &'a Bucket,
    /// The replica, as S3 clients see it.
    pub target: Bucket,
    pub session: Session,
    pub report: &'a RefCell<BucketReport>,
    /// Bounds the concurrent downloads of versions and parts together.
    pub slots: Semaphore,
    pub ignore_etags: bool,
    /// Whether the replica has default encryption, which a session must apply itself.
    pub encrypts_all: bool,
    /// What the replica's policy makes public, if the source had to confirm that.
    pub exposure: Option<&'a Exposure>,
}

impl Transfers<'_> {
    /// Copies a version. A small one is returned instead, to be sent in a batch.
    ///
    /// `upload` is shared by the versions of an object, because the replica keeps one upload for each name.
    pub async fn copy(
        &self,
        listed: &ListEntry,
        entry: Entry,
        replaces: Option<Version>,
        upload: &Mutex<()>,
    ) -> Result<Option<(Change, Data)>, Failure> {
        let write =
            |entry| Change { remove: replaces.into_iter().collect(), ..Change::write(entry) };
        if listed.is_marker {
            return Ok(Some((write(entry), Data::None)));
        }
        if self.source.store.dialect != Dialect::Swift
            && (parts::count(&listed.etag).is_some() || listed.size > parts::MAX_BYTES)
        {
            let _upload = upload.lock().await;
            let (entry, data) = Box::pin(self.copy_parts(listed, entry)).await?;
            for result in self.session.sync(vec![(write(entry), data)]).await? {
                result?;
            }
            return Ok(None);
        }
        let _slot = self.slots.acquire().await;
        let response = self.source.read(Method::GET, listed).await?;
        let mut entry = self.describe(listed, entry, &response).await?;
        entry.description.checksum = ChecksumAlgorithm::ALL.into_iter().find_map(|algorithm| {
            s3::checksum::decode(algorithm, response.header(s3::checksum::header(algorithm))?)
                .ok()
                .filter(|sum| !sum.composite)
        });
        if self.trusts_etag(&response) && !swift::is_assembled(listed) {
            entry.md5 = hex::FromHex::from_hex(&listed.etag).ok();
        }
        if entry.md5.is_some() {
            entry.foreign_etag = Some(listed.etag.clone());
        }
        let size = entry.size;
        if size <= MAX_INLINE_BYTES {
            let bytes = response.collect(size as usize).await.map_err(Failure::broken)?;
            return Ok(Some((write(entry), Data::Inline(Encoding::Import, SmallBytes(bytes)))));
        }
        self.session.put(write(entry), Encoding::Import, response.into_stream()).await?;
        self.report.borrow_mut().copied_bytes += size;
        Ok(None)
    }

    async fn describe(
        &self,
        listed: &ListEntry,
        entry: Entry,
        response: &ApiResponse,
    ) -> Result<Entry, Failure> {
        if let Some(exposure) = self.exposure {
            Box::pin(exposure.check_new(self.source, listed, response)).await?;
        }
        Ok(Entry {
            size: response.length().unwrap_or(listed.size),
            cipher: (self.encrypts_all || is_encrypted(response)).then_some(Cipher::MANAGED),
            foreign_etag: Some(format!("{UNCHECKED}{}", listed.etag)),
            ..self.attributes(listed, response).await?.applied_to(entry)
        })
    }

    /// Reads the attributes of a version, and reports those that cannot be copied.
    pub async fn attributes(
        &self,
        listed: &ListEntry,
        response: &ApiResponse,
    ) -> Result<Attributes, Failure> {
        let attributes = self.source.attributes(listed, &response.headers).await;
        // MinIO refuses the tags of a version that has become a delete marker, but only a HEAD says why.
        if attributes.as_ref().is_err_and(|error| error.status == 405) {
            self.source.read(Method::HEAD, listed).await?;
        }
        let attributes = attributes?;
        let mut report = self.report.borrow_mut();
        for reason in &attributes.faults {
            report.object_differs(&listed.key, listed.version_id.as_deref(), reason.clone());
        }
        for feature in &attributes.unknown {
            report.bucket_differs(format!("objects have {feature}, which Cairn does not copy"));
        }
        Ok(attributes)
    }

    /// The ETag of an encrypted version may look like an MD5 without being one. On MinIO's drives, that of SSE-S3 is one.
    fn trusts_etag(&self, response: &ApiResponse) -> bool {
        let is_md5 = match response.header("x-amz-server-side-encryption") {
            Some(encryption) => encryption == "AES256" && self.source.store.drives.is_some(),
            None => true,
        };
        is_md5 && !self.ignore_etags
    }

    /// Uploads the parts that the replica lacks.
    async fn copy_parts(&self, listed: &ListEntry, entry: Entry) -> Result<(Entry, Data), Failure> {
        let head = self.source.read(Method::HEAD, listed).await?;
        let mut entry = self.describe(listed, entry, &head).await?;
        let known = parts::sizes(self.source, listed).await?;
        let must_match = known.is_some() && self.trusts_etag(&head);
        drop(head);
        let sizes = known.unwrap_or_else(|| parts::uniform(self.source, listed.size));
        entry.kind = EntryKind::Parts(sizes.len() as u32);
        entry.description.notes.etag = Some(listed.etag.clone());
        let upload = self.session.upload(&entry, Encoding::Import, false).await?;
        let mut end = 0;
        let transfers = (1..).zip(sizes).map(|(number, size)| {
            end += size;
            self.copy_part(
                listed,
                &entry,
                &upload,
                end - size,
                PartInfo { number, size, ..PartInfo::default() },
            )
        });
        let md5s: Vec<_> = stream::iter(transfers).buffered(PARTS_AT_ONCE).try_collect().await?;
        if parts::etag(&md5s) == listed.etag {
            entry.foreign_etag = Some(listed.etag.clone());
        } else if must_match {
            // The next attempt must not reuse the damaged part.
            self.session.upload(&entry, Encoding::Import, true).await?;
            return Err(Failure::wrong_etag());
        }
        Ok((entry, Data::Parts(upload.id)))
    }

    async fn copy_part(
        &self,
        listed: &ListEntry,
        entry: &Entry,
        upload: &OpenUpload,
        offset: u64,
        part: PartInfo,
    ) -> Result<[u8; 16], Failure> {
        let PartInfo { number, size, .. } = part;
        let stored =
            upload.parts.iter().find(|stored| (stored.number, stored.size) == (number, size));
        if let Some(md5) = stored.and_then(|stored| stored.md5) {
            return Ok(md5);
        }
        let _slot = self.slots.acquire().await;
        let data = self.source.read_range(listed, offset, size).await?;
        let md5 = self.session.put_part(entry, upload, part, data).await?;
        self.report.borrow_mut().copied_bytes += size;
        Ok(md5)
    }
}

fn is_encrypted(response: &ApiResponse) -> bool {
    response.header("x-amz-server-side-encryption").is_some()
}
