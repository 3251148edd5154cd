//! Builds chunks naively, straight from FORMAT.md.

use bytes::Bytes;
use model::{BlobId, ChunkName, Method, WriteId};
use stripe::{BlockSeed, StoredFooter, StripeGeometry, StripesHash, fragment_crc};

pub const ORIGIN: BlobId = BlobId([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15]);

pub fn name(position: u8) -> ChunkName {
    ChunkName { blob: ORIGIN, metachunk: 0, position, write: WriteId(1) }
}

/// Bytes that differ from their neighbours.
#[allow(dead_code, reason = "not every test needs long data")]
pub fn test_data(length: usize) -> Vec<u8> {
    (0..length as u32).map(|i| (i.wrapping_mul(2_654_435_761) >> 13) as u8).collect()
}

/// The chunk of a data position, and its footer.
pub fn chunk(method: Method, position: u8, content: &[u8]) -> (Bytes, StoredFooter) {
    let geometry = StripeGeometry::new(method);
    let length = content.len() as u64;
    let mut out = Vec::new();
    let mut stripes = StripesHash::new();
    let seed = BlockSeed::new(ORIGIN, 0, position);
    for number in 0..geometry.stripes(length).unwrap() {
        let stripe = geometry.stripe(length, number).unwrap();
        let start = stripe.offset() as usize;
        let data = &content[start..start + stripe.data_bytes()];
        let fragment_index = usize::from(position) % geometry.data();
        let mut fragment = data[stripe.fragment(fragment_index)].to_vec();
        fragment.resize(stripe.fragment_bytes(), 0);
        out.extend(&fragment);
        out.extend(seed.tail(number, &fragment, fragment_crc(data)));
        stripes.push(fragment_crc(data));
    }
    let footer = StoredFooter {
        origin: ORIGIN,
        content: ORIGIN,
        metachunk: 0,
        position,
        length,
        stripes_hash: stripes.finish(),
        policy: "EC21".parse().unwrap(),
        method,
        account: "acme".parse().unwrap(),
        container: "stones".parse().unwrap(),
        object: "cairn.txt".parse().unwrap(),
        frames: None,
    };
    out.extend(footer.encode());
    (out.into(), footer)
}
