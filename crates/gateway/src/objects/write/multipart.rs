//! Multipart uploads, applying the container's quotas, archive and encryption.

use crate::objects::{
    address::VersionAddress,
    archive::ArchivingOverwrite,
    cluster_access::ClusterAccess,
    encryption::OpenKey,
    error::Error,
    write::data_stream::{self, VerifyFn},
    write_context::{ChangeContext, requested},
};
use boxed::boxed;
use client::{
    Changed, Container, Part, Source, Upload, Which,
    types::{MAX_PARTS, PartsPage},
};
use model::cost;
use s3::object::completion::CompletedUpload;

/// Stores a part from a source and its length, if that is known. `key` is the upload's data key.
pub async fn put(
    access: &ClusterAccess,
    container: &Container,
    (upload, number): (&Upload, u32),
    key: Option<&OpenKey>,
    (source, length): (Source, Option<u64>),
    verify: VerifyFn,
) -> Result<Part, Error> {
    access.gateway.reserve_transfer(&container.account, Some(&upload.policy), length).await?;
    let at_end = data_stream::at_end(key.and_then(|key| key.customer), verify);
    let mut put = access
        .within_quotas()
        .put_part(&container.account, &container.name, upload, number, source)
        .at_end(at_end);
    if let Some(length) = length {
        put = put.expect_length(length);
    }
    if let Some(key) = key {
        put = put.encrypt_with(key.data.clone());
    }
    Ok(put.await?)
}

/// Reads an upload's current state with all its parts.
#[boxed]
pub async fn list_all_parts(
    access: &ClusterAccess,
    container: &Container,
    upload: &Upload,
) -> Result<PartsPage, Error> {
    let (client, Container { account, name, .. }) = (access.client(), container);
    access.gateway.reserve(Some(account), cost::parts_bytes(upload.parts)).await?;
    let (mut parts, mut after) = (Vec::new(), 0);
    loop {
        let mut page =
            client.list_parts(account, name, &upload.object, upload.id, after, MAX_PARTS).await?;
        let next = page.parts.last().filter(|_| page.truncated).map(|part| part.number);
        parts.append(&mut page.parts);
        match next {
            Some(next) => after = next,
            None => return Ok(PartsPage { parts, ..page }),
        }
    }
}

/// Completes an upload and returns the new version, or `None` if a part changed since it was listed.
#[boxed]
pub async fn complete(
    access: &ClusterAccess,
    container: &Container,
    upload: &Upload,
    completion: &CompletedUpload,
    context: ChangeContext,
) -> Result<Option<Changed>, Error> {
    let Container { account, name, .. } = container;
    let address =
        VersionAddress { account, container: name, object: &upload.object, which: Which::Current };
    let mut overwrite = None;
    if !upload.completed {
        overwrite = ArchivingOverwrite::begin(access, container, address).await?;
    }
    let mut complete = access
        .within_quotas()
        .complete_upload(account, name, address.object, upload.id, &completion.parts)
        .etag(completion.etag.clone());
    if let Some(checksum) = &completion.checksum {
        complete = complete.checksum(checksum.clone());
    }
    if overwrite.is_some() {
        complete = complete.keep_latest();
    }
    let stored = match requested!(complete, context).await {
        Err(error @ client::Error::Conflict(_))
            if !error.is_frozen() && error.replica_refusal().is_none() =>
        {
            return Ok(None);
        }
        stored => stored?,
    };
    if let Some(overwrite) = overwrite {
        overwrite.finish(access, address, stored.version, stored.id).await;
    }
    Ok(Some(stored))
}
