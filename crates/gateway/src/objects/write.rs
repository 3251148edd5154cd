//! Storing objects, with the quotas, the archive and the encryption of their container.

use crate::objects::{
    archive::Overwrite,
    authority::Authority,
    encryption::DataKey,
    error::Error,
    inflow::{self, Verify},
    place::{Names, Place},
    quota,
    request::{Request, requested},
};
use client::{
    Condition, Container, Description, Error as StoreError, Frozen, Linked, Lock, ObjectEntry,
    PolicyName, Protection, Source, Stored,
};

/// Something to be stored in the way that its container prescribes.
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

/// All of a new version but its bytes.
#[derive(Clone, Default)]
pub struct Draft {
    /// Its description.
    pub description: Description,
    /// When it expires, in seconds since 1970.
    pub delete_at: Option<u64>,
    /// Its retention and legal hold.
    pub lock: Lock,
    /// Its owner, its access list, and `key` in the sealed form.
    pub protection: Protection,
    /// The key that its bytes are encrypted with. A link needs none.
    pub key: Option<DataKey>,
    /// The policy that its bytes are written with; the container's otherwise.
    pub policy: Option<PolicyName>,
    /// The request that stores it.
    pub request: Request,
}

/// Stores an object in a container that was looked up, encrypted if that is the container's default.
///
/// # Errors
/// As [`write()`].
pub async fn store(
    authority: &Authority,
    container: &Container,
    place: Place<'_>,
    upload: Upload,
) -> Result<Stored, Error> {
    let Upload { source, bytes, etag, description, delete_at, condition } = upload;
    let request = Request { conditions: Vec::from_iter(condition), ..Request::default() };
    let mut draft = Draft { description, delete_at, request, ..Draft::default() };
    let gateway = &authority.gateway;
    if gateway.settings(container).await?.encrypts_by_default() {
        let key = draft.key.insert(DataKey::random(&gateway.seams));
        draft.protection.encryption = Some(Box::pin(key.seal_for_cluster(gateway)).await?);
    }
    write(authority, container, place, draft, (source, bytes), inflow::expecting(etag)).await
}

/// Stores a version with the bytes of a source, whose number may be known.
///
/// # Errors
/// The content is not as announced, a condition does not hold, or there is no room.
pub async fn write(
    authority: &Authority,
    container: &Container,
    place: Place<'_>,
    draft: Draft,
    (source, bytes): (Source, Option<u64>),
    verify: Verify,
) -> Result<Stored, Error> {
    let room = quota::check(authority, place.account, container, bytes).await?;
    let overwrite = Overwrite::begin(authority, container, place).await?;
    let cipher = draft.key.as_ref().map(|key| key.cipher(None, 0));
    let (source, at_end) = inflow::prepare(source, cipher, verify, room);
    let mut put = authority
        .client()
        .put_object(place.account, &container.name, place.object, source)
        .autocreate(false)
        .check_first(may_refuse(container, bytes))
        .md5(draft.key.is_none())
        .description(draft.description)
        .lock(draft.lock)
        .at_end(at_end);
    if !draft.protection.is_empty() {
        put = put.protection(draft.protection);
    }
    if let Some(policy) = draft.policy {
        put = put.policy(policy);
    }
    if overwrite.is_some() {
        put = put.keep_latest();
    }
    if let Some(at) = draft.delete_at {
        put = put.delete_at(at);
    }
    if let Some(bytes) = bytes {
        put = put.expect_length(bytes);
    }
    let stored = requested!(put, draft.request).await?;
    if let Some(overwrite) = overwrite {
        overwrite.finish(authority, place, stored.version, stored.id).await;
    }
    Ok(stored)
}

/// Whether the container, as last seen, is frozen or lacks the room. The store is then asked before the
/// body is read, so that a client which waits for `100 Continue` gets the refusal in its place.
fn may_refuse(container: &Container, bytes: Option<u64>) -> bool {
    let held = container.bytes.saturating_add(container.uploading);
    let after = held.saturating_add(bytes.unwrap_or(0));
    container.frozen != Frozen::No || container.quota.is_some_and(|quota| after > quota)
}

/// Stores the content of another object by a link, which moves no bytes: the new version. None where it
/// has to be written: the other object is gone, or a chunk of it, which reading rebuilds. Without a
/// protection of its own the link keeps the encryption of the other object.
///
/// # Errors
/// A condition does not hold, or there is no room.
pub async fn link(
    authority: &Authority,
    container: &Container,
    place: Place<'_>,
    (from, entry): (&Names, &ObjectEntry),
    draft: Draft,
) -> Result<Option<Linked>, Error> {
    quota::check(authority, place.account, container, Some(entry.size)).await?;
    let overwrite = Overwrite::begin(authority, container, place).await?;
    let mut link = authority
        .client()
        .link_object(&from.account, &from.container, &from.object)
        .version(entry.version)
        .to(place.account, place.container, place.object)
        .autocreate(false)
        .description(Description { checksum: entry.checksum.clone(), ..draft.description })
        .lock(draft.lock)
        .delete_at(draft.delete_at);
    if !draft.protection.is_empty() {
        link = link.protection(draft.protection);
    }
    if overwrite.is_some() {
        link = link.keep_latest();
    }
    let linked = match requested!(link, draft.request).await {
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
