//! Paged listings with prefix, delimiter and markers, shared by containers, objects and uploads.

use super::{MAX_PAGE_BYTES, MAX_PAGE_ENTRIES, cursor::KeyCursor};
use crate::{Failure, Fatal, kv::key::RecordKey};
use kvstore::{Pair, Read};
use model::{Error, ListQuery, ListedName, Listing, Version};

/// Maximum number of pairs that a page reads. It then ends early, and is empty if all of them were deleted names.
const MAX_PAGE_STEPS: usize = 100_000;

/// The records to list, whose keys contain a name.
pub(super) trait ListSource {
    type Entry;

    /// The key prefix before the name.
    fn base(&self) -> &RecordKey;

    /// The name in a key.
    fn name(&self, key: &[u8]) -> Result<String, Fatal>;

    /// The key of the previous page's last record, if that page ended within the marker's name.
    fn marker_key(&self, name: RecordKey, query: &ListQuery) -> Option<RecordKey> {
        query.marker_version.filter(|_| query.versions).map(|version| name.u64(!version.0))
    }

    /// In a reverse listing, the newest record of a name comes last. Reads it ahead, and returns it if it must be
    /// visited instead of the record at `key`.
    fn newest(&mut self, _key: &[u8]) -> Result<Option<Pair>, Fatal> {
        Ok(None)
    }

    /// Decides how to list a record. Records arrive in order, but some may have been skipped. For a `folded` record,
    /// only its common prefix is listed.
    fn decide(
        &mut self,
        key: &[u8],
        value: &[u8],
        folded: bool,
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
    mut source: R,
) -> Result<Listing<R::Entry>, Failure> {
    if query.limit == 0 {
        return Err(Error::invalid("the limit of a listing must be at least 1").into());
    }
    let (from, end) = bounds(&source, query);
    let mut listing = Listing { items: Vec::new(), next: None };
    if from >= end {
        return Ok(listing);
    }
    let mut cursor = KeyCursor::new(view, from, end, query.reverse)?;
    let mut last = None;
    let mut bytes = 0;
    while let Some(current) = cursor.current() {
        let newest = if query.reverse { source.newest(&current.0)? } else { None };
        let (key, value) = newest.as_ref().unwrap_or(current);
        let name = source.name(key)?;
        let folded = fold(query, &name);
        let past = |prefix: RecordKey| match query.reverse {
            false => prefix.successor(),
            true => prefix.into_bytes(),
        };
        let next_key = past(match folded {
            Some(folded) => source.base().clone().name_prefix(folded),
            None => source.base().clone().name(&name),
        });
        // The prefix ended the previous page or, in reverse, is where the listing must end.
        if folded.is_some_and(|prefix| prefix == query.marker || prefix == query.end_marker) {
            cursor.seek(&next_key)?;
            continue;
        }
        let decision = source.decide(key, value, folded.is_some())?;
        let Some(entry) = decision.entry else {
            let visits_rest = matches!(decision.rest, RemainingRecords::Visit);
            if cursor.steps > MAX_PAGE_STEPS {
                listing.next = Some((name, decision.version.filter(|_| visits_rest)));
                break;
            }
            // Other names under the same prefix may be listed, so the prefix is not skipped.
            match visits_rest {
                true => cursor.advance()?,
                false => cursor.seek(&past(source.base().clone().name(&name)))?,
            }
            continue;
        };
        let full = listing.items.len() >= query.limit.min(MAX_PAGE_ENTRIES) as usize
            || (last.is_some() && bytes + decision.bytes > MAX_PAGE_BYTES);
        if full {
            listing.next = last;
            break;
        }
        bytes += decision.bytes;
        if let Some(folded) = folded {
            last = Some((folded.to_owned(), None));
            listing.items.push(ListedName::Prefix(folded.to_owned()));
        } else {
            last = Some((name.clone(), decision.version));
            listing.items.push(ListedName::Entry(entry));
        }
        match (folded, decision.rest) {
            (None, RemainingRecords::Visit) => cursor.advance()?,
            _ => cursor.seek(&next_key)?,
        }
    }
    Ok(listing)
}

/// The key range that remains to be listed: its first key, and the first key after it.
fn bounds(source: &impl ListSource, query: &ListQuery) -> (Vec<u8>, Vec<u8>) {
    let base = source.base();
    let prefix = base.clone().name_prefix(&query.prefix);
    let (mut from, mut end) = (prefix.clone().into_bytes(), prefix.successor());
    if !query.marker.is_empty() {
        let marker = base.clone().name(&query.marker);
        match (query.reverse, source.marker_key(marker.clone(), query)) {
            // The first key after that record.
            (false, Some(marker_record)) => from = from.max(marker_record.u8(0).into_bytes()),
            (false, None) => from = from.max(marker.successor()),
            (true, Some(marker_record)) => end = end.min(marker_record.into_bytes()),
            (true, None) => end = end.min(marker.into_bytes()),
        }
    }
    if !query.end_marker.is_empty() {
        match query.reverse {
            false => end = end.min(base.clone().name_prefix(&query.end_marker).into_bytes()),
            true => from = from.max(base.clone().name(&query.end_marker).successor()),
        }
    }
    (from, end)
}

/// The common prefix of a name: up to and including the first delimiter after the query's prefix.
fn fold<'a>(query: &ListQuery, name: &'a str) -> Option<&'a str> {
    if query.delimiter.is_empty() {
        return None;
    }
    let rest = name.get(query.prefix.len()..)?;
    let at = rest.find(query.delimiter.as_str())?;
    name.get(..query.prefix.len() + at + query.delimiter.len())
}
