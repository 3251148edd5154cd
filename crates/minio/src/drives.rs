//! The drives of one deployment, in their erasure sets.

use crate::{
    MasterKey,
    drive::{Drive, SYSTEM_BUCKET, is_missing},
    invalid,
    meta::decode,
    objects::ObjectCache,
    settings::settings_object,
};
use serde::Deserialize;
use std::{
    collections::BTreeSet,
    io::{self, Read},
    path::{Path, PathBuf},
};

/// The limit of `format.json`, and of the record of a healing.
const MAX_FILE_BYTES: u64 = 16 << 20;

const OTHER_WAY: &str = "run MinIO on these drives, and import over the network";

/// Whether MinIO has used a directory as a drive.
pub fn has_data(directory: &Path) -> bool {
    directory.join(SYSTEM_BUCKET).exists()
}

/// The drives that were found.
pub struct Drives {
    /// The ID of the deployment.
    pub id: String,
    /// Why each of the other directories is left out.
    pub left_out: Vec<String>,
    /// A set has `None` for each missing drive.
    pub(crate) sets: Vec<Vec<Option<Drive>>>,
    pub(crate) master_key: Option<MasterKey>,
    pub(crate) cache: ObjectCache,
}

impl PartialEq for Drives {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

impl Eq for Drives {}

#[derive(Deserialize)]
struct Format {
    format: String,
    #[serde(default)]
    id: String,
    #[serde(default)]
    xl: Layout,
}

#[derive(Default, Deserialize)]
struct Layout {
    this: String,
    sets: Vec<Vec<String>>,
}

impl Layout {
    /// The set of this drive, and its place in the set.
    fn place(&self) -> Option<(usize, usize)> {
        let mut sets = self.sets.iter().enumerate();
        sets.find_map(|(number, set)| Some((number, set.iter().position(|id| *id == self.this)?)))
    }
}

#[derive(Deserialize)]
struct Healing {
    #[serde(rename = "Finished", default)]
    is_finished: bool,
}

#[derive(Deserialize)]
struct Pools {
    #[serde(rename = "pls")]
    pools: Vec<Pool>,
}

#[derive(Deserialize)]
struct Pool {
    /// The drives as they stood in MinIO's command.
    #[serde(rename = "cl")]
    command: String,
}

fn read_file(drive: &Drive, name: &str) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    drive.file(&format!("{SYSTEM_BUCKET}/{name}"))?.take(MAX_FILE_BYTES).read_to_end(&mut bytes)?;
    Ok(bytes)
}

fn identify(path: &Path) -> io::Result<(Drive, Format)> {
    let mut drive = Drive::open(path)?;
    let format: Format = serde_json::from_slice(&read_file(&drive, "format.json")?)?;
    if format.format.starts_with("xl") && format.xl.place().is_none() {
        return Err(invalid("the drive is in none of the sets"));
    }
    drive.is_healing = match read_file(&drive, "buckets/.healing.bin") {
        Ok(bytes) => !decode::<Healing>(&bytes).is_ok_and(|healing| healing.is_finished),
        Err(error) => !is_missing(&error),
    };
    Ok((drive, format))
}

impl Drives {
    /// Opens the directories, of which some may be empty or broken.
    ///
    /// # Errors
    /// The drives cannot be read as a whole. The message says what to do.
    pub fn open(paths: &[PathBuf], master_key: Option<MasterKey>) -> io::Result<Self> {
        let mut found = Vec::new();
        let mut left_out = Vec::new();
        for path in paths {
            match identify(path) {
                Ok(drive) => found.push(drive),
                Err(error) => left_out.push(format!(
                    "{}: cannot read {SYSTEM_BUCKET}/format.json: {error}",
                    path.display()
                )),
            }
        }
        let Some((_, first)) = found.first() else {
            return Err(invalid(format!(
                "no drive of MinIO can be read: {}. Name MinIO's directories, and run as a user \
                 who may read them",
                left_out.join("; ")
            )));
        };
        let id = first.id.clone();
        let sets = arrange(found)?;
        let drives = Self { id, left_out, sets, master_key, cache: ObjectCache::default() };
        drives.check_count()?;
        drives.check_pools()?;
        drives.server_settings()?;
        Ok(drives)
    }

    fn check_count(&self) -> io::Result<()> {
        for set in &self.sets {
            let (present, all) = (set.iter().flatten().count(), set.len());
            if present * 2 < all {
                let causes = String::from_iter(self.left_out.iter().map(|it| format!("; {it}")));
                return Err(invalid(format!(
                    "only {present} of the {all} drives of an erasure set are here: name and mount \
                     all of MinIO's drives. For a MinIO on several servers, import over the \
                     network{causes}"
                )));
            }
        }
        Ok(())
    }

    /// The drives of one pool, or of one server, would look like the whole store.
    fn check_pools(&self) -> io::Result<()> {
        let Some(bytes) = self.read_system_object("pool.bin")? else { return Ok(()) };
        let Pools { pools } = decode(bytes.get(4..).unwrap_or_default())?;
        if pools.len() > 1 {
            return Err(invalid(format!("this MinIO has several pools: {OTHER_WAY}")));
        }
        let is_distributed = pools.iter().any(|pool| pool.command.contains("://"));
        if is_distributed && self.sets.iter().flatten().any(Option::is_none) {
            return Err(invalid(format!("this MinIO has several servers: {OTHER_WAY}")));
        }
        Ok(())
    }

    pub(crate) fn present(&self) -> impl Iterator<Item = &Drive> {
        self.sets.iter().flatten().flatten()
    }

    /// The names of the buckets.
    ///
    /// # Errors
    /// Fewer than half of the drives can be listed, or a bucket is a symbolic link.
    pub fn buckets(&self) -> io::Result<Vec<String>> {
        let mut names = BTreeSet::new();
        let mut errors = Vec::new();
        for drive in self.present() {
            match directories_in(&drive.path) {
                Ok(found) => names.extend(found),
                Err(error) => errors.push(format!("{}: {error}", drive.path.display())),
            }
        }
        if (self.present().count() - errors.len()) * 2 < self.sets.iter().flatten().count() {
            return Err(invalid(format!("cannot list the buckets in {}", errors.join("; "))));
        }
        for name in names.iter().filter(|name| self.has_settings(name)) {
            let mut paths = self.present().map(|drive| drive.path.join(name));
            if let Some(link) = paths.find(|path| path.is_symlink()) {
                return Err(invalid(format!(
                    "the bucket {} is a symbolic link, which is not followed: mount its directory there",
                    link.display()
                )));
            }
        }
        Ok(names.into_iter().filter(|name| self.has_bucket(name)).collect())
    }

    /// The buckets of which MinIO has settings, even if an operator has removed their directories.
    pub fn undeleted_buckets(&self) -> BTreeSet<String> {
        let list = |drive: &Drive| directories_in(&drive.path.join(SYSTEM_BUCKET).join("buckets"));
        let mut names = BTreeSet::from_iter(self.present().flat_map(list).flatten());
        names.retain(|name| self.object(SYSTEM_BUCKET, &settings_object(name)).is_some());
        names
    }

    fn has_settings(&self, bucket: &str) -> bool {
        let path = format!("{SYSTEM_BUCKET}/buckets/{bucket}");
        self.present().any(|drive| drive.directory(&path).is_ok())
    }

    /// Whether a directory is a bucket. A stale drive may still have a deleted one.
    pub fn has_bucket(&self, name: &str) -> bool {
        let lacks = |drive: &Drive| drive.directory(name).is_err_and(|error| is_missing(&error));
        let is_in = |set: &Vec<Option<Drive>>| {
            let lacking = set.iter().flatten().filter(|drive| !drive.is_healing && lacks(drive));
            lacking.count() <= set.len() / 2 && !set.iter().flatten().all(lacks)
        };
        // Old releases allowed further names.
        let is_bucket = is_bucket_name(name) || self.has_settings(name);
        is_bucket && !name.starts_with('.') && !name.contains('/') && self.sets.iter().any(is_in)
    }
}

fn arrange(found: Vec<(Drive, Format)>) -> io::Result<Vec<Vec<Option<Drive>>>> {
    let (first_drive, first) = &found[0];
    for (drive, format) in &found {
        let (path, first_path) = (drive.path.display(), first_drive.path.display());
        if !["xl", "xl-single"].contains(&format.format.as_str()) {
            let name = format.format.escape_debug();
            return Err(invalid(format!(
                "{path} has MinIO's older format \"{name}\": {OTHER_WAY}"
            )));
        }
        if format.id != first.id {
            return Err(invalid(format!(
                "{first_path} and {path} belong to different deployments of MinIO: name the drives of one"
            )));
        }
        if format.xl.sets != first.xl.sets {
            return Err(invalid(format!(
                "{first_path} and {path} are in different pools of MinIO: {OTHER_WAY}"
            )));
        }
    }
    let empty = |set: &Vec<String>| Vec::from_iter(set.iter().map(|_| None));
    let mut sets: Vec<Vec<Option<Drive>>> = first.xl.sets.iter().map(empty).collect();
    for (drive, format) in found {
        let Some((set, place)) = format.xl.place() else { continue };
        if let Some(twin) = &sets[set][place] {
            let (twin, path) = (twin.path.display(), drive.path.display());
            return Err(invalid(format!("{twin} and {path} are the same drive: leave one out")));
        }
        sets[set][place] = Some(drive);
    }
    Ok(sets)
}

/// Includes symbolic links.
fn directories_in(path: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in path.read_dir()? {
        let entry = entry?;
        if !entry.file_type()?.is_file() {
            names.extend(entry.file_name().into_string());
        }
    }
    Ok(names)
}

fn is_bucket_name(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || ".-".contains(c);
    (3..=63).contains(&name.len()) && name.chars().all(is_allowed)
}
