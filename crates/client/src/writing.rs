//! Writing what was prepared: the chunks of one blob.

use crate::{
    Error,
    client::Inner,
    container::Place,
    leftovers::Leftovers,
    metachunk_writer::WriteContext,
    prepare::{MetadataPlacer, Prepared},
    source::Source,
    writer::{SOURCE_STALL, Spec, Writer, Written},
};
use model::{BlobId, ObjectName};
use std::sync::Arc;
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
        let spec = Spec {
            account: self.place.account.clone(),
            container: self.place.container.clone(),
            object: self.object.clone(),
            content: self.content,
            policy: prepared.policy.clone(),
            md5: md5.then(|| self.client.hashers().md5()),
            length: source.size,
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
        let placer = MetadataPlacer {
            // A size that is known by now must not choose another policy in mid-content.
            policy: Some(prepared.policy.name.clone()),
            blob: prepared.blob.0.to_vec(),
            upload: prepared.upload.clone(),
            shrinks: self.shrinks,
            ..MetadataPlacer::first(self.place)
        };
        let memory = self.client.memory.clone();
        let placed = prepared.placed.clone();
        let writer = Writer::new(spec, Arc::new(context), Arc::new(placer), memory, placed)?;
        writer.write(source).await
    }
}
