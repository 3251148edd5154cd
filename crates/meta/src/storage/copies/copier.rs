//! The task that keeps the copies of a single server's metadata on its data disks up to date.
//!
//! A *cut* is one consistent state of the node's directory. A *round* appends to one volume's copy what it lacks of a
//! cut, and then writes a *head*, which lists the copy's files. The *members* are the volumes whose copies count: a
//! change is *copied* once a quorum of them has it. A *slot* is this task's state for one volume.
//!
//! Each turn of the loop saves any change of the members, starts a job on each volume that needs one, and tells the
//! [`CopyGate`], where replies and deletions wait, what is copied. At intervals, a *review* first looks at the server's
//! volumes and the node's snapshots.

mod choice;
mod report;

use super::{
    CopyFault, CopySettings, DIRECTORY, Lag, beside_queue,
    cut::{Cut, SourceFile, SourceFiles},
    gate::{CopyGate, Mode},
    head::CutLabel,
    history::Position,
    record::CopyRecord,
    slot::{Job, Outcome, Slot},
};
use crate::{Error, Seams};
use futures::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use model::{ClusterId, NodeId, VolumeId};
use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
    io,
    path::PathBuf,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};
use tokio::time::{Instant, sleep_until};

/// How often the volumes and the snapshots are reviewed while there are changes, and while there are none.
const ACTIVE_INTERVAL: Duration = Duration::from_millis(500);
const IDLE_INTERVAL: Duration = Duration::from_secs(5);

/// What the copier needs to know of its node.
pub trait CopySource: Send + Sync + 'static {
    /// The node's cluster, once it has one.
    fn cluster(&self) -> Option<ClusterId>;
    /// Whether the node has peers, or the cluster has decided to add one.
    fn has_peers(&self) -> bool;
    /// The cluster's volumes, by their identities.
    fn volumes(&self) -> BTreeMap<String, KnownVolume>;
    /// Opens everything of a cut but the log. Blocks.
    fn open_files(&self, server_files: &[&str]) -> io::Result<SourceFiles>;
}

/// What the cluster knows of a volume.
pub struct KnownVolume {
    pub id: VolumeId,
    pub state: VolumeState,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum VolumeState {
    /// Up, or not yet down for long.
    InService,
    /// Down for so long that its chunks are rebuilt.
    Lost,
    /// Marked out or removed.
    GivenUp,
}

/// The node whose directory is copied.
pub struct CopyOwner {
    pub dir: PathBuf,
    pub node: NodeId,
    pub generation: u64,
    /// The fingerprints of the cluster secret.
    pub fingerprints: Vec<String>,
}

pub struct Copier {
    source: Arc<dyn CopySource>,
    gate: Arc<CopyGate>,
    settings: CopySettings,
    seams: Seams,
    dir: PathBuf,
    /// The whole disks below `dir`.
    own_disks: BTreeSet<String>,
    node: NodeId,
    fingerprints: Vec<String>,
    /// The members, and the history of boots by which the directory is compared with its copies.
    record: CopyRecord,
    /// Whether `record` is on the disk with this boot. A store on one disk never writes it.
    has_recorded_boot: bool,
    /// By the identities of their volumes.
    slots: BTreeMap<String, Slot>,
    /// The running jobs. Each returns the identity of its volume with its outcome.
    jobs: FuturesUnordered<BoxFuture<'static, (String, io::Result<Outcome>)>>,
    /// The node's snapshots and small files, as a review has opened them.
    files: Option<Arc<SourceFiles>>,
    /// Why the node's own files could not be read or written at the last review.
    node_dir_error: Option<String>,
    /// Rises whenever anything but the log changes, so that the copies need a new head. See [`CutLabel::version`].
    version: u64,
    /// The version at which the current list of members began.
    members_version: u64,
    /// Whether no copies are wanted: the setting says so, or the node has peers or is about to get one.
    is_off: bool,
    /// [`CopySource::volumes`] at the last review.
    volumes: BTreeMap<String, KnownVolume>,
    has_peers: bool,
    /// The log sequence up to which replies did not wait for a quorum.
    unawaited_until: u64,
}

impl Copier {
    /// Records the boot if the directory has a history. From then on, the gate makes callers wait.
    pub fn new(
        source: Arc<dyn CopySource>,
        gate: Arc<CopyGate>,
        settings: CopySettings,
        seams: Seams,
        owner: CopyOwner,
    ) -> Result<Self, Error> {
        let CopyOwner { dir, node, generation, fingerprints } = owner;
        let mut record = CopyRecord::read(&*seams.disk, &dir)?.unwrap_or_default();
        record.history.generation = Some(generation);
        let mut copier = Self {
            own_disks: seams.disk.hardware(&dir).disks,
            is_off: settings.lag == Lag::Off,
            has_peers: source.has_peers(),
            volumes: source.volumes(),
            // The last process may have run without a quorum.
            unawaited_until: gate.wal.synced(),
            source,
            gate,
            settings,
            seams,
            dir,
            node,
            fingerprints,
            record,
            has_recorded_boot: false,
            slots: BTreeMap::new(),
            jobs: FuturesUnordered::new(),
            files: None,
            node_dir_error: None,
            version: 0,
            members_version: 0,
        };
        copier.update_slots(false);
        if copier.record.history.has_boots() && !copier.is_provisional() {
            let record = copier.record_with_this_boot();
            match record.save(&*copier.seams.disk, &copier.dir) {
                Ok(()) => copier.adopt_saved_record(record),
                // A server must serve reads on a full disk. Until the save succeeds, no head is written.
                Err(Error::Io { source, .. }) if disk::is_full(&source) => {}
                Err(error) => return Err(error),
            }
        }
        copier.gate.is_starting.store(true, Relaxed);
        copier.publish();
        Ok(copier)
    }

    /// The record with this boot in its history. The boot begins where the previous one ended, or, if it is the first,
    /// at the present end of the log.
    fn record_with_this_boot(&self) -> CopyRecord {
        let mut record = self.record.clone();
        if !self.has_recorded_boot {
            let wal = &self.gate.wal;
            let start_sequence = if record.history.has_boots() {
                record.ended_at.take().unwrap_or(wal.recovered_sequence())
            } else {
                wal.synced_log().sequence
            };
            let nonce = u64::from_le_bytes(self.seams.random_bytes());
            record.history.add_boot(nonce, start_sequence);
        }
        record
    }

    fn adopt_saved_record(&mut self, saved: CopyRecord) {
        if !self.has_recorded_boot {
            // The last process may have acknowledged changes that it never copied.
            self.gate.demand.lock().add_change(self.gate.wal.synced(), Instant::now());
        }
        self.has_recorded_boot = true;
        if saved.members != self.record.members {
            self.version += 1;
        }
        if saved.members.current() != self.record.members.current() {
            self.members_version = self.version;
        }
        self.record = saved;
    }

    /// Runs until `stop`, and then copies the last changes for up to `finish_within`.
    ///
    /// # Errors
    /// A volume has a newer or forked copy.
    pub async fn run(
        mut self,
        mut stop: BoxFuture<'static, ()>,
        finish_within: Duration,
    ) -> Result<(), Error> {
        let mut last_review = None;
        // Set once `stop` has resolved.
        let mut deadline = None;
        loop {
            let now = Instant::now();
            let interval = if self.is_active() { ACTIVE_INTERVAL } else { IDLE_INTERVAL };
            let is_requested = std::mem::take(&mut self.gate.demand.lock().needs_review);
            let is_review = is_requested || last_review.is_none_or(|at| at + interval <= now);
            if is_review {
                self.review().await;
                last_review = Some(now);
            }
            self.update_members().await;
            self.start_jobs(is_review);
            self.publish();
            let next_round = self.gate.demand.lock().due;
            let next_review = last_review.unwrap_or(now) + interval;
            let wake_at =
                [next_round, deadline].into_iter().flatten().fold(next_review, Instant::min);
            if deadline.is_some_and(|deadline| deadline <= now || self.has_finished()) {
                return Ok(());
            }
            tokio::select! {
                Some((identity, outcome)) = self.jobs.next() => self.finish_job(&identity, outcome)?,
                () = self.gate.wake_copier.notified() => {}
                () = sleep_until(wake_at) => {}
                () = &mut stop, if deadline.is_none() => {
                    deadline = Some(Instant::now() + finish_within);
                    self.gate.request_round(self.gate.wal.synced(), Instant::now());
                }
            }
        }
    }

    /// Whether all copies that follow the log have reached the requested sequence.
    fn has_finished(&self) -> bool {
        let target = self.gate.demand.lock().target;
        let mut following =
            self.slots.values().filter(|slot| slot.is_wanted && slot.is_following());
        following.all(|slot| slot.has_sequence(target))
    }

    fn has_recent_commands(&self) -> bool {
        self.gate.demand.lock().active_until.is_some_and(|until| Instant::now() < until)
    }

    fn is_active(&self) -> bool {
        self.has_recent_commands() || self.slots.values().any(Slot::has_work)
    }

    /// Chooses among the server's present volumes, and opens the node's newest snapshots and small files.
    async fn review(&mut self) {
        self.update_slots(true);
        if self.has_recent_commands() {
            // Callers request the rounds for their commands, but a caller may have gone meanwhile.
            self.gate.request_round(self.gate.wal.synced(), Instant::now() + self.lag() / 2);
        }
        self.choose_volumes();
        if !self.slots.values().any(|slot| slot.is_wanted) {
            self.files = None;
            self.node_dir_error = None;
        } else if self.files.is_none() || self.is_active() || self.node_dir_error.is_some() {
            self.reopen_files().await;
        }
    }

    async fn reopen_files(&mut self) {
        let source = self.source.clone();
        let names = self.settings.server_files;
        match disk::offload(&*self.seams.disk, move || source.open_files(names)).await {
            Ok(files) => {
                if self.files.as_ref().is_some_and(|old| old.differs_from(&files)) {
                    self.version += 1;
                }
                self.files = Some(Arc::new(files));
                self.node_dir_error = None;
            }
            Err(error) => {
                self.node_dir_error = Some(format!("cannot read {}: {error}", self.dir.display()))
            }
        }
    }

    /// Saves a change of the members before any head names it. The first save records the boot.
    async fn update_members(&mut self) {
        let members = self.next_members();
        let needs_boot = !self.has_recorded_boot && self.slots.values().any(|slot| slot.is_wanted);
        let needs_saving = members != self.record.members || needs_boot;
        if !needs_saving || self.node_dir_error.is_some() || self.is_provisional() {
            return;
        }
        let record = CopyRecord { members, ..self.record_with_this_boot() };
        let disk = self.seams.disk.clone();
        let dir = self.dir.clone();
        let save = move || record.save(&*disk, &dir).map(|()| record);
        match disk::offload(&*self.seams.disk, save).await {
            Ok(saved) => self.adopt_saved_record(saved),
            Err(error) => self.node_dir_error = Some(error.to_string()),
        }
    }

    /// Whether the slots of a quorum of the members pass a test.
    fn has_quorum_where(&self, passes: impl Fn(&Slot) -> bool) -> bool {
        let passes = |identity: &str| self.slots.get(identity).is_some_and(&passes);
        self.record.members.has_quorum(passes, |identity| self.may_have_head(identity))
    }

    fn has_working_quorum(&self) -> bool {
        self.has_quorum_where(Slot::is_following) && self.node_dir_error.is_none()
    }

    /// The state of the node's directory with its log up to `sequence`.
    fn position(&self, sequence: u64) -> Position {
        Position {
            node: self.node,
            history: self.record.history.clone(),
            sequence,
            copied_to: Vec::new(),
        }
    }

    /// The position to compare with the copies. What a boot writes before it is recorded does not count, or a newer
    /// copy could pass for an older one.
    fn served_position(&self) -> Position {
        let wal = &self.gate.wal;
        if self.has_recorded_boot || !self.record.history.has_boots() {
            return self.position(wal.synced_log().sequence);
        }
        self.position(self.record.ended_at.unwrap_or(wal.recovered_sequence()))
    }

    /// Returns the log sequence that the rounds are to reach. If a round is due, that is now the end of the log.
    fn advance_target(&self) -> u64 {
        let mut demand = self.gate.demand.lock();
        if demand.due.is_some_and(|due| due <= Instant::now()) {
            demand.due = None;
            demand.target = self.gate.wal.synced();
        }
        demand.target
    }

    /// Starts the next job on each volume that needs one: an erasure, else a round, else the opening of its copy.
    fn start_jobs(&mut self, is_review: bool) {
        let target = self.advance_target();
        let has_quorum = self.has_working_quorum();
        let replies_wait = has_quorum && self.gate.progress.borrow().mode == Mode::Copying;
        if !replies_wait {
            self.unawaited_until = self.gate.wal.synced();
        }
        let is_provisional = self.is_provisional();
        let mut cut = None;
        let mut slots = std::mem::take(&mut self.slots);
        for (identity, slot) in &mut slots {
            let job = if is_provisional {
                None
            } else if self.must_erase(identity, slot, has_quorum) {
                slot.erase_job()
            } else if slot.needs_round(target, self.version, is_review) {
                // The rounds that start together share one cut.
                if cut.is_none() {
                    cut = self.take_cut();
                }
                cut.clone().and_then(|cut| slot.round_job(cut))
            } else {
                None
            };
            let node_position = || self.served_position();
            if let Some(job) = job.or_else(|| slot.open_job(node_position)) {
                self.spawn(identity.clone(), slot, job);
            }
        }
        self.slots = slots;
    }

    /// Whether a volume's copy is no longer wanted, or has to make room on a full disk.
    fn must_erase(&self, identity: &str, slot: &Slot, has_quorum: bool) -> bool {
        // A full member keeps its old copy only while the others are a quorum. Otherwise it must leave: deletions wait
        // for a quorum, so no space could ever be freed.
        let may_stay_full = has_quorum && self.record.members.contains(identity);
        let has_to_leave = slot.is_full() && !may_stay_full && !slot.is_erased;
        // The copy on a volume of another cluster may be all that is left of that cluster's metadata.
        let is_in_cluster =
            slot.target.cluster.is_some() && slot.target.cluster == self.source.cluster();
        (!slot.is_wanted && is_in_cluster) || has_to_leave
    }

    fn spawn(&self, identity: String, slot: &Slot, job: Job) {
        let running = transport::in_own_task(beside_queue(slot.target.dir.disk.clone(), job));
        self.jobs.push(running.map(|outcome| (identity, outcome)).boxed());
    }

    /// Captures the present state of the node's directory. `None` while the files, the boot or the cluster are missing.
    ///
    /// The order matters. The snapshots were opened before the log, so the log reaches up to them. The purge points
    /// are read after the log, so they cover every entry that the log lacks.
    fn take_cut(&self) -> Option<Arc<Cut>> {
        let files = self.files.clone().filter(|_| self.has_recorded_boot)?;
        let wal = &self.gate.wal;
        let log = wal.synced_log();
        let purged =
            wal.groups().into_iter().filter_map(|group| Some((group, wal.purged(group)?.0)));
        let are_unawaited_changes_copied =
            self.gate.progress.borrow().copied >= self.unawaited_until;
        // `copied_to` promises that these members lag by no more than the allowed time. That does not hold until the
        // changes for which replies did not wait are copied.
        let copied_to =
            if are_unawaited_changes_copied { self.record.members.checksums() } else { Vec::new() };
        let label = CutLabel {
            cluster: self.source.cluster()?,
            position: Position { copied_to, ..self.position(log.sequence) },
            version: self.version,
            time: (self.seams.clock)(),
            members: self.record.members.clone(),
            fingerprints: self.fingerprints.clone(),
            identity: files.identity.clone(),
            server_files: files.server_files.clone(),
        };
        let segments = log.segments.into_iter();
        let log = segments
            .map(|segment| SourceFile::new(&self.dir, &segment.path, segment.file, segment.length));
        Some(Arc::new(Cut { label, log: log.collect(), files, purged: purged.collect() }))
    }

    /// Records the outcome of a job. Fails if the job has opened a copy that knows more than the node's directory.
    fn finish_job(&mut self, identity: &str, outcome: io::Result<Outcome>) -> Result<(), Error> {
        let was_opened = matches!(outcome, Ok(Outcome::Opened { .. }));
        let node_position = self.served_position();
        let Some(slot) = self.slots.get_mut(identity) else { return Ok(()) };
        slot.finish(outcome);
        if !was_opened {
            return Ok(());
        }
        // Only a review decides whether the volume is to have a copy.
        self.gate.demand.lock().needs_review = true;
        let cluster = self.source.cluster();
        let found = slot.found_head().filter(|head| Some(head.label.cluster) == cluster);
        let is_newer_or_forked = found.is_some_and(|head| {
            matches!(head.label.position.compare(&node_position), Some(Ordering::Greater) | None)
        });
        // A node with peers never starts from a copy, so it ignores this one, which is then erased.
        if is_newer_or_forked && !self.has_peers && !CopyFault::OlderWins.is_planted() {
            // The next start names all directories of both sides.
            let other_side = vec![slot.target.dir.path.join(DIRECTORY)];
            return Err(Error::Forked { one_side: vec![self.dir.clone()], other_side });
        }
        Ok(())
    }
}

impl Drop for Copier {
    /// Nobody may wait for a copier that has ended.
    fn drop(&mut self) {
        self.gate.progress.send_modify(|progress| {
            if matches!(progress.mode, Mode::Copying | Mode::NoQuorum) {
                progress.mode = Mode::SourceFailed;
            }
            progress.is_complete = true;
            if let Some(status) = &mut progress.status {
                status.trouble = Some("the copying has stopped: restart the server".to_owned());
            }
        });
    }
}
