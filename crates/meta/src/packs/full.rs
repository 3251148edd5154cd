//! Telling full volumes from failing ones: errors also bring a score to 0.

use model::Volume;

/// A volume that has more than this part of its capacity free is not short of room.
const LOW_PART: u64 = 16;

/// Whether a volume refuses chunks, and has little room left. `reserve` is the node's, which a server
/// gives its volumes too.
pub(super) fn is_full(volume: &Volume, reserve: u64) -> bool {
    let low = (volume.capacity / LOW_PART).max(reserve.saturating_mul(2));
    volume.is_full() && volume.trouble.is_none() && volume.free < low
}

/// Whether fewer than `needed` volumes take chunks, only because some are full.
pub(super) fn lack_room(volumes: &[Volume], needed: usize, reserve: u64) -> bool {
    let take = volumes.iter().filter(|it| it.takes_chunks()).count();
    take < needed && take + volumes.iter().filter(|it| is_full(it, reserve)).count() >= needed
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Administrative, Liveness, VolumeId};

    fn volume(score: u8, free: u64) -> Volume {
        Volume {
            id: VolumeId(1),
            identity: String::new(),
            address: String::new(),
            location: "h.d".parse().unwrap(),
            capacity: 1000,
            free,
            score,
            liveness: Liveness::Up,
            administrative: Administrative::In,
            trouble: None,
            standing: Default::default(),
            vitals: Default::default(),
        }
    }

    #[test]
    fn failing_volumes_do_not_make_a_store_full() {
        let beside_a_sound_one = |other, reserve| lack_room(&[volume(50, 500), other], 2, reserve);
        assert!(beside_a_sound_one(volume(0, 10), 1));
        assert!(beside_a_sound_one(volume(0, 200), 200));
        assert!(!beside_a_sound_one(volume(0, 200), 1));
        assert!(!beside_a_sound_one(volume(1, 10), 1));
    }
}
