//! When the next backup is due, and when the last one was stored.
//!
//! A due backup is recorded in the directory partition, so it survives restarts and leader changes. The record is the
//! one that every background worker has for its current run, a *pass*: a backup is due while the `backup` worker has a
//! pass. The `epoch` of that pass serves only as a flag. It is 0 unless an operator requested the backup.
//!
//! The backups themselves are objects in a container of the system account.

use crate::{
    consensus::partition::RequestError,
    node::{
        Node,
        foreign::{Freshness, PartitionRead},
    },
    storage::fence,
};
use boxed::boxed;
use kvstore::Read;
use model::{
    BACKUPS_CONTAINER, ContainerId, Error, ErrorKind, ListQuery, Passes, SYSTEM_ACCOUNT, Stage,
    Subject, Version, Worker, WorkerPass, WorkerReport,
};
use state::{AdvanceWorker, Command, Failure, read};

/// How many backups to list. Only a few are kept.
const LIST_LIMIT: u32 = 10;

/// The epoch of a backup that is due by the schedule. A requested backup has a higher epoch.
const SCHEDULED_EPOCH: u64 = 0;

/// The record of the next backup.
pub struct BackupSchedule {
    passes: Passes,
}

impl BackupSchedule {
    /// The time at which the backup became due, in microseconds since 1970. `None` if no backup is due.
    pub fn due_since(&self) -> Option<u64> {
        Some(self.passes.current.as_ref()?.began)
    }

    /// Whether an operator requested the backup.
    pub fn is_requested(&self) -> bool {
        self.passes.current.as_ref().is_some_and(|pass| pass.epoch > SCHEDULED_EPOCH)
    }
}

impl Node {
    /// Reads the record of the next backup.
    pub fn backup_schedule(&self) -> Result<BackupSchedule, Error> {
        read::passes(&*self.directory().local_view(), Worker::Backup)
            .map(|passes| BackupSchedule { passes })
            .map_err(internal_error)
    }

    /// Records that a backup is due from now on, or that none is. Fails with a conflict if the record has changed
    /// since `before` was read.
    #[boxed]
    pub async fn set_backup_due(&self, before: BackupSchedule, is_due: bool) -> Result<(), Error> {
        Ok(self.record_due(before, is_due.then_some(SCHEDULED_EPOCH)).await?)
    }

    /// Records an operator's request for a backup.
    #[boxed]
    pub async fn request_backup(&self) -> Result<(), RequestError> {
        // Confirm leadership, so that the local reads below are up to date.
        drop(self.directory().linearizable_view().await?);
        if self.directory().recovery().is_some() {
            let why =
                "no backup can be stored during a recovery: run `cairn recovery finish` first";
            return Err(Error::new(ErrorKind::Conflict, Subject::Request, why).into());
        }
        let epoch = self.registry.logged_map()?.epoch + 1;
        match self.record_due(self.backup_schedule()?, Some(epoch)).await {
            Err(RequestError::Failed(error)) if error.kind == ErrorKind::Conflict => {
                Err(Error::unavailable("the backup schedule was changed concurrently: try again")
                    .into())
            }
            recorded => recorded,
        }
    }

    /// Records a backup with this `epoch` as due. With `None`, records that no backup is due.
    async fn record_due(
        &self,
        before: BackupSchedule,
        epoch: Option<u64>,
    ) -> Result<(), RequestError> {
        let current = epoch.map(|epoch| WorkerPass::new(epoch, self.time(), Stage::Walk));
        let command =
            AdvanceWorker { worker: Worker::Backup, passes: Passes { current, ..before.passes } };
        let command = Command::AdvanceWorker(Box::new(command));
        self.directory().propose(self.now(), None, command).await.map(drop)
    }

    /// Adds the backup fields to the report of the `backup` worker. Only the directory's leader reliably knows whether
    /// an operator has requested a backup, and only the nodes that hold the backups' partition report the last one.
    pub(crate) fn with_backups(
        &self,
        mut reports: Vec<WorkerReport>,
    ) -> Result<Vec<WorkerReport>, Error> {
        if let Some(report) = reports.iter_mut().find(|report| report.worker == Worker::Backup) {
            if let Ok(id) = self.partition_id(backups_id()?.slot())
                && let Some(partition) = self.readable(id)
            {
                report.last_backup = last_backup_in(&*partition.local_view())?;
            }
            report.backup_ordered =
                self.directory().is_leader() && self.backup_schedule()?.is_requested();
        }
        Ok(reports)
    }

    /// The lowest object version that a backup made since the last restore can have; 0 if there was no restore.
    #[boxed]
    pub async fn first_backup_version(&self) -> Result<Version, Error> {
        first_version_in(&*self.read_backups().await?)
    }

    /// The date of the last stored backup, in microseconds since 1970. Ignores backups from before a restore,
    /// whose chunks may be gone.
    #[boxed]
    pub async fn last_backup(&self) -> Result<Option<u64>, Error> {
        last_backup_in(&*self.read_backups().await?)
    }

    async fn read_backups(&self) -> Result<Box<dyn Read>, Error> {
        let container = backups_id()?;
        let partition = self.partition_id(container.slot())?;
        let reads = [PartitionRead::Objects(container, newest_backups()), PartitionRead::Recovery];
        Ok(self.read_partition(partition, &reads, Freshness::Local).await?.view)
    }
}

/// An object's version follows the log time of its write, so the log time of the last restore is the boundary.
fn first_version_in(view: &dyn Read) -> Result<Version, Error> {
    let recovery = read::recovery(view).map_err(internal_error)?;
    Ok(Version(recovery.map_or(0, |recovery| recovery.began)))
}

fn last_backup_in(view: &dyn Read) -> Result<Option<u64>, Error> {
    let items = match read::list_objects(view, &backups_id()?, &newest_backups()) {
        Ok(page) => page.items,
        Err(Failure::Rejected(_)) => return Ok(None),
        Err(failure) => return Err(internal_error(failure)),
    };
    let first_since_restore = first_version_in(view)?;
    let backups = items.into_iter().filter_map(|item| item.entry());
    let Some(newest) = backups.max_by_key(|backup| backup.version) else { return Ok(None) };
    Ok((newest.version >= first_since_restore).then_some(newest.created))
}

fn newest_backups() -> ListQuery {
    ListQuery { limit: LIST_LIMIT, reverse: true, ..ListQuery::default() }
}

fn backups_id() -> Result<ContainerId, Error> {
    Ok(ContainerId::of(&SYSTEM_ACCOUNT.parse()?, &BACKUPS_CONTAINER.parse()?))
}

fn internal_error(failure: Failure) -> Error {
    fence::read_error(failure)
}
