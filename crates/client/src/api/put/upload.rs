//! The steps of an upload. A small object is buffered and sent inline; others are prepared, written and committed.

use super::{PutSettings, Stored};
use crate::{
    Error,
    counters::Counters,
    timings::StageTimer,
    write::{
        blob::BlobWrite,
        commit::{CommitOutcome, PendingCommit, WriteOutcome},
        finalize::{AtEndCallback, ExpectedHash, Uploaded, apply_at_end},
        inline::SmallWrite,
        orphans::OrphanGuard,
        prepare::{MetadataPlacer, PreparedBlob},
        source::Source,
        writer::WrittenData,
    },
};
use bytes::Bytes;
use futures::future::BoxFuture;
use model::{Description, Policy, Rules};
use multimd5::Md5;
use proto::v1::CommitMode;
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;

/// If the source of a small object takes longer than this to read, the upload is prepared like a large one. That binds
/// it to the container's incarnation, so it cannot land in a later container of the same name.
const SLOW_SOURCE_AFTER: Duration = Duration::from_secs(1);

const READ_STAGE: &str = "reading the source";

/// The values that an upload needs after its last byte.
struct UploadFinalizer {
    description: Description,
    expected: Option<ExpectedHash>,
    at_end: Option<AtEndCallback>,
    timer: StageTimer,
}

impl PutSettings {
    pub(super) async fn run(
        mut self,
        mut source: Source,
        at_end: Option<AtEndCallback>,
    ) -> Result<Stored, Error> {
        self.check(at_end.is_some())?;
        let description = self.options.build_description(std::mem::take(&mut self.properties));
        description.check()?;
        let expected = self.etag.as_deref().map(ExpectedHash::parse).transpose()?;
        self.md5 |= matches!(expected, Some(ExpectedHash::Md5(_)));
        let timer = StageTimer::start(self.timings.clone());
        let mut finalizer = UploadFinalizer { description, expected, at_end, timer };
        self.handle.metadata.map().await?;
        finalizer.timer.end_stage(|s| &mut s.resolve);
        if source.size.is_none() {
            source = self.handle.within_deadline(READ_STAGE, self.with_known_size(source)).await?;
        }
        let inline_limit = self.handle.metadata.inline_limit(self.handle.route());
        let may_be_small =
            !self.is_append() && !self.as_chunks && inline_limit.accepts(source.size.unwrap_or(0));
        if may_be_small && source.size.is_some() && !self.check_first {
            finalizer.timer.end_stage(|s| &mut s.prepare);
            return self.write_small(source, 0, finalizer).await;
        }
        let prepared = self.prepare(source.size).await?;
        finalizer.timer.end_stage(|s| &mut s.prepare);
        if may_be_small && source.size.is_none() {
            source = self
                .handle
                .within_deadline(READ_STAGE, source.read_ahead(inline_limit.limit))
                .await?;
        }
        match may_be_small && source.size.is_some() {
            true => self.write_small(source, prepared.incarnation, finalizer).await,
            false => Box::pin(self.write_chunks(source, &prepared, finalizer)).await,
        }
    }

    fn is_append(&self) -> bool {
        self.options.mode == CommitMode::Append
    }

    /// Rejects options that the commit could not honor.
    fn check(&self, at_end: bool) -> Result<(), Error> {
        let is_plain =
            self.options.are_plain() && !at_end && self.handle.rules != Some(Rules::Swift);
        if self.options.mode == CommitMode::Append && !is_plain {
            return Err(Error::invalid(
                "an append does not support a description, conditions, a lock, protection, a \
                 cause, `at_end`, `repeatable` or Swift's rules: use a precondition, and \
                 describe or lock the object afterwards",
            ));
        }
        self.options.check()
    }

    /// If the policy depends on the size, reads ahead far enough to determine whether the object is below the
    /// threshold.
    async fn with_known_size(&self, source: Source) -> Result<Source, Error> {
        let map = self.handle.metadata.map().await?;
        let is_candidate =
            |policy: &&Policy| self.policy.as_ref().is_none_or(|p| *p == policy.name);
        let small_object_rules =
            map.policies.iter().filter(is_candidate).filter_map(|p| p.small.as_ref());
        let threshold = small_object_rules.map(|s| s.bytes).max();
        match threshold {
            Some(threshold) => source.read_ahead(threshold).await,
            None => Ok(source),
        }
    }

    fn prepare(&self, size: Option<u64>) -> BoxFuture<'_, Result<PreparedBlob, Error>> {
        let placer = MetadataPlacer {
            policy: self.policy.clone(),
            size,
            object: (!self.is_append()).then(|| self.object.clone()),
            append_to: self.is_append().then(|| self.object.clone()),
            ..MetadataPlacer::new(&self.handle)
        };
        Box::pin(async move { placer.begin(self.autocreate).await })
    }

    /// Stores a source whose size is known and small. `incarnation` identifies the container that the upload was
    /// prepared for, and is 0 if it was not prepared.
    async fn write_small(
        &self,
        source: Source,
        mut incarnation: u64,
        mut finalizer: UploadFinalizer,
    ) -> Result<Stored, Error> {
        let size = source.size.unwrap_or(0);
        let (bytes, hash) = {
            let mut reading =
                std::pin::pin!(self.handle.within_deadline(READ_STAGE, source.read_all(size)));
            match timeout(SLOW_SOURCE_AFTER, &mut reading).await {
                Ok(data) => data?,
                Err(_) => {
                    if incarnation == 0 {
                        incarnation = self.prepare(Some(size)).await?.incarnation;
                    }
                    reading.await?
                }
            }
        };
        let md5 = self.md5.then(|| md5_of(&bytes));
        let mut written =
            WrittenData { metachunks: Vec::new(), size, hash, md5, failures: Vec::new() };
        let uploaded = finalizer.verify(&mut written)?;
        let commit = self.build_commit(incarnation, uploaded, finalizer.description);
        let outcome = SmallWrite::new(&self.client, commit, bytes, self.autocreate).run().await;
        finalizer.timer.end_stage(|s| &mut s.commit);
        Ok(self.finish(uploaded, outcome?))
    }

    async fn write_chunks(
        &self,
        source: Source,
        prepared: &PreparedBlob,
        mut finalizer: UploadFinalizer,
    ) -> Result<Stored, Error> {
        let Self { client, handle, object, .. } = self;
        let orphans = &Arc::new(OrphanGuard::new(client.chunk_servers.clone()));
        let outcome = async {
            let content = self.options.encryption_mark().apply(prepared.blob);
            let policy = prepared.policy.name.clone();
            let blob_write =
                BlobWrite { client, handle, object, prepared, content, orphans, shrinks: false };
            let mut written =
                handle.within_deadline("writing", blob_write.run(source, self.md5)).await?;
            let uploaded = finalizer.verify(&mut written)?;
            let commit = PendingCommit {
                blobs: &[prepared.blob],
                policy: Some(&policy),
                ..self.build_commit(prepared.incarnation, uploaded, finalizer.description)
            };
            let WrittenData { metachunks, size, failures, .. } = written;
            let extents = Vec::from_iter((size > 0).then(|| prepared.extent(metachunks)));
            let committed = commit.run(extents, orphans).await;
            finalizer.timer.end_stage(|s| &mut s.commit);
            Ok(self.finish(uploaded, WriteOutcome { committed: committed?, policy, failures }))
        }
        .await;
        if outcome.is_err() {
            orphans.clean_up().await;
        }
        outcome
    }

    /// Builds the commit. The caller fills in the blobs.
    fn build_commit(
        &self,
        incarnation: u64,
        uploaded: Uploaded,
        description: Description,
    ) -> PendingCommit<'_> {
        PendingCommit {
            handle: &self.handle,
            incarnation,
            object: &self.object,
            options: &self.options,
            description,
            blobs: &[],
            size: uploaded.size,
            hash: Some(uploaded.hash),
            md5: uploaded.md5,
            policy: self.policy.as_ref(),
        }
    }

    fn finish(&self, Uploaded { size, hash, md5 }: Uploaded, outcome: WriteOutcome) -> Stored {
        let CommitOutcome { changed, content, tolerance, dropped, is_inline: waiting } =
            outcome.committed;
        Counters::add(&self.client.counters.bytes_written, size);
        Stored {
            content,
            version: changed.version,
            id: changed.id,
            time: changed.time,
            size,
            total: changed.size,
            hash,
            md5: md5.map(hex::encode),
            policy: outcome.policy,
            tolerance,
            dropped,
            waiting,
            failures: outcome.failures,
        }
    }
}

impl UploadFinalizer {
    /// Verifies the data against the expected hash, and adds the values from the `at_end` callback to the metadata.
    fn verify(&mut self, written: &mut WrittenData) -> Result<Uploaded, Error> {
        self.timer.end_stage(|s| &mut s.upload);
        if let Some(expected) = &self.expected {
            expected.check(written)?;
        }
        if let Some(at_end) = self.at_end.take() {
            apply_at_end(at_end, written, &mut self.description)?;
        }
        Ok(Uploaded { size: written.size, hash: written.hash, md5: written.md5 })
    }
}

/// Computes the MD5 on this thread: waking a hasher thread would cost more than hashing a small object.
fn md5_of(bytes: &Bytes) -> [u8; 16] {
    let mut md5 = Md5::new();
    md5.update(bytes);
    md5.finish()
}
