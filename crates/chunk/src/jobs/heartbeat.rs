//! Volume registration and heartbeats, sent to the directory (partition 0, which holds the cluster map).

mod committed;
mod grpc;

pub use grpc::DirectoryConnection;

use crate::{
    ChunkDependencies, CommittedEntry, VolumeError, VolumeOpenError,
    engine::health::{ScoreInputs, ScoreTracker},
    identity::VolumeIdentity,
    jobs::scrub::ScrubSettings,
    volume::{Volume, set::VolumeSet},
};
use async_trait::async_trait;
use committed::CommittedSaver;
use disk::DiskSpace;
use futures::future::join_all;
use model::{
    Backoff, ChunkName, ClusterId, Drive, Error, ErrorKind, Location, RequestId, SERVER_STOPPED,
    Subject, Vitals, VolumeId, VolumeReport, Worker, WorkerSetting,
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::Instant;
use transport::ClusterTime;

/// The directory as a chunk server needs it: over gRPC, or in the same process.
#[async_trait]
pub trait DirectoryApi: Send + Sync + 'static {
    /// Registers a volume, or reports that it moved.
    ///
    /// # Errors
    /// `Unavailable` and `Indeterminate`: retry with the same request. Others: the volume is rejected (another
    /// cluster, or the same identity is served elsewhere), and the message gives the reason.
    async fn register(&self, registration: VolumeRegistration) -> Result<RegistrationReply, Error>;

    /// Reports the status of volumes.
    async fn heartbeat(
        &self,
        address: &str,
        heartbeats: Vec<VolumeHeartbeat>,
    ) -> Result<HeartbeatReply, Error>;

    /// Succeeds if a user may delete a chunk, because no version will ever need it.
    async fn release_chunk(&self, volume: VolumeId, chunk: ChunkName) -> Result<(), Error>;
}

/// The directory's response to a heartbeat.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HeartbeatReply {
    /// Volume IDs that the directory does not have under the reported identity.
    pub unknown: Vec<VolumeId>,
    /// The cluster's time, in microseconds since 1970; 0 if unknown.
    pub time: u64,
    /// Damaged chunks that need not be reported again.
    pub acknowledged: Vec<(VolumeId, ChunkName)>,
    pub scrub: WorkerSetting,
    /// The sleeping volumes that a proof waits for.
    pub wake: Vec<VolumeId>,
    /// What the volumes are to remember of the partitions' logs from now on.
    pub to_remember: Vec<CommittedEntry>,
    /// Whether a log lacks an entry that the volumes remember.
    pub is_rolled_back: bool,
}

/// A request to register a volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VolumeRegistration {
    /// The same for every retry of one registration.
    pub request: RequestId,
    /// The volume's cluster, if known.
    pub cluster: Option<ClusterId>,
    pub identity: String,
    /// The ID that it got when it last registered.
    pub former_id: Option<VolumeId>,
    /// The address of its server, `host:port`.
    pub address: String,
    /// The volume's failure domains.
    pub location: Location,
    /// The capacity in bytes.
    pub capacity: u64,
    /// Bytes free.
    pub free: u64,
    /// The numbers of the volume's last starts, the newest last. They reveal a rollback of the disk or of the metadata.
    pub starts: Vec<u64>,
    /// The volume's disk.
    pub drive: Drive,
    /// The volume's class, and whether it is remote.
    pub kind: model::VolumeKind,
}

/// The directory's response to a registration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RegistrationReply {
    pub id: VolumeId,
    pub cluster: ClusterId,
    /// The metadata that answers may yet be given up for newer metadata, so this start must not count as acknowledged.
    pub is_provisional: bool,
}

/// One volume's part of a heartbeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VolumeHeartbeat {
    pub identity: String,
    /// Some of the chunks that were found missing or damaged.
    pub damaged: Vec<ChunkName>,
    /// The server's clock, in microseconds since 1970.
    pub clock: u64,
    /// Free space, score and health.
    pub report: VolumeReport,
    /// Whether the volume's disk may spin down.
    pub may_sleep: bool,
    /// Whether the server has left out checks, so that the disk can sleep.
    pub asleep: bool,
    /// Whether work has waited for the disk for seconds, while the disk may still be only busy.
    pub unresponsive: bool,
    /// What the volume remembers of the partitions' logs.
    pub remembered: Vec<CommittedEntry>,
}

/// Maximum damaged chunks per volume in one heartbeat. The list rotates, so that all get reported.
const MAX_REPORTED_CHUNKS: usize = 100;

/// The heartbeat interval.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

/// The timeout of a call to the directory.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum backoff after registrations without a response.
const REGISTER_BACKOFF: Backoff =
    Backoff { first: HEARTBEAT_INTERVAL, longest: Duration::from_secs(10) };

/// Maximum backoff after heartbeats without a response. It is shorter than the silence that marks a volume down, so a
/// metadata node that has just started gets every volume's heartbeat in time.
const HEARTBEAT_BACKOFF: Backoff =
    Backoff { first: HEARTBEAT_INTERVAL, longest: Duration::from_secs(2) };

/// The delay before a rejected volume registers again: the other server with its identity may go away.
const REJECTED_BACKOFF: Duration = Duration::from_secs(30);

/// Registers the volumes and sends their heartbeats.
pub(crate) struct HeartbeatSender {
    volumes: Arc<VolumeSet>,
    context: HeartbeatContext,
    states: Vec<(Arc<Volume>, RegistrationState)>,
    round: u32,
    saver: CommittedSaver,
}

/// The server's address and dependencies, and the directory that it calls.
pub(crate) struct HeartbeatContext {
    pub(crate) address: String,
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) directory: Arc<dyn DirectoryApi>,
    pub(crate) dependencies: ChunkDependencies,
    /// The cluster's time. Each heartbeat response updates it, and `scrub_settings` too.
    pub(crate) time: ClusterTime,
    pub(crate) scrub_settings: ScrubSettings,
}

/// A volume's registration state.
#[derive(Default)]
struct RegistrationState {
    score: ScoreTracker,
    /// The last known space of the volume's file system.
    file_system_space: Option<DiskSpace>,
    /// The volume's share of that space.
    space: Option<DiskSpace>,
    /// Its share of the bytes that stay free there.
    reserve: u64,
    registered: bool,
    /// The location in the last registration that was sent.
    location: Option<Location>,
    /// Whether the volume has been registered at any time since startup.
    was_registered: bool,
    /// The ID of the pending registration request.
    request: Option<RequestId>,
    /// Why the directory rejected the volume.
    rejection: Option<Error>,
    /// The earliest time of the next attempt. The backoff doubles each time.
    retry_at: Option<Instant>,
    backoff: Duration,
}

impl HeartbeatSender {
    pub(crate) fn new(volumes: Arc<VolumeSet>, context: HeartbeatContext) -> Self {
        Self { volumes, context, states: Vec::new(), round: 0, saver: CommittedSaver::default() }
    }

    /// Sends heartbeats until the directory rejects every volume.
    pub(crate) async fn run(&mut self) -> Error {
        let mut pause = HEARTBEAT_INTERVAL;
        loop {
            self.sync_states();
            if self.volumes.generation.switch_if_due(&self.volumes.all()).await {
                for (_, state) in &mut self.states {
                    (state.registered, state.request, state.retry_at) = (false, None, None);
                }
            }
            let scores = self.measure().await;
            let context = &self.context;
            // Concurrently, so that one slow registration does not delay the others.
            let (known, new): (Vec<_>, Vec<_>) =
                self.states.iter_mut().partition(|(v, _)| v.id().is_some());
            join_all(known.into_iter().map(|(volume, state)| state.register(volume, context)))
                .await;
            // New volumes register sequentially, so that their IDs follow the configured order.
            for (volume, state) in new {
                state.register(volume, context).await;
            }
            self.release_removed().await;
            self.volumes.reindex();
            if let Some(error) = self.all_rejected() {
                return error;
            }
            match self.send_heartbeat(scores, None).await {
                Ok(()) => pause = HEARTBEAT_INTERVAL,
                Err(error) => {
                    tracing::warn!(%error, ?pause, "the metadata nodes do not respond to heartbeats");
                    pause = HEARTBEAT_BACKOFF.after(pause);
                }
            }
            self.saver.save_if_due(&self.registered_volumes());
            tokio::time::sleep(pause).await;
        }
    }

    fn registered_volumes(&self) -> Vec<Arc<Volume>> {
        let registered = self.states.iter().filter(|(_, state)| state.registered);
        registered.map(|(volume, _)| volume.clone()).collect()
    }

    /// Updates `states` to match the volumes that are served now.
    fn sync_states(&mut self) {
        let volumes = self.volumes.all();
        if volumes
            .iter()
            .map(Arc::as_ptr)
            .eq(self.states.iter().map(|(known, _)| Arc::as_ptr(known)))
        {
            return;
        }
        let mut before = std::mem::take(&mut self.states);
        for volume in volumes {
            let known = before.iter().position(|(old, _)| Arc::ptr_eq(old, &volume));
            let state = known.map(|at| before.swap_remove(at).1).unwrap_or_default();
            self.states.push((volume, state));
        }
        for (closed, _) in before {
            publish_space(&closed, DiskSpace::default());
        }
    }

    /// Closes volumes that the directory has removed, so that they can be wiped. A rejected volume with a class is
    /// closed too, so that the server's status shows the reason; but not if all volumes are rejected, which stops the
    /// server.
    async fn release_removed(&mut self) {
        let has_others = self.all_rejected().is_none();
        for (volume, state) in &mut self.states {
            let is_final = |rejection: &mut Error| {
                rejection.kind == ErrorKind::Precondition
                    || (has_others && volume.config.class.is_some())
            };
            if let Some(error) = state.rejection.take_if(is_final) {
                let reason =
                    VolumeOpenError::Removed { path: volume.path().into(), reason: error.message };
                self.volumes.release(volume, Some(reason), HEARTBEAT_INTERVAL).await;
            }
        }
    }

    /// Reports the shutdown to the directory, so that the volumes are marked down immediately and not after a
    /// timeout.
    pub(crate) async fn report_shutdown(&mut self) {
        let scores = vec![0; self.states.len()];
        if let Err(error) = self.send_heartbeat(scores, Some(SERVER_STOPPED)).await {
            tracing::info!(%error, "cannot report the shutdown to the metadata nodes");
        }
        self.saver.save_at_shutdown(&self.registered_volumes()).await;
    }

    fn all_rejected(&self) -> Option<Error> {
        let mut rejections = self.states.iter().map(|(_, state)| state.rejection.as_ref());
        let first = rejections.next()??.clone();
        rejections.all(|r| r.is_some()).then_some(first)
    }

    /// Measures every volume, and returns the scores in the same order.
    async fn measure(&mut self) -> Vec<u8> {
        self.round = self.round.wrapping_add(1);
        let round = self.round;
        let queries = self.states.iter().map(|(volume, state)| {
            let is_due = state.file_system_space.is_none() || volume.is_check_due(round);
            async move { if is_due { volume.space().await } else { None } }
        });
        let spaces = join_all(queries.collect::<Vec<_>>()).await;
        let volumes = Vec::from_iter(self.states.iter().map(|(volume, _)| volume.clone()));
        let states = self.states.iter_mut().zip(spaces);
        states
            .map(|((volume, state), space)| {
                let sharers = sharers_of(volume, &volumes);
                let has_share = sharers.iter().any(|other| Arc::ptr_eq(other, volume));
                let sharers = sharers.len().max(1) as u64;
                state.file_system_space = space.or(state.file_system_space);
                let measured = state.file_system_space.unwrap_or_default();
                // Volumes that share a file system divide its space, so that it is counted once.
                let DiskSpace { total, free, .. } = measured;
                state.space =
                    Some(DiskSpace { total: total / sharers, free: free / sharers, ..measured });
                publish_space(volume, if has_share { state.space() } else { DiskSpace::default() });
                let health = volume.health();
                state.reserve = health.reserve(total) / sharers;
                let inputs = ScoreInputs {
                    space: measured,
                    reserve: health.reserve(total),
                    in_flight: health.in_flight(),
                    read_errors: health.take_read_errors(),
                    rejected: health.take_rejected_for_space(),
                    out_of_space: health.is_out_of_space(),
                    failed: health.problem().is_some()
                        || volume.remote.as_ref().is_some_and(|remote| !remote.accepts_chunks()),
                };
                // A busy disk may not have reported its space yet, which is no shortage.
                let score = state.file_system_space.map_or(0, |_| state.score.update(&inputs));
                health.set_full_reason(state.score.full_reason());
                let path = volume.path().display().to_string();
                let gauge = |name: &'static str| metrics::gauge!(name, "volume" => path.clone());
                gauge("cairn_volume_score").set(f64::from(score));
                gauge("cairn_volume_chunks").set(volume.chunks() as f64);
                score
            })
            .collect()
    }

    /// Sends a heartbeat for the registered volumes; with `failure`, reports all as failed. An error means that
    /// no response arrived.
    async fn send_heartbeat(
        &mut self,
        scores: Vec<u8>,
        failure: Option<&str>,
    ) -> Result<(), Error> {
        let HeartbeatContext { directory, address, time, dependencies, scrub_settings, .. } =
            &self.context;
        let generation = self.volumes.generation.current().number;
        let mut heartbeats = Vec::new();
        let disks =
            disk_names(&Vec::from_iter(self.states.iter().map(|(volume, _)| &volume.disks)));
        for (((volume, state), score), disk) in self.states.iter().zip(scores).zip(disks) {
            let (true, Some(id)) = (state.registered, volume.id()) else { continue };
            let failed = volume.health().problem().or_else(|| failure.map(str::to_owned));
            let DiskSpace { total, free, inodes, .. } = state.space();
            let vitals = Vitals {
                latency_micros: volume.health().calls().latency_micros(),
                scrub: volume.remote.is_none().then(|| scrub_settings.status(volume)),
                trouble: volume.remote_problem(),
                shortage: state.score.full_reason().map(|shortage| shortage.to_string()),
                disk,
                few_inodes: inodes.is_some_and(|inodes| inodes.free < inodes.total / 10),
                reserve: state.reserve,
                ..Vitals::default()
            };
            // A score of 0 without a reason counts as full. A hang, for example, may have ended since the measurement.
            let has_reason =
                failed.is_some() || vitals.trouble.is_some() || vitals.shortage.is_some();
            let score = if has_reason { score } else { score.max(1) };
            let report = VolumeReport { id, capacity: total, free, score, failed, vitals };
            let mut stored = volume.state.lock();
            let damaged = Vec::from_iter(stored.damaged.iter().take(MAX_REPORTED_CHUNKS).copied());
            stored.damaged.rotate_left(damaged.len());
            // A failed volume cannot switch to a restored cluster, whose logs begin anew.
            let remembered =
                if stored.era == generation { stored.committed.clone() } else { Vec::new() };
            let (identity, clock) = (volume.identity().identity, (dependencies.now)() * 1000);
            heartbeats.push(VolumeHeartbeat {
                identity,
                damaged,
                clock,
                report,
                may_sleep: volume.activity.may_sleep(),
                asleep: volume.activity.is_asleep(),
                unresponsive: volume.health().calls().is_unresponsive(),
                remembered,
            });
        }
        if heartbeats.is_empty() && self.volumes.unserved().is_empty() {
            return Ok(());
        }
        let sent_at = Instant::now();
        let reply = with_timeout(directory.heartbeat(address, heartbeats)).await?;
        time.update(reply.time, sent_at);
        scrub_settings.workers.lock().0.insert(Worker::Scrub, reply.scrub);
        for (volume, state) in &mut self.states {
            let is_acknowledged = |name: &ChunkName| {
                volume.id().is_some_and(|id| reply.acknowledged.contains(&(id, *name)))
            };
            volume.state.lock().damaged.retain(|name| !is_acknowledged(name));
            if volume.id().is_some_and(|id| reply.wake.contains(&id)) {
                volume.activity.note_use();
            }
            if volume.id().is_some_and(|id| reply.unknown.contains(&id)) {
                tracing::info!(path = %volume.path().display(), "the metadata nodes do not know the volume; registering it again");
                state.registered = false;
            }
            // The entries of a volume that sent no heartbeat were not checked.
            if state.registered && !reply.is_rolled_back {
                volume.state.lock().remember(&reply.to_remember);
            }
        }
        if reply.is_rolled_back {
            self.note_rollback().await;
        }
        Ok(())
    }

    /// Makes the volumes register again, and show the directory that they are newer than the metadata.
    async fn note_rollback(&mut self) {
        tracing::error!(
            "the metadata lacks changes that it had acknowledged; see `cairn cluster status`"
        );
        let mut saves = Vec::new();
        for (volume, state) in self.states.iter_mut().filter(|(_, state)| state.registered) {
            state.registered = false;
            let random = u128::from_le_bytes((self.context.dependencies.random)()) as u64;
            volume.state.lock().note_rollback(random);
            saves.push(tokio::time::timeout(HEARTBEAT_INTERVAL, volume.save_state()));
        }
        join_all(saves).await;
    }
}

impl RegistrationState {
    fn space(&self) -> DiskSpace {
        self.space.unwrap_or_default()
    }

    /// Registers an unregistered volume, unless it is still backing off.
    async fn register(&mut self, volume: &Volume, context: &HeartbeatContext) {
        let location = volume.location();
        if self.location.replace(location.clone()).is_some_and(|sent| sent != location) {
            self.registered = false;
            self.request = None;
        }
        // A failed volume that has no ID yet could not save the ID that it would get.
        let cannot_save_id = volume.health().problem().is_some() && volume.id().is_none();
        let is_backing_off = self.retry_at.is_some_and(|retry_at| Instant::now() < retry_at);
        if self.registered || cannot_save_id || is_backing_off {
            return;
        }
        let VolumeIdentity { identity, cluster, id: former_id, .. } = volume.identity();
        let cluster = cluster.or(context.cluster);
        let registration = VolumeRegistration {
            request: *self
                .request
                .get_or_insert_with(|| RequestId((context.dependencies.random)())),
            cluster,
            identity,
            former_id,
            address: context.address.clone(),
            location,
            capacity: self.space().total,
            free: self.space().free,
            starts: volume.state.lock().starts.clone(),
            drive: volume.drive.clone(),
            kind: model::VolumeKind {
                class: volume.config.class.clone(),
                remote: volume.remote.is_some(),
            },
        };
        let path = volume.path().display();
        let result = with_timeout(context.directory.register(registration)).await;
        let result = result.and_then(|registered| match cluster {
            Some(ours) if ours != registered.cluster => Err(Error::new(
                ErrorKind::Conflict,
                Subject::Volume,
                format!(
                    "volume {path} belongs to cluster {ours}, but the metadata nodes belong \
                     to cluster {}",
                    registered.cluster
                ),
            )),
            _ => Ok(registered),
        });
        match result {
            Ok(RegistrationReply { id, cluster, is_provisional }) => {
                let before = std::mem::take(self);
                self.location = before.location;
                self.score = before.score;
                (self.file_system_space, self.space) = (before.file_system_space, before.space);
                (self.registered, self.was_registered) = (true, true);
                match volume.assign_id(id, cluster).await {
                    Ok(()) => {
                        if !is_provisional {
                            volume.note_registered().await;
                        }
                        if before.was_registered {
                            tracing::info!(%path, volume = %id, %cluster, "the volume is registered again");
                        } else {
                            tracing::debug!(%path, volume = %id, %cluster, "the volume is registered");
                        }
                    }
                    Err(error @ (VolumeError::OutOfSpace { .. } | VolumeError::Hangs { .. })) => {
                        self.registered = false;
                        self.backoff = REGISTER_BACKOFF.after(before.backoff);
                        self.retry_at = Some(Instant::now() + self.backoff);
                        let pause = self.backoff;
                        tracing::warn!(%path, %error, ?pause, "cannot save the volume's ID yet; retrying");
                    }
                    // The volume itself failed; the next heartbeat reports that.
                    Err(_) => self.registered = volume.id().is_some(),
                }
            }
            // If the volume registered before, an authentication error is the metadata node's fault. Otherwise this
            // server has the wrong secret, and retries cannot help.
            Err(error)
                if is_transient(&error) || (self.was_registered && is_unauthenticated(&error)) =>
            {
                self.backoff = REGISTER_BACKOFF.after(self.backoff);
                self.retry_at = Some(Instant::now() + self.backoff);
                tracing::warn!(%path, %error, pause = ?self.backoff, "cannot register the volume; retrying");
            }
            Err(error) => {
                tracing::error!(%path, %error, "the metadata nodes reject the volume");
                self.request = None;
                self.retry_at = Some(Instant::now() + REJECTED_BACKOFF);
                self.rejection = Some(error);
            }
        }
    }
}

/// Whether an error is transient, and not a rejection of the volume.
fn is_transient(error: &Error) -> bool {
    use ErrorKind::{Exhausted, Indeterminate, Internal, Unavailable};
    matches!(error.kind, Exhausted | Indeterminate | Internal | Unavailable)
}

/// Whether an error is an authentication failure.
fn is_unauthenticated(error: &Error) -> bool {
    error.kind == ErrorKind::Unauthenticated
}

/// The volumes that divide the space of a volume's file system: those that work, or all if none does.
fn sharers_of<'a>(volume: &Arc<Volume>, volumes: &'a [Arc<Volume>]) -> Vec<&'a Arc<Volume>> {
    let mut sharers = Vec::from_iter(volumes.iter().filter(|other| match volume.file_system() {
        Some(_) => other.file_system() == volume.file_system(),
        None => Arc::ptr_eq(other, volume),
    }));
    let works = |other: &&Arc<Volume>| other.health().problem().is_none();
    if sharers.iter().any(works) {
        sharers.retain(works);
    }
    sharers
}

fn publish_space(volume: &Volume, space: DiskSpace) {
    let path = volume.path().display().to_string();
    metrics::gauge!("cairn_volume_free_bytes", "volume" => path.clone()).set(space.free as f64);
    metrics::gauge!("cairn_volume_capacity_bytes", "volume" => path).set(space.total as f64);
}

/// Names the disk of each volume, from the whole disks below it. Volumes that have a disk in common get the same name.
fn disk_names(below: &[&BTreeSet<String>]) -> Vec<Option<String>> {
    let mut names = vec![None; below.len()];
    for group in disk::group_overlapping(below.iter().map(|disks| BTreeSet::from_iter(*disks))) {
        let name = group.iter().flat_map(|index| below[*index]).min();
        group.iter().for_each(|index| names[*index] = name.cloned());
    }
    names
}

/// Applies the timeout to a call to the directory.
async fn with_timeout<T>(call: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let timeout_error = |_| Error::indeterminate("the metadata nodes did not respond in time");
    tokio::time::timeout(CALL_TIMEOUT, call).await.map_err(timeout_error)?
}
