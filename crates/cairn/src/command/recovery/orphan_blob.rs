//! Reads a blob that no metadata references.

use bytes::Bytes;
use client::{Client, pack::BlobReader};
use futures::{Stream, TryFutureExt, stream};
use model::{Error, Extent, VolumeId};
use proto::v1::VolumeRef;
use std::collections::BTreeMap;

const PIECE_BYTES: u64 = 1 << 20;

/// Reads a blob, verified and decoded like any object. The client must have a daemon's rights.
pub fn read(
    client: &Client,
    extent: &Extent,
    addresses: &BTreeMap<VolumeId, String>,
) -> impl Stream<Item = Result<Bytes, Error>> + Send + use<> {
    // Any volume may be remote, so mark all as remote to get the longer timeout.
    let volume = |(id, address): (&VolumeId, &String)| VolumeRef {
        id: id.0,
        address: address.clone(),
        up: true,
        score: 100,
        remote: true,
    };
    let length = extent.length();
    let opened =
        BlobReader::open(client, extent, addresses.iter().map(volume).collect(), 0..length);
    let pieces = opened.map(|reader| {
        stream::try_unfold((reader, 0), move |(mut reader, offset)| async move {
            let size = PIECE_BYTES.min(length - offset);
            Ok(if size == 0 {
                None
            } else {
                Some((reader.read(offset, size).await?, (reader, offset + size)))
            })
        })
    });
    std::future::ready(pieces).try_flatten_stream()
}
