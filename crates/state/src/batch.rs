//! Several entries in one write.

use crate::{
    Entry, Fatal, Reply, StateHash, Underflow,
    kv::{self, partition::digest_key},
    machine,
    txn::{Changes, Txn},
};
use kvstore::{Change, Pairs, Read};
use std::{
    ops::Bound,
    sync::{Mutex, PoisonError},
};

/// Values up to this length are cached. Copying a longer one costs more than reading it again.
const MAX_CACHED_VALUE_BYTES: usize = 1024;

/// Maximum number of values that a batch caches.
const MAX_CACHED_VALUES: usize = 8192;

/// Applies entries one after the other, each seeing the changes of those before it, so that the caller can write them
/// atomically. A record is read and hashed once, however many entries change it.
pub struct EntryBatch<'a> {
    view: &'a dyn Read,
    /// Values that were read from the view.
    read_cache: Mutex<Changes>,
    changes: Txn<'a>,
}

impl<'a> EntryBatch<'a> {
    /// A batch on top of a view.
    pub fn new(view: &'a dyn Read) -> Self {
        Self { view, read_cache: Mutex::default(), changes: Txn::new(view) }
    }

    /// Applies an entry and returns its reply.
    pub fn apply(&mut self, entry: &Entry) -> Result<Reply, Fatal> {
        let mut underflows = Vec::new();
        let (changes, reply) = machine::run(self, entry, &mut underflows)?;
        self.changes.underflows.extend(underflows);
        self.changes.extend(changes);
        Ok(reply)
    }

    /// The counters that the entries so far have found to be wrong.
    pub fn underflows(&self) -> &[Underflow] {
        &self.changes.underflows
    }

    /// Adds changes that no entry has made.
    pub(crate) fn extend(&mut self, changes: Changes) {
        self.changes.extend(changes);
    }

    /// The state after the entries applied so far, except for the state hash.
    pub fn view(&self) -> &dyn Read {
        self
    }

    /// The changes in key order, without no-ops and with the updated state hash.
    pub fn into_changes(self) -> Result<Vec<Change>, Fatal> {
        let mut read = self.read_cache.into_inner().unwrap_or_else(PoisonError::into_inner);
        let mut hash: StateHash = kv::get(self.view, digest_key().as_bytes())?.unwrap_or_default();
        let all = self.changes.into_changes();
        let mut changes = Vec::with_capacity(all.len() + 1);
        for (key, value) in all {
            let before = read.remove(&key).map_or_else(|| self.view.get(&key), Ok)?;
            if before == value {
                continue;
            }
            if let Some(before) = before {
                hash.remove(&key, &before);
            }
            if let Some(value) = &value {
                hash.add(&key, value);
            }
            changes.push((key, value));
        }
        if !changes.is_empty() {
            let mut digest = Txn::new(self.view);
            kv::put(&mut digest, digest_key(), &hash)?;
            changes.extend(digest.into_changes());
            changes.sort();
        }
        Ok(changes)
    }
}

impl Read for EntryBatch<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, kvstore::Error> {
        let mut read = self.read_cache.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = self.changes.change(key).or_else(|| read.get(key)) {
            return Ok(known.clone());
        }
        let value = self.view.get(key)?;
        if read.len() < MAX_CACHED_VALUES
            && value.as_ref().map_or(0, Vec::len) <= MAX_CACHED_VALUE_BYTES
        {
            read.insert(key.to_vec(), value.clone());
        }
        Ok(value)
    }

    fn range<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>, descending: bool) -> Pairs<'a> {
        self.changes.range(from, to, descending)
    }
}
