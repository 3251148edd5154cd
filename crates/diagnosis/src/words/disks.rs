//! The words for a volume's disk, and the steps that replace it.

use super::volume_name::{Vacancy, VolumeLabel, VolumeName};
use crate::{Text, words::text::text};
use model::{
    VolumeId,
    absence::{directory_step, mount_point, new_disk_step},
};

/// A step for more volumes than this leaves their paths to the notes.
const MAX_NAMED_PATHS: usize = 3;

impl VolumeName {
    /// The step that replaces the volume once it is out. `None` if its server has no free path.
    pub fn replacement_step(&self) -> Option<String> {
        Some(match self.vacancy.as_ref()? {
            Vacancy::MountPoint(path) => new_disk_step(path),
            Vacancy::Directory(path) => directory_step(path),
            Vacancy::NewDisk(path) => format!(
                "wait until the empty disk at {} becomes a volume; the server's user must be allowed \
                 to write there",
                mount_point(path).display()
            ),
        })
    }
}

/// Like [`VolumeName::replacement_step`], and says what is replaced.
pub(crate) fn replace_step(volume: &VolumeName) -> Option<String> {
    let old = if volume.shares_disk { volume_label(volume) } else { disk_label(volume) };
    Some(format!("replace {old}: {}", volume.replacement_step()?))
}

/// Like [`VolumeName::replacement_step`], with the volume's number and without alternatives.
pub(crate) fn short_replacement_step(volume: &VolumeName) -> Option<String> {
    let id = volume.id;
    Some(match volume.vacancy.as_ref()? {
        Vacancy::MountPoint(path) => {
            let path = mount_point(path).display();
            format!("replace the disk of volume {id}: mount a new one at {path}")
        }
        _ => format!("replace volume {id}: {}", volume.replacement_step()?),
    })
}

/// The step for volumes that are not out yet. It follows words such as "if its disk is dead".
pub(crate) fn dead_disks_step(volumes: &[&VolumeName]) -> Text {
    let ids = volume_arguments(&Vec::from_iter(volumes.iter().map(|volume| volume.id)));
    let rebuild = text!(Say "run ", Run "volume rebuild {ids}");
    if let [volume] = volumes {
        match &volume.vacancy {
            Some(Vacancy::Directory(path)) => {
                return Text::from(directory_step(path)) + "; then " + rebuild;
            }
            Some(Vacancy::NewDisk(path)) => {
                let path = mount_point(path).display();
                return rebuild + format!(", and the empty disk at {path} replaces it");
            }
            _ => {}
        }
    }
    let paths = Vec::from_iter(volumes.iter().filter_map(|volume| match &volume.vacancy {
        Some(Vacancy::MountPoint(path)) => Some(mount_point(path).display().to_string()),
        _ => None,
    }));
    let is_on_one_host =
        volumes.windows(2).all(|it| it[0].location.host() == it[1].location.host());
    match &paths[..] {
        [] => rebuild,
        _ if paths.len() > MAX_NAMED_PATHS || !is_on_one_host => {
            text!(Say "mount new ones where ", See "cluster health", Say " says, and ") + rebuild
        }
        [path] => text!(Say "mount a new one at {path} and ") + rebuild,
        _ => text!(Say "mount new ones at ") + paths.join(" and ") + ", and " + rebuild,
    }
}

/// The step for a volume that is down, and not out yet.
pub(crate) fn down_step(volume: &VolumeName) -> Text {
    let bring_back = match &volume.vacancy {
        Some(Vacancy::Directory(path)) => {
            format!("bring back the directory {}; if it is lost, ", path.display())
        }
        _ => format!("bring back {}; if it is dead, ", disk_label(volume)),
    };
    Text::from(bring_back) + dead_disks_step(&[volume])
}

/// The step for a volume that is out, and holds nothing that is needed.
pub(crate) fn discard_step(volume: &VolumeName) -> String {
    let unlist = "delete its path from `volumes` and reload or restart the server";
    let mut step = match volume.shares_disk {
        true => unlist.to_owned(),
        false => format!("{unlist}, and pull {}", disk_label(volume)),
    };
    if let Some(replace) = volume.replacement_step() {
        step += &format!(". To replace the volume instead, {replace}");
    }
    step
}

/// Describes a volume's disk with the details that no other volume has, as in `the disk ST8000 with serial number ZA1
/// (/disks/c on paris.r2.chunk4)`.
pub(crate) fn disk_label(volume: &VolumeName) -> String {
    let is_telling = |drive: &&model::Drive| !drive.path.is_empty() || !drive.serial.is_empty();
    let Some(drive) = volume.drive.as_ref().filter(is_telling) else {
        return format!("the disk of {}", volume_label(volume));
    };
    let part = |before: &str, text: &str, after: &str| {
        if text.is_empty() { String::new() } else { format!("{before}{text}{after}") }
    };
    format!(
        "the disk{}{} ({}on {})",
        part(" ", &drive.model, ""),
        part(" with serial number ", &drive.serial, ""),
        part("", &drive.path, " "),
        volume.location.host()
    )
}

/// Formats volumes as the arguments of a command.
pub(crate) fn volume_arguments(volumes: &[VolumeId]) -> String {
    Vec::from_iter(volumes.iter().map(ToString::to_string)).join(" ")
}

/// Formats a volume, as in `volume 12 (paris.r2.chunk4.c)`.
pub(crate) fn volume_label(volume: &VolumeName) -> String {
    VolumeLabel { id: volume.id, location: volume.location.clone() }.to_string()
}
