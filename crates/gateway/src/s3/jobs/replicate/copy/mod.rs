//! Copy mode: replication through plain S3 requests, to any store.
//!
//! `object` brings one name up to date, `upload` writes one version, and `compare` compares listings. `head` decides
//! whether the target has a version, and `bucket` makes the other requests.

mod bucket;
mod compare;
mod head;
mod object;
mod upload;

use super::target::{JobError, PageResult, SendOutcome, Source, Target};
use bucket::{TargetBucket, job_error};
use futures::{
    FutureExt, StreamExt,
    future::BoxFuture,
    stream::{BoxStream, FuturesUnordered},
};
use model::{Change, DetailsPage, FailureReason, VersionPosition};
use object::ObjectCopy;
use provider::api::{ApiClient, ApiResult, ListQuery};
use s3::replication::ReplicationConfig;
use std::sync::Arc;

struct CopyTarget {
    source: Arc<Source>,
    config: ReplicationConfig,
    bucket: TargetBucket,
    /// Whether both sides keep versions; `None` if the target does not tell.
    with_history: Option<bool>,
}

/// Checks the key and the bucket, and that the copy is no loop.
pub async fn probe(api: ApiClient, config: &ReplicationConfig) -> ApiResult<()> {
    let prefix = config.common_prefix().to_owned();
    let query = ListQuery { prefix, limit: Some(1), ..ListQuery::default() };
    TargetBucket::new(api, &config.bucket).list(&query).await.map(drop)
}

/// Begins a turn.
pub async fn open(source: Arc<Source>, api: ApiClient) -> Result<Box<dyn Target>, JobError> {
    let config = ReplicationConfig::from_rule(&source.status.rule)
        .map_err(|error| JobError::retry(FailureReason::Unsupported, &error.message))?;
    probe(api.clone(), &config).await.map_err(job_error)?;
    let bucket = TargetBucket::new(api, &config.bucket);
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
        let outcome = copy.run(self.with_history != Some(false)).boxed().await;
        (change, outcome)
    }
}

impl Target for CopyTarget {
    fn send(&self, changes: Vec<Change>) -> BoxStream<'_, SendOutcome> {
        FuturesUnordered::from_iter(changes.into_iter().map(|change| self.send_one(change))).boxed()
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
