//! The model, the serial number, the kind and the counters of a disk, from sysfs.

use rustix::fs::{major, minor};
use std::{fs, path::Path};

/// Maximum layers of partitions, RAID and device mapper that are followed down to a disk.
const MAX_LAYERS: usize = 6;

/// A disk's identification, as on its label. Unknown fields are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DiskHardware {
    /// The device's number, `major:minor`.
    pub device: String,
    /// The model name.
    pub model: String,
    /// The serial number.
    pub serial: String,
    /// Whether the disk is a hard disk; `None` if that is unknown.
    pub spins: Option<bool>,
}

/// Identifies the disk under a device. For a device that spans several disks, model and serial number are unknown.
pub(crate) fn identify(sysfs: &Path, device: u64) -> DiskHardware {
    let device = format!("{}:{}", major(device), minor(device));
    let mut device_dir = sysfs.join("dev/block").join(&device);
    for _ in 0..MAX_LAYERS {
        let below: Vec<_> =
            fs::read_dir(device_dir.join("slaves")).into_iter().flatten().flatten().collect();
        device_dir = match &below[..] {
            [only] => only.path(),
            _ if device_dir.join("partition").exists() => device_dir.join(".."),
            _ => break,
        };
    }
    let read = |file: &str, skip: usize| {
        let bytes = fs::read(device_dir.join(file)).ok()?;
        let printable =
            bytes.iter().skip(skip).take(128).filter(|byte| (b' '..=b'~').contains(byte));
        let text: String = printable.map(|byte| char::from(*byte)).collect();
        Some(text.trim().to_owned()).filter(|text| !text.is_empty())
    };
    // Where NVMe, virtio, and SCSI or SATA disks show their serial number, and the header bytes to skip.
    let serials = [("device/serial", 0), ("serial", 0), ("device/vpd_pg80", 4)];
    let serial = serials.into_iter().find_map(|(file, skip)| read(file, skip));
    // Virtio disks claim to rotate whatever is behind them, and loop devices repeat that claim.
    let name = device_dir.canonicalize().unwrap_or_default();
    let name = name.file_name().unwrap_or_default().to_string_lossy();
    let is_virtual = name.starts_with("vd") || name.starts_with("loop");
    DiskHardware {
        device,
        spins: read("queue/rotational", 0).map(|flag| flag == "1" && !is_virtual),
        model: read("device/model", 0).unwrap_or_default(),
        serial: serial.unwrap_or_default(),
    }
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
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn only_a_physical_disk_spins() {
        let sysfs = tempfile::tempdir().unwrap();
        let path = |name: String| sysfs.path().join(name);
        fs::create_dir_all(path("dev/block".into())).unwrap();
        let disks = [("sda", "1\n", true), ("nvme0n1", "0\n", false), ("vda", "1\n", false)];
        for (major, (name, flag, spins)) in (1..).zip(disks) {
            fs::create_dir_all(path(format!("{name}/queue"))).unwrap();
            fs::write(path(format!("{name}/queue/rotational")), flag).unwrap();
            symlink(path(name.into()), path(format!("dev/block/{major}:0"))).unwrap();
            assert_eq!(identify(sysfs.path(), rustix::fs::makedev(major, 0)).spins, Some(spins));
        }
    }

    #[test]
    fn an_encrypted_partition_resolves_to_its_disk() {
        let sysfs = tempfile::tempdir().unwrap();
        let path = |name: &str| sysfs.path().join(name);
        for dir in ["dev/block", "sdb/device", "sdb/sdb1", "dm-0/slaves"] {
            fs::create_dir_all(path(dir)).unwrap();
        }
        fs::write(path("sdb/device/model"), "ST8000NM017B    \n").unwrap();
        fs::write(path("sdb/device/vpd_pg80"), b"\0\x80\0\x2a    ZA1B2C3D").unwrap();
        fs::write(path("sdb/sdb1/partition"), "1").unwrap();
        symlink(path("sdb/sdb1"), path("dm-0/slaves/sdb1")).unwrap();
        symlink(path("dm-0"), path("dev/block/254:0")).unwrap();
        let hardware_of = |major| identify(sysfs.path(), rustix::fs::makedev(major, 0));
        let DiskHardware { device, model, serial, .. } = hardware_of(254);
        assert_eq!([device, model, serial], ["254:0", "ST8000NM017B", "ZA1B2C3D"]);
        assert_eq!(
            hardware_of(7),
            DiskHardware { device: "7:0".into(), ..DiskHardware::default() }
        );
    }

    #[test]
    fn counters_are_the_completed_reads_and_writes() {
        let sysfs = tempfile::tempdir().unwrap();
        let device = sysfs.path().join("dev/block/8:1");
        fs::create_dir_all(&device).unwrap();
        fs::write(device.join("stat"), "   21   2  304   5   67   8  900  10  0  12  13\n")
            .unwrap();
        assert_eq!(counters(sysfs.path(), "8:1"), Some(DeviceCounters { reads: 21, writes: 67 }));
        assert_eq!(counters(sysfs.path(), "0:45"), None);
    }
}
