//! Mirror mode: keeps an exact replica in another Cairn cluster.

mod compare;
mod error;
mod plan;
mod transfer;

use super::{
    retries::micros,
    target::{JobError, PageResult, SendOutcome, Source, Target},
};
use futures::{FutureExt, TryFutureExt, future::BoxFuture, stream::BoxStream};
use model::{
    Change, DetailsPage, FailureReason, PauseReason, Peer, ReplicationStatus, ReplicationStep,
    VersionPosition,
};
use provider::api::ApiClient;
use replication::{ErrorKind, Open, Session};
use s3::replication::ReplicationConfig;
use std::sync::Arc;
use transfer::ReplicaWriter;

/// A session at a replica.
pub struct Mirror {
    source: Arc<Source>,
    session: Session,
}

impl Mirror {
    /// Opens a session, which ends all earlier ones.
    pub async fn open(source: Arc<Source>, api: ApiClient) -> Result<Self, JobError> {
        let ReplicationStatus { identity, discard, versioning, lock, peer, .. } = source.status;
        let rule = &source.status.rule;
        let checked = ReplicationConfig::from_rule(rule).and_then(|config| config.check_mirror());
        checked.map_err(|error| JobError::retry(FailureReason::Unsupported, &error.to_string()))?;
        let open = Open { source: identity, discard, versioning, lock };
        let session = Session::open(api, &rule.bucket, open).await.map_err(|error| {
            // A new rule keeps trying, so that `accept` may come after `start`.
            if peer.is_none() && error.kind != ErrorKind::SourceRestored {
                JobError::retry(error.kind.reason(), &error.message)
            } else {
                error.into()
            }
        })?;
        if !discard {
            check_rollback(&source, &session).await?;
        }
        Ok(Self { source, session })
    }

    /// The replica's identity.
    pub fn peer(&self) -> Peer {
        self.session.replica()
    }
}

/// Notices a site that was started from an old disk image, which keeps its generation.
async fn check_rollback(source: &Source, session: &Session) -> Result<(), JobError> {
    let ReplicationStatus { peer, started, confirmed, complete_up_to, .. } = source.status;
    let reported = session.complete_up_to();
    if reported > Some(if peer.is_some() { confirmed } else { started }) {
        tracing::warn!(
            "the replica is ahead of this bucket, whose disks must have been rolled back"
        );
        return Err(JobError::Pause(PauseReason::Diverged));
    }
    // An interrupted turn loses its last report, so this is only a suspicion.
    let tolerance = micros(3 * source.tuning().poll);
    if peer == Some(session.replica())
        && reported.map(|time| time.saturating_add(tolerance)) < complete_up_to.min(Some(confirmed))
    {
        tracing::info!("the replica lacks the last reports of progress; starting a comparison");
        source.record(ReplicationStep::Compare).await?;
    }
    Ok(())
}

impl Target for Mirror {
    fn send(&self, changes: Vec<Change>) -> BoxStream<'_, SendOutcome> {
        plan::send(ReplicaWriter { source: &self.source, session: &self.session }, changes)
    }

    fn compare<'a>(
        &'a self,
        after: Option<&'a VersionPosition>,
        page: &'a DetailsPage,
    ) -> BoxFuture<'a, Result<PageResult, JobError>> {
        compare::compare(&self.session, after, page, self.source.tuning().page).err_into().boxed()
    }

    fn keeps_versions(&self) -> bool {
        true
    }

    fn report(&self, complete_up_to: Option<u64>) -> BoxFuture<'_, Result<(), JobError>> {
        self.session.progress(complete_up_to).err_into().boxed()
    }

    fn clean_up(&self) -> BoxFuture<'_, Result<(), JobError>> {
        self.session.abort_uploads().err_into().boxed()
    }
}
