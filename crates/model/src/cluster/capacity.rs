//! The size and the free space of a cluster, with each file system counted once.

use crate::{Administrative, Liveness, Volume};
use std::collections::BTreeSet;

/// A sum of volumes' space, in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Capacity {
    /// The size.
    pub total: u64,
    /// The free part.
    pub free: u64,
}

impl Capacity {
    /// The bytes that a metadata node keeps free, unless it has a setting for that.
    pub const METADATA_RESERVE: u64 = 256 << 20;

    /// The bytes that a volume keeps free on a file system of this size, unless its server has a setting for that.
    pub fn default_reserve(total: u64) -> u64 {
        (total / 100).clamp(64 << 20, 4 << 30)
    }

    /// The space of the file systems of the volumes that are not out.
    ///
    /// A chunk server divides a file system among its working volumes. Their shares are all of it, so the last share of a
    /// missing volume is left out, and that of a working volume counts even if the volume is out.
    pub fn of<'a>(volumes: impl IntoIterator<Item = &'a Volume> + Clone) -> Self {
        let is_in_use = |volume: &Volume| volume.administrative != Administrative::Out;
        let working = volumes.clone().into_iter().filter(|it| is_working(it) && is_in_use(it));
        let divided: BTreeSet<_> = working.flat_map(file_system_names).collect();
        let mut sum = Self::default();
        for volume in volumes {
            let is_divided = file_system_names(volume).any(|own| divided.contains(&own))
                || volume.empty_path().is_some_and(|empty| empty.is_beside_volumes);
            let is_counted = if is_divided { is_working(volume) } else { is_in_use(volume) };
            if is_counted {
                sum.total = sum.total.saturating_add(volume.capacity);
                sum.free = sum.free.saturating_add(volume.free);
            }
        }
        sum
    }
}

fn is_working(volume: &Volume) -> bool {
    volume.exists() && volume.liveness == Liveness::Up && volume.vitals.absence.is_none()
}

/// The volume's device number with its server's address, and with its host. A restart may change the address.
fn file_system_names(volume: &Volume) -> impl Iterator<Item = (&str, &str)> {
    let drive = volume.standing.drive.iter().filter(|drive| !drive.device.is_empty());
    drive
        .flat_map(|drive| [&*volume.address, volume.location.host()].map(|at| (at, &*drive.device)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Absence, Drive, EmptyPath, Standing, VolumeId};

    fn volume(device: &str, capacity: u64) -> Volume {
        let drive = Drive { device: device.into(), ..Drive::default() };
        Volume {
            id: VolumeId(1),
            identity: String::new(),
            address: "host:7000".into(),
            location: "host.a".parse().unwrap(),
            capacity,
            free: capacity / 2,
            score: 50,
            liveness: Liveness::Up,
            administrative: Administrative::In,
            trouble: None,
            standing: Standing { drive: Some(drive), ..Standing::default() },
            vitals: Default::default(),
        }
    }

    #[test]
    fn each_file_system_counts_once() {
        let with = |third: Volume| Capacity::of(&[volume("8:0", 300), volume("8:0", 300), third]);
        let down = |device| Volume { liveness: Liveness::Down, ..volume(device, 200) };
        let out = |device| Volume { administrative: Administrative::Out, ..volume(device, 300) };
        assert_eq!(with(down("8:0")), Capacity { total: 600, free: 300 });
        assert_eq!(with(down("8:16")).total, 800);
        let at_old_address = Volume { address: "host:7001".into(), ..down("8:0") };
        assert_eq!(with(at_old_address.clone()).total, 600);
        let location = "other.a".parse().unwrap();
        assert_eq!(with(Volume { location, ..at_old_address }).total, 800);
        assert_eq!((with(out("8:0")).total, with(out("8:16")).total), (900, 600));

        // A restart of the machine has changed the device's number.
        let mut missing = down("8:16");
        let empty_path = Some(EmptyPath { is_beside_volumes: true, ..EmptyPath::default() });
        missing.vitals.absence = Some(Absence { empty_path, unopened_paths: 0 });
        assert_eq!(with(missing).total, 600);
    }
}
