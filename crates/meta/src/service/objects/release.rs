//! Decides whether a user may delete a chunk.
//!
//! An uploader's capability to delete its chunks is still valid after the commit. So a chunk server asks here first,
//! and deletes only chunks that no version uses or can come to use.

use crate::{consensus::partition::RequestError, service::Services};
use model::{ChunkName, Error, ErrorKind, Subject, VolumeId};
use proto::v1;
use state::{Command, read};

impl Services {
    /// Succeeds if the chunk is *abandoned*: its upload was aborted, or was committed without it. An upload that is
    /// still open is aborted first. The abort leaves a *tombstone*, which forbids a commit.
    pub(crate) async fn release_chunk(
        &self,
        message: v1::ReleaseChunkRequest,
    ) -> Result<v1::Empty, RequestError> {
        let chunk: ChunkName = message.chunk.parse()?;
        let blob = chunk.blob;
        let id = self.node.partition_id(blob.slot())?;
        let Ok(partition) = self.node.partition(id) else {
            // Chunk servers do not know which replica set holds a partition, but they follow redirects.
            let holder = self.node.holders(id)?.into_iter().next();
            return Err(RequestError::NotLeader { leader: holder, proposed: false });
        };
        let mut view = partition.linearizable_view().await?;
        // Restored metadata lacks the commits since its backup, so a chunk may be in use without a record.
        if partition.recovery().is_some() || message.era != self.node.registry.generation()? {
            let why = "no chunk can be deleted during a recovery: see `cairn recovery show`";
            return Err(Error::new(ErrorKind::Conflict, Subject::Chunk, why).into());
        }
        let is_committed = read::blob_owner(&*view, &blob)?.is_some();
        let is_closed = is_committed || read::has_tombstone(&*view, &blob)?;
        if !is_closed {
            // The abort fails if a commit came first, and no commit can follow it.
            partition.propose(self.node.now(), None, Command::Abort { blob }).await?;
            view = partition.linearizable_view().await?;
        }
        if read::is_abandoned(&*view, chunk, VolumeId(message.volume))? {
            // A single node keeps copies of its metadata on the volumes. None of them may still need the chunk.
            self.node.copies.wait_before_deletion().await?;
            return Ok(v1::Empty {});
        }
        let why = format!("chunk {chunk} is committed: delete its object instead");
        Err(Error::new(ErrorKind::Denied, Subject::Chunk, why).into())
    }
}
