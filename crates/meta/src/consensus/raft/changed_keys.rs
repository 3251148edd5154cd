//! The keys that each log entry changed, from which an incremental snapshot is written.
//!
//! An entry's keys are stored as one or more *lists*, in the same write as the entry's changes. So the lists match the
//! state after any crash. They are removed once the entry is purged from the log.
//!
//! Only the keys of the snapshot's *base* are listed. The base is the file to which each snapshot appends its changes.
//! It has all records except the short-lived ones and those of Raft.

use kvstore::{Change, Read};
use std::{
    collections::BTreeSet,
    io,
    ops::Bound::{Excluded, Included},
};

/// Key of the log index after which every entry has its lists.
const SINCE_KEY: &[u8] = &[0, 3];

/// A list's key is this prefix, the log index and the number of the list.
const LIST_PREFIX: &[u8] = &[0, 4];

/// Maximum keys in one list.
const LIST_KEYS: usize = 512;

/// Maximum entries whose lists one batch removes.
const REMOVED_ENTRIES: u64 = 16;

/// The keys that a snapshot sorts and deduplicates at a time.
const GROUP_KEYS: usize = 100_000;

/// Records changed keys in a store.
#[derive(Clone, Copy)]
pub struct ChangedKeys {
    /// All entries after this log index are recorded.
    pub since: u64,
}

impl ChangedKeys {
    /// `None` if this store records no changes.
    pub fn load(view: &dyn Read) -> io::Result<Option<Self>> {
        let Some(bytes) = view.get(SINCE_KEY).map_err(io::Error::other)? else { return Ok(None) };
        Ok(Some(Self { since: postcard::from_bytes(&bytes).map_err(io::Error::other)? }))
    }

    /// Adds the lists of the entry at `index` to `batch`, that entry's changes. Also removes the lists of a few entries
    /// up to `purged`, the last purged log index, and advances `since` past them.
    pub fn record(
        &mut self,
        view: &dyn Read,
        index: u64,
        purged: u64,
        batch: &mut Vec<Change>,
    ) -> io::Result<()> {
        let keys: Vec<&[u8]> =
            batch.iter().map(|(key, _)| &key[..]).filter(|key| is_in_base(key)).collect();
        let mut records = Vec::new();
        for (number, keys) in (0..).zip(keys.chunks(LIST_KEYS)) {
            let list = postcard::to_vec(keys).map_err(io::Error::other)?;
            records.push((list_key(index, number), Some(list)));
        }
        let removed_up_to = purged.min(self.since + REMOVED_ENTRIES);
        if removed_up_to > self.since {
            for list in lists(view, self.since, removed_up_to) {
                let (key, _) = list.map_err(io::Error::other)?;
                records.push((key, None));
            }
            self.since = removed_up_to;
        }
        let since = postcard::to_vec(&self.since).map_err(io::Error::other)?;
        records.push((SINCE_KEY.to_vec(), Some(since)));
        batch.extend(records);
        Ok(())
    }
}

/// Whether a key belongs into the base file of an incremental snapshot.
pub fn is_in_base(key: &[u8]) -> bool {
    let Some(kind) = key.first() else { return false };
    *kind != state::DRIVER_PREFIX && !state::SHORT_LIVED_KINDS.contains(kind)
}

/// The current values of the keys that the entries after a log index changed. A key may be repeated.
pub fn changes_after(view: &dyn Read, index: u64) -> impl Iterator<Item = io::Result<Change>> {
    let mut lists = lists(view, index, u64::MAX).fuse();
    let mut group = BTreeSet::new();
    let mut next = move || {
        if group.is_empty() {
            fill_group(&mut group, &mut lists)?;
        }
        let Some(key) = group.pop_first() else { return Ok(None) };
        let value = view.get(&key).map_err(io::Error::other)?;
        Ok(Some((key, value)))
    };
    std::iter::from_fn(move || next().transpose())
}

/// Adds the keys of the next lists to `group`, until it has [`GROUP_KEYS`].
fn fill_group(
    group: &mut BTreeSet<Vec<u8>>,
    lists: &mut impl Iterator<Item = Result<kvstore::Pair, kvstore::Error>>,
) -> io::Result<()> {
    while group.len() < GROUP_KEYS
        && let Some(list) = lists.next()
    {
        let (_, list) = list.map_err(io::Error::other)?;
        let keys: Vec<&[u8]> = postcard::from_bytes(&list).map_err(io::Error::other)?;
        group.extend(keys.into_iter().map(Vec::from));
    }
    Ok(())
}

/// The lists of the entries after `after`, up to `last`.
fn lists(view: &dyn Read, after: u64, last: u64) -> kvstore::Pairs<'_> {
    view.range(Excluded(&list_key(after, u32::MAX)), Included(&list_key(last, u32::MAX)), false)
}

fn list_key(index: u64, number: u32) -> Vec<u8> {
    [LIST_PREFIX, &index.to_be_bytes(), &number.to_be_bytes()].concat()
}
