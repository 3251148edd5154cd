//! Verifies the data of an object or part after its last byte.

use crate::objects::encryption::CustomerKey;
use client::{
    Checksum, Error,
    requests::{Ending, Uploaded},
};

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

/// The `at_end` callback for the client library.
pub fn at_end(
    customer_key: Option<CustomerKey>,
    verify: VerifyFn,
) -> impl FnOnce(&Uploaded) -> Result<Ending, Error> + Send {
    move |uploaded: &Uploaded| {
        let checksum = verify(uploaded.md5.unwrap_or_default())?;
        let md5 = uploaded.md5.map(|md5| customer_key.map_or(md5, |key| key.stored_md5(md5)));
        Ok(Ending { checksum, md5, ..Ending::default() })
    }
}
