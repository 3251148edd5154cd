//! MD5 of one stream, or of several in parallel, in the calling thread.

use crate::{
    Kernel,
    kernel::{CompressJob, HashState, Md5Block, SupportedMd5Kernel},
};
use std::fmt;

const BLOCK: usize = 64;

/// An MD5 in progress, computed in the calling thread.
///
/// ```
/// let mut md5 = multimd5::Md5::new();
/// md5.update(b"mess");
/// md5.update(b"age digest");
/// assert_eq!(md5.finish()[..4], [0xf9, 0x6b, 0x69, 0x7d]);
/// ```
#[derive(Clone)]
pub struct Md5 {
    kernel: SupportedMd5Kernel,
    state: HashState,
    /// The total bytes so far. Those after the last whole block are at the start of `partial_block`.
    bytes: u64,
    partial_block: Md5Block,
}

impl Md5 {
    /// Starts an MD5 with the fastest kernel for this processor.
    pub fn new() -> Self {
        Self::of(SupportedMd5Kernel::best())
    }

    /// Starts an MD5 that also computes the SHA-256, at almost no cost; `None` if this processor lacks the instructions.
    pub fn with_sha256() -> Option<Self> {
        let mut md5 = Self::new();
        md5.state.sha256 = Some([
            0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab,
            0x5be0cd19,
        ]);
        md5.kernel.has_sha256().then_some(md5)
    }

    pub(crate) fn has_sha256(&self) -> bool {
        self.state.sha256.is_some()
    }

    /// Starts an MD5 with a specific kernel; `None` if this processor does not support it.
    pub fn with_kernel(kernel: Kernel) -> Option<Self> {
        SupportedMd5Kernel::of(kernel).map(Self::of)
    }

    fn of(engine: SupportedMd5Kernel) -> Self {
        let md5 = [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476];
        let state = HashState { md5, sha256: None };
        Self { kernel: engine, state, bytes: 0, partial_block: [0; BLOCK] }
    }

    /// The kernel in use.
    pub fn kernel(&self) -> Kernel {
        self.kernel.kernel()
    }

    /// Appends data.
    pub fn update(&mut self, data: &[u8]) {
        let engine = self.kernel;
        let job = self.prepare_job(data);
        engine.compress(job.state, job.blocks);
    }

    /// Appends data to several streams in parallel. Inputs of similar length take little longer than one. The call
    /// returns only when all are hashed, so limit their length if latency matters.
    pub fn update_together(streams: &mut [(&mut Self, &[u8])]) {
        let Some(engine) = streams.first().map(|(md5, _)| md5.kernel) else { return };
        let mut jobs: Vec<CompressJob<'_>> =
            streams.iter_mut().map(|(md5, data)| md5.prepare_job(data)).collect();
        engine.compress_together(&mut jobs);
    }

    /// Buffers the partial blocks at both ends of `data`, and returns the whole blocks as a job for the caller to
    /// compress.
    fn prepare_job<'a>(&'a mut self, mut data: &'a [u8]) -> CompressJob<'a> {
        let buffered = self.buffered_len();
        self.bytes = self.bytes.wrapping_add(data.len() as u64);
        if buffered > 0 {
            let fill_bytes = data.len().min(BLOCK - buffered);
            let (first, others) = data.split_at(fill_bytes);
            self.partial_block[buffered..buffered + fill_bytes].copy_from_slice(first);
            data = others;
            if buffered + fill_bytes < BLOCK {
                return CompressJob { state: &mut self.state, blocks: &[] };
            }
            self.kernel.compress(&mut self.state, &[self.partial_block]);
        }
        let (blocks, tail) = data.as_chunks::<BLOCK>();
        self.partial_block[..tail.len()].copy_from_slice(tail);
        CompressJob { state: &mut self.state, blocks }
    }

    /// The number of bytes after the last whole block.
    fn buffered_len(&self) -> usize {
        (self.bytes % BLOCK as u64) as usize
    }

    /// Returns the digest.
    pub fn finish(&self) -> [u8; 16] {
        let state = self.padded(HashState { sha256: None, ..self.state }, u64::to_le_bytes);
        let words = state.md5.map(u32::to_le_bytes);
        std::array::from_fn(|at| words[at / 4][at % 4])
    }

    /// Returns the SHA-256, if the stream was started [with one](Self::with_sha256).
    pub fn sha256(&self) -> Option<[u8; 32]> {
        self.state.sha256?;
        let words = self.padded(self.state, u64::to_be_bytes).sha256?.map(u32::to_be_bytes);
        Some(std::array::from_fn(|at| words[at / 4][at % 4]))
    }

    /// Advances `state` over the padding, in which the two hashes encode the length differently.
    fn padded(&self, mut state: HashState, encode: fn(u64) -> [u8; 8]) -> HashState {
        let buffered = self.buffered_len();
        let mut end = [[0; BLOCK]; 2];
        let blocks = if buffered < BLOCK - 8 { &mut end[..1] } else { &mut end[..] };
        let area = blocks.as_flattened_mut();
        area[..buffered].copy_from_slice(&self.partial_block[..buffered]);
        area[buffered] = 0x80;
        let length = area.len() - 8;
        area[length..].copy_from_slice(&encode(self.bytes.wrapping_mul(8)));
        self.kernel.compress(&mut state, blocks);
        state
    }
}

impl Default for Md5 {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for Md5 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kernel = self.kernel.kernel();
        f.debug_struct("Md5").field("kernel", &kernel).field("bytes", &self.bytes).finish()
    }
}
