//! The MD5 compression kernels, one module for each instruction set, and the choice between them.
//!
//! MD5 is one chain of dependent steps, so a processor mostly waits for the previous step. A single stream can only be
//! sped up by shorter steps, but several streams, one in each lane of a vector, take little longer than one.

mod portable;

#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
#[macro_use]
mod steps;

#[cfg(target_arch = "x86_64")]
mod avx2;
#[cfg(target_arch = "x86_64")]
mod avx512;
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
mod scalar;
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
mod sha256;

#[cfg(test)]
mod tests;

use std::fmt;

/// One block of MD5 input.
pub(crate) type Md5Block = [u8; 64];

/// The MD5 state between blocks.
pub(crate) type Md5State = [u32; 4];

/// The SHA-256 state between blocks, which have the same length as those of MD5.
pub(crate) type Sha256State = [u32; 8];

/// The hashes of one stream between blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct HashState {
    pub(crate) md5: Md5State,
    pub(crate) sha256: Option<Sha256State>,
}

/// Blocks of one stream that are to be compressed.
pub(crate) struct CompressJob<'a> {
    pub(crate) state: &'a mut HashState,
    pub(crate) blocks: &'a [Md5Block],
}

/// An implementation of MD5. All kernels produce the same digests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Kernel {
    /// Up to 32 streams in 512-bit registers, three in general registers: `avx512f`, `bmi1`, `bmi2`.
    Avx512,
    /// Up to 16 streams in 256-bit registers, three in general registers: `avx2`, `bmi1`, `bmi2`.
    Avx2,
    /// Up to four streams in the general registers of 64-bit Arm.
    Aarch64,
    /// The `md-5` crate, one stream at a time, on any processor.
    Portable,
}

impl Kernel {
    /// Every kernel, fastest first.
    pub const ALL: [Self; 4] = [Self::Avx512, Self::Avx2, Self::Aarch64, Self::Portable];

    /// Whether this processor supports the kernel.
    pub fn is_available(self) -> bool {
        #[cfg(target_arch = "x86_64")]
        {
            let bmi = is_x86_feature_detected!("bmi1") && is_x86_feature_detected!("bmi2");
            match self {
                Self::Avx512 => bmi && is_x86_feature_detected!("avx512f"),
                Self::Avx2 => bmi && is_x86_feature_detected!("avx2"),
                Self::Aarch64 => false,
                Self::Portable => true,
            }
        }
        #[cfg(not(target_arch = "x86_64"))]
        {
            self == Self::Portable || (self == Self::Aarch64 && cfg!(target_arch = "aarch64"))
        }
    }

    /// The number of streams that the kernel compresses in parallel.
    pub(crate) fn lanes(self) -> usize {
        match self {
            Self::Avx512 => 32,
            Self::Avx2 => 16,
            Self::Aarch64 => 4,
            Self::Portable => 1,
        }
    }
}

impl fmt::Display for Kernel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Avx512 => "avx512",
            Self::Avx2 => "avx2",
            Self::Aarch64 => "aarch64",
            Self::Portable => "portable",
        })
    }
}

/// A kernel that this processor is known to support. Calling the vector kernels is sound only with such a value, so
/// only this module can create one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SupportedMd5Kernel(Kernel);

impl SupportedMd5Kernel {
    /// The fastest kernel of this processor.
    pub(crate) fn best() -> Self {
        Kernel::ALL.into_iter().find_map(Self::of).unwrap_or(Self(Kernel::Portable))
    }

    /// Returns `kernel`, if this processor supports it.
    pub(crate) fn of(kernel: Kernel) -> Option<Self> {
        kernel.is_available().then_some(Self(kernel))
    }

    pub(crate) fn kernel(self) -> Kernel {
        self.0
    }

    /// Whether the kernel can compute SHA-256 beside MD5 on this processor.
    pub(crate) fn has_sha256(self) -> bool {
        cfg_select! {
            target_arch = "x86_64" => {
                let has_sse = is_x86_feature_detected!("ssse3") && is_x86_feature_detected!("sse4.1");
                self.0 != Kernel::Portable && has_sse && is_x86_feature_detected!("sha")
            }
            target_arch = "aarch64" => {
                self.0 != Kernel::Portable && std::arch::is_aarch64_feature_detected!("sha2")
            }
            _ => { false }
        }
    }

    /// Compresses blocks of one stream.
    pub(crate) fn compress(self, state: &mut HashState, blocks: &[Md5Block]) {
        self.step(&mut [CompressJob { state, blocks }], blocks.len());
    }

    /// Compresses all blocks of all jobs, with one job per lane. When a job finishes, a waiting one gets its lane.
    pub(crate) fn compress_together(self, jobs: &mut [CompressJob<'_>]) {
        let mut left = jobs.len();
        loop {
            // Move the jobs that have blocks left to the front.
            let mut at = 0;
            while at < left {
                if jobs[at].blocks.is_empty() {
                    left -= 1;
                    jobs.swap(at, left);
                } else {
                    at += 1;
                }
            }
            let running = left.min(self.0.lanes());
            let running = &mut jobs[..running];
            let Some(blocks) = running.iter().map(|job| job.blocks.len()).min() else { return };
            self.step(running, blocks);
            for job in running {
                job.blocks = &job.blocks[blocks..];
            }
        }
    }

    /// Compresses the first `blocks` blocks of each job. There must be no more jobs than lanes.
    fn step(self, jobs: &mut [CompressJob<'_>], blocks: usize) {
        let has_sha256 = |job: &CompressJob<'_>| job.state.sha256.is_some();
        for jobs in jobs.chunk_by_mut(|a, b| has_sha256(a) == has_sha256(b)) {
            if has_sha256(&jobs[0]) {
                self.step_with_sha256(jobs, blocks);
            } else {
                self.step_md5(jobs, blocks);
            }
        }
    }

    #[allow(unsafe_code)]
    fn step_with_sha256(self, jobs: &mut [CompressJob<'_>], blocks: usize) {
        assert!(self.has_sha256(), "only such a kernel starts a SHA-256");
        // SAFETY: the assertion and the existence of `self` prove the features.
        #[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
        unsafe {
            let (pairs, rest) = jobs.as_chunks_mut::<2>();
            for pair in pairs {
                scalar::compress_with_sha256(pair, blocks);
            }
            if let Some(last) = rest.as_mut_array::<1>() {
                scalar::compress_with_sha256(last, blocks);
            }
        }
    }

    #[allow(unsafe_code)]
    fn step_md5(self, jobs: &mut [CompressJob<'_>], blocks: usize) {
        if self.0 == Kernel::Portable {
            for job in jobs {
                portable::compress(&mut job.state.md5, &job.blocks[..blocks]);
            }
            return;
        }
        // SAFETY: a `SupportedMd5Kernel` exists only where the features of its kernel were detected.
        #[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
        unsafe {
            match (self.0, jobs.len()) {
                (_, 1) => scalar::compress::<1>(&mut jobs.as_chunks_mut().0[0], blocks),
                (_, 2) => scalar::compress::<2>(&mut jobs.as_chunks_mut().0[0], blocks),
                (_, 3) => scalar::compress::<3>(&mut jobs.as_chunks_mut().0[0], blocks),
                #[cfg(target_arch = "x86_64")]
                (Kernel::Avx512, ..=16) => avx512::compress_lanes::<1>(jobs, blocks),
                #[cfg(target_arch = "x86_64")]
                (Kernel::Avx512, _) => avx512::compress_lanes::<2>(jobs, blocks),
                #[cfg(target_arch = "x86_64")]
                (_, ..=8) => avx2::compress_lanes::<1>(jobs, blocks),
                #[cfg(target_arch = "x86_64")]
                _ => avx2::compress_lanes::<2>(jobs, blocks),
                #[cfg(target_arch = "aarch64")]
                _ => scalar::compress::<4>(&mut jobs.as_chunks_mut().0[0], blocks),
            }
        }
    }
}
