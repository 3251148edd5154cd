//! Listings: their queries and their pages.

use super::{missing, rules_from, rules_to};
use crate::v1;
use model::{
    AuthoredEntry, Authorship, ContainerEntry, Error, ListQuery, ListedName, Listing, ObjectEntry,
    Version, VersionEdit, Writer,
};

convert!(ListQuery <=> v1::ListQuery {
    prefix, delimiter, marker, marker_version, end_marker, limit, versions, deleted, with_deleted,
    properties, tags, reverse,
    rules: (rules_from, rules_to),
});

impl TryFrom<v1::ListObjectsResponse> for Listing<ObjectEntry> {
    type Error = Error;
    fn try_from(m: v1::ListObjectsResponse) -> Result<Self, Error> {
        use v1::listed_object::Item;
        let v1::ListObjectsResponse { items, next_marker, next_version, irreversible_changes: _ } =
            m;
        let item = |v1::ListedObject { item, .. }| match item {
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
                .map(|listed| v1::ListedObject { item: Some(item(listed)), authorship: None })
                .collect(),
            next_marker,
            next_version: next_version.flatten().map(|v| v.0),
            irreversible_changes: Vec::new(),
        }
    }
}

impl TryFrom<v1::ListObjectsResponse> for Listing<AuthoredEntry> {
    type Error = Error;
    fn try_from(mut m: v1::ListObjectsResponse) -> Result<Self, Error> {
        let authorships: Vec<_> = m.items.iter_mut().map(|item| item.authorship.take()).collect();
        let Listing { items, next } = Listing::<ObjectEntry>::try_from(m)?;
        let items = items.into_iter().zip(authorships).map(|(item, authorship)| match item {
            ListedName::Entry(entry) => {
                let authorship = authorship.map_or_else(Authorship::unknown, Authorship::from);
                ListedName::Entry(AuthoredEntry::new(entry, authorship))
            }
            ListedName::Prefix(prefix) => ListedName::Prefix(prefix),
        });
        Ok(Self { items: items.collect(), next })
    }
}

impl From<v1::Authorship> for Authorship {
    fn from(m: v1::Authorship) -> Self {
        let v1::Authorship { writer, replaced_current_link, edit } = m;
        let mut authorship = Self::new(Writer::from_encoded(&writer));
        authorship.replaced_current_link = replaced_current_link;
        authorship.edit = edit.map(|v1::VersionEdit { writer, date, other_writer_date }| {
            VersionEdit::new(Writer::from_encoded(&writer), date, other_writer_date)
        });
        authorship
    }
}

impl From<Authorship> for v1::Authorship {
    fn from(authorship: Authorship) -> Self {
        Self {
            writer: authorship.writer.encoded().to_owned(),
            replaced_current_link: authorship.replaced_current_link,
            edit: authorship.edit.map(|edit| v1::VersionEdit {
                writer: edit.writer.encoded().to_owned(),
                date: edit.date,
                other_writer_date: edit.other_writer_date,
            }),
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
