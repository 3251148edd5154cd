//! A cursor that moves forward or backward through a range of keys.

use kvstore::{Error, Pair, Pairs, Read};
use std::ops::Bound;

/// The number of pairs to step over before a seek becomes cheaper.
const STEPS_BEFORE_SEEK: usize = 16;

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
        self.here = self.pairs.next().transpose()?;
        Ok(())
    }

    /// Moves to the first pair at or after `key`, or, when descending, to the last pair before it. Never moves back.
    pub(super) fn seek(&mut self, key: &[u8]) -> Result<(), Error> {
        for _ in 0..STEPS_BEFORE_SEEK {
            let arrived = |here: &Pair| (here.0.as_slice() < key) == self.descending;
            if self.here.as_ref().is_none_or(arrived) {
                return Ok(());
            }
            self.advance()?;
        }
        let (from, end) = match self.descending {
            false => (key, &self.end[..]),
            true => (&self.from[..], key),
        };
        self.pairs = self.view.range(Bound::Included(from), Bound::Excluded(end), self.descending);
        self.advance()
    }
}
