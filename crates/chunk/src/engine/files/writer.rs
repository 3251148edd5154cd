//! Writing a chunk from asynchronous code.

use super::{FileStore, temporary::TemporaryChunk};
use crate::{VolumeError, engine::ChunkWriter};
use async_trait::async_trait;
use bytes::Bytes;
use disk::{WorkKind, offload_as};
use model::ChunkName;
use std::sync::Arc;

pub(super) struct FileWriter {
    shared: Arc<FileStore>,
    name: ChunkName,
    state: FileState,
}

enum FileState {
    /// The first job creates the file.
    Absent,
    Created(TemporaryChunk),
    /// A job is running, or has failed.
    Taken,
}

impl FileWriter {
    pub(super) fn new(
        shared: Arc<FileStore>,
        name: ChunkName,
        temporary: Option<TemporaryChunk>,
    ) -> Self {
        Self { shared, name, state: temporary.map_or(FileState::Absent, FileState::Created) }
    }

    /// Runs blocking work on the temporary file. If this future is dropped, the file is dropped too, after work
    /// that has begun.
    async fn with_temporary<T: Send + 'static>(
        &mut self,
        kind: WorkKind,
        work: impl FnOnce(&FileStore, TemporaryChunk) -> Result<T, VolumeError> + Send + 'static,
    ) -> Result<T, VolumeError> {
        let (shared, name) = (self.shared.clone(), self.name);
        let state = std::mem::replace(&mut self.state, FileState::Taken);
        let job = move || {
            shared.health.catch_panic(|| match state {
                FileState::Absent => work(&shared, shared.begin_chunk(&name, 0)?),
                FileState::Created(temporary) => work(&shared, temporary),
                // The caller has continued after an error.
                FileState::Taken => Err(VolumeError::NotFound(name)),
            })
        };
        offload_as(kind, &*self.shared.disk, job).await
    }
}

#[async_trait]
impl ChunkWriter for FileWriter {
    async fn write(&mut self, slices: Vec<Bytes>) -> Result<(), VolumeError> {
        if slices.is_empty() {
            return Ok(());
        }
        let written = self.with_temporary(WorkKind::General, move |_, mut temporary| {
            temporary.append(&slices).map(|()| temporary)
        });
        self.state = FileState::Created(written.await?);
        Ok(())
    }

    async fn sync(&mut self) -> Result<(), VolumeError> {
        let synced = self.with_temporary(WorkKind::Commit, |_, mut temporary| {
            temporary.sync().map(|()| temporary)
        });
        self.state = FileState::Created(synced.await?);
        Ok(())
    }

    async fn commit(self: Box<Self>) -> Result<(), VolumeError> {
        self.finish(Vec::new()).await
    }

    async fn finish(mut self: Box<Self>, slices: Vec<Bytes>) -> Result<(), VolumeError> {
        let name = self.name;
        self.with_temporary(WorkKind::Commit, move |shared, mut temporary| {
            let is_whole = temporary.is_empty();
            if !slices.is_empty() {
                temporary.append(&slices)?;
            }
            if is_whole {
                return shared.commit_whole(temporary, &name, slices);
            }
            // The buffers are free for other requests during the sync.
            drop(slices);
            temporary.commit(&name)
        })
        .await
    }
}
