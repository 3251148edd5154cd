//! 50. A rename takes effect at one instant: no object is ever under both names, or under neither.
//!
//! The requests for a few names form one history, which must be [linearizable](crate::linearizability). A listing shows
//! all those names at once. Each object has another size, by which it is known.

use crate::linearizability::{self, Timed};
use std::fmt;

/// The number of names.
pub const NAMES: usize = 3;

/// The size of the object under each name.
pub type Sizes = [Option<u64>; NAMES];

/// What a request has done or found. Names are indexes of [`Sizes`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// Stores an object under a name, or deletes it.
    Store(usize, Option<u64>),
    /// Renames the object under `from`.
    Rename {
        /// The old name.
        from: usize,
        /// The new name.
        to: usize,
        /// Whether it may replace an object.
        overwrites: bool,
    },
    /// Finds an object under a name, or none.
    Read(usize, Option<u64>),
    /// Finds some object under a name.
    Exists(usize),
    /// Lists all names.
    List(Sizes),
}

/// A request that had an effect, or may have had one.
#[derive(Debug, Clone, Copy)]
pub struct Request {
    /// As [`Timed::span`].
    pub span: (u64, u64),
    /// The effect.
    pub effect: Effect,
}

impl Timed for Request {
    fn span(&self) -> (u64, u64) {
        self.span
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.span {
            (start, u64::MAX) => write!(f, "[{start}-...] {:?}", self.effect),
            (start, end) => write!(f, "[{start}-{end}] {:?}", self.effect),
        }
    }
}

/// Checks the requests for all names.
pub fn check(requests: &[Request]) -> Option<String> {
    let start = Sizes::default();
    linearizability::find_violation(requests.iter().collect(), &start, |sizes, request, _| {
        Vec::from_iter(after(*sizes, request.effect))
    })
}

fn after(mut sizes: Sizes, effect: Effect) -> Option<Sizes> {
    let is_possible = match effect {
        Effect::Store(name, size) => {
            sizes[name] = size;
            true
        }
        Effect::Rename { from, to, overwrites } => {
            let object = sizes[from].take()?;
            sizes[to].replace(object).is_none() || overwrites
        }
        Effect::Read(name, size) => sizes[name] == size,
        Effect::Exists(name) => sizes[name].is_some(),
        Effect::List(listed) => sizes == listed,
    };
    is_possible.then_some(sizes)
}
