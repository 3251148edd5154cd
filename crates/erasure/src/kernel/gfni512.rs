//! GFNI on 512-bit registers: one `gf2p8affineqb` multiplies by the bit matrix of a coefficient, and one `vpternlogq`
//! adds two products.
#![allow(unsafe_code)]

use std::arch::x86_64::*;
use std::ops::Range;

use super::passes::{MAX_ROWS, in_bounds, pack, passes};
use crate::codec::MAX_FRAGMENTS;
use crate::field::AFFINE;

/// Bytes of a vector.
const VECTOR_BYTES: usize = 64;

/// Overwrites `outputs`.
#[target_feature(enable = "avx512f,avx512bw,gfni")]
pub(super) fn apply(rows: &[u8], sources: &[&[u8]], outputs: &mut [&mut [u8]]) {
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
            3 => pass::<3, 4>(matrices, sources, outputs, bytes),
            4 => pass::<4, 4>(matrices, sources, outputs, bytes),
            5 => pass::<5, 2>(matrices, sources, outputs, bytes),
            _ => pass::<6, 2>(matrices, sources, outputs, bytes),
        }
    }
}

/// Computes `R` outputs, `U` vectors at a time.
#[target_feature(enable = "avx512f,avx512bw,gfni")]
fn pass<const R: usize, const U: usize>(
    matrices: &[u64],
    sources: &[&[u8]],
    outputs: &mut [&mut [u8]],
    bytes: Range<usize>,
) {
    assert!(in_bounds(sources, outputs, &bytes) && outputs.len() == R);
    let matrices = &matrices.as_chunks::<R>().0[..sources.len()];
    let mut at = bytes.start;
    while bytes.end - at >= VECTOR_BYTES * U {
        // SAFETY: the vectors end within `bytes`, which lies in every slice.
        unsafe { vectors::<R, U>(matrices, sources, outputs, at, !0) };
        at += VECTOR_BYTES * U;
    }
    while bytes.end - at >= VECTOR_BYTES {
        // SAFETY: as above.
        unsafe { vectors::<R, 1>(matrices, sources, outputs, at, !0) };
        at += VECTOR_BYTES;
    }
    if at < bytes.end {
        let mask = !0 >> (VECTOR_BYTES - (bytes.end - at));
        // SAFETY: the mask covers the bytes up to the end, and no more are touched.
        unsafe { vectors::<R, 1>(matrices, sources, outputs, at, mask) };
    }
}

/// Computes the `U` vectors at offset `at` of each of `R` outputs. `mask` has a bit for each byte to access, and is
/// full unless `U` is 1.
///
/// # Safety
/// Every source and output has the bytes to access, there are `R` outputs, and there are as many
/// matrices as sources.
#[inline]
#[target_feature(enable = "avx512f,avx512bw,gfni")]
unsafe fn vectors<const R: usize, const U: usize>(
    matrices: &[[u64; R]],
    sources: &[&[u8]],
    outputs: &mut [&mut [u8]],
    at: usize,
    mask: __mmask64,
) {
    let mut sums = [[_mm512_setzero_si512(); U]; R];
    let mut j = 0;
    while j + 2 <= sources.len() {
        // SAFETY: `j` and `j + 1` are below the number of sources, and so of matrices.
        let (x, y, x_matrix, y_matrix) = unsafe {
            (
                load::<U>(sources.get_unchecked(j), at, mask),
                load::<U>(sources.get_unchecked(j + 1), at, mask),
                matrices.get_unchecked(j),
                matrices.get_unchecked(j + 1),
            )
        };
        for r in 0..R {
            let x_matrix = _mm512_set1_epi64(x_matrix[r] as i64);
            let y_matrix = _mm512_set1_epi64(y_matrix[r] as i64);
            for u in 0..U {
                let x = _mm512_gf2p8affine_epi64_epi8::<0>(x[u], x_matrix);
                let y = _mm512_gf2p8affine_epi64_epi8::<0>(y[u], y_matrix);
                sums[r][u] = _mm512_ternarylogic_epi64::<0x96>(sums[r][u], x, y);
            }
        }
        j += 2;
    }
    if j < sources.len() {
        // SAFETY: as above.
        let (x, matrix) =
            unsafe { (load::<U>(sources.get_unchecked(j), at, mask), matrices.get_unchecked(j)) };
        for r in 0..R {
            let matrix = _mm512_set1_epi64(matrix[r] as i64);
            for u in 0..U {
                let x = _mm512_gf2p8affine_epi64_epi8::<0>(x[u], matrix);
                sums[r][u] = _mm512_xor_si512(sums[r][u], x);
            }
        }
    }
    for (r, sums) in sums.iter().enumerate() {
        // SAFETY: there are `R` outputs, and each has the bytes to access.
        unsafe {
            let output = outputs.get_unchecked_mut(r).as_mut_ptr().add(at);
            for (u, sum) in sums.iter().enumerate() {
                if mask == !0 {
                    _mm512_storeu_si512(output.add(VECTOR_BYTES * u).cast(), *sum);
                } else {
                    _mm512_mask_storeu_epi8(output.cast(), mask, *sum);
                }
            }
        }
    }
}

/// Loads the `U` vectors at offset `at` of a source, under `mask`.
///
/// # Safety
/// The source has the bytes to access.
#[inline]
#[target_feature(enable = "avx512f,avx512bw")]
unsafe fn load<const U: usize>(source: &[u8], at: usize, mask: __mmask64) -> [__m512i; U] {
    let mut vectors = [_mm512_setzero_si512(); U];
    for (u, vector) in vectors.iter_mut().enumerate() {
        // SAFETY: the caller guarantees that the bytes under the mask exist.
        unsafe {
            let input = source.as_ptr().add(at + VECTOR_BYTES * u);
            *vector = if mask == !0 {
                _mm512_loadu_si512(input.cast())
            } else {
                _mm512_maskz_loadu_epi8(mask, input.cast())
            };
        }
    }
    vectors
}
