//! Parses `xl.meta`, the file in which one drive has all versions of an object.

use crate::invalid;
use serde::{Deserialize, de::DeserializeOwned};
use serde_bytes::{ByteArray, ByteBuf};
use std::{
    collections::BTreeMap,
    io::{self, BufRead, Read, Seek},
};

const MAGIC: &[u8] = b"XL2 \x01\0\x03\0";

/// The limit of the records of one object, which are in memory together.
const MAX_BODY_BYTES: u32 = 128 << 20;

const MAX_DEPTH: usize = 8;

const INTERNAL: &str = "x-minio-internal-";

/// The beginnings of the internal keys that say nothing about the data, and may differ between drives.
const HARMLESS: [&str; 9] = [
    "archive-",
    "data-mov",
    "erasure-upgraded",
    "healing",
    "objectlock-",
    "replica-",
    "replication-",
    "tagging-timestamp",
    "tier-",
];

pub type Metadata = BTreeMap<String, Vec<u8>>;

/// A version or a delete marker, as all drives of its set should have it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Record {
    /// Zero for the null version.
    pub id: [u8; 16],
    pub nanos: i64,
    /// `None` for a delete marker.
    pub layout: Option<Layout>,
    /// The ETag, headers, tags and locks, with names in lower case.
    pub user: Metadata,
    /// MinIO's own keys, in lower case and without their prefix.
    pub internal: Metadata,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Layout {
    pub directory: [u8; 16],
    pub data: usize,
    pub parity: usize,
    pub block_bytes: u64,
    pub parts: Vec<Part>,
    /// Whether the erasure code and the hash are the known ones.
    pub has_known_algorithms: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Part {
    pub number: u32,
    pub stored_bytes: u64,
    /// Reliable only for compressed data.
    pub plain_bytes: Option<u64>,
}

/// A record, with what is particular to one drive.
#[derive(Debug, Clone)]
pub struct Copy {
    pub record: Record,
    /// The drive's shard, from 1.
    pub index: usize,
    /// Whether the shard is in `xl.meta`.
    pub is_inline: bool,
}

#[derive(Deserialize)]
struct StoredRecord {
    #[serde(rename = "V2Obj")]
    object: Option<StoredVersion>,
    #[serde(rename = "DelObj")]
    marker: Option<StoredVersion>,
}

/// The values of `MetaUsr` are strings, which need not be UTF-8.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct StoredVersion {
    #[serde(rename = "ID")]
    id: ByteArray<16>,
    d_dir: ByteArray<16>,
    ec_algo: u8,
    ec_m: u8,
    ec_n: u8,
    ec_b_size: u64,
    ec_index: u8,
    c_sum_algo: u8,
    part_nums: Option<Vec<u32>>,
    part_sizes: Option<Vec<u64>>,
    part_a_sizes: Option<Vec<i64>>,
    m_time: i64,
    meta_sys: Option<BTreeMap<String, Option<ByteBuf>>>,
    meta_usr: Option<BTreeMap<String, Option<ByteBuf>>>,
}

/// Decodes MessagePack.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    let mut decoder = rmp_serde::Deserializer::from_read_ref(bytes);
    decoder.set_max_depth(MAX_DEPTH);
    // The library's message may quote the data.
    T::deserialize(&mut decoder).map_err(damaged)
}

fn damaged<E>(_: E) -> io::Error {
    invalid("the metadata is damaged")
}

/// Reads this many bytes. Memory is taken only for those that exist.
fn read_bytes(reader: &mut impl Read, length: u32) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(length.min(4096) as usize);
    reader.take(length.into()).read_to_end(&mut bytes)?;
    if bytes.len() == length as usize { Ok(bytes) } else { Err(damaged(())) }
}

fn split_bin<'a>(bytes: &mut &'a [u8]) -> io::Result<&'a [u8]> {
    let length = rmp::decode::read_bin_len(bytes).map_err(damaged)?;
    bytes.split_off(..length as usize).ok_or_else(|| damaged(()))
}

/// Reads the records, newest first, and stops before the inline shards.
pub fn read_records(file: &mut impl Read) -> io::Result<Vec<Copy>> {
    let mut magic = [0; MAGIC.len()];
    file.read_exact(&mut magic).map_err(damaged)?;
    if magic != MAGIC {
        return Err(match magic {
            [b'X', b'L', b'2', b' ', ..] => invalid("xl.meta has a format other than 1.3"),
            _ => damaged(()),
        });
    }
    let length = rmp::decode::read_bin_len(file).map_err(damaged)?;
    if length > MAX_BODY_BYTES {
        return Err(invalid("the records of its versions have more than 128 MiB"));
    }
    let body = read_bytes(file, length)?;
    let checksum: u32 = rmp::decode::read_int(file).map_err(damaged)?;
    if checksum != xxhash_rust::xxh64::xxh64(&body, 0) as u32 {
        return Err(damaged(()));
    }
    parse_body(&body)
}

fn parse_body(mut body: &[u8]) -> io::Result<Vec<Copy>> {
    let mut number = || rmp::decode::read_int::<u32, _>(&mut body).map_err(damaged);
    let (_summary_format, record_format, count) = (number()?, number()?, number()?);
    if record_format > 3 {
        return Err(invalid("xl.meta is from a newer MinIO"));
    }
    let mut copies = Vec::new();
    for _ in 0..count {
        let _summary = split_bin(&mut body)?;
        let copy = match decode(split_bin(&mut body)?)? {
            StoredRecord { object: Some(object), .. } => object.into_copy(true)?,
            StoredRecord { marker: Some(marker), .. } => marker.into_copy(false)?,
            _ => return Err(invalid("a version has the format of MinIO before 2020")),
        };
        // Such a record only reminds MinIO to delete data at a remote tier.
        if !copy.record.internal.contains_key("free-version") {
            copies.push(copy);
        }
    }
    Ok(copies)
}

impl StoredVersion {
    fn into_copy(self, has_data: bool) -> io::Result<Copy> {
        let layout = if has_data { Some(self.layout()?) } else { None };
        let mut record = Record { id: *self.id, nanos: self.m_time, layout, ..Record::default() };
        let own = self.meta_sys.into_iter().flatten().map(|pair| (pair, true));
        let users = self.meta_usr.into_iter().flatten().map(|pair| (pair, false));
        for ((name, value), is_own) in own.chain(users) {
            let (name, value) = (name.to_ascii_lowercase(), value.unwrap_or_default().into_vec());
            match name.strip_prefix(INTERNAL).or(is_own.then_some(&name)) {
                Some(key) if HARMLESS.iter().any(|start| key.starts_with(start)) => None,
                Some(key) => record.internal.insert(key.to_owned(), value),
                None => record.user.insert(name, value),
            };
        }
        let is_inline = record.internal.remove("inline-data").is_some();
        Ok(Copy { record, index: self.ec_index.into(), is_inline })
    }

    fn layout(&self) -> io::Result<Layout> {
        let numbers = self.part_nums.as_deref().unwrap_or_default();
        let sizes = self.part_sizes.as_deref().unwrap_or_default();
        if numbers.len() != sizes.len() || self.ec_m == 0 {
            return Err(damaged(()));
        }
        let plain = |at: usize| u64::try_from(*self.part_a_sizes.as_ref()?.get(at)?).ok();
        let part =
            |at| Part { number: numbers[at], stored_bytes: sizes[at], plain_bytes: plain(at) };
        Ok(Layout {
            directory: *self.d_dir,
            data: self.ec_m.into(),
            parity: self.ec_n.into(),
            block_bytes: self.ec_b_size,
            parts: (0..numbers.len()).map(part).collect(),
            has_known_algorithms: self.ec_algo == 1 && self.c_sum_algo == 1,
        })
    }
}

/// Continues after [`read_records`], and returns the offset of each inline shard by its version's name. Damage ends the
/// list early.
pub fn read_inline_offsets(file: &mut (impl BufRead + Seek)) -> BTreeMap<Vec<u8>, u64> {
    let mut offsets = BTreeMap::new();
    let mut read = || -> io::Result<()> {
        file.read_exact(&mut [0])?;
        for _ in 0..rmp::decode::read_map_len(file).map_err(damaged)? {
            let length = rmp::decode::read_str_len(file).map_err(damaged)?;
            let name = read_bytes(file, length.min(36))?;
            let length = rmp::decode::read_bin_len(file).map_err(damaged)?;
            offsets.insert(name, file.stream_position()?);
            file.seek_relative(length.into())?;
        }
        Ok(())
    };
    let _ = read();
    offsets
}

/// The usual text of a UUID.
pub fn uuid(id: &[u8; 16]) -> String {
    [&id[..4], &id[4..6], &id[6..8], &id[8..10], &id[10..]].map(hex::encode).join("-")
}
