//! NEON: a byte's product is the sum of the products of its nibbles, and one `tbl` looks up 16 nibbles in a table of 16
//! products.
#![allow(unsafe_code)]

use std::arch::aarch64::*;
use std::ops::Range;

use super::passes::{MAX_ROWS, apply_bytewise, pack, passes};
use crate::codec::MAX_FRAGMENTS;
use crate::field::{NIBBLES, NibbleTable};

/// Bytes of a pair of vectors. The sums of `MAX_ROWS` pairs take 12 of the 32 registers.
const PAIR_BYTES: usize = 32;

/// Overwrites `outputs`.
#[target_feature(enable = "neon")]
pub(super) fn apply(rows: &[u8], sources: &[&[u8]], outputs: &mut [&mut [u8]]) {
    if outputs[0].len() < PAIR_BYTES {
        return apply_bytewise(rows, sources, outputs);
    }
    let k = sources.len();
    let mut tables = [&NIBBLES[0]; MAX_ROWS * MAX_FRAGMENTS];
    for (group, bytes) in passes(outputs.len(), outputs[0].len()) {
        let tables = &mut tables[..group.len() * k];
        pack(&rows[group.start * k..group.end * k], k, |c| &NIBBLES[usize::from(c)], tables);
        let outputs = &mut outputs[group];
        match outputs.len() {
            1 => pass::<1>(tables, sources, outputs, bytes),
            2 => pass::<2>(tables, sources, outputs, bytes),
            3 => pass::<3>(tables, sources, outputs, bytes),
            4 => pass::<4>(tables, sources, outputs, bytes),
            5 => pass::<5>(tables, sources, outputs, bytes),
            _ => pass::<6>(tables, sources, outputs, bytes),
        }
    }
}

/// Computes `R` outputs, a pair of vectors at a time.
#[target_feature(enable = "neon")]
fn pass<const R: usize>(
    tables: &[&NibbleTable],
    sources: &[&[u8]],
    outputs: &mut [&mut [u8]],
    bytes: Range<usize>,
) {
    assert!(outputs.len() == R && bytes.end >= PAIR_BYTES);
    // The tail is computed as part of the last whole pair, whose other bytes are rewritten with the same values.
    let last = bytes.end - PAIR_BYTES;
    for at in bytes.step_by(PAIR_BYTES).map(|at| at.min(last)) {
        let mut sums = [uint8x16x2_t(vdupq_n_u8(0), vdupq_n_u8(0)); R];
        for (source, tables) in sources.iter().zip(tables.as_chunks::<R>().0) {
            // SAFETY: the slice is as long as a pair.
            let pair = unsafe { vld1q_u8_x2(source[at..at + PAIR_BYTES].as_ptr()) };
            for (sum, table) in sums.iter_mut().zip(tables) {
                // SAFETY: a table is as long as a pair.
                let table = unsafe { vld1q_u8_x2(table.0.as_ptr()) };
                sum.0 = veorq_u8(sum.0, multiply(table, pair.0));
                sum.1 = veorq_u8(sum.1, multiply(table, pair.1));
            }
        }
        for (output, sum) in outputs.iter_mut().zip(sums) {
            // SAFETY: the slice is as long as a pair.
            unsafe { vst1q_u8_x2(output[at..at + PAIR_BYTES].as_mut_ptr(), sum) };
        }
    }
}

/// Multiplies 16 bytes by the coefficient of `table`.
#[inline]
#[target_feature(enable = "neon")]
fn multiply(table: uint8x16x2_t, bytes: uint8x16_t) -> uint8x16_t {
    let (low, high) = (vandq_u8(bytes, vdupq_n_u8(15)), vshrq_n_u8::<4>(bytes));
    veorq_u8(vqtbl1q_u8(table.0, low), vqtbl1q_u8(table.1, high))
}
