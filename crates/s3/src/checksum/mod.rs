//! The ten checksums of S3: their names, running sums, announcements, and sums of parts.

mod announced;
mod combine;
mod names;
mod running;
#[cfg(test)]
mod tests;

pub use announced::{Announced, compare, content_md5, in_headers};
pub use combine::{combine, is_composite};
pub use names::{algorithm, decode, element, encode, header, kind, name, of_header, shown};
pub use running::{Running, sum};

/// The checksum that is kept if the client chooses none.
pub const DEFAULT: model::ChecksumAlgorithm = model::ChecksumAlgorithm::Crc64Nvme;
