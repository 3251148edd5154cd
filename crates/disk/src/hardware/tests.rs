use super::*;
use rustix::fs::makedev;
use std::os::unix::fs::symlink;

impl DiskHardware {
    fn shares_disk_with(&self, other: &Self) -> bool {
        group_overlapping([self.disks.clone(), other.disks.clone()]).len() == 1
    }
}

/// A stand-in for `/sys`.
struct Sysfs(tempfile::TempDir);

impl Sysfs {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn place(&self, name: &str) -> PathBuf {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        path
    }

    fn write(&self, file: &str, text: impl AsRef<[u8]>) {
        fs::write(self.place(file), text).unwrap();
    }

    fn link(&self, link: &str, device: &str) {
        fs::create_dir_all(self.place(device)).unwrap();
        symlink(self.place(device), self.place(link)).unwrap();
    }

    /// The hardware of a file system on the block device with this directory.
    fn mounted(&self, device: &str) -> DiskHardware {
        self.link("dev/block/8:0", device);
        let hardware = identify(self.0.path(), makedev(8, 0), &Backing::Device);
        fs::remove_file(self.place("dev/block/8:0")).unwrap();
        hardware
    }
}

fn names(hardware: &DiskHardware) -> Vec<&str> {
    hardware.disks.iter().map(String::as_str).collect()
}

#[test]
fn only_a_physical_disk_spins() {
    let sysfs = Sysfs::new();
    for (name, vendor, model, flag, spins) in [
        ("sda", "ATA     ", "ST8000NM017B", "1\n", true),
        ("sdb", "DELL", "VIRTUAL DISK", "1\n", true),
        ("nvme0n1", "", "Samsung SSD", "0\n", false),
        ("vda", "0x1af4", "", "1\n", false),
        ("xvda", "", "", "1\n", false),
        ("sdc", "QEMU    ", "QEMU HARDDISK", "1\n", false),
        ("sdd", "ATA     ", "VBOX HARDDISK", "1\n", false),
        ("sde", "VMware  ", "Virtual disk", "1\n", false),
        ("sdf", "Msft    ", "Virtual Disk", "1\n", false),
        ("sdg", "Google  ", "PersistentDisk", "1\n", false),
    ] {
        sysfs.write(&format!("{name}/device/vendor"), vendor);
        sysfs.write(&format!("{name}/device/model"), model);
        sysfs.write(&format!("{name}/queue/rotational"), flag);
        assert_eq!(sysfs.mounted(name).spins, Some(spins), "{name}");
    }
    sysfs.write("md0/queue/rotational", "1\n");
    sysfs.link("md0/slaves/sdc", "sdc");
    sysfs.link("md0/slaves/vda", "vda");
    assert_eq!(sysfs.mounted("md0").spins, Some(false));
}

#[test]
fn partitions_and_all_layers_resolve_to_whole_disks() {
    let sysfs = Sysfs::new();
    sysfs.write("sdb/device/model", "ST8000NM017B    \n");
    sysfs.write("sdb/device/vpd_pg80", b"\0\x80\0\x2a    ZA1B2C3D");
    for partition in ["sdb/sdb1", "sdb/sdb2", "sdc/sdc1", "md0/md0p1"] {
        sysfs.write(&format!("{partition}/partition"), "1");
    }
    sysfs.link("dm-0/slaves/sdb1", "sdb/sdb1");
    sysfs.link("md0/slaves/sdb2", "sdb/sdb2");
    sysfs.link("md0/slaves/sdc1", "sdc/sdc1");
    sysfs.link("dm-1/slaves/md0p1", "md0/md0p1");

    let encrypted = sysfs.mounted("dm-0");
    assert_eq!(names(&encrypted), ["sdb"]);
    assert_eq!([&encrypted.model, &encrypted.serial], ["ST8000NM017B", "ZA1B2C3D"]);
    let raid = sysfs.mounted("dm-1");
    assert_eq!(names(&raid), ["sdb", "sdc"]);
    assert_eq!(raid.serial, "");
    assert!(raid.shares_disk_with(&encrypted));
    assert!(!sysfs.mounted("sdc/sdc1").shares_disk_with(&encrypted));
}

#[test]
fn disks_with_one_serial_number_are_separate() {
    let sysfs = Sysfs::new();
    sysfs.write("nvme0n1/device/serial", "nvme_card-pd");
    sysfs.write("nvme0n2/device/serial", "nvme_card-pd");
    assert!(!sysfs.mounted("nvme0n1").shares_disk_with(&sysfs.mounted("nvme0n2")));
}

#[test]
fn a_btrfs_is_on_all_of_its_devices() {
    let sysfs = Sysfs::new();
    sysfs.write("sdx/sdx1/partition", "1");
    sysfs.write("dm-7/dm/name", "cairn-test-vault\n");
    sysfs.link("dm-7/slaves/sdy", "sdy");
    sysfs.link("fs/btrfs/one/devices/sdx1", "sdx/sdx1");
    sysfs.link("fs/btrfs/one/devices/dm-7", "dm-7");
    sysfs.link("fs/btrfs/other/devices/sdz", "sdz");
    let mounted = |source: &str| {
        identify(sysfs.0.path(), makedev(0, 24), &Backing::Btrfs { source: source.into() })
    };
    assert_eq!(names(&mounted("/dev/sdx1")), ["sdx", "sdy"]);
    assert_eq!(names(&mounted("/dev/mapper/cairn-test-vault")), ["sdx", "sdy"]);
    assert_eq!(names(&mounted("/dev/sdz")), ["sdz"]);
    assert_eq!(names(&mounted("/dev/unknown")), ["file system 0:24"]);
}

#[test]
fn without_sysfs_the_pool_or_the_file_system_is_the_disk() {
    let sysfs = Sysfs::new();
    let mounted = |backing| identify(sysfs.0.path(), makedev(0, 45), &backing);
    assert_eq!(names(&mounted(Backing::Device)), ["file system 0:45"]);
    assert_eq!(names(&mounted(Backing::Zfs { pool: "tank".into() })), ["ZFS pool tank"]);
    assert_eq!(mounted(Backing::Device).spins, None);
}

#[test]
fn paths_are_grouped_through_the_disks_that_they_share() {
    let sets =
        ["a", "", "b", "c", "ab", "", "c"].map(|disks| disks.chars().collect::<BTreeSet<_>>());
    assert_eq!(group_overlapping(sets), [vec![0, 2, 4], vec![1], vec![3, 6], vec![5]]);
    assert!(!DiskHardware::default().shares_disk_with(&DiskHardware::default()));
}

#[test]
fn directories_of_one_file_system_are_one_disk() {
    let top = tempfile::tempdir().unwrap();
    let paths = ["a", "b"].map(|name| top.path().join(name));
    for path in &paths {
        fs::create_dir(path).unwrap();
    }
    let disks = paths.map(|path| crate::Disk::hardware(&crate::OsDisk, &path).disks);
    assert_eq!(group_overlapping(disks), [vec![0, 1]]);
}

#[test]
fn counters_are_the_completed_reads_and_writes() {
    let sysfs = tempfile::tempdir().unwrap();
    let device = sysfs.path().join("dev/block/8:1");
    fs::create_dir_all(&device).unwrap();
    fs::write(device.join("stat"), "   21   2  304   5   67   8  900  10  0  12  13\n").unwrap();
    assert_eq!(counters(sysfs.path(), "8:1"), Some(DeviceCounters { reads: 21, writes: 67 }));
    assert_eq!(counters(sysfs.path(), "0:45"), None);
}
