//! Compares the bytes of a version on both sides, and replaces those that the replica has lost.

use super::Transfers;
use crate::{
    error::Failure,
    plan,
    source::{Bucket, Dialect, parts},
};
use http::Method;
use model::LockMode;
use provider::api::{ApiResponse, ApiResult, ListEntry};
use replication::{
    Entry, EntryKind, ErrorKind,
    wire::{DataRange, MAX_READ_BYTES},
};
use s3::time::seconds;
use tokio::sync::Mutex;

/// The result of reading a version on both sides.
pub enum Reading {
    Same,
    Different,
    /// The copy cannot be read, for this reason.
    Unreadable(String),
}

impl Transfers<'_> {
    /// Reads a version on both sides.
    pub async fn compare_bytes(
        &self,
        listed: &ListEntry,
        stored: &Entry,
    ) -> Result<Reading, Failure> {
        let _slot = self.slots.acquire().await;
        // S3 does not serve Swift's manifests and symlinks as they are stored.
        let reads_stored_bytes =
            self.source.store.dialect == Dialect::Swift && stored.cipher.is_none();
        let reading = match reads_stored_bytes {
            true => compare_with(self.source, listed, self.hash_stored(stored)).await?,
            false => compare_bytes(self.source, &self.target, listed).await?,
        };
        self.report.borrow_mut().reread += 1;
        Ok(reading)
    }

    async fn hash_stored(&self, stored: &Entry) -> Result<Result<blake3::Hash, String>, Failure> {
        let mut hasher = Box::<blake3::Hasher>::default();
        for offset in (0..stored.size).step_by(MAX_READ_BYTES as usize) {
            let length = MAX_READ_BYTES.min(stored.size - offset);
            match self.session.read(DataRange { at: stored.position(), offset, length }).await {
                Ok(bytes) => hasher.update(&bytes),
                Err(error) if error.kind == ErrorKind::Rejected => return Ok(Err(error.message)),
                Err(error) => return Err(error.into()),
            };
        }
        Ok(Ok(hasher.finalize()))
    }

    /// Gives a version the source's data again.
    pub async fn repair(
        &self,
        listed: &ListEntry,
        stored: &Entry,
        upload: &Mutex<()>,
    ) -> Result<(), Failure> {
        let now = seconds(self.target.store.connected);
        let is_locked = stored.lock.retention.is_some_and(|retention| {
            retention.mode == LockMode::Compliance && retention.until > now
        });
        if is_locked {
            self.heal(listed, stored).await?;
        } else {
            let entry = plan::new_entry(&stored.name, stored.version, listed);
            if let Some(change) = Box::pin(self.copy(listed, entry, None, upload)).await? {
                for result in self.session.sync(vec![change]).await? {
                    result?;
                }
            }
        }
        self.report.borrow_mut().repaired += 1;
        Ok(())
    }

    /// A compliance lock forbids a new write. The replica accepts bytes that have the hash which it has recorded.
    async fn heal(&self, listed: &ListEntry, stored: &Entry) -> Result<(), Failure> {
        if stored.cipher.is_some() {
            return Err(Failure::Differs(format!(
                "it is encrypted and under a compliance lock, so import the bucket again with \
                     --bucket {}=NEW, or give this version up with --accept",
                self.source.name
            )));
        }
        let _slot = self.slots.acquire().await;
        if stored.kind == EntryKind::Whole {
            let data = self.source.read(Method::GET, listed).await?.into_stream();
            return Ok(self.session.heal(stored.position(), None, stored.size, data).await?);
        }
        let sizes = parts::sizes(self.source, listed).await?;
        let mut offset = 0;
        for (number, size) in
            (1..).zip(sizes.unwrap_or_else(|| parts::uniform(self.source, listed.size)))
        {
            if size > 0 {
                let data = self.source.read_range(listed, offset, size).await?;
                self.session.heal(stored.position(), Some(number), size, data).await?;
            }
            offset += size;
        }
        Ok(())
    }
}

/// Reads a version at the source, and through S3 at the cluster.
pub async fn compare_bytes(
    source: &Bucket,
    copy: &Bucket,
    listed: &ListEntry,
) -> Result<Reading, Failure> {
    let hash_copy = async {
        let hashed = match copy.store.send(&|| copy.request(Method::GET, listed)).await {
            Ok(response) => hash(response).await,
            Err(error) if error.status >= 500 => Err(error),
            // Another transfer would not help.
            Err(error) => {
                return Err(Failure::Differs(format!("the copy cannot be read: {error}")));
            }
        };
        Ok(hashed.map_err(|error| error.to_string()))
    };
    compare_with(source, listed, hash_copy).await
}

async fn compare_with(
    source: &Bucket,
    listed: &ListEntry,
    hash_copy: impl Future<Output = Result<Result<blake3::Hash, String>, Failure>>,
) -> Result<Reading, Failure> {
    let hash_original =
        async { hash(source.read(Method::GET, listed).await?).await.map_err(Failure::broken) };
    Ok(match futures::try_join!(hash_original, hash_copy)? {
        (_, Err(why)) => Reading::Unreadable(why),
        (original, Ok(copy)) if original == copy => Reading::Same,
        _ => Reading::Different,
    })
}

async fn hash(mut response: ApiResponse) -> ApiResult<blake3::Hash> {
    let mut hasher = Box::<blake3::Hasher>::default();
    while let Some(bytes) = response.next().await? {
        hasher.update(&bytes);
    }
    Ok(hasher.finalize())
}
