//! MD5s of objects that were stored without one, for example by an append. Swift clients treat an object
//! without an ETag as corrupt.
//!
//! The MD5 is computed on read and cached in this gateway. Storing it would change the modification time.

use crate::objects::{
    address::{FullObjectName, VersionAddress},
    cluster_access::ClusterAccess,
    error::Error,
    shared::caches::{Md5Key, tag},
};
use client::{ObjectEntry, Which};
use futures::TryStreamExt;
use std::time::Duration;
use transport::{AccountTag, Tenant};

/// How long a response waits for an MD5: enough to hash about 10 GB. Clients wait at least a minute.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// How long a computation waits for a free slot.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(600);

/// The largest object that is hashed for a request that does not read all of it.
const MAX_EAGER_BYTES: u64 = 4 << 20;

impl ClusterAccess {
    /// The hexadecimal MD5 of an object that was stored without one. Returns `None` if hashing is too slow for
    /// this response; if `reads_all`, hashing continues in the background for later requests.
    pub async fn compute_missing_md5(
        &self,
        full_name: &FullObjectName,
        entry: &ObjectEntry,
        reads_all: bool,
    ) -> Option<String> {
        let key = (entry.content, entry.version, entry.modified, entry.size);
        let cache_key = (tag(&full_name.account), key);
        let cached = self.gateway.md5s.values.get(&cache_key);
        if let Some(md5) = cached.as_ref().and_then(|cell| cell.get()) {
            return Some(hex::encode(md5));
        }
        if !reads_all && entry.size > MAX_EAGER_BYTES {
            return None;
        }
        let (access, full_name) = (self.clone(), full_name.clone());
        let computing = tokio::spawn(async move {
            let cell = access.gateway.md5s.values.get_or_insert_with(cache_key, Default::default);
            cell.get_or_try_init(|| compute(&access, &full_name, key)).await.copied()
        });
        match tokio::time::timeout(RESPONSE_TIMEOUT, computing).await {
            Ok(Ok(Ok(md5))) => Some(hex::encode(md5)),
            Ok(Ok(Err(error))) => {
                tracing::info!(%error, "cannot compute the MD5 of an object");
                None
            }
            Ok(Err(_)) | Err(_) => None,
        }
    }
}

async fn compute(
    access: &ClusterAccess,
    full_name: &FullObjectName,
    key: Md5Key,
) -> Result<[u8; 16], Error> {
    let tenant = Tenant::account(AccountTag::of(full_name.account.as_str()));
    let _slot =
        access.gateway.md5s.slots.acquire(tenant, 1, QUEUE_TIMEOUT).await.ok_or(Error::SlowDown)?;
    let (_, version, modified, _) = key;
    let address = VersionAddress { which: Which::Number(version), ..full_name.address() };
    let (object, opened) = access.reader.open(address).await?;
    if object.entry.modified != modified {
        return Err(Error::Changed);
    }
    let mut stream =
        access.reader.plaintext(full_name, opened.into()).await?.read(0..object.entry.size)?;
    let mut md5 = access.client().hashers().md5();
    while let Some(bytes) = stream.try_next().await? {
        md5.update(bytes).await;
    }
    Ok(md5.finish().await)
}
