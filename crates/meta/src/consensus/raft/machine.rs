//! The state machine as consensus drives it: commands go through [`state::apply`] into the
//! partition's store, together with the applied index.

use super::{
    LogId, LogStore, Membership, Replies, SnapshotDir, SnapshotFile, StorageError, TypeConfig,
    sequence,
    snapshot::{self, Format, Meta},
};
use crate::reached::Reached;
use disk::Disk;
use model::PartitionId;
use openraft::{
    AnyError, Entry, EntryPayload, RaftLogReader, RaftSnapshotBuilder, Snapshot, SnapshotMeta,
    StorageIOError, storage::RaftStateMachine,
};
use std::{io, sync::Arc};
use store::{Change, Store, SyncNeed};
use tokio::{sync::watch, task::JoinHandle};

/// Key of the last applied log id. Keys that begin with a zero byte are the driver's own.
const APPLIED_KEY: &[u8] = &[0, 1];
/// Key of the last applied membership.
const MEMBERSHIP_KEY: &[u8] = &[0, 2];

/// One partition's state machine.
pub struct Machine {
    partition: PartitionId,
    disk: Arc<dyn Disk>,
    store: Arc<dyn Store>,
    snapshots: SnapshotDir,
    log: LogStore,
    applied: Option<LogId>,
    membership: Membership,
    /// Tells workers and readers that something was applied.
    changed: watch::Sender<u64>,
    reached: Arc<Reached>,
    /// The last sync that the store asked for.
    syncing: Option<JoinHandle<()>>,
}

impl Machine {
    /// The state machine over a store; if the store is behind where the log is cut, it is made
    /// anew from the newest snapshot.
    ///
    /// # Errors
    /// The store cannot be read, is ahead of the log, or is behind it and no snapshot is whole.
    pub fn open(
        partition: PartitionId,
        disk: Arc<dyn Disk>,
        store: Arc<dyn Store>,
        snapshots: SnapshotDir,
        log: LogStore,
        changed: watch::Sender<u64>,
        reached: Arc<Reached>,
    ) -> io::Result<Self> {
        let purged = log.purged();
        let mut machine = Self {
            partition,
            disk,
            store,
            snapshots,
            log,
            applied: None,
            membership: Membership::default(),
            changed,
            reached,
            syncing: None,
        };
        machine.load()?;
        if machine.applied.is_none() {
            // Any content was left by a restore that did not end.
            machine.store.clear().map_err(io::Error::other)?;
        }
        let applied = machine.applied.map(|id| id.index);
        let behind = purged.is_some() && applied < purged;
        if behind {
            tracing::warn!(
                %partition, ?applied, ?purged,
                "the state store is older than the log: it is rebuilt from a snapshot"
            );
            machine.rebuild(purged)?;
        }
        let (applied, end) = (machine.applied.map(|id| id.index), machine.log.end());
        // Nothing is applied before it is synced in the log, but for a snapshot that was received
        // of another member, and that the log has not heard of.
        let received = machine.membership.voter_ids().any(|id| id != machine.log.node())
            && machine.snapshots.newest_index()? >= applied;
        if applied > end && !received {
            let number = |index: Option<u64>| index.map_or("none".to_owned(), |i| i.to_string());
            let (applied, end) = (number(applied), number(end));
            let (ahead, part) = match behind {
                true => (
                    "newest snapshot",
                    format!(
                        "`state` and the newest file of `snapshots/p{partition}` (both, if \
                         two have its number)"
                    ),
                ),
                false => ("state", "`state`".to_owned()),
            };
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!(
                    "partition {partition}: its {ahead} has applied entry {applied}, and the last \
                     entry of its log is {end}: the directory `log` is an older copy, or the end \
                     of the log is lost. If the whole data directory is a copy that was made while \
                     the node ran, remove {part} from it: the node then comes back with what the \
                     log has. Otherwise put the newest log back, or leave this node off"
                ),
            ));
        }
        Ok(machine)
    }

    fn rebuild(&mut self, purged: Option<u64>) -> io::Result<()> {
        let found = self.snapshots.newest()?;
        let newest = found.filter(|(meta, _)| meta.last_log_id.map(|id| id.index) >= purged);
        let Some((meta, file)) = newest else {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!(
                    "partition {}: the state store is older than the log and no whole snapshot \
                     covers the gap: put the newest snapshots back if there is a copy of them, \
                     or leave this node off",
                    self.partition
                ),
            ));
        };
        self.install(&meta, &file)
    }

    /// Brings the store up to the newest snapshot, which the library takes for applied.
    ///
    /// A loss of power may leave the store behind a snapshot that was taken of it, because the
    /// snapshot is synced and the store is not: then the log has what is missing. Where neither
    /// store nor log reach it, it was received, and a crash came before it was installed: that
    /// is done now, because no leader would send it again.
    ///
    /// # Errors
    /// The log, the snapshot or the store cannot be used.
    pub async fn reach_snapshot(&mut self) -> io::Result<()> {
        self.replay_alone().await?;
        let log = self.log.clone();
        let applied = self.applied.map(|id| id.index);
        if self.snapshots.newest_index()? <= applied {
            return Ok(());
        }
        let Some((meta, file)) = self.snapshots.newest()? else { return Ok(()) };
        let Some(last) = meta.last_log_id.filter(|last| Some(last.index) > applied) else {
            return Ok(());
        };
        if log.has(last).await.map_err(io::Error::other)? {
            return self.replay(&log, last.index).await;
        }
        tracing::warn!(
            partition = %self.partition, ?applied, snapshot = last.index,
            "a snapshot was received and not installed: it is installed now"
        );
        // Entries at the end of the log were never committed if they contradict the snapshot, and
        // are in the snapshot if they do not.
        let behind = applied.map_or(0, |applied| applied + 1);
        log.forget_from(behind).await.map_err(io::Error::other)?;
        self.install(&meta, &file)
    }

    /// Applies the log of a replica that is the only voter: all of it is committed. The library would
    /// read all of it into memory at once, which may be hundreds of megabytes.
    async fn replay_alone(&mut self) -> io::Result<()> {
        loop {
            let next = self.applied.map_or(0, |applied| applied.index + 1);
            let entries = self.log.clone().limited_get_log_entries(next, u64::MAX).await;
            let entries = entries.map_err(io::Error::other)?;
            if entries.first().map(|entry| entry.log_id.index) != Some(next) {
                return Ok(());
            }
            for entry in entries {
                let members = match &entry.payload {
                    EntryPayload::Membership(members) => members,
                    _ => self.membership.membership(),
                };
                if !members.voter_ids().eq([self.log.node()]) {
                    return Ok(());
                }
                self.apply_entry(entry)?;
            }
            self.changed.send_replace(self.applied.map_or(0, |id| id.index));
        }
    }

    /// The last entry of the log, and the changes that the entries behind the store would make, committed or
    /// not. The store is left as it is.
    pub async fn rest_of_log(&self) -> io::Result<(Option<LogId>, Vec<Change>)> {
        let (view, mut last) = (self.store.snapshot(), self.applied);
        let mut batch = state::Batch::new(&*view);
        loop {
            let next = last.map_or(0, |last| last.index + 1);
            let entries = self.log.clone().limited_get_log_entries(next, u64::MAX).await;
            let entries = entries.map_err(io::Error::other)?;
            if entries.first().map(|entry| entry.log_id.index) != Some(next) {
                return Ok((last, batch.into_changes().map_err(io::Error::other)?));
            }
            for Entry { log_id, payload } in entries {
                if let EntryPayload::Normal(commands) = payload {
                    apply_all(&mut batch, log_id.index, commands)?;
                }
                last = Some(log_id);
            }
        }
    }

    /// Applies what the log has up to an index that is known to be committed.
    async fn replay(&mut self, log: &LogStore, upto: u64) -> io::Result<()> {
        let mut next = self.applied.map_or(0, |applied| applied.index + 1);
        while next <= upto {
            let entries = log.clone().limited_get_log_entries(next, upto + 1).await;
            let entries = entries.map_err(io::Error::other)?;
            if entries.first().map(|entry| entry.log_id.index) != Some(next) {
                let gone = format!("partition {}: log entry {next} is missing", self.partition);
                return Err(io::Error::new(io::ErrorKind::InvalidData, gone));
            }
            for entry in entries {
                next = entry.log_id.index + 1;
                self.apply_entry(entry)?;
            }
        }
        self.changed.send_replace(upto);
        Ok(())
    }

    fn install(&mut self, meta: &Meta, file: &SnapshotFile) -> io::Result<()> {
        let own = own_records(meta.last_log_id, &meta.last_membership)?;
        snapshot::restore(file, &*self.store, own)?;
        self.load()
    }

    fn load(&mut self) -> io::Result<()> {
        let view = self.store.snapshot();
        let get = |key| view.get(key).map_err(io::Error::other);
        self.applied = get(APPLIED_KEY)?
            .map(|bytes| postcard::from_bytes(&bytes))
            .transpose()
            .map_err(io::Error::other)?;
        self.membership = get(MEMBERSHIP_KEY)?
            .map(|bytes| postcard::from_bytes(&bytes))
            .transpose()
            .map_err(io::Error::other)?
            .unwrap_or_default();
        let status = state::read::status(&*view).map_err(io::Error::other)?;
        self.reached.state(&status);
        self.changed.send_replace(self.applied.map_or(0, |id| id.index));
        Ok(())
    }

    /// Syncs the store beside the next entries, if it asks for that. Waits if the disk does not keep
    /// up: otherwise a write would block this thread.
    async fn sync_if_wanted(&mut self) {
        let is_overdue = self.store.sync_need() == SyncNeed::Overdue;
        if let Some(syncing) = self.syncing.take_if(|it| is_overdue || it.is_finished()) {
            let _ = syncing.await;
        }
        if self.syncing.is_some() || self.store.sync_need() == SyncNeed::None {
            return;
        }
        let (partition, disk, store) = (self.partition, self.disk.clone(), self.store.clone());
        self.syncing = Some(tokio::spawn(async move {
            if let Err(error) = disk::offload(&*disk, move || store.sync()).await {
                tracing::error!(%partition, %error, "a state store is not synced");
            }
        }));
    }

    /// Applies one log entry: every command of its batch, in a single write with the new
    /// applied index, so that a crash leaves all of it or nothing.
    fn apply_entry(&mut self, entry: Entry<TypeConfig>) -> io::Result<Replies> {
        let mut replies = Vec::new();
        let mut changes: Vec<Change> = Vec::new();
        let mut status = None;
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Membership(membership) => {
                self.membership = Membership::new(Some(entry.log_id), membership);
            }
            EntryPayload::Normal(batch) => {
                let view = self.store.snapshot();
                let mut batch_state = state::Batch::new(&*view);
                replies = apply_all(&mut batch_state, entry.log_id.index, batch)?;
                let reached = state::read::status(batch_state.view());
                status = Some(reached.map_err(io::Error::other)?);
                changes = batch_state.into_changes().map_err(io::Error::other)?;
            }
        }
        changes.extend(own_records(Some(entry.log_id), &self.membership)?);
        self.store.write(changes).map_err(io::Error::other)?;
        self.applied = Some(entry.log_id);
        if let Some(status) = status {
            self.reached.state(&status);
        }
        Ok(Replies(replies))
    }
}

fn apply_all(
    state: &mut state::Batch,
    index: u64,
    commands: super::Batch,
) -> io::Result<Vec<state::Reply>> {
    let apply = |(ordinal, encoded): (usize, super::EncodedEntry)| {
        let command =
            state::Entry::decode(sequence(index, ordinal), &encoded.0).map_err(io::Error::other)?;
        state.apply(&command).map_err(io::Error::other)
    };
    commands.0.into_iter().enumerate().map(apply).collect()
}

pub(super) fn own_records(
    applied: Option<LogId>,
    membership: &Membership,
) -> io::Result<Vec<Change>> {
    let membership = postcard::to_stdvec(membership).map_err(io::Error::other)?;
    let mut records = vec![(MEMBERSHIP_KEY.to_vec(), Some(membership))];
    if let Some(applied) = applied {
        let applied = postcard::to_stdvec(&applied).map_err(io::Error::other)?;
        records.push((APPLIED_KEY.to_vec(), Some(applied)));
    }
    Ok(records)
}

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, Membership), StorageError> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Replies>, StorageError>
    where
        I: IntoIterator<Item = Entry<TypeConfig>> + Send,
        I::IntoIter: Send,
    {
        let mut replies = Vec::new();
        for entry in entries {
            let log_id = entry.log_id;
            let applied = self.apply_entry(entry).map_err(|error| {
                tracing::error!(partition = %self.partition, %log_id, %error, "cannot apply");
                StorageError::from(StorageIOError::apply(log_id, AnyError::new(&error)))
            })?;
            replies.push(applied);
            self.sync_if_wanted().await;
        }
        self.changed.send_replace(self.applied.map_or(0, |id| id.index));
        Ok(replies)
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let last_log_id = self.applied;
        Builder {
            disk: self.disk.clone(),
            snapshots: self.snapshots.clone(),
            format: Format::at_level(self.reached.level()),
            view: Some(self.store.snapshot()),
            meta: SnapshotMeta {
                last_log_id,
                last_membership: self.membership.clone(),
                snapshot_id: last_log_id.map_or("empty".to_owned(), |id| id.to_string()),
            },
        }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<SnapshotFile>, StorageError> {
        let received = self.snapshots.receive();
        Ok(Box::new(received.map_err(|e| StorageIOError::write_snapshot(None, AnyError::new(&e)))?))
    }

    /// The file was checked and kept before the library heard of it, because the library cuts the
    /// log without waiting for this.
    async fn install_snapshot(
        &mut self,
        meta: &Meta,
        file: Box<SnapshotFile>,
    ) -> Result<(), StorageError> {
        let (store, last) = (self.store.clone(), (meta.last_log_id, meta.last_membership.clone()));
        let restored = disk::offload(&*self.disk, move || {
            snapshot::restore(&file, &*store, own_records(last.0, &last.1)?)
        })
        .await;
        restored.and_then(|()| self.load()).map_err(|error| {
            tracing::error!(partition = %self.partition, %error, "cannot install a snapshot");
            StorageIOError::write_snapshot(Some(meta.signature()), AnyError::new(&error)).into()
        })
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<TypeConfig>>, StorageError> {
        let snapshots = self.snapshots.clone();
        let newest = disk::offload(&*self.disk, move || snapshots.newest()).await;
        let newest = newest.map_err(|e| StorageIOError::read_snapshot(None, AnyError::new(&e)))?;
        let purged = self.log.purged();
        match newest {
            Some((meta, file)) if meta.last_log_id.map(|id| id.index) >= purged => {
                Ok(Some(Snapshot { meta, snapshot: Box::new(file) }))
            }
            None if purged.is_none() => Ok(None),
            // The log is cut behind a snapshot that is damaged or gone. Without a snapshot that
            // reaches the log, the library would end this replica, or never bring a follower up to
            // date. The store has everything for a new one.
            _ => Ok(Some(self.get_snapshot_builder().await.build_snapshot().await?)),
        }
    }
}

/// Writes one snapshot, beside the state machine.
pub struct Builder {
    disk: Arc<dyn Disk>,
    snapshots: SnapshotDir,
    format: Format,
    view: Option<Box<dyn store::Read>>,
    meta: Meta,
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    async fn build_snapshot(&mut self) -> Result<Snapshot<TypeConfig>, StorageError> {
        let (snapshots, meta, format) = (self.snapshots.clone(), self.meta.clone(), self.format);
        let Some(view) = self.view.take() else {
            let twice = io::Error::other("a snapshot builder builds once");
            return Err(StorageIOError::write_snapshot(None, AnyError::new(&twice)).into());
        };
        let written =
            disk::offload(&*self.disk, move || snapshots.write(format, &meta, &*view)).await;
        let file = written.map_err(|e| {
            StorageIOError::write_snapshot(Some(self.meta.signature()), AnyError::new(&e))
        })?;
        Ok(Snapshot { meta: self.meta.clone(), snapshot: Box::new(file) })
    }
}
