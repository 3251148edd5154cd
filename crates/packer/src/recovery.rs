//! Recovers small objects that moved to another pack, or to their own chunks, between a backup and its restore.
//!
//! Their restored version records reference an old pack that may no longer exist. Their data is in a newer blob, which
//! the restored metadata does not know. Recovery copies the objects into a new pack instead of adopting that blob.

use crate::{
    blobs::{BlobAccess, check_hash, policy_of},
    draft::PackDraft,
    format,
};
use bytes::Bytes;
use meta::packs::{BlobPurpose, PackMove, SmallObjectInfo};
use model::{ContainerId, Error, Extent, SmallPlace};
use std::collections::BTreeSet;

/// A sanity limit, far above the size of any pack. The length comes from chunk footers.
const MAX_BYTES: u64 = 256 << 20;

pub(crate) async fn recover(
    blobs: &BlobAccess,
    blob: &Extent,
    standalone_object: Option<SmallObjectInfo>,
    restored_at: u64,
) -> Result<BTreeSet<ContainerId>, Error> {
    if blob.length() > MAX_BYTES {
        return Err(Error::invalid("the blob is too large to be a pack"));
    }
    let (bytes, mut unknown_containers) = (blobs.read_all(blob).await?, BTreeSet::new());
    let mut recovered = Vec::from_iter(
        standalone_object
            .filter(|object| check_hash(object, &bytes).is_ok())
            .map(|object| (object, bytes.clone())),
    );
    if blob.blob.is_pack() {
        for entry in format::directory(&bytes)? {
            let container = ContainerId::of(&entry.account, &entry.container);
            match blobs
                .partition
                .small_object(&container, &entry.object, entry.version)?
                .filter(|object| object.hash == entry.hash)
            {
                Some(object) => recovered.push((object, slice(&bytes, &entry))),
                None => drop(unknown_containers.insert(container)),
            }
        }
    }
    repack(blobs, recovered, restored_at).await?;
    Ok(unknown_containers)
}

async fn repack(
    blobs: &BlobAccess,
    recovered: Vec<(SmallObjectInfo, Bytes)>,
    restored_at: u64,
) -> Result<(), Error> {
    let (partition, mut draft, mut policy) = (&blobs.partition, PackDraft::default(), None);
    for (object, bytes) in recovered {
        let SmallPlace::Packed { pack: referenced, .. } = object.at.location else { continue };
        let Some(referenced) =
            partition.pack(&referenced)?.filter(|pack| pack.created < restored_at)
        else {
            continue;
        };
        policy = Some(policy_of(&referenced.extent));
        draft.add(object, bytes);
    }
    let parts = draft.take_parts()?;
    let (Some(policy), Some((_, first))) = (policy, draft.objects().first()) else {
        return Ok(());
    };
    let written = blobs
        .write(partition.begin_blob(policy, BlobPurpose::Pack).await?, first, None, parts)
        .await?;
    let moves = draft
        .objects()
        .iter()
        .map(|(offset, object)| PackMove { from: object.at.clone(), offset: *offset });
    let (moves, extent): (Vec<_>, _) = (moves.collect(), written.extent().clone());
    let data_bytes = draft.objects().iter().map(|(_, object)| object.size).sum();
    written
        .commit_or_abort(async { Ok(partition.store_pack(&extent, data_bytes, &moves).await? > 0) })
        .await
        .map(drop)
}

fn slice(pack: &Bytes, entry: &format::PackEntry) -> Bytes {
    pack.slice(entry.offset as usize..(entry.offset + entry.size) as usize)
}
