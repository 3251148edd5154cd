//! A few streams in general registers. On x86-64, BMI adds `andn`, and `rorx`, which rotates without a move.
//!
//! Steps are chains of four (G and H) or five (F and I) instructions. In a vector register, with `vpternlogd` and
//! `vprold`, every step would have four, but on Zen 4 that measured a tenth slower.
//!
//! SHA-256 uses other units of the core, so its rounds cost nothing between the steps of MD5.
#![allow(unsafe_code)]

use super::{CompressJob, Md5State, sha256::Rounds, steps::K};

/// Compresses the first `blocks` blocks of each job. The steps of one stream run while those of the others wait.
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "bmi1,bmi2"))]
pub(super) unsafe fn compress<const N: usize>(jobs: &mut [CompressJob<'_>; N], blocks: usize) {
    // SAFETY: without SHA-256, it needs no extension.
    unsafe { compress_blocks::<N, false>(jobs, blocks) }
}

/// Like [`compress`], and also advances each job's SHA-256.
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "bmi1,bmi2,sha,ssse3,sse4.1"))]
#[cfg_attr(target_arch = "aarch64", target_feature(enable = "sha2"))]
pub(super) unsafe fn compress_with_sha256<const N: usize>(
    jobs: &mut [CompressJob<'_>; N],
    blocks: usize,
) {
    // SAFETY: this function has the extensions.
    unsafe { compress_blocks::<N, true>(jobs, blocks) }
}

/// # Safety
/// With `SHA256`, the processor must have its instructions.
#[inline(always)]
unsafe fn compress_blocks<const N: usize, const SHA256: bool>(
    jobs: &mut [CompressJob<'_>; N],
    blocks: usize,
) {
    let inputs = jobs.each_ref().map(|job| &job.blocks[..blocks]);
    let mut states = jobs.each_ref().map(|job| job.state.md5);
    let mut rounds = jobs.each_ref().map(|job| Rounds::new(&job.state.sha256.unwrap_or_default()));
    #[allow(clippy::needless_range_loop, reason = "it indexes every input")]
    for block in 0..blocks {
        let mut sums: [Md5State; N] = states;
        // `b` is the result of the previous step, so it is used as late as possible. The two halves of G have no bit
        // in common, so they can be added instead of or-ed, and the half without `b` need not wait.
        macro_rules! with {
            (F, $t:expr, $b:expr, $c:expr, $d:expr) => {
                opaque!(reg, $t).wrapping_add((($c ^ $d) & $b) ^ $d)
            };
            (G, $t:expr, $b:expr, $c:expr, $d:expr) => {
                opaque!(reg, $t.wrapping_add(!$d & $c)).wrapping_add($d & $b)
            };
            (H, $t:expr, $b:expr, $c:expr, $d:expr) => {
                opaque!(reg, $t).wrapping_add(($c ^ $d) ^ $b)
            };
            (I, $t:expr, $b:expr, $c:expr, $d:expr) => {
                opaque!(reg, $t).wrapping_add((!$d | $b) ^ $c)
            };
        }
        macro_rules! step {
            ($f:ident, $a:tt, $b:tt, $c:tt, $d:tt, $word:tt, $bits:tt, $i:expr) => {
                for n in 0..N {
                    let (s, input) = (&mut sums[n], &inputs[n][block]);
                    let word = u32::from_le_bytes(input.as_chunks::<4>().0[$word]);
                    let partial_sum = s[$a].wrapping_add(word).wrapping_add(K[$i]);
                    let sum = with!($f, partial_sum, s[$b], s[$c], s[$d]);
                    s[$a] = sum.rotate_left($bits).wrapping_add(s[$b]);
                    let number: usize = $i;
                    if SHA256 && number % 4 == 3 {
                        // SAFETY: the caller vouches for the instructions.
                        unsafe { rounds[n].four(number / 4, input, &mut s[$a]) };
                    }
                }
            };
        }
        steps!(step);
        for (state, sums) in states.iter_mut().zip(sums) {
            for (word, sum) in state.iter_mut().zip(sums) {
                *word = word.wrapping_add(sum);
            }
        }
    }
    for (n, job) in jobs.iter_mut().enumerate() {
        job.state.md5 = states[n];
        if SHA256 {
            job.state.sha256 = Some(rounds[n].state());
        }
    }
}
