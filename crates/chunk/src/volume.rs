//! The volumes of a server. A [`Volume`] is a storage engine with its identity, health and state file.
//!
//! - `format`: creates a volume; `open`: identifies and opens one; `startup` opens all of them concurrently.
//! - `set`: the volumes that the server serves, and those that failed to open.
//! - `generation`: fencing between the generations of a restored cluster.
//! - `verify`: verifies a whole chunk; `missing`: detects and reports lost chunk files.
//! - `activity`: lets an unused disk sleep; `wipe`: erases a volume.
//! - `pacing`: keeps rebuilds from delaying uploads.

mod activity;
mod format;
pub(crate) mod generation;
mod missing;
pub(crate) mod open;
mod pacing;
pub(crate) mod set;
pub(crate) mod startup;
pub(crate) mod verify;
pub(crate) mod wipe;

use crate::{
    VolumeConfig, VolumeError, VolumeOpenError,
    engine::{
        StorageEngine,
        health::HealthMonitor,
        remote::{MAX_UPLOADS, RemoteEngine},
    },
    identity::VolumeIdentity,
    paths::VolumePaths,
    state_file::VolumeStateFile,
};
use disk::{Disk, DiskSpace, is_full, offload};
use model::{ClusterId, Drive, Location, VolumeId};
use parking_lot::{Mutex, RwLock};
use std::{path::Path, sync::Arc, time::Duration};
use tokio::time::timeout;
use transport::{AccountTag, Budget, Permit, Tenant};
use work::WorkMeter;

/// The timeout for querying a volume's space.
pub(crate) const SPACE_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a heartbeat waits for a volume to save its ID.
const SAVE_ID_TIMEOUT: Duration = Duration::from_secs(2);

/// A volume that is served.
pub struct Volume {
    /// The settings at the time of opening.
    pub(crate) config: VolumeConfig,
    /// A reload changes it without closing the volume.
    pub(crate) location: Mutex<Location>,
    /// The remote engine, if this is a remote volume.
    pub(crate) remote: Option<RemoteEngine>,
    pub(crate) disk: Arc<dyn Disk>,
    /// For reads that the page cache serves. On `disk` they would count as progress, and hide hung reads.
    pub(crate) unwatched_disk: Arc<dyn Disk>,
    identity: Arc<RwLock<VolumeIdentity>>,
    engine: Arc<dyn StorageEngine>,
    health: Arc<HealthMonitor>,
    /// The disk's device, model and serial number at the time of opening.
    pub(crate) drive: Drive,
    /// The whole disks below the volume; none if it is remote.
    pub(crate) disks: std::collections::BTreeSet<String>,
    pub(crate) state: Mutex<VolumeStateFile>,
    save_lock: Arc<tokio::sync::Mutex<()>>,
    /// When the metadata nodes last confirmed the volume's ID.
    pub(crate) id_confirmed_at: Mutex<Option<tokio::time::Instant>>,
    pub(crate) scrub_meter: WorkMeter,
    pub(crate) activity: activity::Activity,
    pub(crate) rebuild_pacer: Arc<pacing::RebuildPacer>,
    /// Limits the concurrent uploads of a remote volume.
    uploads: Budget,
    /// The start of the last complete check of the chunk files. Locked during a check.
    pub(crate) files_checked_at: Arc<tokio::sync::Mutex<Option<tokio::time::Instant>>>,
    /// Until when somebody waits for such a check.
    pub(crate) files_awaited_until: Mutex<Option<tokio::time::Instant>>,
    /// The file lock that keeps other processes out of the volume.
    lock: Mutex<Option<Box<dyn Send + Sync>>>,
}

impl Volume {
    /// The volume's directory.
    pub fn path(&self) -> &Path {
        &self.config.path
    }

    /// The volume's disk, unless the volume is remote. A call that hangs there takes the volume down.
    pub fn local_disk(&self) -> Option<&Arc<dyn Disk>> {
        self.remote.is_none().then_some(&self.disk)
    }

    /// The problem of a remote volume, if any.
    pub(crate) fn remote_problem(&self) -> Option<String> {
        self.remote.as_ref()?.problem()
    }

    /// Admits the upload of a chunk. A remote volume limits concurrent uploads, and one account gets half of
    /// them.
    pub(crate) fn admit_upload(&self, account: AccountTag) -> Result<Option<Permit>, VolumeError> {
        if self.remote.is_none() {
            return Ok(None);
        }
        let overloaded =
            || VolumeError::TooManyRequests { path: self.path().into(), limit: MAX_UPLOADS / 2 };
        self.uploads.try_acquire(Tenant::account(account), 1).map(Some).ok_or_else(overloaded)
    }

    /// The volume's failure domains.
    pub fn location(&self) -> Location {
        self.location.lock().clone()
    }

    pub fn identity(&self) -> VolumeIdentity {
        self.identity.read().clone()
    }

    /// The volume's ID, once registered.
    pub fn id(&self) -> Option<VolumeId> {
        self.identity.read().id
    }

    pub fn health(&self) -> &Arc<HealthMonitor> {
        &self.health
    }

    /// The storage engine, unless the volume has failed.
    pub fn engine(&self) -> Result<&Arc<dyn StorageEngine>, VolumeError> {
        self.health.check()?;
        Ok(&self.engine)
    }

    /// The volume's space; `None` if the volume has failed or the query times out.
    pub async fn space(&self) -> Option<DiskSpace> {
        let _in_flight = self.health.admit().ok()?;
        timeout(SPACE_TIMEOUT, self.engine.space()).await.ok()?.ok()
    }

    /// The device number of the volume's file system, if that is known.
    pub(crate) fn file_system(&self) -> Option<&str> {
        Some(self.drive.device.as_str()).filter(|device| !device.is_empty())
    }

    /// Checks the disk's progress, and closes expired cached files. Called once a second.
    pub(crate) fn tick(&self) {
        self.health.check_progress(|| self.unwatched_disk.device_counters(&self.drive.device));
        self.engine.close_expired_files();
    }

    /// Whether a loop with one round a second checks this volume in a round.
    pub(crate) fn is_check_due(&self, round: u32) -> bool {
        round.is_multiple_of(self.activity.rounds_per_check()) || self.health.warning().is_some()
    }

    /// The number of chunks, as far as known.
    pub fn chunks(&self) -> u64 {
        self.engine.chunks()
    }

    /// Stores the volume's ID and cluster in its identity file.
    ///
    /// # Errors
    /// The disk is full, the write times out, or the volume has failed.
    pub async fn assign_id(&self, id: VolumeId, cluster: ClusterId) -> Result<(), VolumeError> {
        *self.id_confirmed_at.lock() = Some(tokio::time::Instant::now());
        let before = self.identity();
        let assigned = VolumeIdentity { id: Some(id), cluster: Some(cluster), ..before.clone() };
        self.remote
            .iter()
            .for_each(|remote| remote.start_lease(assigned.clone(), self.state.lock().era));
        if assigned == before {
            return Ok(());
        }
        self.health.check()?;
        if let Some(old) = before.id.filter(|old| *old != id) {
            let path = self.config.path.display();
            tracing::warn!(%path, %old, new = %id, "the metadata nodes assigned the volume a new ID");
        }
        let file = VolumePaths::new(&self.config.path, assigned.fan_out_digits).identity();
        let (disk, identity) = (self.disk.clone(), self.identity.clone());
        let write = async {
            let guard = self.save_lock.clone().lock_owned().await;
            // A write that finishes after the timeout still counts, so the retry has nothing to do.
            offload(&*self.disk, move || {
                let _guard = guard;
                assigned.write(&*disk, &file).map(|()| *identity.write() = assigned)
            })
            .await
        };
        let hung_error = |_| VolumeError::Hangs { path: self.config.path.clone() };
        match timeout(SAVE_ID_TIMEOUT, write).await.map_err(hung_error)? {
            Ok(()) => Ok(()),
            // The old file is intact, and space may become free later.
            Err(VolumeOpenError::Io { action, path, source }) if is_full(&source) => {
                Err(VolumeError::OutOfSpace { action, path, source })
            }
            Err(error) => {
                let source = std::error::Error::source(&error).map(ToString::to_string);
                self.health.fail(format!("{error}: {}", source.unwrap_or_default()));
                self.health.check()
            }
        }
    }

    /// Records that the metadata nodes know this start, so that the next start can reveal metadata that does not.
    pub(crate) async fn note_registered(&self) {
        let was_unregistered = std::mem::take(&mut self.state.lock().unregistered);
        if was_unregistered {
            // A slow disk must not hold up the heartbeats. The next save of the state file catches up.
            let _ = timeout(SAVE_ID_TIMEOUT, self.save_state()).await;
        }
    }

    /// Writes the state file, and returns whether that succeeded. After a failure, the next start scrubs some
    /// chunks again.
    pub(crate) async fn save_state(&self) -> bool {
        let guard = self.save_lock.clone().lock_owned().await;
        let (disk, state) = (self.disk.clone(), self.state.lock().clone());
        let file = VolumePaths::new(&self.config.path, VolumePaths::DIGITS).state_file();
        // Hold the lock until the write finishes, even if the caller has stopped waiting.
        let (saved, _guard) =
            offload(&*self.disk, move || (state.write(&*disk, &file), guard)).await;
        let path = self.config.path.display();
        saved
            .inspect_err(
                |error| tracing::warn!(%path, %error, "cannot save the volume's state file"),
            )
            .is_ok()
    }

    /// Whether the volume has closed all its files.
    pub(crate) fn is_closed(&self) -> bool {
        self.lock.lock().is_none()
    }

    /// Closes the volume cleanly, and releases its lock.
    pub async fn close(&self) {
        self.engine.close().await;
        self.health.close();
        self.lock.lock().take();
    }
}
