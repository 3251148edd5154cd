//! One or two streams in general registers, using BMI's `andn`, and `rorx`, which rotates without a move.
//!
//! Steps are chains of four (G and H) or five (F and I) instructions. In a vector register, with `vpternlogd` and
//! `vprold`, every step would have four, but on Zen 4 that measured a tenth slower.
#![allow(unsafe_code)]

use super::steps::K;
use super::{Md5Block, Md5State};

/// Compresses equally many blocks of each stream. The steps of one stream run while those of the other wait.
#[target_feature(enable = "bmi1,bmi2")]
pub(super) fn compress<const N: usize>(mut states: [&mut Md5State; N], blocks: [&[Md5Block]; N]) {
    for block in 0..blocks[0].len() {
        let words = blocks.map(|blocks| blocks[block].as_chunks::<4>().0);
        let mut sums: [Md5State; N] = std::array::from_fn(|n| *states[n]);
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
                    let (s, word) = (&mut sums[n], u32::from_le_bytes(words[n][$word]));
                    let partial_sum = s[$a].wrapping_add(word).wrapping_add(K[$i]);
                    let sum = with!($f, partial_sum, s[$b], s[$c], s[$d]);
                    s[$a] = sum.rotate_left($bits).wrapping_add(s[$b]);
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
}
