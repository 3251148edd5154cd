//! Storing objects, with the quotas and the archive of their container.

use crate::objects::{
    archive::Overwrite,
    authority::Authority,
    error::Error,
    place::{Names, Place},
    quota,
};
use client::{
    Condition, Container, Description, Error as StoreError, Linked, ObjectEntry, Source, Stored,
};

/// Something to be stored.
pub struct Upload {
    /// Its bytes.
    pub source: Source,
    /// How many there are, if that is known.
    pub bytes: Option<u64>,
    /// The MD5 they must have.
    pub etag: Option<String>,
    /// Its description.
    pub description: Description,
    /// When it expires, in seconds since 1970.
    pub delete_at: Option<u64>,
    /// The condition under which it is stored.
    pub condition: Option<Condition>,
}

/// Stores an object in a container that was looked up.
///
/// # Errors
/// The content is not as announced, the condition does not hold, or there is no room.
pub async fn store(
    authority: &Authority,
    container: &Container,
    place: Place<'_>,
    upload: Upload,
) -> Result<Stored, Error> {
    let Upload { source, bytes, etag, description, delete_at, condition } = upload;
    quota::check(authority, place.account, container, bytes).await?;
    let overwrite = Overwrite::begin(authority, container, place).await?;
    let mut put = authority
        .client()
        .put_object(place.account, &container.name, place.object, source)
        .autocreate(false)
        .md5(true)
        .description(description);
    if let Some(condition) = condition {
        put = put.condition(condition);
    }
    if overwrite.is_some() {
        put = put.keep_latest();
    }
    if let Some(at) = delete_at {
        put = put.delete_at(at);
    }
    if let Some(bytes) = bytes {
        put = put.expect_length(bytes);
    }
    if let Some(etag) = etag {
        put = put.expect_etag(etag);
    }
    let stored = put.await?;
    if let Some(overwrite) = overwrite {
        overwrite.finish(authority, place, stored.version, stored.id).await;
    }
    Ok(stored)
}

/// Stores the content of another object by a link, which moves no bytes: the new version. None where it
/// has to be written: the other object is gone, or a chunk of it, which reading rebuilds.
///
/// # Errors
/// There is no room for it.
pub async fn link(
    authority: &Authority,
    container: &Container,
    place: Place<'_>,
    (from, entry): (&Names, &ObjectEntry),
    description: Description,
    delete_at: Option<u64>,
) -> Result<Option<Linked>, Error> {
    quota::check(authority, place.account, container, Some(entry.size)).await?;
    let overwrite = Overwrite::begin(authority, container, place).await?;
    let mut link = authority
        .client()
        .link_object(&from.account, &from.container, &from.object)
        .version(entry.version)
        .to(place.account, place.container, place.object)
        .autocreate(false)
        .description(Description { checksum: entry.checksum.clone(), ..description })
        .delete_at(delete_at);
    if overwrite.is_some() {
        link = link.keep_latest();
    }
    let linked = match link.await {
        Ok(linked) => linked,
        // It was overwritten meanwhile, but can be read yet.
        Err(
            StoreError::NoSuchObject(_)
            | StoreError::Unavailable(_)
            | StoreError::BelowQuorum { .. }
            | StoreError::Conflict(_),
        ) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    if let Some(overwrite) = overwrite {
        overwrite.finish(authority, place, linked.version, linked.id).await;
    }
    Ok(Some(linked))
}
