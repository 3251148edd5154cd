//! Listings: their queries and their pages.

use super::{missing, rules_from, rules_to};
use crate::v1;
use model::{ContainerEntry, Error, ListQuery, ListedName, Listing, ObjectEntry, Version};

impl TryFrom<v1::ListQuery> for ListQuery {
    type Error = Error;
    fn try_from(m: v1::ListQuery) -> Result<Self, Error> {
        Ok(Self {
            prefix: m.prefix,
            delimiter: m.delimiter,
            marker: m.marker,
            marker_version: m.marker_version.map(Version),
            end_marker: m.end_marker,
            limit: m.limit,
            versions: m.versions,
            deleted: m.deleted,
            with_deleted: m.with_deleted,
            properties: m.properties,
            tags: m.tags,
            rules: rules_from(m.rules)?,
            reverse: m.reverse,
        })
    }
}

impl From<ListQuery> for v1::ListQuery {
    fn from(q: ListQuery) -> Self {
        Self {
            prefix: q.prefix,
            delimiter: q.delimiter,
            marker: q.marker,
            marker_version: q.marker_version.map(|v| v.0),
            end_marker: q.end_marker,
            limit: q.limit,
            versions: q.versions,
            deleted: q.deleted,
            with_deleted: q.with_deleted,
            properties: q.properties,
            tags: q.tags,
            rules: rules_to(q.rules),
            reverse: q.reverse,
        }
    }
}

impl TryFrom<v1::ListObjectsResponse> for Listing<ObjectEntry> {
    type Error = Error;
    fn try_from(m: v1::ListObjectsResponse) -> Result<Self, Error> {
        use v1::listed_object::Item;
        let item = |listed: v1::ListedObject| match listed.item {
            Some(Item::Entry(entry)) => Ok(ListedName::Entry(entry.try_into()?)),
            Some(Item::Prefix(prefix)) => Ok(ListedName::Prefix(prefix)),
            None => Err(missing("item")),
        };
        Ok(Self {
            items: m.items.into_iter().map(item).collect::<Result<_, Error>>()?,
            next: m.next_marker.map(|marker| (marker, m.next_version.map(Version))),
        })
    }
}

impl From<Listing<ObjectEntry>> for v1::ListObjectsResponse {
    fn from(listing: Listing<ObjectEntry>) -> Self {
        use v1::listed_object::Item;
        let item = |listed| match listed {
            ListedName::Entry(entry) => Item::Entry(ObjectEntry::into(entry)),
            ListedName::Prefix(prefix) => Item::Prefix(prefix),
        };
        let (next_marker, next_version) = listing.next.unzip();
        Self {
            items: listing
                .items
                .into_iter()
                .map(|listed| v1::ListedObject { item: Some(item(listed)) })
                .collect(),
            next_marker,
            next_version: next_version.flatten().map(|v| v.0),
        }
    }
}

impl TryFrom<v1::ListContainersResponse> for Listing<ContainerEntry> {
    type Error = Error;
    fn try_from(m: v1::ListContainersResponse) -> Result<Self, Error> {
        use v1::listed_container::Item;
        let item = |listed: v1::ListedContainer| match listed.item {
            Some(Item::Entry(entry)) => Ok(ListedName::Entry(entry.try_into()?)),
            Some(Item::Prefix(prefix)) => Ok(ListedName::Prefix(prefix)),
            None => Err(missing("item")),
        };
        Ok(Self {
            items: m.items.into_iter().map(item).collect::<Result<_, Error>>()?,
            next: m.next_marker.map(|marker| (marker, None)),
        })
    }
}

impl From<Listing<ContainerEntry>> for v1::ListContainersResponse {
    fn from(listing: Listing<ContainerEntry>) -> Self {
        use v1::listed_container::Item;
        let item = |listed| match listed {
            ListedName::Entry(entry) => Item::Entry(ContainerEntry::into(entry)),
            ListedName::Prefix(prefix) => Item::Prefix(prefix),
        };
        Self {
            items: listing
                .items
                .into_iter()
                .map(|listed| v1::ListedContainer { item: Some(item(listed)) })
                .collect(),
            next_marker: listing.next.map(|(marker, _)| marker),
        }
    }
}
