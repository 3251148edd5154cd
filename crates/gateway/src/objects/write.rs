//! Storing objects, with the quotas, the archive and the encryption of their container. `multipart` does the same for
//! multipart uploads; both use `data_stream`. `link` stores copies without their data. The metadata nodes enforce the
//! quotas.

pub mod data_stream;
pub mod link;
pub mod multipart;

use crate::objects::{
    address::VersionAddress,
    archive::ArchivingOverwrite,
    cluster_access::ClusterAccess,
    encryption::ObjectKey,
    error::Error,
    write::data_stream::VerifyFn,
    write_context::{ChangeContext, requested},
};
use boxed::boxed;
use client::{
    Condition, Container, Description, Lock, PolicyName, Source, Stored,
    types::{Frozen, Protection},
};

/// An object to be stored according to its container's settings.
pub struct ObjectUpload {
    /// The data.
    pub source: Source,
    /// The length, if known.
    pub length: Option<u64>,
    /// The expected MD5.
    pub etag: Option<String>,
    /// The metadata.
    pub description: Description,
    /// The expiry, in seconds since 1970.
    pub delete_at: Option<u64>,
    /// The lock. An empty one stands for the container's default retention.
    pub lock: Lock,
    /// The precondition.
    pub condition: Option<Condition>,
}

/// A new version's attributes, without its data.
#[derive(Clone, Default)]
pub struct VersionDraft {
    /// The metadata.
    pub description: Description,
    /// The expiry, in seconds since 1970.
    pub delete_at: Option<u64>,
    /// The retention and legal hold.
    pub lock: Lock,
    /// The owner and the ACL.
    pub protection: Protection,
    /// The key under which the data is encrypted.
    pub key: Option<ObjectKey>,
    /// The storage policy. Defaults to the container's.
    pub policy: Option<PolicyName>,
    /// The request's preconditions and sender.
    pub context: ChangeContext,
}

/// Stores an object in a container that was looked up, encrypted if that is the container's default.
///
/// # Errors
/// As [`write()`].
#[boxed]
pub async fn store(
    access: &ClusterAccess,
    container: &Container,
    address: VersionAddress<'_>,
    upload: ObjectUpload,
) -> Result<Stored, Error> {
    let ObjectUpload { source, length, etag, description, delete_at, lock, condition } = upload;
    let context =
        ChangeContext { conditions: Vec::from_iter(condition), ..ChangeContext::default() };
    let key = access.gateway.default_key(container, Some(address.object)).await?;
    let draft =
        VersionDraft { description, delete_at, lock, key, context, ..VersionDraft::default() };
    write(access, container, address, draft, (source, length), data_stream::expect_md5(etag)).await
}

/// Stores a version from a source and its length, if that is known.
///
/// # Errors
/// The data is not as declared, a condition fails, or space or quota is exhausted.
pub async fn write(
    access: &ClusterAccess,
    container: &Container,
    address: VersionAddress<'_>,
    draft: VersionDraft,
    (source, length): (Source, Option<u64>),
    verify: VerifyFn,
) -> Result<Stored, Error> {
    let policy = draft.policy.as_ref().or(container.policy.as_ref());
    access.gateway.reserve_transfer(address.account, policy, length).await?;
    let overwrite = ArchivingOverwrite::begin(access, container, address).await?;
    let customer_key = draft.key.as_ref().and_then(|key| key.customer);
    let mut put = access
        .within_quotas()
        .put_object(address.account, &container.name, address.object, source)
        .autocreate(false)
        .check_first(is_likely_rejected(container, length))
        .md5(true)
        .description(draft.description)
        .lock(draft.lock)
        .at_end(data_stream::at_end(customer_key, verify));
    if !draft.protection.is_empty() {
        put = put.protection(draft.protection);
    }
    if let Some(key) = draft.key {
        put = put.encrypt_with(key.wrapping);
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
    if let Some(length) = length {
        put = put.expect_length(length);
    }
    let stored = requested!(put, draft.context).await?;
    if let Some(overwrite) = overwrite {
        overwrite.finish(access, address, stored.version, stored.id).await;
    }
    Ok(stored)
}

/// Whether the cached container is frozen or over quota. If so, the metadata nodes are asked before the body is read,
/// so that a client waiting for `100 Continue` receives the error instead.
fn is_likely_rejected(container: &Container, length: Option<u64>) -> bool {
    let used_after = container.usage().bytes.saturating_add(length.unwrap_or(0));
    container.frozen != Frozen::No || container.byte_limit().is_some_and(|limit| used_after > limit)
}
