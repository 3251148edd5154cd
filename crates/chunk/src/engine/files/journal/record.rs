//! The records of a journal. `FORMAT.md` has their layout.

use bytes::{Buf, BufMut, Bytes};
use model::ChunkName;

const MAGIC: &[u8; 8] = b"CAIRNJ01";

/// Records begin at multiples of this, so that no append writes to a sector of an earlier record.
pub(super) const PAGE_BYTES: usize = 4096;

/// Distinguishes the records of one use of a half from those of earlier uses, and from a chunk's data.
pub(super) type Salt = [u8; 16];

/// The length of the record for a chunk of `bytes`.
pub(super) fn length(name: &ChunkName, bytes: usize) -> u64 {
    let header_bytes = MAGIC.len() + size_of::<Salt>() + 4 + 1 + name.to_string().len();
    (header_bytes + bytes + 4).next_multiple_of(PAGE_BYTES) as u64
}

pub(super) fn encode(salt: &Salt, name: &ChunkName, chunk: &[Bytes]) -> Vec<u8> {
    let bytes: usize = chunk.iter().map(Bytes::len).sum();
    let length = length(name, bytes) as usize;
    let name = name.to_string();
    let mut record = Vec::with_capacity(length);
    record.put_slice(MAGIC);
    record.put_slice(salt);
    record.put_u32_le(bytes as u32);
    record.put_u8(name.len() as u8);
    record.put_slice(name.as_bytes());
    chunk.iter().for_each(|slice| record.put_slice(slice));
    record.put_u32_le(crc32fast::hash(&record));
    record.resize(length, 0);
    record
}

/// Whether a half that begins with these bytes may have records.
pub(super) fn may_begin(bytes: &[u8]) -> bool {
    bytes.starts_with(MAGIC)
}

/// The chunks that a journal with these bytes promises.
pub fn journaled_chunks(journal: &[u8]) -> Vec<(ChunkName, &[u8])> {
    let mut chunks = Vec::new();
    for mut rest in <[&[u8]; 2]>::from(journal.split_at(journal.len() / 2)) {
        let mut first_salt = None;
        while let Some((salt, name, chunk)) = decode(rest)
            && salt == *first_salt.get_or_insert(salt)
        {
            chunks.push((name, chunk));
            rest = rest.get(length(&name, chunk.len()) as usize..).unwrap_or_default();
        }
    }
    chunks
}

fn decode(record: &[u8]) -> Option<(&[u8], ChunkName, &[u8])> {
    let mut rest = record.strip_prefix(MAGIC)?;
    let salt = rest.split_off(..size_of::<Salt>())?;
    let chunk_bytes = rest.try_get_u32_le().ok()? as usize;
    let name_bytes = rest.try_get_u8().ok()? as usize;
    let name = str::from_utf8(rest.split_off(..name_bytes)?).ok()?.parse().ok()?;
    let chunk = rest.split_off(..chunk_bytes)?;
    let computed = crc32fast::hash(&record[..record.len() - rest.len()]);
    (rest.try_get_u32_le().ok()? == computed).then_some((salt, name, chunk))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_half_ends_before_a_torn_record_or_one_of_an_earlier_use() {
        let name: ChunkName =
            "0001abcdef060708090a0b0c0d0e0f00.7.11.0123456789abcdef".parse().unwrap();
        let record = |salt, data: &'static str| encode(&[salt; 16], &name, &[data.into()]);
        let halves = [(1, "a"), (1, "b"), (2, "old"), (3, "c"), (3, "d"), (3, "e")];
        let journal = halves.map(|(salt, data)| record(salt, data)).concat();
        let data = |journal: &[u8]| {
            Vec::from_iter(journaled_chunks(journal).into_iter().flat_map(|it| it.1.to_vec()))
        };
        assert_eq!(data(&journal), b"abcde");
        for at in 0..8 + 16 + 4 + 1 + name.to_string().len() + 1 + 4 {
            let mut torn = journal.clone();
            torn[4 * PAGE_BYTES + at] ^= 0x80;
            assert_eq!(data(&torn), b"abc", "byte {at}");
        }
    }
}
