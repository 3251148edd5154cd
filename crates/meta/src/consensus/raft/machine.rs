//! The state machine that Raft drives. Commands pass through [`state::apply`] into the partition's store, together with
//! the applied index.
//!
//! The store is not synced with each entry, so a start has three steps. `open` loads the store, and rebuilds it from a
//! snapshot if the log was purged beyond it. `catch_up_to_snapshot` brings the store up to the newest snapshot.
//! Openraft then applies the rest of the log.
//!
//! The snapshots of a large store are *incremental*: each entry records the keys that it changes, and a snapshot writes
//! only those. An *incarnation* numbers the replicas of a partition that has left this node and returned.

mod entry_write;

use super::{
    BatchReplies, Entry, LogId, LogStore, Membership, Snapshot, SnapshotDir, SnapshotFile,
    TypeConfig,
    changed_keys::ChangedKeys,
    names_replica, sequence,
    snapshot::{self, IncrementalSource, Meta},
};
use crate::{
    LogEvent,
    storage::{applied_state::AppliedState, replica_record::snapshot_dir},
};
use disk::Disk;
use entry_write::{AppliedEntry, EntryWrite, apply_all, decode_all};
use futures::{Stream, TryStreamExt};
use kvstore::{Change, Pairs, Store, SyncNeed};
use model::PartitionId;
use openraft::{
    EntryPayload, RaftLogReader, RaftSnapshotBuilder,
    storage::{EntryResponder, RaftLogStorage, RaftStateMachine},
};
use parking_lot::Mutex;
use std::{
    io,
    ops::Bound::Unbounded,
    path::Path,
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};
use tokio::{sync::watch, task::JoinHandle, time::Instant};

/// Key of the last applied log id. Keys that begin with a zero byte belong to this Raft driver, not to [`state`].
pub const APPLIED_KEY: &[u8] = &[0, 1];
/// Key of the last applied membership.
const MEMBERSHIP_KEY: &[u8] = &[0, 2];

/// One in this many entries is timed. A prime, so that the sample does not follow a regular load.
const TIMED_ENTRIES: u64 = 17;

/// The pause between attempts to begin a sync on a full disk.
const FULL_DISK_PAUSE: Duration = Duration::from_millis(500);

/// One partition's state machine.
pub struct StateMachine {
    partition: PartitionId,
    disk: Arc<dyn Disk>,
    store: Arc<dyn Store>,
    snapshots: SnapshotDir,
    log: LogStore,
    applied: Option<LogId>,
    membership: Membership,
    /// Notifies workers and readers of the applied index.
    applied_watch: watch::Sender<u64>,
    applied_state: Arc<AppliedState>,
    /// The last sync that the store requested.
    syncing: Option<JoinHandle<()>>,
    /// Held strongly while that sync waits for space, so that the node refuses changes.
    pub waiting_syncs: Weak<()>,
    /// The size of the store from which on snapshots are incremental.
    pub large_bytes: u64,
    /// Set while snapshots are incremental.
    changed_keys: Option<ChangedKeys>,
}

impl StateMachine {
    /// Opens the state machine over a store. A store that is behind the log's purge point is rebuilt from
    /// the newest snapshot.
    ///
    /// # Errors
    /// The store is unreadable, is ahead of the log, or is behind it with no intact snapshot.
    pub fn open(
        partition: PartitionId,
        disk: Arc<dyn Disk>,
        store: Arc<dyn Store>,
        snapshots: SnapshotDir,
        log: LogStore,
        applied_watch: watch::Sender<u64>,
        applied_state: Arc<AppliedState>,
    ) -> io::Result<Self> {
        let purged = log.purged();
        let mut state_machine = Self {
            partition,
            disk,
            store,
            snapshots,
            log,
            applied: None,
            membership: Membership::default(),
            applied_watch,
            applied_state,
            syncing: None,
            waiting_syncs: Weak::new(),
            large_bytes: u64::MAX,
            changed_keys: None,
        };
        state_machine.load()?;
        if state_machine.applied.is_none() {
            // Any data was left by an interrupted snapshot install.
            state_machine.store.clear().map_err(io::Error::other)?;
        }
        let applied = state_machine.applied_index();
        let is_behind_purge = purged.is_some() && applied < purged;
        if is_behind_purge {
            tracing::warn!(
                %partition, applied, purged,
                "the state store is older than the log: rebuilding it from a snapshot"
            );
            state_machine.rebuild(purged)?;
        }
        // Entries are synced to the log before they are applied, so the state cannot be ahead of the log. The exception
        // is a snapshot received from another member, which the log does not reflect yet. That is presumed if another
        // replica can have sent one, and the newest snapshot reaches the applied index.
        let applied = state_machine.applied_index();
        let log_end = state_machine.log.last_index();
        let is_from_snapshot =
            state_machine.has_other_voter() && state_machine.snapshots.newest_index()? >= applied;
        if applied > log_end && !is_from_snapshot {
            return Err(state_machine.ahead_of_log_error(log_end, is_behind_purge));
        }
        Ok(state_machine)
    }

    /// The error for a state that has applied entries beyond `log_end`. `was_rebuilt` means that the state has just
    /// come from the newest snapshot.
    fn ahead_of_log_error(&self, log_end: Option<u64>, was_rebuilt: bool) -> io::Error {
        let number = |index: Option<u64>| index.map_or("none".to_owned(), |i| i.to_string());
        let partition = self.partition;
        let applied = number(self.applied_index());
        let end = number(log_end);
        let source_name = if was_rebuilt { "newest snapshot" } else { "state" };
        let paths_to_remove = if was_rebuilt {
            let dir = snapshot_dir(Path::new(""), partition, self.log.incarnation());
            format!(
                "`state` and the `.snapshot` file with the highest number in \
                 `{}` (both, if two have that number)",
                dir.display()
            )
        } else {
            "`state`".to_owned()
        };
        io::Error::new(
            io::ErrorKind::InvalidData,
            format!(
                "partition {partition}: its {source_name} has applied entry {applied}, but the \
                 last entry of its log is {end}: the directory `log` is an older copy, or \
                 the end of the log is lost. If the whole data directory was copied while \
                 the node was running, remove {paths_to_remove} from it; the node then starts with \
                 the contents of the log. Otherwise restore the newest log, or do not \
                 start this node"
            ),
        )
    }

    /// `None` before the first entry, which compares as less than any index.
    fn applied_index(&self) -> Option<u64> {
        self.applied.map(|id| id.index)
    }

    /// Whether another replica can have sent a snapshot: the applied membership has a voter on another node, or an
    /// earlier incarnation on this one.
    fn has_other_voter(&self) -> bool {
        let node = self.log.node();
        let is_member = names_replica(&self.membership, node, self.log.incarnation());
        self.membership.voter_ids().any(|id| id != node || !is_member)
    }

    /// Refills the store from the newest intact snapshot, which must reach the `purged` index.
    fn rebuild(&mut self, purged: Option<u64>) -> io::Result<()> {
        let snapshot = self.snapshots.newest()?;
        let newest = snapshot.filter(|(meta, _)| meta.last_log_id.map(|id| id.index) >= purged);
        let Some((meta, file)) = newest else {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!(
                    "partition {}: the state store is older than the log, and no intact \
                     snapshot covers the gap: restore the newest snapshots if you have a \
                     copy, or do not start this node",
                    self.partition
                ),
            ));
        };
        self.install(&meta, &file)
    }

    /// Brings the store up to the newest snapshot, which openraft assumes to be applied.
    ///
    /// A power loss may leave the store behind its own snapshot, because the snapshot is synced and the store is not.
    /// The log then has the missing entries. If neither the store nor the log reaches the snapshot, it was received
    /// from a leader, and the node crashed before installing it. It is installed now, because no leader would send it
    /// again.
    ///
    /// # Errors
    /// The log, the snapshot or the store cannot be used.
    pub async fn catch_up_to_snapshot(&mut self) -> io::Result<()> {
        self.replay_as_sole_voter().await?;
        let log = self.log.clone();
        let applied = self.applied_index();
        if self.snapshots.newest_index()? <= applied {
            return Ok(());
        }
        if let Some((last, _)) = self.snapshot_known_to_log().await? {
            return self.replay(&log, last.index).await;
        }
        // The log does not confirm the newest snapshot's header, so only a verified snapshot counts. That may be an
        // older one.
        let Some((meta, file)) = self.snapshots.newest()? else { return Ok(()) };
        let Some(last) = meta.last_log_id.filter(|last| Some(last.index) > applied) else {
            return Ok(());
        };
        if log.has_entry(last).await? {
            return self.replay(&log, last.index).await;
        }
        tracing::warn!(
            partition = %self.partition, applied, snapshot = last.index,
            "installing a snapshot that was received before the last stop"
        );
        // Entries at the end of the log were never committed if they contradict the snapshot, and
        // are in the snapshot if they do not.
        let first_unapplied = applied.map_or(0, |applied| applied + 1);
        log.truncate_from(first_unapplied).await?;
        self.install(&meta, &file)
    }

    /// The newest snapshot and its last entry, if the log confirms that entry. Reads only the snapshot's header.
    async fn snapshot_known_to_log(&self) -> io::Result<Option<(LogId, Snapshot)>> {
        let snapshots = self.snapshots.clone();
        let newest = disk::offload(&*self.disk, move || snapshots.presumed_newest()).await?;
        let Some((meta, file)) = newest else { return Ok(None) };
        let Some(last) = meta.last_log_id else { return Ok(None) };
        // An unreadable entry confirms nothing, and must not stop a replica that has applied it.
        let is_known = self.log.knows_entry(last).await.unwrap_or(false);
        Ok(is_known.then_some((last, Snapshot { meta, snapshot: file })))
    }

    /// Applies the log for as long as this replica is the only voter, in which case every entry is committed. Openraft
    /// would read the whole log into memory, which may be hundreds of megabytes.
    async fn replay_as_sole_voter(&mut self) -> io::Result<()> {
        while let Some(entries) = self.entries_after(self.applied).await? {
            for entry in entries {
                let members = match &entry.payload {
                    EntryPayload::Membership(members) => members,
                    _ => self.membership.membership(),
                };
                let is_sole_voter = members.voter_ids().eq([self.log.node()]);
                if !is_sole_voter {
                    return Ok(());
                }
                self.apply_entry(entry)?;
            }
            self.applied_watch.send_replace(self.applied_index().unwrap_or(0));
        }
        Ok(())
    }

    /// Applies the entries that the log has on record as committed, as openraft does at a start.
    pub async fn apply_committed(&mut self) -> io::Result<()> {
        let mut log = self.log.clone();
        match log.read_committed().await? {
            Some(committed) => self.replay(&log, committed.index).await,
            None => Ok(()),
        }
    }

    /// Returns the last log entry and the membership at that entry, whether committed or not.
    pub async fn end_of_log(&self) -> io::Result<Meta> {
        let mut end = Meta { last_log_id: self.applied, last_membership: self.membership.clone() };
        while let Some(entries) = self.entries_after(end.last_log_id).await? {
            for Entry { log_id, payload } in entries {
                if let EntryPayload::Membership(membership) = payload {
                    end.last_membership = Membership::new(Some(log_id), membership);
                }
                end.last_log_id = Some(log_id);
            }
        }
        Ok(end)
    }

    /// Returns the changes that the unapplied entries would make, whether committed or not. The store is not modified.
    pub async fn unapplied_changes(&self) -> io::Result<Vec<Change>> {
        let view = self.store.snapshot();
        let mut last = self.applied;
        let mut batch = state::EntryBatch::new(&*view);
        while let Some(entries) = self.entries_after(last).await? {
            for Entry { log_id, payload } in entries {
                if let EntryPayload::Normal(commands) = payload {
                    apply_all(&mut batch, &decode_all(log_id.index, commands)?)?;
                }
                last = Some(log_id);
            }
        }
        batch.into_changes().map_err(io::Error::other)
    }

    /// Some of the entries that directly follow `last`, if the log has any.
    async fn entries_after(&self, last: Option<LogId>) -> io::Result<Option<Vec<Entry>>> {
        let next = last.map_or(0, |last| last.index + 1);
        let entries = self.log.clone().limited_get_log_entries(next, u64::MAX).await?;
        let follows = entries.first().is_some_and(|entry| entry.log_id.index == next);
        Ok(follows.then_some(entries))
    }

    /// Applies the log up to an index that is known to be committed.
    async fn replay(&mut self, log: &LogStore, upto: u64) -> io::Result<()> {
        let mut next = self.applied.map_or(0, |applied| applied.index + 1);
        while next <= upto {
            let entries = log.clone().limited_get_log_entries(next, upto + 1).await?;
            if entries.first().map(|entry| entry.log_id.index) != Some(next) {
                let message = format!("partition {}: log entry {next} is missing", self.partition);
                return Err(io::Error::new(io::ErrorKind::InvalidData, message));
            }
            for entry in entries {
                next = entry.log_id.index + 1;
                self.apply_entry(entry)?;
            }
        }
        self.applied_watch.send_replace(upto);
        Ok(())
    }

    fn install(&mut self, meta: &Meta, file: &SnapshotFile) -> io::Result<()> {
        let driver_records = raft_records(meta.last_log_id, &meta.last_membership)?;
        snapshot::restore(file, &*self.store, driver_records)?;
        // The snapshot's records were not checked against the redundancy goals, so the last scan of those is out of
        // date.
        self.applied_state.goal_watch.raise_alarm();
        self.load()
    }

    /// Reads the applied log id, the membership and the partition's status from the store.
    fn load(&mut self) -> io::Result<()> {
        let view = self.store.snapshot();
        self.applied = read_raft_record(&*view, APPLIED_KEY)?;
        self.membership = read_raft_record(&*view, MEMBERSHIP_KEY)?.unwrap_or_default();
        self.changed_keys = ChangedKeys::load(&*view)?;
        let status = state::read::status(&*view).map_err(io::Error::other)?;
        self.applied_state.update(&status);
        self.applied_watch.send_replace(self.applied_index().unwrap_or(0));
        Ok(())
    }

    /// Syncs the store in the background, if it needs that. Waits if the disk is full or does not keep up, because the
    /// store's buffer would otherwise grow, or a write block this thread.
    async fn sync_if_needed(&mut self) {
        let is_overdue = self.store.sync_need() == SyncNeed::Overdue;
        if let Some(syncing) = self.syncing.take_if(|task| is_overdue || task.is_finished()) {
            let _ = syncing.await;
        }
        if self.syncing.is_some() || self.store.sync_need() == SyncNeed::None {
            return;
        }
        let partition = self.partition;
        let disk = self.disk.clone();
        // A wait for space must not keep the store open.
        let store = Arc::downgrade(&self.store);
        let waiting_syncs = self.waiting_syncs.clone();
        self.syncing = Some(tokio::spawn(async move {
            let mut waiting = None;
            while let Some(store) = store.upgrade() {
                match disk::offload(&*disk, move || store.sync()).await {
                    Ok(()) => break,
                    Err(error @ kvstore::Error::NoSpace { .. }) => {
                        if waiting.replace(waiting_syncs.upgrade()).is_none() {
                            tracing::error!(%partition, %error, "the metadata disk is full, so no changes are accepted: delete other files on that file system");
                        }
                        tokio::time::sleep(FULL_DISK_PAUSE).await;
                    }
                    Err(error) => {
                        tracing::error!(%partition, %error, "cannot sync a state store");
                        break;
                    }
                }
            }
        }));
    }

    /// Applies one log entry on this thread.
    fn apply_entry(&mut self, entry: Entry) -> io::Result<BatchReplies> {
        let applied = self.prepare(entry)?.run()?;
        Ok(self.record_applied(applied))
    }

    /// Applies one log entry. If that may take long, a blocking thread does it, so that this thread can serve requests.
    async fn apply_beside_requests(&mut self, entry: Entry) -> io::Result<BatchReplies> {
        let write = self.prepare(entry)?;
        let applied = if self.disk.blocks() && write.may_take_long() {
            disk::offload(&*self.disk, move || write.run()).await?
        } else {
            write.run()?
        };
        Ok(self.record_applied(applied))
    }

    /// Decodes an entry into a write that any thread can run. A new membership takes effect here.
    fn prepare(&mut self, entry: Entry) -> io::Result<EntryWrite> {
        let log_id = entry.log_id;
        let commands = match entry.payload {
            EntryPayload::Blank => None,
            EntryPayload::Membership(membership) => {
                self.membership = Membership::new(Some(log_id), membership);
                None
            }
            EntryPayload::Normal(batch) => Some(decode_all(log_id.index, batch)?),
        };
        // Only the lists of changed keys need the purge point.
        let purged = if self.changed_keys.is_some() { self.log.purged() } else { None };
        Ok(EntryWrite {
            partition: self.partition,
            store: self.store.clone(),
            applied_state: self.applied_state.clone(),
            log_id,
            commands,
            raft_records: raft_records(Some(log_id), &self.membership)?,
            changed_keys: self.changed_keys,
            purged: purged.unwrap_or(0),
        })
    }

    fn record_applied(&mut self, applied: AppliedEntry) -> BatchReplies {
        self.applied = Some(applied.log_id);
        self.changed_keys = applied.changed_keys;
        applied.replies
    }
}

/// The sequence number up to which a view has applied all commands. `None` while a snapshot is being installed.
pub fn applied_sequence(view: &dyn kvstore::Read) -> Option<u64> {
    let applied: LogId = read_raft_record(view, APPLIED_KEY).ok().flatten()?;
    Some(sequence(applied.index, super::MAX_BATCH - 1))
}

fn read_raft_record<T: serde::de::DeserializeOwned>(
    view: &dyn kvstore::Read,
    key: &[u8],
) -> io::Result<Option<T>> {
    let Some(bytes) = view.get(key).map_err(io::Error::other)? else { return Ok(None) };
    postcard::from_bytes(&bytes).map(Some).map_err(io::Error::other)
}

/// The changes that store the applied log id and the membership.
pub(super) fn raft_records(
    applied: Option<LogId>,
    membership: &Membership,
) -> io::Result<Vec<Change>> {
    let membership = postcard::to_vec(membership).map_err(io::Error::other)?;
    let mut records = vec![(MEMBERSHIP_KEY.to_vec(), Some(membership))];
    if let Some(applied) = applied {
        let applied = postcard::to_vec(&applied).map_err(io::Error::other)?;
        records.push((APPLIED_KEY.to_vec(), Some(applied)));
    }
    Ok(records)
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotWriter;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, Membership)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let log_id = entry.log_id;
            // The store must never get ahead of the synced log. After a crash, that would look like lost entries.
            self.log.wait_until_synced(log_id.index).await?;
            let started = log_id.index.is_multiple_of(TIMED_ENTRIES).then(Instant::now);
            let replies = self.apply_beside_requests(entry).await.inspect_err(|error| {
                tracing::error!(partition = %self.partition, %log_id, %error, "cannot apply a log entry");
            })?;
            if let Some(started) = started {
                let micros = started.elapsed().as_micros() as u64 * TIMED_ENTRIES;
                self.applied_state.apply_micros.fetch_add(micros, Ordering::Relaxed);
            }
            self.applied_watch.send_replace(log_id.index);
            if let Some(responder) = responder {
                responder.send(replies);
            }
            self.sync_if_needed().await;
            if let Some(pause) = self.store.take_pause() {
                tokio::time::sleep(pause).await;
            }
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<SnapshotWriter> {
        Some(SnapshotWriter { may_be_dropped: !force, ..self.get_snapshot_builder().await })
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotWriter {
        let last_log_id = self.applied;
        // Once a store is large, it records its changed keys, and its snapshots are incremental.
        if self.store.size() >= self.large_bytes {
            let since = last_log_id.map_or(0, |id| id.index);
            self.changed_keys.get_or_insert(ChangedKeys { since });
        }
        let source = match self.changed_keys {
            Some(keys) => SnapshotSource::Incremental(IncrementalSource::of(&*self.store, keys)),
            None => SnapshotSource::Full(self.store.scan(Unbounded, Unbounded)),
        };
        SnapshotWriter {
            disk: self.disk.clone(),
            snapshots: self.snapshots.clone(),
            source: Mutex::new(Some(source)),
            meta: Meta { last_log_id, last_membership: self.membership.clone() },
            may_be_dropped: false,
        }
    }

    /// The file was verified and stored before it was passed to openraft.
    async fn install_snapshot(&mut self, meta: &Meta, file: SnapshotFile) -> io::Result<()> {
        if let Some(last) = meta.last_log_id {
            self.log.report(LogEvent::Synced(last.index));
        }
        let store = self.store.clone();
        let last_log_id = meta.last_log_id;
        let membership = meta.last_membership.clone();
        let restored = disk::offload(&*self.disk, move || {
            snapshot::restore(&file, &*store, raft_records(last_log_id, &membership)?)
        })
        .await;
        restored.and_then(|()| self.load()).inspect_err(|error| {
            tracing::error!(partition = %self.partition, %error, "cannot install a snapshot");
        })
    }

    /// Returns the newest usable snapshot, and writes a new one if the log needs it. A snapshot that is not ahead of
    /// the store is returned unverified, because openraft will not install it. At a start, openraft needs only its log
    /// id. Later it sends the file to a follower, which verifies it.
    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        if let Some((last, snapshot)) = self.snapshot_known_to_log().await?
            && Some(last) <= self.applied
        {
            return Ok(Some(snapshot));
        }
        let snapshots = self.snapshots.clone();
        let newest = disk::offload(&*self.disk, move || snapshots.newest()).await?;
        let purged = self.log.purged();
        match newest {
            Some((meta, file)) if meta.last_log_id.map(|id| id.index) >= purged => {
                Ok(Some(Snapshot { meta, snapshot: file }))
            }
            None if purged.is_none() => Ok(None),
            // The log was purged up to a snapshot that is damaged or gone. Without a snapshot that
            // reaches the log, openraft would stop this replica or never bring a follower up to
            // date. The store has everything for a new one.
            _ => Ok(Some(self.get_snapshot_builder().await.build_snapshot().await?)),
        }
    }
}

enum SnapshotSource {
    Full(Pairs<'static>),
    Incremental(IncrementalSource),
}

/// Writes one snapshot, concurrently with the state machine.
pub struct SnapshotWriter {
    disk: Arc<dyn Disk>,
    snapshots: SnapshotDir,
    /// Locked only because openraft requires `Sync`.
    source: Mutex<Option<SnapshotSource>>,
    meta: Meta,
    /// Whether Raft can do without this snapshot if the disk is full.
    may_be_dropped: bool,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotWriter {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let snapshots = self.snapshots.clone();
        let meta = self.meta.clone();
        let Some(source) = self.source.get_mut().take() else {
            return Err(io::Error::other("a snapshot builder can be used only once"));
        };
        let write = move || match source {
            SnapshotSource::Full(pairs) => snapshots.write(&meta, pairs),
            SnapshotSource::Incremental(source) => snapshots.write_incremental(&meta, source),
        };
        match disk::offload(&*self.disk, write).await {
            // Openraft stops the replica after an error, but ignores a snapshot that is no newer than its last one.
            Err(error) if self.may_be_dropped && disk::is_full(&error) => Ok(Snapshot {
                meta: Meta::default(),
                snapshot: self.snapshots.note_dropped(&error),
            }),
            written => Ok(Snapshot { meta: self.meta.clone(), snapshot: written? }),
        }
    }
}
