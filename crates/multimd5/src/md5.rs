//! MD5 of one stream, or of several in parallel, in the calling thread.

use crate::{
    Kernel,
    kernel::{CompressJob, Md5Block, Md5State, SupportedMd5Kernel},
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
    state: Md5State,
    /// The total bytes so far. Those after the last whole block are at the start of `partial_block`.
    bytes: u64,
    partial_block: Md5Block,
}

impl Md5 {
    /// Starts an MD5 with the fastest kernel for this processor.
    pub fn new() -> Self {
        Self::of(SupportedMd5Kernel::best())
    }

    /// Starts an MD5 with a specific kernel; `None` if this processor does not support it.
    pub fn with_kernel(kernel: Kernel) -> Option<Self> {
        SupportedMd5Kernel::of(kernel).map(Self::of)
    }

    fn of(engine: SupportedMd5Kernel) -> Self {
        let state = [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476];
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
    pub fn finish(mut self) -> [u8; 16] {
        let buffered = self.buffered_len();
        let mut end = [[0; BLOCK]; 2];
        let blocks = if buffered < BLOCK - 8 { &mut end[..1] } else { &mut end[..] };
        let area = blocks.as_flattened_mut();
        area[..buffered].copy_from_slice(&self.partial_block[..buffered]);
        area[buffered] = 0x80;
        let length = area.len() - 8;
        area[length..].copy_from_slice(&self.bytes.wrapping_mul(8).to_le_bytes());
        self.kernel.compress(&mut self.state, blocks);
        let mut digest = [0; 16];
        for (digest_word, word) in digest.as_chunks_mut::<4>().0.iter_mut().zip(self.state) {
            *digest_word = word.to_le_bytes();
        }
        digest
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
