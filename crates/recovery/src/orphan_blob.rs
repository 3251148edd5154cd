//! Reads blobs that no metadata references.

use super::segments::Segment;
use bytes::Bytes;
use client::{Client, pack::BlobReader};
use futures::{Stream, StreamExt, TryFutureExt, stream};
use model::{Error, Extent, VolumeId};
use proto::v1::VolumeRef;
use std::{collections::BTreeMap, ops::Range};

const PIECE_BYTES: u64 = 1 << 20;

/// The address of each volume's server.
pub type Addresses = BTreeMap<VolumeId, String>;

/// Reads an object's segments, verified and decoded like any object. The client must have a daemon's rights.
pub fn read(
    client: &Client,
    segments: &[Segment],
    addresses: &BTreeMap<VolumeId, String>,
) -> impl Stream<Item = Result<Bytes, Error>> + Send + use<> {
    let (client, addresses, segments) = (client.clone(), addresses.clone(), segments.to_vec());
    stream::iter(segments).flat_map(move |Segment { blob, start }| {
        read_range(&client, &blob.extent, start..blob.extent.length(), &addresses)
    })
}

/// Reads a range of one blob.
pub fn read_range(
    client: &Client,
    extent: &Extent,
    Range { start, end }: Range<u64>,
    addresses: &BTreeMap<VolumeId, String>,
) -> impl Stream<Item = Result<Bytes, Error>> + Send + use<> {
    // Any volume may be remote, so mark all as remote to get the longer timeout.
    let volume = |(id, address): (&VolumeId, &String)| VolumeRef {
        id: id.0,
        address: address.clone(),
        up: true,
        score: 100,
        remote: true,
        may_sleep: true,
    };
    let opened =
        BlobReader::open(client, extent, addresses.iter().map(volume).collect(), start..end);
    let pieces = opened.map(|reader| {
        stream::try_unfold((reader, start), move |(mut reader, offset)| async move {
            let size = PIECE_BYTES.min(end - offset);
            Ok(if size == 0 {
                None
            } else {
                Some((reader.read(offset, size).await?, (reader, offset + size)))
            })
        })
    });
    std::future::ready(pieces).try_flatten_stream()
}
