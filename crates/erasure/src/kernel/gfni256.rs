//! GFNI on 256-bit registers, for processors without AVX-512.
#![allow(unsafe_code)]

use std::arch::x86_64::*;
use std::ops::Range;

use super::passes::{MAX_ROWS, apply_bytewise, in_bounds, pack, passes};
use crate::codec::MAX_FRAGMENTS;
use crate::field::AFFINE;

/// Bytes of a vector.
const VECTOR_BYTES: usize = 32;

/// Overwrites `outputs`.
#[target_feature(enable = "avx2,gfni")]
pub(super) fn apply(rows: &[u8], sources: &[&[u8]], outputs: &mut [&mut [u8]]) {
    if outputs[0].len() < VECTOR_BYTES {
        return apply_bytewise(rows, sources, outputs);
    }
    let k = sources.len();
    let mut matrices = [0; MAX_ROWS * MAX_FRAGMENTS];
    for (group, bytes) in passes(outputs.len(), outputs[0].len()) {
        let matrices = &mut matrices[..group.len() * k];
        pack(&rows[group.start * k..group.end * k], k, |c| AFFINE[usize::from(c)], matrices);
        let outputs = &mut outputs[group];
        // Unroll as far as possible while leaving registers for the sources and a matrix.
        match outputs.len() {
            1 => pass::<1, 4>(matrices, sources, outputs, bytes),
            2 => pass::<2, 4>(matrices, sources, outputs, bytes),
            3 => pass::<3, 3>(matrices, sources, outputs, bytes),
            4 => pass::<4, 2>(matrices, sources, outputs, bytes),
            5 => pass::<5, 2>(matrices, sources, outputs, bytes),
            _ => pass::<6, 1>(matrices, sources, outputs, bytes),
        }
    }
}

/// Computes `R` outputs, `U` vectors at a time.
#[target_feature(enable = "avx2,gfni")]
fn pass<const R: usize, const U: usize>(
    matrices: &[u64],
    sources: &[&[u8]],
    outputs: &mut [&mut [u8]],
    bytes: Range<usize>,
) {
    assert!(in_bounds(sources, outputs, &bytes) && outputs.len() == R && bytes.end >= VECTOR_BYTES);
    let matrices = &matrices.as_chunks::<R>().0[..sources.len()];
    let mut at = bytes.start;
    while bytes.end - at >= VECTOR_BYTES * U {
        // SAFETY: the vectors end within `bytes`, which lies in every slice.
        unsafe { vectors::<R, U>(matrices, sources, outputs, at) };
        at += VECTOR_BYTES * U;
    }
    while bytes.end - at >= VECTOR_BYTES {
        // SAFETY: as above.
        unsafe { vectors::<R, 1>(matrices, sources, outputs, at) };
        at += VECTOR_BYTES;
    }
    if at < bytes.end {
        // The tail is computed as part of the last whole vector, whose other bytes are rewritten with the same values.
        // SAFETY: the vector ends at `bytes.end`, which is at least one vector's length.
        unsafe { vectors::<R, 1>(matrices, sources, outputs, bytes.end - VECTOR_BYTES) };
    }
}

/// Computes the `U` vectors at offset `at` of each of `R` outputs.
///
/// # Safety
/// Every source and output has these bytes, there are `R` outputs, and there are as many matrices
/// as sources.
#[inline]
#[target_feature(enable = "avx2,gfni")]
unsafe fn vectors<const R: usize, const U: usize>(
    matrices: &[[u64; R]],
    sources: &[&[u8]],
    outputs: &mut [&mut [u8]],
    at: usize,
) {
    let mut sums = [[_mm256_setzero_si256(); U]; R];
    for (source, source_matrices) in sources.iter().zip(matrices) {
        let mut inputs = [_mm256_setzero_si256(); U];
        for (u, input) in inputs.iter_mut().enumerate() {
            // SAFETY: the caller guarantees that every source has these bytes.
            *input =
                unsafe { _mm256_loadu_si256(source.as_ptr().add(at + VECTOR_BYTES * u).cast()) };
        }
        for r in 0..R {
            let matrix = _mm256_set1_epi64x(source_matrices[r] as i64);
            for u in 0..U {
                let product = _mm256_gf2p8affine_epi64_epi8::<0>(inputs[u], matrix);
                sums[r][u] = _mm256_xor_si256(sums[r][u], product);
            }
        }
    }
    for (r, row) in sums.iter().enumerate() {
        // SAFETY: there are `R` outputs, and each has these bytes.
        unsafe {
            let output = outputs.get_unchecked_mut(r).as_mut_ptr().add(at);
            for (u, sum) in row.iter().enumerate() {
                _mm256_storeu_si256(output.add(VECTOR_BYTES * u).cast(), *sum);
            }
        }
    }
}
