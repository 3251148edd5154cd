//! After a restore: small contents that moved to a pack, or to chunks of their own, which the backup does not know.
//!
//! Their heads name a pack that may be gone. They are read from the unknown blob and packed anew, so no command
//! has to name old chunks.

use crate::{
    blobs::{Blobs, check_hash, policy_of},
    draft::Draft,
    format,
};
use bytes::Bytes;
use meta::packs::{Move, Purpose, SmallContent};
use model::{ContainerId, Error, Extent, SmallPlace};
use std::collections::BTreeSet;

/// Far more than a pack has. The length comes from footers.
const MAX_BYTES: u64 = 256 << 20;

pub(crate) async fn recover(
    blobs: &Blobs,
    blob: &Extent,
    only: Option<SmallContent>,
    restored: u64,
) -> Result<BTreeSet<ContainerId>, Error> {
    if blob.length() > MAX_BYTES {
        return Err(Error::invalid("it is too large for a pack"));
    }
    let (bytes, mut unknown) = (blobs.read_all(blob).await?, BTreeSet::new());
    let mut found = Vec::from_iter(
        only.filter(|it| check_hash(it, &bytes).is_ok()).map(|it| (it, bytes.clone())),
    );
    if blob.blob.is_pack() {
        for entry in format::directory(&bytes)? {
            let container = ContainerId::of(&entry.account, &entry.container);
            match blobs
                .door
                .content(&container, &entry.object, entry.version)?
                .filter(|it| it.hash == entry.hash)
            {
                Some(content) => found.push((content, slice(&bytes, &entry))),
                None => drop(unknown.insert(container)),
            }
        }
    }
    repack(blobs, found, restored).await?;
    Ok(unknown)
}

async fn repack(
    blobs: &Blobs,
    found: Vec<(SmallContent, Bytes)>,
    restored: u64,
) -> Result<(), Error> {
    let (door, mut draft, mut policy) = (&blobs.door, Draft::default(), None);
    for (content, bytes) in found {
        let SmallPlace::Packed { pack: named, .. } = content.at.place else { continue };
        let Some(named) = door.pack(&named)?.filter(|it| it.created < restored) else { continue };
        policy = Some(policy_of(&named.extent));
        draft.add(content, bytes);
    }
    let parts = draft.take_parts()?;
    let (Some(policy), Some((_, first))) = (policy, draft.contents().first()) else {
        return Ok(());
    };
    let written = blobs.write(door.begin(policy, Purpose::Pack).await?, first, None, parts).await?;
    let moves =
        draft.contents().iter().map(|(offset, it)| Move { from: it.at.clone(), offset: *offset });
    let (moves, extent): (Vec<_>, _) = (moves.collect(), written.extent().clone());
    let content_bytes = draft.contents().iter().map(|(_, it)| it.size).sum();
    written
        .conclude(async { Ok(door.store_pack(&extent, content_bytes, &moves).await? > 0) })
        .await
        .map(drop)
}

fn slice(pack: &Bytes, entry: &format::Entry) -> Bytes {
    pack.slice(entry.offset as usize..(entry.offset + entry.size) as usize)
}
