//! A volume whose chunks are in a bucket at a provider.
//!
//! ```text
//! PREFIX/volume.json, PREFIX/standing.json, PREFIX/chunks/NAME     in the bucket
//! DIRECTORY/volume.json, standing.json, lock, brake, tmp/, trash/  on the server
//! ```
//!
//! Reads always ask the provider. Changes need the server to hold the bucket (`holder`). No failure of the provider
//! says that a chunk is missing or damaged: only an answer of 404, while the bucket still has this volume's identity.

mod doubts;
mod engine;
mod holder;
mod reader;
mod writer;

use crate::{
    BucketConfig, OpenError, Seams, VolumeError,
    files::Paths,
    identity::{BUCKET_FORMAT, Identity},
    volume::{Expected, Found, look},
};
use bucket::{Bucket, Kind};
use disk::offload;
use model::{ChunkName, ClusterId};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::{sync::Notify, task::AbortHandle, time::Instant};

const IDENTITY: &str = "volume.json";
const CHUNKS: &str = "chunks/";

/// A new bucket whose provider does not answer is tried so often.
const TRY_EVERY: Duration = Duration::from_secs(60);

/// The volume. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Remote(Arc<Inner>);

struct Inner {
    config: BucketConfig,
    seams: Seams,
    dir: PathBuf,
    state: Mutex<State>,
    /// Tells of the end of each upload.
    uploaded: Notify,
}

struct State {
    identity: Identity,
    /// The era that the volume obeys.
    era: u64,
    /// The task that takes and keeps the bucket.
    holder: Option<AbortHandle>,
    /// Until when this server may change the bucket.
    held_until: Option<Instant>,
    /// Why it does not hold it.
    waits: String,
    /// The last failure that concerns the whole bucket. The next beat ends it.
    failure: Option<String>,
    /// Chunks and their bytes, by the listing at the start and the changes since.
    used: (u64, u64),
    /// Chunks on their way, and whether the provider is being sent them.
    uploads: BTreeMap<ChunkName, bool>,
    trash: BTreeSet<ChunkName>,
    doubts: doubts::Doubts,
}

fn key(name: &ChunkName) -> String {
    format!("{CHUNKS}{name}")
}

impl Remote {
    /// Opens the directory, and talks to nobody. Blocks.
    pub(crate) fn open(
        seams: Seams,
        dir: &Path,
        config: BucketConfig,
        identity: Identity,
    ) -> io::Result<Self> {
        let (disk, tmp, trash) = (&*seams.disk, dir.join("tmp"), dir.join("trash"));
        disk.create_dir_all(&tmp)?;
        disk.create_dir_all(&trash)?;
        disk.read_dir(&tmp)?.iter().try_for_each(|it| disk.remove_file(&tmp.join(&it.name)))?;
        let state = State {
            identity,
            era: 0,
            holder: None,
            held_until: None,
            waits: "its server has just started".to_owned(),
            failure: None,
            used: (0, 0),
            uploads: BTreeMap::new(),
            trash: disk.read_dir(&trash)?.iter().filter_map(|it| it.name.parse().ok()).collect(),
            doubts: doubts::Doubts::new(disk.exists(&dir.join(doubts::BRAKE))?),
        };
        Ok(Self(Arc::new(Inner {
            config,
            seams,
            dir: dir.into(),
            state: Mutex::new(state),
            uploaded: Notify::new(),
        })))
    }

    fn bucket(&self) -> &Bucket {
        &self.0.config.bucket
    }

    /// Why it takes no new chunks, if it takes none.
    pub(crate) fn trouble(&self) -> Option<String> {
        self.check_open().err().map(|error| error.to_string())
    }

    fn check_open(&self) -> Result<(), VolumeError> {
        let failure = self.0.state.lock().failure.clone();
        failure.map_or(Ok(()), |why| Err(self.unreachable(why)))?;
        self.check_brake()?;
        self.check_held()
    }

    fn check_held(&self) -> Result<(), VolumeError> {
        let state = self.0.state.lock();
        match state.held_until.is_some_and(|until| Instant::now() < until) {
            true => Ok(()),
            false => Err(self.unreachable(state.failure.as_ref().unwrap_or(&state.waits))),
        }
    }

    fn unreachable(&self, why: impl std::fmt::Display) -> VolumeError {
        VolumeError::Unreachable { url: self.bucket().settings().url(), why: why.to_string() }
    }

    /// Takes note of a failure of the whole bucket.
    fn fail(&self, why: impl std::fmt::Display) -> VolumeError {
        let (why, url) = (why.to_string(), self.bucket().settings().url());
        if self.0.state.lock().failure.replace(why.clone()).as_ref() != Some(&why) {
            tracing::warn!(url, why, "a bucket takes no changes");
        }
        self.unreachable(why)
    }

    /// Whether the bucket answers, and is still this volume. Answers its identity as it is written there.
    async fn confirm(&self) -> Result<Identity, VolumeError> {
        let there = read_identity(self.bucket()).await.map_err(|error| self.fail(error))?;
        let ours = self.0.state.lock().identity.clone();
        ours_of(there, &ours).map_err(|why| self.fail(why))
    }

    /// The error of a call about a chunk, which may concern the chunk alone.
    async fn judge(&self, name: &ChunkName, error: bucket::Error) -> VolumeError {
        match error.kind {
            Kind::Account => self.fail(error),
            Kind::NotFound => self.missing(name).await,
            _ => self
                .confirm()
                .await
                .err()
                .unwrap_or_else(|| self.unreachable(format_args!("chunk {name}: {error}"))),
        }
    }

    async fn missing(&self, name: &ChunkName) -> VolumeError {
        self.confirm()
            .await
            .and_then(|_| self.check_brake())
            .err()
            .unwrap_or(VolumeError::NotFound(*name))
    }

    /// Does blocking work in the directory.
    async fn on_disk<T: Send + 'static>(
        &self,
        action: &'static str,
        work: impl FnOnce(&dyn disk::Disk, &Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, VolumeError> {
        let inner = self.0.clone();
        let done = offload(&*self.0.seams.disk, move || work(&*inner.seams.disk, &inner.dir)).await;
        // Not *exhausted*, even if the disk is full: the bucket has room, and clients would give up.
        done.map_err(|source| VolumeError::Busy { action, path: self.0.dir.clone(), source })
    }
}

async fn read_identity(bucket: &Bucket) -> Result<Option<Identity>, bucket::Error> {
    let message =
        format!("its {IDENTITY} is not that of a volume of this release: name another prefix");
    let parse = |bytes: bytes::Bytes| {
        let identity =
            serde_json::from_slice(&bytes).ok().filter(|it: &Identity| it.format == BUCKET_FORMAT);
        identity.ok_or(bucket::Error { kind: Kind::Other, message })
    };
    bucket.read(IDENTITY).await?.map(parse).transpose()
}

async fn write_identity(bucket: &Bucket, identity: &Identity) -> Result<(), bucket::Error> {
    bucket.replace(IDENTITY, serde_json::to_vec_pretty(identity).unwrap_or_default().into()).await
}

fn check_cluster(theirs: Option<ClusterId>, ours: Option<ClusterId>) -> Result<(), String> {
    match theirs.zip(ours).filter(|(theirs, ours)| theirs != ours) {
        Some((theirs, ours)) => Err(format!(
            "it belongs to cluster {theirs}, and this is cluster {ours}: name another prefix"
        )),
        None => Ok(()),
    }
}

fn ours_of(there: Option<Identity>, ours: &Identity) -> Result<Identity, String> {
    check_cluster(there.as_ref().and_then(|it| it.cluster), ours.cluster)?;
    let ours = &ours.identity;
    match there {
        Some(there) if there.identity == *ours => Ok(there),
        Some(there) => {
            Err(format!("it is the volume {}, and was {ours}: correct its URL", there.identity))
        }
        None => Err(format!(
            "it was the volume {ours}, and has no {IDENTITY} now: correct its URL, or bring its files back. If they \
             are gone for good, run `cairn volume rebuild`, and remove the server's directory of the bucket"
        )),
    }
}

/// Finds out which volume a bucket is. An empty one becomes a new volume, the bucket first.
pub(crate) async fn identify(
    expected: &Expected,
    dir: &Path,
    bucket: &Bucket,
) -> Result<Identity, OpenError> {
    let refused = |why: String| OpenError::Bucket { url: bucket.settings().url(), why };
    let is_passing = |error: &bucket::Error| matches!(error.kind, Kind::Passing(_));
    let known = match look(&expected.seams.disk, dir).await? {
        Found::Volume(identity) if identity.format == BUCKET_FORMAT => Some(identity),
        Found::Nothing | Found::Wiped => None,
        _ => return Err(OpenError::NotEmpty { path: dir.into() }),
    };
    if let Some(known) = known {
        // A provider that fails or refuses may come back, and the volume says so meanwhile.
        if let Ok(Ok(there)) =
            tokio::time::timeout(Duration::from_secs(5), read_identity(bucket)).await
        {
            ours_of(there, &known).map_err(refused)?;
        }
        return Ok(known);
    }
    let identity = loop {
        match find_or_make(expected, bucket).await {
            Err(error) if is_passing(&error) => {
                tracing::warn!(url = bucket.settings().url(), %error, "a new bucket is not open yet")
            }
            found => break found.map_err(|error| refused(error.message))?,
        }
        tokio::time::sleep(TRY_EVERY).await;
    };
    check_cluster(identity.cluster, expected.cluster).map_err(refused)?;
    let (disk, dir, written) = (expected.seams.disk.clone(), dir.to_owned(), identity.clone());
    offload(&*expected.seams.disk, move || {
        disk.create_dir_all(&dir).map_err(|source| OpenError::Io {
            action: "create",
            path: dir.clone(),
            source,
        })?;
        written.write(&*disk, &Paths::new(&dir, Paths::DIGITS).identity())
    })
    .await?;
    Ok(identity)
}

async fn find_or_make(expected: &Expected, bucket: &Bucket) -> Result<Identity, bucket::Error> {
    if let Some(identity) = read_identity(bucket).await? {
        return Ok(identity);
    }
    if !bucket.list(CHUNKS, "", 1).await?.0.is_empty() {
        let message = format!(
            "it has files in {CHUNKS} and no {IDENTITY}, and is left alone: name another prefix"
        );
        return Err(bucket::Error { kind: Kind::Other, message });
    }
    let identity = expected.new_identity(BUCKET_FORMAT);
    write_identity(bucket, &identity).await?;
    Ok(identity)
}
