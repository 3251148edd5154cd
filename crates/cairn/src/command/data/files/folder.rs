//! Lists the objects of a folder, and explains what is missing.

use super::location::ObjectUrl;
use crate::command::{
    common::missing,
    data::object::{Exclusions, ObjectContext, is_directory_marker},
};
use client::{Error, ListObjects};
use futures::{Stream, StreamExt, TryStreamExt, future};
use gateway::resolve;
use model::{ObjectEntry, ObjectName, Subject};
use std::ffi::OsStr;

/// The most objects in a page, which is also the most that one request deletes.
pub const PAGE_SIZE: usize = 1000;

/// A listing of the names that begin with the URL's key.
pub fn listing(context: &ObjectContext, url: &ObjectUrl) -> ListObjects {
    context.client.list_objects(&context.account, &url.bucket).prefix(&url.key)
}

/// The entries of a folder's listing that are not excluded, as they arrive. A page may be empty.
pub fn pages(
    listing: ListObjects,
    folder: &ObjectUrl,
    exclusions: &Exclusions,
) -> impl Stream<Item = Result<Vec<ObjectEntry>, Error>> + Unpin {
    listing.entries().ready_chunks(PAGE_SIZE).map(move |entries| {
        let mut entries = entries.into_iter().collect::<Result<Vec<_>, Error>>()?;
        entries.retain(|entry| !exclusions.excludes(folder.relative(&entry.name)));
        Ok(entries)
    })
}

pub async fn first_name(listing: ListObjects) -> Result<Option<ObjectName>, Error> {
    let first = listing.limit(1).entries().try_next().await?;
    Ok(first.map(|entry| entry.name))
}

/// Whether an object is the marker of a folder that may keep excluded files. The marker has the folder's mode.
pub fn may_serve_excluded(entry: &ObjectEntry, exclusions: &Exclusions) -> bool {
    is_directory_marker(entry) && !exclusions.is_empty()
}

/// Whether an object is the marker of a folder within `top` that has excluded objects.
pub async fn serves_excluded(
    context: &ObjectContext,
    top: &ObjectUrl,
    entry: &ObjectEntry,
    exclusions: &Exclusions,
) -> Result<bool, Error> {
    if !may_serve_excluded(entry, exclusions) {
        return Ok(false);
    }
    let name = entry.name.as_str();
    let prefix = format!("{}/", name.strip_suffix('/').unwrap_or(name));
    let is_excluded =
        |entry: ObjectEntry| future::ready(exclusions.excludes(top.relative(&entry.name)));
    listing(context, top).prefix(&prefix).entries().try_any(is_excluded).await
}

/// The size that users see.
pub fn size_of_entry(entry: &ObjectEntry) -> u64 {
    resolve::logical_entry(entry).0.size
}

pub fn nothing_matches(url: &ObjectUrl) -> anyhow::Error {
    let mut message = format!("no object matches {url}");
    if url.key.contains('*') {
        message += ": a URL has no wildcards, so name the folder and add -r";
    }
    model::Error::not_found(Subject::Object, message).into()
}

/// Says of a missing bucket what to do, and of a missing object whether a folder has its name.
pub async fn explain(
    context: &ObjectContext,
    url: &ObjectUrl,
    error: anyhow::Error,
) -> anyhow::Error {
    if let Some(Error::NoSuchObject(_)) = error.downcast_ref()
        && !url.is_folder()
        && let Ok(Some(_)) = first_name(listing(context, &url.to_folder())).await
    {
        let message = format!("{url} is a folder, and no object: add -r");
        return model::Error::not_found(Subject::Object, message).into();
    }
    if matches!(error.downcast_ref(), Some(Error::NoSuchObject(_))) && url.key.contains('*') {
        return nothing_matches(url);
    }
    let bucket = OsStr::new(url.bucket.as_str());
    missing::name_container(error, &context.client, &context.account, bucket).await
}

/// Awaits work on one URL, and [explains](explain) its error.
pub async fn explained<T>(
    context: &ObjectContext,
    url: &ObjectUrl,
    work: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    match work.await {
        Ok(value) => Ok(value),
        Err(error) => Err(explain(context, url, error).await),
    }
}
