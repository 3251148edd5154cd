//! Each kernel against the compression functions of the crates `md-5` and `sha2`.

use super::*;

fn supported_kernels() -> impl Iterator<Item = SupportedMd5Kernel> {
    Kernel::ALL.into_iter().filter_map(SupportedMd5Kernel::of)
}

fn noise(seed: usize, blocks: usize) -> Vec<Md5Block> {
    let byte = |i: usize| ((seed * 70_001 + i).wrapping_mul(0x9E37_79B9) >> 13) as u8;
    (0..blocks).map(|block| std::array::from_fn(|i| byte(block * 64 + i))).collect()
}

/// Compresses one job per length, each from a different state, and compares the results with the reference.
fn check(kernel: SupportedMd5Kernel, lengths: &[usize]) {
    let data: Vec<_> = lengths.iter().enumerate().map(|(seed, n)| noise(seed, *n)).collect();
    let start = |seed: usize| {
        let word = |x: usize| (seed as u32 * 8 + x as u32).wrapping_mul(0x9E37_79B9);
        let has_sha256 = kernel.has_sha256() && lengths.len() % 2 == 1 && seed % 5 < 3;
        HashState {
            md5: std::array::from_fn(word),
            sha256: has_sha256.then(|| std::array::from_fn(word)),
        }
    };
    let mut states: Vec<HashState> = (0..lengths.len()).map(start).collect();
    let mut expected = states.clone();
    for (state, blocks) in expected.iter_mut().zip(&data) {
        portable::compress(&mut state.md5, blocks);
        state.sha256.iter_mut().for_each(|state| sha2::block_api::compress256(state, blocks));
    }
    let jobs = states.iter_mut().zip(&data);
    let mut jobs: Vec<_> = jobs.map(|(state, blocks)| CompressJob { state, blocks }).collect();
    kernel.compress_together(&mut jobs);
    assert_eq!(states, expected, "{kernel:?} {lengths:?}");
}

#[test]
fn every_number_of_streams() {
    for kernel in supported_kernels() {
        for streams in 0..=70 {
            check(kernel, &vec![3; streams]);
        }
    }
}

#[test]
fn streams_end_at_any_block_and_others_take_their_lanes() {
    for kernel in supported_kernels() {
        for streams in [2, 3, 8, 9, 16, 17, 31, 32, 33, 64, 65] {
            let up: Vec<usize> = (0..streams).collect();
            let down: Vec<usize> = (0..streams).rev().collect();
            let mixed: Vec<usize> = (0..streams).map(|i| i * 7 % 11).collect();
            let one_long: Vec<usize> = (0..streams).map(|i| if i == 1 { 40 } else { 1 }).collect();
            [up, down, mixed, one_long, vec![0; streams]].iter().for_each(|l| check(kernel, l));
        }
    }
}

#[test]
fn one_stream_of_any_number_of_blocks() {
    for kernel in supported_kernels() {
        (0..20).for_each(|blocks| check(kernel, &[blocks]));
    }
}

#[test]
fn the_portable_kernel_is_always_available() {
    assert!(Kernel::Portable.is_available());
    assert!(SupportedMd5Kernel::best().kernel().is_available());
    assert_eq!(format!("{:>9}", Kernel::Portable), " portable");
}
