//! Listings: their queries and their pages.

use super::{missing, rules_from, rules_to};
use crate::v1;
use model::{ContainerEntry, Error, ListQuery, ListedName, Listing, ObjectEntry, Version};

convert!(ListQuery <=> v1::ListQuery {
    prefix, delimiter, marker, marker_version, end_marker, limit, versions, deleted, with_deleted,
    properties, tags, reverse,
    rules: (rules_from, rules_to),
});

impl TryFrom<v1::ListObjectsResponse> for Listing<ObjectEntry> {
    type Error = Error;
    fn try_from(m: v1::ListObjectsResponse) -> Result<Self, Error> {
        use v1::listed_object::Item;
        let v1::ListObjectsResponse { items, next_marker, next_version } = m;
        let item = |v1::ListedObject { item }| match item {
            Some(Item::Entry(entry)) => Ok(ListedName::Entry(entry.try_into()?)),
            Some(Item::Prefix(prefix)) => Ok(ListedName::Prefix(prefix)),
            None => Err(missing("item")),
        };
        Ok(Self {
            items: items.into_iter().map(item).collect::<Result<_, Error>>()?,
            next: next_marker.map(|marker| (marker, next_version.map(Version))),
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
        let v1::ListContainersResponse { items, next_marker } = m;
        let item = |v1::ListedContainer { item }| match item {
            Some(Item::Entry(entry)) => Ok(ListedName::Entry(entry.try_into()?)),
            Some(Item::Prefix(prefix)) => Ok(ListedName::Prefix(prefix)),
            None => Err(missing("item")),
        };
        Ok(Self {
            items: items.into_iter().map(item).collect::<Result<_, Error>>()?,
            next: next_marker.map(|marker| (marker, None)),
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
