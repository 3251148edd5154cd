//! The bytes of an object or a part on their way into the store: encrypted as they flow, and verified
//! at their end.

use crate::objects::{encryption::Cipher, error::Error::QuotaExceeded};
use client::{Checksum, Ending, Error, Source, Uploaded};
use md5::{Digest, Md5};
use parking_lot::Mutex;
use std::{io, sync::Arc};

/// Gets the MD5 of the clear text after its last byte, and gives the checksum that is kept. After an
/// error nothing is stored.
pub type Verify = Box<dyn FnOnce([u8; 16]) -> Result<Option<Checksum>, Error> + Send>;

/// Refuses a content whose MD5 is not the `expected` one, in hexadecimal.
pub fn expecting(expected: Option<String>) -> Verify {
    Box::new(move |md5| match expected.map(|expected| (expected, hex::encode(md5))) {
        Some((expected, actual)) if !expected.eq_ignore_ascii_case(&actual) => {
            Err(Error::EtagMismatch { algorithm: "MD5", expected, actual })
        }
        _ => Ok(None),
    })
}

/// The source and the `at_end` for the client library. Without a cipher the library must compute the
/// MD5; with one it is computed here, since the library sees only cipher text. More bytes than
/// the quotas have `room` for are refused.
pub fn prepare(
    mut source: Source,
    cipher: Option<Cipher>,
    verify: Verify,
    room: u64,
) -> (Source, impl FnOnce(&Uploaded) -> Result<Ending, Error> + Send + 'static) {
    let mut of_clear_text = None;
    if let Some(mut cipher) = cipher {
        let md5 = of_clear_text.insert(Arc::new(Mutex::new(Md5::new()))).clone();
        source = source.changed(move |bytes| {
            md5.lock().update(&*bytes);
            cipher.apply(bytes);
        });
    }
    let at_end = move |uploaded: &Uploaded| {
        if uploaded.size > room {
            return Err(Error::Source(io::Error::other(QuotaExceeded)));
        }
        let md5 = of_clear_text.map(|md5| md5.lock().finalize_reset().into()).or(uploaded.md5);
        Ok(Ending { checksum: verify(md5.unwrap_or_default())?, md5, ..Ending::default() })
    };
    (source, at_end)
}
