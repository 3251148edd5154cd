//! Determines which paths share the space of one file system, and what is behind it.
//!
//! Each subvolume of a btrfs and each dataset of a ZFS pool has its own device number, although they share disks and
//! space. The mount table shows which belong together.

use rustix::fs::makedev;
use std::path::{Path, PathBuf};

/// A line of `/proc/self/mountinfo`.
struct MountLine<'a> {
    id: u64,
    parent: u64,
    device: u64,
    /// The directory of the file system that is mounted.
    root: &'a str,
    point: &'a str,
    kind: &'a str,
    source: &'a str,
    options: &'a str,
}

impl<'a> MountLine<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let (mount, file_system) = line.split_once(" - ")?;
        let (mut mount, mut file_system) = (mount.split(' '), file_system.split(' '));
        let id = mount.next()?.parse().ok()?;
        let parent = mount.next()?.parse().ok()?;
        let (major, minor) = mount.next()?.split_once(':')?;
        let device = makedev(major.parse().ok()?, minor.parse().ok()?);
        let (kind, source) = (file_system.next()?, file_system.next()?);
        let root = mount.next()?;
        let point = mount.next()?;
        let options = file_system.next().unwrap_or_default();
        Some(Self { id, parent, device, root, point, kind, source, options })
    }

    /// Whether this mount covers the very directory that it shows, as those of systemd's `ReadWritePaths` do.
    fn repeats(&self, parent: &Self) -> bool {
        let Ok(below) = Path::new(self.point).strip_prefix(parent.point) else { return false };
        self.device == parent.device && Path::new(parent.root).join(below) == Path::new(self.root)
    }

    fn zfs_pool(&self) -> Option<&'a str> {
        self.source.split(['/', '@']).next().filter(|_| self.kind == "zfs")
    }
}

/// A path as the mount table and `/etc/fstab` write it.
pub(crate) fn unescape(path: &str) -> PathBuf {
    let path = path.replace("\\040", " ").replace("\\011", "\t").replace("\\012", "\n");
    path.replace("\\134", "\\").into()
}

/// The paths at which a mount leads to other files, from `/proc/self/mountinfo`.
pub(crate) fn mount_points(mountinfo: &str) -> Vec<PathBuf> {
    let mounts = Vec::from_iter(mountinfo.lines().filter_map(MountLine::parse));
    let changes_nothing = |mount: &MountLine<'_>| {
        mounts.iter().any(|parent| parent.id == mount.parent && mount.repeats(parent))
    };
    let effective = mounts.iter().filter(|mount| !changes_nothing(mount));
    effective.map(|mount| unescape(mount.point)).collect()
}

/// Whether a mount shows a directory, and not a whole file system or btrfs subvolume.
pub(crate) fn is_directory(mountinfo: &str, mount: u64) -> bool {
    let mut mounts = mountinfo.lines().filter_map(MountLine::parse);
    let Some(this) = mounts.find(|line| line.id == mount) else { return false };
    let subvolume = this.options.split(',').find_map(|option| option.strip_prefix("subvol="));
    this.root != subvolume.unwrap_or("/")
}

/// One device number for all subvolumes of a btrfs, or all datasets of a ZFS pool, from `/proc/self/mountinfo`. `None`
/// for other file systems, which the device number of any of their files identifies.
pub(crate) fn pool_device(mountinfo: &str, mount: u64) -> Option<u64> {
    let mut mounts = mountinfo.lines().filter_map(MountLine::parse);
    let this = mounts.clone().find(|line| line.id == mount)?;
    if this.kind == "btrfs" {
        return Some(this.device);
    }
    // A pool has no device number, so use that of its first mounted dataset.
    let pool = this.zfs_pool()?;
    mounts.find(|line| line.zfs_pool() == Some(pool)).map(|first| first.device)
}

/// Where a file system keeps its data.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Backing {
    /// On the block device with the file system's number, if there is one.
    Device,
    /// On several devices, of which the mount table names one.
    Btrfs { source: PathBuf },
    /// In a pool, whose disks the kernel does not show.
    Zfs { pool: String },
    /// In a directory of another file system.
    Overlay { upper: PathBuf },
}

/// What is behind a mount, from `/proc/self/mountinfo`.
pub(crate) fn backing(mountinfo: &str, mount: u64) -> Option<Backing> {
    let this = mountinfo.lines().filter_map(MountLine::parse).find(|line| line.id == mount)?;
    Some(match this.kind {
        "btrfs" => Backing::Btrfs { source: this.source.into() },
        "zfs" => Backing::Zfs { pool: this.zfs_pool()?.to_owned() },
        "overlay" => {
            let upper = this.options.split(',').find_map(|option| option.strip_prefix("upperdir="));
            Backing::Overlay { upper: unescape(upper?) }
        }
        _ => Backing::Device,
    })
}

/// The mount of an open file, from `/proc/self/fdinfo`.
pub(crate) fn mount_of(fdinfo: &str) -> Option<u64> {
    fdinfo.lines().find_map(|line| line.strip_prefix("mnt_id:"))?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subvolumes_of_one_btrfs_are_one_file_system() {
        let mountinfo = "\
            26 1 0:24 /@ / rw,relatime shared:1 - btrfs /dev/nvme0n1p2 rw,ssd,subvolid=256\n\
            31 26 0:24 /@disks /disks rw,relatime shared:3 - btrfs /dev/nvme0n1p2 rw,subvolid=257\n\
            32 26 0:51 / /mnt/other rw,relatime shared:4 - btrfs /dev/sdb rw,subvolid=5\n\
            33 26 8:33 / /mnt/ext rw,relatime shared:5 - ext4 /dev/sdc1 rw\n";
        assert!(pool_device(mountinfo, 26).is_some());
        assert_eq!(pool_device(mountinfo, 26), pool_device(mountinfo, 31));
        assert_ne!(pool_device(mountinfo, 26), pool_device(mountinfo, 32));
        assert_eq!(
            pool_device(mountinfo, 33),
            None,
            "ext4 is identified by the device number of its files"
        );
        assert_eq!(pool_device(mountinfo, 2), None);
        assert_eq!(mount_of("pos:\t0\nflags:\t0100000\nmnt_id:\t31\nino:\t256\n"), Some(31));
        assert_eq!(mount_of("pos:\t0\n"), None);
    }

    #[test]
    fn the_mount_table_says_what_is_behind_a_file_system() {
        let mountinfo = "\
            26 1 0:24 /@ / rw - btrfs /dev/sda2 rw,subvolid=256\n\
            27 26 0:41 / /tank/a rw - zfs tank/a rw,xattr\n\
            28 26 0:42 / /merged rw - overlay overlay rw,lowerdir=/l,upperdir=/my\\040disk/u,workdir=/w\n\
            29 26 8:33 /part /bound rw - ext4 /dev/sdc1 rw\n";
        let expected = [
            Backing::Btrfs { source: "/dev/sda2".into() },
            Backing::Zfs { pool: "tank".into() },
            Backing::Overlay { upper: "/my disk/u".into() },
            Backing::Device,
        ];
        assert_eq!([26, 27, 28, 29].map(|mount| backing(mountinfo, mount).unwrap()), expected);
    }

    #[test]
    fn a_bound_directory_is_no_whole_file_system() {
        let mountinfo = "\
            26 1 8:17 / /data1 rw - ext4 /dev/sdb1 rw\n\
            27 1 8:1 /mnt/disk2 /data2 rw - ext4 /dev/sda1 rw\n\
            28 1 0:24 /@data /data3 rw - btrfs /dev/sdc rw,subvol=/@data\n\
            29 1 0:25 /@/mnt/disk4 /data4 rw - btrfs /dev/sda2 rw,subvol=/@\n";
        let found = [26, 27, 28, 29].map(|mount| is_directory(mountinfo, mount));
        assert_eq!(found, [false, true, false, true]);
    }

    #[test]
    fn datasets_of_one_zfs_pool_are_one_file_system() {
        let mountinfo = "\
            40 26 0:40 / /tank rw,noatime shared:7 - zfs tank rw,xattr,noacl\n\
            41 40 0:41 / /tank/a rw,noatime shared:8 - zfs tank/a rw,xattr,noacl\n\
            42 26 0:42 / /disks/b rw,noatime - zfs tank/cairn/b rw,xattr,noacl\n\
            43 26 0:43 / /disks/c rw,noatime shared:9 - zfs tank2/c rw,xattr,noacl\n";
        let pools = [40, 41, 42, 43].map(|mount| pool_device(mountinfo, mount));
        assert_eq!(pools, [40, 40, 40, 43].map(|minor| Some(makedev(0, minor))));
    }
}
