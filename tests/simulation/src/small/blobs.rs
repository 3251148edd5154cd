//! Decoding blobs from the files of their chunks, without the client library's reader.

use bytes::Bytes;
use erasure::Codec;
use layout::{Geometry, Verifier};
use model::{ChunkName, Extent, Method, VolumeId};

/// Gives the file of a chunk, if it would survive a loss of power.
pub type Durable<'a> = &'a mut dyn FnMut(VolumeId, &ChunkName) -> Option<Bytes>;

/// The bytes of an extent, if enough of its chunks are durable and verify.
pub fn read(extent: &Extent, durable: Durable<'_>) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    for (number, row) in (0u32..).zip(&extent.metachunks) {
        let sound = |(position, volume): (u8, &Option<VolumeId>)| {
            let name = extent.chunk_name(number, position)?;
            let file = durable((*volume)?, &name)?;
            let mut verifier = Verifier::new(&name, extent.origin);
            verifier.push(file.clone()).ok()?;
            verifier.finish().ok().map(|_| file)
        };
        let files: Vec<_> = (0u8..).zip(&row.volumes).map(sound).collect();
        bytes.extend(decode(extent.method, row.length, &files)?);
    }
    Some(bytes)
}

/// The bytes of a metachunk, from the files at its positions.
pub fn decode(method: Method, length: u64, files: &[Option<Bytes>]) -> Option<Vec<u8>> {
    let (geometry, mut bytes) = (Geometry::new(method), Vec::new());
    for stripe in (0..).map_while(|number| geometry.stripe(length, number)) {
        let (start, size) = (stripe.block().start as usize, stripe.fragment_bytes());
        let present: Vec<_> =
            files.iter().map(|it| it.as_ref()?.get(start..start + size)).collect();
        for position in 0..method.data() {
            let padded = fragment(method, &present, position)?;
            bytes.extend_from_slice(&padded[..stripe.fragment(position).len()]);
        }
    }
    Some(bytes)
}

fn fragment(method: Method, present: &[Option<&[u8]>], position: usize) -> Option<Vec<u8>> {
    let mut bytes = present[position].or(present.iter().find_map(|it| *it))?.to_vec();
    if present[position].is_none() && matches!(method, Method::Erasure { .. }) {
        let codec = Codec::new(method.data(), method.width() - method.data()).ok()?;
        codec.reconstruct(present, &mut [(position, &mut bytes[..])]).ok()?;
    }
    Some(bytes)
}
