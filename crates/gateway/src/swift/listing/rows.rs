//! The rows of a container's listing, read from the store page by page.

use crate::{
    http::time,
    objects::authority::Authority,
    swift::{
        call::Call,
        listing::{Row, Wanted, needs_properties, object_row, version_row},
        refusal::Refusal,
        versions::NULL,
    },
};
use client::{Container, ListedName, Listing, ObjectEntry, Version};

/// The entries of a container that are wanted.
pub async fn rows(
    call: &Call,
    authority: &Authority,
    wanted: &Wanted,
    versions: bool,
) -> Result<Vec<Row>, Refusal> {
    let account = &call.target.account;
    let container = call.gateway.existing_container(&account.name, call.container()?).await?;
    let row = |entry: &ObjectEntry| match versions {
        true => version_row(entry, account),
        false => object_row(entry, account, &container),
    };
    let after = call.query.filled("version_marker").filter(|_| versions);
    if after.is_some() && wanted.marker.is_empty() {
        return Err(Refusal::bad("version_marker param requires marker"));
    }
    let after = match after {
        Some(NULL) => Some(authority.null_marker(&container, &wanted.marker).await?),
        Some(text) => {
            let micros = time::parse_swift(text);
            Some(Version(micros.ok_or_else(|| Refusal::bad("Invalid version_marker param"))?))
        }
        None => None,
    };
    let mut rows = Vec::new();
    let mut next = after.map(|version| (wanted.marker.clone(), Some(version)));
    while rows.len() < wanted.limit as usize {
        let limit = wanted.limit - rows.len() as u32;
        let query = |properties| page(call, authority, wanted, limit, &next, versions, properties);
        let mut page = query(false).await?;
        // The targets of links are properties, which most listings do without.
        let lacks = |item: &ListedName<ObjectEntry>| match item {
            ListedName::Entry(entry) => needs_properties(entry),
            ListedName::Prefix(_) => false,
        };
        if page.items.iter().any(lacks) {
            page = query(true).await?;
        }
        for item in page.items {
            match item {
                ListedName::Entry(entry) if wanted.path && entry.name.as_str() == wanted.prefix => {
                }
                ListedName::Entry(entry) => rows.push(row(&entry)),
                ListedName::Prefix(name) if wanted.path && !wanted.is_between(&name) => {}
                ListedName::Prefix(name) if wanted.path => {
                    rows.extend(named(call, authority, &container, &name).await?)
                }
                ListedName::Prefix(prefix) => rows.push(Row::Folded(prefix)),
            }
        }
        next = page.next;
        if next.is_none() {
            break;
        }
    }
    Ok(rows)
}

/// The entry of just this name, if there is one: below a path, the objects that stand for
/// directories are listed.
async fn named(
    call: &Call,
    authority: &Authority,
    container: &Container,
    name: &str,
) -> Result<Option<Row>, Refusal> {
    let list = authority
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

/// Some entries of a container.
async fn page(
    call: &Call,
    authority: &Authority,
    wanted: &Wanted,
    limit: u32,
    next: &Option<(String, Option<Version>)>,
    versions: bool,
    properties: bool,
) -> Result<Listing<ObjectEntry>, Refusal> {
    let mut query = authority
        .client()
        .list_objects(call.account(), call.container()?)
        .prefix(&wanted.prefix)
        .delimiter(&wanted.delimiter)
        .marker(&wanted.marker)
        .end_marker(&wanted.end_marker)
        .reverse(wanted.reverse)
        .versions(versions)
        .properties(properties)
        .limit(limit);
    if let Some(next) = next {
        query = query.resume(next.clone());
    }
    Ok(query.await?)
}
