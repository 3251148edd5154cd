//! The rows of a container's listing, read from the metadata nodes page by page.

use crate::{
    http::time,
    objects::{cluster_access::ClusterAccess, shared::reservation::PAGE_ENTRIES},
    swift::{
        call::SwiftCall,
        error::SwiftError,
        listing::{
            ListingRow, RenderedRows, SwiftListParams, needs_properties, object_row, version_row,
        },
        versions::NULL,
    },
};
use client::{Container, ListedName, Listing, ObjectEntry, Version};
use model::cost;

/// Reads the entries of a container that match the parameters, and adds each to the result with `push`.
pub async fn rows(
    call: &SwiftCall,
    access: &ClusterAccess,
    params: &SwiftListParams,
    versions: bool,
    push: &(dyn Fn(&mut RenderedRows, ListingRow) + Sync),
) -> Result<RenderedRows, SwiftError> {
    let account = &call.target.account;
    let container = call.gateway.existing_container(&account.name, call.container()?).await?;
    let row = |entry: &ObjectEntry| match versions {
        true => version_row(entry, account),
        false => object_row(entry, account, &container),
    };
    let after = call.query.non_empty("version_marker").filter(|_| versions);
    if after.is_some() && params.marker.is_empty() {
        return Err(SwiftError::bad_request("version_marker param requires marker"));
    }
    let after = match after {
        Some(NULL) => Some(access.resolve_null_marker(&container, &params.marker).await?),
        Some(text) => {
            let micros = time::parse_swift(text);
            Some(Version(
                micros.ok_or_else(|| SwiftError::bad_request("Invalid version_marker param"))?,
            ))
        }
        None => None,
    };
    let start = after.map(|version| (params.marker.clone(), Some(version)));
    let mut next = start.clone();
    let mut rows = RenderedRows::default();
    // Symlink targets are properties, which most listings do not need to fetch.
    let mut with_properties = false;
    while rows.count < params.limit {
        let limit = PAGE_ENTRIES.min(params.limit - rows.count);
        let page_bytes = match with_properties {
            true => cost::page_with_metadata_bytes(limit),
            false => cost::page_bytes(limit),
        };
        let bytes = rows.bytes();
        if !call.gateway.keep_list(&account.name, &mut rows, bytes, page_bytes).await? {
            next.clone_from(&start);
            continue;
        }
        let page = page(call, access, params, limit, &next, versions, with_properties).await?;
        let lacks_properties = |item: &ListedName<ObjectEntry>| match item {
            ListedName::Entry(entry) => needs_properties(entry),
            ListedName::Prefix(_) => false,
        };
        if !with_properties && page.items.iter().any(lacks_properties) {
            with_properties = true;
            continue;
        }
        for item in page.items {
            match item {
                ListedName::Entry(entry) if params.path && entry.name.as_str() == params.prefix => {
                }
                ListedName::Entry(entry) => push(&mut rows, row(&entry)),
                ListedName::Prefix(name) if params.path && !params.is_between(&name) => {}
                ListedName::Prefix(name) if params.path => {
                    if let Some(row) = exact_entry(call, access, &container, &name).await? {
                        push(&mut rows, row);
                    }
                }
                ListedName::Prefix(prefix) => push(&mut rows, ListingRow::Prefix(prefix)),
            }
        }
        next = page.next;
        if next.is_none() {
            break;
        }
    }
    Ok(rows)
}

/// The entry with exactly this name, if any. A `path` listing includes directory marker objects.
async fn exact_entry(
    call: &SwiftCall,
    access: &ClusterAccess,
    container: &Container,
    name: &str,
) -> Result<Option<ListingRow>, SwiftError> {
    let list = access
        .client()
        .list_objects(call.account(), &container.name)
        .prefix(name)
        .limit(1)
        .properties(true);
    Ok(list.await?.items.into_iter().find_map(|item| match item {
        ListedName::Entry(entry) if entry.name.as_str() == name => {
            Some(object_row(&entry, &call.target.account, container))
        }
        _ => None,
    }))
}

/// Reads one page from the metadata nodes.
async fn page(
    call: &SwiftCall,
    access: &ClusterAccess,
    params: &SwiftListParams,
    limit: u32,
    next: &Option<(String, Option<Version>)>,
    versions: bool,
    properties: bool,
) -> Result<Listing<ObjectEntry>, SwiftError> {
    let mut query = access
        .client()
        .list_objects(call.account(), call.container()?)
        .prefix(&params.prefix)
        .delimiter(&params.delimiter)
        .marker(&params.marker)
        .end_marker(&params.end_marker)
        .reverse(params.reverse)
        .versions(versions)
        .properties(properties)
        .limit(limit);
    if let Some(next) = next {
        query = query.resume(next.clone());
    }
    Ok(query.await?)
}
