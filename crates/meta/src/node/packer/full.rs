//! Distinguishes full volumes from failing ones. Both have a placement score of 0, and so accept no chunks.

use model::{Administrative, Liveness, Volume};

/// A volume with more than 1/N of its capacity free is not short of space.
const LOW_SPACE_DIVISOR: u64 = 16;

/// Whether a volume rejects chunks for lack of space. `Volume::is_full` only infers that from a score of 0, so this
/// also requires a reported shortage or little free space. `reserve` is the node's `reserve_bytes`, which `cairn
/// server` also applies to its volumes.
pub(crate) fn is_full(volume: &Volume, reserve: u64) -> bool {
    let is_short = volume.vitals.shortage.is_some() || is_low(volume, reserve);
    volume.is_full() && volume.trouble.is_none() && is_short
}

fn is_low(volume: &Volume, reserve: u64) -> bool {
    volume.free < (volume.capacity / LOW_SPACE_DIVISOR).max(reserve.saturating_mul(2))
}

/// Whether fewer than `needed` volumes accept chunks, only because some are full. A down volume with free space counts
/// as accepting: a full cluster compacts packs before their grace period ends, and a mere restart of a server must not
/// cause that.
pub(crate) fn lack_space(volumes: &[Volume], needed: usize, reserve: u64) -> bool {
    let may_return = |volume: &Volume| {
        volume.liveness == Liveness::Down
            && volume.administrative == Administrative::In
            && !is_low(volume, reserve)
    };
    let writable =
        volumes.iter().filter(|volume| volume.takes_chunks() || may_return(volume)).count();
    if writable >= needed {
        return false;
    }
    let full = volumes.iter().filter(|volume| is_full(volume, reserve)).count();
    writable + full >= needed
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
    fn a_down_volume_with_free_space_does_not_make_the_cluster_full() {
        let down = |free| Volume { liveness: Liveness::Down, ..volume(0, free) };
        let lacks_space_with = |other| lack_space(&[volume(50, 500), volume(0, 10), other], 2, 1);
        assert!(!lacks_space_with(down(500)) && lacks_space_with(down(10)));
    }

    #[test]
    fn failing_volumes_do_not_make_the_cluster_full() {
        let lacks_space_with = |other, reserve| lack_space(&[volume(50, 500), other], 2, reserve);
        assert!(lacks_space_with(volume(0, 10), 1));
        assert!(lacks_space_with(volume(0, 200), 200));
        assert!(!lacks_space_with(volume(0, 200), 1));
        assert!(!lacks_space_with(volume(1, 10), 1));
    }
}
