//! Which volumes are on one disk, and so fail together.

use crate::{Liveness, Volume};
use std::collections::BTreeMap;

impl Volume {
    /// The name of the volume's disk on its machine. `None` if it is unknown, or if the volume is down: the name may
    /// belong to another disk by now.
    pub fn disk(&self) -> Option<&str> {
        // Until the first heartbeat, only the device of the file system is known.
        let device = self.standing.drive.as_ref().map(|drive| &drive.device);
        let name = self.vitals.disk.as_ref().or(device)?;
        (self.liveness == Liveness::Up && !name.is_empty()).then_some(name.as_str())
    }
}

/// Groups volumes by their disks, in the order of each disk's first volume. A volume whose disk is unknown is alone.
pub fn volumes_by_disk<'a>(volumes: impl IntoIterator<Item = &'a Volume>) -> Vec<Vec<&'a Volume>> {
    let mut disks = Vec::<Vec<_>>::new();
    let (mut hosts, mut numbers) = (BTreeMap::new(), BTreeMap::new());
    for volume in volumes {
        // The volumes of one server are on one machine, whatever their locations say.
        let host = *hosts.entry(&volume.address).or_insert(volume.location.host());
        let number = volume.disk().map(|name| *numbers.entry((host, name)).or_insert(disks.len()));
        match number.and_then(|number| disks.get_mut(number)) {
            Some(disk) => disk.push(volume),
            None => disks.push(vec![volume]),
        }
    }
    disks
}

/// How many disks may fail, whichever they are, if `chunk_losses` chunks may be lost. Any disk that `chunks_per_disk`
/// does not list holds one chunk. A negative tolerance stays as it is.
pub fn disk_losses(chunk_losses: i32, chunks_per_disk: impl IntoIterator<Item = usize>) -> i32 {
    let mut shared: Vec<_> = chunks_per_disk.into_iter().filter(|chunks| *chunks > 1).collect();
    shared.sort_unstable();
    let (mut disks, mut spare) = (0, chunk_losses);
    while let Some(chunks) = shared.pop() {
        if chunks as i32 > spare {
            return disks + spare.min(0);
        }
        (disks, spare) = (disks + 1, spare - chunks as i32);
    }
    disks + spare
}

/// The cheapest built-in policy that survives the loss of two of this many disks, or of as many as possible.
pub fn fitting_policy(disks: usize) -> &'static str {
    match disks {
        0 | 1 => "SINGLE",
        2 => "TWOCOPIES",
        3 => "THREECOPIES",
        4 => "EC22",
        5 => "EC32",
        _ => "EC42",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_on_one_disk_are_lost_together() {
        for (chunks_per_disk, chunk_losses, expected) in [
            (&[1, 1, 1, 1, 1, 1][..], 2, 2),
            (&[], 2, 2),
            (&[6], 2, 0),
            (&[2, 2, 2], 2, 1),
            (&[1, 2, 1, 1, 1], 3, 2),
            (&[1, 1, 3, 1], 2, 0),
            (&[2, 3], 4, 1),
            (&[1, 1], -1, -1),
            (&[3], -1, -1),
        ] {
            let losses = disk_losses(chunk_losses, chunks_per_disk.iter().copied());
            assert_eq!(losses, expected, "{chunks_per_disk:?}");
        }
    }

    #[test]
    fn a_new_store_uses_up_to_six_disks_and_survives_the_loss_of_two() {
        let policies = crate::Policy::built_in();
        for disks in 1..=8 {
            let policy = policies.iter().find(|it| it.name.as_str() == fitting_policy(disks));
            let method = policy.unwrap().method;
            assert_eq!(method.width(), disks.min(6));
            assert_eq!(method.parity(), (disks - 1).min(2));
        }
    }
}
