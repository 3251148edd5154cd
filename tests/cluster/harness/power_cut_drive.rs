//! A drive with a volatile write cache, for tests that cut the power.
//!
//! There are two nested file systems on loop devices. Daemons keep their data on the upper one, whose device is a file
//! on the lower one. That file's page cache acts as the drive's volatile cache: writes of the upper file system stay
//! there until it flushes its device.
//!
//! A power cut shuts the lower file system down without flushing its journal or anything else (`FS_IOC_SHUTDOWN` with
//! `NOLOGFLUSH`, which is `xfs_io -x -c shutdown` without `-f`). That loses everything that was not synced through both
//! layers: dirty pages, the upper file system's open journal transaction, and its unflushed writes to the drive. The
//! usual method, shutting down the daemons' own file system, would keep the last of these.
//!
//! Before the cut, random parts of the cache are written out, as a real drive may do.

use super::{Scene, eventually, program, tested_binary};
use rand::RngExt;
use std::{
    fs::{File, OpenOptions},
    io::Write,
    num::NonZeroU64,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

/// Size of the drive.
const DRIVE_BYTES: u64 = 768 << 20;

/// Size of the lower file system: the drive, plus its own journal and metadata.
const LOWER_BYTES: u64 = DRIVE_BYTES + (192 << 20);

/// The number of cache ranges that are written out before a cut, and their maximum size.
const PIECES: usize = 48;
const PIECE_BYTES: u64 = 512 << 10;

/// How long a file system may be busy after its last user was killed.
const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(20);

/// The file system that the daemons use.
#[derive(Debug, Clone, Copy)]
pub enum DriveFormat {
    /// ext4 with default options.
    Ext4,
    /// XFS with default options.
    Xfs,
    /// ext4 that never flushes its device, so nothing on it is durable.
    Ext4WithoutFlush,
}

/// A drive and the file system on it. Both layers are unmounted on drop. The test needs `"mounts"`.
pub struct PowerCutDrive {
    image: PathBuf,
    lower: PathBuf,
    upper: PathBuf,
    format: DriveFormat,
}

impl PowerCutDrive {
    /// Creates and mounts a drive.
    #[track_caller]
    pub fn new(scene: &Scene, format: DriveFormat) -> Self {
        let drive = Self {
            image: scene.path("drive.img"),
            lower: scene.path("lower"),
            upper: scene.path("upper"),
            format,
        };
        for dir in [&drive.lower, &drive.upper] {
            std::fs::create_dir(dir).unwrap();
        }
        File::create(&drive.image).unwrap().set_len(LOWER_BYTES).unwrap();
        run("mkfs.ext4", &["-q", "-F", "-m", "0", path_str(&drive.image)]);
        drive.mount_lower();
        // Allocate every block in advance, so that one part of the cache can become durable without the rest.
        let mut medium = File::create(drive.backing_file()).unwrap();
        let zeros = vec![0; 1 << 20];
        (0..DRIVE_BYTES >> 20).for_each(|_| medium.write_all(&zeros).unwrap());
        medium.sync_all().unwrap();
        drop(medium);
        let medium = drive.backing_file();
        match format {
            DriveFormat::Xfs => run("mkfs.xfs", &["-q", "-K", path_str(&medium)]),
            _ => run("mkfs.ext4", &["-q", "-F", "-E", "nodiscard", path_str(&medium)]),
        }
        run("sync", &["-f", path_str(&medium)]);
        drive.mount_upper().unwrap();
        drive
    }

    /// The mount point of the daemons' file system.
    pub fn path(&self) -> &Path {
        &self.upper
    }

    /// A command for the binary, to which the drive looks like a hard disk. Cairn takes every loop device for flash, so
    /// the process gets a `/sys/dev/block` of its own. It keeps no mount of another test busy.
    pub fn command_on_hard_disk(&self) -> Command {
        const SCRIPT: &str = r#"
            findmnt -rno TARGET | grep /cairn-cluster- | grep -v "^${DRIVE%/*}/" | xargs -r -n 1 umount -l
            set -e
            mount -t tmpfs none /sys/dev/block
            mkdir -p /sys/dev/block/sda/queue
            echo 1 >/sys/dev/block/sda/queue/rotational
            ln -s sda "/sys/dev/block/$(mountpoint -d "$DRIVE")"
            exec "$0" "$@"
        "#;
        let mut command = program(Path::new("unshare"));
        command.args(["--mount", "sh", "-c", SCRIPT, tested_binary()]).env("DRIVE", &self.upper);
        command
    }

    /// The file that backs the drive.
    fn backing_file(&self) -> PathBuf {
        self.lower.join("medium")
    }

    /// Cuts the power. Processes that still run get I/O errors from now on.
    #[track_caller]
    pub fn cut(&self) {
        self.write_out_some();
        run("xfs_io", &["-x", "-c", "shutdown", path_str(&self.lower)]);
    }

    /// Writes random ranges of the cache to the drive.
    fn write_out_some(&self) {
        let medium = OpenOptions::new().read(true).write(true).open(self.backing_file()).unwrap();
        let mut rng = rand::rng();
        for _ in 0..PIECES {
            let from = rng.random_range(0..DRIVE_BYTES);
            let bytes = NonZeroU64::new(rng.random_range(1..PIECE_BYTES));
            // Starts to write out the dirty pages of the range.
            rustix::fs::fadvise(&medium, from, bytes, rustix::fs::Advice::DontNeed).unwrap();
        }
    }

    /// Restores the power, once no process uses the drive. Returns an error if its file system cannot be mounted.
    #[track_caller]
    pub fn restore(&self) -> Result<(), String> {
        self.unmount(&self.upper);
        self.unmount(&self.lower);
        self.mount_lower();
        self.mount_upper()
    }

    #[track_caller]
    fn unmount(&self, dir: &Path) {
        eventually("the file system is unmounted", UNMOUNT_TIMEOUT, || {
            Command::new("umount").arg(dir).output().unwrap().status.success().then_some(())
        });
    }

    #[track_caller]
    fn mount_lower(&self) {
        run("mount", &["-o", "loop", path_str(&self.image), path_str(&self.lower)]);
    }

    fn mount_upper(&self) -> Result<(), String> {
        let options = match self.format {
            DriveFormat::Ext4 | DriveFormat::Xfs => "loop",
            DriveFormat::Ext4WithoutFlush => "loop,barrier=0",
        };
        try_run("mount", &["-o", options, path_str(&self.backing_file()), path_str(&self.upper)])
    }
}

impl Drop for PowerCutDrive {
    fn drop(&mut self) {
        for dir in [&self.upper, &self.lower] {
            // After a failed test, files may still be open, so unmount lazily.
            if let Err(reason) = try_run("umount", &["-l", path_str(dir)]) {
                eprintln!("{reason}");
            }
        }
    }
}

pub(super) fn path_str(path: &Path) -> &str {
    path.to_str().unwrap()
}

pub(super) fn try_run(program: &str, arguments: &[&str]) -> Result<(), String> {
    let reason = match Command::new(program).args(arguments).output() {
        Ok(output) if output.status.success() => return Ok(()),
        Ok(output) => String::from_utf8_lossy(&output.stderr).into_owned(),
        Err(error) => error.to_string(),
    };
    Err(format!("{program} {} failed: {reason}", arguments.join(" ")))
}

#[track_caller]
pub(super) fn run(program: &str, arguments: &[&str]) {
    if let Err(reason) = try_run(program, arguments) {
        panic!("{reason}\nthis test needs root and loop devices; tests/run skips it without them");
    }
}
