//! Joins the shards of a part into blocks. Each shard of each block is checked against its hash.

use crate::{
    Drives, Object, Version, invalid,
    meta::{Layout, Part, uuid},
};
use erasure::Codec;
use highway::{HighwayHash, HighwayHasher, Key};
use std::{fs::File, io, os::unix::fs::FileExt};

const HASH_BYTES: u64 = 32;

const HASH_KEY: Key = Key([
    0xcd8a_238e_fa34_e74b,
    0x5285_96bb_e683_3e26,
    0x1444_9fa3_5d93_0f04,
    0xa036_de22_139d_e097,
]);

pub fn hash_of_shard(bytes: &[u8]) -> [u8; HASH_BYTES as usize] {
    let words = HighwayHasher::new(HASH_KEY).hash256(bytes).map(u64::to_le_bytes);
    std::array::from_fn(|at| words.as_flattened()[at])
}

/// The shard of one drive.
struct Shard {
    /// From 0. The data shards come first.
    position: usize,
    file: File,
    offset: u64,
}

/// An iterator over blocks.
pub struct Blocks {
    codec: Codec,
    shards: Vec<Shard>,
    block_bytes: u64,
    stored_bytes: u64,
    next: u64,
}

impl Blocks {
    /// Begins with the block that has the offset `start`.
    pub fn open(
        drives: &Drives,
        object: &Object,
        version: &Version,
        layout: &Layout,
        part: Part,
        start: u64,
    ) -> io::Result<Self> {
        let codec = Codec::new(layout.data, layout.parity)
            .map_err(|_| invalid("it has an unknown erasure code"))?;
        let inline_name = version.id.as_deref().unwrap_or("null").as_bytes();
        let part_file = format!("{}/part.{}", uuid(&layout.directory), part.number);
        let mut shards = Vec::from_iter(version.elected.holders.iter().filter_map(|holder| {
            let drive = drives.sets[object.set][holder.drive].as_ref()?;
            let open = |name: &str| drive.file(&format!("{}/{name}", object.path)).ok();
            // MinIO of 2023 does not mark a copy's inline data as such.
            let (file, offset) = match (!holder.is_inline).then(|| open(&part_file)).flatten() {
                Some(file) => (file, 0),
                None => (open("xl.meta")?, *object.inline_offsets[holder.drive].get(inline_name)?),
            };
            let position = holder.index.checked_sub(1).filter(|it| *it < codec.total())?;
            Some(Shard { position, file, offset })
        }));
        shards.sort_by_key(|shard| shard.position);
        let (block_bytes, stored_bytes) = (layout.block_bytes, part.stored_bytes);
        Ok(Self { codec, shards, block_bytes, stored_bytes, next: start / block_bytes })
    }

    /// Fills `bytes` with a shard of the next block, and returns whether it is intact.
    fn read_shard(&self, shard: &Shard, bytes: &mut [u8]) -> bool {
        let full_bytes = HASH_BYTES + self.block_bytes.div_ceil(self.codec.data() as u64);
        let offset = shard.offset + self.next * full_bytes;
        let mut stored = [0; HASH_BYTES as usize];
        if shard.file.read_exact_at(&mut stored, offset).is_err()
            || shard.file.read_exact_at(bytes, offset + HASH_BYTES).is_err()
        {
            return false;
        }
        hash_of_shard(bytes) == stored
    }

    fn read_block(&self, length: usize) -> io::Result<Vec<u8>> {
        let data = self.codec.data();
        let shard_bytes = length.div_ceil(data);
        let mut block = vec![0; shard_bytes * data];
        let mut parity = vec![Vec::new(); self.codec.parity()];
        let mut is_intact = vec![false; self.codec.total()];
        let mut intact = 0;
        for shard in &self.shards {
            let position = shard.position;
            if intact == data || is_intact[position] {
                continue;
            }
            let bytes = match position.checked_sub(data) {
                None => &mut block[position * shard_bytes..][..shard_bytes],
                Some(number) => {
                    parity[number].resize(shard_bytes, 0);
                    &mut parity[number][..]
                }
            };
            is_intact[position] = self.read_shard(shard, bytes);
            intact += usize::from(is_intact[position]);
        }
        if intact < data {
            return Err(invalid(format!(
                "too few intact shards: it has {intact}, and needs {data}"
            )));
        }
        if is_intact[..data].contains(&false) {
            self.rebuild(block.chunks_mut(shard_bytes), &parity, &is_intact)?;
        }
        block.truncate(length);
        Ok(block)
    }

    fn rebuild<'a>(
        &self,
        data: impl Iterator<Item = &'a mut [u8]>,
        parity: &'a [Vec<u8>],
        is_intact: &[bool],
    ) -> io::Result<()> {
        let mut present = Vec::new();
        let mut missing = Vec::new();
        for (position, shard) in data.enumerate() {
            if is_intact[position] {
                present.push(Some(&*shard));
            } else {
                present.push(None);
                missing.push((position, shard));
            }
        }
        let parity = parity.iter().zip(&is_intact[self.codec.data()..]);
        present.extend(parity.map(|(shard, is_intact)| is_intact.then_some(&shard[..])));
        self.codec.reconstruct(&present, &mut missing).map_err(io::Error::other)
    }
}

impl Iterator for Blocks {
    type Item = io::Result<Vec<u8>>;

    fn next(&mut self) -> Option<Self::Item> {
        let left = self.stored_bytes.saturating_sub(self.next * self.block_bytes);
        let block = (left > 0).then(|| self.read_block(left.min(self.block_bytes) as usize));
        self.next += 1;
        block
    }
}
