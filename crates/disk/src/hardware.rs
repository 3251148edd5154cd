//! The whole disks below a path, with their model, serial number, kind and counters, from sysfs.
//!
//! A disk is known by its directory in sysfs. Serial numbers are only for display: all disks of a cloud machine or of a
//! USB enclosure may report the same one, and many virtual disks report none.

use crate::mounts::Backing;
use rustix::fs::{major, minor};
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

/// Maximum layers of partitions, RAID and device mapper that are followed down to a disk.
const MAX_LAYERS: usize = 16;

/// How the kernel's names of virtual disks begin.
const VIRTUAL_NAMES: [&str; 5] = ["vd", "xvd", "loop", "nbd", "rbd"];

/// The first word of the vendor or the model of the SCSI and SATA disks of hypervisors and clouds.
const VIRTUAL_MAKERS: [&str; 12] = [
    "QEMU", "VMware", "Msft", "VBOX", "XENSRC", "BHYVE", "NUTANIX", "Google", "ORACLE", "DO", "HC",
    "SCW",
];

/// What holds a path. Unknown fields are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DiskHardware {
    /// The number of the file system's device, `major:minor`.
    pub device: String,
    /// The whole disks below the path, by the kernel's names, such as `sda` or `nvme0n1`. Where sysfs knows none, as
    /// with ZFS, tmpfs or NFS, the pool or the file system counts as the disk. The names hold on this machine until
    /// it restarts.
    pub disks: BTreeSet<String>,
    /// The model name, if there is one disk.
    pub model: String,
    /// The serial number, if there is one disk. It is only for display.
    pub serial: String,
    /// Whether the disk is known to be a hard disk; `None` if sysfs says nothing.
    pub spins: Option<bool>,
}

/// Groups [sets of disks](DiskHardware::disks) so that no disk is in two groups, and returns each group's indices into
/// `sets`. Both the groups and their indices ascend. An empty set is a group of its own.
pub fn group_overlapping<T: Ord>(sets: impl IntoIterator<Item = BTreeSet<T>>) -> Vec<Vec<usize>> {
    let mut groups: Vec<(Vec<usize>, BTreeSet<T>)> = Vec::new();
    for (index, mut disks) in sets.into_iter().enumerate() {
        let (joined, apart): (Vec<_>, Vec<_>) =
            groups.into_iter().partition(|(_, others)| !others.is_disjoint(&disks));
        let mut members = vec![index];
        for (other_members, other_disks) in joined {
            members.extend(other_members);
            disks.extend(other_disks);
        }
        members.sort_unstable();
        groups = apart;
        groups.push((members, disks));
    }
    let mut groups: Vec<_> = groups.into_iter().map(|(members, _)| members).collect();
    groups.sort();
    groups
}

/// Identifies the disks under the file system with the number `device`.
pub(crate) fn identify(sysfs: &Path, device: u64, backing: &Backing) -> DiskHardware {
    let device = format!("{}:{}", major(device), minor(device));
    let device_dir = sysfs.join("dev/block").join(&device);
    let tops = match backing {
        Backing::Btrfs { source } => btrfs_devices(sysfs, source),
        _ => vec![device_dir.clone()],
    };
    let whole: BTreeSet<_> = tops.iter().flat_map(|top| whole_disks(top, MAX_LAYERS)).collect();
    let mut disks: BTreeSet<_> = whole.iter().map(|dir| name_of(dir)).collect();
    if disks.is_empty() {
        disks.insert(match backing {
            Backing::Zfs { pool } => format!("ZFS pool {pool}"),
            _ => format!("file system {device}"),
        });
    }
    let only = whole.first().filter(|_| whole.len() == 1);
    // Where NVMe, virtio, and SCSI or SATA disks show their serial number, and the header bytes to skip.
    let serials = [("device/serial", 0), ("serial", 0), ("device/vpd_pg80", 4)];
    let serial =
        only.and_then(|dir| serials.into_iter().find_map(|(file, skip)| read(dir, file, skip)));
    let model = only.and_then(|dir| read(dir, "device/model", 0));
    // A device over several disks, such as a cache, has its own flag. That of a partition is in its parent.
    let flagged = only.filter(|_| device_dir.exists()).unwrap_or(&device_dir);
    let flag = read(flagged, "queue/rotational", 0);
    let flag = flag.or_else(|| read(flagged, "../queue/rotational", 0));
    let is_physical = whole.iter().any(|dir| !is_virtual(dir));
    DiskHardware {
        device,
        disks,
        model: model.unwrap_or_default(),
        serial: serial.unwrap_or_default(),
        spins: flag.map(|flag| flag == "1" && is_physical),
    }
}

/// The directories of the whole disks below a block device; none if sysfs does not know the device.
fn whole_disks(device_dir: &Path, layers: usize) -> Vec<PathBuf> {
    let Ok(device_dir) = device_dir.canonicalize() else { return Vec::new() };
    let below = if device_dir.join("partition").exists() {
        vec![device_dir.join("..")]
    } else {
        entries(&device_dir.join("slaves"))
    };
    if below.is_empty() || layers == 0 {
        return vec![device_dir];
    }
    below.iter().flat_map(|dir| whole_disks(dir, layers - 1)).collect()
}

/// The directories of all devices of the btrfs that was mounted from `source`, which is one of them.
fn btrfs_devices(sysfs: &Path, source: &Path) -> Vec<PathBuf> {
    // A container lacks the links in `/dev/mapper`, so the name that device mapper gave is compared too.
    let name = name_of(&source.canonicalize().unwrap_or_else(|_| source.to_owned()));
    let is_source =
        |dir: &PathBuf| name_of(dir) == name || read(dir, "dm/name", 0).as_ref() == Some(&name);
    let file_systems = entries(&sysfs.join("fs/btrfs"));
    let mut devices = file_systems.iter().map(|dir| entries(&dir.join("devices")));
    devices.find(|devices| devices.iter().any(is_source)).unwrap_or_default()
}

/// Whether a disk is virtual. Such disks claim to rotate, whatever is behind them.
fn is_virtual(disk_dir: &Path) -> bool {
    let name = name_of(disk_dir);
    let names_virtual_maker = |file: &str| {
        let text = read(disk_dir, file, 0).unwrap_or_default();
        text.split(' ').next().is_some_and(|word| VIRTUAL_MAKERS.contains(&word))
    };
    VIRTUAL_NAMES.iter().any(|prefix| name.starts_with(prefix))
        || names_virtual_maker("device/vendor")
        || names_virtual_maker("device/model")
}

fn entries(dir: &Path) -> Vec<PathBuf> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// The printable text of a file in sysfs, after `skip` bytes.
fn read(dir: &Path, file: &str, skip: usize) -> Option<String> {
    let bytes = fs::read(dir.join(file)).ok()?;
    let printable = bytes.iter().skip(skip).take(128).filter(|byte| (b' '..=b'~').contains(byte));
    let text: String = printable.map(|byte| char::from(*byte)).collect();
    Some(text.trim().to_owned()).filter(|text| !text.is_empty())
}

/// The requests of all programs that a device has completed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DeviceCounters {
    /// Completed reads.
    pub reads: u64,
    /// Completed writes.
    pub writes: u64,
}

/// Reads the kernel's statistics of the device `major:minor`.
pub(crate) fn counters(sysfs: &Path, device: &str) -> Option<DeviceCounters> {
    let text = fs::read_to_string(sysfs.join("dev/block").join(device).join("stat")).ok()?;
    let field = |index| text.split_whitespace().nth(index)?.parse().ok();
    Some(DeviceCounters { reads: field(0)?, writes: field(4)? })
}

#[cfg(test)]
mod tests;
