//! Paged listings with prefix, delimiter and markers, shared by containers, objects and uploads.

use super::{
    MAX_PAGE_ENTRIES,
    cursor::{KeyCursor, key_after},
};
use crate::{
    Failure, Fatal,
    kv::key::{self, RecordKey},
};
use kvstore::{Pair, Read};
use model::{Error, ListQuery, ListedName, Listing, Version, cost::MAX_PAGE_ENTRY_BYTES};
use std::{borrow::Cow, ops::Range};

/// Maximum number of pairs that a page reads. It then ends early, and is empty if all of them were deleted names.
const MAX_PAGE_STEPS: usize = if cfg!(test) { 500 } else { 100_000 };

/// The memory that a property or a tag takes besides its text: two allocations, and a place in a map.
pub(super) const PROPERTY_OVERHEAD_BYTES: usize = 96;

/// The records to list, whose keys contain a name.
pub(super) trait ListSource {
    type Entry;

    /// The key prefix before the name.
    fn base(&self) -> &RecordKey;

    /// The name in a key.
    fn name<'k>(&self, key: &'k [u8]) -> Result<Cow<'k, str>, Fatal>;

    /// The key of the previous page's last record, if that page ended within the marker's name.
    fn marker_key(&self, name: RecordKey, query: &ListQuery) -> Option<RecordKey> {
        if !query.versions {
            return None;
        }
        let version = query.marker_version?;
        // Keys hold the version with its bits inverted, so that the newest sorts first.
        Some(name.u64(!version.0))
    }

    /// In a reverse listing, the newest record of a name comes last. Reads it ahead, and returns it if it must be
    /// visited instead of the record at `key`.
    fn read_ahead(&mut self, _key: &[u8]) -> Result<Option<Pair>, Fatal> {
        Ok(None)
    }

    /// Decides how to list a record. Records arrive in order, but some may have been skipped. With `prefix_only`, the
    /// page shows a common prefix in place of the entry, so the entry needs no details.
    fn decide(
        &mut self,
        key: &[u8],
        value: &[u8],
        prefix_only: bool,
    ) -> Result<ListDecision<Self::Entry>, Fatal>;
}

/// How to list a record.
pub(super) struct ListDecision<E> {
    /// The entry to list, if any.
    pub(super) entry: Option<E>,
    /// The version that distinguishes it from other entries of the same name.
    pub(super) version: Option<Version>,
    /// Its approximate size in a response.
    pub(super) bytes: usize,
    pub(super) rest: RemainingRecords,
}

/// Whether to visit the remaining records of the same name.
pub(super) enum RemainingRecords {
    Visit,
    Skip,
}

/// Receives the rows of a listing, and decides where their page ends. `steps` is the number of pairs read so far.
pub(super) trait PageItems<E> {
    /// Whether to pass a name or a common prefix without decoding its records.
    fn excludes(&mut self, _name: &str, _steps: usize) -> bool {
        false
    }

    /// Receives the next row, with its approximate size in a response. The page cannot end before its first row.
    fn offer(&mut self, item: ListedName<E>, bytes: usize, steps: usize) -> PageEnd;
}

/// Whether a page ends at a row.
pub(super) enum PageEnd {
    NotYet,
    BeforeItem,
    AfterItem,
}

/// The name and the version after which a listing continues.
type Marker = (String, Option<Version>);

/// A page of the records that match a query.
pub(super) fn page<R: ListSource>(
    view: &dyn Read,
    query: &ListQuery,
    source: R,
) -> Result<Listing<R::Entry>, Failure> {
    let mut page = FirstItems { query, items: Vec::new(), bytes: 0 };
    let next = walk(view, query, source, &mut page)?;
    Ok(Listing { items: page.items, next })
}

/// Whether a page with `other_items` has room for another, which brings it to `bytes`. The first item always fits, or a
/// listing could never get past a large one.
pub(super) fn has_room(query: &ListQuery, other_items: usize, bytes: usize) -> bool {
    let max_items = query.limit.min(MAX_PAGE_ENTRIES) as usize;
    other_items == 0 || (other_items < max_items && bytes <= MAX_PAGE_ENTRY_BYTES)
}

/// As many rows as fit into a page.
struct FirstItems<'a, E> {
    query: &'a ListQuery,
    items: Vec<ListedName<E>>,
    bytes: usize,
}

impl<E> PageItems<E> for FirstItems<'_, E> {
    fn offer(&mut self, item: ListedName<E>, bytes: usize, _steps: usize) -> PageEnd {
        if !has_room(self.query, self.items.len(), self.bytes + bytes) {
            return PageEnd::BeforeItem;
        }
        self.items.push(item);
        self.bytes += bytes;
        PageEnd::NotYet
    }
}

/// Offers the rows of a query to `items` until their page ends. Returns the next page's marker, if there is one.
pub(super) fn walk<R: ListSource>(
    view: &dyn Read,
    query: &ListQuery,
    source: R,
    items: &mut dyn PageItems<R::Entry>,
) -> Result<Option<Marker>, Failure> {
    if query.limit == 0 {
        return Err(Error::invalid("the limit of a listing must be at least 1").into());
    }
    let keys = remaining_keys(&source, query);
    if keys.is_empty() {
        return Ok(None);
    }
    let mut cursor = KeyCursor::new(view, keys.start, keys.end, query.reverse)?;
    let mut walk = Walk { query, source, items, last_item: None };
    while let Some(pair) = cursor.current() {
        match walk.visit(pair, cursor.steps)? {
            NextStep::Advance => cursor.advance()?,
            NextStep::SkipPrefix { length } => cursor.skip_prefix(length)?,
            NextStep::EndPage(next) => return Ok(next),
        }
    }
    Ok(None)
}

/// How a listing continues after a record.
enum NextStep {
    Advance,
    /// Skips the keys that share their first bytes with the record's key.
    SkipPrefix {
        length: usize,
    },
    EndPage(Option<Marker>),
}

struct Walk<'a, R: ListSource> {
    query: &'a ListQuery,
    source: R,
    items: &'a mut dyn PageItems<R::Entry>,
    /// The last row that was offered: the next page's marker if no further row fits.
    last_item: Option<Marker>,
}

impl<R: ListSource> Walk<'_, R> {
    /// Offers a record, its common prefix, or nothing. `steps` is the number of pairs that the page has read.
    fn visit(&mut self, pair: &Pair, steps: usize) -> Result<NextStep, Fatal> {
        let name = self.source.name(&pair.0)?;
        let name = name.as_ref();
        let prefix = common_prefix(self.query, name);
        if let Some(prefix) = prefix {
            // The prefix ended the previous page or, in reverse, is where the listing must end.
            let is_marker = prefix == self.query.marker || prefix == self.query.end_marker;
            if is_marker || self.items.excludes(prefix, steps) {
                return Ok(self.step_after_prefix(prefix));
            }
        } else if self.items.excludes(name, steps) {
            return Ok(self.step_after_record(name, RemainingRecords::Skip));
        }

        let newest = if self.query.reverse { self.source.read_ahead(&pair.0)? } else { None };
        let (key, value) = newest.as_ref().unwrap_or(pair);
        let decision = self.source.decide(key, value, prefix.is_some())?;
        let Some(entry) = decision.entry else {
            // As a marker, the name of a folder would make the next page skip that folder.
            let is_folder = prefix == Some(name);
            if steps > MAX_PAGE_STEPS && !is_folder {
                let version = match decision.rest {
                    RemainingRecords::Visit => decision.version,
                    RemainingRecords::Skip => None,
                };
                return Ok(NextStep::EndPage(Some((name.to_owned(), version))));
            }
            // Other names under the same prefix may be listed, so the prefix is not skipped.
            return Ok(self.step_after_record(name, decision.rest));
        };

        let (item, marker) = match prefix {
            Some(prefix) => (ListedName::Prefix(prefix.to_owned()), (prefix.to_owned(), None)),
            None => (ListedName::Entry(entry), (name.to_owned(), decision.version)),
        };
        match self.items.offer(item, decision.bytes, steps) {
            PageEnd::BeforeItem => return Ok(NextStep::EndPage(self.last_item.take())),
            PageEnd::AfterItem => return Ok(NextStep::EndPage(Some(marker))),
            PageEnd::NotYet => self.last_item = Some(marker),
        }
        Ok(match prefix {
            Some(prefix) => self.step_after_prefix(prefix),
            None => self.step_after_record(name, decision.rest),
        })
    }

    fn step_after_record(&self, name: &str, rest: RemainingRecords) -> NextStep {
        match rest {
            RemainingRecords::Visit => NextStep::Advance,
            RemainingRecords::Skip => self.skip(key::name_length(name)),
        }
    }

    fn step_after_prefix(&self, prefix: &str) -> NextStep {
        self.skip(key::name_prefix_length(prefix))
    }

    /// The step that skips the keys that share `name_bytes` bytes after the base with the current key.
    fn skip(&self, name_bytes: usize) -> NextStep {
        NextStep::SkipPrefix { length: self.source.base().as_bytes().len() + name_bytes }
    }
}

/// The keys with the query's prefix that are between its two markers. In reverse, the markers change sides.
fn remaining_keys(source: &impl ListSource, query: &ListQuery) -> Range<Vec<u8>> {
    let base = source.base();
    let prefix = base.clone().name_prefix(&query.prefix);
    let mut from = prefix.clone().into_bytes();
    let mut end = prefix.successor();
    if !query.marker.is_empty() {
        let marker = keys_of_marker(source, query);
        if query.reverse {
            end = end.min(marker.start);
        } else {
            from = from.max(marker.end);
        }
    }
    if !query.end_marker.is_empty() {
        if query.reverse {
            from = from.max(base.clone().name(&query.end_marker).successor());
        } else {
            end = end.min(base.clone().name_prefix(&query.end_marker).into_bytes());
        }
    }
    from..end
}

/// The keys with which the previous page ended: one record, or all records of a name.
fn keys_of_marker(source: &impl ListSource, query: &ListQuery) -> Range<Vec<u8>> {
    let name = source.base().clone().name(&query.marker);
    match source.marker_key(name.clone(), query) {
        Some(record) => record.clone().into_bytes()..key_after(record).into_bytes(),
        None => name.clone().into_bytes()..name.successor(),
    }
}

/// The common prefix of a name: up to and including the first delimiter after the query's prefix.
fn common_prefix<'a>(query: &ListQuery, name: &'a str) -> Option<&'a str> {
    if query.delimiter.is_empty() {
        return None;
    }
    let rest = name.get(query.prefix.len()..)?;
    let at = rest.find(query.delimiter.as_str())?;
    name.get(..query.prefix.len() + at + query.delimiter.len())
}
