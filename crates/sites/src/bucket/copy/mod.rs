//! Copy mode: replication through plain S3 requests, to any store.
//!
//! `object` brings one name up to date, `upload` writes one version, and `compare` compares listings. `head` decides
//! whether the target has a version, and `bucket` makes the other requests.

mod bucket;
mod compare;
mod head;
mod object;
mod read_data;
mod upload;

use super::target::{JobError, Losses, PageResult, SendError, SendOutcome, Source, Target};
use bucket::{TargetBucket, job_error};
use futures::{
    FutureExt, StreamExt,
    future::BoxFuture,
    stream::{BoxStream, FuturesUnordered},
};
use gateway::{RemoteConfig, objects::remote::probe_copy};
use model::{Change, DetailsPage, FailureReason, ObjectName, VersionDetails, VersionPosition};
use object::ObjectCopy;
use provider::api::ApiClient;
use s3::replication::ReplicationConfig;
use std::sync::Arc;

/// Maximum number of objects whose data a comparison reads concurrently.
const CONCURRENT_READS: usize = 8;

struct CopyTarget {
    source: Arc<Source>,
    config: ReplicationConfig,
    bucket: TargetBucket,
    /// Whether both sides keep versions; `None` if the target does not tell.
    with_history: Option<bool>,
}

/// Begins a turn.
pub async fn open(
    source: Arc<Source>,
    api: ApiClient,
    remote: &RemoteConfig,
) -> Result<Box<dyn Target>, JobError> {
    let config = ReplicationConfig::from_rule(&source.status.rule)
        .map_err(|error| JobError::retry(FailureReason::Unsupported, &error.message))?;
    probe_copy(api.clone(), &config).await.map_err(job_error)?;
    let mut bucket = TargetBucket::new(api, &config.bucket);
    bucket.options = head::CopyOptions { tags: remote.tags, encrypt: remote.encrypt };
    let with_history = if source.status.versioning.has_ids() {
        bucket.keeps_versions().await.map_err(job_error)?
    } else {
        Some(false)
    };
    Ok(Box::new(CopyTarget { source, config, bucket, with_history }))
}

impl CopyTarget {
    async fn send_one(&self, mut change: Change) -> SendOutcome {
        let Some(rule) = self.config.rule_for(change.name.as_str()) else {
            return (change, Ok(()));
        };
        let _slot = self.source.slot().await;
        let copy = ObjectCopy::new(&self.source, &self.bucket, rule, &mut change);
        let outcome = copy.run(self.with_history).boxed().await;
        (change, outcome)
    }

    /// Returns the name if its data, metadata or tags differ, or cannot be read.
    async fn read_one(&self, details: &VersionDetails) -> Result<Option<ObjectName>, JobError> {
        let entry = &details.entry;
        let rule = match self.config.rule_for(entry.name.as_str()) {
            Some(rule) if !entry.marker => rule,
            _ => return Ok(None),
        };
        match Box::pin(read_data::is_equal(&self.source, &self.bucket, rule, entry)).await {
            Ok(true) => Ok(None),
            Ok(false) | Err(SendError::Failed(_)) => Ok(Some(entry.name.clone())),
            Err(SendError::Job(error)) => Err(error),
        }
    }
}

impl Target for CopyTarget {
    fn send(&self, changes: Vec<Change>) -> BoxStream<'_, SendOutcome> {
        FuturesUnordered::from_iter(changes.into_iter().map(|change| self.send_one(change))).boxed()
    }

    fn read_data<'a>(
        &'a self,
        versions: &'a [&'a VersionDetails],
    ) -> BoxFuture<'a, Result<Option<Vec<ObjectName>>, JobError>> {
        Box::pin(async move {
            let mut differing = Vec::new();
            for batch in versions.chunks(CONCURRENT_READS) {
                let reads = Vec::from_iter(batch.iter().map(|details| self.read_one(details)));
                differing.extend(futures::future::try_join_all(reads).await?.into_iter().flatten());
            }
            Ok(Some(differing))
        })
    }

    /// A copy heals nothing: the target has other version ids, and decrypted data.
    fn heal(&self, _: Option<tokio::time::Instant>) -> BoxFuture<'_, Result<Losses, JobError>> {
        Box::pin(async move {
            let names = self.source.lost().await?.into_iter().map(|lost| lost.name);
            let remaining = names.filter(|name| self.config.rule_for(name.as_str()).is_some());
            Ok(Losses { remaining: remaining.collect(), includes_target: false })
        })
    }

    fn compare<'a>(
        &'a self,
        after: Option<&'a VersionPosition>,
        page: &'a DetailsPage,
    ) -> BoxFuture<'a, Result<PageResult, JobError>> {
        let after = after.map_or("", |position| position.name.as_str());
        let compared = compare::compare(&self.source, &self.bucket, &self.config, after, page);
        Box::pin(async move {
            let mut result = compared.await.map_err(job_error)?;
            // A repair only adds a version there, so it needs no pause.
            result.diverged.take_if(|_| self.with_history == Some(true));
            Ok(result)
        })
    }
}
