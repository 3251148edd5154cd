//! Opening the volumes of a server, all at once. One whose disk is missing, damaged or slow is left
//! out, and keeps the others neither from being served nor waiting.

use crate::{
    Config, OpenError, Seams, VolumeConfig,
    buffers::Buffers,
    identity::{Identity, Memory},
    volume::{Expected, Found, Volume, look},
};
use disk::offload;
use futures::{
    FutureExt,
    future::{BoxFuture, join_all, select_all},
};

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::time::{error::Elapsed, timeout};

/// How long the start waits for a volume that the server knows. It is served later if it takes
/// longer.
pub(crate) const OPEN_WITHIN: Duration = Duration::from_secs(10);

/// How long an empty directory may take to become a volume: some hundred directories, each synced.
pub(crate) const FORMAT_WITHIN: Duration = Duration::from_secs(60);

/// A volume that is being opened: its path, and the outcome.
type Opening = BoxFuture<'static, (PathBuf, Result<Volume, OpenError>)>;

/// The volumes of a server, as far as they are open.
#[derive(Default)]
pub(crate) struct Opened {
    /// Those that are served, in the order of the configuration; those that were late come last.
    pub(crate) served: Vec<Arc<Volume>>,
    /// Those that are left out, each with its path.
    pub(crate) left_out: Vec<(PathBuf, Arc<OpenError>)>,
}

impl Opened {
    pub(crate) fn leave_out(&mut self, path: &Path, error: OpenError) {
        self.left_out.retain(|(other, _)| other != path);
        let source = std::error::Error::source(&error).map(ToString::to_string);
        tracing::error!(path = %path.display(), %error, source, "a volume is left out");
        self.left_out.push((path.into(), Arc::new(error)));
    }

    /// Takes in the outcome of opening a volume after the start.
    pub(crate) fn settle(&mut self, path: &Path, outcome: Result<Volume, OpenError>) {
        self.left_out.retain(|(other, _)| other != path);
        match outcome {
            Ok(volume) => {
                tracing::info!(path = %path.display(), "a volume is served from now on");
                self.served.push(Arc::new(volume));
            }
            Err(error) => self.leave_out(path, error),
        }
    }
}

/// The outcome of opening all volumes.
pub(crate) struct Outcome {
    pub(crate) opened: Opened,
    /// Volumes that are left out until they are open.
    pub(crate) late: Vec<Opening>,
    /// The means to open further volumes, with the cluster if that is known.
    pub(crate) expected: Expected,
}

/// Opens the volumes of a configuration, and remembers them in the data directory.
///
/// # Errors
/// The configuration is wrong, or no volume can be opened.
pub(crate) async fn open(config: &Config, seams: &Seams) -> Result<Outcome, OpenError> {
    let (disk, dir) = (seams.disk.clone(), config.data_dir.clone());
    let written = offload(&*seams.disk, move || Memory::read(&*disk, &dir)).await?;
    let looks = config.volumes.iter().map(|v| timeout(OPEN_WITHIN, look(&seams.disk, &v.path)));
    let looks: Vec<Look> = join_all(looks).await;
    let mut expected = Expected {
        memory: follow(&written, config, &looks),
        seams: seams.clone(),
        data_dir: config.data_dir.clone(),
        cluster: None,
        format: config.format,
        reserve_bytes: config.reserve_bytes,
        kept: Default::default(),
        buffers: Buffers::default(),
        under_way: Arc::default(),
    };
    expected.cluster = config.cluster.or(expected.memory.cluster);
    let mut opened = Opened::default();
    let found = identify(&mut expected, config, looks, &mut opened).await?;

    let mut memory = expected.memory.clone();
    memory.cluster = expected.cluster;
    let identities = found.iter().map(|(path, found)| (path.clone(), found.identity.clone()));
    memory.volumes.extend(identities);
    let late = open_found(expected.clone(), config, found, &mut opened).await?;
    if opened.served.is_empty() {
        let first = opened.left_out.into_iter().next();
        let error = first.and_then(|(_, error)| Arc::into_inner(error));
        return Err(error.unwrap_or(OpenError::NoVolumes));
    }
    if memory != written {
        let (disk, dir) = (seams.disk.clone(), config.data_dir.clone());
        offload(&*seams.disk, move || memory.write(&*disk, &dir)).await?;
    }
    Ok(Outcome { opened, late, expected })
}

/// The result of a first look at a path, if the disk answered in time.
type Look = Result<Result<Found, OpenError>, Elapsed>;

/// The server's memory, with the paths where its volumes are now.
fn follow(written: &Memory, config: &Config, looks: &[Look]) -> Memory {
    let paths: Vec<PathBuf> = config.volumes.iter().map(|volume| volume.path.clone()).collect();
    let found = paths.iter().zip(looks).filter_map(|(path, look)| match look {
        Ok(Ok(Found::Volume(identity))) => Some((path.clone(), identity.identity.clone())),
        _ => None,
    });
    let mut memory = written.clone();
    memory.follow(&paths, &found.collect::<Vec<_>>());
    for path in memory.volumes.keys().filter(|path| !paths.contains(path)) {
        tracing::warn!(
            path = %path.display(),
            "a volume that was served here is not named any more: it will be down, and its \
             chunks be made anew elsewhere; whoever adds a volume names all others, too"
        );
    }
    memory
}

/// Finds out which volumes there are, and formats new ones. Those that are known and whose disks
/// have not answered are neither found nor left out yet.
async fn identify(
    expected: &mut Expected,
    config: &Config,
    looks: Vec<Look>,
    opened: &mut Opened,
) -> Result<Vec<(PathBuf, Identity)>, OpenError> {
    let knows_cluster = expected.cluster.is_some();
    let mut found = Vec::new();
    for (VolumeConfig { path, .. }, look) in
        config.volumes.iter().zip(looks).filter(|it| it.0.bucket.is_none())
    {
        let known = expected.knows(path);
        let identity = match look {
            Ok(Ok(Found::Volume(identity))) => expected.admit(path, identity, &found),
            // Looked at again: it may have become a volume just now, under another name.
            Ok(Ok(_)) => match timeout(FORMAT_WITHIN, expected.identify(path, &found)).await {
                Ok(identity) => identity,
                Err(_) => Err(slow("format", path, FORMAT_WITHIN, AFTER_RELOAD)),
            },
            Ok(Err(error)) => Err(error),
            Err(_) if known => continue,
            Err(_) => Err(slow("look into", path, OPEN_WITHIN, AFTER_RELOAD)),
        };
        match identity {
            Ok(identity) => {
                expected.cluster = expected.cluster.or(identity.cluster);
                found.push((path.clone(), identity));
            }
            Err(error) if error.is_of_the_disk(known) => opened.leave_out(path, error),
            // Where only volumes say which cluster this is, nobody knows who is right.
            Err(error @ OpenError::OtherCluster { .. }) if knows_cluster => {
                opened.leave_out(path, error);
            }
            Err(error) => return Err(error),
        }
    }
    Ok(found)
}

/// Opens the volumes that were found. Answers those that are late, among them those whose disks have
/// not even said which volume they are.
async fn open_found(
    expected: Expected,
    config: &Config,
    found: Vec<(PathBuf, Identity)>,
    opened: &mut Opened,
) -> Result<Vec<Opening>, OpenError> {
    let (expected, found) = (Arc::new(expected), Arc::new(found));
    let mut late = Vec::new();
    let mut in_time = Vec::new();
    for volume in &config.volumes {
        let path = &volume.path;
        let identity = found.iter().find(|(other, _)| other == path).map(|(_, i)| i.clone());
        let is_left_out = opened.left_out.iter().any(|(other, _)| other == path);
        let opening = opening(expected.clone(), volume.clone(), identity.clone(), found.clone());
        match identity {
            Some(_) => in_time.push((path, opening)),
            None if volume.bucket.is_some() => in_time.push((path, opening)),
            None if is_left_out => {}
            None => late.push((path, opening)),
        }
    }
    let in_time = in_time.into_iter().map(|(path, mut opening)| async move {
        match timeout(OPEN_WITHIN, &mut opening).await {
            Ok((_, outcome)) => (path, Ok(outcome)),
            Err(_) => (path, Err(opening)),
        }
    });
    for (path, outcome) in join_all(in_time).await {
        match outcome {
            Ok(Ok(volume)) => opened.served.push(Arc::new(volume)),
            Ok(Err(error)) if error.is_of_the_disk(expected.knows(path)) => {
                opened.leave_out(path, error);
            }
            Ok(Err(error)) => return Err(error),
            Err(opening) => late.push((path, opening)),
        }
    }
    for (path, _) in &late {
        let then = "it is served as soon as it is open";
        let error = match config
            .volumes
            .iter()
            .find(|it| it.path == **path)
            .and_then(|it| it.bucket.as_ref())
        {
            Some(it) => OpenError::Bucket {
                url: it.bucket.settings().url(),
                why: format!("its provider does not answer; {then}"),
            },
            None => slow("open the volume", path, OPEN_WITHIN, then),
        };
        opened.leave_out(path, error);
    }
    let mut late: Vec<Opening> = late.into_iter().map(|(_, opening)| opening).collect();
    // A server that has nothing else to serve waits.
    while opened.served.is_empty() && !late.is_empty() {
        let ((path, outcome), _, others) = select_all(late).await;
        opened.settle(&path, outcome);
        late = others;
    }
    Ok(late)
}

/// Opens a volume; one that is not identified yet is looked at first.
fn opening(
    expected: Arc<Expected>,
    volume: VolumeConfig,
    identity: Option<Identity>,
    others: Arc<Vec<(PathBuf, Identity)>>,
) -> Opening {
    let opening = async move {
        if let Some(bucket) = &volume.bucket {
            return (volume.path.clone(), expected.open_bucket(&volume, bucket).await);
        }
        let identity = match identity {
            Some(identity) => Ok(identity),
            None => expected.identify(&volume.path, &others).await,
        };
        let outcome = match identity {
            Ok(identity) => expected.open(&volume, identity).await,
            Err(error) => Err(error),
        };
        (volume.path, outcome)
    };
    opening.boxed()
}

/// The remedy for a new volume whose disk was slow.
pub(crate) const AFTER_RELOAD: &str = "see to it, and reload the server";

pub(crate) fn slow(action: &'static str, path: &Path, after: Duration, then: &str) -> OpenError {
    let why = format!("it takes longer than {after:?}, so the disk is slow or hangs; {then}");
    let source = io::Error::new(io::ErrorKind::TimedOut, why);
    OpenError::Io { action, path: path.into(), source }
}
