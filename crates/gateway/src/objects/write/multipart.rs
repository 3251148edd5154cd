//! Uploads made of parts, with the quotas, the archive and the encryption of their container.

use crate::objects::{
    archive::Overwrite,
    authority::Authority,
    encryption::DataKey,
    error::Error,
    inflow::{self, Verify},
    place::Place,
    quota,
    request::{Request, requested},
};
use client::{Changed, Container, MAX_PARTS, Part, PartsPage, Source, Upload, Which};
use s3::object::completion::Completion;

/// Stores the bytes of a source, whose number may be known, as a part. `key` is the upload's data key.
pub async fn put(
    authority: &Authority,
    container: &Container,
    (upload, number): (&Upload, u32),
    key: Option<&DataKey>,
    (source, bytes): (Source, Option<u64>),
    verify: Verify,
) -> Result<Part, Error> {
    let room = quota::check(authority, &container.account, container, bytes).await?;
    let salt = key.map(|_| authority.gateway.seams.bytes());
    let (source, at_end) =
        inflow::prepare(source, key.map(|key| key.cipher(salt, 0)), verify, room);
    let mut put = authority
        .client()
        .put_part(&container.account, &container.name, upload, number, source)
        .at_end(at_end);
    if let Some(bytes) = bytes {
        put = put.expect_length(bytes);
    }
    if let Some(salt) = salt {
        put = put.salt(salt);
    }
    Ok(put.await?)
}

/// An upload as it is now, with all its parts.
pub async fn all(
    authority: &Authority,
    container: &Container,
    upload: &Upload,
) -> Result<PartsPage, Error> {
    let (client, Container { account, name, .. }) = (authority.client(), container);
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

/// The version that an upload became; none if one of its parts has changed since it was read.
pub async fn complete(
    authority: &Authority,
    container: &Container,
    upload: &Upload,
    completion: &Completion,
    request: Request,
) -> Result<Option<Changed>, Error> {
    let Container { account, name, .. } = container;
    let place = Place { account, container: name, object: &upload.object, which: Which::Current };
    let mut overwrite = None;
    if !upload.completed {
        // The bytes of the parts count already.
        quota::check(authority, account, container, Some(0)).await?;
        overwrite = Overwrite::begin(authority, container, place).await?;
    }
    let mut complete = authority
        .client()
        .complete_upload(account, name, place.object, upload.id, &completion.parts)
        .etag(completion.etag.clone());
    if let Some(checksum) = &completion.checksum {
        complete = complete.checksum(checksum.clone());
    }
    if overwrite.is_some() {
        complete = complete.keep_latest();
    }
    let stored = match requested!(complete, request).await {
        Err(error @ client::Error::Conflict(_)) if !error.is_frozen() => return Ok(None),
        stored => stored?,
    };
    if let Some(overwrite) = overwrite {
        overwrite.finish(authority, place, stored.version, stored.id).await;
    }
    Ok(Some(stored))
}
