//! Copies one object within the store.

use super::location::ObjectUrl;
use crate::command::{common::swift_properties, data::object::ObjectContext};
use client::{Error, Source};
use gateway::resolve::{self, IndirectKind};
use model::{Condition, ErrorCondition, Notes, Object, Version};

/// How a copy is committed.
#[derive(Default)]
pub struct CopyOptions {
    /// Conditions on the target.
    pub conditions: Vec<Condition>,
    /// The copy's expiry, in seconds since 1970.
    pub delete_at: Option<u64>,
}

/// A committed copy.
pub struct Copied {
    pub version: Version,
    /// The time of the commit, in microseconds since 1970.
    pub time: u64,
}

pub async fn show(context: &ObjectContext, url: &ObjectUrl) -> anyhow::Result<Object> {
    Ok(context.client.show_object(&context.account, &url.bucket, &url.object()?).await?)
}

/// The object that a copy would replace; `None` also if the caller may only write it.
pub async fn show_target(
    context: &ObjectContext,
    url: &ObjectUrl,
) -> anyhow::Result<Option<Object>> {
    match context.client.show_object(&context.account, &url.bucket, &url.object()?).await {
        Ok(object) => Ok(Some(object)),
        Err(Error::NoSuchObject(_) | Error::Denied(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Whether `target` is known to have the data and the metadata of `source`, and is encrypted if that is.
pub fn is_copy_of(target: &Object, source: &Object) -> bool {
    let etag = |object: &Object| resolve::logical_entry(&object.entry).1;
    let has_same_data = target.entry.size == source.entry.size
        && etag(source).is_some()
        && etag(target) == etag(source);
    let is_as_private = target.encryption.is_some() || source.encryption.is_none();
    has_same_data
        && is_as_private
        && !target.entry.drained
        && target.description == source.description
}

/// Links the current version at `from`, which was last seen as `source`. If the target's bucket refuses plaintext, the
/// data is encrypted and stored again.
pub async fn copy_object(
    context: &ObjectContext,
    (from, source): (&ObjectUrl, &Object),
    to: &ObjectUrl,
    options: CopyOptions,
) -> anyhow::Result<Copied> {
    let ObjectContext { client, account, .. } = context;
    let mut link = client.link_object(account, &from.bucket, &source.entry.name);
    if let Some(version) = swift_properties::pointed_version(&source.entry) {
        link = link.version(version);
    }
    let mut link =
        link.to(account, &to.bucket, &to.object()?).autocreate(false).delete_at(options.delete_at);
    for condition in &options.conditions {
        link = link.condition(condition.clone());
    }
    match link.await {
        Ok(linked) => {
            for failure in &linked.failures {
                context.output.note(&format!("note: {failure}"));
            }
            Ok(Copied { version: linked.version, time: linked.time })
        }
        Err(error) if error.condition() == Some(ErrorCondition::NeedsEncryption) => {
            Box::pin(store_encrypted(context, from, to, options)).await
        }
        Err(error) => Err(error.into()),
    }
}

async fn store_encrypted(
    context: &ObjectContext,
    from: &ObjectUrl,
    to: &ObjectUrl,
    options: CopyOptions,
) -> anyhow::Result<Copied> {
    let ObjectContext { client, account, .. } = context;
    let download = client.get_object(account, &from.bucket, &from.object()?).await?;
    let source = download.object();
    if let Some(kind) = IndirectKind::of(&source.entry, &source.properties) {
        anyhow::bail!(
            "{from} is a {kind}, whose data would stay unencrypted in other objects: download it, \
             and upload it to {to}"
        );
    }
    // The ETag and the composite checksum of a multipart object describe parts that the copy does not have.
    let mut description = source.description.clone();
    description.notes = Notes::default();
    description.checksum.take_if(|checksum| checksum.composite);
    let length = download.length();
    let data = Source::stream(download).sized(length);
    let put = client.put_object(account, &to.bucket, &to.object()?, data);
    let mut put = put.description(description).encrypt().md5(true).autocreate(false);
    if let Some(seconds) = options.delete_at {
        put = put.delete_at(seconds);
    }
    for condition in options.conditions {
        put = put.condition(condition);
    }
    let stored = put.await?;
    Ok(Copied { version: stored.version, time: stored.time })
}
