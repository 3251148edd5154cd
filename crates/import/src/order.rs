//! Puts the versions of one name into the order of their history. Pure.
//!
//! The listing's order is better evidence than the times, which are coarse and come from several clocks. But Google
//! Cloud Storage lists the oldest version first, and some releases of MinIO list all delete markers before the versions.

use provider::api::ListEntry;
use std::cmp::Reverse;

/// By how many microseconds an older version may have a later time, as after concurrent writes.
const TOLERANCE: u64 = 2_000_000;

/// Puts the newest version first. Returns false if the listing and the times contradict each other; the listing's order
/// then stays.
pub fn newest_first(versions: &mut [ListEntry]) -> bool {
    let [first, .., last] = &*versions else { return true };
    let starts_with_latest = first.is_latest;
    let ends_with_latest = last.is_latest;
    if has_falling_numbers(versions) {
        return true;
    }
    let rise = |pair: &[ListEntry]| pair[1].modified_micros.saturating_sub(pair[0].modified_micros);
    let largest_rise = versions.windows(2).map(rise).max().unwrap_or(0);
    let never_falls = versions.is_sorted_by_key(|version| version.modified_micros);
    if !starts_with_latest {
        let is_oldest_first = match largest_rise {
            0 => ends_with_latest && never_falls,
            _ => ends_with_latest || never_falls,
        };
        if is_oldest_first {
            versions.reverse();
        }
        versions.sort_by_key(|version| (Reverse(version.modified_micros), !version.is_latest));
        return true;
    }
    let changes_kind = |pair: &[ListEntry]| pair[0].is_marker != pair[1].is_marker;
    let is_grouped_by_kind = versions.windows(2).filter(|pair| changes_kind(pair)).count() == 1
        && versions.windows(2).all(|pair| rise(pair) == 0 || changes_kind(pair));
    if is_grouped_by_kind {
        versions[1..].sort_by_key(|version| Reverse(version.modified_micros));
        return true;
    }
    largest_rise <= TOLERANCE
}

/// The ids of Swift and Cairn are numbers that give the order. Their times change with the metadata.
fn has_falling_numbers(versions: &[ListEntry]) -> bool {
    let ids = versions.iter().filter_map(|version| version.version_id.as_deref());
    let numbers: Vec<_> = ids.filter_map(s3::version::number).collect();
    !numbers.is_empty() && numbers.is_sorted_by(|a, b| a > b)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is `v` or `m` for a version or a marker, the second of its time, and `!` for the latest.
    fn ordered(listing: &str) -> (String, bool) {
        let entry = |word: &str| ListEntry {
            version_id: Some(word.to_owned()),
            is_marker: word.starts_with('m'),
            is_latest: word.ends_with('!'),
            modified_micros: word[1..2].parse::<u64>().unwrap() * 1_000_000,
            ..ListEntry::default()
        };
        let mut versions: Vec<_> = listing.split(' ').map(entry).collect();
        let is_certain = newest_first(&mut versions);
        let words: Vec<_> = versions.into_iter().filter_map(|entry| entry.version_id).collect();
        (words.join(" "), is_certain)
    }

    #[test]
    fn known_orders_of_listings_give_the_history() {
        for (listing, history) in [
            ("v3! m2 v1", "v3! m2 v1"),
            ("v1 v2 v3!", "v3! v2 v1"),
            ("v1a v1b v1c!", "v1c! v1b v1a"),
            ("v1a v1b v2", "v2 v1b v1a"),
            ("m4 m2 v5! v3 v1", "v5! m4 v3 m2 v1"),
            ("m4! m2 v3 v1", "m4! v3 m2 v1"),
            ("v5! v3 v1 m4 m2", "v5! m4 v3 m2 v1"),
            ("v3! v4 v1", "v3! v4 v1"),
            ("v3 v2 v1!", "v3 v2 v1!"),
        ] {
            assert_eq!(ordered(listing), (history.to_owned(), true), "{listing}");
        }
    }

    #[test]
    fn a_contradiction_is_reported() {
        assert_eq!(ordered("v9! v1 v5"), ("v9! v1 v5".to_owned(), false));
    }
}
