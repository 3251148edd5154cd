//! Splits a matrix into passes that fit a kernel's registers. Also has the helpers that the vector kernels share.

use std::ops::Range;

use crate::field::NIBBLES;

/// The maximum number of outputs per pass: each needs accumulators, and AVX2 has 16 registers.
pub(super) const MAX_ROWS: usize = 6;

/// With several passes, all of them finish this many bytes of each fragment before any continues, so that the sources
/// are still in the second-level cache for the next pass.
const BLOCK_BYTES: usize = 8 * 1024;

/// The passes that cover `rows` outputs of `len` bytes, each as its range of outputs and of bytes. The groups are as
/// even as possible: two passes of 4 outputs are faster than one of 6 and one of 2.
pub(super) fn passes(
    rows: usize,
    len: usize,
) -> impl Iterator<Item = (Range<usize>, Range<usize>)> {
    let groups = rows.div_ceil(MAX_ROWS);
    let block = if groups > 1 { BLOCK_BYTES } else { len };
    (0..len).step_by(block.max(1)).flat_map(move |start| {
        let bytes = start..len.min(start + block);
        let edge = move |group: usize| rows * group / groups;
        (0..groups).map(move |group| (edge(group)..edge(group + 1), bytes.clone()))
    })
}

/// Writes the rows of one pass to `packed` in the order in which a kernel reads them: source by source, with each
/// coefficient mapped by `entry`.
pub(super) fn pack<T>(rows: &[u8], sources: usize, entry: impl Fn(u8) -> T, packed: &mut [T]) {
    let outputs = rows.len() / sources;
    for (r, row) in rows.chunks_exact(sources).enumerate() {
        for (j, coefficient) in row.iter().enumerate() {
            packed[j * outputs + r] = entry(*coefficient);
        }
    }
}

/// Whether a pass stays inside its slices, which is all that the vector loops rely on.
#[cfg(target_arch = "x86_64")]
pub(super) fn in_bounds(sources: &[&[u8]], outputs: &[&mut [u8]], bytes: &Range<usize>) -> bool {
    sources.iter().all(|s| s.len() >= bytes.end) && outputs.iter().all(|o| o.len() >= bytes.end)
}

/// Computes fragments that are shorter than a vector, byte by byte.
pub(super) fn apply_bytewise(rows: &[u8], sources: &[&[u8]], outputs: &mut [&mut [u8]]) {
    for (row, output) in rows.chunks_exact(sources.len()).zip(outputs) {
        for (i, byte) in output.iter_mut().enumerate() {
            *byte = row.iter().zip(sources).fold(0, |sum, (coefficient, source)| {
                sum ^ NIBBLES[usize::from(*coefficient)].multiply(source[i])
            });
        }
    }
}
