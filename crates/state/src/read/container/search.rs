//! Pages of a listing that a filter or a ranking reduces. Both only remove rows from the plain listing.

use super::objects;
use crate::{
    Failure,
    kv::containers::container,
    read::{
        list::{self, PageEnd, PageItems},
        revisions::RevisionReader,
    },
};
use kvstore::Read;
use model::{
    ContainerId, Error, ListQuery, ListedName, Listing, ObjectEntry, ObjectFilter, ObjectMatcher,
    Ranking,
};
use std::collections::BTreeMap;

/// The work after which a page ends. A step is the time that it takes to pass one record: about a microsecond.
const MAX_STEPS: usize = if cfg!(test) { 40 } else { 20_000 };

/// The steps for decoding a row.
const DECODING_STEPS: usize = 1;

/// The steps for a further read: of a row's tags and properties, or of its newest revision in a reverse listing.
const LOOKUP_STEPS: usize = 8;

/// The steps of a matcher that make one step here.
const MATCHER_STEPS: usize = 256;

/// The rows of [`super::list_objects`] that meet the filter, within a range of names that takes bounded work. With a
/// ranking, only the best of those rows, the best first. `next` continues after the range.
///
/// The caller must apply the filter again, once the tags that it may not see are removed: the tags of objects that
/// another account owns are not tested. For the same reason, a search by tag ignores the ranking.
pub fn search_objects(
    view: &dyn Read,
    id: &ContainerId,
    query: &ListQuery,
    filter: &ObjectFilter,
    ranking: Option<Ranking>,
) -> Result<Listing<ObjectEntry>, Failure> {
    if !filter.tags.is_empty() && !query.tags {
        return Err(Error::invalid("a filter by tag needs a listing with tags").into());
    }
    if ranking.is_some_and(|ranking| ranking.count == 0) {
        return Err(Error::invalid("a ranking must keep at least one row").into());
    }
    let mut matches = Matches {
        query,
        matcher: ObjectMatcher::new(filter, &query.prefix)?,
        ranking: ranking.filter(|_| filter.tags.is_empty()),
        kept: BTreeMap::new(),
        bytes: 0,
        decoded: 0,
    };
    let reader = RevisionReader::new(view, id, container::existing(view, id)?, query.rules)?;
    let next =
        list::walk(view, query, objects::source(reader, query, |entry, _| entry)?, &mut matches)?;
    Ok(Listing { items: matches.kept.into_values().map(|(row, _)| row).collect(), next })
}

/// The rows of a page that meet the filter.
struct Matches<'a> {
    query: &'a ListQuery,
    matcher: ObjectMatcher<'a>,
    ranking: Option<Ranking>,
    /// The rows with their sizes, by rank and then by their place in the listing.
    kept: BTreeMap<(u128, usize), (ListedName<ObjectEntry>, usize)>,
    /// The size of the kept rows.
    bytes: usize,
    /// The number of rows that were decoded.
    decoded: usize,
}

impl Matches<'_> {
    fn is_out_of_steps(&self, pairs_read: usize) -> bool {
        let reads_metadata = self.query.tags || self.query.properties;
        let lookups = usize::from(reads_metadata) + usize::from(self.query.reverse);
        let row_steps = self.decoded * (DECODING_STEPS + lookups * LOOKUP_STEPS);
        pairs_read + row_steps + self.matcher.steps() / MATCHER_STEPS > MAX_STEPS
    }

    fn may_match(&mut self, row: &ListedName<ObjectEntry>) -> bool {
        match row {
            ListedName::Entry(entry) if entry.owner.is_some() => {
                self.matcher.matches_without_tags(entry)
            }
            _ => self.matcher.matches(row),
        }
    }

    /// Adds a row, and drops the worst if the ranking keeps no more. Returns false if the page has no room.
    fn keep(&mut self, row: ListedName<ObjectEntry>, bytes: usize) -> bool {
        let displaces =
            self.ranking.is_some_and(|ranking| self.kept.len() == ranking.count as usize);
        let other_rows = self.kept.len() - usize::from(displaces);
        if !list::has_room(self.query, other_rows, self.bytes + bytes) {
            return false;
        }
        let rank = self.ranking.map_or(0, |ranking| ranking.order.rank(&row));
        self.kept.insert((rank, self.decoded), (row, bytes));
        self.bytes += bytes;
        if displaces && let Some((_, (_, dropped_bytes))) = self.kept.pop_last() {
            self.bytes -= dropped_bytes;
        }
        true
    }
}

impl PageItems<ObjectEntry> for Matches<'_> {
    /// Excludes nothing once the page must end. Its marker is then a row that the caller may list, and not a deleted
    /// name.
    fn excludes(&mut self, name: &str, pairs_read: usize) -> bool {
        !self.is_out_of_steps(pairs_read) && !self.matcher.matches_name(name)
    }

    fn offer(&mut self, row: ListedName<ObjectEntry>, bytes: usize, pairs_read: usize) -> PageEnd {
        self.decoded += 1;
        if self.may_match(&row) && !self.keep(row, bytes) {
            return PageEnd::BeforeItem;
        }
        // A full page does not look for a further match, or the next page would pass the same names again.
        let is_full = self.ranking.is_none() && !list::has_room(self.query, self.kept.len(), 0);
        if is_full || self.is_out_of_steps(pairs_read) {
            PageEnd::AfterItem
        } else {
            PageEnd::NotYet
        }
    }
}
