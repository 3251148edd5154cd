//! A remote volume, whose chunks are in a provider's bucket.
//!
//! ```text
//! PREFIX/volume.json, PREFIX/standing.json, PREFIX/chunks/…        in the bucket
//! DIRECTORY/volume.json, standing.json, lock, tmp/, trash/, …      on the server
//! ```
//!
//! Reads always go to the provider. Changes require the [`lease`] on the bucket. A provider failure never means that a
//! chunk is missing or damaged. Only a 404 does, and only while the bucket still has this volume's identity.

mod engine;
mod failed_deletes;
mod keys;
mod lease;
mod queue;
mod reader;
mod usage;
mod verify_limits;
mod writer;

pub(crate) use writer::MAX_UPLOADS;

use crate::{
    ChunkDependencies, RemoteConfig, VolumeError, VolumeOpenError,
    identity::{NESTED_REMOTE_FORMAT, VolumeIdentity},
    inspect::{PathContents, inspect_path},
    paths::VolumePaths,
};
use disk::offload;
use keys::{CHUNKS, KeyLayout};
use model::{ChunkName, ClusterId};
use parking_lot::Mutex;
use provider::{FailureKind, ProviderBucket};
use serde::{Serialize, de::DeserializeOwned};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::{sync::Notify, task::AbortHandle, time::Instant};

const IDENTITY_FILE: &str = "volume.json";

/// The retry interval for a new bucket whose provider does not respond.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// The storage engine of a remote volume. Cheap to clone.
#[derive(Clone)]
pub(crate) struct RemoteEngine(Arc<RemoteInner>);

struct RemoteInner {
    config: RemoteConfig,
    dependencies: ChunkDependencies,
    dir: PathBuf,
    layout: KeyLayout,
    state: Mutex<RemoteState>,
    /// Notified whenever an upload finishes.
    uploaded: Notify,
    queue: Arc<queue::UploadQueue>,
}

struct RemoteState {
    identity: VolumeIdentity,
    /// The generation of the cluster that this volume belongs to.
    generation: u64,
    /// The task that acquires and renews the lease.
    lease_task: Option<AbortHandle>,
    /// When this server's lease expires.
    lease_expiry: Option<Instant>,
    /// Why this server does not hold the lease.
    no_lease_reason: String,
    /// The last failure of the whole bucket. The next successful lease renewal clears it.
    failure: Option<String>,
    own_records: lease::OwnRecords,
    usage: usage::UsageTracker,
    failed_deletes: failed_deletes::FailedDeletes,
    /// Uploads in progress, and whether each is already being sent to the provider.
    uploads: BTreeMap<ChunkName, bool>,
    trash: BTreeSet<ChunkName>,
    verify_history: verify_limits::VerifyHistory,
}

impl RemoteEngine {
    /// Opens the local directory, without network access. Blocks.
    pub(crate) fn open(
        dependencies: ChunkDependencies,
        dir: &Path,
        config: RemoteConfig,
        identity: VolumeIdentity,
    ) -> io::Result<Self> {
        let (disk, tmp, trash) = (&*dependencies.disk, dir.join("tmp"), dir.join("trash"));
        disk.create_dir_all(&tmp)?;
        disk.create_dir_all(&trash)?;
        super::temporaries::clear(disk, &tmp)?;
        let (records_file, usage_file) =
            (dir.join(lease::OWN_RECORDS_FILE), dir.join(usage::USAGE_FILE));
        let own_records = load(disk, &records_file);
        if disk.exists(&records_file)? {
            disk.remove_file(&records_file)?;
            disk.sync_dir(dir)?;
        }
        let layout = KeyLayout::of(&identity);
        let state = RemoteState {
            identity,
            generation: 0,
            lease_task: None,
            lease_expiry: None,
            no_lease_reason: "its server has just started".to_owned(),
            failure: None,
            own_records,
            usage: usage::UsageTracker::new(load(disk, &usage_file)),
            failed_deletes: failed_deletes::FailedDeletes::default(),
            uploads: BTreeMap::new(),
            trash: disk
                .read_dir(&trash)?
                .iter()
                .filter_map(|entry| entry.name.parse().ok())
                .collect(),
            verify_history: verify_limits::VerifyHistory::new(
                disk.exists(&dir.join(verify_limits::BREAKER_FILE))?,
            ),
        };
        Ok(Self(Arc::new(RemoteInner {
            config,
            dependencies,
            dir: dir.into(),
            layout,
            state: Mutex::new(state),
            uploaded: Notify::new(),
            queue: Arc::default(),
        })))
    }

    fn bucket(&self) -> &ProviderBucket {
        &self.0.config.bucket
    }

    fn key(&self, name: &ChunkName) -> String {
        self.0.layout.key(name)
    }

    pub(crate) fn accepts_chunks(&self) -> bool {
        self.check_writable().is_ok()
    }

    /// Why the volume accepts no new chunks, or else any other problem that needs an operator.
    pub(crate) fn problem(&self) -> Option<String> {
        let other = || {
            let state = self.0.state.lock();
            state
                .failed_deletes
                .problem()
                .or_else(|| state.usage.problem())
                .map(|why| self.unreachable_error(why))
        };
        self.check_writable().err().or_else(other).map(|error| error.to_string())
    }

    /// Records the outcome of a deletion, and logs the start of a problem.
    fn note_deletion(&self, note: impl FnOnce(&mut failed_deletes::FailedDeletes)) {
        let failures = &mut self.0.state.lock().failed_deletes;
        let had_problem = failures.problem().is_some();
        note(failures);
        if let Some(why) = failures.problem().filter(|_| !had_problem) {
            tracing::warn!(
                url = self.bucket().settings().url(),
                why,
                "the provider rejects deletions in a remote volume"
            );
        }
    }

    fn check_writable(&self) -> Result<(), VolumeError> {
        let failure = self.0.state.lock().failure.clone();
        failure.map_or(Ok(()), |why| Err(self.unreachable_error(why)))?;
        self.check_breaker()?;
        self.check_lease()
    }

    fn check_lease(&self) -> Result<(), VolumeError> {
        let state = self.0.state.lock();
        match state.lease_expiry.is_some_and(|until| Instant::now() < until) {
            true => Ok(()),
            false => {
                Err(self
                    .unreachable_error(state.failure.as_ref().unwrap_or(&state.no_lease_reason)))
            }
        }
    }

    fn unreachable_error(&self, why: impl std::fmt::Display) -> VolumeError {
        VolumeError::Unreachable { url: self.bucket().settings().url(), why: why.to_string() }
    }

    /// Records a failure of the whole bucket.
    fn fail(&self, why: impl std::fmt::Display) -> VolumeError {
        let (why, url) = (why.to_string(), self.bucket().settings().url());
        if self.0.state.lock().failure.replace(why.clone()).as_ref() != Some(&why) {
            tracing::warn!(url, why, "a remote volume accepts no changes");
        }
        self.unreachable_error(why)
    }

    /// Checks that the bucket responds and is still this volume. Returns the identity stored there.
    async fn confirm_identity(&self) -> Result<VolumeIdentity, VolumeError> {
        let stored = read_identity(self.bucket()).await.map_err(|error| self.fail(error))?;
        let ours = self.0.state.lock().identity.clone();
        check_identity(stored, &ours).map_err(|why| self.fail(why))
    }

    /// Classifies the error of a call about one chunk: it may concern the chunk or the whole bucket.
    async fn classify_error(&self, name: &ChunkName, error: provider::Error) -> VolumeError {
        match error.kind {
            FailureKind::Account => self.fail(error),
            FailureKind::NotFound => self.not_found_error(name).await,
            _ => {
                self.confirm_identity().await.err().unwrap_or_else(|| {
                    self.unreachable_error(format_args!("chunk {name}: {error}"))
                })
            }
        }
    }

    async fn not_found_error(&self, name: &ChunkName) -> VolumeError {
        self.confirm_identity()
            .await
            .and_then(|_| self.check_breaker())
            .err()
            .unwrap_or(VolumeError::NotFound(*name))
    }

    /// Runs blocking work in the local directory.
    async fn in_local_dir<T: Send + 'static>(
        &self,
        action: &'static str,
        work: impl FnOnce(&dyn disk::Disk, &Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, VolumeError> {
        let inner = self.0.clone();
        let result = offload(&*self.0.dependencies.disk, move || {
            work(&*inner.dependencies.disk, &inner.dir)
        })
        .await;
        // Not `ErrorKind::Exhausted`, even if the local disk is full: the provider bucket has free space, and clients
        // would give up.
        result.map_err(|source| VolumeError::Busy { action, path: self.0.dir.clone(), source })
    }

    /// Writes a file that speeds up the next start, but is not required.
    async fn save(&self, name: &'static str, value: &(impl Serialize + Sync)) {
        let bytes = serde_json::to_vec(value).unwrap_or_default();
        let saved = self.in_local_dir("save a state file", move |disk, dir| {
            disk::replace_file(disk, &dir.join(name), &bytes)
        });
        if let Err(error) = saved.await {
            tracing::warn!(name, error = %model::Error::from(error), "cannot save a state file of a remote volume");
        }
    }
}

/// Reads a file that [`RemoteEngine::save`] wrote. A missing or damaged file yields the default.
fn load<T: DeserializeOwned + Default>(disk: &dyn disk::Disk, file: &Path) -> T {
    let bytes = disk::read_file(disk, file, 64 << 10).unwrap_or_default();
    serde_json::from_slice(&bytes).unwrap_or_default()
}

async fn read_identity(bucket: &ProviderBucket) -> Result<Option<VolumeIdentity>, provider::Error> {
    let message = format!(
        "its {IDENTITY_FILE} does not describe a remote volume that this release supports: use \
         another prefix"
    );
    let parse = |bytes: bytes::Bytes| {
        let identity = serde_json::from_slice(&bytes).ok().filter(VolumeIdentity::is_remote);
        identity.ok_or(provider::Error { kind: FailureKind::Other, message })
    };
    bucket.read(IDENTITY_FILE).await?.map(parse).transpose()
}

async fn write_identity(
    bucket: &ProviderBucket,
    identity: &VolumeIdentity,
) -> Result<(), provider::Error> {
    bucket
        .replace(IDENTITY_FILE, serde_json::to_vec_pretty(identity).unwrap_or_default().into())
        .await
        .map(drop)
}

fn check_cluster(theirs: Option<ClusterId>, ours: Option<ClusterId>) -> Result<(), String> {
    match theirs.zip(ours).filter(|(theirs, ours)| theirs != ours) {
        Some((theirs, ours)) => Err(format!(
            "it belongs to cluster {theirs}, but this is cluster {ours}: use another prefix"
        )),
        None => Ok(()),
    }
}

fn check_identity(
    stored: Option<VolumeIdentity>,
    ours: &VolumeIdentity,
) -> Result<VolumeIdentity, String> {
    check_cluster(stored.as_ref().and_then(|identity| identity.cluster), ours.cluster)?;
    let ours = &ours.identity;
    match stored {
        Some(stored) if stored.identity == *ours => Ok(stored),
        Some(stored) => Err(format!(
            "it holds the volume {}, but should hold {ours}: correct its URL",
            stored.identity
        )),
        None => Err(format!(
            "it held the volume {ours}, but has no {IDENTITY_FILE} now: correct its URL, or \
             restore its files. If they are permanently lost, run `cairn volume rebuild VOLUME`, and \
             remove the volume's local directory on the server"
        )),
    }
}

/// Returns the identity of the volume in a bucket. An empty bucket becomes a new volume; its identity is written to the
/// bucket first, then to the local directory.
pub(crate) async fn identify(
    dependencies: &ChunkDependencies,
    cluster: Option<ClusterId>,
    dir: &Path,
    bucket: &ProviderBucket,
) -> Result<VolumeIdentity, VolumeOpenError> {
    let unusable = |why: String| VolumeOpenError::Bucket { url: bucket.settings().url(), why };
    let is_transient = |error: &provider::Error| matches!(error.kind, FailureKind::Transient(_));
    let known = match inspect_path(&dependencies.disk, dir).await? {
        PathContents::Volume(identity) if identity.is_remote() => Some(identity),
        PathContents::Empty | PathContents::Wiped => None,
        _ => return Err(VolumeOpenError::NotEmpty { path: dir.into() }),
    };
    if let Some(known) = known {
        // A failing provider may recover; until then the volume reports the error.
        if let Ok(Ok(stored)) =
            tokio::time::timeout(Duration::from_secs(5), read_identity(bucket)).await
        {
            check_identity(stored, &known).map_err(unusable)?;
        }
        return Ok(known);
    }
    let identity = loop {
        match read_or_create_identity(dependencies, cluster, bucket).await {
            Err(error) if is_transient(&error) => {
                tracing::warn!(url = bucket.settings().url(), %error, "cannot open a new remote volume yet; retrying")
            }
            result => break result.map_err(|error| unusable(error.message))?,
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    };
    check_cluster(identity.cluster, cluster).map_err(unusable)?;
    let (disk, dir, written) = (dependencies.disk.clone(), dir.to_owned(), identity.clone());
    offload(&*dependencies.disk, move || {
        disk.create_dir_all(&dir).map_err(|source| VolumeOpenError::Io {
            action: "create",
            path: dir.clone(),
            source,
        })?;
        written.write(&*disk, &VolumePaths::new(&dir, VolumePaths::DIGITS).identity())
    })
    .await?;
    Ok(identity)
}

async fn read_or_create_identity(
    dependencies: &ChunkDependencies,
    cluster: Option<ClusterId>,
    bucket: &ProviderBucket,
) -> Result<VolumeIdentity, provider::Error> {
    if let Some(identity) = read_identity(bucket).await? {
        return Ok(identity);
    }
    if !bucket.list(CHUNKS, "", 1).await?.0.is_empty() {
        let message = format!(
            "it has files in {CHUNKS} but no {IDENTITY_FILE}, so it is left unchanged: use \
             another prefix"
        );
        return Err(provider::Error { kind: FailureKind::Other, message });
    }
    let identity = VolumeIdentity::new(NESTED_REMOTE_FORMAT, (dependencies.random)(), cluster);
    write_identity(bucket, &identity).await?;
    Ok(identity)
}
