//! Decompresses a stream of S2 or Snappy. The library's own reader takes as much memory as a frame asks for.

use crate::{
    invalid,
    pieces::{Pieces, Splitter},
};
use crc_fast::CrcAlgorithm::Crc32Iscsi;
use std::io;

/// The format's limit for the data of one frame.
const MAX_FRAME_BYTES: usize = 4 << 20;

const COMPRESSED: u8 = 0;
const RAW: u8 = 1;

/// Decompresses frame by frame, and checks each against its checksum.
pub fn decompress(pieces: Pieces) -> Pieces {
    let mut source = Splitter::new(pieces);
    Box::new(std::iter::from_fn(move || next_frame(&mut source).transpose()))
}

fn damaged() -> io::Error {
    invalid("its compressed data is damaged")
}

fn next_frame(source: &mut Splitter) -> io::Result<Option<Vec<u8>>> {
    while !source.is_at_end()? {
        let header = source.take(4)?;
        let body = source.take(u32::from_le_bytes([header[1], header[2], header[3], 0]) as usize)?;
        let (checksum, plain) = match (header[0], body.split_first_chunk()) {
            // The name of the format, padding, or an index.
            (0x80.., _) => continue,
            (COMPRESSED, Some((checksum, block))) => (checksum, decode(block)?),
            (RAW, Some((checksum, block))) => (checksum, block.to_vec()),
            _ => return Err(damaged()),
        };
        let crc = crc_fast::checksum(Crc32Iscsi, &plain) as u32;
        if crc.rotate_right(15).wrapping_add(0xa282_ead8) != u32::from_le_bytes(*checksum) {
            return Err(damaged());
        }
        return Ok(Some(plain));
    }
    Ok(None)
}

fn decode(block: &[u8]) -> io::Result<Vec<u8>> {
    let length = minlz::decode_len(block).ok().map(|(length, _)| length);
    let mut plain = vec![0; length.filter(|it| *it <= MAX_FRAME_BYTES).ok_or_else(damaged)?];
    minlz::decode_into(&mut plain, block).map_err(|_| damaged())?;
    Ok(plain)
}
