//! Paginated listings. Each page is printed as it arrives, so a listing may be of any length.

use super::input;
use crate::{
    arguments::ListArgs,
    output::{Output, Render, Table},
};
use model::{ListedName, Listing, Version};
use serde::Serialize;

/// The maximum page size to request.
const MAX_PAGE_SIZE: u32 = 1000;

/// Where a page starts.
type Cursor = (String, Option<Version>);

/// The validated parameters and the cursor of a listing.
pub struct ListingPager {
    /// Only names that start with this.
    pub prefix: String,
    /// The delimiter for common prefixes.
    pub delimiter: String,
    /// Only names after this, or before it in reverse.
    pub marker: String,
    /// Only names before this, or after it in reverse.
    pub end_marker: String,
    /// From the last name to the first.
    pub reverse: bool,
    remaining: u64,
    next: Option<Cursor>,
    done: bool,
}

impl ListingPager {
    /// Validates the listing arguments of the command line.
    pub fn new(args: &ListArgs) -> anyhow::Result<Self> {
        let text = |argument: &Option<std::ffi::OsString>, description| match argument {
            Some(argument) => input::text(argument, description).map(str::to_owned),
            None => Ok(String::new()),
        };
        Ok(Self {
            prefix: text(&args.prefix, "the prefix")?,
            delimiter: text(&args.delimiter, "the delimiter")?,
            marker: text(&args.marker, "the marker")?,
            end_marker: text(&args.end_marker, "the end marker")?,
            reverse: args.reverse,
            remaining: args.limit.unwrap_or(u64::MAX),
            next: None,
            done: false,
        })
    }

    /// Starts the listing after this version of the object that `marker` names.
    pub fn after_version(mut self, version: Option<Version>) -> Self {
        self.next = version.map(|version| (self.marker.clone(), Some(version)));
        self
    }

    /// The size and the start of the next page; `None` at the end of the listing.
    pub fn next_page(&mut self) -> Option<(u32, Option<Cursor>)> {
        if self.done || self.remaining == 0 {
            return None;
        }
        Some((self.remaining.min(MAX_PAGE_SIZE.into()) as u32, self.next.take()))
    }

    /// Advances past a page and returns its entries, truncated to the remaining limit.
    pub fn advance<T>(&mut self, page: Listing<T>) -> Vec<ListedName<T>> {
        self.done = page.next.is_none();
        self.next = page.next;
        let mut items = page.items;
        items.truncate(usize::try_from(self.remaining).unwrap_or(usize::MAX));
        self.remaining -= items.len() as u64;
        items
    }
}

/// A common prefix, for `--json`.
#[derive(Serialize)]
struct CommonPrefixView<'a> {
    prefix: &'a str,
}

/// Shows one page. Pages after the first have no heading; their columns may differ in width.
pub fn show<T>(
    output: Output,
    page: &[ListedName<T>],
    columns: &[&'static str],
    is_first_page: bool,
    row: impl Fn(&T) -> Vec<String>,
    to_json: impl Fn(&T) -> serde_json::Value,
) -> anyhow::Result<()> {
    if output.json {
        let values: Vec<_> = page
            .iter()
            .map(|item| match item {
                ListedName::Entry(entry) => Ok(to_json(entry)),
                ListedName::Prefix(prefix) => serde_json::to_value(CommonPrefixView { prefix }),
            })
            .collect::<Result<_, _>>()?;
        return Ok(output.list(&values, |_| String::new())?);
    }
    if page.is_empty() {
        return Ok(());
    }
    let mut table = Table::new(columns);
    for item in page {
        match item {
            ListedName::Entry(entry) => table.row(row(entry)),
            ListedName::Prefix(prefix) => {
                // The name is the last column, so that a long name does not shift other columns.
                let blank = std::iter::repeat_n(String::new(), columns.len().saturating_sub(1));
                table.row(blank.chain([prefix.clone()]));
            }
        }
    }
    let text = table.render();
    let text =
        if is_first_page { &text[..] } else { text.split_once('\n').map_or("", |(_, rest)| rest) };
    Ok(crate::output::raw(text.as_bytes())?)
}
