//! Telling the directory which volumes there are and how they are.

mod grpc;

pub use grpc::Directory;

use crate::{
    OpenError, Seams, VolumeError,
    health::{Measures, Pulse},
    identity::Identity,
    scrub::Orders,
    server::Volumes,
    volume::Volume,
};
use async_trait::async_trait;
use disk::Space;
use futures::future::join_all;
use model::{
    ChunkName, ClusterId, Drive, Error, ErrorKind, Location, RequestId, Subject, Vitals, VolumeId,
    VolumeReport, Worker, WorkerSetting,
};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;
use transport::ClusterTime;

/// The directory as a chunk server needs it: over gRPC, or in the same process.
#[async_trait]
pub trait DirectoryApi: Send + Sync + 'static {
    /// Makes a volume known, or tells that it moved.
    ///
    /// # Errors
    /// `Unavailable` and `Indeterminate`: ask again, with the same request. Others: the volume
    /// is refused (another cluster; the same identity lives elsewhere), and the message says
    /// why.
    async fn register(&self, registration: Registration) -> Result<Registered, Error>;

    /// Tells how volumes are.
    async fn heartbeat(&self, address: &str, beats: Vec<Beat>) -> Result<Heard, Error>;
}

/// The directory's answer to a heartbeat.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Heard {
    /// Numbers that it does not know under their identity.
    pub unknown: Vec<VolumeId>,
    /// The cluster's time, in microseconds since 1970; 0 if it does not say.
    pub time: u64,
    /// Damaged chunks that need not be told again.
    pub noted: Vec<(VolumeId, ChunkName)>,
    /// The settings of the scrub.
    pub scrub: WorkerSetting,
}

/// The facts by which a volume registers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Registration {
    /// The same for every repetition of one registration.
    pub request: RequestId,
    /// The cluster it belongs to, if it knows.
    pub cluster: Option<ClusterId>,
    /// Its identity.
    pub identity: String,
    /// Its server, `host:port`.
    pub address: String,
    /// Where it is.
    pub location: Location,
    /// Bytes it can hold.
    pub capacity: u64,
    /// Bytes free.
    pub free: u64,
    /// The random numbers of its last starts, the newest last.
    pub starts: Vec<u64>,
    /// Its disk.
    pub drive: Drive,
    /// Its class, and whether it is a bucket.
    pub kind: model::VolumeKind,
}

/// The directory's answer to a registration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Registered {
    /// Its number.
    pub id: VolumeId,
    /// The cluster.
    pub cluster: ClusterId,
}

/// How a volume is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Beat {
    /// Its identity.
    pub identity: String,
    /// Some of the chunks that its scrub found damaged.
    pub damaged: Vec<ChunkName>,
    /// Its server's clock, in microseconds since 1970.
    pub clock: u64,
    /// The rest.
    pub report: VolumeReport,
}

/// Damaged chunks in one heartbeat of a volume. They take turns, so that none hides the others.
const TOLD_DAMAGED: usize = 100;

/// Between heartbeats.
const PERIOD: Duration = Duration::from_secs(1);

/// How long the directory may take for an answer.
const DEADLINE: Duration = Duration::from_secs(5);

/// Longest pause after registrations that got no answer.
const MAX_PAUSE: Duration = Duration::from_secs(10);

/// Longest pause after heartbeats that got no answer. It is shorter than the silence after which a
/// volume is down: metadata nodes that start hear of every volume before that.
const MAX_SILENCE: Duration = Duration::from_secs(2);

/// Why volumes fail whose server ends in good order, as it is shown while the server is away.
const STOPPING: &str = "its server was stopped";

/// How long a refused volume waits before it registers again: the server that has its identity may
/// go away.
const REFUSED_PAUSE: Duration = Duration::from_secs(30);

/// Registers the volumes and sends their heartbeats.
pub(crate) struct Heart {
    volumes: Arc<Volumes>,
    caller: Caller,
    states: Vec<(Arc<Volume>, State)>,
}

/// The server and the directory that it calls.
pub(crate) struct Caller {
    pub(crate) address: String,
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) directory: Arc<dyn DirectoryApi>,
    pub(crate) seams: Seams,
    /// Told with every heartbeat, as are the orders.
    pub(crate) time: ClusterTime,
    pub(crate) orders: Orders,
}

/// Where a volume stands with the directory.
#[derive(Default)]
struct State {
    pulse: Pulse,
    /// Space of its file system, when it was last known.
    measured: Option<Space>,
    /// How many volumes of this server are on that file system.
    sharers: u64,
    /// Its share of that space.
    space: Option<Space>,
    registered: bool,
    /// Whether it ever was registered since the start.
    let_in: bool,
    /// The request under way, until it is answered.
    request: Option<RequestId>,
    /// Why the directory refused it.
    refused: Option<Error>,
    /// Not before this it asks again, and then it waits twice as long.
    again: Option<Instant>,
    pause: Duration,
}

impl Heart {
    pub(crate) fn new(volumes: Arc<Volumes>, caller: Caller) -> Self {
        Self { volumes, caller, states: Vec::new() }
    }

    /// Beats until the directory refuses every volume.
    pub(crate) async fn run(&mut self) -> Error {
        let mut pause = PERIOD;
        loop {
            self.welcome().await;
            if self.volumes.allegiance.settle(&self.volumes.all()).await {
                for (_, state) in &mut self.states {
                    (state.registered, state.request, state.again) = (false, None, None);
                }
            }
            let scores = self.measure().await;
            let caller = &self.caller;
            // Each for itself: one that gets no answer does not hold up the others.
            let (known, new): (Vec<_>, Vec<_>) =
                self.states.iter_mut().partition(|(v, _)| v.id().is_some());
            join_all(known.into_iter().map(|(volume, state)| state.register(volume, caller))).await;
            // New ones in order, so that their numbers are in the order they were given in.
            for (volume, state) in new {
                state.register(volume, caller).await;
            }
            self.release_removed().await;
            self.volumes.number();
            if let Some(error) = self.all_refused() {
                return error;
            }
            match self.tell(scores, None).await {
                Ok(()) => pause = PERIOD,
                Err(error) => {
                    tracing::warn!(%error, ?pause, "the directory does not answer");
                    pause = (pause * 2).min(MAX_SILENCE);
                }
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// Follows the volumes that are served.
    async fn welcome(&mut self) {
        let volumes = self.volumes.all();
        if volumes.iter().map(Arc::as_ptr).eq(self.states.iter().map(|(it, _)| Arc::as_ptr(it))) {
            return;
        }
        let sharers = sharers(&volumes).await;
        let mut before = std::mem::take(&mut self.states);
        for (volume, sharers) in volumes.into_iter().zip(sharers) {
            let known = before.iter().position(|(old, _)| Arc::ptr_eq(old, &volume));
            let state = known.map(|at| before.swap_remove(at).1).unwrap_or_default();
            self.states.push((volume, State { sharers, ..state }));
        }
    }

    /// Lets go of volumes that the directory has removed, so that they can be wiped. Those with a class that it
    /// refuses are left out too, so that status names them, unless the server has no others.
    async fn release_removed(&mut self) {
        let has_others = self.all_refused().is_none();
        for (volume, state) in &mut self.states {
            let is_final = |it: &mut Error| {
                it.kind == ErrorKind::Precondition || (has_others && volume.config.class.is_some())
            };
            if let Some(error) = state.refused.take_if(is_final) {
                let reason =
                    OpenError::Removed { path: volume.path().into(), reason: error.message };
                self.volumes.release(volume, Some(reason)).await;
            }
        }
    }

    /// Tells the directory that the server ends: its volumes are down at once, not only once they
    /// have been silent for a while.
    pub(crate) async fn say_goodbye(&mut self) {
        let scores = vec![0; self.states.len()];
        if let Err(error) = self.tell(scores, Some(STOPPING)).await {
            tracing::info!(%error, "the directory was not told that this server stops");
        }
    }

    fn all_refused(&self) -> Option<Error> {
        let mut refusals = self.states.iter().map(|(_, state)| state.refused.as_ref());
        let first = refusals.next()??.clone();
        refusals.all(|r| r.is_some()).then_some(first)
    }

    /// Measures every volume; their scores, in their order.
    async fn measure(&mut self) -> Vec<u8> {
        let spaces = join_all(self.states.iter().map(|(volume, _)| volume.space())).await;
        let states = self.states.iter_mut().zip(spaces);
        states
            .map(|((volume, state), space)| {
                let sharers = state.sharers;
                state.measured = space.or(state.measured);
                let measured = state.measured.unwrap_or_default();
                // Space that several could fill is counted once.
                let Space { total, free, .. } = measured;
                state.space =
                    Some(Space { total: total / sharers, free: free / sharers, ..measured });
                let space = state.space();
                let health = volume.health();
                let score = state.pulse.beat(&Measures {
                    space: measured,
                    reserve: health.reserve(total),
                    under_way: health.under_way(),
                    read_errors: health.take_read_errors(),
                    refused: health.take_refused(),
                    failed: health.trouble().is_some() || volume.bucket_trouble().is_some(),
                });
                health.set_full(state.pulse.is_full());
                let path = volume.path().display().to_string();
                let gauge = |name: &'static str| metrics::gauge!(name, "volume" => path.clone());
                gauge("cairn_volume_free_bytes").set(space.free as f64);
                gauge("cairn_volume_capacity_bytes").set(space.total as f64);
                gauge("cairn_volume_score").set(f64::from(score));
                gauge("cairn_volume_chunks").set(volume.chunks() as f64);
                score
            })
            .collect()
    }

    /// Tells how those are that have a number, or that all of them fail. An error means that no
    /// answer came.
    async fn tell(&mut self, scores: Vec<u8>, failure: Option<&str>) -> Result<(), Error> {
        let Caller { directory, address, time, seams, orders, .. } = &self.caller;
        let mut beats = Vec::new();
        for ((volume, state), score) in self.states.iter().zip(scores) {
            let (true, Some(id)) = (state.registered, volume.id()) else { continue };
            let failed = volume.health().trouble().or_else(|| failure.map(str::to_owned));
            let Space { total, free, .. } = state.space();
            let vitals = Vitals {
                latency_micros: volume.health().calls().latency_micros(),
                scrub: volume.remote.is_none().then(|| orders.status(volume)),
                trouble: volume.bucket_trouble(),
                ..Vitals::default()
            };
            let report = VolumeReport { id, capacity: total, free, score, failed, vitals };
            let finds = &mut volume.standing.lock().damaged;
            let damaged: Vec<_> = finds.iter().take(TOLD_DAMAGED).copied().collect();
            finds.rotate_left(damaged.len());
            let (identity, clock) = (volume.identity().identity, (seams.now)() * 1000);
            beats.push(Beat { identity, damaged, clock, report });
        }
        if beats.is_empty() {
            return Ok(());
        }
        let asked = Instant::now();
        let heard = within(directory.heartbeat(address, beats)).await?;
        time.told(heard.time, asked);
        orders.settings.lock().0.insert(Worker::Scrub, heard.scrub);
        for (volume, state) in &mut self.states {
            let is_noted =
                |name: &ChunkName| volume.id().is_some_and(|id| heard.noted.contains(&(id, *name)));
            volume.standing.lock().damaged.retain(|name| !is_noted(name));
            if volume.id().is_some_and(|id| heard.unknown.contains(&id)) {
                tracing::info!(path = %volume.path().display(), "the directory asks who it is");
                state.registered = false;
            }
        }
        Ok(())
    }
}

impl State {
    fn space(&self) -> Space {
        self.space.unwrap_or_default()
    }

    /// Registers a volume that is not registered, unless it is too early to ask again.
    async fn register(&mut self, volume: &Volume, caller: &Caller) {
        // A failed volume that has no number cannot keep one either.
        let hopeless = volume.health().trouble().is_some() && volume.id().is_none();
        let early = self.again.is_some_and(|again| Instant::now() < again);
        if self.registered || hopeless || early {
            return;
        }
        let Identity { identity, cluster, .. } = volume.identity();
        let cluster = cluster.or(caller.cluster);
        let registration = Registration {
            request: *self.request.get_or_insert_with(|| RequestId((caller.seams.random)())),
            cluster,
            identity,
            address: caller.address.clone(),
            location: volume.location().clone(),
            capacity: self.space().total,
            free: self.space().free,
            starts: volume.standing.lock().starts.clone(),
            drive: volume.drive.clone(),
            kind: model::VolumeKind {
                class: volume.config.class.clone(),
                remote: volume.remote.is_some(),
            },
        };
        let path = volume.path().display();
        let answer = within(caller.directory.register(registration)).await;
        let answer = answer.and_then(|registered| match cluster {
            Some(ours) if ours != registered.cluster => Err(Error::new(
                ErrorKind::Conflict,
                Subject::Volume,
                format!(
                    "volume {path} belongs to cluster {ours}, the directory to {}",
                    registered.cluster
                ),
            )),
            _ => Ok(registered),
        });
        match answer {
            Ok(Registered { id, cluster }) => {
                let before = std::mem::take(self);
                (self.pulse, self.sharers) = (before.pulse, before.sharers);
                (self.measured, self.space) = (before.measured, before.space);
                (self.registered, self.let_in) = (true, true);
                match volume.adopt(id, cluster).await {
                    Ok(()) => {
                        tracing::info!(%path, volume = %id, %cluster, "the volume is registered");
                    }
                    Err(error @ VolumeError::OutOfSpace { .. }) => {
                        self.registered = false;
                        self.pause = (before.pause * 2).clamp(PERIOD, MAX_PAUSE);
                        self.again = Some(Instant::now() + self.pause);
                        let pause = self.pause;
                        tracing::warn!(%path, %error, ?pause, "there is no room for its number");
                    }
                    // The volume's own failure, and the next heartbeat tells of it.
                    Err(_) => self.registered = volume.id().is_some(),
                }
            }
            // One that was let in before meets a node that is not as it should be; one that
            // never was has the wrong secret, and no repetition changes that.
            Err(error) if is_no_answer(&error) || (self.let_in && is_stranger(&error)) => {
                self.pause = (self.pause * 2).clamp(PERIOD, MAX_PAUSE);
                self.again = Some(Instant::now() + self.pause);
                tracing::warn!(%path, %error, pause = ?self.pause, "the volume is not registered");
            }
            Err(error) => {
                tracing::error!(%path, %error, "the directory refuses the volume");
                self.request = None;
                self.again = Some(Instant::now() + REFUSED_PAUSE);
                self.refused = Some(error);
            }
        }
    }
}

/// Whether an error says nothing of the volume.
fn is_no_answer(error: &Error) -> bool {
    use ErrorKind::{Exhausted, Indeterminate, Internal, Unavailable};
    matches!(error.kind, Exhausted | Indeterminate | Internal | Unavailable)
}

/// Whether an error says that the directory does not know who is calling.
fn is_stranger(error: &Error) -> bool {
    error.kind == ErrorKind::Unauthenticated
}

/// For each volume, how many are on its file system: their space is the same.
async fn sharers(volumes: &[Arc<Volume>]) -> Vec<u64> {
    let on = join_all(volumes.iter().map(|v| v.file_system())).await;
    let sharers = on.iter().map(|this| match this {
        Some(_) => on.iter().filter(|other| *other == this).count() as u64,
        None => 1,
    });
    let sharers: Vec<u64> = sharers.collect();
    for (volume, sharers) in volumes.iter().zip(&sharers).filter(|(_, n)| **n > 1) {
        let path = volume.path().display();
        tracing::info!(%path, sharers, "the volume shares its file system; each counts its part");
    }
    sharers
}

/// Bounds the wait for the directory.
async fn within<T>(call: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let late = |_| Error::indeterminate("the directory took too long");
    tokio::time::timeout(DEADLINE, call).await.map_err(late)?
}
