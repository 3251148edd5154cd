//! Ballast: files that reserve bytes and inodes for when the disk is full.
//!
//! The node's reserve of free space restricts only Cairn, and does not account for user and group quotas. When other
//! programs or a quota have used up the space, the node deletes these files. It can then start, and accept the deletes
//! that free more.

use super::{MIN_FREE_INODES, RESERVE_INODES, min_free_bytes};
use crate::Config;
use diagnosis::DiskStatus;
use disk::{Disk, OpenMode, can_allocate, is_full, offload};
use std::{
    io,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

/// The number of files. The first one has all the bytes.
const FILES: u64 = 256;

/// Bytes that a quota must still allow beside the ballast.
const PROBE_BYTES: u64 = 4 << 20;

/// The size of each write that fills the ballast.
const WRITE_BYTES: u64 = 1 << 20;

/// The pause between attempts to write the log on a full disk.
const FULL_DISK_PAUSE: Duration = Duration::from_millis(200);

/// The ballast of a data directory. Cheap to clone.
#[derive(Clone)]
pub struct Ballast {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    reserve_bytes: u64,
    is_over_quota: Arc<AtomicBool>,
    /// Held while the files are changed.
    lock: Arc<tokio::sync::Mutex<()>>,
    /// Held while space is sought for a sync.
    sync_lock: Arc<parking_lot::Mutex<()>>,
}

impl Ballast {
    /// The ballast's subdirectory in a data directory.
    pub const DIR: &str = "ballast";

    /// The ballast's size: 1.5 times the space that a node needs to accept deletes.
    pub(super) fn bytes(reserve_bytes: u64) -> u64 {
        min_free_bytes(reserve_bytes) / 2 * 3
    }

    /// Opens the ballast of a starting node, if the node is configured to keep one. On a full disk the files are
    /// deleted now. So are files that reserve nothing, which are then created again.
    pub async fn open(config: &Config, disk: Arc<dyn Disk>) -> Option<Self> {
        if !config.keeps_ballast {
            return None;
        }
        let ballast = Self {
            disk,
            dir: config.data_dir.join(Self::DIR),
            reserve_bytes: config.reserve_bytes,
            is_over_quota: Arc::default(),
            lock: Arc::default(),
            sync_lock: Arc::default(),
        };
        let check = |opened: &Self| {
            if !opened.disk.exists(&opened.dir)? {
                return Ok(());
            }
            opened.delete_if_needed()?;
            if opened.is_sparse() { opened.delete() } else { Ok(()) }
        };
        ballast.run(check).await;
        Some(ballast)
    }

    /// Whether the last allocation failed although the file system reported free space.
    pub(super) fn is_over_quota(&self) -> bool {
        self.is_over_quota.load(Ordering::Relaxed)
    }

    /// Creates the files if there is space. On a full disk, deletes them only if the node `is_busy`, that is, has
    /// changes to write. If they were deleted sooner, a program that is still filling the disk would take the freed
    /// space before the node needs it.
    pub(super) async fn maintain(&self, is_busy: bool) {
        self.run(move |ballast| {
            let is_complete = ballast.disk.exists(&ballast.file(FILES - 1))?;
            if !is_complete {
                ballast.create_if_possible()
            } else if is_busy {
                ballast.delete_if_needed()
            } else {
                Ok(())
            }
        })
        .await;
    }

    /// Runs blocking work on the files, one piece at a time, and logs its failure.
    async fn run(&self, work: impl FnOnce(&Self) -> io::Result<()> + Send + 'static) {
        let this = self.clone();
        let lock = self.lock.clone().lock_owned().await;
        // The lock is held until the work finishes, even if the caller has gone.
        let (result, _guard) = offload(&*self.disk, move || (work(&this), lock)).await;
        if let Err(error) = result {
            tracing::warn!(%error, path = %self.dir.display(), "cannot create or delete the ballast files");
        }
    }

    fn file(&self, number: u64) -> PathBuf {
        self.dir.join(number.to_string())
    }

    /// Whether the file system reports at least these free bytes and inodes.
    fn has_free(&self, bytes: u64, inodes: u64) -> io::Result<bool> {
        let space = self.disk.space(self.dir.parent().unwrap_or(&self.dir))?;
        Ok(space.free >= bytes && space.inodes.is_none_or(|counts| counts.free >= inodes))
    }

    /// Whether a small file can be allocated. Only that reveals an exhausted quota.
    fn passes_probe(&self) -> io::Result<bool> {
        let bytes = PROBE_BYTES.min(min_free_bytes(self.reserve_bytes));
        can_allocate(&*self.disk, &self.dir.join("probe"), bytes)
    }

    /// Whether the first file lacks most of its blocks: release 0.4 wrote no bytes, and a power cut can lose them.
    fn is_sparse(&self) -> bool {
        self.disk.file_size(&self.file(0)).is_ok_and(|size| size.allocated < size.length / 2)
    }

    /// ZFS and some network file systems reserve nothing for an allocation, and may compress or deduplicate what is
    /// written. So the file gets bytes that look random.
    fn create_first_file(&self, bytes: u64) -> io::Result<()> {
        let path = self.file(0);
        let file = self.disk.open(&path, OpenMode::CreateNew)?;
        file.allocate(bytes)?;
        let seed = path.as_os_str().as_encoded_bytes();
        let mut random = blake3::Hasher::new().update(seed).finalize_xof();
        let mut buffer = vec![0; WRITE_BYTES as usize];
        for offset in (0..bytes).step_by(WRITE_BYTES as usize) {
            let part = &mut buffer[..WRITE_BYTES.min(bytes - offset) as usize];
            random.fill(part);
            file.write_all_at(&[io::IoSlice::new(part)], offset)?;
        }
        Ok(())
    }

    fn delete_if_needed(&self) -> io::Result<()> {
        if self.has_free(min_free_bytes(self.reserve_bytes), MIN_FREE_INODES)? {
            if self.passes_probe()? {
                return Ok(());
            }
            self.is_over_quota.store(true, Ordering::Relaxed);
        }
        self.release()
    }

    /// Blocks after a write to the log has found the disk full, and returns whether to repeat that write. A file system
    /// that copies on write needs new blocks even within an allocated segment, so there the log waits for space.
    pub(super) fn make_space_for_log(&self, failures: u64) -> bool {
        if failures == 1 {
            self.release_for_write();
            return true;
        }
        if !self.disk.copies_on_write(self.dir.parent().unwrap_or(&self.dir)) {
            return false;
        }
        if failures == 2 {
            tracing::error!(
                "the metadata disk is full, so no changes are accepted: delete other files on that file system"
            );
        }
        std::thread::sleep(FULL_DISK_PAUSE);
        true
    }

    /// Whether a state store can write `bytes`. Deletes the ballast if that is needed, and blocks.
    pub fn make_space_for_sync(&self, bytes: u64) -> bool {
        let _one_probe = self.sync_lock.lock();
        let fits = || {
            // The log and the other stores write meanwhile.
            let margin = min_free_bytes(self.reserve_bytes) / 2;
            // A check that fails for another reason must not hold the sync back.
            self.has_free(bytes + margin, MIN_FREE_INODES / 2).unwrap_or(true)
                && can_allocate(&*self.disk, &self.dir.join("sync-probe"), bytes).unwrap_or(true)
        };
        if fits() {
            return true;
        }
        if !self.disk.exists(&self.file(0)).unwrap_or(false) {
            return false;
        }
        self.release_for_write();
        fits()
    }

    fn release_for_write(&self) {
        if let Err(error) = self.release() {
            tracing::warn!(%error, path = %self.dir.display(), "cannot delete the ballast files");
        }
    }

    fn release(&self) -> io::Result<()> {
        tracing::warn!(path = %self.dir.display(), "the metadata disk is full: deleting the ballast files to free emergency space");
        self.delete()
    }

    fn delete(&self) -> io::Result<()> {
        if !self.disk.exists(&self.dir)? {
            return Ok(());
        }
        for entry in self.disk.read_dir(&self.dir)? {
            if !disk::is_foreign(&entry.name) && !entry.is_dir {
                match self.disk.remove_file(&self.dir.join(entry.name)) {
                    // The log and the state stores delete the files too, and cannot wait for the lock.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    removed => removed?,
                }
            }
        }
        // A file system with a journal reuses blocks only after a commit.
        self.disk.sync_dir(&self.dir)
    }

    fn create_if_possible(&self) -> io::Result<()> {
        let bytes = Self::bytes(self.reserve_bytes);
        let needed = DiskStatus::resumes_at(self.reserve_bytes).saturating_add(bytes);
        if !self.has_free(needed, DiskStatus::resumes_at(RESERVE_INODES) + FILES)? {
            self.is_over_quota.store(false, Ordering::Relaxed);
            return Ok(());
        }
        let create = || {
            self.delete()?;
            self.disk.create_dir_all(&self.dir)?;
            self.create_first_file(bytes.max(1))?;
            for number in 1..FILES {
                self.disk.open(&self.file(number), OpenMode::CreateNew)?;
            }
            self.passes_probe()
        };
        let fits = match create() {
            Ok(has_passed_probe) => has_passed_probe,
            Err(error) if is_full(&error) => false,
            Err(error) => return Err(error),
        };
        self.is_over_quota.store(!fits, Ordering::Relaxed);
        if fits { Ok(()) } else { self.delete() }
    }
}
