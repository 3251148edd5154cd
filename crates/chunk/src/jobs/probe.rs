//! Checks each volume's disk once a second, less often while the volume is unused, and not while its disk is left to
//! sleep. A volume that has failed is closed, so that its disk can be unmounted.

use crate::{
    VolumeOpenError,
    engine::{health::VolumeFailure, watchdog::CHECK_INTERVAL},
    error::{EMFILE, ENFILE, ENOMEM},
    identity::VolumeIdentity,
    paths::VolumePaths,
    volume::{Volume, set::VolumeSet},
};
use disk::{Disk, OpenMode, can_allocate, is_full, offload};
use std::{convert::Infallible, io, path::Path, sync::Arc, time::Duration};
use tokio::task::{AbortHandle, JoinSet};

/// Bytes that must be allocatable before a volume that was out of space accepts chunks again.
const PROBE_BYTES: u64 = 4 << 20;

const WAKE_RETRY_DELAY: Duration = Duration::from_secs(30);

/// Checks every volume's disk for as long as the server runs.
pub(crate) async fn run(volumes: Arc<VolumeSet>) -> Infallible {
    let mut probes = DiskProbes::default();
    let mut round = 0u32;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        round = round.wrapping_add(1);
        for volume in volumes.all() {
            volume.tick();
            if volume.is_check_due(round) {
                probes.start(volume);
            }
        }
    }
}

/// The probes in flight: at most one per volume, so a hung disk blocks only one thread.
#[derive(Default)]
struct DiskProbes {
    tasks: JoinSet<()>,
    running: Vec<(Arc<Volume>, AbortHandle)>,
}

impl DiskProbes {
    /// Probes a volume, unless its last probe is still running.
    fn start(&mut self, volume: Arc<Volume>) {
        while self.tasks.try_join_next().is_some() {}
        self.running.retain(|(_, task)| !task.is_finished());
        let is_running = self.running.iter().any(|(other, _)| Arc::ptr_eq(other, &volume));
        if !is_running && volume.remote.is_none() && !volume.is_closed() {
            let task = self.tasks.spawn(probe(volume.clone()));
            self.running.push((volume, task));
        }
    }
}

async fn probe(volume: Arc<Volume>) {
    let (health, paths) = (volume.health(), VolumePaths::new(volume.path(), VolumePaths::DIGITS));
    if volume.activity.should_sleep() {
        volume.activity.set_asleep(true);
    } else if volume.activity.is_asleep() {
        wake(&volume, &paths).await;
    }
    check_identity(&volume).await;
    if health.failed().is_some() {
        volume.close().await;
        let path = volume.path().display();
        tracing::info!(%path, "the failed volume is closed: its disk can be unmounted");
    } else if health.is_out_of_space() {
        let (task_disk, file) =
            (volume.disk.clone(), paths.temporaries().join(crate::engine::temporaries::PROBE));
        let probed =
            offload(&*volume.disk, move || can_allocate(&*task_disk, &file, PROBE_BYTES)).await;
        if probed.is_ok_and(|has_space| has_space) {
            health.set_out_of_space(false);
        }
    }
}

/// Fails a volume that is no longer at its path, unless its disk sleeps.
pub(crate) async fn check_identity(volume: &Volume) {
    // The injected read failures of a simulated disk are meant for chunks.
    let is_real_disk = volume.remote.is_none() && volume.disk.blocks();
    if !is_real_disk || volume.activity.is_asleep() || volume.health().failed().is_some() {
        return;
    }
    let disk = volume.unwatched_disk.clone();
    let file = VolumePaths::new(volume.path(), VolumePaths::DIGITS).identity();
    let read = offload(&*volume.disk, move || VolumeIdentity::read(&*disk, &file));
    let stored_identity = volume.health().calls().probe(read).await;
    if let Some(why) = identity_fault(stored_identity, &volume.identity().identity) {
        volume.health().fail_with(why);
    }
}

/// Repeats the checks that a sleeping volume has missed. The volume counts as awake only when its disk has synced a
/// write, and the metadata nodes have acknowledged every lost chunk.
async fn wake(volume: &Arc<Volume>, paths: &VolumePaths) {
    let health = volume.health();
    if health.problem().is_some() {
        return;
    }
    let disk = volume.disk.clone();
    let identity = volume.identity().identity;
    let identity_file = paths.identity();
    let probe_file = paths.temporaries().join(crate::engine::temporaries::PROBE);
    let find_fault =
        move || match identity_fault(VolumeIdentity::read(&*disk, &identity_file), &identity) {
            Some(why) => Ok(Some(why)),
            None => sync_probe_file(&*disk, &probe_file).map(|()| None),
        };
    match offload(&*volume.disk, find_fault).await {
        Ok(None) => {}
        Ok(Some(why)) => return health.fail_with(why),
        Err(error) if is_full(&error) => {}
        Err(error) if matches!(error.raw_os_error(), Some(ENOMEM | ENFILE | EMFILE)) => return,
        Err(error) => return health.fail(format!("cannot write after its sleep: {error}")),
    }
    match volume.clone().check_files(volume.file_check_interval(), true).await {
        Ok(true) => {}
        Ok(false) => return,
        Err(error) => {
            tracing::warn!(volume = %volume.path().display(), %error, "cannot check the chunk files after a sleep");
            return tokio::time::sleep(WAKE_RETRY_DELAY).await;
        }
    }
    while health.problem().is_none() && !volume.activity.should_sleep() {
        if volume.state.lock().damaged.is_empty() {
            return volume.activity.set_asleep(false);
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// Reaches the disk itself. The page cache could serve any read.
fn sync_probe_file(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    if disk.exists(path)? {
        disk.remove_file(path)?;
    }
    let file = disk.open(path, OpenMode::CreateNew)?;
    file.write_all_at(&[io::IoSlice::new(&[0])], 0)?;
    file.sync_data()?;
    disk.remove_file(path)
}

/// Why the volume with this identity is not at its path any more.
fn identity_fault(
    stored_identity: Result<Option<VolumeIdentity>, VolumeOpenError>,
    identity: &str,
) -> Option<VolumeFailure> {
    match stored_identity {
        Ok(Some(stored)) if stored.identity == identity => None,
        Ok(Some(_)) => Some(VolumeFailure::Replaced),
        Ok(None) => Some(VolumeFailure::Missing),
        Err(VolumeOpenError::Io { source, .. }) => match source.raw_os_error() {
            Some(ENOMEM | ENFILE | EMFILE) => None,
            _ => Some(VolumeFailure::Unreadable(source)),
        },
        // One damaged file does not imply damaged chunks.
        Err(_) => None,
    }
}
