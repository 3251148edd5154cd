//! Listings: their queries and their pages.

use super::{missing, rules_from, rules_to, timeline_from, timeline_to, unknown};
use crate::v1::{self, listed_object::Item};
use model::{
    AuthoredEntry, Authorship, ContainerEntry, Error, ListQuery, ListedName, Listing, ObjectEntry,
    ObjectFilter, ObjectOrder, Ranking, TagCondition, Version, VersionEdit, Writer,
};

convert!(ListQuery <=> v1::ListQuery {
    prefix, delimiter, marker, marker_version, end_marker, limit, versions, deleted, with_deleted,
    properties, tags, reverse,
    rules: (rules_from, rules_to),
});

convert!(ObjectFilter <=> v1::ObjectFilter {
    names, path, ignore_case, larger_than, smaller_than, modified_after, modified_before, tags,
});

convert!(TagCondition <=> v1::TagCondition { key, value });

convert!(Ranking <=> v1::Ranking { order: (order_from, order_to), count });

fn order_from(number: i32) -> Result<ObjectOrder, Error> {
    match v1::ObjectOrder::try_from(number) {
        Ok(v1::ObjectOrder::Largest) => Ok(ObjectOrder::Largest),
        Ok(v1::ObjectOrder::Smallest) => Ok(ObjectOrder::Smallest),
        Ok(v1::ObjectOrder::Newest) => Ok(ObjectOrder::Newest),
        Ok(v1::ObjectOrder::Oldest) => Ok(ObjectOrder::Oldest),
        Ok(v1::ObjectOrder::Unspecified) | Err(_) => Err(unknown("order", number)),
    }
}

fn order_to(order: ObjectOrder) -> i32 {
    i32::from(match order {
        ObjectOrder::Largest => v1::ObjectOrder::Largest,
        ObjectOrder::Smallest => v1::ObjectOrder::Smallest,
        ObjectOrder::Newest => v1::ObjectOrder::Newest,
        ObjectOrder::Oldest => v1::ObjectOrder::Oldest,
    })
}

impl TryFrom<v1::ListObjectsResponse> for Listing<ObjectEntry> {
    type Error = Error;
    fn try_from(m: v1::ListObjectsResponse) -> Result<Self, Error> {
        objects_from(m, |entry, _, _| Ok(entry))
    }
}

fn objects_from<E>(
    m: v1::ListObjectsResponse,
    entry_from: impl Fn(ObjectEntry, Option<v1::Authorship>, Option<v1::Timeline>) -> Result<E, Error>,
) -> Result<Listing<E>, Error> {
    let v1::ListObjectsResponse { items, next_marker, next_version, irreversible_changes: _ } = m;
    let item_from = |v1::ListedObject { item, authorship, timeline }| match item {
        Some(Item::Entry(entry)) => {
            Ok(ListedName::Entry(entry_from(entry.try_into()?, authorship, timeline)?))
        }
        Some(Item::Prefix(prefix)) => Ok(ListedName::Prefix(prefix)),
        None => Err(missing("item")),
    };
    Ok(Listing {
        items: items.into_iter().map(item_from).collect::<Result<_, Error>>()?,
        next: next_marker.map(|marker| (marker, next_version.map(Version))),
    })
}

impl From<Listing<ObjectEntry>> for v1::ListObjectsResponse {
    fn from(listing: Listing<ObjectEntry>) -> Self {
        objects_to(listing, |entry| listed(Item::Entry(entry.into())))
    }
}

impl From<Listing<AuthoredEntry>> for v1::ListObjectsResponse {
    fn from(listing: Listing<AuthoredEntry>) -> Self {
        objects_to(listing, |AuthoredEntry { entry, authorship, timeline, .. }| v1::ListedObject {
            item: Some(Item::Entry(entry.into())),
            authorship: Some(authorship.into()),
            timeline: timeline_to(timeline),
        })
    }
}

fn objects_to<E>(
    listing: Listing<E>,
    entry_to: impl Fn(E) -> v1::ListedObject,
) -> v1::ListObjectsResponse {
    let item_to = |item| match item {
        ListedName::Entry(entry) => entry_to(entry),
        ListedName::Prefix(prefix) => listed(Item::Prefix(prefix)),
    };
    let (next_marker, next_version) = listing.next.unzip();
    v1::ListObjectsResponse {
        items: listing.items.into_iter().map(item_to).collect(),
        next_marker,
        next_version: next_version.flatten().map(|v| v.0),
        irreversible_changes: Vec::new(),
    }
}

fn listed(item: Item) -> v1::ListedObject {
    v1::ListedObject { item: Some(item), authorship: None, timeline: None }
}

impl TryFrom<v1::ListObjectsResponse> for Listing<AuthoredEntry> {
    type Error = Error;
    fn try_from(m: v1::ListObjectsResponse) -> Result<Self, Error> {
        objects_from(m, |entry, authorship, timeline| {
            let authorship = authorship.map_or_else(Authorship::unknown, Authorship::from);
            let mut authored = AuthoredEntry::new(entry, authorship);
            authored.timeline = timeline_from(timeline)?;
            Ok(authored)
        })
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
