//! Decrypts MinIO's format DARE 2: packets of 64 KiB, each with a header and a tag.

use crate::{
    invalid,
    keys::aead_key,
    pieces::{Pieces, Splitter},
};
use ring::aead::{AES_256_GCM, Aad, CHACHA20_POLY1305, Nonce};
use std::io;

const HEADER_BYTES: usize = 16;
const TAG_BYTES: usize = 16;
const DATA_BYTES: u64 = 64 << 10;
const OVERHEAD: u64 = (HEADER_BYTES + TAG_BYTES) as u64;

/// The number of packets in one piece.
const PACKETS_AT_ONCE: usize = 16;

/// The size of the data in this many encrypted bytes.
pub fn plain_bytes(stored: u64) -> Option<u64> {
    stored.checked_sub(stored.div_ceil(DATA_BYTES + OVERHEAD) * OVERHEAD)
}

/// The stored and the plain offset of the packet that has a plain offset.
pub fn start_before(offset: u64) -> (u64, u64) {
    let number = offset / DATA_BYTES;
    (number * (DATA_BYTES + OVERHEAD), number * DATA_BYTES)
}

/// Decrypts the packets from the plain offset `start` on.
pub fn decrypt(pieces: Pieces, key: [u8; 32], start: u64) -> Pieces {
    let mut source = Splitter::new(pieces);
    let mut number = (start / DATA_BYTES) as u32;
    let mut next = move || {
        let mut piece = Vec::new();
        for _ in 0..PACKETS_AT_ONCE {
            if source.is_at_end()? {
                break;
            }
            piece.append(&mut open_packet(&mut source, &key, number)?);
            number = number.wrapping_add(1);
        }
        Ok((!piece.is_empty()).then_some(piece))
    };
    Box::new(std::iter::from_fn(move || next().transpose()))
}

/// Decrypts a short value.
pub fn open(key: &[u8; 32], sealed: Vec<u8>) -> io::Result<Vec<u8>> {
    open_packet(&mut Splitter::new(Box::new(std::iter::once(Ok(sealed)))), key, 0)
}

fn open_packet(source: &mut Splitter, key: &[u8; 32], number: u32) -> io::Result<Vec<u8>> {
    let header = source.take(HEADER_BYTES)?;
    let algorithm = match header[..2] {
        [0x20, 0] => &AES_256_GCM,
        [0x20, 1] => &CHACHA20_POLY1305,
        _ => return Err(invalid("it has an unknown encryption")),
    };
    let length = usize::from(u16::from_le_bytes([header[2], header[3]])) + 1;
    let mut nonce = [0; 12];
    nonce.copy_from_slice(&header[4..]);
    nonce[8..].iter_mut().zip(number.to_le_bytes()).for_each(|(byte, mask)| *byte ^= mask);
    let mut bytes = source.take(length + TAG_BYTES)?;
    aead_key(algorithm, key)?
        .open_in_place(Nonce::assume_unique_for_key(nonce), Aad::from(&header[..4]), &mut bytes)
        .map_err(|_| invalid("it cannot be decrypted"))?;
    bytes.truncate(length);
    Ok(bytes)
}
