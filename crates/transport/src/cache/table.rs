//! The entries of a cache, indexed by key, by age and by account.

use crate::AccountTag;
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    hash::Hash,
    sync::Arc,
};
use tokio::time::Instant;

/// Numbers the entries in the order of their insertion. All have the same lifetime, so they also expire in that order.
type Sequence = u64;

pub(super) struct CacheTable<K, V> {
    /// Never iterated, so that a simulation does not depend on its order.
    entries: HashMap<Arc<K>, CacheEntry<V>>,
    by_age: BTreeMap<Sequence, (Instant, Arc<K>)>,
    by_account: BTreeSet<(AccountTag, Sequence)>,
    account_bytes: BTreeMap<AccountTag, usize>,
    accounts_by_size: BTreeSet<(usize, AccountTag)>,
    bytes: usize,
    next: Sequence,
}

struct CacheEntry<V> {
    value: V,
    account: AccountTag,
    bytes: usize,
    sequence: Sequence,
    expires: Instant,
}

impl<K, V> Default for CacheTable<K, V> {
    fn default() -> Self {
        Self {
            entries: HashMap::new(),
            by_age: BTreeMap::new(),
            by_account: BTreeSet::new(),
            account_bytes: BTreeMap::new(),
            accounts_by_size: BTreeSet::new(),
            bytes: 0,
            next: 0,
        }
    }
}

impl<K: Eq + Hash, V> CacheTable<K, V> {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn get(&self, key: &K, now: Instant) -> Option<&V> {
        let entry = self.entries.get(key)?;
        (now < entry.expires).then_some(&entry.value)
    }

    /// Adds an entry for a key that has none.
    pub(super) fn insert(
        &mut self,
        key: K,
        value: V,
        (account, bytes): (AccountTag, usize),
        expires: Instant,
    ) {
        let key = Arc::new(key);
        let sequence = self.next;
        self.next += 1;
        self.by_age.insert(sequence, (expires, key.clone()));
        self.by_account.insert((account, sequence));
        self.entries.insert(key, CacheEntry { value, account, bytes, sequence, expires });
        self.change_bytes(account, &|held| held + bytes);
    }

    pub(super) fn remove(&mut self, key: &K) {
        let Some(entry) = self.entries.remove(key) else { return };
        self.by_age.remove(&entry.sequence);
        self.by_account.remove(&(entry.account, entry.sequence));
        self.change_bytes(entry.account, &|held| held - entry.bytes);
    }

    pub(super) fn remove_expired(&mut self, now: Instant) {
        while let Some((_, (expires, key))) = self.by_age.first_key_value()
            && *expires <= now
        {
            let key = key.clone();
            self.remove(&key);
        }
    }

    pub(super) fn remove_account(&mut self, account: AccountTag) {
        while let Some(key) = self.oldest_of(account) {
            self.remove(&key);
        }
    }

    pub(super) fn evict_down_to(&mut self, max_bytes: usize) {
        while self.bytes > max_bytes
            && let Some(&(_, largest)) = self.accounts_by_size.last()
            && let Some(key) = self.oldest_of(largest)
        {
            self.remove(&key);
        }
    }

    /// Frees the slots of removed entries.
    pub(super) fn shrink(&mut self) {
        self.entries.shrink_to(2 * self.entries.len());
    }

    fn oldest_of(&self, account: AccountTag) -> Option<Arc<K>> {
        let (_, sequence) =
            self.by_account.range((account, 0)..=(account, Sequence::MAX)).next()?;
        self.by_age.get(sequence).map(|(_, key)| key.clone())
    }

    fn change_bytes(&mut self, account: AccountTag, change: &dyn Fn(usize) -> usize) {
        let before = self.account_bytes.remove(&account).unwrap_or(0);
        let after = change(before);
        self.bytes = change(self.bytes);
        self.accounts_by_size.remove(&(before, account));
        if after > 0 {
            self.account_bytes.insert(account, after);
            self.accounts_by_size.insert((after, account));
        }
    }
}
