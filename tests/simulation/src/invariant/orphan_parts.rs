//! 14. Each stored part, pack or re-encoded blob is referenced or deleted.
//!
//! When the cluster is idle, each chunk that ever belonged to a part or a pack still belongs to a version, an open
//! multipart upload or a pack, or has been removed from its disk. Invariants 3 and 4 ensure that none is removed too
//! early. The same holds for the old and the new chunks of each step of re-encoding.
//!
//! A restore loses the records of chunks that were written after the backup. Only garbage collection finds those, and it
//! skips a deleted blob until its tombstone expires. The membership scenario lets that time pass, and checks them then.

use crate::{
    invariant::convergence::{partitions, removed_volumes},
    machine::Machine,
    observer::Observer,
};
use kvstore::{Read, Store};
use model::{ChunkName, MAX_PARTS, VolumeId};
use state::{Failure, read};
use std::collections::BTreeSet;

/// Describes an orphan chunk that the deletion queue should have removed, if there is one.
pub fn check(machines: &[Machine], observer: &Observer) -> Option<String> {
    let (volume, chunk) =
        find(machines, observer).into_iter().find(|orphan| !observer.is_forgotten(orphan))?;
    Some(format!(
        "volume {volume} keeps chunk {chunk} of a deleted part or pack, or of a replaced blob"
    ))
}

/// All orphan chunks.
pub fn find(machines: &[Machine], observer: &Observer) -> BTreeSet<(VolumeId, ChunkName)> {
    let views: Vec<_> =
        partitions(machines).values().map(|replicas| replicas[0].1.snapshot()).collect();
    // A removed volume keeps its files until an operator wipes it.
    let mut lost = removed_volumes(machines);
    lost.extend(observer.lost_volumes());
    let mut chunks = observer.chunks_of_parts();
    chunks.retain(|(volume, chunk)| {
        !lost.contains(volume)
            && !views.iter().any(|view| matches!(is_in_use(&**view, chunk), Ok(true)))
            && observer.read_chunk(*volume, chunk).is_ok()
    });
    chunks
}

fn is_in_use(view: &dyn Read, chunk: &ChunkName) -> Result<bool, Failure> {
    if read::find_pack(view, &chunk.blob)?.is_some() {
        return Ok(true);
    }
    let Some(read::BlobOwner { container, object, part: Some(part), .. }) =
        read::blob_owner(view, &chunk.blob)?
    else {
        return Ok(read::find_chunk(view, chunk)?.is_some());
    };
    let listed = read::list_parts(view, &container, &object, &part.upload, 0, MAX_PARTS)?.parts;
    // A re-encoded part is still listed with its first blob.
    Ok(listed.iter().any(|entry| entry.blob.address(0) == chunk.blob.address(0))
        && read::find_chunk(view, chunk)?.is_some())
}
