//! Stripes, fragments, blocks and chunks: their geometry, their byte format, and how to read them.
//!
//! - [`StripeGeometry`] and [`Stripe`]: all lengths and offsets, from the metachunk's length.
//! - [`BlockSeed`], [`StripeHasher`] and [`ParsedBlock`]: compute and verify the checksums of blocks.
//! - [`StoredFooter`]: the description at the end of a chunk.
//! - [`frame`]: compresses the data of a metachunk before it is cut into stripes.
//! - [`ChunkVerifier`]: verifies a whole chunk while it streams.
//! - [`read`]: reads a metachunk although chunks are missing, slow or corrupt.
//!
//! The crate is pure: it has no I/O, clock or runtime, and does not place chunks. Parsers accept hostile input, and
//! return an error instead of panicking. The Reed-Solomon code itself is in the crate `erasure`.
//!
//! A writer computes all checksums of a stripe in one pass over its data:
//!
//! ```
//! use stripe::{BlockSeed, StripeGeometry, StripeHasher};
//! # use model::*;
//! let geometry = StripeGeometry::new(Method::Erasure { data: 2, parity: 1 });
//! let data = b"cairn";
//! let stripe = geometry.stripe(data.len() as u64, 0).unwrap();
//! let mut hasher = StripeHasher::new(stripe.fragment_bytes());
//! let crcs: Vec<u32> = (0..2).map(|j| hasher.push(&data[stripe.fragment(j)])).collect();
//! let stripe_crc = hasher.finish();
//! let seed = BlockSeed::new(BlobId([7; 16]), 0, 1);
//! // The checksums that follow the padded fragment in the chunk at position 1:
//! let tail = seed.tail_from_plain(stripe.number(), crcs[1], stripe.fragment_bytes(), stripe_crc);
//! let block = [b"rn\0".as_slice(), &tail].concat();
//! assert_eq!(seed.check(0, &block).unwrap().stripe_crc, stripe_crc);
//! ```
#![doc = include_str!("../FORMAT.md")]
#![forbid(unsafe_code)]

mod block;
mod footer;
pub mod frame;
mod geometry;
pub mod read;
mod verifier;

pub use block::{
    BLOCK_TAIL_BYTES, BlockError, BlockSeed, FULL_BLOCK_BYTES, ParsedBlock, StripeHasher,
    StripesHash, fragment_crc,
};
pub use footer::{
    FOOTER_TAIL_BYTES, FORMAT_VERSION, FooterError, MAGIC, MAX_FOOTER_BYTES, StoredFooter,
};
pub use geometry::{MAX_CHUNK_BYTES, Stripe, StripeGeometry, StripeRange};
pub use verifier::{ChunkVerifier, VerifiedChunk, VerifyError};
