//! Ways to read a range of keys: all at once, or with a cursor that can skip.

use crate::{
    Fatal,
    kv::{
        self, Record,
        key::{self, RecordKey},
    },
};
use kvstore::{Error, Pair, Pairs, Read};
use std::ops::Bound;

/// The number of pairs to step over before a seek becomes cheaper.
const STEPS_BEFORE_SEEK: usize = 16;

/// All records whose keys begin with a prefix, in the order of their keys.
pub(super) fn all_records<R: Record>(view: &dyn Read, prefix: &RecordKey) -> Result<Vec<R>, Fatal> {
    let mut records = Vec::new();
    for pair in kv::scan(view, prefix) {
        let (key, value) = pair?;
        records.push(kv::decode(&key, &value)?);
    }
    Ok(records)
}

/// The lowest key that sorts after `key`. Unlike [`RecordKey::successor`], skips no key that begins with `key`.
pub(super) fn key_after(key: RecordKey) -> RecordKey {
    key.u8(0)
}

/// Moves forward or backward through the keys from `from` up to, but not including, `end`.
pub(super) struct KeyCursor<'a> {
    view: &'a dyn Read,
    pairs: Pairs<'a>,
    from: Vec<u8>,
    end: Vec<u8>,
    descending: bool,
    here: Option<Pair>,
    /// Pairs read so far.
    pub(super) steps: usize,
}

impl<'a> KeyCursor<'a> {
    pub(super) fn new(
        view: &'a dyn Read,
        from: Vec<u8>,
        end: Vec<u8>,
        descending: bool,
    ) -> Result<Self, Error> {
        let pairs = view.range(Bound::Included(&from), Bound::Excluded(&end), descending);
        let mut cursor = Self { view, pairs, from, end, descending, here: None, steps: 0 };
        cursor.advance()?;
        Ok(cursor)
    }

    /// The pair at the cursor; `None` at the end.
    pub(super) fn current(&self) -> Option<&Pair> {
        self.here.as_ref()
    }

    /// Moves to the next pair.
    pub(super) fn advance(&mut self) -> Result<(), Error> {
        self.steps += 1;
        self.here = match self.pairs.next() {
            Some(pair) => Some(pair?),
            None => None,
        };
        Ok(())
    }

    /// Moves past all pairs whose keys begin with the first `length` bytes of the current key.
    pub(super) fn skip_prefix(&mut self, length: usize) -> Result<(), Error> {
        let Some((mut prefix, _)) = self.here.take() else { return Ok(()) };
        prefix.truncate(length);
        self.advance()?;
        for _ in 1..STEPS_BEFORE_SEEK {
            if !self.here.as_ref().is_some_and(|(key, _)| key.starts_with(&prefix)) {
                return Ok(());
            }
            self.advance()?;
        }
        self.pairs = if self.descending {
            self.view.range(Bound::Included(&self.from), Bound::Excluded(&prefix), true)
        } else {
            let after = key::successor(prefix);
            self.view.range(Bound::Included(&after), Bound::Excluded(&self.end), false)
        };
        self.advance()
    }
}
