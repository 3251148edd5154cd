//! What the loss of a single server's system disk would cost.

use crate::{CopyStatus, Finding, Survey, Verdict, words::format_count};
use model::{Liveness, Volume};

/// What the copies and the objects' chunks survive together, unless there is trouble.
pub(crate) fn promise(copies: &CopyStatus, survey: &Survey) -> Option<Finding> {
    let is_unused =
        |volume: &&Volume| volume.liveness == Liveness::Up && survey.is_drained_trial(volume);
    let unused = survey.volumes().filter(is_unused).count() as u32;
    let lost_too = copies.volumes_on_system_disk.saturating_sub(unused);
    let spare_volumes = survey.volumes_survived() - lost_too as i32;
    let spare_copies = copies.current.saturating_sub(copies.needed) as i32;
    // One disk may then take several volumes with it.
    let most = if survey.shared_disks().is_empty() { spare_copies } else { 0 };
    copies.trouble.is_none().then(|| Finding::MetadataCopies {
        off: copies.is_off,
        current: copies.current,
        needed: copies.needed,
        lag_millis: copies.lag_millis,
        further_disks: spare_volumes.min(most),
    })
}

impl Survey {
    /// The loss of how many volumes the stored objects and new ones are known to survive.
    pub(crate) fn volumes_survived(&self) -> i32 {
        let map = &self.map;
        let default = map.policy(self.goals().resolve(&map.default_policy));
        let parity = default.map_or(0, |policy| map.parity(map.encoding_for(policy))) as i32;
        match self.health().verdict {
            Verdict::Empty => parity,
            Verdict::Whole { survives } | Verdict::Reduced { survives } => survives.min(parity),
            Verdict::Lost { .. } | Verdict::Unknown { .. } => 0,
        }
    }
}

/// One sentence about the loss of the system disk, from the fields of [`Finding::MetadataCopies`].
pub(crate) fn cost_of_loss(
    off: bool,
    current: u32,
    needed: u32,
    lag_millis: u64,
    further_disks: i32,
) -> String {
    const SINCE_BACKUP: &str =
        "losing the system disk would cost the changes since the last backup";
    if further_disks < 0 {
        return "losing the system disk could cost objects, because too many of the volumes are on it".to_owned();
    }
    if off {
        return format!("{SINCE_BACKUP}, because metadata_lag is off");
    }
    if needed == 0 {
        return format!("{SINCE_BACKUP}, until the metadata is copied to the data disks");
    }
    let cost = match lag_millis {
        0 => "no acknowledged change".to_owned(),
        _ => format!("at most the last {} s of changes", lag_millis as f64 / 1000.0),
    };
    let condition = if current < needed {
        format!(
            "but would need a rescue: only {current} of the {needed} copies of the metadata \
             that a start needs are up to date"
        )
    } else if further_disks == 0 {
        "if you have all data disks that work now".to_owned()
    } else {
        let disks = format_count(further_disks.unsigned_abs().into(), "data disk");
        format!("even together with {disks}")
    };
    format!("losing the system disk would cost {cost}, {condition}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sentence_promises_only_what_copies_and_chunks_allow() {
        assert_eq!(
            cost_of_loss(false, 6, 4, 1000, 2),
            "losing the system disk would cost at most the last 1 s of changes, even together with 2 data disks"
        );
        for (sentence, words) in [
            (cost_of_loss(false, 6, 4, 0, 0), "no acknowledged change, if you have all"),
            (cost_of_loss(false, 3, 4, 250, 0), "0.25 s of changes, but would need a rescue"),
            (cost_of_loss(false, 1, 1, 0, -4), "could cost objects"),
            (cost_of_loss(true, 0, 0, 0, 0), "since the last backup, because"),
            (cost_of_loss(false, 0, 0, 0, 0), "since the last backup, until"),
        ] {
            assert!(sentence.contains(words), "{sentence}");
        }
    }
}
