//! The disk of the volumes, whose free space a test can set. Until then it is half full, whatever the real disk is.

use disk::{DirEntry, Disk, DiskSpace, File, FileSize, OpenMode, OsDisk};
use parking_lot::Mutex;
use std::{io, path::Path, sync::Arc};

#[derive(Default)]
pub struct VolumeDisk(Mutex<Option<DiskSpace>>);

impl VolumeDisk {
    /// Sets the free space, out of a total of 1 GiB. The reserve of such a volume is 64 MiB.
    pub fn set_free(&self, free: u64) {
        *self.0.lock() = Some(DiskSpace { total: 1 << 30, free, read_only: false, inodes: None });
    }
}

impl Disk for VolumeDisk {
    fn space(&self, _: &Path) -> io::Result<DiskSpace> {
        let half_full = DiskSpace { total: 1 << 40, free: 1 << 39, read_only: false, inodes: None };
        Ok(self.0.lock().unwrap_or(half_full))
    }
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        OsDisk.open(path, mode)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        OsDisk.rename(from, to)
    }
    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        OsDisk.rename_new(from, to)
    }
    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        OsDisk.hard_link(from, to)
    }
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        OsDisk.remove_file(path)
    }
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        OsDisk.create_dir(path)
    }
    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        OsDisk.create_dir_all(path)
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        OsDisk.sync_dir(path)
    }
    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        OsDisk.read_dir(path)
    }
    fn file_size(&self, path: &Path) -> io::Result<FileSize> {
        OsDisk.file_size(path)
    }
    fn exists(&self, path: &Path) -> io::Result<bool> {
        OsDisk.exists(path)
    }
    /// A stopped server stays in memory, and would lock out its successor.
    fn lock(&self, _: &Path) -> io::Result<Box<dyn Send + Sync>> {
        Ok(Box::new(()))
    }
    fn blocks(&self) -> bool {
        true
    }
}
