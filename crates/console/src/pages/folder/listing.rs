//! Reads the rows of a folder's page. The store lists only by name, so a search and the other orders read a bounded
//! range of names.

use super::view::{FolderView, Order};
use crate::{
    format::format_count, links::Folder, pages::files::PAGE_SIZE, selection::SelectedEntry,
};
use client::{Client, Error, ListedName, ObjectEntry, requests::FolderSizes};
use gateway::resolve;
use std::{cmp::Reverse, collections::BTreeMap};

/// A search or a sort makes at most this many calls, for `SCAN_CALL_NAMES` names each.
const MAX_SCAN_CALLS: usize = 10;
const SCAN_CALL_NAMES: u32 = 1000;

const PAGE_ROWS: usize = PAGE_SIZE as usize;

/// A file or a subfolder.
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

/// The rows of one page.
#[derive(Default)]
pub struct FolderListing {
    pub entries: Vec<Entry>,
    /// The URL of the next page.
    pub next: Option<String>,
    /// Says so if a search or a sort did not cover the whole folder.
    pub notice: Option<String>,
    /// The URL that searches or sorts the names that were not read.
    pub rest: Option<String>,
}

/// The matching entries of a range of names.
#[derive(Default)]
struct Scan {
    entries: Vec<Entry>,
    names_read: u64,
    /// The marker of the next range, unless the folder ends here.
    marker: Option<String>,
}

/// Reads a page. Subfolders get their sizes from `sizes`.
pub async fn read(
    client: &Client,
    folder: &Folder,
    view: &FolderView<'_>,
    sizes: Option<&FolderSizes>,
) -> Result<FolderListing, Error> {
    let mut scan = scan(client, folder, view).await?;
    if let Some(sizes) = sizes {
        let bytes: BTreeMap<&str, u64> = sizes
            .folders
            .iter()
            .map(|row| (row.prefix.as_str(), row.sizes.current_bytes + row.sizes.old_bytes))
            .collect();
        for entry in scan.entries.iter_mut().filter(|entry| entry.is_folder) {
            entry.size = bytes.get(entry.name.as_str()).copied();
        }
    }
    if view.order.is_by_name() {
        Ok(page_by_name(scan, folder, view))
    } else {
        Ok(sorted_page(scan, folder, view))
    }
}

async fn scan(client: &Client, folder: &Folder, view: &FolderView<'_>) -> Result<Scan, Error> {
    let search = view.search.to_lowercase();
    let is_plain = search.is_empty() && view.order.is_by_name();
    let mut scan = Scan::default();
    for _ in 0..MAX_SCAN_CALLS {
        let mut list = client
            .list_objects(&folder.account, &folder.container)
            .prefix([folder.prefix.as_str(), view.begin].concat())
            .with_deleted(view.with_deleted)
            .reverse(view.order == Order::NameDescending)
            .marker(scan.marker.as_deref().unwrap_or(view.after))
            .limit(if is_plain { PAGE_SIZE } else { SCAN_CALL_NAMES });
        if search.is_empty() {
            list = list.delimiter("/");
        }
        let page = list.await?;
        scan.names_read += page.items.len() as u64;
        scan.marker = page.next.map(|(marker, _)| marker);
        for entry in page.items.into_iter().map(entry_of) {
            let name = entry.name.strip_prefix(&folder.prefix).unwrap_or(&entry.name);
            let is_folder_itself = name.is_empty() && entry.size == Some(0);
            if !is_folder_itself && name.to_lowercase().contains(&search) {
                scan.entries.push(entry);
            }
        }
        let is_page_full = view.order.is_by_name() && scan.entries.len() > PAGE_ROWS;
        if is_plain || is_page_full || scan.marker.is_none() {
            break;
        }
    }
    Ok(scan)
}

fn entry_of(item: ListedName<ObjectEntry>) -> Entry {
    match item {
        ListedName::Prefix(name) => Entry { name, is_folder: true, size: None, modified: None },
        ListedName::Entry(entry) => Entry {
            name: entry.name.to_string(),
            is_folder: false,
            size: (!entry.marker).then(|| resolve::logical_entry(&entry).0.size),
            modified: Some(entry.modified),
        },
    }
}

fn page_by_name(scan: Scan, folder: &Folder, view: &FolderView<'_>) -> FolderListing {
    let rest = scan.marker.map(|marker| view.link_after(folder, &marker));
    let mut page = FolderListing { entries: scan.entries, ..FolderListing::default() };
    if page.entries.len() > PAGE_ROWS {
        page.entries.truncate(PAGE_ROWS);
        page.next = page.entries.last().map(|last| view.link_after(folder, &last.name));
    } else if view.search.is_empty() {
        page.next = rest;
    } else if rest.is_some() {
        let names = format_count(scan.names_read, "name");
        page.notice = Some(format!(
            "The search stopped after {names}. More files may match. If you know how the name begins, \
             search for that with * at the end."
        ));
        page.rest = rest;
    }
    page
}

fn sorted_page(scan: Scan, folder: &Folder, view: &FolderView<'_>) -> FolderListing {
    let Scan { mut entries, names_read, marker } = scan;
    // Entries without a size or a date come last.
    match view.order {
        Order::Name | Order::NameDescending => {}
        Order::Largest => entries.sort_by_key(|entry| Reverse(entry.size)),
        Order::Smallest => entries.sort_by_key(|entry| entry.size.unwrap_or(u64::MAX)),
        Order::Newest => entries.sort_by_key(|entry| Reverse(entry.modified)),
        Order::Oldest => entries.sort_by_key(|entry| entry.modified.unwrap_or(u64::MAX)),
    }
    let is_partial = marker.is_some() || !view.after.is_empty();
    let names = format_count(names_read, "name");
    let next_view = FolderView { skip: view.skip.saturating_add(PAGE_ROWS), ..*view };
    FolderListing {
        next: (entries.len() > next_view.skip).then(|| next_view.link(folder)),
        entries: entries.into_iter().skip(view.skip).take(PAGE_ROWS).collect(),
        notice: is_partial
            .then(|| format!("This order covers only a range of {names}, not the whole folder.")),
        rest: marker.map(|marker| view.link_after(folder, &marker)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEARCH: FolderView<'static> = FolderView {
        begin: "",
        search: "x",
        order: Order::Name,
        with_deleted: false,
        with_sizes: false,
        after: "",
        skip: 0,
    };

    fn folder() -> Folder {
        Folder {
            account: "a".parse().unwrap(),
            container: "c".parse().unwrap(),
            prefix: String::new(),
        }
    }

    fn scanned(matches: u64, marker: Option<&str>) -> Scan {
        let file = |size: u64| Entry {
            name: format!("x{size:03}"),
            is_folder: false,
            size: Some(size),
            modified: None,
        };
        Scan {
            entries: (0..matches).map(file).collect(),
            names_read: 10_000,
            marker: marker.map(str::to_owned),
        }
    }

    #[test]
    fn search_continues_where_it_stopped() {
        let full = page_by_name(scanned(201, Some("z")), &folder(), &SEARCH);
        assert!(full.next.unwrap().ends_with("search=x&after=x199"));
        let stopped = page_by_name(scanned(0, Some("z")), &folder(), &SEARCH);
        assert!(stopped.notice.unwrap().contains("10,000 names"));
        assert!(stopped.rest.unwrap().ends_with("search=x&after=z"));
        assert_eq!(page_by_name(scanned(3, None), &folder(), &SEARCH).notice, None);
    }

    #[test]
    fn sorted_listing_has_pages_and_states_its_bound() {
        let view = FolderView { order: Order::Largest, ..SEARCH };
        let first = sorted_page(scanned(201, None), &folder(), &view);
        assert_eq!(first.entries[0].size, Some(200));
        assert_eq!(first.notice, None);
        assert!(first.next.unwrap().ends_with("sort=largest&skip=200"));

        let last =
            sorted_page(scanned(201, Some("z")), &folder(), &FolderView { skip: 200, ..view });
        assert_eq!(last.entries[0].size, Some(0));
        assert_eq!(last.next, None);
        assert!(last.notice.is_some());
        assert!(last.rest.unwrap().ends_with("sort=largest&after=z"));

        let rest = sorted_page(scanned(1, None), &folder(), &FolderView { after: "z", ..view });
        assert!(rest.notice.is_some());
    }
}
