//! One stream in general registers, using BMI's `andn`, and `rorx`, which rotates without a move.
//!
//! Steps are chains of four (G and H) or five (F and I) instructions. In a vector register, with `vpternlogd` and
//! `vprold`, every step would have four, but on Zen 4 that measured a tenth slower.
#![allow(unsafe_code)]

use super::steps::K;
use super::{Md5Block, Md5State};

/// Compresses blocks of one stream.
#[target_feature(enable = "bmi1,bmi2")]
pub(super) fn compress(state: &mut Md5State, blocks: &[Md5Block]) {
    for block in blocks {
        let words = block.as_chunks::<4>().0;
        let mut s = *state;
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
                let partial_sum =
                    s[$a].wrapping_add(u32::from_le_bytes(words[$word])).wrapping_add(K[$i]);
                let sum = with!($f, partial_sum, s[$b], s[$c], s[$d]);
                s[$a] = sum.rotate_left($bits).wrapping_add(s[$b]);
            };
        }
        steps!(step);
        for (sum, s) in state.iter_mut().zip(s) {
            *sum = sum.wrapping_add(s);
        }
    }
}
