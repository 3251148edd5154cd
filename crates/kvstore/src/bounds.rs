//! Range bounds that every engine accepts.

use crate::MAX_KEY_BYTES;
use std::ops::Bound::{self, Excluded, Included, Unbounded};

/// A lower and an upper bound, in order, whose keys every engine accepts.
pub type KeyBounds = (Bound<Vec<u8>>, Bound<Vec<u8>>);

/// Normalises a caller's bounds, or returns `None` if the range is empty. Ordered maps panic on
/// inverted bounds, and log-structured trees on invalid keys.
pub fn normalise(from: Bound<&[u8]>, to: Bound<&[u8]>) -> Option<KeyBounds> {
    let from = lower(from);
    let to = upper(to)?;
    let empty = match (&from, &to) {
        (Included(a), Included(b)) => a > b,
        (Included(a) | Excluded(a), Included(b) | Excluded(b)) => a >= b,
        _ => false,
    };
    (!empty).then_some((from, to))
}

fn lower(bound: Bound<&[u8]>) -> Bound<Vec<u8>> {
    match bound {
        // No key is empty, so every key is above the empty bound.
        Included(b"") | Excluded(b"") | Unbounded => Unbounded,
        // No key is longer than the limit, so a key is above this bound exactly if it is above the truncated bound.
        Included(bytes) | Excluded(bytes) if bytes.len() > MAX_KEY_BYTES => {
            Excluded(bytes[..MAX_KEY_BYTES].to_vec())
        }
        Included(bytes) => Included(bytes.to_vec()),
        Excluded(bytes) => Excluded(bytes.to_vec()),
    }
}

fn upper(bound: Bound<&[u8]>) -> Option<Bound<Vec<u8>>> {
    Some(match bound {
        Included(b"") | Excluded(b"") => return None,
        Included(bytes) | Excluded(bytes) if bytes.len() > MAX_KEY_BYTES => {
            Included(bytes[..MAX_KEY_BYTES].to_vec())
        }
        Included(bytes) => Included(bytes.to_vec()),
        Excluded(bytes) => Excluded(bytes.to_vec()),
        Unbounded => Unbounded,
    })
}
