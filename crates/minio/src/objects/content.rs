//! What a record means: the size, the ETag and the headers that a client sees.

use crate::{
    MasterKey, invalid,
    keys::{Encryption, ObjectKey, SEALED_KEY_OF_KMS, SEALED_KEY_OF_S3},
    meta::{Layout, Metadata, Record},
    packets,
};
use std::io;

const COMPRESSIONS: [&[u8]; 2] = [b"klauspost/compress/s2", b"golang/snappy/LZ77"];

/// The beginnings of the internal keys that are understood.
const KNOWN: [&str; 6] = [
    "actual-size",
    "compression",
    "crc",
    "encrypted-multipart",
    "purgestatus",
    "server-side-encryption-",
];

/// The headers of the checksums, by their flag in the key `crc`.
const CHECKSUMS: [(u16, &str, usize); 5] = [
    (2, "x-amz-checksum-sha256", 32),
    (4, "x-amz-checksum-sha1", 20),
    (8, "x-amz-checksum-crc32", 4),
    (16, "x-amz-checksum-crc32c", 4),
    (256, "x-amz-checksum-crc64nvme", 8),
];

const MAX_BLOCK_BYTES: u64 = 16 << 20;

/// MinIO's limit for an object.
const MAX_BYTES: u64 = 50 << 40;

/// A version that can be read.
pub struct Content {
    pub size: u64,
    /// The plain sizes of the parts.
    pub part_sizes: Vec<u64>,
    pub etag: String,
    /// The metadata and the locks, with names in lower case.
    pub headers: Metadata,
    /// The tags as a query string.
    pub tags: String,
    /// The header and the bytes of the checksum that came with the upload.
    pub checksum: Option<(&'static str, Vec<u8>)>,
    pub encryption: Option<Encryption>,
    pub is_compressed: bool,
    pub(crate) key: Option<ObjectKey>,
}

impl Content {
    /// `None` for a delete marker. `name` is the bucket and the key.
    pub(super) fn of(
        record: &Record,
        name: (&str, &str),
        master_key: Option<&MasterKey>,
    ) -> io::Result<Option<Self>> {
        let internal = &record.internal;
        if internal.get("purgestatus").is_some_and(|status| !status.is_empty()) {
            return Err(invalid("it is deleted, and waits for the replication of that"));
        }
        let Some(layout) = &record.layout else { return Ok(None) };
        check_known(internal, layout)?;
        let encryption = encryption(internal)?;
        let key = encryption.map(|it| ObjectKey::unseal(internal, it, name, master_key));
        let key = key.transpose()?;
        let is_compressed = internal.contains_key("compression");
        let part_sizes = part_sizes(internal, layout, key.is_some())?;
        let mut headers = record.user.clone();
        headers.retain(|name, _| !name.starts_with("x-amz-server-side-encryption"));
        let mut take =
            |name| String::from_utf8_lossy(&headers.remove(name).unwrap_or_default()).into();
        let (mut etag, tags): (String, String) = (take("etag"), take("x-amz-tagging"));
        if let Some(key) = key.as_ref().filter(|_| etag.len() > 32 && !etag.contains('-')) {
            etag = plain_etag(&etag, key, encryption)?;
        }
        Ok(Some(Self {
            size: part_sizes.iter().sum(),
            part_sizes,
            etag,
            headers,
            tags,
            checksum: internal.get("crc").and_then(|stored| checksum(stored, key.as_ref())),
            encryption,
            is_compressed,
            key,
        }))
    }
}

fn check_known(internal: &Metadata, layout: &Layout) -> io::Result<()> {
    if internal.keys().any(|key| key.starts_with("transition")) {
        return Err(invalid("its data is at a remote tier"));
    }
    if let Some(key) = internal.keys().find(|key| !KNOWN.iter().any(|it| key.starts_with(it))) {
        return Err(invalid(format!("it has the unknown property {}", key.escape_debug())));
    }
    if internal.get("compression").is_some_and(|name| !COMPRESSIONS.contains(&&name[..])) {
        return Err(invalid("it has an unknown compression"));
    }
    if !layout.has_known_algorithms || !(1..=MAX_BLOCK_BYTES).contains(&layout.block_bytes) {
        return Err(invalid("it has an unknown erasure code"));
    }
    Ok(())
}

fn encryption(internal: &Metadata) -> io::Result<Option<Encryption>> {
    if internal.contains_key(SEALED_KEY_OF_S3) {
        Ok(Some(Encryption::S3))
    } else if internal.contains_key(SEALED_KEY_OF_KMS) {
        Ok(Some(Encryption::Kms))
    } else if internal.keys().any(|key| key.starts_with("server-side-encryption-")) {
        Err(invalid("it is encrypted with SSE-C"))
    } else {
        Ok(None)
    }
}

fn part_sizes(internal: &Metadata, layout: &Layout, is_encrypted: bool) -> io::Result<Vec<u64>> {
    let stated = internal.get("actual-size").and_then(|it| str::from_utf8(it).ok()?.parse().ok());
    let mut sizes = Vec::new();
    let mut total = 0u64;
    for part in &layout.parts {
        let size = if internal.contains_key("compression") {
            stated.filter(|_| layout.parts.len() == 1).or(part.plain_bytes)
        } else if is_encrypted {
            packets::plain_bytes(part.stored_bytes)
        } else {
            Some(part.stored_bytes)
        };
        let size = size.filter(|size| part.stored_bytes.max(*size) <= MAX_BYTES - total);
        let size = size.ok_or_else(|| invalid("the size of a part is not valid"))?;
        total += size;
        sizes.push(size);
    }
    Ok(sizes)
}

/// With SSE-KMS, MinIO shows the end of the sealed ETag.
fn plain_etag(sealed: &str, key: &ObjectKey, encryption: Option<Encryption>) -> io::Result<String> {
    let sealed = hex::decode(sealed).map_err(|_| invalid("its ETag is not valid"))?;
    Ok(hex::encode(match encryption {
        Some(Encryption::Kms) => sealed[sealed.len() - 16..].to_vec(),
        _ => key.open(b"SSE-etag", &sealed)?,
    }))
}

/// The flags are a varint. Only the checksum of an object without parts has nothing after it.
fn checksum(stored: &[u8], key: Option<&ObjectKey>) -> Option<(&'static str, Vec<u8>)> {
    let stored = match key {
        Some(key) => key.open(b"object-checksum", stored).ok()?,
        None => stored.to_vec(),
    };
    let (flags, value) = match stored[..] {
        [low @ ..0x80, ref value @ ..] => (low.into(), value),
        [low, high, ref value @ ..] => (u16::from(low & 0x7f) | u16::from(high) << 7, value),
        _ => return None,
    };
    let (_, header, length) = CHECKSUMS.into_iter().find(|(flag, ..)| flags & flag != 0)?;
    (value.len() == length).then(|| (header, value.to_vec()))
}
