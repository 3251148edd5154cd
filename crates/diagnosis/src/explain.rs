//! The losses that one object survives.

use crate::survey::is_in;
use model::{ClusterMap, Volume, VolumeId};
use serde::Serialize;
use std::collections::BTreeSet;

/// The chunks of a metachunk that can be counted on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UsableChunks {
    /// How many a read needs.
    pub needed: usize,
    /// Their volumes.
    pub volumes: Vec<VolumeId>,
}

/// The losses that an object survives.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Explanation {
    /// Further volumes; negative if it cannot be read.
    pub survives: i32,
    /// The hosts with chunks of it that it can do without.
    pub spare_hosts: Vec<String>,
    /// The hosts, racks and sites that it cannot do without. None is within another.
    pub needs: Vec<String>,
}

impl Explanation {
    /// Of an object's metachunks; `None` if it has none.
    pub fn of(map: &ClusterMap, rows: &[UsableChunks]) -> Option<Self> {
        let margin = |lost: &dyn Fn(&Volume) -> bool| {
            let stays = |id: &&VolumeId| !map.volume(**id).is_some_and(lost);
            rows.iter()
                .map(|row| row.volumes.iter().filter(stays).count() as i32 - row.needed as i32)
                .min()
        };
        let volumes: BTreeSet<_> = rows.iter().flat_map(|row| &row.volumes).collect();
        let locations = || volumes.iter().filter_map(|id| Some(&map.volume(**id)?.location));
        let hosts: BTreeSet<_> = locations().map(|location| location.host()).collect();
        let all: BTreeSet<_> = locations().flat_map(|it| it.domains().chain([it.host()])).collect();
        let is_needed = |domain: &&str| margin(&|volume| is_in(volume, domain)) < Some(0);
        let (needed, spare): (Vec<_>, Vec<_>) = all.into_iter().partition(is_needed);
        let is_narrowest =
            |domain: &&&str| !needed.iter().any(|it| it.starts_with(&format!("{domain}.")));
        Some(Self {
            survives: margin(&|_| false)?,
            spare_hosts: spare
                .into_iter()
                .filter(|it| hosts.contains(it))
                .map(str::to_owned)
                .collect(),
            needs: needed.iter().filter(is_narrowest).map(|it| (*it).to_owned()).collect(),
        })
    }
}
