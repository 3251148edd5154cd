//! The task that runs the rounds of all copies.

mod choice;
mod report;

use super::{
    CopyFault, CopySettings, DIRECTORY, Lag, beside_queue,
    cut::{Cut, SourceFile, SourceFiles},
    gate::{CopyGate, Mode},
    head::CutLabel,
    history::Position,
    record::CopyRecord,
    slot::{Job, Outcome, Slot, disk_name},
};
use crate::{Error, Seams};
use futures::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use model::{ClusterId, NodeId};
use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
    io,
    path::PathBuf,
    sync::Arc,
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
    /// The identities of the volumes that are marked out or removed.
    fn given_up(&self) -> BTreeSet<String>;
    /// Opens everything of a cut but the log. Blocks.
    fn open_files(&self, server_files: &[&str]) -> io::Result<SourceFiles>;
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
    /// See [`disk_name`].
    disk_name: Option<String>,
    node: NodeId,
    fingerprints: Vec<String>,
    record: CopyRecord,
    /// Whether `record` is on the disk with this boot. A store on one disk never writes it.
    has_recorded_boot: bool,
    /// By the identities of their volumes.
    slots: BTreeMap<String, Slot>,
    jobs: FuturesUnordered<BoxFuture<'static, (String, io::Result<Outcome>)>>,
    files: Option<Arc<SourceFiles>>,
    /// Why the node's own files could not be read or written at the last review.
    own_error: Option<String>,
    /// See [`CutLabel::version`].
    version: u64,
    /// The version at which the current list of members began.
    members_version: u64,
    is_off: bool,
    /// [`CopySource::given_up`] at the last review.
    given_up: BTreeSet<String>,
    has_peers: bool,
    /// The log sequence up to which replies did not wait, for lack of a quorum.
    unguarded_until: u64,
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
            disk_name: disk_name(&*seams.disk, &dir).ok().flatten(),
            is_off: settings.lag == Lag::Off,
            has_peers: source.has_peers(),
            // The last process may have run without a quorum.
            unguarded_until: gate.wal.synced(),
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
            given_up: BTreeSet::new(),
            jobs: FuturesUnordered::new(),
            files: None,
            own_error: None,
            version: 0,
            members_version: 0,
        };
        if copier.record.history.has_boots() {
            let record = copier.with_this_boot();
            match record.save(&*copier.seams.disk, &copier.dir) {
                Ok(()) => copier.adopt(record),
                // A server must serve reads on a full disk. Until the save succeeds, no head is written.
                Err(Error::Io { source, .. }) if disk::is_full(&source) => {}
                Err(error) => return Err(error),
            }
        }
        copier.follow_targets(false);
        copier.publish();
        Ok(copier)
    }

    fn with_this_boot(&self) -> CopyRecord {
        let mut record = self.record.clone();
        if !self.has_recorded_boot {
            let wal = &self.gate.wal;
            let after = match record.history.has_boots() {
                true => record.ended_at.take().unwrap_or(wal.recovered_sequence()),
                false => wal.synced_log().sequence,
            };
            record.history.add_boot(u64::from_le_bytes(self.seams.random_bytes()), after);
        }
        record
    }

    fn adopt(&mut self, saved: CopyRecord) {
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
            let due = self.gate.demand.lock().due;
            let next_review = last_review.unwrap_or(now) + interval;
            let wake_at = [due, deadline].into_iter().flatten().fold(next_review, Instant::min);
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

    fn has_finished(&self) -> bool {
        let target = self.gate.demand.lock().target;
        let mut following =
            self.slots.values().filter(|slot| slot.is_wanted && slot.is_following());
        following.all(|slot| slot.has_reached(target, 0))
    }

    fn has_recent_commands(&self) -> bool {
        self.gate.demand.lock().active_until.is_some_and(|until| Instant::now() < until)
    }

    fn is_active(&self) -> bool {
        self.has_recent_commands() || self.slots.values().any(Slot::has_work)
    }

    /// Follows the server's volumes, and the node's snapshots and small files.
    async fn review(&mut self) {
        self.follow_targets(true);
        if self.has_recent_commands() {
            // A command whose caller has gone requests no round.
            self.gate.request_round(self.gate.wal.synced(), Instant::now() + self.lag() / 2);
        }
        self.choose_volumes();
        if !self.slots.values().any(|slot| slot.is_wanted) {
            self.files = None;
            self.own_error = None;
        } else if self.files.is_none() || self.is_active() || self.own_error.is_some() {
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
                self.own_error = None;
            }
            Err(error) => {
                self.own_error = Some(format!("cannot read {}: {error}", self.dir.display()))
            }
        }
    }

    /// Saves a change of the members before any head names it. The first save records the boot.
    async fn update_members(&mut self) {
        let members = self.next_members();
        let needs_boot = !self.has_recorded_boot && self.slots.values().any(|slot| slot.is_wanted);
        if (members == self.record.members && !needs_boot) || self.own_error.is_some() {
            return;
        }
        let record = CopyRecord { members, ..self.with_this_boot() };
        let disk = self.seams.disk.clone();
        let dir = self.dir.clone();
        let save = move || record.save(&*disk, &dir).map(|()| record);
        match disk::offload(&*self.seams.disk, save).await {
            Ok(saved) => self.adopt(saved),
            Err(error) => self.own_error = Some(error.to_string()),
        }
    }

    fn has_quorum_at(&self, sequence: u64, version: u64) -> bool {
        let has_reached =
            |id: &str| self.slots.get(id).is_some_and(|it| it.has_reached(sequence, version));
        self.record.members.has_quorum(has_reached)
    }

    fn has_working_quorum(&self) -> bool {
        let is_following = |id: &str| self.slots.get(id).is_some_and(Slot::is_following);
        self.record.members.has_quorum(is_following) && self.own_error.is_none()
    }

    fn position(&self, sequence: u64) -> Position {
        Position {
            node: self.node,
            history: self.record.history.clone(),
            sequence,
            copied_to: Vec::new(),
        }
    }

    fn start_jobs(&mut self, is_review: bool) {
        let target = {
            let mut demand = self.gate.demand.lock();
            if demand.due.take_if(|due| *due <= Instant::now()).is_some() {
                demand.target = self.gate.wal.synced();
            }
            demand.target
        };
        let has_quorum = self.has_working_quorum();
        if !has_quorum || self.gate.progress.borrow().mode != Mode::Copying {
            self.unguarded_until = self.gate.wal.synced();
        }
        let mut cut = None;
        let mut slots = std::mem::take(&mut self.slots);
        for (identity, slot) in &mut slots {
            // Deletions wait for the copies, so full members must leave if too few others work.
            let may_stay_full = has_quorum && self.record.members.contains(identity);
            let has_to_leave = slot.is_full() && !may_stay_full && !slot.is_erased;
            // The copy on a volume of another cluster may be all that is left of that cluster's metadata.
            let is_own =
                slot.target.cluster.is_some() && slot.target.cluster == self.source.cluster();
            let job = if (!slot.is_wanted && is_own) || has_to_leave {
                slot.erase_job()
            } else if slot.needs_round(target, self.version, is_review) {
                cut = cut.or_else(|| self.take_cut());
                cut.clone()
                    .and_then(|cut| slot.round_job(cut, self.settings.lag == Lag::ByHardware))
            } else {
                None
            };
            let own = || self.position(self.gate.wal.synced_log().sequence);
            if let Some(job) = job.or_else(|| slot.open_job(own)) {
                self.spawn(identity.clone(), slot, job);
            }
        }
        self.slots = slots;
    }

    fn spawn(&self, identity: String, slot: &Slot, job: Job) {
        let running = transport::in_own_task(beside_queue(slot.target.dir.disk.clone(), job));
        self.jobs.push(running.map(|outcome| (identity, outcome)).boxed());
    }

    /// The snapshots were opened before the log, so the log reaches them. The purges are read after it.
    fn take_cut(&self) -> Option<Arc<Cut>> {
        let files = self.files.clone().filter(|_| self.has_recorded_boot)?;
        let wal = &self.gate.wal;
        let log = wal.synced_log();
        let purged =
            wal.groups().into_iter().filter_map(|group| Some((group, wal.purged(group)?.0)));
        let is_guarded = self.gate.progress.borrow().copied >= self.unguarded_until;
        let copied_to = if is_guarded { self.record.members.checksums() } else { Vec::new() };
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
        let log = segments.map(|it| SourceFile::new(&self.dir, &it.path, it.file, it.length));
        Some(Arc::new(Cut { label, log: log.collect(), files, purged: purged.collect() }))
    }

    fn finish_job(&mut self, identity: &str, outcome: io::Result<Outcome>) -> Result<(), Error> {
        let was_opened = matches!(outcome, Ok(Outcome::Opened { .. }));
        let own = self.position(self.gate.wal.synced_log().sequence);
        let Some(slot) = self.slots.get_mut(identity) else { return Ok(()) };
        slot.finish(outcome);
        if !was_opened {
            return Ok(());
        }
        // The volume may be wanted, or not, only after a review.
        self.gate.demand.lock().needs_review = true;
        let cluster = self.source.cluster();
        let found = slot.found_head().filter(|head| Some(head.label.cluster) == cluster);
        let is_newer = |order| matches!(order, None | Some(Ordering::Greater));
        if found.is_some_and(|head| is_newer(head.label.position.compare(&own)))
            && !self.has_peers
            && !CopyFault::OlderWins.is_planted()
        {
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
            if progress.mode == Mode::Copying {
                progress.mode = Mode::NoQuorum;
            }
            if let Some(status) = &mut progress.status {
                status.trouble = Some("the copying has stopped: restart the server".to_owned());
            }
        });
    }
}
