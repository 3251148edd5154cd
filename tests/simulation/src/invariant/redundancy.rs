//! Lost chunks are rebuilt: part of invariant 8.
//!
//! Checked after faults have stopped, lost volumes are marked out, each server has verified its chunks, and the queues
//! are empty. Every metachunk of every version and pack must then have a valid chunk at each position, all on different
//! volumes.

use crate::{
    invariant::convergence::partitions, layouts::read_layouts, machine::Machine, observer::Observer,
};
use bytes::Bytes;
use kvstore::Store;
use model::{ChunkName, Extent};
use state::{Failure, read};
use std::collections::BTreeSet;
use stripe::ChunkVerifier;

/// Describes the first metachunk that lacks full redundancy, if any.
pub fn check(machines: &[Machine], observer: &Observer) -> Option<String> {
    let check_all = || {
        for replicas in partitions(machines).values() {
            let view = replicas[0].1.snapshot();
            for pack in read::packs(&*view, None, usize::MAX)? {
                if let Some(fault) = check_extent(&pack.extent, observer) {
                    return Ok(Some(format!("pack {}: {fault}", pack.extent.blob)));
                }
            }
            for ((name, version), layout) in read_layouts(&*view)? {
                let mut extents = layout.object.extents().iter();
                if let Some(fault) = extents.find_map(|extent| check_extent(extent, observer)) {
                    return Ok(Some(format!("version {version} of {name}: {fault}")));
                }
            }
        }
        Ok(None)
    };
    check_all().unwrap_or_else(|error: Failure| Some(format!("cannot read the metadata: {error}")))
}

fn check_extent(extent: &Extent, observer: &Observer) -> Option<String> {
    for (number, metachunk) in (0u32..).zip(&extent.metachunks) {
        let mut volumes = BTreeSet::new();
        for (position, volume) in (0u8..).zip(&metachunk.volumes) {
            let chunk = extent.chunk_name(number, position)?;
            let Some(volume) = *volume else {
                return Some(format!("{chunk} is on no volume"));
            };
            if !volumes.insert(volume) {
                return Some(format!(
                    "{chunk} is on volume {volume}, with another chunk of the same metachunk"
                ));
            }
            let verified =
                observer.read_chunk(volume, &chunk).and_then(|bytes| verify(&chunk, extent, bytes));
            if let Err(error) = verified {
                return Some(format!("{chunk} on volume {volume}: {error}"));
            }
        }
    }
    None
}

/// Verifies the bytes of a chunk of an extent.
pub fn verify(chunk: &ChunkName, extent: &Extent, bytes: Vec<u8>) -> Result<(), String> {
    let mut verifier = ChunkVerifier::new(chunk, extent.origin);
    verifier.push(Bytes::from(bytes)).map_err(|error| error.to_string())?;
    verifier.finish().map(drop).map_err(|error| error.to_string())
}
