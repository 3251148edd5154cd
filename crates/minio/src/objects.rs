//! The objects of a bucket, as a client of MinIO would see them.

mod content;
pub(crate) mod vote;
mod walk;

pub use content::Content;
pub use walk::Walk;

use crate::{
    Drives,
    drive::{Drive, is_missing},
    invalid,
    meta::{self, Record, uuid},
};
use std::{
    collections::{BTreeMap, VecDeque},
    io::BufReader,
    sync::{Arc, Mutex, OnceLock, PoisonError},
};
use vote::{Ballot, Elected};

/// Stands for the slash at the end of a name.
const FOLDER_SUFFIX: &str = "__XLDIR__";

const CACHED_OBJECTS: usize = 4;
const MAX_OBSTACLES: usize = 10_000;

/// An object with at least one version.
pub struct Object {
    pub key: String,
    /// Newest first.
    pub versions: Vec<Version>,
    /// The object's directory, from the top of a drive.
    pub(crate) path: String,
    pub(crate) set: usize,
    /// The offsets of the inline shards on each drive of the set. A walk does not read them.
    pub(crate) inline_offsets: Vec<BTreeMap<Vec<u8>, u64>>,
}

/// A version or a delete marker.
pub struct Version {
    /// `None` for the null version.
    pub id: Option<String>,
    /// The modification time, in microseconds since 1970.
    pub micros: u64,
    /// `None` for a delete marker. The error says why the version cannot be read.
    pub content: Result<Option<Content>, String>,
    pub(crate) elected: Elected,
}

/// The last objects that were looked up. Each version and each part is read by itself, and would otherwise have the
/// records of all versions parsed again.
#[derive(Default)]
pub(crate) struct ObjectCache {
    slots: Mutex<VecDeque<(String, CacheSlot)>>,
    /// By bucket and key, why a walk could not go on there. A lookup would find no `xl.meta`, and so no reason.
    obstacles: Mutex<BTreeMap<(String, String), String>>,
}

type CacheSlot = Arc<OnceLock<Option<Arc<Object>>>>;

impl ObjectCache {
    fn slot(&self, path: &str) -> CacheSlot {
        let mut slots = self.slots.lock().unwrap_or_else(PoisonError::into_inner);
        let known = slots.iter().position(|(other, _)| other == path);
        let entry = known.and_then(|at| slots.remove(at));
        let (path, slot) = entry.unwrap_or_else(|| (path.to_owned(), CacheSlot::default()));
        slots.push_front((path, slot.clone()));
        slots.truncate(CACHED_OBJECTS);
        slot
    }

    fn clear(&self) {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }

    fn keep_obstacle(&self, bucket: &str, key: &str, why: &str) {
        let mut obstacles = self.obstacles.lock().unwrap_or_else(PoisonError::into_inner);
        if obstacles.len() < MAX_OBSTACLES {
            obstacles.insert((bucket.to_owned(), key.to_owned()), why.to_owned());
        }
    }

    fn obstacle(&self, bucket: &str, key: &str) -> Option<Object> {
        let obstacles = self.obstacles.lock().unwrap_or_else(PoisonError::into_inner);
        let why = obstacles.get(&(bucket.to_owned(), key.to_owned()))?;
        Some(Object::unreadable(key, why.clone()))
    }
}

impl Drives {
    /// Looks an object up, to read its data.
    pub fn object(&self, bucket: &str, key: &str) -> Option<Arc<Object>> {
        let path = match key.strip_suffix('/') {
            Some(folder) => format!("{bucket}/{folder}{FOLDER_SUFFIX}"),
            None => format!("{bucket}/{key}"),
        };
        let slot = self.cache.slot(&path);
        let load = || self.load(bucket, &path, true).or_else(|| self.cache.obstacle(bucket, key));
        slot.get_or_init(|| load().map(Arc::new)).clone()
    }

    /// `path` begins with the bucket.
    fn load(&self, bucket: &str, path: &str, with_data: bool) -> Option<Object> {
        let name = path.get(bucket.len() + 1..)?;
        let key =
            name.strip_suffix(FOLDER_SUFFIX).map_or_else(|| name.into(), |it| format!("{it}/"));
        let mut found: Option<Object> = None;
        for (set, drives) in self.sets.iter().enumerate() {
            let read = |drive: &Option<Drive>| ballot(drive.as_ref(), path, with_data);
            let (ballots, inline_offsets): (Vec<_>, _) = drives.iter().map(read).unzip();
            let elected = vote::count(ballots);
            if elected.is_empty() {
                continue;
            }
            if found.is_some() {
                return Some(Object::unreadable(&key, "it is in two erasure sets".to_owned()));
            }
            let version = |elected| self.version(bucket, &key, elected);
            let versions = elected.into_iter().map(version).collect();
            let (key, path) = (key.clone(), path.to_owned());
            found = Some(Object { key, versions, path, set, inline_offsets });
        }
        found
    }

    fn version(&self, bucket: &str, key: &str, elected: Elected) -> Version {
        let Record { id, nanos, .. } = &elected.record;
        let content = match &elected.doubt {
            Some(doubt) => Err(doubt.clone()),
            None => Content::of(&elected.record, (bucket, key), self.master_key.as_ref())
                .map_err(|error| error.to_string()),
        };
        Version {
            id: (*id != [0; 16]).then(|| uuid(id)),
            micros: u64::try_from(nanos / 1000).unwrap_or(0),
            content,
            elected,
        }
    }
}

impl Object {
    fn unreadable(key: &str, why: String) -> Self {
        let elected = Elected::unreadable(why.clone());
        let version = Version { id: None, micros: 0, content: Err(why), elected };
        Self {
            key: key.to_owned(),
            versions: vec![version],
            path: String::new(),
            set: 0,
            inline_offsets: Vec::new(),
        }
    }
}

/// What a drive says about an object, with the offsets of its inline shards.
fn ballot(drive: Option<&Drive>, path: &str, with_data: bool) -> (Ballot, BTreeMap<Vec<u8>, u64>) {
    let mut offsets = BTreeMap::new();
    let Some(drive) = drive else { return (Ballot::Absent, offsets) };
    let copies = match drive.file(&format!("{path}/xl.meta")) {
        Ok(file) => {
            let mut file = BufReader::with_capacity(2048, file);
            let copies = meta::read_records(&mut file);
            if with_data && copies.is_ok() {
                offsets = meta::read_inline_offsets(&mut file);
            }
            copies
        }
        Err(error) if !is_missing(&error) => Err(error),
        Err(_) if drive.file(&format!("{path}/xl.json")).is_ok() => {
            Err(invalid("it has the format of MinIO before 2020"))
        }
        Err(_) => Ok(Vec::new()),
    };
    let ballot = match copies {
        Ok(copies) => Ballot::Read { copies, is_complete: !drive.is_healing },
        Err(error) => Ballot::Unreadable(format!("{}: {error}", drive.path.display())),
    };
    (ballot, offsets)
}
