//! A small file system for one test, which can be filled, frozen or made to fail.

use super::{
    Scene, eventually,
    power_cut_drive::{path_str, run, try_run},
};
use std::{
    fs::File,
    path::{Path, PathBuf},
    time::Duration,
};

/// An ext4 on a loop device, or a tmpfs. It is unmounted on drop. The test needs `"mounts"`.
pub struct TestMount {
    path: PathBuf,
}

impl TestMount {
    /// Mounts a new ext4 of `mib` MiB.
    #[track_caller]
    pub fn new(scene: &Scene, name: &str, mib: u64) -> Self {
        let (image, path) = (scene.path(format!("{name}.img")), scene.path(name));
        // The loop device of an earlier disk at this path may still have its image open.
        let _ = std::fs::remove_file(&image);
        File::create(&image).unwrap().set_len(mib << 20).unwrap();
        run("mkfs.ext4", &["-q", "-F", "-m", "0", path_str(&image)]);
        std::fs::create_dir_all(&path).unwrap();
        run("mount", &["-o", "loop", path_str(&image), path_str(&path)]);
        Self { path }
    }

    /// Mounts a tmpfs with these options.
    #[track_caller]
    pub fn tmpfs(scene: &Scene, name: &str, options: &str) -> Self {
        let path = scene.path(name);
        std::fs::create_dir(&path).unwrap();
        run("mount", &["-t", "tmpfs", "-o", options, "none", path_str(&path)]);
        Self { path }
    }

    /// Makes all further I/O fail, as on a dead disk.
    #[track_caller]
    pub fn kill(&self) {
        run("xfs_io", &["-x", "-c", "shutdown", path_str(&self.path)]);
    }

    /// Unmounts the file system as soon as no process has a file open on it.
    #[track_caller]
    pub fn unmount(mut self) {
        eventually("the disk is not busy", Duration::from_secs(60), || {
            try_run("umount", &[path_str(&self.path)]).ok()
        });
        self.path.clear();
    }

    /// The mount point.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Blocks all writes, as on a hung disk, until the guard is dropped.
    #[track_caller]
    pub fn freeze(&self) -> FreezeGuard {
        run("fsfreeze", &["--freeze", path_str(&self.path)]);
        FreezeGuard(self.path.clone())
    }
}

impl Drop for TestMount {
    fn drop(&mut self) {
        if self.path.as_os_str().is_empty() {
            return;
        }
        // After a failed test, files may still be open, so unmount lazily.
        if let Err(error) = try_run("umount", &["-l", path_str(&self.path)]) {
            eprintln!("{error}");
        }
    }
}

/// Unfreezes a file system on drop.
pub struct FreezeGuard(PathBuf);

impl Drop for FreezeGuard {
    fn drop(&mut self) {
        if let Err(error) = try_run("fsfreeze", &["--unfreeze", path_str(&self.0)]) {
            eprintln!("{error}");
        }
    }
}
