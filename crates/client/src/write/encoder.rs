//! A batch of stripes in memory: filled from the source, hashed and encoded in place, in the layout of its chunks.

use crate::{Error, memory::BudgetedBuffer};
use bytes::Bytes;
use erasure::Codec;
use model::{BLOCK_BYTES, BlobId, MAX_WIDTH, Method};
use std::{io, ops::Range};
use stripe::{
    BLOCK_TAIL_BYTES, BlockSeed, FULL_BLOCK_BYTES, Stripe, StripeGeometry, StripeHasher,
    StripesHash, fragment_crc, frame::looks_compressible,
};
use tokio::io::{AsyncRead, AsyncReadExt};

const BLOCK: usize = BLOCK_BYTES as usize;
const PAGE_BYTES: usize = 4096;

/// Where the blocks of a batch are in its buffer. Each position has an *area* with its consecutive blocks.
#[derive(Clone, Copy)]
pub(crate) struct BatchLayout {
    geometry: StripeGeometry,
    stripes: usize,
    area_bytes: usize,
}

impl BatchLayout {
    pub(crate) fn new(method: Method, stripes: u32) -> Self {
        let stripes = stripes as usize;
        // With few sizes, the pool reuses more buffers.
        let blocks_bytes = stripes.next_power_of_two() * FULL_BLOCK_BYTES;
        let area_bytes = (blocks_bytes + PAGE_BYTES).next_multiple_of(PAGE_BYTES);
        Self { geometry: StripeGeometry::new(method), stripes, area_bytes }
    }

    pub(crate) fn buffer_bytes(&self) -> usize {
        self.geometry.width() * self.area_bytes
    }

    fn stripe_bytes(&self) -> usize {
        self.geometry.stripe_bytes() as usize
    }
}

/// A batch that is being filled from the source.
pub(crate) struct Batch {
    buffer: BudgetedBuffer,
    layout: BatchLayout,
    /// Where the first block begins in each area.
    start: usize,
    bytes: usize,
    /// The first stripes, which are stored as they are.
    encoded: Vec<EncodedStripe>,
    /// The number of further stripes, which are left to be compressed.
    deferred: usize,
}

/// The plain checksums of a stripe, which do not depend on its place in a metachunk.
struct EncodedStripe {
    stripe: Stripe,
    crc: u32,
    fragment_crcs: [u32; MAX_WIDTH],
}

/// A batch that is ready to be sent.
pub(crate) struct SealedBatch {
    /// The blocks of each position.
    pub(crate) blocks: Vec<Bytes>,
    /// The bytes of data in those blocks.
    pub(crate) encoded_bytes: u64,
    /// That data, in order.
    pub(crate) data: Vec<Bytes>,
    /// The data of the deferred stripes, in pieces of 64 KiB.
    pub(crate) deferred: Vec<Bytes>,
}

impl Batch {
    /// Starts a batch that will probably begin with block `first_block` of its chunks. The blocks then have the same
    /// offset in their pages as in the chunk's file, so a volume can write them without a copy.
    pub(crate) fn new(buffer: BudgetedBuffer, layout: BatchLayout, first_block: u32) -> Self {
        let start = first_block as usize * FULL_BLOCK_BYTES % PAGE_BYTES;
        Self { buffer, layout, start, bytes: 0, encoded: Vec::new(), deferred: 0 }
    }

    /// Bytes of data read so far.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes == self.layout.stripes * self.layout.stripe_bytes()
    }

    /// Whether the batch has room for more than one stripe.
    pub(crate) fn is_large(&self) -> bool {
        self.layout.stripes > 1
    }

    fn fragment(&self, stripe: usize, position: usize, bytes: usize) -> Range<usize> {
        let start = position * self.layout.area_bytes + self.start + stripe * FULL_BLOCK_BYTES;
        start..start + bytes
    }

    /// Where the data of these stripes is, as it was read: in pieces of 64 KiB.
    fn pieces(&self, stripes: Range<usize>) -> Vec<Range<usize>> {
        let data = self.layout.geometry.data();
        let numbers = stripes.start * data..(stripes.end * data).min(self.bytes.div_ceil(BLOCK));
        let piece = |number| {
            self.fragment(number / data, number % data, BLOCK.min(self.bytes - number * BLOCK))
        };
        numbers.map(piece).collect()
    }

    /// The rest of the fragment that is being filled. The batch must not be full.
    fn unfilled(&mut self) -> &mut [u8] {
        let (number, data) = (self.bytes / BLOCK, self.layout.geometry.data());
        let fragment = self.fragment(number / data, number % data, BLOCK);
        &mut self.buffer.as_mut()[fragment][self.bytes % BLOCK..]
    }

    /// Reads once from the source, directly into the buffer, and returns the number of bytes. Cancel-safe.
    pub(crate) async fn read(
        &mut self,
        source: &mut (impl AsyncRead + Unpin + ?Sized),
    ) -> io::Result<usize> {
        if self.is_full() {
            // The caller expects the end of the source, and treats a byte as an error.
            return source.read(&mut [0]).await;
        }
        let read = source.read(self.unfilled()).await?;
        self.bytes += read;
        Ok(read)
    }

    /// Appends data for which the batch has room.
    pub(crate) fn append(&mut self, mut data: &[u8]) {
        while !data.is_empty() {
            let unfilled = self.unfilled();
            let (run, rest) = data.split_at(data.len().min(unfilled.len()));
            unfilled[..run.len()].copy_from_slice(run);
            self.bytes += run.len();
            data = rest;
        }
    }

    /// Removes the data after the last whole stripe, and returns it.
    pub(crate) fn take_partial_stripe(&mut self) -> Vec<u8> {
        let stripe = self.bytes / self.layout.stripe_bytes();
        let bytes = self.bytes % self.layout.stripe_bytes();
        let mut data = Vec::with_capacity(bytes);
        for position in 0..bytes.div_ceil(BLOCK) {
            let fragment = self.fragment(stripe, position, BLOCK.min(bytes - data.len()));
            data.extend_from_slice(&self.buffer.as_ref()[fragment]);
        }
        self.bytes -= bytes;
        data
    }

    /// Redistributes the data of a partial last stripe over its shorter fragments, and pads them with zeros.
    fn pad(&mut self, stripe: &Stripe) {
        let data = self.take_partial_stripe();
        self.bytes += data.len();
        for position in 0..self.layout.geometry.data() {
            let fragment =
                self.fragment(stripe.number() as usize, position, stripe.fragment_bytes());
            let data = &data[stripe.fragment(position)];
            let (filled, padding) = self.buffer.as_mut()[fragment].split_at_mut(data.len());
            filled.copy_from_slice(data);
            padding.fill(0);
        }
    }

    /// Gives the encoded stripes their place in a metachunk, and adds the checksums that depend on it.
    pub(crate) fn seal(mut self, checksums: &mut MetachunkChecksums) -> SealedBatch {
        let deferred = self.pieces(self.encoded.len()..self.encoded.len() + self.deferred);
        let encoded_bytes = self.encoded.iter().map(|it| it.stripe.data_bytes() as u64).sum();
        let (mut data, mut area_bytes) = (Vec::new(), 0);
        for (index, encoded) in std::mem::take(&mut self.encoded).into_iter().enumerate() {
            let EncodedStripe { stripe, crc, fragment_crcs } = encoded;
            let length = stripe.fragment_bytes();
            for (position, seed) in checksums.seeds.iter().enumerate() {
                let tail =
                    seed.tail_from_plain(checksums.blocks, fragment_crcs[position], length, crc);
                let end = self.fragment(index, position, length).end;
                self.buffer.as_mut()[end..][..BLOCK_TAIL_BYTES].copy_from_slice(&tail);
            }
            for position in 0..self.layout.geometry.data() {
                data.push(self.fragment(index, position, stripe.fragment(position).len()));
            }
            checksums.stripes.push(crc);
            checksums.blocks += 1;
            area_bytes += length + BLOCK_TAIL_BYTES;
        }
        let positions = 0..self.layout.geometry.width();
        let areas =
            Vec::from_iter(positions.map(|position| self.fragment(0, position, area_bytes)));
        let buffer = Bytes::from_owner(self.buffer);
        let slices = |ranges: Vec<_>| ranges.into_iter().map(|range| buffer.slice(range)).collect();
        SealedBatch {
            blocks: slices(areas),
            encoded_bytes,
            data: slices(data),
            deferred: slices(deferred),
        }
    }
}

/// The checksum state of one metachunk.
pub(crate) struct MetachunkChecksums {
    seeds: Vec<BlockSeed>,
    /// The number of blocks in each chunk so far.
    pub(crate) blocks: u32,
    /// Boxed, because the hasher is large and this struct is moved often.
    pub(crate) stripes: Box<StripesHash>,
}

impl MetachunkChecksums {
    pub(crate) fn new(origin: BlobId, metachunk: u32, method: Method) -> Self {
        let seeds =
            (0..method.width() as u8).map(|p| BlockSeed::new(origin, metachunk, p)).collect();
        Self { seeds, blocks: 0, stripes: Box::new(StripesHash::new()) }
    }
}

/// Which stripes the encoder leaves to be compressed.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Defer {
    None,
    Compressible,
    All,
}

/// Encodes the stripes of an object, and hashes the data as it passes.
pub(crate) struct StripeEncoder {
    /// `None` for replication.
    codec: Option<Codec>,
    hash: Box<blake3::Hasher>,
    /// Whether to hash the data.
    pub(crate) is_hashing: bool,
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
        Ok(Self { codec, hash: Box::new(blake3::Hasher::new()), is_hashing: true })
    }

    /// The BLAKE3 of the data encoded so far.
    pub(crate) fn digest(&self) -> model::Hash {
        model::Hash(*self.hash.finalize().as_bytes())
    }

    /// Hashes the stripe that the last read has completed, if there is one, while it is in the CPU cache, and encodes
    /// or defers it. At the end of the source, a partial stripe counts as complete.
    pub(crate) fn encode(
        &mut self,
        batch: &mut Batch,
        is_at_end: bool,
        defer: Defer,
    ) -> Result<(), Error> {
        let index = batch.encoded.len() + batch.deferred;
        let bytes = batch.bytes.saturating_sub(index * batch.layout.stripe_bytes());
        if bytes == 0 || (bytes < batch.layout.stripe_bytes() && !is_at_end) {
            return Ok(());
        }
        let pieces = batch.pieces(index..index + 1).into_iter();
        let pieces = Vec::from_iter(pieces.map(|piece| &batch.buffer.as_ref()[piece]));
        if self.is_hashing {
            for piece in &pieces {
                self.hash.update(piece);
            }
        }
        let is_deferred = match defer {
            Defer::None => false,
            Defer::Compressible => batch.deferred > 0 || looks_compressible(&pieces),
            Defer::All => true,
        };
        if is_deferred {
            batch.deferred += 1;
            return Ok(());
        }
        self.encode_stored(batch)
    }

    /// Computes the parity and the checksums of the batch's next stripe, which is complete or the last.
    pub(crate) fn encode_stored(&self, batch: &mut Batch) -> Result<(), Error> {
        let BatchLayout { geometry, area_bytes, .. } = batch.layout;
        let index = batch.encoded.len();
        let Some(stripe) = geometry.stripe(batch.bytes as u64, index as u32) else { return Ok(()) };
        if stripe.data_bytes() < batch.layout.stripe_bytes() {
            batch.pad(&stripe);
        }
        let in_area = batch.fragment(index, 0, stripe.fragment_bytes());
        let areas = batch.buffer.as_mut().chunks_mut(area_bytes);
        let mut fragments = areas.map(|area| &mut area[in_area.clone()]);
        let data = Vec::from_iter(fragments.by_ref().take(geometry.data()).map(|it| &*it));
        let mut parity = Vec::from_iter(fragments);

        let mut stripe_hasher = StripeHasher::new(stripe.fragment_bytes());
        let mut fragment_crcs = [0; MAX_WIDTH];
        for (position, fragment) in data.iter().enumerate() {
            let unpadded = &fragment[..stripe.fragment(position).len()];
            fragment_crcs[position] = stripe_hasher.push(unpadded);
        }
        match &self.codec {
            Some(codec) => {
                let encoded = codec.encode(&data, &mut parity);
                encoded.map_err(|error| Error::internal(error.to_string()))?;
                for (crc, fragment) in fragment_crcs[data.len()..].iter_mut().zip(&parity) {
                    *crc = fragment_crc(fragment);
                }
            }
            None => {
                parity.iter_mut().for_each(|copy| copy.copy_from_slice(data[0]));
                fragment_crcs = [fragment_crcs[0]; MAX_WIDTH];
            }
        }
        batch.encoded.push(EncodedStripe { stripe, crc: stripe_hasher.finish(), fragment_crcs });
        Ok(())
    }
}
