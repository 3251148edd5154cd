//! Values that are parsed once and shared by all their holders.

use super::{ENTRY_BYTES, Sweep, register};
use crate::{AccountTag, Budget, Permit, Tenant};
use parking_lot::Mutex;
use std::{collections::BTreeMap, ops::RangeInclusive, sync::Arc};

/// An account, and the hash of a text.
type TextKey = (AccountTag, [u8; 32]);

/// The parsed forms of texts. Unlike in a cache, a value counts for as long as anything holds it. So the limit also
/// covers running requests, and an account whose share of the [`Budget`] is in use gets no further value.
pub struct Interner<T>(Arc<InternedValues<T>>);

/// The memory of an [`Interner`].
#[derive(Debug, Clone)]
pub struct InternerMemory {
    /// The size of the part that the accounts share fairly. Each interner has its own.
    fair_bytes: u64,
    /// For values beyond an account's share. The interners that are made from clones use it together.
    overflow: Option<Budget>,
}

impl InternerMemory {
    /// Memory of which one account can use half.
    pub fn new(fair_bytes: u64) -> Self {
        Self { fair_bytes, overflow: None }
    }

    /// Adds as much overflow as a single account needs to hold `account_bytes`. Any account may take all of it.
    pub fn with_room_for(self, account_bytes: u64) -> Self {
        let missing = account_bytes.saturating_sub(self.fair_bytes / 2);
        // The overflow has one tenant, which gets half of a budget.
        Self { overflow: (missing > 0).then(|| Budget::new(2 * missing)), ..self }
    }
}

struct InternedValues<T> {
    entries: Mutex<BTreeMap<TextKey, InternedValue<T>>>,
    memory: Budget,
    overflow: Option<Budget>,
}

struct InternedValue<T> {
    value: Arc<T>,
    used_since_sweep: bool,
    bytes: usize,
    _memory: Permit,
}

impl<T> InternedValue<T> {
    fn is_held(&self) -> bool {
        Arc::strong_count(&self.value) > 1
    }
}

impl<T: Send + Sync + 'static> Interner<T> {
    /// Creates an empty table. `name` is its label in the metrics.
    pub fn new(name: &'static str, memory: InternerMemory) -> Self {
        let values = InternedValues {
            entries: Mutex::default(),
            memory: Budget::new(memory.fair_bytes),
            overflow: memory.overflow,
        };
        let values = Arc::new(values);
        let swept: Arc<dyn Sweep> = values.clone();
        register(name, Arc::downgrade(&swept));
        Self(values)
    }

    /// The value of an account's text. If there is none yet, `parse` returns it with its bytes. `None` if the values
    /// that are in use leave no room.
    pub fn get(
        &self,
        account: AccountTag,
        text: &str,
        parse: fn(&str) -> (T, usize),
    ) -> Option<Arc<T>> {
        let key = (account, *blake3::hash(text.as_bytes()).as_bytes());
        if let Some(entry) = self.0.entries.lock().get_mut(&key) {
            entry.used_since_sweep = true;
            return Some(entry.value.clone());
        }
        let (value, bytes) = parse(text);
        let bytes = ENTRY_BYTES + bytes;
        let memory = self.reserve(account, bytes)?;
        let new = InternedValue {
            value: Arc::new(value),
            used_since_sweep: true,
            bytes,
            _memory: memory,
        };
        Some(self.0.entries.lock().entry(key).or_insert(new).value.clone())
    }

    /// Reserves memory. Unused values make room, first those of the same account. The overflow comes last.
    fn reserve(&self, account: AccountTag, bytes: usize) -> Option<Permit> {
        let acquire = || self.0.memory.try_acquire(Tenant::account(account), bytes as u64);
        let acquire_after_dropping = |keys: RangeInclusive<TextKey>| {
            let mut entries = self.0.entries.lock();
            let unused: Vec<_> = entries.extract_if(keys, |_, entry| !entry.is_held()).collect();
            drop(entries);
            drop(unused);
            acquire()
        };
        let keys_of = |first, last| (first, [0; 32])..=(last, [u8::MAX; 32]);
        acquire()
            .or_else(|| acquire_after_dropping(keys_of(account, account)))
            .or_else(|| acquire_after_dropping(keys_of(AccountTag::default(), AccountTag::LAST)))
            .or_else(|| {
                let everyone = Tenant::account(AccountTag::default());
                self.0.overflow.as_ref()?.try_acquire(everyone, bytes as u64)
            })
    }
}

impl<T: Send + Sync> Sweep for InternedValues<T> {
    fn sweep(&self) -> usize {
        let mut entries = self.entries.lock();
        let is_idle = |_: &TextKey, entry: &mut InternedValue<T>| {
            !std::mem::take(&mut entry.used_since_sweep) && !entry.is_held()
        };
        let idle: Vec<_> = entries.extract_if(.., is_idle).collect();
        let bytes: usize = entries.values().map(|entry| entry.bytes).sum();
        // Freeing large values is slow, so the lock is released first.
        drop(entries);
        drop(idle);
        bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn held_values_are_shared_and_count_against_their_account_alone() {
        let interner = Interner::new("test", InternerMemory::new(100_000));
        let get = |account: &str, number: usize| {
            let parse = |text: &str| (text.to_owned(), 10_000 - ENTRY_BYTES);
            interner.get(AccountTag::of(account), &number.to_string(), parse)
        };
        let held: Vec<_> = (0..100).map_while(|number| get("greedy", number)).collect();
        assert_eq!(held.len(), 5);
        assert!(Arc::ptr_eq(&get("greedy", 0).unwrap(), &held[0]));
        assert!((0..100).all(|number| get("other", number).is_some()), "unused values make room");
        interner.0.sweep();
        assert_eq!(interner.0.sweep(), 50_000);
        drop(held);
        assert_eq!(interner.0.sweep(), 0);
    }

    #[test]
    fn interners_share_one_overflow_and_keep_room_for_other_accounts() {
        let memory = InternerMemory::new(40_000).with_room_for(70_000);
        let first = Interner::<String>::new("test", memory.clone());
        let second = Interner::<String>::new("test", memory);
        let fill = |interner: &Interner<String>, account: &str| -> Vec<Arc<String>> {
            let parse = |text: &str| (text.to_owned(), 10_000 - ENTRY_BYTES);
            let account = AccountTag::of(account);
            (0..100_u32)
                .map_while(|number| interner.get(account, &number.to_string(), parse))
                .collect()
        };
        let held = fill(&first, "large");
        assert_eq!((held.len(), first.0.sweep()), (7, 70_000));
        assert_eq!((fill(&first, "other").len(), fill(&second, "large").len()), (1, 2));
        drop(held);
        first.0.sweep();
        assert_eq!(first.0.sweep(), 0);
        assert_eq!(fill(&second, "large").len(), 7);
    }
}
