//! Making one pack: gather, write, read back, store.

use crate::{
    Config,
    blobs::Blobs,
    draft::Draft,
    wear::{self, Due},
};
use meta::packs::{Door, Move, Purpose, SmallContent, StoredPack};
use model::{BlobId, Error, Extent, Policy, SmallPlace};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

/// After this time a job reads no further pack: the partition's next contents wait for its end.
const READING: Duration = Duration::from_secs(10);

/// Waiting contents that are read and hashed before other tasks get their turn.
const READ_AT_ONCE: usize = 32;

/// The sources of a new pack.
pub(crate) struct Job {
    /// The definition that all its packs were written with.
    pub(crate) policy: Policy,
    pub(crate) purpose: Purpose,
    /// The numbers of waiting contents.
    pub(crate) waiting: Vec<u64>,
    /// Packs to empty. One that cannot be read or does not fit is left to a later review.
    pub(crate) packs: Vec<BlobId>,
    /// Thin packs, smallest first. Each joins only if as much was gathered before it.
    pub(crate) thin: Vec<BlobId>,
}

impl From<Due> for Job {
    fn from(Due { policy, packs, weight, makes_room }: Due) -> Self {
        let purpose = if makes_room { Purpose::MakeRoom { bytes: weight } } else { Purpose::Pack };
        Self { policy, purpose, waiting: Vec::new(), packs, thin: Vec::new() }
    }
}

impl Job {
    pub(crate) fn of_waiting(policy: Policy, waiting: Vec<u64>) -> Self {
        Self { policy, purpose: Purpose::Pack, waiting, packs: Vec::new(), thin: Vec::new() }
    }

    /// Answers the new pack, unless no content was left for it. After a success none of the job's contents
    /// waits, except damaged ones.
    pub(crate) async fn run(
        &self,
        blobs: &Blobs,
        config: &Config,
    ) -> Result<Option<BlobId>, Error> {
        let placing = blobs.door.begin(self.policy.clone(), self.purpose).await?;
        let mut draft = self.gather(blobs, config).await?;
        let parts = draft.take_parts()?;
        let Some((_, first)) = draft.contents().first() else { return Ok(None) };
        let written = blobs.write(placing, first, None, parts).await?;
        let extent = written.extent().clone();
        let storing = async {
            check_redundancy(&blobs.door, draft.contents(), &extent)?;
            store(&blobs.door, config, &extent, draft.contents()).await
        };
        let stored = written.conclude(storing).await?;
        if stored {
            count(draft.contents());
            let (partition, contents) = (blobs.door.id(), draft.contents().len());
            tracing::debug!(%partition, pack = %extent.blob, contents, "a pack is stored");
        }
        Ok(stored.then_some(extent.blob))
    }

    async fn gather(&self, blobs: &Blobs, config: &Config) -> Result<Draft, Error> {
        let mut draft = Draft::default();
        for numbers in self.waiting.chunks(READ_AT_ONCE) {
            for waiting in blobs.door.waiting_among(numbers)? {
                draft.add(waiting.content, waiting.bytes.0);
            }
            tokio::task::yield_now().await;
        }
        let (began, offered) = (Instant::now(), blobs.door.redundancy_for(&self.policy)?);
        for id in self.packs.iter().chain(&self.thin) {
            let Some(pack) = blobs.door.pack(id)? else { continue };
            if self.thin.contains(id) && wear::weight(&pack) > draft.weight() {
                continue;
            }
            // Waiting contents must not fail for a pack that cannot be replaced now.
            if self.purpose == Purpose::Pack
                && !offered.covers(blobs.door.redundancy_of(&pack.extent)?)
            {
                continue;
            }
            if let Err(error) = add_pack(&mut draft, blobs, config, &pack).await {
                tracing::warn!(pack = %id, %error, "a worn pack cannot be read: it is emptied later");
            }
            if began.elapsed() >= READING {
                break;
            }
        }
        Ok(draft)
    }
}

/// No pack is replaced by a weaker one: a store that is full or short of hosts or volumes mends nothing.
fn check_redundancy(
    door: &Door,
    contents: &[(u64, SmallContent)],
    new: &Extent,
) -> Result<(), Error> {
    let packs = contents.iter().filter_map(|(_, content)| match content.at.place {
        SmallPlace::Packed { pack, .. } => Some(pack),
        SmallPlace::Waiting { .. } => None,
    });
    let new = door.redundancy_of(new)?;
    for id in packs.collect::<BTreeSet<_>>() {
        if let Some(old) = door.pack(&id)?
            && !new.covers(door.redundancy_of(&old.extent)?)
        {
            return Err(Error::unavailable(format!(
                "pack {id} would have fewer chunks or hosts than before: add a volume, or bring one back"
            )));
        }
    }
    Ok(())
}

async fn add_pack(
    draft: &mut Draft,
    blobs: &Blobs,
    config: &Config,
    pack: &StoredPack,
) -> Result<(), Error> {
    let contents = blobs.door.pack_contents(&pack.extent.blob)?;
    if draft.has_room(&contents, config.pack_bytes) {
        let bytes = blobs.read(&pack.extent, &contents).await?;
        contents.into_iter().zip(bytes).for_each(|(content, bytes)| draft.add(content, bytes));
    }
    Ok(())
}

/// Tells the contents their new places, one command after the other, so that users' commands get between
/// them. Answers whether any content was moved.
async fn store(
    door: &Door,
    config: &Config,
    extent: &Extent,
    contents: &[(u64, SmallContent)],
) -> Result<bool, Error> {
    let content_bytes = contents.iter().map(|(_, content)| content.size).sum();
    let mut stored = false;
    for piece in contents.chunks(config.moves_per_command) {
        let moves: Vec<_> = piece
            .iter()
            .map(|(offset, it)| Move { from: it.at.clone(), offset: *offset })
            .collect();
        let moved = door.store_pack(extent, content_bytes, &moves).await?;
        if moved < moves.len() && any_waits(door, &moves)? {
            return Err(Error::unavailable(format!(
                "pack {} was closed before all its contents were moved",
                extent.blob
            )));
        }
        stored |= moved > 0;
    }
    Ok(stored)
}

fn any_waits(door: &Door, moves: &[Move]) -> Result<bool, Error> {
    let numbers = moves.iter().filter_map(|it| match it.from.place {
        SmallPlace::Waiting { number } => Some(number),
        SmallPlace::Packed { .. } => None,
    });
    Ok(!door.waiting_among(&numbers.collect::<Vec<_>>())?.is_empty())
}

fn count(contents: &[(u64, SmallContent)]) {
    let (mut waiting, mut packed) = (0, 0);
    for (_, content) in contents {
        match content.at.place {
            SmallPlace::Waiting { .. } => waiting += content.size,
            SmallPlace::Packed { .. } => packed += content.size,
        }
    }
    metrics::counter!("cairn_packs_written_total").increment(1);
    metrics::counter!("cairn_packed_bytes_total", "from" => "waiting").increment(waiting);
    metrics::counter!("cairn_packed_bytes_total", "from" => "pack").increment(packed);
}
