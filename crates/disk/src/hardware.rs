//! The model and the serial number of a disk, from sysfs.

use rustix::fs::{major, minor};
use std::{fs, path::Path};

/// Layers of partitions, RAID and device mapper that are followed down to a disk.
const LAYERS: usize = 6;

/// A disk as its label names it. Fields that the machine does not tell are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Hardware {
    /// The device's number, `major:minor`.
    pub device: String,
    /// The maker's name for it.
    pub model: String,
    /// Its serial number.
    pub serial: String,
}

/// The disk of a device. One that spans several disks has only its number.
pub(crate) fn of(sysfs: &Path, device: u64) -> Hardware {
    let device = format!("{}:{}", major(device), minor(device));
    let mut at = sysfs.join("dev/block").join(&device);
    for _ in 0..LAYERS {
        let below: Vec<_> =
            fs::read_dir(at.join("slaves")).into_iter().flatten().flatten().collect();
        at = match &below[..] {
            [only] => only.path(),
            _ if at.join("partition").exists() => at.join(".."),
            _ => break,
        };
    }
    let read = |file: &str, skip: usize| {
        let bytes = fs::read(at.join(file)).ok()?;
        let printable = bytes.iter().skip(skip).take(128).filter(|it| (b' '..=b'~').contains(it));
        let text: String = printable.map(|byte| char::from(*byte)).collect();
        Some(text.trim().to_owned()).filter(|text| !text.is_empty())
    };
    // NVMe, virtio, and SCSI or SATA, whose page has a header of four bytes.
    let serials = [("device/serial", 0), ("serial", 0), ("device/vpd_pg80", 4)];
    let serial = serials.into_iter().find_map(|(file, skip)| read(file, skip));
    Hardware {
        device,
        model: read("device/model", 0).unwrap_or_default(),
        serial: serial.unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn an_encrypted_partition_leads_to_its_disk() {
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
        let found = |major| of(sysfs.path(), rustix::fs::makedev(major, 0));
        let Hardware { device, model, serial } = found(254);
        assert_eq!([device, model, serial], ["254:0", "ST8000NM017B", "ZA1B2C3D"]);
        assert_eq!(found(7), Hardware { device: "7:0".into(), ..Hardware::default() });
    }
}
