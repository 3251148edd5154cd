//! Moves the data of one version, and checks it against the source's ETag.

use crate::{
    error::Failure,
    plan::UNCHECKED,
    report::BucketReport,
    source::{Bucket, Dialect, parts},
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
        entry.md5 =
            hex::FromHex::from_hex(&listed.etag).ok().filter(|_| self.trusts_etag(&response));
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
        Ok(Entry {
            size: response.length().unwrap_or(listed.size),
            cipher: (self.encrypts_all || is_encrypted(response)).then_some(Cipher::MANAGED),
            foreign_etag: Some(format!("{UNCHECKED}{}", listed.etag)),
            ..self.source.attributes(listed, &response.headers).await?.applied_to(entry)
        })
    }

    /// The ETag of an encrypted version may look like an MD5 without being one.
    fn trusts_etag(&self, response: &ApiResponse) -> bool {
        !self.ignore_etags && !is_encrypted(response)
    }

    /// Uploads the parts that the replica lacks.
    async fn copy_parts(&self, listed: &ListEntry, entry: Entry) -> Result<(Entry, Data), Failure> {
        let head = self.source.read(Method::HEAD, listed).await?;
        let mut entry = self.describe(listed, entry, &head).await?;
        let known = parts::sizes(self.source, listed).await?;
        let must_match = known.is_some() && self.trusts_etag(&head);
        drop(head);
        let sizes = known.unwrap_or_else(|| parts::uniform(listed.size));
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

    /// Reads a version on both sides, and compares the bytes.
    pub async fn has_same_bytes(&self, listed: &ListEntry) -> Result<bool, Failure> {
        let _slot = self.slots.acquire().await;
        let original = async { hash(self.source.read(Method::GET, listed).await?).await };
        let copy =
            async {
                let response =
                    self.target.store.send(&|| self.target.request(Method::GET, listed)).await;
                hash(response.map_err(|error| {
                    Failure::Differs(format!("the copy cannot be read: {error}"))
                })?)
                .await
            };
        let (original, copy) = futures::try_join!(original, copy)?;
        self.report.borrow_mut().reread += 1;
        Ok(original == copy)
    }
}

fn is_encrypted(response: &ApiResponse) -> bool {
    response.header("x-amz-server-side-encryption").is_some()
}

async fn hash(mut response: ApiResponse) -> Result<blake3::Hash, Failure> {
    let mut hasher = Box::<blake3::Hasher>::default();
    while let Some(bytes) = response.next().await.map_err(Failure::broken)? {
        hasher.update(&bytes);
    }
    Ok(hasher.finalize())
}
