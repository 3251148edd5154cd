//! One volume of a server: found or formatted, locked, opened.

use crate::{
    OpenError, Seams, VolumeConfig, VolumeError,
    buffers::Buffers,
    engine::Engine,
    error::is_full,
    files::{FileEngine, KeptCount, Paths},
    health::Health,
    identity::{BUCKET_FORMAT, Identity, Memory, VOLUME_FORMAT},
    remote::{self, Remote},
    standing::Standing,
    watch,
};
use disk::{Disk, Mode, Space, offload};
use model::{ClusterId, Drive, Location, VolumeId};
use parking_lot::{Mutex, RwLock};
use std::{
    io,
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicUsize},
    time::Duration,
};
use tokio::time::timeout;
use work::Meter;

/// How long a volume may take to say how much space it has.
const SPACE_WITHIN: Duration = Duration::from_secs(1);

/// A volume that is served.
pub struct Volume {
    pub(crate) config: VolumeConfig,
    /// Its bucket, if it is one.
    pub(crate) remote: Option<Remote>,
    disk: Arc<dyn Disk>,
    identity: RwLock<Identity>,
    engine: Arc<dyn Engine>,
    health: Arc<Health>,
    /// Its disk, as it was when it was opened.
    pub(crate) drive: Drive,
    pub(crate) standing: Mutex<Standing>,
    saving: Arc<tokio::sync::Mutex<()>>,
    /// When the directory last confirmed its number.
    pub(crate) adopted: Mutex<Option<tokio::time::Instant>>,
    pub(crate) scrub: Meter,
    /// Other processes stay away as long as it is held.
    lock: Mutex<Option<Box<dyn Send + Sync>>>,
}

impl Volume {
    /// Its directory.
    pub fn path(&self) -> &Path {
        &self.config.path
    }

    /// Why it takes no changes, if it is a bucket that does not.
    pub(crate) fn bucket_trouble(&self) -> Option<String> {
        self.remote.as_ref()?.trouble()
    }

    /// Where it is.
    pub fn location(&self) -> &Location {
        &self.config.location
    }

    /// Its identity.
    pub fn identity(&self) -> Identity {
        self.identity.read().clone()
    }

    /// Its number, once it has one.
    pub fn id(&self) -> Option<VolumeId> {
        self.identity.read().id
    }

    /// How it is.
    pub fn health(&self) -> &Arc<Health> {
        &self.health
    }

    /// The engine that keeps its chunks, if the volume works.
    pub fn engine(&self) -> Result<&Arc<dyn Engine>, VolumeError> {
        self.health.check()?;
        Ok(&self.engine)
    }

    /// Its space, if it works and says so soon: one that hangs keeps nobody waiting.
    pub async fn space(&self) -> Option<Space> {
        let _under_way = self.health.admit().ok()?;
        timeout(SPACE_WITHIN, self.engine.space()).await.ok()?.ok()
    }

    /// Which file system it is on, if it says so soon.
    pub async fn file_system(&self) -> Option<u64> {
        if self.remote.is_some() {
            return None;
        }
        let (disk, path) = (self.disk.clone(), self.config.path.clone());
        let asked = offload(&*self.disk, move || disk.file_system(&path));
        timeout(SPACE_WITHIN, asked).await.ok()?.ok().flatten()
    }

    /// Looks whether its disk gets on, and closes files that were kept long enough; once a second.
    pub(crate) fn look(&self) {
        self.health.look();
        self.engine.tidy();
    }

    /// Chunks on it, as far as known.
    pub fn chunks(&self) -> u64 {
        self.engine.chunks()
    }

    /// Writes its number and its cluster on it.
    ///
    /// # Errors
    /// No space, or the end of the volume.
    pub async fn adopt(&self, id: VolumeId, cluster: ClusterId) -> Result<(), VolumeError> {
        *self.adopted.lock() = Some(tokio::time::Instant::now());
        let before = self.identity();
        let adopted = Identity { id: Some(id), cluster: Some(cluster), ..before.clone() };
        self.remote.iter().for_each(|remote| remote.begin(adopted.clone()));
        if adopted == before {
            return Ok(());
        }
        self.health.check()?;
        if let Some(old) = before.id.filter(|old| *old != id) {
            let path = self.config.path.display();
            tracing::warn!(%path, %old, new = %id, "the directory gave the volume another number");
        }
        let file = Paths::new(&self.config.path, adopted.fan_out_digits).identity();
        let (disk, written) = (self.disk.clone(), adopted.clone());
        let done = offload(&*self.disk, move || written.write(&*disk, &file)).await;
        match done {
            Ok(()) => {}
            // The former file is still there, and there may be room later.
            Err(OpenError::Io { action, path, source }) if is_full(&source) => {
                return Err(VolumeError::OutOfSpace { action, path, source });
            }
            Err(error) => {
                let source = std::error::Error::source(&error).map(ToString::to_string);
                self.health.fail(format!("{error}: {}", source.unwrap_or_default()));
                self.health.check()?;
            }
        }
        *self.identity.write() = adopted;
        Ok(())
    }

    /// Writes its standing, and answers whether that worked. A failure has chunks read again after the next
    /// start.
    pub(crate) async fn save_standing(&self) -> bool {
        let turn = self.saving.clone().lock_owned().await;
        let (disk, standing) = (self.disk.clone(), self.standing.lock().clone());
        let file = Paths::new(&self.config.path, Paths::DIGITS).standing();
        // The turn lasts as long as the write, even if nobody waits for it any more.
        let (saved, _turn) =
            offload(&*self.disk, move || (standing.write(&*disk, &file), turn)).await;
        let path = self.config.path.display();
        saved
            .inspect_err(
                |error| tracing::warn!(%path, %error, "the volume's standing is not saved"),
            )
            .is_ok()
    }

    /// Ends its work in good order and lets other processes have it.
    pub async fn close(&self) {
        self.engine.close().await;
        self.health.close();
        self.lock.lock().take();
    }
}

/// The server's settings and memory, by which a volume is judged before it is opened.
#[derive(Clone)]
pub(crate) struct Expected {
    pub(crate) seams: Seams,
    pub(crate) data_dir: PathBuf,
    pub(crate) memory: Memory,
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) format: bool,
    pub(crate) reserve_bytes: Option<u64>,
    pub(crate) buffers: Buffers,
    pub(crate) kept: KeptCount,
    /// Counts the requests under way on all volumes.
    pub(crate) under_way: Arc<AtomicUsize>,
}

impl Expected {
    /// Whether the server had a volume at this path before.
    pub(crate) fn knows(&self, path: &Path) -> bool {
        self.memory.volumes.contains_key(path)
    }

    /// Finds out what is at a path; formats it if it may become a volume.
    /// `others` are the volumes found before, with their paths.
    pub(crate) async fn identify(
        &self,
        path: &Path,
        others: &[(PathBuf, Identity)],
    ) -> Result<Identity, OpenError> {
        let identity = match look(&self.seams.disk, path).await? {
            Found::Volume(identity) => identity,
            Found::Wiped => self.format(path).await?,
            // A file may lie below the mount point of a disk that is not mounted.
            _ if self.knows(path) => return Err(self.vanished(path)),
            Found::Nothing | Found::HalfFormatted => self.format(path).await?,
            Found::Something => return Err(OpenError::NotEmpty { path: path.into() }),
        };
        self.admit(path, identity, others)
    }

    /// Takes a volume that was found at a path for what it is, if it may be served there.
    pub(crate) fn admit(
        &self,
        path: &Path,
        identity: Identity,
        others: &[(PathBuf, Identity)],
    ) -> Result<Identity, OpenError> {
        if identity.format == BUCKET_FORMAT {
            let reason = "it is the directory of a bucket, and is named as a disk".to_owned();
            return Err(OpenError::Malformed { path: path.into(), reason });
        }
        if let (Some(theirs), Some(ours)) = (identity.cluster, self.cluster)
            && theirs != ours
        {
            return Err(OpenError::OtherCluster { path: path.into(), theirs, ours });
        }
        if let Some((other, _)) = others.iter().find(|(_, i)| i.identity == identity.identity) {
            let (path, other) = (path.into(), other.clone());
            return Err(OpenError::GivenTwice { path, other, identity: identity.identity });
        }
        if let Some(before) = self.memory.volumes.get(path)
            && *before != identity.identity
        {
            let (path, now) = (path.display(), &identity.identity);
            tracing::warn!(%path, before, now, "another volume is at this path");
        }
        Ok(identity)
    }

    fn vanished(&self, path: &Path) -> OpenError {
        OpenError::Vanished {
            path: path.into(),
            identity: self.memory.volumes.get(path).cloned().unwrap_or_default(),
            memory: Memory::path(&self.data_dir),
        }
    }

    async fn format(&self, path: &Path) -> Result<Identity, OpenError> {
        if !self.format {
            return Err(OpenError::NotFormatted { path: path.into() });
        }
        let identity = self.new_identity(VOLUME_FORMAT);
        tracing::info!(path = %path.display(), identity = identity.identity, "formatting a volume");
        format(&self.seams.disk, path, &identity).await?;
        Ok(identity)
    }

    pub(crate) fn new_identity(&self, format: u32) -> Identity {
        let identity = hex(&(self.seams.random)());
        Identity {
            format,
            identity,
            fan_out_digits: Paths::DIGITS,
            cluster: self.cluster,
            id: None,
        }
    }

    /// Finds out which volume a bucket is, and takes it into service.
    pub(crate) async fn open_bucket(
        &self,
        config: &VolumeConfig,
        bucket: &crate::BucketConfig,
    ) -> Result<Volume, OpenError> {
        self.open(config, remote::identify(self, &config.path, &bucket.bucket).await?).await
    }

    /// Takes a volume into service.
    pub(crate) async fn open(
        &self,
        config: &VolumeConfig,
        identity: Identity,
    ) -> Result<Volume, OpenError> {
        let paths = Paths::new(&config.path, identity.fan_out_digits);
        let health = Health::new(&config.path, self.reserve_bytes, self.under_way.clone());
        let disk = watch::counted(self.seams.disk.clone(), health.calls());
        let seams = Seams { disk: disk.clone(), ..self.seams.clone() };
        let (path, buffers, shared) = (config.path.clone(), self.buffers.clone(), health.clone());
        let kept = self.kept.clone();
        let (hardware, bucket, known) =
            (self.seams.disk.clone(), config.bucket.clone(), identity.clone());
        let (lock, (engine, remote), drive, standing) = offload(&*self.seams.disk, move || {
            let lock = seams.disk.lock(&paths.lock()).map_err(|source| match source.kind() {
                io::ErrorKind::WouldBlock => OpenError::Locked { path: path.clone() },
                _ => OpenError::Io { action: "lock", path: paths.lock(), source },
            })?;
            let disk::Hardware { device, model, serial } = hardware.hardware(&path);
            let drive = match &bucket {
                Some(it) => Drive { path: it.bucket.settings().url(), ..Drive::default() },
                None => Drive { path: path.display().to_string(), device, model, serial },
            };
            let number = u128::from_le_bytes((seams.random)()) as u64;
            let standing =
                Standing::start(&*seams.disk, &paths.standing(), number, (seams.now)() * 1000);
            let opened = match bucket {
                Some(bucket) => Remote::open(seams, &path, bucket, known)
                    .map(|it| (Arc::new(it.clone()) as Arc<dyn Engine>, Some(it))),
                None => FileEngine::open(&seams, paths, shared, buffers, kept)
                    .map(|it| (Arc::new(it) as _, None)),
            };
            let engine = opened.map_err(|source| OpenError::Io {
                action: "open the volume",
                path,
                source,
            })?;
            Ok::<_, OpenError>((lock, engine, drive, standing))
        })
        .await?;
        Ok(Volume {
            config: config.clone(),
            remote,
            disk,
            identity: RwLock::new(identity),
            engine,
            health,
            drive,
            standing: Mutex::new(standing),
            saving: Arc::default(),
            adopted: Mutex::default(),
            scrub: Meter::default(),
            lock: Mutex::new(Some(lock)),
        })
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|b| format!("{b:02x}")).collect()
}

/// The contents of a path.
pub(crate) enum Found {
    /// A volume.
    Volume(Identity),
    /// No directory, or an empty one.
    Nothing,
    /// A directory whose formatting was begun and did not end.
    HalfFormatted,
    /// A directory that `cairn volume wipe` has emptied.
    Wiped,
    /// A directory with something else.
    Something,
}

/// Looks what is at a path, and changes nothing.
pub(crate) async fn look(disk: &Arc<dyn Disk>, path: &Path) -> Result<Found, OpenError> {
    let (at, path) = (disk.clone(), path.to_owned());
    offload(&**disk, move || look_now(&*at, &path)).await
}

fn look_now(disk: &dyn Disk, path: &Path) -> Result<Found, OpenError> {
    let paths = Paths::new(path, Paths::DIGITS);
    let io = |action| move |source| OpenError::Io { action, path: path.into(), source };
    if let Some(identity) = Identity::read(disk, &paths.identity())? {
        return Ok(Found::Volume(identity));
    }
    if !disk.exists(path).map_err(io("look for"))? {
        return Ok(Found::Nothing);
    }
    if disk.exists(&paths.wiped()).map_err(io("look into"))? {
        return Ok(Found::Wiped);
    }
    if disk.exists(&paths.formatting()).map_err(io("look into"))? {
        return Ok(Found::HalfFormatted);
    }
    let entries = disk.read_dir(path).map_err(io("list"))?;
    // A new file system of its own has just this.
    let empty = entries.iter().all(|e| e.is_dir && e.name == "lost+found");
    Ok(if empty { Found::Nothing } else { Found::Something })
}

/// Directories made at the same time when a volume is formatted: each is made durable by
/// itself, and those that wait together share the disk's work.
const FORMATTERS: u32 = 8;

/// Makes a volume of a directory. The identity comes last: without it there is no volume.
async fn format(disk: &Arc<dyn Disk>, path: &Path, identity: &Identity) -> Result<(), OpenError> {
    let paths = Paths::new(path, identity.fan_out_digits);
    let failed = |source| OpenError::Io { action: "format the volume", path: path.into(), source };
    let (d, p) = (disk.clone(), paths.clone());
    let begin = move || {
        d.create_dir_all(p.root())?;
        if !d.exists(&p.formatting())? {
            d.open(&p.formatting(), Mode::CreateNew)?;
            d.sync_dir(p.root())?;
        }
        d.create_dir_all(&p.temporaries())
    };
    offload(&**disk, begin).await.map_err(failed)?;
    let workers = (0..FORMATTERS).map(|worker| {
        let (d, p) = (disk.clone(), paths.clone());
        let mut mine = (worker..paths.fan_outs()).step_by(FORMATTERS as usize);
        offload(&**disk, move || mine.try_for_each(|n| d.create_dir_all(&p.nth_fan_out(n))))
    });
    futures::future::try_join_all(workers).await.map_err(failed)?;
    let (d, p, identity) = (disk.clone(), paths, identity.clone());
    offload(&**disk, move || {
        identity.write(&*d, &p.identity())?;
        let unmark = |mark: PathBuf| if d.exists(&mark)? { d.remove_file(&mark) } else { Ok(()) };
        let tidy = [p.wiped(), p.formatting()].into_iter().try_for_each(unmark);
        let tidy = tidy.and_then(|()| d.sync_dir(p.root()));
        tidy.map_err(|source| OpenError::Io { action: "format", path: p.root().into(), source })
    })
    .await
}
