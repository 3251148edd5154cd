//! What a pass that compresses stored data reads and proposes in one partition.

use super::reencode::PAGE_RECORDS;
use crate::{node::packer::PartitionHandle, worker::PartitionLeader};
use model::{BlobId, DataKind, Error, Extent, Stage, Worker, WorkerPass};
use state::read::{self, ChunkMapCursor};

impl PartitionHandle {
    /// A new pass, if an operator has requested one since the last began.
    pub fn requested_pass(&self) -> Result<Option<WorkerPass>, Error> {
        let requested = self.node.registry.settings().of(Worker::Reencode).requested;
        if requested == 0 {
            return Ok(None);
        }
        let last = self.read(|view| read::passes(view, Worker::Reencode))?.last;
        let began = self.partition.time(self.node.now()).as_micros();
        let is_due = last.is_none_or(|last| last.epoch < requested);
        Ok(is_due.then(|| WorkerPass::new(requested, began, Stage::Walk)))
    }

    /// Records a complete pass.
    pub async fn finish_pass(&self, pass: WorkerPass) -> Result<(), Error> {
        let mut passes = self.read(|view| read::passes(view, Worker::Reencode))?;
        passes.last = Some(pass);
        let leader = PartitionLeader { node: self.node.clone(), partition: self.partition.clone() };
        Ok(leader.save_passes(Worker::Reencode, &mut passes).await?)
    }

    /// Whether new data is compressed.
    pub fn compresses(&self) -> Result<bool, Error> {
        Ok(self.node.compresses(&*self.node.registry.goals()?))
    }

    /// Whether a version, a part or a pack still has this data.
    pub fn has_extent(&self, blob: &BlobId) -> Result<bool, Error> {
        Ok(self.read(|view| read::blob_extent(view, blob))?.is_some())
    }

    /// A page of all extents and packs that are in use, and the next cursor.
    pub async fn stored_data(
        &self,
        after: ChunkMapCursor,
    ) -> Result<(Vec<(Extent, DataKind)>, Option<ChunkMapCursor>), Error> {
        let partition = self.partition.clone();
        let scan = move || read::chunk_maps(&*partition.local_view(), &after, PAGE_RECORDS);
        let page = self.node.run_long_read(scan).await?;
        let kinds = page.uses.iter().map(|usage| usage.kind);
        let mut stored = Vec::from_iter(page.extents.into_iter().zip(kinds));
        stored.retain(|(extent, _)| !page.dropped_parts.contains(&extent.blob));
        Ok((stored, page.next))
    }
}
