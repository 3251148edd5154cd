//! Compares each kernel with bytewise arithmetic, and checks the bounds that its unsafe code relies on.

use super::*;
use crate::field::NIBBLES;

/// Lengths around every vector size, unrolled or not, and around the block size of multiple passes.
const LENGTHS: [usize; 30] = [
    0, 1, 2, 15, 31, 32, 33, 63, 64, 65, 95, 96, 97, 127, 128, 129, 191, 192, 193, 255, 256, 257,
    383, 385, 1000, 8191, 8192, 8193, 8223, 16400,
];

/// The byte that surrounds each output. No kernel may overwrite it.
const GUARD: u8 = 0xA5;

fn supported_kernels() -> impl Iterator<Item = SupportedKernel> {
    Kernel::ALL.into_iter().filter_map(SupportedKernel::of)
}

fn byte(seed: usize) -> u8 {
    (seed.wrapping_mul(0x9E37_79B9) >> 13) as u8
}

fn check(kernel: SupportedKernel, sources: usize, outputs: usize, len: usize, offset: usize) {
    let rows: Vec<u8> = (0..sources * outputs).map(|i| byte(i + 7)).collect();
    let source = |j: usize, i: usize| byte(j * 70_001 + i);
    let inputs: Vec<Vec<u8>> = (0..sources)
        .map(|j| std::iter::repeat_n(0, offset).chain((0..len).map(|i| source(j, i))).collect())
        .collect();
    let inputs: Vec<&[u8]> = inputs.iter().map(|v| &v[offset..]).collect();
    let mut buffers = vec![vec![GUARD; offset + len + 64]; outputs];
    let mut slices: Vec<&mut [u8]> =
        buffers.iter_mut().map(|b| &mut b[offset..offset + len]).collect();
    kernel.apply(&rows, &inputs, &mut slices);
    for (r, buffer) in buffers.iter().enumerate() {
        let (before, rest) = buffer.split_at(offset);
        let (actual, after) = rest.split_at(len);
        assert!(before.iter().chain(after).all(|b| *b == GUARD), "{kernel:?} wrote out of bounds");
        for (i, actual) in actual.iter().enumerate() {
            let expected = (0..sources).fold(0, |sum, j| {
                sum ^ NIBBLES[usize::from(rows[r * sources + j])].multiply(source(j, i))
            });
            assert_eq!(*actual, expected, "{kernel:?} {sources}x{outputs}, {len} bytes, at {i}");
        }
    }
}

#[test]
fn every_number_of_outputs_at_every_length() {
    for kernel in supported_kernels() {
        for outputs in 1..=16 {
            for len in LENGTHS {
                check(kernel, 3, outputs, len, 0);
            }
        }
    }
}

#[test]
fn every_number_of_sources() {
    for kernel in supported_kernels() {
        for sources in 1..=31 {
            for len in [1, 31, 100, 513] {
                check(kernel, sources, 1, len, 0);
                check(kernel, sources, 32 - sources, len, 0);
            }
        }
    }
}

#[test]
fn every_alignment() {
    for kernel in supported_kernels() {
        for offset in 0..64 {
            check(kernel, 5, 3, 200, offset);
        }
    }
}

#[test]
fn the_portable_kernel_is_always_available() {
    assert!(Kernel::Portable.is_available());
    assert!(SupportedKernel::best().kernel().is_available());
    assert_eq!(format!("{:>12}", Kernel::GfniAvx512), " gfni-avx512");
}

#[cfg(target_arch = "aarch64")]
#[test]
fn neon_is_tested_and_chosen() {
    assert!(supported_kernels().any(|supported| supported.kernel() == Kernel::Neon));
    assert_eq!(SupportedKernel::best().kernel(), Kernel::Neon);
}
