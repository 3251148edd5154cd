//! What the loss of a single server's system disk would cost.

use crate::{Warning, words::format_count};
use std::time::Duration;

/// The copies of a single server's metadata on its volumes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyStatus {
    /// Whether the operator has switched the copies off.
    pub is_off: bool,
    /// The number of copies that are kept up to date.
    pub current: u32,
    /// The number of copies that a start needs to take the metadata over; 0 before the first copy is complete.
    pub needed: u32,
    /// The time for which an acknowledged change may be missing from the copies.
    pub lag: Duration,
    /// Why changes are not copied to enough disks.
    pub trouble: Option<String>,
}

impl CopyStatus {
    /// The status as a warning, which is a problem only if changes are not copied.
    pub fn warning(&self) -> Warning {
        match &self.trouble {
            Some(reason) => Warning::MetadataNotCopied { reason: reason.clone() },
            None => Warning::MetadataCopies {
                off: self.is_off,
                current: self.current,
                needed: self.needed,
                lag_millis: self.lag.as_millis() as u64,
            },
        }
    }
}

/// One sentence about the loss of the system disk.
pub(crate) fn cost_of_loss(off: bool, current: u32, needed: u32, lag_millis: u64) -> String {
    const SINCE_BACKUP: &str =
        "losing the system disk would cost the changes since the last backup";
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
    let remedy = match current.checked_sub(needed) {
        None => format!(
            "but would need `cairn rescue`: only {current} of the {needed} copies of the metadata \
             that a start needs are up to date"
        ),
        Some(0) => "if you have the secret and all data disks that work now".to_owned(),
        Some(spare) => {
            format!(
                "if you have the secret, even together with {}",
                format_count(spare.into(), "data disk")
            )
        }
    };
    format!("losing the system disk would cost {cost}, {remedy}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sentence_promises_only_what_the_copies_allow() {
        assert_eq!(
            cost_of_loss(false, 6, 4, 1000),
            "losing the system disk would cost at most the last 1 s of changes, if you have the \
             secret, even together with 2 data disks"
        );
        assert!(
            cost_of_loss(false, 4, 4, 0)
                .contains("no acknowledged change, if you have the secret and all")
        );
        assert!(
            cost_of_loss(false, 3, 4, 250)
                .contains("0.25 s of changes, but would need `cairn rescue`")
        );
        for unprotected in [cost_of_loss(true, 0, 0, 0), cost_of_loss(false, 0, 0, 0)] {
            assert!(unprotected.contains("since the last backup"), "{unprotected}");
        }
    }
}
