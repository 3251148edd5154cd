//! Watches a simulation from outside. Every event passes through here, and is added to a hash on which two runs of a
//! seed must agree. The checkers that do not need the clients' history run here too.

mod disks;
mod entry_times;
mod groups;
mod health;
mod layouts;
mod small;

use crate::{
    cluster::LONG_TICK,
    invariant::{
        Invariant, Violation,
        convergence::{DIRECTORY, partition_id},
        durable_commit::DurableCommit,
        gc_safety::GcSafety,
        health_tolerance::LossTracker,
        locked_redundancy,
        replicas::Replicas,
    },
    layouts::{LayoutTracker, Layouts},
    machine::EPOCH_SECONDS,
    sets::tracker::GroupTracker,
    small::tracker::SmallObjectTracker,
    version_records::RecordWatcher,
    versions::ledger::Ledger,
};
use chunk::files::{VolumePaths, journaled_chunks};
use disk::testing::DiskDevice;
use kvstore::Read;
use model::{ChunkName, PartitionId, VolumeId};
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use state::LogTime;
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fmt::{self, Write},
    path::{Path, PathBuf},
    sync::Arc,
};

/// The number of recent events that the trace keeps.
const TRACE_LINES: usize = 400;

/// The maximum size of a simulated chunk.
const MAX_CHUNK_BYTES: u64 = 1 << 20;

/// The maximum latency of a response from which a server still adopts the cluster's time.
const MAX_TIME_LAG_MICROS: u64 = 2_000_000;

/// Records events and checks invariants. Cheap to clone; clones share their state.
#[derive(Clone, Default)]
pub struct Observer(Arc<Mutex<State>>);

/// Examines a data partition after a log entry.
pub type EntryCallback = Arc<dyn Fn(&dyn Read) + Send + Sync>;

#[derive(Default)]
struct State {
    /// At the second site: the observer that keeps the events and violations of both.
    first_site: Option<Observer>,
    after_entry: Option<EntryCallback>,
    now_micros: u64,
    events: u64,
    hash: Hash,
    /// The most recent events, if tracing is enabled.
    trace_buffer: Option<VecDeque<String>>,
    print_events: bool,
    volumes: Vec<VolumeLocation>,
    replicas: Replicas,
    /// If set, log entries are not checked. Holds when each was first applied, by partition and index.
    entry_times: Option<BTreeMap<(PartitionId, u64), u64>>,
    partitions: BTreeMap<String, BTreeSet<(VolumeId, ChunkName)>>,
    /// Chunks that have belonged to a part, a pack or a re-encoded blob, and have not been removed.
    part_chunks: BTreeSet<(VolumeId, ChunkName)>,
    /// The part chunks that restored metadata neither referenced nor had queued for deletion when its recovery ended.
    forgotten_chunks: BTreeSet<(VolumeId, ChunkName)>,
    /// The chunks that each partition referenced or had queued for deletion then.
    recovered_chunks: BTreeMap<String, BTreeSet<(VolumeId, ChunkName)>>,
    ledger: Ledger,
    records: RecordWatcher,
    tracker: SmallObjectTracker,
    layouts: LayoutTracker,
    tracks_layouts: bool,
    groups: GroupTracker,
    tracks_groups: bool,
    losses: LossTracker,
    leader: String,
    totals: BTreeMap<String, u64>,
    /// The furthest that any server's clock has been behind and ahead, in microseconds.
    skew: (u64, u64),
    violations: Vec<Violation>,
    /// Whether the metadata was restored from a backup. Its records may then reference chunks that have moved.
    restored: bool,
    /// If set, only this invariant is reported, so that a test can see its checker fire.
    only: Option<Invariant>,
}

#[derive(Default)]
struct Hash(blake3::Hasher);

impl Write for Hash {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0.update(text.as_bytes());
        Ok(())
    }
}

/// The location of a volume.
struct VolumeLocation {
    disk: String,
    device: DiskDevice,
    root: PathBuf,
    id: Option<VolumeId>,
    lost: bool,
    /// Since when the volume's server has been off, in scenarios that track it.
    off_since: Option<u64>,
}

impl Observer {
    /// Creates the observer of another cluster in the same simulation.
    pub fn for_second_site(&self) -> Self {
        Self(Arc::new(Mutex::new(State { first_site: Some(self.clone()), ..State::default() })))
    }

    /// Has `callback` called once for each log entry of a data partition. With `None`, the calls end.
    pub fn after_each_entry(&self, callback: Option<EntryCallback>) {
        self.0.lock().after_entry = callback;
    }

    /// Enables tracing: keeps the most recent events, and with `print_events` also prints each event.
    pub fn trace(&self, print_events: bool) {
        let state = &mut *self.0.lock();
        state.trace_buffer = Some(VecDeque::new());
        state.print_events = print_events;
    }

    /// Ignores violations of all other invariants.
    pub fn check_only(&self, invariant: Invariant) {
        self.0.lock().only = Some(invariant);
    }

    /// Records a restore from backup. This disables most checkers that track records across log entries.
    pub fn record_restore(&self, backed_up: Layouts) {
        self.note(format_args!("the metadata is restored"));
        let state = &mut *self.0.lock();
        state.restored = true;
        state.entry_times = None;
        state.partitions.clear();
        state.replicas = Replicas::default();
        state.groups = GroupTracker::default();
        state.layouts.versions = backed_up;
    }

    /// The record of all requests about versions and locks. The observer is locked while the guard is held.
    pub fn ledger(&self) -> MappedMutexGuard<'_, Ledger> {
        MutexGuard::map(self.0.lock(), |state| &mut state.ledger)
    }

    /// Records that a server's clock was set `micros` ahead. The skew counts for the rest of the run, because the wrong
    /// time persists in the log time and in the time that servers exchange.
    pub fn clock_jumped(&self, micros: i64) {
        let (behind, ahead) = &mut self.0.lock().skew;
        let skew = if micros < 0 { behind } else { ahead };
        *skew = micros.unsigned_abs().max(*skew);
    }

    /// The earliest and latest Unix second that any server's clock may have shown since the given simulated time.
    pub fn clocks_since(&self, micros: u64) -> (u64, u64) {
        let State { now_micros, skew: (behind, ahead), .. } = *self.0.lock();
        // A server whose clock is far off uses the time from a response instead, which is slightly stale.
        let lag = if behind.max(ahead) > 0 { MAX_TIME_LAG_MICROS } else { 0 };
        let epoch = EPOCH_SECONDS * 1_000_000;
        let latest = epoch + now_micros + LONG_TICK.as_micros() as u64 + ahead;
        ((epoch + micros - behind - lag) / 1_000_000, latest / 1_000_000)
    }

    /// Sets the simulated time, in microseconds.
    pub fn set_now(&self, micros: u64) {
        self.0.lock().now_micros = micros;
    }

    /// The simulated time as of the last step, in microseconds.
    pub fn now(&self) -> u64 {
        self.0.lock().now_micros
    }

    /// Records an event.
    pub fn note(&self, message: fmt::Arguments<'_>) {
        let state = &mut *self.0.lock();
        if let Some(first_site) = &state.first_site {
            return first_site.note(message);
        }
        let now = state.now_micros;
        state.events += 1;
        // Writing to a hasher cannot fail.
        let _ = writeln!(state.hash, "{now} {message}");
        let Some(trace_buffer) = &mut state.trace_buffer else { return };
        let line = format!("{:>10.3} {message}", now as f64 / 1e6);
        if state.print_events {
            eprintln!("{line}");
        }
        trace_buffer.push_back(line);
        if trace_buffer.len() > TRACE_LINES {
            trace_buffer.pop_front();
        }
    }

    /// Records a violation.
    pub fn report_violation(&self, invariant: Invariant, message: String) {
        self.note(format_args!("VIOLATED {invariant}: {message}"));
        self.0.lock().violate(invariant, message);
    }

    /// Records the result of a checker.
    pub fn report(&self, invariant: Invariant, fault: Option<String>) {
        fault.into_iter().for_each(|message| self.report_violation(invariant, message));
    }

    /// The violations so far.
    pub fn violations(&self) -> Vec<Violation> {
        self.0.lock().violations.clone()
    }

    /// The hash of all events, and their number.
    pub fn summary(&self) -> (String, u64) {
        let state = self.0.lock();
        (state.hash.0.finalize().to_hex().to_string(), state.events)
    }

    /// The most recent events of the trace.
    pub fn recent_events(&self) -> Vec<String> {
        self.0.lock().trace_buffer.iter().flatten().cloned().collect()
    }

    /// Registers the location of a volume.
    pub fn add_volume(&self, disk: &str, device: DiskDevice, root: PathBuf) {
        let disk = disk.to_owned();
        self.0.lock().volumes.push(VolumeLocation {
            disk,
            device,
            root,
            id: None,
            lost: false,
            off_since: None,
        });
    }

    /// The id of the volume in a directory, if it has one.
    pub fn volume_at(&self, disk: &str, root: &Path) -> Option<VolumeId> {
        self.0.lock().volumes.iter_mut().find(|v| v.disk == disk && v.root == root)?.id()
    }

    /// Marks a volume as about to be lost, which excuses writes to it. Returns its id, if it has one.
    pub fn lose_volume(&self, disk: &str, root: &Path) -> Option<VolumeId> {
        let state = &mut *self.0.lock();
        let location = state.volumes.iter_mut().find(|v| v.disk == disk && v.root == root)?;
        location.lost = true;
        location.id()
    }

    /// The ids of the lost volumes.
    pub fn lost_volumes(&self) -> Vec<VolumeId> {
        let mut state = self.0.lock();
        state.volumes.iter_mut().filter(|v| v.lost).filter_map(VolumeLocation::id).collect()
    }

    /// Handles the removal of a file, which must not be a referenced chunk.
    pub fn file_removed(&self, disk: &str, path: &Path) {
        let Some((root, chunk)) = chunk_at(path) else { return };
        let state = &mut *self.0.lock();
        let location = state.volumes.iter_mut().find(|v| v.disk == disk && v.root == root);
        let Some(volume) = location.and_then(VolumeLocation::id) else { return };
        state.tracker.mark_changed(Some(chunk.blob));
        state.layouts.chunk_removed(&chunk);
        state.count_layout_stages();
        state.part_chunks.remove(&(volume, chunk));
        let referenced =
            state.partitions.values().any(|referenced| referenced.contains(&(volume, chunk)));
        if let Some(message) = GcSafety::check(volume, &chunk, referenced) {
            state.violate(Invariant::GcSafety, message);
        }
        if !state.restored
            && let Some(message) =
                locked_redundancy::check_removal(&state.layouts.versions, volume, chunk)
        {
            state.violate(Invariant::LockedRedundancy, message);
        }
    }

    /// Checks the state after a replica has written a batch. `applied` is its last applied log entry, and `keys` are
    /// the changed records of containers and versions.
    pub fn on_applied(
        &self,
        node: &str,
        partition: &str,
        applied: &[u8],
        keys: &[Vec<u8>],
        view: &dyn Read,
    ) {
        let hash = match state::read::state_hash(view) {
            Ok(hash) => format!("{hash:?}"),
            Err(error) => format!("no hash: {error}"),
        };
        self.note(format_args!("{node} {partition} applied {applied:02x?} {hash}"));
        let mut guard = self.0.lock();
        if guard.entry_times.is_some() {
            return guard.time_entry(partition_id(partition), applied);
        }
        if guard.tracks_groups {
            guard.groups.on_applied(node, partition_id(partition), view);
        }
        let is_first = match guard.replicas.record_applied(node, partition, applied, hash) {
            Ok(is_first) => is_first,
            Err(message) => return guard.violate(Invariant::Replicas, message),
        };
        if is_first
            && partition != DIRECTORY
            && let Some(callback) = guard.after_entry.clone()
        {
            MutexGuard::unlocked(&mut guard, || callback(view));
        }
        let state = &mut *guard;
        if state.tracks_layouts && is_first && partition != DIRECTORY {
            state.follow_layouts(view, !keys.is_empty());
        }
        if state.restored && is_first {
            let referenced = state::read::referenced_chunks(view).unwrap_or_default();
            state.partitions.insert(partition.to_owned(), referenced.into_iter().collect());
            if partition != DIRECTORY
                && let Err(error) = state.follow_recovery(partition, view)
            {
                let message = format!("{node} {partition}: cannot read the records: {error}");
                state.violate(Invariant::Replicas, message);
            }
        }
        if is_first && !state.restored && partition != DIRECTORY {
            state.follow_losses(partition, view, !keys.is_empty());
        }
        if !is_first || keys.is_empty() || state.restored {
            return;
        }
        state.follow_small(node, partition, keys, view);
        let faults = state.records.check(view, keys, &state.ledger);
        let referenced =
            match faults.and_then(|faults| Ok((faults, state::read::referenced_chunks(view)?))) {
                Ok((faults, referenced)) => {
                    faults
                        .into_iter()
                        .for_each(|(invariant, message)| state.violate(invariant, message));
                    referenced.into_iter().collect()
                }
                Err(error) => {
                    let message = format!("{node} {partition}: cannot read the records: {error}");
                    return state.violate(Invariant::Replicas, message);
                }
            };
        let before = state.partitions.entry(partition.to_owned()).or_default();
        let before = std::mem::replace(before, referenced);
        let new: Vec<_> = state.partitions[partition].difference(&before).copied().collect();
        for (volume, chunk) in new {
            let owner = state::read::blob_owner(view, &chunk.blob).ok().flatten();
            let owner = owner.filter(|owner| owner.part.is_some() || owner.is_pack());
            state.part_chunks.extend(owner.map(|_| (volume, chunk)));
            let location =
                state.volumes.iter_mut().find_map(|v| (v.id() == Some(volume)).then_some(v));
            let durable = location.is_some_and(|location| {
                // The chunk may have been durable when it was acknowledged.
                if location.lost {
                    return true;
                }
                let path = VolumePaths::new(&location.root, VolumePaths::DIGITS).chunk(&chunk);
                location.device.is_durable(&path) || location.journaled(&chunk).is_some()
            });
            if let Some(message) = DurableCommit::check(partition, volume, &chunk, durable) {
                state.violate(Invariant::DurableCommit, message);
            }
        }
    }

    /// Reads a chunk directly from its volume's disk.
    pub fn read_chunk(&self, volume: VolumeId, chunk: &ChunkName) -> Result<Vec<u8>, String> {
        let place = self.locate_chunk(volume, chunk).ok_or("the volume is unknown")?;
        disk::read_file(&place.0.inspect(), &place.1, MAX_CHUNK_BYTES).map_err(|e| e.to_string())
    }

    /// The chunks that committed metadata references, with their volumes.
    pub fn referenced_chunks(&self) -> Vec<(VolumeId, ChunkName)> {
        self.0.lock().partitions.values().flatten().copied().collect()
    }

    /// The chunks that have belonged to a part, a pack or a re-encoded blob, and have not been removed.
    pub fn chunks_of_parts(&self) -> BTreeSet<(VolumeId, ChunkName)> {
        self.0.lock().part_chunks.clone()
    }

    /// Whether a restore lost the only record of a chunk of a part or a pack.
    pub fn is_forgotten(&self, chunk: &(VolumeId, ChunkName)) -> bool {
        self.0.lock().forgotten_chunks.contains(chunk)
    }

    /// The chunk files on all volumes that are not lost, including those in the trash.
    pub fn files(&self) -> Vec<(VolumeId, ChunkName)> {
        let location = |location: &mut VolumeLocation| {
            Some((location.id()?, location.device.clone(), location.root.clone()))
        };
        let locations: Vec<_> = self
            .0
            .lock()
            .volumes
            .iter_mut()
            .filter(|volume| !volume.lost)
            .filter_map(location)
            .collect();
        let chunks = |(id, device, root): (VolumeId, DiskDevice, PathBuf)| {
            device.files(&root).into_iter().filter_map(move |file| Some((id, chunk_at(&file)?.1)))
        };
        locations.into_iter().flat_map(chunks).collect()
    }

    /// The disk and the path of a chunk.
    pub fn locate_chunk(
        &self,
        volume: VolumeId,
        chunk: &ChunkName,
    ) -> Option<(DiskDevice, PathBuf)> {
        let state = &mut *self.0.lock();
        let location =
            state.volumes.iter_mut().find_map(|v| (v.id() == Some(volume)).then_some(v))?;
        Some((
            location.device.clone(),
            VolumePaths::new(&location.root, VolumePaths::DIGITS).chunk(chunk),
        ))
    }
}

impl State {
    /// Updates the forgotten chunks while a recovery is in progress.
    fn follow_recovery(&mut self, partition: &str, view: &dyn Read) -> Result<(), state::Failure> {
        if state::read::recovery(view)?.is_some_and(|recovery| recovery.finished.is_none()) {
            let queue = state::read::due_deletions(view, LogTime::MIN, LogTime::MAX, usize::MAX)?;
            let mut known = self.partitions[partition].clone();
            known.extend(queue.into_iter().flat_map(|deletion| deletion.chunks));
            self.recovered_chunks.insert(partition.to_owned(), known);
            let known = self.recovered_chunks.values().flatten().copied().collect();
            self.forgotten_chunks = &self.part_chunks - &known;
        }
        Ok(())
    }

    fn violate(&mut self, invariant: Invariant, message: String) {
        if let Some(first_site) = &self.first_site {
            first_site.0.lock().violate(invariant, format!("at the second site: {message}"));
        } else if self.only.is_none_or(|only| only == invariant) {
            self.violations.push(Violation { invariant, at_micros: self.now_micros, message });
        }
    }
}

impl VolumeLocation {
    /// The bytes of a chunk whose record is durable in the volume's journal.
    fn journaled(&self, chunk: &ChunkName) -> Option<Vec<u8>> {
        let path = VolumePaths::new(&self.root, VolumePaths::DIGITS).journal();
        let journal = self.device.synced_bytes(&path)?;
        let (_, bytes) = journaled_chunks(&journal).into_iter().find(|(name, _)| name == chunk)?;
        Some(bytes.to_vec())
    }

    /// The volume's id, once it has one.
    fn id(&mut self) -> Option<VolumeId> {
        if self.id.is_none() {
            let file = VolumePaths::new(&self.root, VolumePaths::DIGITS).identity();
            let identity = chunk::identity::VolumeIdentity::read(&self.device.inspect(), &file);
            self.id = identity.ok().flatten().and_then(|identity| identity.id);
        }
        self.id
    }
}

/// If `path` is a chunk file, returns the volume's directory and the chunk's name.
fn chunk_at(path: &Path) -> Option<(PathBuf, ChunkName)> {
    let chunk = path.file_name()?.to_str()?.parse().ok()?;
    let is_chunk_dir = |dir: &&Path| dir.ends_with("chunks") || dir.ends_with("trash");
    let root = path.ancestors().find(is_chunk_dir)?.parent()?;
    Some((root.to_owned(), chunk))
}
