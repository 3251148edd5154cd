//! The steps of an upload: a small content is gathered and sent; others are prepared, written and
//! committed.

use super::{Stored, Upload};
use crate::{
    Error,
    commit::{Commit, Committed, NewVersion},
    counters::Counters,
    ending::{AtEnd, Expected, Uploaded, complete},
    leftovers::Leftovers,
    prepare::{MetadataPlacer, Prepared},
    small::SmallWrite,
    source::Source,
    timings::Stopwatch,
    writer::Written,
    writing::Writing,
};
use bytes::Bytes;
use checksum::Md5;
use futures::future::BoxFuture;
use model::{Description, Policy, Rules};
use proto::v1::CommitMode;
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;

/// A small content that takes longer to arrive is prepared like a large one. That binds it to the
/// container's incarnation, so it cannot end in a later container of the same name.
const PROMPT: Duration = Duration::from_secs(1);

const READING: &str = "reading the source";

/// The values that an upload needs after its last byte.
struct Closing {
    description: Description,
    expected: Option<Expected>,
    at_end: Option<AtEnd>,
    watch: Stopwatch,
}

impl Upload {
    pub(super) async fn run(
        mut self,
        mut source: Source,
        at_end: Option<AtEnd>,
    ) -> Result<Stored, Error> {
        self.check(at_end.is_some())?;
        let description = self.options.describe(std::mem::take(&mut self.properties));
        description.check()?;
        let expected = self.etag.as_deref().map(Expected::parse).transpose()?;
        self.md5 |= matches!(expected, Some(Expected::Md5(_)));
        let watch = Stopwatch::start(self.timings.clone());
        let mut closing = Closing { description, expected, at_end, watch };
        self.place.metadata.map().await?;
        closing.watch.lap(|s| &mut s.resolve);
        if source.size.is_none() {
            source = self.place.in_time(READING, self.with_known_size(source)).await?;
        }
        let intake = self.place.metadata.intake(self.place.route());
        let may_be_small =
            !self.appends() && !self.as_chunks && intake.takes(source.size.unwrap_or(0));
        if may_be_small && source.size.is_some() && !self.check_first {
            closing.watch.lap(|s| &mut s.prepare);
            return self.send_bytes(source, 0, closing).await;
        }
        let prepared = self.prepare(source.size).await?;
        closing.watch.lap(|s| &mut s.prepare);
        if may_be_small && source.size.is_none() {
            source = self.place.in_time(READING, source.read_ahead(intake.limit)).await?;
        }
        match may_be_small && source.size.is_some() {
            true => self.send_bytes(source, prepared.incarnation, closing).await,
            false => Box::pin(self.write_chunks(source, &prepared, closing)).await,
        }
    }

    fn appends(&self) -> bool {
        self.options.mode == CommitMode::Append
    }

    /// Refuses options that the commit could not honour.
    fn check(&self, at_end: bool) -> Result<(), Error> {
        let plain = self.options.are_plain() && !at_end && self.place.rules != Some(Rules::Swift);
        if self.options.mode == CommitMode::Append && !plain {
            return Err(Error::invalid(
                "an append takes no description, condition, lock, protection, cause or `at_end`, is not \
                 repeatable, and does not follow Swift's rules: use a precondition, and describe or \
                 lock the object afterwards",
            ));
        }
        self.options.check()
    }

    /// Where a policy treats small objects apart, reads ahead until the size is known to be
    /// small or not.
    async fn with_known_size(&self, source: Source) -> Result<Source, Error> {
        let map = self.place.metadata.map().await?;
        let may_be = |policy: &&Policy| self.policy.as_ref().is_none_or(|p| *p == policy.name);
        let small = map.policies.iter().filter(may_be).filter_map(|p| p.small.as_ref());
        let threshold = small.map(|s| s.bytes).max();
        match threshold {
            Some(threshold) => source.read_ahead(threshold).await,
            None => Ok(source),
        }
    }

    fn prepare(&self, size: Option<u64>) -> BoxFuture<'_, Result<Prepared, Error>> {
        let placer = MetadataPlacer {
            policy: self.policy.clone(),
            size,
            object: (!self.appends()).then(|| self.object.clone()),
            append_to: self.appends().then(|| self.object.clone()),
            ..MetadataPlacer::first(&self.place)
        };
        Box::pin(async move { placer.begin(self.autocreate).await })
    }

    /// Stores a source whose size is known and small. `incarnation` is 0 if nothing was prepared.
    async fn send_bytes(
        &self,
        source: Source,
        mut incarnation: u64,
        mut closing: Closing,
    ) -> Result<Stored, Error> {
        let size = source.size.unwrap_or(0);
        let (bytes, hash) = {
            let mut gathering = std::pin::pin!(self.place.in_time(READING, source.gather(size)));
            match timeout(PROMPT, &mut gathering).await {
                Ok(gathered) => gathered?,
                Err(_) => {
                    if incarnation == 0 {
                        incarnation = self.prepare(Some(size)).await?.incarnation;
                    }
                    gathering.await?
                }
            }
        };
        let md5 = self.md5.then(|| md5_of(&bytes));
        let mut written = Written { metachunks: Vec::new(), size, hash, md5, failures: Vec::new() };
        let uploaded = closing.verify(&mut written)?;
        let commit = self.commit(incarnation, uploaded, closing.description);
        let version = SmallWrite::new(&self.client, commit, bytes, self.autocreate).run().await;
        closing.watch.lap(|s| &mut s.commit);
        Ok(self.stored(uploaded, version?))
    }

    async fn write_chunks(
        &self,
        source: Source,
        prepared: &Prepared,
        mut closing: Closing,
    ) -> Result<Stored, Error> {
        let Self { client, place, object, .. } = self;
        let leftovers = &Arc::new(Leftovers::new(client.servers.clone()));
        let outcome = async {
            let (content, policy) = (prepared.blob, prepared.policy.name.clone());
            let writing =
                Writing { client, place, object, prepared, content, leftovers, shrinks: false };
            let mut written = place.in_time("writing", writing.run(source, self.md5)).await?;
            let uploaded = closing.verify(&mut written)?;
            let commit = Commit {
                blobs: &[prepared.blob],
                policy: Some(&policy),
                ..self.commit(prepared.incarnation, uploaded, closing.description)
            };
            let Written { metachunks, size, failures, .. } = written;
            let extents = Vec::from_iter((size > 0).then(|| prepared.extent(metachunks)));
            let committed = commit.run(extents, leftovers).await;
            closing.watch.lap(|s| &mut s.commit);
            Ok(self.stored(uploaded, NewVersion { committed: committed?, policy, failures }))
        }
        .await;
        if outcome.is_err() {
            leftovers.tidy().await;
        }
        outcome
    }

    /// The commit, without blobs.
    fn commit(&self, incarnation: u64, uploaded: Uploaded, description: Description) -> Commit<'_> {
        Commit {
            place: &self.place,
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

    fn stored(&self, Uploaded { size, hash, md5 }: Uploaded, version: NewVersion) -> Stored {
        let Committed { changed, content, tolerance, dropped, waiting } = version.committed;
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
            policy: version.policy,
            tolerance,
            dropped,
            waiting,
            failures: version.failures,
        }
    }
}

impl Closing {
    /// Checks the content and completes the description.
    fn verify(&mut self, written: &mut Written) -> Result<Uploaded, Error> {
        self.watch.lap(|s| &mut s.upload);
        if let Some(expected) = &self.expected {
            expected.check(written)?;
        }
        if let Some(at_end) = self.at_end.take() {
            complete(at_end, written, &mut self.description)?;
        }
        Ok(Uploaded { size: written.size, hash: written.hash, md5: written.md5 })
    }
}

/// Waking another thread would cost more than hashing a small content.
fn md5_of(bytes: &Bytes) -> [u8; 16] {
    let mut md5 = Md5::new();
    md5.update(bytes);
    md5.finish()
}
