//! Reads the rows of a folder's page. The metadata nodes filter and sort, for a limited time in each request.

use super::view::{FolderView, MAX_SORTED_ROWS, Order, PAGE_ROWS, Position};
use crate::{links::Folder, search::SEARCH_DURATION, selection::SelectedEntry};
use client::{
    Client, Error, ListObjects, ListedName, ObjectEntry, ObjectOrder, requests::FolderSizes,
};
use serde::{Deserialize, Serialize};
use std::{cmp::Reverse, collections::BTreeMap};

/// The rows that are read beyond a page: the folder's own marker, and one that shows whether a next page exists.
const SPARE_ROWS: usize = 2;

/// A file or a subfolder.
#[derive(Clone, Serialize, Deserialize)]
pub struct Entry {
    /// The whole name or prefix.
    pub name: String,
    pub is_folder: bool,
    /// `None` for a deleted file, and for a folder that was not measured.
    pub size: Option<u64>,
    pub modified: Option<u64>,
}

impl Entry {
    /// The entry as a part of a selection.
    pub fn selected(&self) -> SelectedEntry {
        if self.is_folder {
            SelectedEntry::Folder(self.name.clone())
        } else {
            SelectedEntry::Object(self.name.clone())
        }
    }
}

/// The best rows of the names up to a marker. The page of an unfinished order sends them back to continue.
#[derive(Default, Serialize, Deserialize)]
pub struct PartialOrder {
    marker: String,
    entries: Vec<Entry>,
}

/// A walk whose time ran out.
pub struct Stop {
    /// The last name that it passed.
    pub marker: String,
    /// The URL that continues it.
    pub link: String,
    /// The [`PartialOrder`] to send along, as JSON; empty in an order by name.
    pub partial: String,
}

/// The rows of one page.
#[derive(Default)]
pub struct FolderListing {
    pub entries: Vec<Entry>,
    /// The URLs of the neighbouring pages.
    pub previous: Option<String>,
    pub next: Option<String>,
    pub stop: Option<Stop>,
    /// Whether the order has more rows, but no more pages.
    pub is_cut: bool,
}

/// The source of a page's rows.
pub struct FolderReader<'a> {
    pub client: &'a Client,
    pub folder: &'a Folder,
    pub view: &'a FolderView,
    /// The sizes of the subfolders.
    pub sizes: Option<&'a FolderSizes>,
}

impl FolderReader<'_> {
    /// Reads the page at a position.
    pub async fn read(
        &self,
        position: Position<'_>,
        partial: PartialOrder,
    ) -> Result<FolderListing, Error> {
        match self.view.order {
            Order::Name | Order::NameDescending => self.page_by_name(position).await,
            Order::By(order) => self.sorted_page(order, position, partial).await,
        }
    }

    fn list(&self, rows: usize) -> ListObjects {
        let list = self.client.list_objects(&self.folder.account, &self.folder.container);
        let list = list.prefix(&self.folder.prefix).with_deleted(self.view.with_deleted);
        let list = list.limit((rows + SPARE_ROWS) as u32);
        match self.view.search.is_empty() {
            true => list.delimiter("/"),
            false => list.filter(self.view.search.filter.clone()),
        }
    }

    fn entries(&self, items: Vec<ListedName<ObjectEntry>>) -> Vec<Entry> {
        let entry = |item: ListedName<ObjectEntry>| match item {
            ListedName::Prefix(name) => Some(self.subfolder(name)),
            ListedName::Entry(entry) if self.folder.is_marked_by(&entry) => None,
            ListedName::Entry(entry) => Some(Entry {
                name: entry.name.to_string(),
                is_folder: false,
                size: (!entry.marker).then(|| entry.logical_size()),
                modified: Some(entry.modified),
            }),
        };
        items.into_iter().filter_map(entry).collect()
    }

    fn subfolder(&self, name: String) -> Entry {
        let mut measured = self.sizes.into_iter().flat_map(|sizes| &sizes.folders);
        let row = measured.find(|row| row.prefix == name);
        let size = row.map(|row| row.sizes.current_bytes + row.sizes.old_bytes);
        Entry { name, is_folder: true, size, modified: None }
    }

    /// A previous page is read backwards from the name after it.
    async fn page_by_name(&self, position: Position<'_>) -> Result<FolderListing, Error> {
        let (marker, is_backwards) = match position {
            Position::After(name) => (name, false),
            Position::Before(name) => (name, true),
            Position::Skip(_) => ("", false),
        };
        let is_reverse = (self.view.order == Order::NameDescending) != is_backwards;
        let list = self.list(PAGE_ROWS).reverse(is_reverse).marker(marker);
        let page = list.first(SEARCH_DURATION).await?;
        let mut entries = self.entries(page.items);
        let has_more = entries.len() > PAGE_ROWS;
        entries.truncate(PAGE_ROWS);

        let link = |name: &str, is_backwards: bool| {
            let position =
                if is_backwards { Position::Before(name) } else { Position::After(name) };
            self.view.link(self.folder, position)
        };
        let onward = entries.last().filter(|_| has_more).map(|last| link(&last.name, is_backwards));
        let back = (!marker.is_empty()).then(|| match entries.first() {
            Some(first) => link(&first.name, !is_backwards),
            None => self.view.link(self.folder, Position::START),
        });
        let stop = page.next.filter(|_| !has_more).map(|(marker, _)| Stop {
            link: link(&marker, is_backwards),
            marker,
            partial: String::new(),
        });
        let (previous, next) = if is_backwards { (onward, back) } else { (back, onward) };
        if is_backwards {
            entries.reverse();
        }
        Ok(FolderListing { entries, previous, next, stop, is_cut: false })
    }

    async fn sorted_page(
        &self,
        order: ObjectOrder,
        position: Position<'_>,
        partial: PartialOrder,
    ) -> Result<FolderListing, Error> {
        let skip = if let Position::Skip(skip) = position { skip } else { 0 };
        let end = skip + PAGE_ROWS;
        let page = self.list(end).marker(partial.marker).best(order, SEARCH_DURATION).await?;
        let found = [partial.entries, self.measured_subfolders(), self.entries(page.items)];
        let mut entries = merge(found, order);
        entries.truncate(end + 1);

        let link = |skip: usize| self.view.link(self.folder, Position::Skip(skip));
        let stop = page.next.map(|(marker, _)| {
            let partial = PartialOrder { marker: marker.clone(), entries: entries.clone() };
            Stop { marker, link: link(skip), partial: serde_json::json!(partial).to_string() }
        });
        let has_more = entries.len() > end;
        Ok(FolderListing {
            entries: entries.into_iter().skip(skip).take(PAGE_ROWS).collect(),
            previous: (skip > 0).then(|| link(skip.saturating_sub(PAGE_ROWS))),
            next: (has_more && end < MAX_SORTED_ROWS).then(|| link(end)),
            stop,
            is_cut: has_more && end >= MAX_SORTED_ROWS,
        })
    }

    /// The metadata nodes know no size of a subfolder, so they would sort it out.
    fn measured_subfolders(&self) -> Vec<Entry> {
        let Some(sizes) = self.sizes.filter(|_| self.view.search.is_empty()) else {
            return Vec::new();
        };
        let rows = sizes.folders.iter();
        let listed = rows.filter(|row| self.view.with_deleted || row.sizes.current_objects > 0);
        listed.map(|row| self.subfolder(row.prefix.clone())).collect()
    }
}

/// Sorts the rows of several ranges as the metadata nodes do: ties by name, and rows without the value last.
fn merge(ranges: [Vec<Entry>; 3], order: ObjectOrder) -> Vec<Entry> {
    let all = ranges.into_iter().flatten();
    let by_name: BTreeMap<_, _> = all.map(|entry| (entry.name.clone(), entry)).collect();
    let mut entries: Vec<_> = by_name.into_values().collect();
    match order {
        ObjectOrder::Largest => entries.sort_by_key(|entry| Reverse(entry.size)),
        ObjectOrder::Smallest => entries.sort_by_key(|entry| entry.size.unwrap_or(u64::MAX)),
        ObjectOrder::Newest => entries.sort_by_key(|entry| Reverse(entry.modified)),
        ObjectOrder::Oldest => entries.sort_by_key(|entry| entry.modified.unwrap_or(u64::MAX)),
    }
    entries
}
