//! Decodes blobs from their chunk files, independently of the client library's reader.

use bytes::Bytes;
use erasure::Codec;
use model::{ChunkName, Extent, Method, VolumeId};
use std::ops::Range;
use stripe::{
    ChunkVerifier, StoredFooter, Stripe, StripeGeometry,
    frame::{FrameDecoder, FrameIndex},
};

/// Returns a chunk's file, if it would survive a power cut.
pub type DurableChunkReader<'a> = &'a mut dyn FnMut(VolumeId, &ChunkName) -> Option<Bytes>;

/// Reads an extent, if enough of its chunks are durable and valid.
pub fn read(extent: &Extent, durable: DurableChunkReader<'_>) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    for (number, metachunk) in (0u32..).zip(&extent.metachunks) {
        let files = valid_files(extent, number, durable);
        let stored = decode(extent.method, metachunk.stored_length(), &files)?;
        bytes.extend(decompress(frames_of(&files), stored, 0..metachunk.length)?);
    }
    Some(bytes)
}

/// Reads a range of an extent. The chunks that hold its bytes are enough, even if the others are lost.
pub fn read_range(
    extent: &Extent,
    range: Range<u64>,
    durable: DurableChunkReader<'_>,
) -> Option<Vec<u8>> {
    let geometry = StripeGeometry::new(extent.method);
    let mut bytes = Vec::new();
    let mut offset = 0;
    for (number, metachunk) in (0u32..).zip(&extent.metachunks) {
        let files = valid_files(extent, number, durable);
        let within = range.start.saturating_sub(offset)..range.end.saturating_sub(offset);
        let frames = FrameIndex::of_row(extent.origin, number, metachunk)
            .ok()?
            .or_else(|| frames_of(&files));
        let needed = frames.as_ref().map_or(within.clone(), |frames| frames.stored_range(&within));
        let mut stored = Vec::new();
        for part in geometry.range(metachunk.stored_length(), needed) {
            let present = fragments_of(&part.stripe, &files);
            for (position, range) in part.fragments() {
                stored.extend_from_slice(&fragment(extent.method, &present, position)?[range]);
            }
        }
        bytes.extend(decompress(frames, stored, within)?);
        offset += metachunk.length;
    }
    Some(bytes)
}

/// Reads a range of an erasure-coded extent from its data chunks, even if they are corrupt elsewhere. The caller must
/// verify the bytes.
pub fn read_unverified(
    extent: &Extent,
    range: Range<u64>,
    durable: DurableChunkReader<'_>,
) -> Option<Vec<u8>> {
    let [metachunk] = &extent.metachunks[..] else { return None };
    let frames = FrameIndex::of_row(extent.origin, 0, metachunk).ok()?;
    let needed = frames.as_ref().map_or(range.clone(), |frames| frames.stored_range(&range));
    let mut bytes = Vec::new();
    for part in StripeGeometry::new(extent.method).range(metachunk.stored_length(), needed) {
        let block = part.stripe.block().start as usize;
        for (position, range) in part.fragments() {
            let name = extent.chunk_name(0, position as u8)?;
            let file = durable(metachunk.volumes[position]?, &name)?;
            bytes.extend_from_slice(file.get(block + range.start..block + range.end)?);
        }
    }
    decompress(frames, bytes, range)
}

/// The index in the footers of a metachunk, if it is compressed.
fn frames_of(files: &[Option<Bytes>]) -> Option<FrameIndex> {
    StoredFooter::parse(files.iter().flatten().next()?).ok()?.0.frames
}

/// Turns the stored bytes that a range of a metachunk needs into that range.
pub fn decompress(
    frames: Option<FrameIndex>,
    stored: Vec<u8>,
    range: Range<u64>,
) -> Option<Vec<u8>> {
    let Some(frames) = frames else { return Some(stored) };
    let (mut decoder, mut bytes) = (FrameDecoder::new(frames, range), Vec::new());
    decoder.push([stored.into()]);
    while let Some(plain) = decoder.next(|bytes| vec![0; bytes]).ok()? {
        bytes.extend_from_slice(&plain);
    }
    Some(bytes)
}

/// The file at each position of a metachunk, if it is durable and valid.
pub fn valid_files(
    extent: &Extent,
    number: u32,
    durable: DurableChunkReader<'_>,
) -> Vec<Option<Bytes>> {
    let valid_file = |(position, volume): (u8, &Option<VolumeId>)| {
        let name = extent.chunk_name(number, position)?;
        let file = durable((*volume)?, &name)?;
        let mut verifier = ChunkVerifier::new(&name, extent.origin);
        verifier.push(file.clone()).ok()?;
        verifier.finish().ok().map(|_| file)
    };
    (0u8..).zip(&extent.metachunks[number as usize].volumes).map(valid_file).collect()
}

/// Decodes the stored bytes of a metachunk from the files at its positions.
pub fn decode(method: Method, length: u64, files: &[Option<Bytes>]) -> Option<Vec<u8>> {
    let (geometry, mut bytes) = (StripeGeometry::new(method), Vec::new());
    for stripe in (0..).map_while(|number| geometry.stripe(length, number)) {
        let present = fragments_of(&stripe, files);
        for position in 0..method.data() {
            let padded = fragment(method, &present, position)?;
            bytes.extend_from_slice(&padded[..stripe.fragment(position).len()]);
        }
    }
    Some(bytes)
}

fn fragments_of<'a>(stripe: &Stripe, files: &'a [Option<Bytes>]) -> Vec<Option<&'a [u8]>> {
    let start = stripe.block().start as usize;
    files.iter().map(|file| file.as_ref()?.get(start..start + stripe.fragment_bytes())).collect()
}

fn fragment(method: Method, present: &[Option<&[u8]>], position: usize) -> Option<Vec<u8>> {
    let mut bytes = present[position].or(present.iter().find_map(|bytes| *bytes))?.to_vec();
    if present[position].is_none() && matches!(method, Method::Erasure { .. }) {
        let codec = Codec::new(method.data(), method.width() - method.data()).ok()?;
        codec.reconstruct(present, &mut [(position, &mut bytes[..])]).ok()?;
    }
    Some(bytes)
}
