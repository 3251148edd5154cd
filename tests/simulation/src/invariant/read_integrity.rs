//! 6. A reader never sees wrong bytes, a truncated body, or a partial commit.
//!
//! A read must return exactly the requested range of data that some client has stored, never more, less or a mixture.
//! Invariants 2 and 7 check that it is the data of the right version.

use bytes::Bytes;
use std::ops::Range;

/// Checks the bytes that a client received.
pub fn check(
    object: &str,
    content: Option<&Bytes>,
    range: &Range<u64>,
    received: &[u8],
) -> Option<String> {
    let Some(content) = content else {
        return Some(format!("{object} has the hash of data that no client stored"));
    };
    let Some(expected) = content.get(range.start as usize..range.end as usize) else {
        let bytes = content.len();
        return Some(format!(
            "{object}: received range {range:?}, but the object has {bytes} bytes"
        ));
    };
    if expected == received {
        return None;
    }
    let at = expected.iter().zip(received).position(|(a, b)| a != b);
    Some(format!(
        "{object}: received {} bytes for range {range:?}; the first difference is at {at:?}",
        received.len()
    ))
}
