//! Mirror mode: keeps an exact replica in another Cairn cluster.

mod compare;
mod error;
mod heal;
mod moves;
mod plan;
pub mod settings;
mod transfer;
mod unsent_data;

use super::target::{JobError, Losses, PageResult, SendOutcome, Source, Target};
use futures::{FutureExt, TryFutureExt, future::BoxFuture, stream::BoxStream};
use model::{
    Change, DetailsPage, FailureReason, Peer, ReplicationMode, ReplicationStatus, ReplicationStep,
    VersionPosition, Versioning,
};
use moves::Moves;
use parking_lot::Mutex;
use provider::api::ApiClient;
use replication::{ErrorKind, Open, Session};
use s3::replication::ReplicationConfig;
use std::{ops::Range, sync::Arc};
use transfer::ReplicaWriter;

/// A session at a replica.
pub struct Mirror {
    source: Arc<Source>,
    session: Session,
    /// Set while the replica holds back settings: the date up to which it must be complete first.
    held_until: Mutex<Option<u64>>,
    /// The periods without a history that the replica knows of.
    lost_history: Mutex<Vec<Range<u64>>>,
    moves: Moves,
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
        session.check_release().await?;
        let (peer, checkpoints) = (session.replica(), session.checkpoints());
        source.record_leased(ReplicationStep::Opened { peer, checkpoints }).await?;
        let held_until = Mutex::new(settings::send(&source, &session, false).await?);
        settings::unfence_if_followed(&source, &session).await?;
        let (lost_history, moves) = (Mutex::default(), Moves::default());
        Ok(Self { source, session, held_until, lost_history, moves })
    }

    /// The replica has never seen a version that was deleted before its transfer, and would rewind to an older one.
    async fn send_lost_history(&self) -> Result<(), JobError> {
        let Source { client, account, container, status, .. } = &*self.source;
        if status.versioning == Versioning::OFF {
            return Ok(());
        }
        let periods = client.lost_history(account, container).await?;
        if periods != *self.lost_history.lock() {
            self.session.lost_history(periods.clone()).await.map_err(reconnect_if_stale)?;
            *self.lost_history.lock() = periods;
        }
        Ok(())
    }

    fn writer(&self) -> ReplicaWriter<'_> {
        ReplicaWriter { source: &self.source, session: &self.session, moves: &self.moves }
    }

    /// The replica's identity.
    pub fn peer(&self) -> Peer {
        self.session.replica()
    }
}

fn reconnect_if_stale(error: replication::Error) -> JobError {
    match error.kind {
        ErrorKind::StaleSession => JobError::Reconnect,
        _ => error.into(),
    }
}

impl Target for Mirror {
    fn send(&self, changes: Vec<Change>) -> BoxStream<'_, SendOutcome> {
        plan::send(self.writer(), changes)
    }

    fn compare<'a>(
        &'a self,
        after: Option<&'a VersionPosition>,
        page: &'a DetailsPage,
    ) -> BoxFuture<'a, Result<PageResult, JobError>> {
        compare::compare(&self.source, &self.session, after, page).boxed()
    }

    fn read_data<'a>(
        &'a self,
        versions: &'a [&'a model::VersionDetails],
    ) -> BoxFuture<'a, Result<Option<Vec<model::ObjectName>>, JobError>> {
        self.writer().read_data(versions).map_ok(Some).boxed()
    }

    fn heal(
        &self,
        deadline: Option<tokio::time::Instant>,
    ) -> BoxFuture<'_, Result<Losses, JobError>> {
        self.writer().heal_known_losses(deadline).boxed()
    }

    fn keeps_versions(&self) -> bool {
        true
    }

    fn report(&self, status: &ReplicationStatus) -> BoxFuture<'_, Result<(), JobError>> {
        // The replica's own time stays true during an initial comparison. Only an unexpected difference disproves it.
        let mut comparisons = status.comparison.iter().chain(&status.compared);
        let is_disproved = comparisons.any(|it| !it.initial && it.differing > 0);
        let earlier = self.session.complete_up_to().filter(|_| !is_disproved);
        let complete_up_to = match *self.held_until.lock() {
            Some(_) => earlier,
            None => status.complete_up_to.min(status.connected_date).or(earlier),
        };
        let checkpoint = status.connected.unwrap_or(0);
        async move {
            self.send_lost_history().await?;
            self.session.progress(complete_up_to, checkpoint).await.map_err(reconnect_if_stale)
        }
        .boxed()
    }

    fn release_settings<'a>(
        &'a self,
        status: &'a ReplicationStatus,
    ) -> BoxFuture<'a, Result<(), JobError>> {
        let has_caught_up = self.held_until.lock().is_some_and(|date| {
            status.behind_since.is_none() || status.complete_up_to.is_some_and(|up_to| up_to > date)
        });
        async move {
            if has_caught_up {
                settings::send(&self.source, &self.session, true).await?;
                *self.held_until.lock() = None;
            }
            Ok(())
        }
        .boxed()
    }

    fn release_kept<'a>(
        &'a self,
        status: &'a ReplicationStatus,
    ) -> BoxFuture<'a, Result<bool, JobError>> {
        self.writer().release_kept(status).boxed()
    }

    fn checkpoint(&self) -> BoxFuture<'_, Result<(), JobError>> {
        let step = ReplicationStep::Connected { mode: ReplicationMode::Mirror, peer: self.peer() };
        async move {
            let status = self.source.record_leased(step).await?;
            self.report(&status).await
        }
        .boxed()
    }

    fn clean_up(&self) -> BoxFuture<'_, Result<(), JobError>> {
        self.session.abort_uploads().err_into().boxed()
    }
}
