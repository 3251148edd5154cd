//! Saves what the volumes remember of the metadata's logs, so that a rollback of the metadata shows after a restart.

use crate::volume::Volume;
use std::{collections::VecDeque, sync::Arc, time::Duration};
use tokio::{
    task::JoinHandle,
    time::{Instant, timeout},
};

/// The time between two saves of a server. A rollback by less than this may stay unnoticed.
const SAVE_INTERVAL: Duration = Duration::from_secs(3);

/// How long after its last chunk an upload is expected to be committed.
const COMMIT_TIME: Duration = Duration::from_secs(15);

/// How long a shutdown waits for the last save.
const LAST_SAVE_TIMEOUT: Duration = Duration::from_secs(1);

/// Saves the state file of one volume at a time, and only of a volume whose chunks have just changed. So the cost does
/// not grow with the volumes, and no sleeping disk wakes. One volume suffices to show a rollback.
#[derive(Default)]
pub(super) struct CommittedSaver {
    /// The volume whose turn it is comes first.
    volumes: VecDeque<WatchedVolume>,
    last_save: Option<(Instant, JoinHandle<bool>)>,
    /// What the last save wrote.
    saved: Vec<crate::CommittedEntry>,
}

struct WatchedVolume {
    volume: Arc<Volume>,
    chunks: u64,
    changed_at: Option<Instant>,
}

impl CommittedSaver {
    pub(super) fn watch(&mut self, volumes: &[Arc<Volume>]) {
        let is_served = |known: &WatchedVolume| volumes.iter().any(|it| known.is(it));
        self.volumes.retain(is_served);
        for volume in volumes {
            if !self.volumes.iter().any(|known| known.is(volume)) {
                let chunks = volume.chunks();
                self.volumes.push_back(WatchedVolume {
                    volume: volume.clone(),
                    chunks,
                    changed_at: None,
                });
            }
        }
    }

    /// Call after each heartbeat. Does not wait for the disk.
    pub(super) fn save_if_due(&mut self) {
        self.note_changes();
        if self.last_save.as_ref().is_none_or(|(at, _)| at.elapsed() >= SAVE_INTERVAL) {
            self.begin_save();
        }
    }

    pub(super) async fn save_at_shutdown(&mut self) {
        self.note_changes();
        self.begin_save();
        if let Some((_, saving)) = self.last_save.take() {
            let _ = timeout(LAST_SAVE_TIMEOUT, saving).await;
        }
    }

    fn note_changes(&mut self) {
        for watched in &mut self.volumes {
            let chunks = watched.volume.chunks();
            if chunks != watched.chunks {
                watched.chunks = chunks;
                watched.changed_at = Some(Instant::now());
            }
        }
    }

    fn begin_save(&mut self) {
        let Some(turn) = self.volumes.iter().position(WatchedVolume::is_in_use) else { return };
        let volume = self.volumes[turn].volume.clone();
        let committed = volume.state.lock().committed.clone();
        if committed == self.saved {
            return;
        }
        self.saved = committed;
        self.volumes.rotate_left(turn + 1);
        let saving = tokio::spawn(async move { volume.save_state().await });
        self.last_save = Some((Instant::now(), saving));
    }
}

impl WatchedVolume {
    fn is(&self, volume: &Arc<Volume>) -> bool {
        Arc::ptr_eq(&self.volume, volume)
    }

    fn is_in_use(&self) -> bool {
        self.changed_at.is_some_and(|at| at.elapsed() <= COMMIT_TIME)
            && self.volume.health().problem().is_none()
            && !self.volume.is_closed()
    }
}
