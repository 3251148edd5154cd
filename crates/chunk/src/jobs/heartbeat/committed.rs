//! Saves what the volumes remember of the metadata's logs, so that a rollback of the metadata shows after a restart.

use crate::{CommittedEntry, volume::Volume};
use std::{sync::Arc, time::Duration};
use tokio::{
    task::JoinHandle,
    time::{Instant, timeout},
};

/// The time between two saves of a server. A rollback by less than this may stay unnoticed.
const SAVE_INTERVAL: Duration = Duration::from_secs(3);

/// How long a shutdown waits for the last save.
const LAST_SAVE_TIMEOUT: Duration = Duration::from_secs(1);

/// Saves the state file of one volume at a time, and only after the metadata has changed. So the cost does not grow with
/// the volumes, and the disks of an idle store sleep. One volume suffices to show a rollback.
#[derive(Default)]
pub(super) struct CommittedSaver {
    /// Counts the saves, so that the volumes take turns.
    turn: usize,
    last_save: Option<(Instant, JoinHandle<bool>)>,
    /// What the last save wrote.
    saved: Vec<CommittedEntry>,
}

impl CommittedSaver {
    /// Call after each heartbeat with the registered volumes. Does not wait for the disk.
    pub(super) fn save_if_due(&mut self, volumes: &[Arc<Volume>]) {
        if self.last_save.as_ref().is_none_or(|(at, _)| at.elapsed() >= SAVE_INTERVAL) {
            self.begin_save(volumes);
        }
    }

    pub(super) async fn save_at_shutdown(&mut self, volumes: &[Arc<Volume>]) {
        self.begin_save(volumes);
        if let Some((_, saving)) = self.last_save.take() {
            let _ = timeout(LAST_SAVE_TIMEOUT, saving).await;
        }
    }

    fn begin_save(&mut self, volumes: &[Arc<Volume>]) {
        let Some(volume) = self.choose(volumes).cloned() else { return };
        let committed = volume.state.lock().committed.clone();
        if committed == self.saved {
            return;
        }
        self.saved = committed;
        self.turn += 1;
        let saving = tokio::spawn(async move { volume.save_state().await });
        self.last_save = Some((Instant::now(), saving));
    }

    /// The next volume that is awake. If all sleep, it is always the first that wakes.
    fn choose<'a>(&self, volumes: &'a [Arc<Volume>]) -> Option<&'a Arc<Volume>> {
        let works =
            |volume: &&Arc<Volume>| volume.health().problem().is_none() && !volume.is_closed();
        let working = Vec::from_iter(volumes.iter().filter(works));
        let awake = Vec::from_iter(working.iter().copied().filter(|it| !it.activity.is_asleep()));
        if awake.is_empty() {
            return working.first().copied();
        }
        Some(awake[self.turn % awake.len()])
    }
}
