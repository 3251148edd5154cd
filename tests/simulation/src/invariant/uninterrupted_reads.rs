//! 22. Re-encoding fails no read.
//!
//! In a run without faults, every read of a version that no client changes succeeds. That includes slow readers, which
//! pause until the chunks that they located are deleted, or until their capabilities need renewal.

use client::Error;

/// Checks the result of a read.
pub fn check<T>(reader: &str, result: &Result<T, Error>, has_faults: bool) -> Option<String> {
    let error = result.as_ref().err().filter(|_| !has_faults)?;
    Some(format!("{reader} failed without any fault: {error}"))
}
