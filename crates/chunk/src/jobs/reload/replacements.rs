//! Decides which empty file systems become volumes.
//!
//! An empty mount point alone proves no new disk: a container sees one where its host has not mounted the old disk. So
//! each new disk needs a volume that was given up, or a path for which no volume is missing.

use super::returns::PathState;
use crate::{VolumeConfig, identity::KnownVolumes};
use std::{collections::BTreeSet, path::Path};

/// A configured path without a working volume.
pub(super) struct IdlePath {
    pub config: VolumeConfig,
    pub state: PathState,
    /// Whether the path is on the file system of a working volume.
    pub is_beside_volumes: bool,
    /// Whether the path is on the file system of the data directory.
    pub is_beside_data_dir: bool,
}

impl IdlePath {
    /// The path whose entry in the record a new disk here uses up: this one, or that of any `abandoned` volume. `None`
    /// if nothing may be formatted here.
    pub fn replaces<'a>(
        &'a self,
        all: &'a [Self],
        known: &KnownVolumes,
        abandoned: &BTreeSet<String>,
    ) -> Option<&'a Path> {
        let path = self.config.path.as_path();
        let is_abandoned = |idle: &Self| {
            known.expected_at(&idle.config.path).is_some_and(|old| abandoned.contains(old))
        };
        if self.state != PathState::NewDisk || !known.volumes.contains_key(path) {
            return None;
        }
        if is_abandoned(self) {
            return Some(path);
        }
        // Nobody has given up the volume of this path, so it must show that it is another disk.
        if self.is_beside_volumes || self.is_beside_data_dir {
            return None;
        }
        if known.expected_at(path).is_none() {
            return Some(path);
        }
        let is_unreplaced = |idle: &&Self| is_abandoned(idle) && idle.state != PathState::NewDisk;
        all.iter().find(is_unreplaced).map(|idle| idle.config.path.as_path())
    }
}
