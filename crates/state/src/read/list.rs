//! Paged listings with prefix, delimiter and markers, shared by containers, objects and uploads.

use super::{
    MAX_PAGE_ENTRIES,
    cursor::{KeyCursor, key_after},
};
use crate::{Failure, Fatal, kv::key::RecordKey};
use kvstore::{Pair, Read};
use model::{Error, ListQuery, ListedName, Listing, Version, cost::MAX_PAGE_ENTRY_BYTES};
use std::ops::Range;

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
    fn name(&self, key: &[u8]) -> Result<String, Fatal>;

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

/// A page of the records that match a query.
pub(super) fn page<R: ListSource>(
    view: &dyn Read,
    query: &ListQuery,
    source: R,
) -> Result<Listing<R::Entry>, Failure> {
    if query.limit == 0 {
        return Err(Error::invalid("the limit of a listing must be at least 1").into());
    }
    let listing = Listing { items: Vec::new(), next: None };
    let keys = remaining_keys(&source, query);
    if keys.is_empty() {
        return Ok(listing);
    }
    let mut cursor = KeyCursor::new(view, keys.start, keys.end, query.reverse)?;
    let mut builder = PageBuilder { query, source, listing, last_item: None, bytes: 0 };
    while let Some(pair) = cursor.current() {
        let newest = if query.reverse { builder.source.read_ahead(&pair.0)? } else { None };
        let (key, value) = newest.as_ref().unwrap_or(pair);
        match builder.visit(key, value, cursor.steps)? {
            NextStep::Advance => cursor.advance()?,
            NextStep::Seek(target) => cursor.seek(&target)?,
            NextStep::EndPage => break,
        }
    }
    Ok(builder.listing)
}

/// How a listing continues after a record.
enum NextStep {
    Advance,
    Seek(Vec<u8>),
    EndPage,
}

struct PageBuilder<'a, R: ListSource> {
    query: &'a ListQuery,
    source: R,
    listing: Listing<R::Entry>,
    /// The name and version of the last item: the next page's marker if no further item fits.
    last_item: Option<(String, Option<Version>)>,
    /// The approximate size of the items.
    bytes: usize,
}

impl<R: ListSource> PageBuilder<'_, R> {
    /// Lists a record, its common prefix, or nothing. `steps` is the number of pairs that the page has read.
    fn visit(&mut self, key: &[u8], value: &[u8], steps: usize) -> Result<NextStep, Fatal> {
        let name = self.source.name(key)?;
        let prefix = common_prefix(self.query, &name);
        // The prefix ended the previous page or, in reverse, is where the listing must end.
        if let Some(prefix) = prefix
            && (prefix == self.query.marker || prefix == self.query.end_marker)
        {
            return Ok(self.step_after_prefix(prefix));
        }

        let decision = self.source.decide(key, value, prefix.is_some())?;
        let Some(entry) = decision.entry else {
            // As a marker, the name of a folder would make the next page skip that folder.
            let is_folder = prefix == Some(name.as_str());
            if steps > MAX_PAGE_STEPS && !is_folder {
                self.listing.next = match decision.rest {
                    RemainingRecords::Visit => Some((name, decision.version)),
                    RemainingRecords::Skip => Some((name, None)),
                };
                return Ok(NextStep::EndPage);
            }
            // Other names under the same prefix may be listed, so the prefix is not skipped.
            return Ok(self.step_after_record(&name, decision.rest));
        };
        if !self.has_room_for(decision.bytes) {
            self.listing.next = self.last_item.take();
            return Ok(NextStep::EndPage);
        }

        self.bytes += decision.bytes;
        if let Some(prefix) = prefix {
            self.listing.items.push(ListedName::Prefix(prefix.to_owned()));
            self.last_item = Some((prefix.to_owned(), None));
            Ok(self.step_after_prefix(prefix))
        } else {
            self.listing.items.push(ListedName::Entry(entry));
            self.last_item = Some((name.clone(), decision.version));
            Ok(self.step_after_record(&name, decision.rest))
        }
    }

    /// The first item always fits, or a listing could never get past a large one.
    fn has_room_for(&self, item_bytes: usize) -> bool {
        if self.listing.items.is_empty() {
            return true;
        }
        let max_items = self.query.limit.min(MAX_PAGE_ENTRIES) as usize;
        self.listing.items.len() < max_items && self.bytes + item_bytes <= MAX_PAGE_ENTRY_BYTES
    }

    fn step_after_record(&self, name: &str, rest: RemainingRecords) -> NextStep {
        match rest {
            RemainingRecords::Visit => NextStep::Advance,
            RemainingRecords::Skip => self.seek_past(self.source.base().clone().name(name)),
        }
    }

    fn step_after_prefix(&self, prefix: &str) -> NextStep {
        self.seek_past(self.source.base().clone().name_prefix(prefix))
    }

    /// The step that skips all keys with a prefix, in the direction of the listing.
    fn seek_past(&self, key_prefix: RecordKey) -> NextStep {
        if self.query.reverse {
            NextStep::Seek(key_prefix.into_bytes())
        } else {
            NextStep::Seek(key_prefix.successor())
        }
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
