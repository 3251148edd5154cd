//! Reads, checks and replaces the stored bytes of versions, for the healing between two sites.

use client::{
    AccountName, Client, ContainerName, Error, ErrorKind, KeyId, ObjectName, OpenObject, Source,
    admin::Replication,
    types::{Encryption, KeyHolder, Subject},
};
use futures::{StreamExt, TryStreamExt, stream};
use gateway::Gateway;
use model::{Hash, ObjectEntry, VersionPosition};
use replication::{Cipher, wire::DataRange};

/// Maximum number of ranges that are checked concurrently.
const CONCURRENT_CHECKS: usize = 8;

/// The stored data of one container.
#[derive(Clone, Copy)]
pub struct StoredData<'a> {
    /// Opens the data keys.
    pub gateway: &'a Gateway,
    /// The client for the cluster.
    pub client: &'a Client,
    pub account: &'a AccountName,
    pub container: &'a ContainerName,
}

/// The bytes that one hash covers: a whole version, or a part.
#[derive(Clone, Copy)]
pub struct HashedRange {
    /// The part's number.
    pub part: Option<u32>,
    /// The first byte in the version.
    pub offset: u64,
    /// The number of bytes.
    pub length: u64,
}

impl StoredData<'_> {
    /// Locates the stored bytes of a version.
    pub async fn open(self, at: &VersionPosition) -> Result<OpenObject, Error> {
        let get = self.client.get_object(self.account, self.container, &at.name);
        Ok(Box::pin(get.version(at.version).cipher_text().open()).await?.without_short_reads())
    }

    /// Fails unless this site can decrypt a version. Only the customer can tell that for SSE-C.
    pub async fn check_key(
        self,
        name: &ObjectName,
        sealed: Option<&Encryption>,
    ) -> Result<(), Error> {
        let Some(sealed) = sealed.filter(|sealed| sealed.by != KeyHolder::Customer) else {
            return Ok(());
        };
        let failure = |why: String| {
            Error::from(model::Error::new(
                ErrorKind::Conflict,
                Subject::Object,
                format!("cannot decrypt: {why}"),
            ))
        };
        // An attempt to use a disabled key would be audited as a denial.
        let kms_key = self
            .gateway
            .kms_key_of(KeyId::of(sealed))
            .await
            .map_err(|it| failure(it.to_string()))?;
        if let Some(why) = kms_key.and_then(|key| self.gateway.unusable_kms_key(&key)) {
            return Err(failure(why));
        }
        let opened = self.gateway.open_key_for_job(self.account, self.container, name, sealed);
        Box::pin(opened).await.map(drop).map_err(|error| failure(error.to_string()))
    }

    /// As [`Self::check_key`], for a located version.
    pub async fn check_key_of(self, object: &OpenObject) -> Result<(), Error> {
        self.check_key(&object.object().entry.name, object.object().encryption.as_ref()).await
    }

    /// Reads ranges, and returns the versions that cannot be read or decrypted. A version that is gone is not among them. Records
    /// missing hashes too, since an earlier release may have mirrored a version, and fails if that fails.
    pub async fn unreadable(self, ranges: Vec<DataRange>) -> Result<Vec<VersionPosition>, Error> {
        let checks = Vec::from_iter(ranges.into_iter().map(|range| self.check_range(range)));
        let results: Vec<_> =
            stream::iter(checks).buffered(CONCURRENT_CHECKS).try_collect().await?;
        Ok(results.into_iter().flatten().collect())
    }

    /// Returns the version if the range is unreadable.
    async fn check_range(self, range: DataRange) -> Result<Option<VersionPosition>, Error> {
        let read = async {
            let object = self.open(&range.at).await?;
            self.check_key_of(&object).await?;
            check(&object, range.offset, range.length).await?;
            let hash = if range.offset == 0 { self.missing_hash(&object).await? } else { None };
            Ok(hash.map(|hash| (object.object().entry.modified, hash)))
        };
        match Box::pin(read).await {
            Ok(Some((modified, hash))) => {
                self.replication().record_mirror_hash(&range.at, modified, hash).await?;
                Ok(None)
            }
            Ok(None) | Err(Error::NoSuchObject(_) | Error::Drained(_)) => Ok(None),
            Err(_) => Ok(Some(range.at)),
        }
    }

    /// Reads a version that was appended to or truncated, and records the hash that lets it be healed under a lock.
    pub async fn record_mirror_hash(self, object: &OpenObject) -> Result<(), Error> {
        let Some(hash) = self.missing_hash(object).await? else { return Ok(()) };
        let entry = &object.object().entry;
        self.replication().record_mirror_hash(&position(entry), entry.modified, hash).await
    }

    /// Computes the hash of a version that has data, and neither a hash of its own nor a recorded one.
    async fn missing_hash(self, object: &OpenObject) -> Result<Option<Hash>, Error> {
        let entry = &object.object().entry;
        if has_hash(entry)
            || entry.size == 0
            || self.replication().has_mirror_hash(&position(entry)).await?
        {
            return Ok(None);
        }
        let (mut download, mut hasher) =
            (object.read(std::iter::once(0..))?, blake3::Hasher::new());
        while let Some(bytes) = download.try_next().await? {
            hasher.update(&bytes);
        }
        Ok(Some(Hash(hasher.finalize().into())))
    }

    fn replication(self) -> Replication {
        self.client.replication(self.account, self.container)
    }

    /// Replaces a version's bytes, or those of a part, with those of the other site, whose copy has the time `modified`.
    pub async fn heal(
        self,
        object: &OpenObject,
        part: Option<u32>,
        modified: u64,
        mut source: Source,
    ) -> Result<(), Error> {
        let object = object.object();
        // Such data starts with the data key as each site has sealed it.
        if let Some(sealed) = &object.encryption
            && Cipher::of(sealed) == Cipher::MANAGED
        {
            let mut header = bytes::Bytes::copy_from_slice(&sealed.key.0);
            source = source.changed(move |bytes| {
                let count = header.len().min(bytes.len());
                bytes[..count].copy_from_slice(&header.split_to(count));
            });
        }
        self.replication().heal(object, part, modified, source).await
    }
}

fn position(entry: &ObjectEntry) -> VersionPosition {
    VersionPosition { name: entry.name.clone(), version: entry.version }
}

/// Whether a version, or each of its parts, has a hash of its own.
pub fn has_hash(entry: &ObjectEntry) -> bool {
    entry.hash.is_some() || entry.parts.is_some()
}

/// Reads a range, as far as the version reaches. A whole version is also verified against its hash.
pub async fn check(object: &OpenObject, offset: u64, length: u64) -> Result<(), Error> {
    let end = offset.saturating_add(length).min(object.object().entry.size);
    if offset >= end {
        return Ok(());
    }
    let is_whole = end - offset == object.object().entry.size;
    let range = (!is_whole).then(|| offset..=end - 1);
    object.read(range)?.try_for_each(|_| async { Ok(()) }).await
}

/// The parts of a version that have data, or else the whole version.
pub async fn hashed_ranges(object: &OpenObject) -> Result<Vec<HashedRange>, Error> {
    let entry = &object.object().entry;
    if entry.parts.is_none() {
        return Ok(vec![HashedRange { part: None, offset: 0, length: entry.size }]);
    }
    let parts: Vec<_> = object.parts(0..entry.size).try_collect().await?;
    let ranges = parts.into_iter().map(|(offset, part)| HashedRange {
        part: Some(part.number),
        offset,
        length: part.size,
    });
    Ok(ranges.filter(|range| range.length > 0).collect())
}
