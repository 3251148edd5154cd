//! The time and credential scope of a SigV4 signature, and the signing key derived from them.

use crate::{Code, Error, Result};
use hmac::{Hmac, KeyInit, Mac};
use jiff::{Timestamp, civil::DateTime, tz::Offset};
use model::SecretKey;
use sha2::Sha256;

/// The name of the SigV4 algorithm.
pub const ALGORITHM: &str = "AWS4-HMAC-SHA256";

/// The clock of a client may be off by this much.
pub const MAX_SKEW_SECONDS: u64 = 15 * 60;

/// The longest region name. The scope is hashed again for each chunk, so its length needs a bound.
const MAX_REGION_BYTES: usize = 128;

const TIME_FORMAT: &str = "%Y%m%dT%H%M%SZ";

/// The time and the scope of a signature.
#[derive(Clone)]
pub struct CredentialScope {
    /// Like `20130524T000000Z`.
    time: String,
    /// Like `20130524/us-east-1/s3/aws4_request`.
    path: String,
}

impl CredentialScope {
    /// Splits a credential for `service` into access key and scope. Any region is accepted.
    pub fn read<'a>(
        credential: &'a str,
        service: &str,
        time: &str,
        malformed: Code,
    ) -> Result<(&'a str, Self)> {
        let (key, path) = credential.split_once('/').unwrap_or_default();
        let (day, rest) = path.split_once('/').unwrap_or_default();
        let (region, rest) = rest.split_once('/').unwrap_or_default();
        if region.len() > MAX_REGION_BYTES || rest.strip_suffix("/aws4_request") != Some(service) {
            let message = format!(
                "The credential must be ACCESS-KEY/YYYYMMDD/REGION/{service}/aws4_request."
            );
            return Err(malformed.because(message));
        }
        if time.get(..8) != Some(day) {
            return Err(malformed.because("The credential's date must match X-Amz-Date."));
        }
        Ok((key, Self { time: time.to_owned(), path: path.to_owned() }))
    }

    /// The key that signs in this scope.
    pub fn key(&self, secret: &SecretKey) -> Hmac<Sha256> {
        let first: Hmac<Sha256> = new_hmac(format!("AWS4{}", secret.reveal()).as_bytes());
        let parts = self.path.split('/');
        parts.fold(first, |key, part| new_hmac(&key.chain_update(part).finalize().into_bytes()))
    }

    /// Whether the same key signs in both scopes.
    pub fn has_key_of(&self, other: &Self) -> bool {
        self.path == other.path
    }

    /// A string to sign. `kind` follows the name of the algorithm.
    pub fn string_to_sign(&self, kind: &str, lines: &str) -> String {
        [ALGORITHM, kind, "\n", &self.time, "\n", &self.path, "\n", lines].concat()
    }
}

/// An HMAC with this key.
pub fn new_hmac<M: KeyInit>(key: &[u8]) -> M {
    M::new_from_slice(key).expect("an HMAC accepts keys of any length")
}

/// Rejects every algorithm but SigV4's.
pub fn check_algorithm(name: &str, unknown: Code) -> Result<()> {
    match name {
        ALGORITHM => Ok(()),
        "AWS4-ECDSA-P256-SHA256" => Err(Error::not_implemented("Signature Version 4A")),
        // s3cmd switches to SigV4 when it reads exactly this message.
        "AWS" => Err(Code::InvalidRequest.because(
            "The authorization mechanism you have provided is not supported. Please use \
             AWS4-HMAC-SHA256.",
        )),
        _ => Err(unknown.because(format!("The algorithm of a signature must be {ALGORITHM}."))),
    }
}

/// The seconds since 1970 of a time like `20130524T000000Z`.
pub fn parse_time(text: &str) -> Option<u64> {
    let time = DateTime::strptime(TIME_FORMAT, text).ok().filter(|_| text.len() == 16)?;
    Offset::UTC.to_timestamp(time).ok()?.as_second().try_into().ok()
}

/// The reverse of [`parse_time`].
pub fn format_time(seconds: u64) -> String {
    let time = Timestamp::from_second(seconds.cast_signed()).unwrap_or(Timestamp::MAX);
    time.strftime(TIME_FORMAT).to_string()
}
