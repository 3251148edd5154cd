//! Incremental checksums.

use super::names::width;
use crc_fast::CrcAlgorithm;
use model::{Checksum, ChecksumAlgorithm};
use ring::digest::{Context, SHA256, SHA512};
use sha1::Digest;
use xxhash_rust::{xxh3::Xxh3Default, xxh64::Xxh64};

/// An incremental checksum.
pub struct ChecksumHasher {
    algorithm: ChecksumAlgorithm,
    state: HasherState,
}

enum HasherState {
    Crc(Box<crc_fast::Digest>),
    Sha1(sha1::Sha1),
    Sha2(Box<Context>),
    Md5(md5::Md5),
    XxHash64(Xxh64),
    XxHash3(Box<Xxh3Default>),
    XxHash128(Box<Xxh3Default>),
}

impl ChecksumHasher {
    /// Starts a checksum.
    pub fn new(algorithm: ChecksumAlgorithm) -> Self {
        use ChecksumAlgorithm::*;
        let crc = |crc| HasherState::Crc(Box::new(crc_fast::Digest::new(crc)));
        let state = match algorithm {
            Crc32 => crc(CrcAlgorithm::Crc32IsoHdlc),
            Crc32c => crc(CrcAlgorithm::Crc32Iscsi),
            Crc64Nvme => crc(CrcAlgorithm::Crc64Nvme),
            Sha1 => HasherState::Sha1(Digest::new()),
            Sha256 => HasherState::Sha2(Box::new(Context::new(&SHA256))),
            Sha512 => HasherState::Sha2(Box::new(Context::new(&SHA512))),
            Md5 => HasherState::Md5(Digest::new()),
            XxHash64 => HasherState::XxHash64(Xxh64::new(0)),
            XxHash3 => HasherState::XxHash3(Box::default()),
            XxHash128 => HasherState::XxHash128(Box::default()),
        };
        Self { algorithm, state }
    }

    pub fn algorithm(&self) -> ChecksumAlgorithm {
        self.algorithm
    }

    /// Adds bytes.
    pub fn update(&mut self, bytes: &[u8]) {
        match &mut self.state {
            HasherState::Crc(sum) => crc_fast::Digest::update(sum, bytes),
            HasherState::Sha1(sum) => sum.update(bytes),
            HasherState::Sha2(sum) => sum.update(bytes),
            HasherState::Md5(sum) => sum.update(bytes),
            HasherState::XxHash64(sum) => sum.update(bytes),
            HasherState::XxHash3(sum) | HasherState::XxHash128(sum) => sum.update(bytes),
        }
    }

    /// The checksum of all bytes.
    pub fn finish(self) -> Checksum {
        let value = match self.state {
            HasherState::Crc(sum) => crc_bytes(self.algorithm, crc_fast::Digest::finalize(&sum)),
            HasherState::Sha1(sum) => sum.finalize().to_vec(),
            HasherState::Sha2(sum) => sum.finish().as_ref().to_vec(),
            HasherState::Md5(sum) => sum.finalize().to_vec(),
            HasherState::XxHash64(sum) => sum.digest().to_be_bytes().to_vec(),
            HasherState::XxHash3(sum) => sum.digest().to_be_bytes().to_vec(),
            HasherState::XxHash128(sum) => sum.digest128().to_be_bytes().to_vec(),
        };
        Checksum { algorithm: self.algorithm, composite: false, value }
    }
}

/// A CRC as the value of a checksum.
pub(super) fn crc_bytes(algorithm: ChecksumAlgorithm, crc: u64) -> Vec<u8> {
    crc.to_be_bytes()[8 - width(algorithm)..].to_vec()
}

/// The checksum of `bytes`.
pub fn sum(algorithm: ChecksumAlgorithm, bytes: &[u8]) -> Checksum {
    let mut hasher = ChecksumHasher::new(algorithm);
    hasher.update(bytes);
    hasher.finish()
}
