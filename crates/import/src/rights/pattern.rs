//! What a resource pattern with `*` and `?` covers, and what becomes of it when buckets are renamed.

use model::wildcard::matches;
use std::collections::{BTreeMap, BTreeSet};

pub const S3_ARN: &str = "arn:aws:s3:::";

/// The new names of buckets, by their names at the source.
pub type Renames = BTreeMap<String, String>;

/// The patterns for the objects of a bucket that a pattern for `BUCKET/KEY` matches.
pub fn keys_in<'a>(pattern: &'a str, bucket: &str) -> BTreeSet<&'a str> {
    let mut rests = BTreeSet::from([pattern]);
    for found in bucket.chars().chain(['/']) {
        let mut next = BTreeSet::new();
        for rest in rests {
            if rest.starts_with('*') {
                next.insert(rest);
            }
            next.extend(rest.trim_start_matches('*').strip_prefix([found, '?']));
        }
        rests = next;
    }
    rests
}

/// The patterns that match in the bucket `new` what `pattern` matches in the bucket `old`, and nothing else.
pub fn moved(pattern: &str, old: &str, new: &str) -> Vec<String> {
    let bucket = matches(pattern, old).then(|| new.to_owned());
    let objects = keys_in(pattern, old).into_iter().map(|keys| format!("{new}/{keys}"));
    bucket.into_iter().chain(objects).collect()
}

/// The patterns that take the place of one after the renames. A wildcard may go on matching a new name although it did
/// not match the old one; the comparison of rights finds that.
pub fn renamed(pattern: &str, renames: &Renames) -> Vec<String> {
    let bucket = pattern.split('/').next().unwrap_or_default();
    let has_other_meaning =
        renames.contains_key(bucket) || renames.values().any(|new| new == bucket);
    let mut patterns = if has_other_meaning { Vec::new() } else { vec![pattern.to_owned()] };
    for (old, new) in renames {
        let covered = if has_other_meaning { Vec::new() } else { moved(pattern, new, new) };
        let needed = moved(pattern, old, new);
        patterns.extend(needed.into_iter().filter(|needed| !covered.contains(needed)));
    }
    patterns
}

/// Texts that a pattern matches: the shortest, and one that no other pattern is likely to name.
pub fn examples(pattern: &str) -> [String; 2] {
    ["", "zqz"].map(|filler| pattern.replace('*', filler).replace('?', "z"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_moved_pattern_matches_the_same_keys(
            pattern in "[ab/*?]{0,7}", old in "[ab]{1,3}", key in "(/[ab/]{0,4})?",
        ) {
            let new = format!("new{key}");
            let is_matched = moved(&pattern, &old, "new").iter().any(|it| matches(it, &new));
            prop_assert_eq!(is_matched, matches(&pattern, &[old, key].concat()));
        }
    }

    #[test]
    fn a_rename_changes_only_the_patterns_that_it_must() {
        let renames = Renames::from([("docs".into(), "files".into())]);
        for (before, after) in [
            ("docs/a/*", "files/a/*"),
            ("docs", "files"),
            ("do*", "do* files files/*"),
            ("*", "*"),
            ("*/public/*", "*/public/*"),
            ("other/*", "other/*"),
            ("files/*", ""),
        ] {
            assert_eq!(renamed(before, &renames).join(" "), after);
        }
    }
}
