//! The losses that one object survives.

use crate::survey::is_in;
use model::{ClusterMap, Volume, VolumeId};
use serde::Serialize;
use std::collections::BTreeSet;

/// The usable chunks of a metachunk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UsableChunks {
    /// The number of chunks that a read needs.
    pub needed: usize,
    /// The volumes of the usable chunks.
    pub volumes: Vec<VolumeId>,
}

/// The losses that an object survives.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Explanation {
    /// How many more volume losses the object survives; negative if it is unreadable.
    pub survives: i32,
    /// The hosts that hold chunks of the object and whose loss it survives.
    pub spare_hosts: Vec<String>,
    /// The hosts, racks and sites whose loss makes the object unreadable. A rack or site is omitted if one of its hosts
    /// or racks is listed.
    pub needs: Vec<String>,
}

impl Explanation {
    /// Computes the explanation from an object's metachunks; `None` if it has none.
    pub fn of(map: &ClusterMap, metachunks: &[UsableChunks]) -> Option<Self> {
        let margin = |is_lost: &dyn Fn(&Volume) -> bool| {
            let stays = |id: &&VolumeId| !map.volume(**id).is_some_and(is_lost);
            metachunks
                .iter()
                .map(|metachunk| {
                    metachunk.volumes.iter().filter(stays).count() as i32 - metachunk.needed as i32
                })
                .min()
        };
        let volumes: BTreeSet<_> =
            metachunks.iter().flat_map(|metachunk| &metachunk.volumes).collect();
        let locations = || volumes.iter().filter_map(|id| Some(&map.volume(**id)?.location));
        let hosts: BTreeSet<_> = locations().map(|location| location.host()).collect();
        let all_domains: BTreeSet<_> =
            locations().flat_map(|location| location.domains().chain([location.host()])).collect();
        let is_needed = |domain: &&str| margin(&|volume| is_in(volume, domain)) < Some(0);
        let (needed, spare): (Vec<_>, Vec<_>) = all_domains.into_iter().partition(is_needed);
        let is_narrowest =
            |domain: &&&str| !needed.iter().any(|other| other.starts_with(&format!("{domain}.")));
        Some(Self {
            survives: margin(&|_| false)?,
            spare_hosts: spare
                .into_iter()
                .filter(|name| hosts.contains(name))
                .map(str::to_owned)
                .collect(),
            needs: needed.iter().filter(is_narrowest).map(|name| (*name).to_owned()).collect(),
        })
    }
}
