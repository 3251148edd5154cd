//! Several entries in one write.

use crate::{
    Entry, Fatal, Reply, StateHash,
    kv::{self, partition::digest_key},
    machine,
    txn::{Changes, Txn, overlay},
};
use std::{
    ops::Bound,
    sync::{Mutex, PoisonError},
};
use store::{Change, Pairs, Read};

/// Values up to this length are remembered. Copying a longer one costs more than finding it again.
const REMEMBERED_BYTES: usize = 1024;

/// Most values that a batch remembers.
const REMEMBERED: usize = 8192;

/// Applies entries one after the other, each seeing the changes of those before it, so that a driver
/// can write them all or none. A record is read and hashed once, however many entries change it.
pub struct Batch<'a> {
    view: &'a dyn Read,
    /// Values that were read from the view.
    read: Mutex<Changes>,
    changes: Changes,
}

impl<'a> Batch<'a> {
    /// A batch on top of a view.
    pub fn new(view: &'a dyn Read) -> Self {
        Self { view, read: Mutex::default(), changes: Changes::new() }
    }

    /// Applies an entry and gives its reply.
    pub fn apply(&mut self, entry: &Entry) -> Result<Reply, Fatal> {
        let (changes, reply) = machine::run(self, entry)?;
        self.changes.extend(changes);
        Ok(reply)
    }

    /// The state as the entries applied so far leave it, except for its hash.
    pub fn view(&self) -> &dyn Read {
        self
    }

    /// The changes that change something, and that of the hash, in the order of their keys.
    pub fn into_changes(self) -> Result<Vec<Change>, Fatal> {
        let mut read = self.read.into_inner().unwrap_or_else(PoisonError::into_inner);
        let mut hash: StateHash = kv::get(self.view, digest_key().as_bytes())?.unwrap_or_default();
        let mut changes = Vec::with_capacity(self.changes.len() + 1);
        for (key, value) in self.changes {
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

impl Read for Batch<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, store::Error> {
        let mut read = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = self.changes.get(key).or_else(|| read.get(key)) {
            return Ok(known.clone());
        }
        let value = self.view.get(key)?;
        if read.len() < REMEMBERED && value.as_ref().map_or(0, Vec::len) <= REMEMBERED_BYTES {
            read.insert(key.to_vec(), value.clone());
        }
        Ok(value)
    }

    fn range<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>, descending: bool) -> Pairs<'a> {
        overlay(self.view, &self.changes, (from, to), descending)
    }
}
