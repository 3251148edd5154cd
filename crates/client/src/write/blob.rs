//! Writes the chunks of one prepared blob.

use crate::{
    Error,
    memory::TransferWindow,
    rpc::{container_handle::ContainerHandle, context::ClientContext},
    write::{
        metachunk::{Relocation, WriteContext},
        orphans::OrphanGuard,
        prepare::{MetadataPlacer, PreparedBlob},
        restart::{Backoff, RewindableSource},
        source::Source,
        writer::{
            BATCHES_IN_FLIGHT, DataWriter, FRAME_BATCHES_IN_FLIGHT, MetachunkPlacer,
            SOURCE_STALL_TIMEOUT, WriteSpec, WrittenData, window_bytes,
        },
    },
};
use model::{Administrative, BlobId, ErrorCause, ObjectName};
use std::sync::Arc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The write of a source to a prepared blob.
pub(crate) struct BlobWrite<'a> {
    pub(crate) client: &'a Arc<ClientContext>,
    pub(crate) handle: &'a ContainerHandle,
    pub(crate) object: &'a ObjectName,
    pub(crate) prepared: &'a PreparedBlob,
    /// The value of the `content` field in the chunks' footers.
    pub(crate) content: BlobId,
    pub(crate) orphans: &'a Arc<OrphanGuard>,
    /// Whether the write replaces more data than it adds, as in a truncation. Quotas then do not apply.
    pub(crate) shrinks: bool,
}

impl BlobWrite<'_> {
    /// Writes the whole source, and starts again while the servers are too busy for a new upload. After an error, none
    /// of the chunks is usable.
    pub(crate) async fn run(self, source: Source, md5: bool) -> Result<WrittenData, Error> {
        if !self.client.chunk_servers.waits_for_busy_servers() {
            return self.relocating_writer(source.size, md5)?.write(source).await;
        }
        Box::pin(self.run_with_restarts(source, md5)).await
    }

    async fn run_with_restarts(&self, source: Source, md5: bool) -> Result<WrittenData, Error> {
        let (metadata, size) = (&self.handle.metadata, source.size);
        let source = RewindableSource::new(source, window_bytes(self.prepared.policy.method));
        let mut backoff = Backoff::new(metadata);
        let mut writer = self.relocating_writer(size, md5)?;
        loop {
            let error = match writer.write(source.attempt()).await {
                Err(error) if error.is(ErrorCause::Overloaded) => error,
                outcome => return outcome,
            };
            if !source.rewind() {
                return Err(error);
            }
            let Some(pause) = backoff.next_pause(metadata) else { return Err(error) };
            self.orphans.discard(self.prepared.blob);
            tokio::time::sleep(pause).await;
            writer = self.relocating_writer(size, md5)?;
            writer.forget_placements();
        }
    }

    /// Creates a writer that moves to other volumes when one fails.
    fn relocating_writer(&self, length: Option<u64>, md5: bool) -> Result<DataWriter, Error> {
        let prepared = self.prepared;
        let placer = MetadataPlacer {
            // Pin the policy: a size that has become known must not select another one in the middle of the object.
            policy: Some(prepared.policy.name.clone()),
            blob: prepared.blob.0.to_vec(),
            upload_token: prepared.upload_token.clone(),
            shrinks: self.shrinks,
            ..MetadataPlacer::new(self.handle)
        };
        let quorum = prepared.policy.method.quorum();
        let metadata = self.handle.metadata.clone();
        let policy = prepared.policy.name.clone();
        // The cached map may still list a volume as down that has returned, so liveness does not count.
        let volumes = move || {
            let Some(map) = metadata.known_map() else { return Vec::new() };
            let pool = map.pool_of(&policy);
            let usable = pool.iter().filter(|volume| volume.administrative == Administrative::In);
            usable.map(|volume| (volume.id, volume.address.clone())).collect()
        };
        let relocation =
            Relocation { readable_from: prepared.policy.method.data(), volumes: Box::new(volumes) };
        self.writer(Arc::new(placer), length, md5, quorum, Some(relocation))
    }

    /// Creates a writer that calls `placer` once the prepared placements are used up.
    pub(crate) fn writer(
        &self,
        placer: Arc<dyn MetachunkPlacer>,
        length: Option<u64>,
        md5: bool,
        quorum: usize,
        relocation: Option<Relocation>,
    ) -> Result<DataWriter, Error> {
        let prepared = self.prepared;
        let spec = WriteSpec {
            account: self.handle.account.clone(),
            container: self.handle.container.clone(),
            object: self.object.clone(),
            content: self.content,
            policy: prepared.policy.clone(),
            hashers: md5.then(|| self.client.hashers()),
            length,
            quota: prepared.quota.clone(),
            stall_timeout: SOURCE_STALL_TIMEOUT,
            compresses: prepared.compresses,
            // The packer reads its packs back.
            verifies_frames: self.shrinks || (relocation.is_none() && !prepared.blob.is_pack()),
        };
        let context = WriteContext {
            servers: self.client.chunk_servers.for_account(&self.handle.account),
            counters: self.client.counters.clone(),
            orphans: self.orphans.clone(),
            blob: prepared.blob,
            quorum,
            window: TransferWindow::new(BATCHES_IN_FLIGHT),
            frame_window: TransferWindow::new(FRAME_BATCHES_IN_FLIGHT),
            relocation,
            disturbed: Default::default(),
            failed: CancellationToken::new(),
            error: Default::default(),
        };
        let memory = self.client.memory.clone();
        let placed = prepared.placements.clone();
        DataWriter::new(spec, Arc::new(context), placer, memory, placed)
    }
}

impl ContainerHandle {
    /// Runs one stage of a write, and fails with [`Error::DeadlineReached`] if the deadline passes.
    pub(crate) async fn within_deadline<T>(
        &self,
        stage: &'static str,
        work: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let Some(deadline) = self.metadata.absolute_deadline() else { return work.await };
        let deadline_error = || Error::DeadlineReached { stage };
        match tokio::time::timeout_at(deadline, work).await {
            Ok(Err(Error::Unavailable(_))) if Instant::now() >= deadline => Err(deadline_error()),
            Ok(outcome) => outcome,
            Err(_) => Err(deadline_error()),
        }
    }

    /// Makes the first call of a write. With `autocreate`, creates a missing container and retries.
    pub(crate) async fn with_autocreate<T, Fut>(
        &self,
        autocreate: bool,
        call: impl Fn() -> Fut,
    ) -> Result<T, Error>
    where
        Fut: Future<Output = Result<T, Error>>,
    {
        match call().await {
            Err(Error::NoSuchContainer(_) | Error::NoSuchAccount(_)) if autocreate => {
                self.create_container().await?;
                call().await
            }
            other => other,
        }
    }
}
