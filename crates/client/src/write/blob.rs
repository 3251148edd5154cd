//! Writing what was prepared: the chunks of one blob.

use crate::{
    Error,
    client::Inner,
    container::Place,
    leftovers::Leftovers,
    metachunk_writer::WriteContext,
    prepare::{MetadataPlacer, Prepared},
    source::Source,
    writer::{Placer, SOURCE_STALL, Spec, Writer, Written},
};
use model::{BlobId, ObjectName};
use std::sync::Arc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// A body that is about to be written under the blob of a prepare.
pub(crate) struct Writing<'a> {
    pub(crate) client: &'a Arc<Inner>,
    pub(crate) place: &'a Place,
    pub(crate) object: &'a ObjectName,
    pub(crate) prepared: &'a Prepared,
    /// The content that the footers of its chunks name.
    pub(crate) content: BlobId,
    pub(crate) leftovers: &'a Arc<Leftovers>,
    /// It takes the place of more than it is.
    pub(crate) shrinks: bool,
}

impl Writing<'_> {
    /// Writes the whole source. After an error nothing of it is of use.
    pub(crate) async fn run(self, source: Source, md5: bool) -> Result<Written, Error> {
        let prepared = self.prepared;
        let placer = MetadataPlacer {
            // A size that is known by now must not choose another policy in mid-content.
            policy: Some(prepared.policy.name.clone()),
            blob: prepared.blob.0.to_vec(),
            upload: prepared.upload.clone(),
            shrinks: self.shrinks,
            ..MetadataPlacer::first(self.place)
        };
        self.writer(Arc::new(placer), source.size, md5)?.write(source).await
    }

    /// A writer that asks `placer` for the metachunks behind the prepared ones.
    pub(crate) fn writer(
        &self,
        placer: Arc<dyn Placer>,
        length: Option<u64>,
        md5: bool,
    ) -> Result<Writer, Error> {
        let prepared = self.prepared;
        let spec = Spec {
            account: self.place.account.clone(),
            container: self.place.container.clone(),
            object: self.object.clone(),
            content: self.content,
            policy: prepared.policy.clone(),
            md5: md5.then(|| self.client.hashers().md5()),
            length,
            stall: SOURCE_STALL,
        };
        let context = WriteContext {
            servers: self.client.servers.clone(),
            counters: self.client.counters.clone(),
            leftovers: self.leftovers.clone(),
            blob: prepared.blob,
            quorum: prepared.policy.method.quorum(),
            failed: CancellationToken::new(),
            error: Default::default(),
        };
        let memory = self.client.memory.clone();
        let placed = prepared.placed.clone();
        Writer::new(spec, Arc::new(context), placer, memory, placed)
    }
}

impl Place {
    /// Does a part of a write, unless its deadline passes meanwhile.
    pub(crate) async fn in_time<T>(
        &self,
        stage: &'static str,
        work: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let Some(end) = self.metadata.end() else { return work.await };
        let late = || Error::DeadlineReached { stage };
        match tokio::time::timeout_at(end, work).await {
            Ok(Err(Error::Unavailable(_))) if Instant::now() >= end => Err(late()),
            Ok(outcome) => outcome,
            Err(_) => Err(late()),
        }
    }

    /// Makes the first call of a write. With `autocreate`, a missing container is created for it.
    pub(crate) async fn with_container<T, Fut>(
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
