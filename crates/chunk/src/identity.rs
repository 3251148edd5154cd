//! A volume's identity file, and a server's record of the volumes that it has served.

use crate::{VolumeOpenError, paths::VolumePaths};
use disk::{Disk, read_file, replace_file};
use model::{ClusterId, VolumeId};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

/// The format number of local volumes.
pub const VOLUME_FORMAT: u32 = 1;

/// The format number of a remote volume with all chunks in one folder. Release 0.1 rejects it.
pub const FLAT_REMOTE_FORMAT: u32 = 2;

/// The format number of new remote volumes, whose chunks are spread over folders.
pub const NESTED_REMOTE_FORMAT: u32 = 3;

/// A sanity limit; these files are far smaller.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The content of `volume.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VolumeIdentity {
    /// [`VOLUME_FORMAT`], [`FLAT_REMOTE_FORMAT`] or [`NESTED_REMOTE_FORMAT`].
    pub format: u32,
    /// 16 random bytes in hexadecimal, generated when the volume was formatted.
    pub identity: String,
    /// The number of hexadecimal digits in the names of the chunk directories.
    pub fan_out_digits: u8,
    /// The cluster, once it is known.
    pub cluster: Option<ClusterId>,
    /// The ID that the metadata nodes assigned, once registered.
    pub id: Option<VolumeId>,
}

impl VolumeIdentity {
    /// The identity of a new volume, which has no ID yet.
    pub(crate) fn new(format: u32, random: [u8; 16], cluster: Option<ClusterId>) -> Self {
        let identity = random.iter().map(|b| format!("{b:02x}")).collect();
        Self { format, identity, fan_out_digits: VolumePaths::DIGITS, cluster, id: None }
    }

    /// Reads the identity of a volume; `None` if the file is missing.
    pub fn read(disk: &dyn Disk, path: &Path) -> Result<Option<Self>, VolumeOpenError> {
        // A later format may have other fields, so check the format number first.
        #[derive(Deserialize)]
        struct Format {
            format: u32,
        }
        let Some(Format { format }) = read_json(disk, path)? else { return Ok(None) };
        if format > NESTED_REMOTE_FORMAT {
            let path = path.parent().unwrap_or(path).into();
            return Err(VolumeOpenError::NewerFormat { path, format, known: NESTED_REMOTE_FORMAT });
        }
        let identity: Option<Self> = read_json(disk, path)?;
        let is_valid = |stored: &Self| {
            let digits = stored.identity.bytes().all(|b| b.is_ascii_hexdigit());
            digits && stored.identity.len() == 32 && (1..=3).contains(&stored.fan_out_digits)
        };
        if identity.as_ref().is_some_and(|stored| !is_valid(stored)) {
            return Err(VolumeOpenError::Malformed {
                path: path.into(),
                reason: "`identity` or `fan_out_digits` is out of range".into(),
            });
        }
        Ok(identity)
    }

    pub(crate) fn is_remote(&self) -> bool {
        [FLAT_REMOTE_FORMAT, NESTED_REMOTE_FORMAT].contains(&self.format)
    }

    /// Writes the file atomically and durably.
    pub fn write(&self, disk: &dyn Disk, path: &Path) -> Result<(), VolumeOpenError> {
        write_json(disk, path, self)
    }
}

/// The paths at which a server has had volumes, and the volumes that it expects. The record is in its data directory,
/// and keeps an empty mount point where a volume used to be from becoming a new volume.
///
/// A volume is its identity. When volumes turn up at other paths, the paths that they have left are handed to the
/// volumes that they have displaced. So an empty path never names a volume that is served.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KnownVolumes {
    /// The cluster, once it is known.
    pub cluster: Option<ClusterId>,
    /// The identity at each path, or the missing volume for which the path is kept free. Empty if there is neither.
    pub volumes: BTreeMap<PathBuf, String>,
}

impl KnownVolumes {
    /// The file's path in a data directory.
    pub fn path(data_dir: &Path) -> PathBuf {
        data_dir.join("volumes.json")
    }

    /// Reads the record; empty if the file is missing.
    pub fn read(disk: &dyn Disk, data_dir: &Path) -> Result<Self, VolumeOpenError> {
        Ok(read_json(disk, &Self::path(data_dir))?.unwrap_or_default())
    }

    /// Writes the record atomically and durably.
    pub fn write(&self, disk: &dyn Disk, data_dir: &Path) -> Result<(), VolumeOpenError> {
        write_json(disk, &Self::path(data_dir), self)
    }

    /// The volume that is at a path, or for which the path is kept free.
    pub fn expected_at(&self, path: &Path) -> Option<&str> {
        self.volumes.get(path).map(String::as_str).filter(|identity| !identity.is_empty())
    }

    /// Records the identities that were `found` at some of the `configured` paths.
    pub fn record_found(&mut self, configured: &[PathBuf], found: &[(PathBuf, String)]) {
        let is_found = |identity: &String| found.iter().any(|(_, other)| other == identity);
        let mut displaced = BTreeSet::new();
        for (path, identity) in found {
            displaced.extend(self.volumes.insert(path.clone(), identity.clone()));
        }
        displaced.retain(|old| !old.is_empty() && self.volumes.values().all(|other| other != old));
        self.volumes.retain(|path, identity| {
            let is_vacated = is_found(identity) && found.iter().all(|(other, _)| other != path);
            if is_vacated {
                let is_free = configured.contains(path);
                *identity = is_free.then(|| displaced.pop_first()).flatten().unwrap_or_default();
            }
            !identity.is_empty() || configured.contains(path)
        });
    }

    /// Drops the volume that is expected at `replaced`, for a new disk at `path`. If these differ, the volume that is
    /// expected at `path` gets the other path.
    pub(crate) fn give_way(&mut self, path: &Path, replaced: &Path) {
        let expected = self.volumes.remove(path).unwrap_or_default();
        if replaced != path {
            self.volumes.insert(replaced.into(), expected);
        }
    }

    /// Updates the record for volumes whose directories were moved or renamed. `identities` lists the volumes found at
    /// the `served` paths. A missing volume is assumed to have moved with the others below the same directory, because
    /// an empty mount point at its new path must not become a new volume either.
    pub fn follow_moves(&mut self, served: &[PathBuf], identities: &[(PathBuf, String)]) {
        let mut moves = BTreeSet::new();
        for (to, identity) in identities {
            let before =
                self.volumes.iter().filter(|(from, known)| *from != to && *known == identity);
            moves.extend(before.map(|(from, _)| strip_common_suffix(from, to)));
        }
        let new_path_of = |path: &Path| {
            let moved =
                |(from, to): &(PathBuf, PathBuf)| Some(to.join(path.strip_prefix(from).ok()?));
            moves.iter().filter_map(moved).find(|path| served.contains(path))
        };
        for (path, identity) in self.volumes.clone() {
            if !served.contains(&path)
                && let Some(path) = new_path_of(&path)
            {
                self.volumes.entry(path).or_insert(identity);
            }
        }
        // Drop the former paths of volumes that are now known at a served path.
        let known: BTreeSet<String> = self
            .volumes
            .iter()
            .filter(|(path, _)| served.contains(path))
            .chain(identities.iter().map(|(path, identity)| (path, identity)))
            .map(|(_, identity)| identity.clone())
            .collect();
        self.volumes.retain(|path, identity| served.contains(path) || !known.contains(identity));
    }
}

/// Two paths without their common trailing components.
fn strip_common_suffix(from: &Path, to: &Path) -> (PathBuf, PathBuf) {
    let (mut from, mut to) = (from, to);
    while from.file_name().is_some()
        && from.file_name() == to.file_name()
        && let (Some(above_from), Some(above_to)) = (from.parent(), to.parent())
    {
        (from, to) = (above_from, above_to);
    }
    (from.into(), to.into())
}

fn read_json<T: DeserializeOwned>(
    disk: &dyn Disk,
    path: &Path,
) -> Result<Option<T>, VolumeOpenError> {
    let io = |source| VolumeOpenError::Io { action: "read", path: path.into(), source };
    if !disk.exists(path).map_err(io)? {
        return Ok(None);
    }
    let bytes = read_file(disk, path, MAX_FILE_BYTES).map_err(io)?;
    let parsed = serde_json::from_slice(&bytes);
    parsed
        .map(Some)
        .map_err(|e| VolumeOpenError::Malformed { path: path.into(), reason: e.to_string() })
}

fn write_json<T: Serialize>(
    disk: &dyn Disk,
    path: &Path,
    value: &T,
) -> Result<(), VolumeOpenError> {
    let io = |source| VolumeOpenError::Io { action: "write", path: path.into(), source };
    let mut text = serde_json::to_vec_pretty(value).map_err(|e| io(e.into()))?;
    text.push(b'\n');
    replace_file(disk, path, &text).map_err(io)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng, seq::SliceRandom};

    #[test]
    fn however_disks_move_the_empty_paths_are_kept_for_the_missing_volumes() {
        let paths = Vec::from_iter((0..8).map(|number| PathBuf::from(format!("/disks/{number}"))));
        let identities = Vec::from_iter((0..8).map(|number| number.to_string()));
        for seed in 0..200 {
            let mut random = StdRng::seed_from_u64(seed);
            let volumes = paths.iter().cloned().zip(identities.clone()).collect();
            let mut known = KnownVolumes { cluster: None, volumes };
            let mut shuffled = identities.clone();
            shuffled.shuffle(&mut random);
            let mut found = Vec::from_iter(paths.iter().cloned().zip(shuffled));
            found.shuffle(&mut random);
            found.truncate(random.random_range(1..=8));
            // A start finds all volumes at once, and a running server one by one.
            for batch in found.chunks(random.random_range(1..=8)) {
                known.record_found(&paths, batch);
            }
            assert!(found.iter().all(|(path, id)| known.volumes[path] == *id), "seed {seed}");
            let mut expected = Vec::from_iter(known.volumes.into_values());
            expected.sort();
            assert_eq!(expected, identities, "seed {seed}");
        }
    }

    #[test]
    fn a_path_whose_volume_is_served_elsewhere_stays_known_and_expects_none() {
        let [a, b] = ["/a", "/b"].map(PathBuf::from);
        let found = [(b.clone(), "1".to_owned())];
        // Earlier releases have recorded both paths.
        for before in [vec![&a], vec![&a, &b]] {
            let volumes = before.into_iter().map(|path| (path.clone(), "1".to_owned())).collect();
            let mut known = KnownVolumes { cluster: None, volumes };
            known.record_found(&[a.clone(), b.clone()], &found);
            assert!(known.volumes.contains_key(&a) && known.expected_at(&a).is_none());
            known.record_found(std::slice::from_ref(&b), &found);
            assert_eq!(known.volumes, found.clone().into());
        }
    }
}
