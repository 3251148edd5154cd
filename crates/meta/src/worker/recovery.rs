//! After a restore: finds the chunks that moved since the backup, and counts those that it does not know.
//!
//! A backup names chunks where they were then. A pass lists all volumes, and has each row name the chunks that
//! are there now. Small contents that moved to packs which the backup does not know are packed anew. The pass
//! is repeated whenever another volume answers; a new leader begins it anew. Nothing is deleted meanwhile.

use super::{IDLE, Lead, compare::listing::Shelf, failed};
use crate::volumes::known;
use model::{
    Administrative, BlobId, ChunkName, ClusterMap, ContainerId, Error, ErrorKind, Label, Liveness,
    Recovery, RecoveryPass, Remains, SYSTEM_ACCOUNT, VolumeId,
};
use proto::v1;
use state::{
    Command,
    read::{self, Stray},
};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;
use work::{Meter, Next, Work};

/// A pass begins when no further volume has come for so long.
const GATHER: Duration = Duration::from_secs(3);

/// The time between passes while a pack cannot be read.
const RETRY: Duration = Duration::from_secs(30);

/// Rows in one command: each takes a kilobyte at most.
const COMMAND_ROWS: usize = 200;

/// Younger blobs that lack chunks are taken for uploads under way, in milliseconds. Whole ones count at any age: the
/// old nodes may have written until a moment ago.
const UPLOADING: u64 = 60_000;

pub(super) struct Adopter {
    lead: Lead,
    up: BTreeSet<VolumeId>,
    /// Since when these are up, or a pass has ended.
    since: Instant,
    /// The pass under way, and its next blob.
    walk: Option<(RecoveryPass, BlobId)>,
}

impl Work for Adopter {
    async fn step(&mut self, _: &Meter) -> Result<Next, Error> {
        let Some(recovery) = self.lead.partition.recovery() else { return Ok(IDLE) };
        let map = self.lead.node.0.registry.map()?;
        let Some((mut pass, from)) = self.walk.clone() else {
            let is_due = self.is_due(&map, &recovery);
            self.walk = is_due.then(|| {
                (RecoveryPass { volumes: self.up.clone(), ..RecoveryPass::default() }, BlobId::NONE)
            });
            return Ok(if self.walk.is_some() { Next::More } else { IDLE });
        };
        match self.lead.recover(&map, &recovery, &mut pass, from).await? {
            Some(next) => self.walk = Some((pass, next)),
            None => {
                tracing::info!(partition = %self.lead.partition.id(), ?pass, "the volumes are searched");
                self.lead.propose(Command::RecordRecovery(pass)).await?;
                self.lead.node.0.board.counts.note_change(self.lead.partition.id());
                (self.walk, self.since) = (None, Instant::now());
            }
        }
        Ok(Next::More)
    }
}

impl Adopter {
    pub(super) fn new(lead: Lead) -> Self {
        Self { lead, up: BTreeSet::new(), since: Instant::now(), walk: None }
    }

    fn is_due(&mut self, map: &ClusterMap, recovery: &Recovery) -> bool {
        let up =
            map.volumes.iter().filter(|it| it.liveness == Liveness::Up).map(|it| it.id).collect();
        if self.up != up {
            (self.up, self.since) = (up, Instant::now());
        }
        let is_wanted = match &recovery.pass {
            Some(last) => {
                !self.up.is_subset(&last.volumes)
                    || (last.unread_packs > 0 && self.since.elapsed() >= RETRY)
            }
            None => {
                !self.up.is_empty()
                    || map.volumes.iter().all(|it| it.administrative == Administrative::Out)
            }
        };
        is_wanted && self.since.elapsed() >= GATHER
    }
}

impl Lead {
    /// Looks at the next blobs, and answers the first one behind them.
    async fn recover(
        &self,
        map: &ClusterMap,
        recovery: &Recovery,
        pass: &mut RecoveryPass,
        from: BlobId,
    ) -> Result<Option<BlobId>, Error> {
        let volumes = map.volumes.iter().filter(|it| it.exists());
        let Some(held) = self.list(map, volumes, Shelf::Chunks, from).await else {
            return Ok(None);
        };
        pass.volumes.retain(|id| held.volumes.contains(id));
        let mut found = self.compare(held.clone()).await?;
        let adoptions =
            read::adoptions(&*self.partition.local(), &held, &found.strays).map_err(failed)?;
        if !adoptions.is_empty() {
            for rows in adoptions.chunks(COMMAND_ROWS) {
                self.propose(Command::Adopt(rows.to_vec())).await?;
            }
            found = self.compare(read::Held { to: found.next, ..held }).await?;
        }
        pass.chunks += found.seen.values().sum::<u64>();
        for (remains, chunks) in self.unclaimed(map, recovery, &found.strays).await? {
            pass.unclaimed += chunks;
            match self.search(&remains, recovery).await {
                Ok(containers) if self.is_any_locked(&containers)? => pass.locked += chunks,
                Ok(_) => {}
                Err(error) => {
                    tracing::warn!(blob = %remains.extent.blob, %error, "an unclaimed blob is not searched");
                    pass.unread_packs += 1;
                }
            }
        }
        for Stray { chunk, volume, .. } in &found.strays {
            if read::blob_owner(&*self.partition.local(), &chunk.blob).map_err(failed)?.is_some() {
                self.node.0.repairs.spares.add(*chunk, *volume);
            }
        }
        pass.missing += self.confirm_damage(&found.unlisted).await?.lost.len() as u64;
        Ok(found.next)
    }

    /// The blobs among strays that the backup does not know, each with the number of its chunks.
    pub(crate) async fn unclaimed(
        &self,
        map: &ClusterMap,
        recovery: &Recovery,
        strays: &[Stray],
    ) -> Result<Vec<(Remains, u64)>, Error> {
        let before =
            (recovery.began / 1000).max((self.log_time() / 1000).saturating_sub(UPLOADING));
        let (view, mut unclaimed) = (self.partition.local(), Vec::new());
        let strays: Vec<_> = strays.iter().map(|it| (it.chunk, it.volume)).collect();
        let blobs: Vec<_> = strays.chunk_by(|a, b| a.0.blob == b.0.blob).collect();
        for chunks in blobs {
            let is_old = chunks.iter().any(|(chunk, _)| chunk.write.millis() < before);
            if read::is_unclaimed(&*view, &chunks[0].0.blob, recovery).map_err(failed)? {
                let remains =
                    Remains::gather(chunks, |chunk, volume| self.label(map, chunk, volume)).await?;
                // A stored backup does not know itself.
                let is_of_users = |it: &Remains| {
                    it.extent.blob.is_pack() || it.label.account.as_str() != SYSTEM_ACCOUNT
                };
                let remains = remains.filter(|it| is_old || it.written().is_some());
                unclaimed.extend(remains.filter(is_of_users).map(|it| (it, chunks.len() as u64)));
            }
        }
        Ok(unclaimed)
    }

    async fn label(
        &self,
        map: &ClusterMap,
        chunk: ChunkName,
        volume: VolumeId,
    ) -> Result<Option<Label>, Error> {
        let request = v1::VerifyChunkRequest { volume: volume.0, chunk: chunk.to_string() };
        match self
            .node
            .ask_volume(
                known(map, volume)?,
                |mut it| async move { it.describe_chunk(request).await },
            )
            .await
        {
            Ok(answer) => answer.label.map(Label::try_from).transpose(),
            Err(error) if error.kind == ErrorKind::Unavailable => Err(error),
            Err(_) => Ok(None),
        }
    }

    /// Saves the small contents of the backup that are in a blob. Answers the containers of the other contents.
    async fn search(
        &self,
        blob: &Remains,
        recovery: &Recovery,
    ) -> Result<BTreeSet<ContainerId>, Error> {
        let Remains { label, extent } = blob;
        let recover =
            |only| self.node.recover_pack(&self.partition, extent.clone(), only, recovery.began);
        if extent.blob.is_pack() {
            blob.written().ok_or_else(|| {
                Error::unavailable("too few of its chunks are on the volumes that answer")
            })?;
            return recover(None).await;
        }
        // A small content gets chunks of its own for an append, and for an old client.
        let container = ContainerId::of(&label.account, &label.container);
        let small = read::small_content(&*self.partition.local(), &container, &label.object, None)
            .ok()
            .flatten();
        if let Some(content) = small.filter(|it| it.size == extent.length()) {
            recover(Some(content)).await?;
        }
        Ok([container].into())
    }

    fn is_any_locked(&self, containers: &BTreeSet<ContainerId>) -> Result<bool, Error> {
        for id in containers {
            let container =
                read::find_container(&*self.node.of_container(id)?.local(), id).map_err(failed)?;
            if container.is_some_and(|it| it.lock.is_some()) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
