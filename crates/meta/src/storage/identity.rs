//! `node.json`: which node and cluster a data directory belongs to, its feature level, and its last boot.
//!
//! The node's id is generated once. A directory that is wiped gets a new one.
//!
//! A *boot* is a start of the node. The peers must *admit* each boot, by checking that the directory has not been
//! rolled back. A directory that fails the check is *quarantined*: it never starts again.

use super::boot_records::Boot;
use crate::Error;
use disk::Disk;
use model::{ClusterId, NodeId, SetId, level};
use serde::{Deserialize, Serialize};
use std::{io, path::Path};

const FILE: &str = NodeIdentity::FILE;

/// Maximum size of the identity file.
const MAX_BYTES: u64 = 64 * 1024;

/// The version of the data directory's layout. Version 2 differs from 1 only in that release 0.1, which ignores the
/// feature level, rejects the directory before changing anything.
const FORMAT: u32 = 2;

/// The identity of a data directory, stored in `node.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeIdentity {
    format: u32,
    pub id: NodeId,
    /// The cluster that it belongs to, once known.
    pub cluster: Option<ClusterId>,
    /// The number of data partitions of the cluster.
    pub partitions: u32,
    /// The members with which this node began the bootstrap. An interrupted bootstrap resumes with them.
    pub founding: Option<Vec<(NodeId, String)>>,
    /// The newest boot, once there was one.
    pub boot: Option<BootRecord>,
    /// Why the directory is quarantined, if it is.
    pub quarantined: Option<String>,
    /// The highest feature level that any of the node's partitions may have. Release 0.1 knows only feature level 1,
    /// and omits this field.
    #[serde(default = "first_level")]
    pub level: u32,
    /// Whether the node is joining a cluster, and has not caught up with it yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub joining: bool,
    /// Set for good once the node has joined a cluster, or others have joined it. It stays false on a node that was
    /// bootstrapped with others. Only the metadata of a node without peers may be rolled back to a pre-upgrade copy.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_peers: bool,
    /// The replica set to which the node belongs for life.
    #[serde(default = "first_set", skip_serializing_if = "is_first_set")]
    pub set: SetId,
    /// Whether the node refuses callers without TLS, and the former key of the daemons. Releases up to 0.5 omit this
    /// field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub requires_tls: bool,
}

/// The number of partitions of an existing data directory.
pub fn partitions_of(disk: &dyn Disk, dir: &Path) -> Option<u32> {
    Some(NodeIdentity::read(disk, dir).ok()??.partitions)
}

/// Whether the node of a data directory has begun neither to create a cluster nor to join one.
pub fn is_new(disk: &dyn Disk, dir: &Path) -> bool {
    NodeIdentity::read(disk, dir).is_ok_and(|identity| {
        let Some(identity) = identity else { return true };
        identity.cluster.is_none() && identity.founding.is_none() && !identity.joining
    })
}

/// Whether a directory is that of a cluster's member, or has an identity that cannot be read.
pub fn may_have_metadata(disk: &dyn Disk, dir: &Path) -> bool {
    match NodeIdentity::read(disk, dir) {
        Ok(identity) => identity.is_some_and(|identity| identity.cluster.is_some()),
        Err(_) => true,
    }
}

/// The cluster of an existing data directory.
pub fn cluster_of(disk: &dyn Disk, dir: &Path) -> Option<ClusterId> {
    NodeIdentity::read(disk, dir).ok()??.cluster
}

/// Whether the node of a data directory has had peers, or is joining some.
pub fn has_peers(disk: &dyn Disk, dir: &Path) -> bool {
    let identity = NodeIdentity::read(disk, dir).ok().flatten();
    identity.is_some_and(|identity| identity.has_peers || identity.joining)
}

fn first_set() -> SetId {
    SetId::FIRST
}

fn is_first_set(set: &SetId) -> bool {
    *set == SetId::FIRST
}

fn first_level() -> u32 {
    1
}

/// The node's own record of a boot, persisted before any peer learns of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootRecord {
    pub boot: Boot,
    /// The last admitted boot before it.
    pub previous: Option<Boot>,
    /// The log's last sequence number when this boot began (`log_end` elsewhere). Later admission attempts also write
    /// to the log, and must not make it look longer than it was.
    pub found: u64,
    /// Whether the node was admitted and has acted since.
    pub admitted: bool,
}

impl NodeIdentity {
    pub const FILE: &str = "node.json";

    /// Whether the file in `dir` can be read, and is not even JSON.
    pub fn is_garbled(disk: &dyn Disk, dir: &Path) -> bool {
        disk::read_file(disk, &dir.join(FILE), MAX_BYTES)
            .is_ok_and(|bytes| serde_json::from_slice::<serde_json::Value>(&bytes).is_err())
    }

    /// The identity of a new node, not saved yet. A start saves it in one write with the first boot, or the node could
    /// begin that boot twice. Only a restore saves it without a boot.
    pub fn new(id: NodeId, partitions: u32) -> Self {
        Self {
            format: FORMAT,
            id,
            cluster: None,
            partitions,
            founding: None,
            boot: None,
            quarantined: None,
            level: level::HIGHEST,
            joining: false,
            has_peers: false,
            set: SetId::FIRST,
            requires_tls: true,
        }
    }

    /// Reads the identity in `dir`, if there is one. Creates `dir` if it is missing.
    ///
    /// # Errors
    /// The directory holds something else, or was created with another number of partitions.
    pub fn load(disk: &dyn Disk, dir: &Path, partitions: u32) -> Result<Option<Self>, Error> {
        disk.create_dir_all(dir).map_err(|source| Error::Io {
            action: "create",
            path: dir.into(),
            source,
        })?;
        let identity = Self::read(disk, dir)?;
        match identity.as_ref().map(|identity| identity.partitions) {
            Some(created) if created != partitions => Err(Error::Identity {
                path: dir.into(),
                why: format!(
                    "it was created with --partitions {created}, but the configuration has \
                     {partitions}; the number cannot change, so set it back"
                ),
            }),
            _ => Ok(identity),
        }
    }

    /// Reads the record of `dir`, if there is one.
    ///
    /// # Errors
    /// The directory holds something else.
    pub fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<Self>, Error> {
        let path = dir.join(FILE);
        let io_error = |action| {
            let path = path.clone();
            move |source| Error::Io { action, path, source }
        };
        let unusable = |why: String| Error::Identity { path: dir.into(), why };
        if !disk.exists(&path).map_err(io_error("look for"))? {
            return Ok(None);
        }
        let bytes = disk::read_file(disk, &path, MAX_BYTES).map_err(io_error("read"))?;
        let identity: Self = serde_json::from_slice(&bytes)
            .map_err(|e| unusable(format!("{FILE} is not a valid node record ({e})")))?;
        if !(1..=FORMAT).contains(&identity.format) {
            return Err(unusable(format!(
                "its format is {}, but this version of cairn knows only formats up to \
                 {FORMAT}: start the newer release",
                identity.format
            )));
        }
        if identity.level > level::HIGHEST {
            return Err(unusable(format!(
                "it was upgraded to feature level {}, but this version of cairn knows only \
                 levels up to {}: start the newer release",
                identity.level,
                level::HIGHEST
            )));
        }
        Ok(Some(identity))
    }

    /// Records a feature level, which locks out releases that do not know it.
    pub fn upgrade_to(&mut self, level: u32) {
        self.format = FORMAT;
        self.level = self.level.max(level);
    }

    /// Begins a boot, reusing the last one's number if it was never admitted. Must be saved before any peer
    /// learns of it.
    pub fn begin_boot(&mut self, nonce: u64, log_end: u64) -> Boot {
        if let Some(BootRecord { boot, admitted: false, .. }) = &mut self.boot {
            boot.nonce = nonce;
            return *boot;
        }
        let previous = self.boot.as_ref().map(|record| record.boot);
        let boot = Boot { number: previous.map_or(1, |previous| previous.number + 1), nonce };
        self.boot = Some(BootRecord { boot, previous, found: log_end, admitted: false });
        boot
    }

    /// Marks the boot as admitted. Must be saved before the node acts.
    pub fn set_admitted(&mut self) {
        if let Some(record) = &mut self.boot {
            record.admitted = true;
        }
    }

    /// Writes the record, durably.
    pub fn save(&self, disk: &dyn Disk, dir: &Path) -> Result<(), Error> {
        let path = dir.join(FILE);
        let encoded = serde_json::to_vec_pretty(self).map_err(io::Error::other);
        encoded
            .and_then(|bytes| disk::replace_file(disk, &path, &bytes))
            .map_err(|source| Error::Io { action: "write", path, source })
    }
}
