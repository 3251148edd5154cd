//! How advice names a volume. A disk is its identity, and its path and serial number may be those of other volumes too.
//! Advice therefore takes them only from here.

use model::{Administrative, ClusterMap, Drive, Liveness, Location, Volume, VolumeId};
use serde::Serialize;
use std::{fmt, path::PathBuf};

/// A volume in a sentence that needs no disk, as in `volume 12 (paris.r2.chunk4.c)`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct VolumeLabel {
    /// The volume's ID.
    pub id: VolumeId,
    /// Its location.
    pub location: Location,
}

impl From<&Volume> for VolumeLabel {
    fn from(volume: &Volume) -> Self {
        Self { id: volume.id, location: volume.location.clone() }
    }
}

impl fmt::Display for VolumeLabel {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "volume {} ({})", self.id, self.location)
    }
}

/// A volume, with everything that helps to find its disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct VolumeName {
    /// The volume's ID.
    pub id: VolumeId,
    /// Its location.
    pub location: Location,
    /// The disk, if the chunk server reported it. A path or a serial number that a working volume has too is empty.
    pub drive: Option<Drive>,
    /// Whether a working volume may be on the same disk, which then must not be pulled.
    #[serde(skip)]
    pub shares_disk: bool,
    /// Where a replacement can go. `None` if the volume's server has no free path for one.
    #[serde(skip)]
    pub vacancy: Option<Vacancy>,
}

/// The path of a volume's replacement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Vacancy {
    /// A disk has yet to be mounted there.
    MountPoint(PathBuf),
    /// An empty disk is mounted there.
    NewDisk(PathBuf),
    /// The volume was a directory beside other volumes.
    Directory(PathBuf),
}

impl VolumeName {
    /// Names a volume of a map.
    pub fn new(map: &ClusterMap, volume: &Volume) -> Self {
        let neighbours = map.volumes.iter().filter(|other| {
            let is_on_same_machine =
                other.address == volume.address || other.location.host() == volume.location.host();
            other.id != volume.id
                && other.exists()
                && other.liveness == Liveness::Up
                && is_on_same_machine
        });
        let mut drive = volume.standing.drive.clone();
        let mut shares_disk = false;
        for neighbour in neighbours {
            let (Some(own), Some(other)) = (&mut drive, &neighbour.standing.drive) else {
                continue;
            };
            if volume.liveness == Liveness::Down && own.path == other.path {
                own.path.clear();
            }
            if neighbour.administrative == Administrative::Out {
                continue;
            }
            if own.serial == other.serial {
                own.serial.clear();
            }
            shares_disk |= may_share_disk(volume, neighbour);
        }
        let vacancy = Vacancy::of(volume, drive.as_ref(), shares_disk);
        Self { id: volume.id, location: volume.location.clone(), drive, shares_disk, vacancy }
    }
}

/// Whether a volume is on the disk of a `working` one. If that is in doubt, no disk is to be pulled.
fn may_share_disk(volume: &Volume, working: &Volume) -> bool {
    if volume.liveness == Liveness::Up {
        return volume.disk().is_some() && volume.disk() == working.disk();
    }
    let (Some(own), Some(other)) = (&volume.standing.drive, &working.standing.drive) else {
        return false;
    };
    // The kernel hands the name of a dead disk to another one.
    if own.serial != other.serial {
        return false;
    }
    match &volume.vitals.disk {
        Some(last_reported) => working.disk() == Some(last_reported.as_str()),
        None => !own.serial.is_empty() || (!own.device.is_empty() && own.device == other.device),
    }
}

impl Vacancy {
    fn of(volume: &Volume, drive: Option<&Drive>, shares_disk: bool) -> Option<Self> {
        if let Some(empty) = volume.empty_path() {
            let path = PathBuf::from(&empty.path);
            return Some(if empty.has_new_disk {
                Self::NewDisk(path)
            } else if empty.is_beside_volumes && shares_disk {
                Self::Directory(path)
            } else {
                Self::MountPoint(path)
            });
        }
        if volume.is_remote() || volume.is_unlisted() {
            return None;
        }
        let path = drive.map(|drive| &drive.path).filter(|path| !path.is_empty())?;
        Some(Self::MountPoint(path.into()))
    }
}
