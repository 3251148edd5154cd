//! Renders warnings as text.

use super::{Note, note, volume_list};
use crate::{Warning, words::format_count};

impl Warning {
    /// The warning and its next step as text.
    pub fn note(&self) -> Note {
        match self {
            Self::SharedDisk { all: true, .. } => note(
                "disks",
                "all volumes are on one disk: fine for a trial, but if that disk fails, all data is lost"
                    .to_owned(),
                "before you store data that matters, give each volume its own disk".to_owned(),
            ),
            Self::SharedDisk { volumes, .. } => note(
                "disks",
                format!("{} are on one disk, and would fail together", volume_list(volumes)),
                "give each volume its own disk".to_owned(),
            ),
            Self::HostNeeded { policy, hosts, .. } => note(
                "disks",
                format!("{policy} objects do not survive the loss of host {}", hosts.join(" or ")),
                hardware_to_add(self).map(|step| format!("{step}; Cairn then spreads the chunks automatically")),
            ),
        }
    }
}

/// The disks and hosts that resolve a `HostNeeded` warning, as in `add 1 disk to node2 and 1 host with 2 disks`.
pub(super) fn hardware_to_add(warning: &Warning) -> Option<String> {
    let Warning::HostNeeded { add_disks, add_hosts, disks_per_host, .. } = warning else {
        return None;
    };
    let disks = |number: &usize| format_count(*number as u64, "disk");
    let mut steps: Vec<_> =
        add_disks.iter().map(|(host, number)| format!("{} to {host}", disks(number))).collect();
    if *add_hosts > 0 {
        let each = if *add_hosts > 1 { " each" } else { "" };
        let hosts = format_count(*add_hosts as u64, "host");
        steps.push(format!("{hosts} with {}{each}", disks(disks_per_host)));
    }
    Some(format!("add {}", steps.join(" and ")))
}
