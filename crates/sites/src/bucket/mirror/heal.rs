//! Healing: a version that one site has lost beyond its parity comes back from the other.
//!
//! The site that receives the bytes compares them with its own hash, and replaces nothing else. So healing needs no order,
//! and may run beside the transfers of the queue.

use super::transfer::{ReplicaWriter, read};
use crate::{
    bucket::target::{JobError, Losses, SendError, data_ranges},
    stored_data::{self, HashedRange},
};
use futures::{StreamExt, stream};
use model::{FailureReason, ObjectEntry, ObjectName, Version, VersionDetails, VersionPosition};
use replication::{
    Session,
    wire::{DataRange, MAX_BATCH, MAX_CHECK_BYTES, MAX_READ_BYTES},
};
use std::collections::BTreeSet;
use tokio::time::Instant;
use transport::in_own_task;

/// Maximum number of versions of one bucket that are healed concurrently.
const CONCURRENT_VERSIONS: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Site {
    Source,
    Replica,
}

impl Site {
    fn name(self) -> &'static str {
        match self {
            Self::Source => "source",
            Self::Replica => "replica",
        }
    }
}

impl ReplicaWriter<'_> {
    /// Heals the versions that either site knows to be unreadable. No healing begins after the `deadline`.
    pub async fn heal_known_losses(self, deadline: Option<Instant>) -> Result<Losses, JobError> {
        loop {
            let here = self.source.lost().await?;
            let there = self.session.lost().await?;
            let count = here.len() + there.len();
            let may_have_more = here.len().max(there.len()) >= MAX_BATCH;
            let remaining = self.heal_all(here, there, deadline).await;
            if !may_have_more || remaining.len() == count {
                return Ok(Losses { remaining, includes_target: true });
            }
        }
    }

    /// Reads the data of versions at both sites, and heals the unreadable ones. Returns the names that stay unreadable.
    pub async fn read_data(
        self,
        versions: &[&VersionDetails],
    ) -> Result<Vec<ObjectName>, JobError> {
        let (here, there) = self.check_both_sites(versions).await?;
        let lost = BTreeSet::from_iter(here.iter().chain(&there).cloned());
        let mut remaining = self.heal_all(here, there, None).await;
        // Only a check that succeeds records a missing hash.
        let lacks_hash = |version: &&VersionDetails| {
            !stored_data::has_hash(&version.entry)
                && lost.contains(&version.position())
                && !remaining.contains(&version.entry.name)
        };
        let healed = Vec::from_iter(versions.iter().copied().filter(lacks_hash));
        let (here, there) = self.check_both_sites(&healed).await?;
        remaining.extend(here.into_iter().chain(there).map(|at| at.name));
        Ok(remaining)
    }

    /// The versions that the source cannot read, and those that the replica cannot.
    async fn check_both_sites(
        self,
        versions: &[&VersionDetails],
    ) -> Result<(Vec<VersionPosition>, Vec<VersionPosition>), JobError> {
        let ranges = data_ranges(versions);
        let here = self.source.stored_data().unreadable(ranges.clone());
        let (here, there) = futures::join!(here, check_replica(self.session, ranges));
        let here = here.map_err(|error| {
            JobError::retry(FailureReason::Other, &format!("cannot record a hash: {error}"))
        })?;
        Ok((here, there?))
    }

    /// Returns a name for each version that is not healed.
    async fn heal_all(
        self,
        here: Vec<VersionPosition>,
        there: Vec<VersionPosition>,
        deadline: Option<Instant>,
    ) -> Vec<ObjectName> {
        let mut lost = BTreeSet::from_iter(here.into_iter().map(|at| (at, Site::Source)));
        lost.extend(there.into_iter().map(|at| (at, Site::Replica)));
        let heal = |(at, site): (VersionPosition, Site)| async move {
            let is_late = deadline.is_some_and(|deadline| Instant::now() > deadline);
            if is_late {
                return Some(at.name);
            }
            let error = match Box::pin(self.heal_version(&at, site)).await {
                Ok(()) => {
                    tracing::info!(object = %at.name, version = %at.version, site = site.name(), "healed a lost version");
                    return None;
                }
                Err(SendError::Failed(failure) | SendError::Job(JobError::Retry(failure))) => {
                    failure.message
                }
                Err(SendError::Job(_)) => "the job has ended".to_owned(),
            };
            tracing::warn!(object = %at.name, version = %at.version, site = site.name(), error, "cannot heal a lost version");
            Some(at.name)
        };
        let heals = Vec::from_iter(lost.into_iter().map(heal));
        let results: Vec<_> = stream::iter(heals).buffered(CONCURRENT_VERSIONS).collect().await;
        results.into_iter().flatten().collect()
    }

    /// Replaces only the unreadable parts, so that two sites that have lost different parts both become whole.
    async fn heal_version(self, at: &VersionPosition, site: Site) -> Result<(), SendError> {
        let _slot = self.source.stream_slot().await;
        let stored = self.source.stored_data();
        let object = stored.open(at).await?;
        let entry = &object.object().entry;
        let has_hash = stored_data::has_hash(entry);
        for HashedRange { part, offset, length } in stored_data::hashed_ranges(&object).await? {
            let range = DataRange { at: at.clone(), offset, length };
            // A site's list of losses may be from a time when its volumes were down.
            let is_readable = match site {
                Site::Source => stored_data::check(&object, offset, length).await.is_ok(),
                Site::Replica => {
                    let ranges = range.clone().split(MAX_CHECK_BYTES).collect();
                    check_replica(self.session, ranges).await?.is_empty()
                }
            };
            match site {
                _ if is_readable => {}
                Site::Source => {
                    let modified =
                        if has_hash { entry.modified } else { self.time_at_replica(entry).await? };
                    stored
                        .heal(&object, part, modified, download(self.session.clone(), range))
                        .await?;
                }
                Site::Replica => {
                    let data = read(&object, offset..offset + length)?;
                    let healed = async {
                        if !has_hash {
                            self.time_at_replica(entry).await?;
                        }
                        Ok(self.session.heal(at.clone(), part, length, data).await?)
                    };
                    match healed.await {
                        Err(SendError::Failed(_)) if !has_hash => {
                            return Err(self.record_loss_without_hash(at));
                        }
                        result => result?,
                    }
                }
            }
        }
        if site == Site::Source {
            stored.check_key_of(&object).await?;
        }
        Ok(())
    }

    /// The replica's time of modification of a version without a hash. The metadata nodes decide from that time whether
    /// the last append or truncation has arrived there.
    async fn time_at_replica(self, ours: &ObjectEntry) -> Result<u64, SendError> {
        let above = Version(ours.version.0.saturating_add(1));
        let pages = self.session.versions(vec![(ours.name.clone(), Some(above))], 1).await?;
        let found = pages.iter().flat_map(|page| &page.entries).find(|theirs| {
            theirs.version == ours.version
                && theirs.content == ours.content
                && theirs.size == ours.size
        });
        let why = "the replica lacks the last change of a version that has no hash";
        let missing = || SendError::failed(FailureReason::Unsupported, why);
        found.map(|theirs| theirs.modified).ok_or_else(missing)
    }

    /// Has the queue send a version again that the replica has lost, and returns the error of the healing.
    fn record_loss_without_hash(self, at: &VersionPosition) -> SendError {
        let mut lost = self.source.lost_without_hash.lock();
        if lost.len() < MAX_BATCH {
            lost.insert(at.clone());
        }
        let why =
            "the replica has no hash of the version's present data, so the version is sent again";
        SendError::failed(FailureReason::Unsupported, why)
    }
}

/// The versions of which the replica cannot read a range.
async fn check_replica(
    session: &Session,
    ranges: Vec<DataRange>,
) -> replication::Result<Vec<VersionPosition>> {
    let mut unreadable = Vec::new();
    let mut batch = Vec::new();
    let mut bytes = 0;
    for range in ranges {
        if batch.len() == MAX_BATCH || bytes + range.length > MAX_CHECK_BYTES {
            unreadable.extend(session.check(std::mem::take(&mut batch)).await?);
            bytes = 0;
        }
        bytes += range.length;
        batch.push(range);
    }
    if !batch.is_empty() {
        unreadable.extend(session.check(batch).await?);
    }
    Ok(unreadable)
}

/// Streams a range from the replica, with one request ahead.
fn download(session: Session, range: DataRange) -> client::Source {
    let length = range.length;
    let read = move |piece| {
        let session = session.clone();
        // The request ahead may wait in the queue of the rate limit, which all jobs share.
        in_own_task(async move { session.read(piece).await })
    };
    let pieces = Vec::from_iter(range.split(MAX_READ_BYTES));
    client::Source::stream(stream::iter(pieces).map(read).buffered(2)).sized(length)
}
