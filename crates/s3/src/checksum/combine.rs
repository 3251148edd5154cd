//! Computes the checksum of a multipart object from the checksums of its parts.

use super::{
    hasher::{ChecksumHasher, crc_bytes},
    names::{name, width},
};
use crate::{Code, Result};
use model::{Checksum, ChecksumAlgorithm};

/// Whether an upload with this algorithm and this `x-amz-checksum-type` gets a composite checksum.
///
/// # Errors
/// `InvalidRequest`: the algorithm has no such type.
pub fn is_composite(algorithm: ChecksumAlgorithm, kind: Option<&str>) -> Result<bool> {
    let composable = algorithm != ChecksumAlgorithm::Crc64Nvme;
    match kind.map(str::to_ascii_uppercase).as_deref() {
        None => Ok(composable),
        Some("COMPOSITE") if composable => Ok(true),
        Some("FULL_OBJECT") if CrcArithmetic::of(algorithm).is_some() => Ok(false),
        Some(kind) => Err(Code::InvalidRequest.because(format!(
            "The checksum type {kind} cannot be used with the algorithm {}.",
            name(algorithm)
        ))),
    }
}

/// Combines the checksum values and lengths of the parts into the object's checksum. Only CRCs can yield a full-object
/// checksum; the result of any other algorithm is always composite.
pub fn combine<'a>(
    algorithm: ChecksumAlgorithm,
    composite: bool,
    parts: impl IntoIterator<Item = (&'a [u8], u64)>,
) -> Checksum {
    let parts = parts.into_iter();
    let Some(crc) = CrcArithmetic::of(algorithm).filter(|_| !composite) else {
        let mut hasher = ChecksumHasher::new(algorithm);
        parts.for_each(|(value, _)| hasher.update(value));
        return Checksum { composite: true, ..hasher.finish() };
    };
    let number = |value: &[u8]| {
        value.iter().fold(0, |number_so_far, byte| number_so_far << 8 | u64::from(*byte))
    };
    let full_crc = parts.fold(0, |before, (value, bytes)| crc.shift(before, bytes) ^ number(value));
    Checksum { algorithm, composite: false, value: crc_bytes(algorithm, full_crc) }
}

/// Arithmetic modulo the polynomial of a CRC, with the lowest power in the highest bit.
///
/// `crc-fast` combines by squaring matrices, which takes 64 times the steps of squaring polynomials:
/// too many for 10,000 parts on a request's task.
struct CrcArithmetic {
    polynomial: u64,
    /// The polynomial 1.
    one: u64,
}

impl CrcArithmetic {
    fn of(algorithm: ChecksumAlgorithm) -> Option<Self> {
        let polynomial = match algorithm {
            ChecksumAlgorithm::Crc32 => 0xedb8_8320,
            ChecksumAlgorithm::Crc32c => 0x82f6_3b78,
            ChecksumAlgorithm::Crc64Nvme => 0x9a6c_9329_ac4b_c9b5,
            _ => return None,
        };
        Some(Self { polynomial, one: 1 << (8 * width(algorithm) - 1) })
    }

    fn multiply(&self, left: u64, mut right: u64) -> u64 {
        let (mut product, mut term) = (0, self.one);
        while term != 0 {
            product ^= right * u64::from(left & term != 0);
            right = (right >> 1) ^ (self.polynomial * (right & 1));
            term >>= 1;
        }
        product
    }

    /// Multiplies `crc` by x^(8 * `bytes`), which is the effect of appending that many zero bytes.
    fn shift(&self, mut crc: u64, mut bytes: u64) -> u64 {
        let mut power = self.one >> 8;
        while bytes != 0 {
            if bytes & 1 == 1 {
                crc = self.multiply(crc, power);
            }
            power = self.multiply(power, power);
            bytes >>= 1;
        }
        crc
    }
}
