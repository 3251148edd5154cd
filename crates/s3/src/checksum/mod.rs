//! S3's ten checksum algorithms: names, incremental computation, request headers and multipart checksums.

mod combine;
mod declared;
mod hasher;
mod names;
#[cfg(test)]
mod tests;

pub use combine::{combine, is_composite};
pub use declared::{DeclaredChecksum, compare, content_md5, in_headers};
pub use hasher::{ChecksumHasher, sum};
pub use names::{
    algorithm, algorithm_of_header, decode, element, encode, encode_with_parts, header, kind, name,
};

/// The checksum that is stored if the client chooses none.
pub const DEFAULT: model::ChecksumAlgorithm = model::ChecksumAlgorithm::Crc64Nvme;
