//! The steps of an upload. A small object is buffered and sent inline; others are prepared, written and committed.

use super::{PutSettings, Stored};
use crate::{
    Error,
    counters::Counters,
    timings::StageTimer,
    write::{
        blob::BlobWrite,
        commit::{CommitOutcome, PendingCommit, WriteOutcome},
        encrypt::{PlaintextSlot, default_key, encrypt, needs_encryption},
        finalize::{AtEndCallback, CommitGate, ExpectedHash, Uploaded, apply_at_end, md5_of},
        inline::SmallWrite,
        orphans::OrphanGuard,
        prepare::{MetadataPlacer, PreparedBlob},
        source::Source,
        writer::WrittenData,
    },
};
use cipher::StreamKey;
use futures::future::BoxFuture;
use model::{Description, FooterMark, Policy, Rules};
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
    gate: Option<CommitGate>,
    /// Set if the library encrypts the source.
    plaintext: Option<PlaintextSlot>,
    timer: StageTimer,
}

impl PutSettings {
    pub(super) async fn run(
        mut self,
        mut source: Source,
        at_end: Option<AtEndCallback>,
        gate: Option<CommitGate>,
    ) -> Result<Stored, Error> {
        self.check(at_end.is_some())?;
        let description = self.options.build_description(std::mem::take(&mut self.properties));
        description.check()?;
        let expected = self.etag.as_deref().map(ExpectedHash::parse).transpose()?;
        self.md5 |= matches!(expected, Some(ExpectedHash::Md5(_)));
        let timer = StageTimer::start(self.timings.clone());
        let mut finalizer =
            UploadFinalizer { description, expected, at_end, gate, plaintext: None, timer };
        self.handle.metadata.map().await?;
        if let Some(key_source) = &self.key_source {
            let generate = || key_source.generate(&self.handle, &self.object);
            let key = Box::pin(self.handle.with_autocreate(self.autocreate, generate)).await?;
            source = self.encrypt(source, key, &mut finalizer);
        }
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
        let prepared = match self.prepare(source.size, self.options.is_encrypted()).await {
            Err(error) if self.should_encrypt_after(&error) => {
                let key = Box::pin(default_key(&self.handle, &self.object)).await?;
                source = self.encrypt(source, key, &mut finalizer);
                self.prepare(source.size, true).await?
            }
            prepared => prepared?,
        };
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

    fn should_encrypt_after(&self, error: &Error) -> bool {
        needs_encryption(error) && !self.is_append() && !self.options.is_encrypted()
    }

    /// Makes this an encrypted upload, and returns the source of its ciphertext.
    fn encrypt(
        &mut self,
        source: Source,
        key: StreamKey,
        finalizer: &mut UploadFinalizer,
    ) -> Source {
        self.options.protection.get_or_insert_default().encryption = Some(key.sealed.clone());
        // The MD5 of the plaintext takes the place of the writer's.
        self.md5 = false;
        let with_hash = matches!(finalizer.expected, Some(ExpectedHash::Blake3(_)));
        let (source, plaintext) = encrypt(&self.client, source, key, with_hash);
        finalizer.plaintext = Some(plaintext);
        source
    }

    /// Rejects options that the commit could not honor.
    fn check(&self, at_end: bool) -> Result<(), Error> {
        if self.is_append() && self.key_source.is_some() {
            return Err(Error::invalid("an append cannot be encrypted: upload the whole object"));
        }
        let is_plain =
            self.options.are_plain() && !at_end && self.handle.rules != Some(Rules::Swift);
        if self.options.mode == CommitMode::Append && !is_plain {
            return Err(Error::invalid(
                "an append does not support a description, conditions but one `Condition::Latest`, \
                 a lock, protection, a cause, `at_end`, `repeatable` or Swift's rules: describe or \
                 lock the object afterwards",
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

    fn prepare(
        &self,
        size: Option<u64>,
        encrypted: bool,
    ) -> BoxFuture<'_, Result<PreparedBlob, Error>> {
        let placer = MetadataPlacer {
            policy: self.policy.clone(),
            size,
            encrypted,
            object: (!self.is_append()).then(|| self.object.clone()),
            append_to: self.is_append().then(|| self.object.clone()),
            shrinks: self.options.moved_from.is_some(),
            ..MetadataPlacer::new(&self.handle)
        };
        Box::pin(async move { placer.begin(self.autocreate).await })
    }

    /// Stores a source whose size is known and small. `incarnation` identifies the container that the upload was
    /// prepared for, and is 0 if it was not prepared.
    async fn write_small(
        &mut self,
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
                        // Leave default encryption to the commit, when the bytes are in memory.
                        incarnation = self.prepare(Some(size), true).await?.incarnation;
                    }
                    reading.await?
                }
            }
        };
        let md5 = self.md5.then(|| md5_of(&bytes));
        let written = WrittenData { metachunks: Vec::new(), size, hash, md5, failures: Vec::new() };
        let mut uploaded = finalizer.verify(&written)?;
        finalizer.pass_gate().await?;
        let (mut bytes, mut description) = (bytes, std::mem::take(&mut finalizer.description));
        // The second round, if there is one, is encrypted.
        loop {
            let commit = self.build_commit(incarnation, bytes.len() as u64, uploaded, description);
            let mut write = SmallWrite::new(&self.client, commit, bytes, self.autocreate);
            let outcome = write.run().await;
            if !outcome.as_ref().is_err_and(|error| self.should_encrypt_after(error)) {
                finalizer.timer.end_stage(|s| &mut s.commit);
                return Ok(self.finish(uploaded, outcome?));
            }
            (bytes, description) = write.into_input();
            let key = Box::pin(default_key(&self.handle, &self.object)).await?;
            uploaded.md5.get_or_insert_with(|| md5_of(&bytes));
            let source = self.encrypt(bytes.into(), key, &mut finalizer);
            (bytes, uploaded.hash) = source.read_all(cipher::stored_size(size)).await?;
        }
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
            let mut content = self.options.encryption_mark().apply(prepared.blob);
            if self.is_append() {
                content = FooterMark::Piece.apply(content);
            }
            let policy = prepared.policy.name.clone();
            let blob_write =
                BlobWrite { client, handle, object, prepared, content, orphans, shrinks: false };
            let written =
                handle.within_deadline("writing", blob_write.run(source, self.md5)).await?;
            let uploaded = finalizer.verify(&written)?;
            finalizer.pass_gate().await?;
            let commit = PendingCommit {
                blobs: &[prepared.blob],
                policy: Some(&policy),
                ..self.build_commit(
                    prepared.incarnation,
                    written.size,
                    uploaded,
                    finalizer.description,
                )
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
        stored_size: u64,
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
            size: stored_size,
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
    fn verify(&mut self, written: &WrittenData) -> Result<Uploaded, Error> {
        self.timer.end_stage(|s| &mut s.upload);
        let plaintext = self.plaintext.as_ref().map(PlaintextSlot::get).transpose()?;
        let mut uploaded = Uploaded::of(written, plaintext);
        if let Some(expected) = &self.expected {
            let hash = plaintext.and_then(|clear| clear.hash).unwrap_or(uploaded.hash);
            expected.check(hash, uploaded.md5)?;
        }
        if let Some(at_end) = self.at_end.take() {
            apply_at_end(at_end, &mut uploaded, &mut self.description)?;
        }
        Ok(uploaded)
    }

    async fn pass_gate(&mut self) -> Result<(), Error> {
        match self.gate.take() {
            Some(gate) => gate.await,
            None => Ok(()),
        }
    }
}
