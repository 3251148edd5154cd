//! MD5s of contents that were stored without one: by an append, say, or by a program that asked for
//! none. Clients of Swift take an object without an entity tag for a damaged one.
//!
//! They are computed when such a content is read, and remembered by this gateway. They are not
//! stored: that would change when the object was last modified.

use crate::objects::{
    authority::Authority,
    error::Error,
    place::{Names, Place},
    remembered::Key,
};
use client::{ObjectEntry, Which};
use futures::TryStreamExt;
use std::time::Duration;

/// How long an answer waits for an MD5. Clients wait for a minute at least; some 10 GB are read and
/// hashed in this time.
const PATIENCE: Duration = Duration::from_secs(20);

/// Bytes that are read and hashed for requests that do not read all of a content themselves: as many
/// as take a moment.
const MOMENT_BYTES: u64 = 4 << 20;

impl Authority {
    /// The MD5 of an object that was stored without one, in hexadecimal. None if that would take
    /// longer than an answer can wait: it is there for later requests then, if this one reads the
    /// whole content.
    pub async fn missing_md5(
        &self,
        names: &Names,
        entry: &ObjectEntry,
        reads_all: bool,
    ) -> Option<String> {
        let key = (entry.content, entry.version, entry.modified, entry.size);
        if let Some(md5) = self.gateway.md5s.known.get(&key) {
            return Some(hex::encode(md5));
        }
        if !reads_all && entry.size > MOMENT_BYTES {
            return None;
        }
        let (authority, names) = (self.clone(), names.clone());
        let computing = tokio::spawn(async move {
            let computing = compute(&authority, &names, key);
            authority.gateway.md5s.known.get_or_insert_async(&key, computing).await
        });
        match tokio::time::timeout(PATIENCE, computing).await {
            Ok(Ok(Ok(md5))) => Some(hex::encode(md5)),
            Ok(Ok(Err(error))) => {
                tracing::info!(%error, "the MD5 of an object cannot be computed");
                None
            }
            Ok(Err(_)) | Err(_) => None,
        }
    }
}

async fn compute(authority: &Authority, names: &Names, key: Key) -> Result<[u8; 16], Error> {
    let _turn = authority.gateway.md5s.turns.acquire().await;
    let (_, version, modified, _) = key;
    let place = Place { which: Which::Number(version), ..names.place() };
    let (object, opened) = authority.reader.open(place).await?;
    if object.entry.modified != modified {
        return Err(Error::Changed);
    }
    let mut parts = authority.reader.origin(opened.into()).read(0..object.entry.size)?;
    let mut md5 = authority.client().hashers().md5();
    while let Some(part) = parts.try_next().await? {
        md5.update(part).await;
    }
    Ok(md5.finish().await)
}
