//! Checksums as text in headers and XML.

use crate::{Code, Result};
use base64::{Engine, engine::general_purpose::STANDARD};
use model::{Checksum, ChecksumAlgorithm};

/// The XML element, the header, and the length of a value in bytes.
fn names_and_width(algorithm: ChecksumAlgorithm) -> (&'static str, &'static str, usize) {
    use ChecksumAlgorithm::*;
    match algorithm {
        Crc32 => ("ChecksumCRC32", "x-amz-checksum-crc32", 4),
        Crc32c => ("ChecksumCRC32C", "x-amz-checksum-crc32c", 4),
        Crc64Nvme => ("ChecksumCRC64NVME", "x-amz-checksum-crc64nvme", 8),
        Sha1 => ("ChecksumSHA1", "x-amz-checksum-sha1", 20),
        Sha256 => ("ChecksumSHA256", "x-amz-checksum-sha256", 32),
        Sha512 => ("ChecksumSHA512", "x-amz-checksum-sha512", 64),
        Md5 => ("ChecksumMD5", "x-amz-checksum-md5", 16),
        XxHash64 => ("ChecksumXXHASH64", "x-amz-checksum-xxhash64", 8),
        XxHash3 => ("ChecksumXXHASH3", "x-amz-checksum-xxhash3", 8),
        XxHash128 => ("ChecksumXXHASH128", "x-amz-checksum-xxhash128", 16),
    }
}

/// The name of an algorithm, like `CRC32`.
pub fn name(algorithm: ChecksumAlgorithm) -> &'static str {
    element(algorithm).trim_start_matches("Checksum")
}

/// The XML element that holds an algorithm's checksums, like `ChecksumCRC32`.
pub fn element(algorithm: ChecksumAlgorithm) -> &'static str {
    names_and_width(algorithm).0
}

/// The header that holds an algorithm's checksums, like `x-amz-checksum-crc32`.
pub fn header(algorithm: ChecksumAlgorithm) -> &'static str {
    names_and_width(algorithm).1
}

/// The length of the algorithm's values in bytes.
pub(super) fn width(algorithm: ChecksumAlgorithm) -> usize {
    names_and_width(algorithm).2
}

/// The algorithm with this [`name`], in any case.
///
/// # Errors
/// `InvalidRequest`: there is none.
pub fn algorithm(text: &str) -> Result<ChecksumAlgorithm> {
    let all = ChecksumAlgorithm::ALL;
    all.into_iter().find(|known| name(*known).eq_ignore_ascii_case(text)).ok_or_else(|| {
        let known = all.map(name).join(", ");
        Code::InvalidRequest.because(format!("The checksum algorithm must be one of {known}."))
    })
}

/// The algorithm with this [`header`], in any case.
pub fn algorithm_of_header(text: &str) -> Option<ChecksumAlgorithm> {
    ChecksumAlgorithm::ALL.into_iter().find(|known| header(*known).eq_ignore_ascii_case(text))
}

/// The value of `x-amz-checksum-type` and `ChecksumType`.
pub fn kind(checksum: &Checksum) -> &'static str {
    if checksum.composite { "COMPOSITE" } else { "FULL_OBJECT" }
}

/// The value in base64.
pub fn encode(checksum: &Checksum) -> String {
    STANDARD.encode(&checksum.value)
}

/// The value in base64, with `-N` if it is composed of the sums of N `parts`.
pub fn encode_with_parts(checksum: &Checksum, parts: Option<u32>) -> String {
    match parts.filter(|_| checksum.composite) {
        Some(parts) => format!("{}-{parts}", encode(checksum)),
        None => encode(checksum),
    }
}

/// Parses a base64 value. A `-N` suffix marks it as composite.
///
/// # Errors
/// `BadDigest`: the value is invalid for the algorithm.
pub fn decode(algorithm: ChecksumAlgorithm, text: &str) -> Result<Checksum> {
    let composed = text.split_once('-').filter(|(_, parts)| parts.parse::<u16>().is_ok());
    let (name, width) = (name(algorithm), width(algorithm));
    match STANDARD.decode(composed.map_or(text, |(value, _)| value)) {
        Ok(value) if value.len() == width => {
            Ok(Checksum { algorithm, composite: composed.is_some(), value })
        }
        _ => Err(Code::BadDigest.because(format!("A {name} must be {width} bytes in base64."))),
    }
}
