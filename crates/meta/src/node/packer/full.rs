//! Telling full volumes from failing ones: errors also bring a score to 0.

use model::{Administrative, Liveness, Volume};

/// A volume that has more than this part of its capacity free is not short of room.
const LOW_PART: u64 = 16;

/// Whether a volume refuses chunks, and has little room left. `reserve` is the node's, which a server
/// gives its volumes too.
pub(super) fn is_full(volume: &Volume, reserve: u64) -> bool {
    volume.is_full() && volume.trouble.is_none() && is_low(volume, reserve)
}

fn is_low(volume: &Volume, reserve: u64) -> bool {
    volume.free < (volume.capacity / LOW_PART).max(reserve.saturating_mul(2))
}

/// Whether fewer than `needed` volumes take chunks, only because some are full. One that is down with
/// room counts as taking them: the restart of its server must not end the grace of all packs.
pub(super) fn lack_room(volumes: &[Volume], needed: usize, reserve: u64) -> bool {
    let may_return = |it: &Volume| {
        it.liveness == Liveness::Down
            && it.administrative == Administrative::In
            && !is_low(it, reserve)
    };
    let take = volumes.iter().filter(|it| it.takes_chunks() || may_return(it)).count();
    take < needed && take + volumes.iter().filter(|it| is_full(it, reserve)).count() >= needed
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::VolumeId;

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
    fn a_volume_that_is_down_with_room_does_not_make_a_store_full() {
        let down = |free| Volume { liveness: Liveness::Down, ..volume(0, free) };
        let beside = |other| lack_room(&[volume(50, 500), volume(0, 10), other], 2, 1);
        assert!(!beside(down(500)) && beside(down(10)));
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
