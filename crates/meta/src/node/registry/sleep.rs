//! The volumes whose disks may sleep, and the requests to wake them.
//!
//! A chunk server does not check a sleeping disk, which may thus have failed unnoticed. So a *proof*, a scan of the
//! redundancy that an operator has requested, first wakes the disks and waits until their servers have checked them.

use model::{ClusterMap, Liveness, VolumeId};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long proofs wait for a volume's check, which takes minutes on a large disk. Then they do without the volume.
const MAX_WAIT: Duration = Duration::from_secs(5 * 60);

/// The state of each volume that has sent a heartbeat, or that a proof waits for.
#[derive(Default)]
pub struct SleepStates(Mutex<BTreeMap<VolumeId, SleepState>>);

#[derive(Default)]
struct SleepState {
    may_sleep: bool,
    is_asleep: bool,
    /// Since when a proof has waited for a heartbeat that reports the volume as awake.
    awaited_since: Option<Instant>,
}

impl SleepState {
    fn delays_proofs(&self) -> bool {
        self.awaited_since.is_some_and(|since| since.elapsed() < MAX_WAIT)
    }
}

impl SleepStates {
    /// Records a heartbeat. Returns whether the volume must be asked to wake.
    pub(crate) fn record(&self, id: VolumeId, may_sleep: bool, is_asleep: bool) -> bool {
        let mut states = self.0.lock();
        let state = states.entry(id).or_default();
        state.may_sleep = may_sleep;
        state.is_asleep = is_asleep;
        if !is_asleep {
            state.awaited_since = None;
        }
        state.awaited_since.is_some()
    }

    /// Asks all sleeping volumes to wake, in the responses to their heartbeats. A volume that has sent no heartbeat
    /// yet may be asleep too.
    pub fn wake_all(&self, map: &ClusterMap) {
        let mut states = self.0.lock();
        for volume in &map.volumes {
            if states.get(&volume.id).is_none_or(|state| state.is_asleep) {
                states.entry(volume.id).or_default().awaited_since.get_or_insert_with(Instant::now);
            }
        }
    }

    pub fn may_sleep(&self, id: VolumeId) -> bool {
        self.0.lock().get(&id).is_some_and(|state| state.may_sleep)
    }

    /// The volumes that are asleep, so that their servers have not checked them lately.
    pub(crate) fn asleep(&self, map: &ClusterMap) -> Vec<VolumeId> {
        self.volumes_up(map, |state| state.is_asleep)
    }

    /// Whether proofs wait for a volume that is known to be asleep.
    pub fn is_waking(&self, map: &ClusterMap) -> bool {
        !self.volumes_up(map, |state| state.is_asleep && state.delays_proofs()).is_empty()
    }

    /// Whether proofs wait for any volume.
    pub(crate) fn delays_proofs(&self, map: &ClusterMap) -> bool {
        !self.volumes_up(map, SleepState::delays_proofs).is_empty()
    }

    /// The volumes that were asked to wake long ago, and are still not checked.
    pub(crate) fn overdue(&self, map: &ClusterMap) -> Vec<VolumeId> {
        self.volumes_up(map, |state| state.awaited_since.is_some() && !state.delays_proofs())
    }

    fn volumes_up(&self, map: &ClusterMap, is_wanted: fn(&SleepState) -> bool) -> Vec<VolumeId> {
        let states = self.0.lock();
        let up = map.volumes.iter().filter(|volume| volume.liveness == Liveness::Up);
        up.map(|volume| volume.id).filter(|id| states.get(id).is_some_and(is_wanted)).collect()
    }
}
