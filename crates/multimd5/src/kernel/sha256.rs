//! The rounds of SHA-256 (FIPS 180-4) in the processor's own instructions, four at a time.
#![allow(unsafe_code)]

use super::{Md5Block, Sha256State};
use std::mem::transmute;

#[cfg(target_arch = "aarch64")]
use std::arch::aarch64::{uint32x4_t as Vector, *};
#[cfg(target_arch = "x86_64")]
use std::arch::x86_64::{__m128i as Vector, *};

/// The first 32 bits of the fractional parts of the cube roots of the first 64 primes.
#[rustfmt::skip]
const K: [[u32; 4]; 16] = [
    [0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5], [0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5],
    [0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3], [0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174],
    [0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc], [0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da],
    [0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7], [0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967],
    [0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13], [0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85],
    [0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3], [0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070],
    [0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5], [0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3],
    [0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208], [0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2],
];

/// The words of the state in each of its two registers.
const ORDER: [[usize; 4]; 2] = if cfg!(target_arch = "x86_64") {
    [[5, 4, 1, 0], [7, 6, 3, 2]]
} else {
    [[0, 1, 2, 3], [4, 5, 6, 7]]
};

#[inline(always)]
fn vector(words: [u32; 4]) -> Vector {
    // SAFETY: both types are any 16 bytes.
    unsafe { transmute(words) }
}

/// The SHA-256 of one stream, in vector registers.
pub(super) struct Rounds {
    /// The state before the current block.
    before: [Vector; 2],
    sums: [Vector; 2],
    /// The last sixteen words of the message schedule.
    words: [Vector; 4],
}

impl Rounds {
    #[inline(always)]
    pub(super) fn new(state: &Sha256State) -> Self {
        let before = ORDER.map(|order| vector(order.map(|word| state[word])));
        Self { before, sums: before, words: [vector([0; 4]); 4] }
    }

    #[inline(always)]
    pub(super) fn state(&self) -> Sha256State {
        let mut state = [0; 8];
        for (order, sums) in ORDER.into_iter().zip(self.before) {
            // SAFETY: both types are any 16 bytes.
            let words: [u32; 4] = unsafe { transmute(sums) };
            order.into_iter().zip(words).for_each(|(at, word)| state[at] = word);
        }
        state
    }

    /// Runs the four rounds of `group`, which counts from 0 to 15 in each block. `beside` is the latest result of MD5.
    /// An empty piece of assembly takes both, or the optimizer would put one hash after the other.
    ///
    /// # Safety
    /// The processor must have `sha`, `ssse3` and `sse4.1`.
    #[cfg(target_arch = "x86_64")]
    #[inline(always)]
    pub(super) unsafe fn four(&mut self, group: usize, block: &Md5Block, beside: &mut u32) {
        let (words, [abef, cdgh]) = (&mut self.words, &mut self.sums);
        let ago = |groups: usize| words[(group + 4 - groups) % 4];
        // SAFETY: the caller vouches for the instructions, the load is within the block, and the assembly is a comment.
        unsafe {
            words[group % 4] = if group < 4 {
                let big_endian = vector([0x00010203, 0x04050607, 0x08090a0b, 0x0c0d0e0f]);
                _mm_shuffle_epi8(_mm_loadu_si128(block[16 * group..].as_ptr().cast()), big_endian)
            } else {
                let early = _mm_sha256msg1_epu32(ago(4), ago(3));
                let middle = _mm_alignr_epi8::<4>(ago(1), ago(2));
                _mm_sha256msg2_epu32(_mm_add_epi32(early, middle), ago(1))
            };
            let input = _mm_add_epi32(words[group % 4], vector(K[group]));
            *cdgh = _mm_sha256rnds2_epu32(*cdgh, *abef, input);
            *abef = _mm_sha256rnds2_epu32(*abef, *cdgh, _mm_shuffle_epi32::<0x0e>(input));
            std::arch::asm!(
                "/* {0} {1:e} */",
                inout(xmm_reg) * abef,
                inout(reg) * beside,
                options(nomem, nostack, preserves_flags)
            );
            if group == 15 {
                self.before =
                    [_mm_add_epi32(self.before[0], *abef), _mm_add_epi32(self.before[1], *cdgh)];
                self.sums = self.before;
            }
        }
    }

    /// As on x86-64.
    ///
    /// # Safety
    /// The processor must have `sha2`.
    #[cfg(target_arch = "aarch64")]
    #[inline(always)]
    pub(super) unsafe fn four(&mut self, group: usize, block: &Md5Block, beside: &mut u32) {
        let (words, [abcd, efgh]) = (&mut self.words, &mut self.sums);
        let ago = |groups: usize| words[(group + 4 - groups) % 4];
        // SAFETY: the caller vouches for the instructions, the load is within the block, and the assembly is a comment.
        unsafe {
            words[group % 4] = if group < 4 {
                vreinterpretq_u32_u8(vrev32q_u8(vld1q_u8(block[16 * group..].as_ptr())))
            } else {
                vsha256su1q_u32(vsha256su0q_u32(ago(4), ago(3)), ago(2), ago(1))
            };
            let input = vaddq_u32(words[group % 4], vector(K[group]));
            (*abcd, *efgh) =
                (vsha256hq_u32(*abcd, *efgh, input), vsha256h2q_u32(*efgh, *abcd, input));
            std::arch::asm!(
                "/* {0:v} {1:w} */",
                inout(vreg) * abcd,
                inout(reg) * beside,
                options(nomem, nostack, preserves_flags)
            );
            if group == 15 {
                self.before = [vaddq_u32(self.before[0], *abcd), vaddq_u32(self.before[1], *efgh)];
                self.sums = self.before;
            }
        }
    }
}
