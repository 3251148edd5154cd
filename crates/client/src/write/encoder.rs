//! One stripe in memory: filled from the source, hashed, encoded and checksummed, then split into the blocks for each
//! position.

use crate::{Error, memory::BudgetedBuffer};
use bytes::Bytes;
use erasure::Codec;
use model::{BLOCK_BYTES, BlobId, MAX_WIDTH, Method};
use std::io;
use stripe::{BLOCK_TAIL_BYTES, BlockSeed, Stripe, StripeGeometry, StripeHasher, StripesHash};
use tokio::io::{AsyncRead, AsyncReadExt};

const BLOCK: usize = BLOCK_BYTES as usize;

/// The distance between fragments in a buffer. The extra 64 bytes hold a block's checksums, keep fragments aligned, and
/// prevent them from starting a multiple of 4 KiB apart, which would cause cache conflicts.
const FRAGMENT_STRIDE: usize = BLOCK + 64;

/// The buffer size for one stripe. Replication needs one fragment, and the checksums of each position.
pub(crate) fn buffer_bytes(method: Method) -> usize {
    match method {
        Method::Copies { .. } => FRAGMENT_STRIDE + MAX_WIDTH * BLOCK_TAIL_BYTES,
        Method::Erasure { .. } => method.width() * FRAGMENT_STRIDE,
    }
}

/// A stripe that is being filled from the source.
pub(crate) struct StripeBuffer {
    buffer: BudgetedBuffer,
    data_fragments: usize,
    bytes: usize,
}

impl StripeBuffer {
    pub(crate) fn new(buffer: BudgetedBuffer, method: Method) -> Self {
        Self { buffer, data_fragments: method.data(), bytes: 0 }
    }

    /// Bytes of data read so far.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes == self.data_fragments * BLOCK
    }

    /// Reads once from the source, directly into the buffer. Returns false at the end of the source. Cancel-safe.
    pub(crate) async fn read(
        &mut self,
        source: &mut (impl AsyncRead + Unpin + ?Sized),
    ) -> io::Result<bool> {
        let (fragment, at) = (self.bytes / BLOCK, self.bytes % BLOCK);
        let destination = &mut self.buffer.as_mut()[fragment * FRAGMENT_STRIDE..][at..BLOCK];
        let read = source.read(destination).await?;
        self.bytes += read;
        Ok(read > 0)
    }

    /// Redistributes the data of a partial last stripe over its shorter fragments, and pads them with zeros.
    fn pad(&mut self, stripe: &Stripe) {
        let length = stripe.fragment_bytes();
        let area = self.buffer.as_mut();
        if length < BLOCK && self.data_fragments > 1 {
            let mut data = Vec::with_capacity(self.bytes);
            for from in area.chunks(FRAGMENT_STRIDE).take(self.data_fragments) {
                let run = BLOCK.min(self.bytes - data.len());
                data.extend_from_slice(&from[..run]);
            }
            for (j, to) in area.chunks_mut(FRAGMENT_STRIDE).take(self.data_fragments).enumerate() {
                let range = stripe.fragment(j);
                to[..range.len()].copy_from_slice(&data[range]);
            }
        }
        for (j, fragment) in area.chunks_mut(FRAGMENT_STRIDE).take(self.data_fragments).enumerate()
        {
            fragment[stripe.fragment(j).len()..length].fill(0);
        }
    }
}

/// One position's block of a stripe: either a single slice, or a shared fragment followed by this position's checksums.
pub(crate) type BlockSlices = [Bytes; 2];

/// Returns the object data of an encoded stripe, `bytes` in all, in order and without copying.
pub(crate) fn data_slices(
    pieces: &[BlockSlices],
    method: Method,
    bytes: usize,
) -> impl Iterator<Item = Bytes> {
    let stripe = StripeGeometry::new(method).stripe(bytes as u64, 0);
    let data = stripe.into_iter().flat_map(move |stripe| {
        pieces
            .iter()
            .take(method.data())
            .enumerate()
            .map(move |(j, piece)| (piece, stripe.fragment(j)))
    });
    data.map(|([block, _], range)| block.slice(..range.len()))
}

/// Encodes the stripes of an object into blocks, and hashes the data as it passes.
pub(crate) struct StripeEncoder {
    method: Method,
    codec: Option<Codec>,
    hash: Box<blake3::Hasher>,
    /// Whether to hash the data.
    pub(crate) is_hashing: bool,
}

/// The checksum state of one metachunk.
pub(crate) struct MetachunkChecksums {
    seeds: Vec<BlockSeed>,
    /// Boxed, because the hasher is large and this struct is moved often.
    pub(crate) stripes: Box<StripesHash>,
}

impl MetachunkChecksums {
    pub(crate) fn new(origin: BlobId, metachunk: u32, method: Method) -> Self {
        let seeds =
            (0..method.width() as u8).map(|p| BlockSeed::new(origin, metachunk, p)).collect();
        Self { seeds, stripes: Box::new(StripesHash::new()) }
    }
}

impl StripeEncoder {
    pub(crate) fn new(method: Method) -> Result<Self, Error> {
        let codec = match method {
            Method::Copies { .. } => None,
            Method::Erasure { .. } => Some(
                Codec::new(method.data(), method.parity())
                    .map_err(|error| Error::internal(error.to_string()))?,
            ),
        };
        Ok(Self { method, codec, hash: Box::new(blake3::Hasher::new()), is_hashing: true })
    }

    /// The BLAKE3 of the data encoded so far.
    pub(crate) fn digest(&self) -> model::Hash {
        model::Hash(*self.hash.finalize().as_bytes())
    }

    /// Hashes, encodes and checksums a stripe while it is in the CPU cache. Returns each position's block.
    pub(crate) fn encode(
        &mut self,
        mut input: StripeBuffer,
        checksums: &mut MetachunkChecksums,
        number: u32,
    ) -> Result<Vec<BlockSlices>, Error> {
        let geometry = StripeGeometry::new(self.method);
        let bytes = input.bytes;
        let stripe = geometry
            .stripe(bytes as u64, 0)
            .ok_or_else(|| Error::internal("cannot encode an empty stripe"))?;
        input.pad(&stripe);
        let length = stripe.fragment_bytes();
        let area = input.buffer.as_mut();
        let mut stripe_hasher = StripeHasher::new(length);
        let mut crcs = [0; MAX_WIDTH];
        for (j, fragment) in area.chunks(FRAGMENT_STRIDE).take(self.method.data()).enumerate() {
            let data = &fragment[..stripe.fragment(j).len()];
            if self.is_hashing {
                self.hash.update(data);
            }
            crcs[j] = stripe_hasher.push(data);
        }
        let stripe_crc = stripe_hasher.finish();
        checksums.stripes.push(stripe_crc);
        let pieces = match &self.codec {
            Some(codec) => {
                encode_parity(codec, area, length)?;
                let k = codec.data();
                for (p, (block, seed)) in
                    area.chunks_mut(FRAGMENT_STRIDE).zip(&checksums.seeds).enumerate()
                {
                    let (fragment, rest) = block.split_at_mut(length);
                    let tail = if p < k {
                        seed.tail_from_plain(number, crcs[p], length, stripe_crc)
                    } else {
                        seed.tail(number, fragment, stripe_crc)
                    };
                    rest[..BLOCK_TAIL_BYTES].copy_from_slice(&tail);
                }
                let shared_buffer = Bytes::from_owner(input.buffer);
                let block = |p| {
                    shared_buffer
                        .slice(p * FRAGMENT_STRIDE..p * FRAGMENT_STRIDE + length + BLOCK_TAIL_BYTES)
                };
                (0..codec.total()).map(|p| [block(p), Bytes::new()]).collect()
            }
            None => {
                let tails = area[FRAGMENT_STRIDE..].chunks_mut(BLOCK_TAIL_BYTES);
                for (to, seed) in tails.zip(&checksums.seeds) {
                    to.copy_from_slice(&seed.tail_from_plain(number, crcs[0], length, stripe_crc));
                }
                let shared_buffer = Bytes::from_owner(input.buffer);
                let tail = |p| {
                    FRAGMENT_STRIDE + p * BLOCK_TAIL_BYTES
                        ..FRAGMENT_STRIDE + (p + 1) * BLOCK_TAIL_BYTES
                };
                let positions = 0..self.method.width();
                positions
                    .map(|p| [shared_buffer.slice(..length), shared_buffer.slice(tail(p))])
                    .collect()
            }
        };
        Ok(pieces)
    }
}

/// Writes the parity fragments after the data fragments.
fn encode_parity(codec: &Codec, area: &mut [u8], length: usize) -> Result<(), Error> {
    let k = codec.data();
    let (data, parity) = area.split_at_mut(k * FRAGMENT_STRIDE);
    let mut from: [&[u8]; MAX_WIDTH] = [&[]; MAX_WIDTH];
    for (slot, fragment) in from.iter_mut().zip(data.chunks(FRAGMENT_STRIDE)) {
        *slot = &fragment[..length];
    }
    let mut to: [&mut [u8]; MAX_WIDTH] = std::array::from_fn(|_| &mut [][..]);
    for (slot, fragment) in to.iter_mut().zip(parity.chunks_mut(FRAGMENT_STRIDE)) {
        *slot = &mut fragment[..length];
    }
    codec
        .encode(&from[..k], &mut to[..codec.parity()])
        .map_err(|error| Error::internal(error.to_string()))
}
