//! Decides whether an existing target is a copy of the source, as an interrupted transfer leaves it.

use super::{Overwrite, Transfer, expiry_of, write::rewritten_description};
use crate::Error;
use futures::TryStreamExt;
use model::Object;

impl Transfer {
    /// The existing target, if it may be replaced as an equal one. Fails if another object is in the way.
    pub(super) async fn equal_target(
        &self,
        source: &Object,
        expiry: Option<u64>,
    ) -> Result<Option<Object>, Error> {
        let Some(target) = self.show_target().await? else { return Ok(None) };
        let is_equal = self.overwrite == Overwrite::IfEqual
            && (is_copy_of(&target, source, expiry)
                || Box::pin(self.is_encrypted_copy(&target, source, expiry)).await?);
        if is_equal { Ok(Some(target)) } else { Err(self.exists()) }
    }

    /// Whether `target` is what storing a plaintext source again has made of it. That changes the ETag of a multipart
    /// object, so this reads both.
    async fn is_encrypted_copy(
        &self,
        target: &Object,
        source: &Object,
        expiry: Option<u64>,
    ) -> Result<bool, Error> {
        let may_be_copy = target.encryption.is_some()
            && source.encryption.is_none()
            && target.entry.size == source.entry.size
            && !target.entry.drained
            && target.description == rewritten_description(source)
            && expiry_of(target) == expiry;
        if !may_be_copy {
            return Ok(false);
        }
        let mut hashes = Vec::new();
        for (handle, object) in [(&self.target, target), (&self.source, source)] {
            let mut download = match self.download(handle, object).await {
                // The caller may not use the key, or it is a customer's.
                Err(Error::Denied(_) | Error::Invalid(_)) => return Ok(false),
                download => download?,
            };
            let mut hasher = blake3::Hasher::new();
            while let Some(bytes) = download.try_next().await? {
                hasher.update(&bytes);
            }
            hashes.push(hasher.finalize());
        }
        Ok(hashes[0] == hashes[1])
    }
}

/// Whether `target` is known to have the data and the metadata of `source`, is encrypted if that is, and has this expiry.
pub(super) fn is_copy_of(target: &Object, source: &Object, expiry: Option<u64>) -> bool {
    let etag = |Object { entry, .. }: &Object| entry.notes.etag.clone().or_else(|| entry.etag());
    let has_same_data = target.entry.size == source.entry.size
        && etag(source).is_some()
        && etag(target) == etag(source);
    let is_as_private = target.encryption.is_some() || source.encryption.is_none();
    has_same_data
        && is_as_private
        && !target.entry.drained
        && target.description == source.description
        && expiry_of(target) == expiry
}
