//! The interface between the replication job and its two modes.

use crate::stored_data::StoredData;
use client::{Client, admin::Replication};
use futures::{FutureExt, future::BoxFuture, stream::BoxStream};
use gateway::{Gateway, ReplicationTuning, objects::cluster_access::ClusterAccess};
use model::{
    AccountName, Change, ChangesQuery, ContainerName, DetailsPage, DetailsQuery, FailureReason,
    JobId, ObjectName, PauseReason, ReplicationFailure, ReplicationStatus, ReplicationStep,
    VersionPosition, sites::account_remote,
};
use parking_lot::Mutex;
use replication::{
    ReplicaLocks,
    wire::{DataRange, MAX_BATCH, MAX_CHECK_BYTES},
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::sync::Semaphore;
use transport::{AccountTag, Budget, Permit, Tenant};

/// Maximum number of objects that one job transfers concurrently, and of large ones among them.
const MAX_TRANSFERS: usize = 32;
const MAX_STREAMS: usize = 16;

/// For each so many running jobs, all of them look for changes and report less often, up to [`MAX_SLOWDOWN`] times.
const JOBS_PER_SLOWDOWN: usize = 16;
const MAX_SLOWDOWN: usize = 4;

/// What all jobs of a gateway share, so that their memory does not grow with their number.
#[derive(Clone)]
pub struct SharedBudgets {
    /// The large objects that are being streamed.
    pub streams: Budget,
    /// The names that are being sent.
    pub names: Budget,
    /// Each running job has a clone, so its count is about their number.
    pub jobs: Arc<()>,
}

/// The container that a job replicates, during one turn.
pub struct Source {
    /// The gateway that runs the job.
    pub gateway: Gateway,
    /// The client for the cluster.
    pub client: Client,
    pub account: AccountName,
    pub container: ContainerName,
    /// The status at the start of the turn. A change of the rule ends the turn.
    pub status: ReplicationStatus,
    /// Identifies the turn's lease.
    pub holder: JobId,
    /// The versions that the replica has lost, and that cannot be healed. They are sent again once a comparison has queued
    /// their names, so the replica has to trust this site no more than for their first transfer.
    pub lost_without_hash: Mutex<BTreeSet<VersionPosition>>,
    replication: Replication,
    transfers: Semaphore,
    streams: Semaphore,
    shared: SharedBudgets,
}

impl Source {
    /// Describes a leased job.
    pub fn new(
        gateway: Gateway,
        status: ReplicationStatus,
        holder: JobId,
        shared: SharedBudgets,
    ) -> Self {
        let (account, container) = (status.account.clone(), status.container.clone());
        let (transfers, streams) = (Semaphore::new(MAX_TRANSFERS), Semaphore::new(MAX_STREAMS));
        let client = ClusterAccess::of_gateway(&gateway).client().clone();
        let replication = client.replication(&account, &container);
        Self {
            gateway,
            client,
            account,
            container,
            status,
            holder,
            lost_without_hash: Mutex::default(),
            replication,
            transfers,
            streams,
            shared,
        }
    }

    /// The job's intervals and page size.
    pub fn tuning(&self) -> ReplicationTuning {
        self.gateway.config.s3.replication
    }

    /// The factor of the job's pauses. Without it, the polls of many jobs would take the time that their transfers need.
    pub fn slowdown(&self) -> u32 {
        let jobs = Arc::strong_count(&self.shared.jobs);
        (1 + jobs / JOBS_PER_SLOWDOWN).min(MAX_SLOWDOWN) as u32
    }

    /// Reads the current status.
    pub async fn read_status(&self) -> Result<ReplicationStatus, JobError> {
        self.replication.status().await?.ok_or(JobError::LeaseLost)
    }

    /// Reads the current status. Fails if the lease has ended.
    pub async fn leased_status(&self) -> Result<ReplicationStatus, JobError> {
        self.check_lease(self.read_status().await?)
    }

    /// As [`Self::record`], but fails if the step has paused the job, or the lease has ended since.
    pub async fn record_leased(
        &self,
        step: ReplicationStep,
    ) -> Result<ReplicationStatus, JobError> {
        let status = self.record(step).await?;
        if let Some(reason) = status.paused {
            tracing::warn!(%reason, "replication is paused; see `cairn replication status`");
        }
        self.check_lease(status)
    }

    fn check_lease(&self, status: ReplicationStatus) -> Result<ReplicationStatus, JobError> {
        let is_leased = status.holder == Some(self.holder) && status.paused.is_none();
        if is_leased { Ok(status) } else { Err(JobError::LeaseLost) }
    }

    /// Records a step of the job, and returns the new status.
    pub async fn record(&self, step: ReplicationStep) -> Result<ReplicationStatus, JobError> {
        Ok(self.replication.record(self.holder, step).await?)
    }

    /// Lists a page of the queue. Fails if the lease has ended.
    pub async fn changes(&self, query: ChangesQuery) -> Result<Vec<Change>, JobError> {
        let query = ChangesQuery { holder: Some(self.holder), ..query };
        Ok(self.replication.changes(&query).await?)
    }

    /// Lists a page of versions. Fails if the lease has ended, as it does when the cluster is restored.
    pub async fn details(&self, query: DetailsQuery) -> Result<DetailsPage, JobError> {
        let limit = if query.limit == 0 { self.tuning().page } else { query.limit };
        let query = DetailsQuery { job: Some(self.holder), limit, ..query };
        Ok(self.replication.details(&query).await?)
    }

    /// As [`Self::details`], for the name that is being sent. Fails while the name waits for its object's new name. The
    /// queue does not count that failure if the rename is newer than `change`.
    pub async fn details_to_send(
        &self,
        change: &Change,
        query: DetailsQuery,
    ) -> Result<DetailsPage, SendError> {
        let page = self.details(query).await?;
        if page.queued.is_empty() {
            return Ok(page);
        }
        let waits = || ReplicationFailure::new(FailureReason::Other, "waits for its new name");
        Err(SendError::Failed(change.failure.clone().unwrap_or_else(waits)))
    }

    /// The container's stored bytes.
    pub fn stored_data(&self) -> StoredData<'_> {
        let Self { gateway, client, account, container, .. } = self;
        StoredData { gateway, client, account, container }
    }

    /// Up to 1,000 versions that this site knows to be unreadable.
    pub async fn lost(&self) -> Result<Vec<VersionPosition>, JobError> {
        Ok(self.replication.lost(MAX_BATCH).await?)
    }

    /// Adds to what a comparison has checked.
    pub async fn record_data_check(&self, check: model::DataCheck) -> Result<(), JobError> {
        self.replication.record_data_check(self.holder, check).await?;
        Ok(())
    }

    /// Waits for the permit to transfer an object.
    pub async fn slot(&self) -> impl Send {
        self.transfers.acquire().await
    }

    /// Waits for the permit to stream a large object, whose buffers take some MiB.
    pub async fn stream_slot(&self) -> impl Send {
        let own = self.streams.acquire().await;
        (own, self.shared.streams.acquire(self.tenant(), 1, Duration::MAX).await)
    }

    /// Waits for the permit to send a batch of names.
    pub fn batch_slot(&self, names: usize) -> BoxFuture<'static, Option<Permit>> {
        let budget = self.shared.names.clone();
        let tenant = self.tenant();
        async move { budget.acquire(tenant, names as u64, Duration::MAX).await }.boxed()
    }

    fn tenant(&self) -> Tenant {
        Tenant::account(AccountTag::of(self.account.as_str()))
    }

    /// The locks that the replica may keep. The mirror of a single bucket reports them as failures.
    pub fn replica_locks(&self) -> Option<ReplicaLocks> {
        let now = self.gateway.env.now_micros() / 1_000_000;
        account_remote(&self.status.rule.remote).is_some().then_some(ReplicaLocks { now })
    }
}

/// The bucket that a job writes, during one turn.
pub trait Target: Send + Sync {
    /// Sends up to 100 queued names, and yields one outcome for each, in any order. Several calls run concurrently, but
    /// never for the same name.
    fn send(&self, changes: Vec<Change>) -> BoxStream<'_, SendOutcome>;

    /// Compares the source's page that follows `after`, without its queued names. No transfer starts meanwhile.
    fn compare<'a>(
        &'a self,
        after: Option<&'a VersionPosition>,
        page: &'a DetailsPage,
    ) -> BoxFuture<'a, Result<PageResult, JobError>>;

    /// Reads the data of versions on both sides, and repairs what it can. Returns the names that differ; `None` if the
    /// target cannot be read.
    fn read_data<'a>(
        &'a self,
        versions: &'a [&'a model::VersionDetails],
    ) -> BoxFuture<'a, Result<Option<Vec<ObjectName>>, JobError>>;

    /// Heals the versions that a side knows to be unreadable, as far as the mode can. None begins after the `deadline`.
    fn heal(
        &self,
        deadline: Option<tokio::time::Instant>,
    ) -> BoxFuture<'_, Result<Losses, JobError>>;

    /// Whether comparisons cover all versions, and not only the current ones.
    fn keeps_versions(&self) -> bool {
        false
    }

    /// Tells the target up to which time it is complete, and the checkpoint of a `Connected` step.
    fn report(&self, _status: &ReplicationStatus) -> BoxFuture<'_, Result<(), JobError>> {
        async { Ok(()) }.boxed()
    }

    /// Sends the settings that the target has held back, if the status shows that it has the earlier changes of objects.
    fn release_settings<'a>(
        &'a self,
        _status: &'a ReplicationStatus,
    ) -> BoxFuture<'a, Result<(), JobError>> {
        async { Ok(()) }.boxed()
    }

    /// Deletes the objects that the target has kept aside and needs no longer. Returns whether more can be deleted at once.
    fn release_kept<'a>(
        &'a self,
        _status: &'a ReplicationStatus,
    ) -> BoxFuture<'a, Result<bool, JobError>> {
        async { Ok(false) }.boxed()
    }

    /// Records and reports a new [checkpoint](model::Checkpoints). Must succeed before sent names are settled.
    fn checkpoint(&self) -> BoxFuture<'_, Result<(), JobError>> {
        async { Ok(()) }.boxed()
    }

    /// Removes the remains of interrupted transfers. Called while the queue is empty.
    fn clean_up(&self) -> BoxFuture<'_, Result<(), JobError>> {
        async { Ok(()) }.boxed()
    }
}

/// A queue entry, with [`Change::sent`] updated, and whether the target has the object now.
pub type SendOutcome = (Change, Result<(), SendError>);

/// The result of comparing one page.
#[derive(Default)]
pub struct PageResult {
    /// The number of versions that were compared.
    pub versions: u64,
    /// The number of objects that only the target of a copy has, or of which only a replica has a lock.
    pub extra: u64,
    /// The names to queue.
    pub differing: Vec<ObjectName>,
    /// A name of which the replica has a version that the source lacks.
    pub diverged: Option<ObjectName>,
    /// The last position that was compared, if that is before the end of the page.
    pub stopped_at: Option<VersionPosition>,
}

/// The known losses after healing.
pub struct Losses {
    /// The name of each version that is still unreadable.
    pub remaining: Vec<ObjectName>,
    /// Whether the target has told its losses.
    pub includes_target: bool,
}

/// The stored bytes of versions, in ranges that one request can check.
pub fn data_ranges(versions: &[&model::VersionDetails]) -> Vec<DataRange> {
    let with_data = versions.iter().filter(|it| !it.entry.marker && !it.entry.drained);
    let whole =
        with_data.map(|it| DataRange { at: it.position(), offset: 0, length: it.stored_size });
    whole.flat_map(|range| range.split(MAX_CHECK_BYTES)).collect()
}

/// Why a name was not sent.
#[derive(Debug, Clone)]
pub enum SendError {
    /// The name moves aside and is retried later, or at once if the object has changed meanwhile.
    Failed(ReplicationFailure),
    /// The turn ends.
    Job(JobError),
}

/// Why a turn ends early.
#[derive(Debug, Clone)]
pub enum JobError {
    /// Another gateway holds the job, or the container or its rule changed.
    LeaseLost,
    /// The status shows the failure, and another turn follows after a pause.
    Retry(ReplicationFailure),
    /// The replica may have lost writes of this session. The next session finds out.
    Reconnect,
    /// The job waits for an operator.
    Pause(PauseReason),
}

impl SendError {
    /// A failure of one name.
    pub fn failed(reason: FailureReason, message: &str) -> Self {
        Self::Failed(ReplicationFailure::new(reason, message))
    }
}

impl JobError {
    /// A failure of the whole turn.
    pub fn retry(reason: FailureReason, message: &str) -> Self {
        Self::Retry(ReplicationFailure::new(reason, message))
    }
}

impl From<JobError> for SendError {
    fn from(error: JobError) -> Self {
        Self::Job(error)
    }
}

/// For reads of an object's data.
impl From<client::Error> for SendError {
    fn from(error: client::Error) -> Self {
        Self::failed(FailureReason::Unreadable, &format!("cannot read the object: {error}"))
    }
}

/// For calls that need the lease.
impl From<client::Error> for JobError {
    fn from(error: client::Error) -> Self {
        match error.kind() {
            client::ErrorKind::Conflict | client::ErrorKind::NotFound => Self::LeaseLost,
            _ => Self::retry(FailureReason::Other, &format!("at the source: {error}")),
        }
    }
}
