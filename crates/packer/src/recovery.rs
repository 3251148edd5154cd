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
use model::{ContainerId, Error, Extent, Policy, PolicyName, SmallPlace};
use std::collections::{BTreeMap, BTreeSet};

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
    // Re-encoding may have gathered objects that have different policies in the backup.
    let mut drafts = BTreeMap::<PolicyName, (Policy, PackDraft)>::new();
    for (object, bytes) in recovered {
        if let SmallPlace::Packed { pack, .. } = object.at.location
            && let Some(referenced) = blobs.partition.pack(&pack)?
            && referenced.created.as_micros() < restored_at
        {
            let new_draft = || (policy_of(&referenced.extent), PackDraft::default());
            drafts.entry(object.policy.clone()).or_insert_with(new_draft).1.add(object, bytes);
        }
    }
    for (policy, draft) in drafts.into_values() {
        repack(blobs, policy, draft, blob).await?;
    }
    Ok(unknown_containers)
}

async fn repack(
    blobs: &BlobAccess,
    policy: Policy,
    mut draft: PackDraft,
    found: &Extent,
) -> Result<(), Error> {
    let (partition, parts) = (&blobs.partition, draft.take_parts()?);
    let Some((_, first)) = draft.objects().first() else { return Ok(()) };
    // The cluster may have become too small for the backup's code since the objects were re-encoded.
    let with_found_code = Policy { name: policy.name.clone(), ..policy_of(found) };
    let placer = match partition.begin_blob(policy, BlobPurpose::Pack).await {
        Err(_) if found.blob.is_pack() => {
            partition.begin_blob(with_found_code, BlobPurpose::Pack).await?
        }
        placer => placer?,
    };
    let written = blobs.write(placer, first, None, parts).await?;
    let moves = draft
        .objects()
        .iter()
        .map(|(offset, object)| PackMove { from: object.at.clone(), offset: *offset });
    let (moves, extent): (Vec<_>, _) = (moves.collect(), written.extent().clone());
    let data_bytes = draft.objects().iter().map(|(_, object)| object.size).sum();
    written
        .commit_or_abort(async {
            Ok(partition.store_pack(&extent, data_bytes, &moves, &[]).await? > 0)
        })
        .await
        .map(drop)
}

fn slice(pack: &Bytes, entry: &format::PackEntry) -> Bytes {
    pack.slice(entry.offset as usize..(entry.offset + entry.size) as usize)
}
