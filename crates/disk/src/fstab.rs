//! Finds the mount points of `/etc/fstab` at which nothing is mounted.

use crate::mounts::{mount_points, unescape};
use std::path::{Path, PathBuf};

/// A path lies below a mount point whose file system is missing, so its files would land on another disk.
#[derive(Debug, thiserror::Error)]
#[error(
    "nothing is created at {path}, because /etc/fstab names {mount_point}, which is not mounted: mount it, or \
     remove its line from /etc/fstab"
)]
pub struct NotMounted {
    /// The path that was checked.
    pub path: PathBuf,
    /// The mount point, as `/etc/fstab` has it.
    pub mount_point: PathBuf,
}

pub(crate) fn check(fstab: &str, mountinfo: &str, path: &Path) -> Result<(), NotMounted> {
    // Without `/proc`, nothing is known.
    if mountinfo.is_empty() {
        return Ok(());
    }
    let mounted = mount_points(mountinfo);
    let resolved = resolve(path);
    let holders = Vec::from_iter(mounted.iter().filter(|point| resolved.starts_with(point)));
    let is_missing = |point: &PathBuf| {
        let point = resolve(point);
        resolved.starts_with(&point) && !holders.iter().any(|holder| holder.starts_with(&point))
    };
    // Resolving the path of a mounted file system could wait for a dead server.
    let mut candidates = declared_points(fstab).filter(|point| !mounted.contains(point));
    match candidates.find(is_missing) {
        Some(mount_point) => Err(NotMounted { path: path.to_owned(), mount_point }),
        None => Ok(()),
    }
}

/// The mount points that change where files go. The root is left out, because a chroot has no mount for it.
fn declared_points(fstab: &str) -> impl Iterator<Item = PathBuf> {
    fstab.lines().filter_map(|line| {
        let mut fields = line.split_whitespace();
        let source = fields.next().filter(|source| !source.starts_with('#'))?;
        let point = unescape(fields.next()?);
        let is_file_system = !matches!(fields.next(), Some("swap" | "ignore"));
        let is_below_root = point.is_absolute() && point != Path::new("/");
        (is_file_system && is_below_root && point != unescape(source)).then_some(point)
    })
}

/// The absolute path without symbolic links, as far as it exists.
fn resolve(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let resolved = path.ancestors().find_map(|ancestor| {
        Some(ancestor.canonicalize().ok()?.join(path.strip_prefix(ancestor).ok()?))
    });
    resolved.unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MOUNTINFO: &str = "\
        20 1 8:1 / / rw - ext4 /dev/sda1 rw\n\
        21 20 8:17 / /disks/mounted rw - ext4 /dev/sdb1 rw\n\
        22 20 8:1 /disks/sandboxed /disks/sandboxed rw - ext4 /dev/sda1 rw\n\
        23 21 8:17 / /disks/mounted rw - ext4 /dev/sdb1 rw\n\
        24 20 8:1 /srv/real /disks/bound rw - ext4 /dev/sda1 rw\n\
        25 20 8:33 / /pool/inner rw - ext4 /dev/sdc1 rw\n\
        26 20 0:40 / /disks/auto rw - autofs systemd-1 rw\n";

    fn missing(fstab: &str, path: impl AsRef<Path>) -> Option<PathBuf> {
        check(fstab, MOUNTINFO, path.as_ref()).err().map(|error| error.mount_point)
    }

    #[test]
    fn a_path_needs_the_mounts_above_it() {
        let fstab = "\
            UUID=1 / ext4 defaults 0 1\n\
            /swapfile /disks/swap swap sw 0 0\n\
            # UUID=2 /disks/old ext4 defaults\n\
            #UUID=2 /disks/old ext4 defaults\n\
            UUID=3 /disks/mounted/ ext4 nofail 0 2\n\
            UUID=4\t/disks/away ext4 noauto\n\
            UUID=5 /disks/sandboxed ext4 nofail\n\
            UUID=6 /disks/my\\040disk ext4 nofail\n\
            /srv/real /disks/bound none bind\n\
            /disks/same /disks/same none bind,nosuid\n\
            UUID=7 /pool ext4 nofail\n\
            UUID=8 /disks/auto ext4 x-systemd.automount\n";
        for name in ["swap", "old", "mounted", "away2", "bound", "same", "auto"] {
            assert_eq!(missing(fstab, format!("/disks/{name}/cairn")), None, "{name}");
        }
        assert_eq!(missing(fstab, "/pool/inner/cairn"), None);
        for point in ["/disks/away", "/disks/sandboxed", "/disks/my disk", "/pool"] {
            assert_eq!(missing(fstab, point), Some(point.into()));
            assert_eq!(missing(fstab, format!("{point}/deep/cairn")), Some(point.into()));
        }
        assert!(check(fstab, "", Path::new("/disks/away")).is_ok());
    }

    #[test]
    fn symbolic_links_hide_no_mount_point() {
        let dir = tempfile::tempdir().unwrap();
        let [real, link] = ["real", "link"].map(|name| dir.path().join(name));
        std::fs::create_dir(&real).unwrap();
        std::os::unix::fs::symlink(&real, &link).unwrap();
        for (named, used) in [(&real, &link), (&link, &real)] {
            let fstab = format!("UUID=1 {} ext4 nofail", named.display());
            assert_eq!(missing(&fstab, used.join("cairn")).as_ref(), Some(named));
        }
    }
}
