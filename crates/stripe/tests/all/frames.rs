//! Compressed frames yield exactly the bytes that were written, or an error.

use crate::common::ORIGIN;
use bytes::Bytes;
use model::BLOCK_BYTES;
use proptest::prelude::*;
use std::ops::Range;
use stripe::frame::{FrameDecoder, FrameError, FrameIndex, looks_compressible};

/// Runs of zeros, text and noise.
fn mixed(runs: &[(u8, usize)]) -> Vec<u8> {
    let mut noise = blake3::Hasher::new().finalize_xof();
    let run = |&(kind, length): &(u8, usize)| {
        let mut bytes = vec![0; length];
        noise.fill(&mut bytes);
        match kind {
            0 => bytes.fill(0),
            1 => bytes.iter_mut().for_each(|byte| *byte = b'a' + *byte % 8),
            _ => {}
        }
        bytes
    };
    runs.iter().map(run).collect::<Vec<_>>().concat()
}

fn compress(data: &[u8], blocks: u8) -> (FrameIndex, Vec<u8>) {
    let (mut index, mut stored) = (FrameIndex::new(ORIGIN, 0, blocks), Vec::new());
    for frame in data.chunks(usize::from(blocks) * BLOCK_BYTES as usize) {
        let pieces = Vec::from_iter(frame.chunks(BLOCK_BYTES as usize).map(Bytes::copy_from_slice));
        stored.extend_from_slice(index.push(&pieces, true).unwrap().as_deref().unwrap_or(frame));
    }
    (index, stored)
}

fn read(index: &FrameIndex, stored: &[u8], range: Range<u64>) -> Result<Vec<u8>, FrameError> {
    let needed = index.stored_range(&range);
    let (mut decoder, mut plain) = (FrameDecoder::new(index.clone(), range), Vec::new());
    for piece in stored[needed.start as usize..needed.end as usize].chunks(10_007) {
        decoder.push([Bytes::copy_from_slice(piece)]);
        while let Some(bytes) = decoder.next(|bytes| vec![0; bytes])? {
            plain.extend_from_slice(&bytes);
        }
    }
    Ok(plain)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn every_range_reads_back(
        runs in prop::collection::vec((0..3u8, 1..400_000usize), 1..6),
        blocks in prop::sample::select(vec![1u8, 3, 4, 12]),
        ends in any::<[prop::sample::Index; 2]>(),
    ) {
        let data = mixed(&runs);
        let (index, stored) = compress(&data, blocks);
        prop_assert_eq!(index.stored_length(), stored.len() as u64);
        prop_assert!(index.is_compressed() || stored == data);
        let mut ends = ends.map(|end| end.index(data.len() + 1));
        ends.sort_unstable();
        for [start, end] in [ends, [0, data.len()]] {
            prop_assert!(read(&index, &stored, start as u64..end as u64).unwrap() == data[start..end]);
        }
    }

    #[test]
    fn a_changed_frame_gives_the_right_bytes_or_an_error(at in any::<prop::sample::Index>(), mask in 1..=255u8) {
        let data = mixed(&[(1, 70_000), (0, 70_000)]);
        let (index, mut stored) = compress(&data, 1);
        *at.get_mut(&mut stored) ^= mask;
        prop_assert!(read(&index, &stored, 0..index.length()).ok().is_none_or(|plain| plain == data));
    }
}

#[test]
fn an_index_is_accepted_only_unchanged_and_in_its_place() {
    let (index, stored) = compress(&mixed(&[(1, 65_536), (2, 65_536), (0, 9000)]), 1);
    let (bytes, plain, stored) = (index.encode(), index.length(), stored.len() as u64);
    assert_eq!(FrameIndex::parse(&bytes, ORIGIN, 0, plain, stored), Ok(index));
    let mut swapped = bytes.clone();
    swapped[1..5].rotate_left(2);
    for (bytes, metachunk, plain, stored) in [
        (&swapped[..], 0, plain, stored),
        (&bytes[1..], 0, plain, stored),
        (&bytes, 1, plain, stored),
        (&bytes, 0, plain + 1, stored),
        (&bytes, 0, plain, stored + 1),
    ] {
        assert_eq!(
            FrameIndex::parse(bytes, ORIGIN, metachunk, plain, stored),
            Err(FrameError::Index)
        );
    }
}

#[test]
fn only_text_and_zeros_are_tried() {
    let verdicts = [0, 1, 2].map(|kind| looks_compressible(&[mixed(&[(kind, 65_536)])]));
    assert_eq!(verdicts, [true, true, false]);
}
