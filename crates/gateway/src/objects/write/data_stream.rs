//! The upload stream of an object or part: encrypted in flight, and verified after the last byte.

use crate::objects::{encryption::DataKey, error::Error::QuotaExceeded};
use client::{Checksum, Ending, Error, Source, Uploaded};
use md5::{Digest, Md5};
use parking_lot::Mutex;
use std::{io, sync::Arc};

/// Called with the plaintext's MD5 after the last byte. Returns the checksum to store; on an error, nothing is stored.
pub type VerifyFn = Box<dyn FnOnce([u8; 16]) -> Result<Option<Checksum>, Error> + Send>;

/// Rejects data whose MD5 differs from the hexadecimal `expected`.
pub fn expect_md5(expected: Option<String>) -> VerifyFn {
    Box::new(move |md5| match expected.map(|expected| (expected, hex::encode(md5))) {
        Some((expected, actual)) if !expected.eq_ignore_ascii_case(&actual) => {
            Err(Error::EtagMismatch { algorithm: "MD5", expected, actual })
        }
        _ => Ok(None),
    })
}

/// Returns the source and the `at_end` callback for the client library. Without a key, the library must compute the
/// MD5. With a key, the library sees only ciphertext, so the MD5 is computed here. Uploads larger than
/// `remaining_quota` are rejected.
pub fn prepare(
    mut source: Source,
    (key, salt): (Option<&DataKey>, Option<[u8; 12]>),
    verify: VerifyFn,
    remaining_quota: u64,
) -> (Source, impl FnOnce(&Uploaded) -> Result<Ending, Error> + Send + use<>) {
    let mut plaintext_md5 = None;
    if let Some(mut cipher) = key.map(|key| key.cipher(salt, 0)) {
        let md5 = plaintext_md5.insert(Arc::new(Mutex::new(Md5::new()))).clone();
        source = source.changed(move |bytes| {
            md5.lock().update(&*bytes);
            cipher.apply(bytes);
        });
    }
    let key = key.cloned();
    let at_end = move |uploaded: &Uploaded| {
        if uploaded.size > remaining_quota {
            return Err(Error::Source(io::Error::other(QuotaExceeded)));
        }
        let md5 = plaintext_md5.map(|md5| md5.lock().finalize_reset().into()).or(uploaded.md5);
        let checksum = verify(md5.unwrap_or_default())?;
        let md5 = md5.map(|md5| key.map_or(md5, |key| key.stored_md5(md5)));
        Ok(Ending { checksum, md5, ..Ending::default() })
    };
    (source, at_end)
}
