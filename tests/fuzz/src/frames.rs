//! Fuzzes compressed frames and their index. Changed ones must yield the original bytes or an error.

use bytes::Bytes;
use model::{BLOCK_BYTES, BlobId};
use stripe::frame::{FrameDecoder, FrameIndex};

pub fn run(input: &[u8]) -> bool {
    let origin = BlobId([7; 16]);
    let data =
        Bytes::from_iter(input.iter().chain(&[0; 512]).copied().cycle().take(BLOCK_BYTES as usize));
    let mut index = FrameIndex::new(origin, 0, 1);
    let pushed =
        index.push(std::slice::from_ref(&data), true).expect("a frame decodes to its data");
    let Some(stored) = pushed else { return false };
    let parse =
        |bytes: &[u8]| FrameIndex::parse(bytes, origin, 0, index.length(), stored.len() as u64);
    assert_eq!(parse(&index.encode()).as_ref(), Ok(&index));
    assert!(parse(input).ok().is_none_or(|parsed| parsed == index));

    // The input replaces a part of the frame, at an offset that its first byte selects.
    let mut changed = stored.to_vec();
    let start = usize::from(input.first().copied().unwrap_or(0)) % changed.len();
    changed[start..].iter_mut().zip(input.iter().skip(1)).for_each(|(byte, new)| *byte = *new);
    let mut decoder = FrameDecoder::new(index, 0..BLOCK_BYTES);
    decoder.push([changed.into()]);
    let decoded = decoder.next(|bytes| vec![0; bytes]);
    assert!(decoded.ok().is_none_or(|plain| plain == Some(data)));
    true
}
