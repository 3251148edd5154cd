//! The shares of a single server's secret on its data disks.

use crate::words::format_count;

/// What the data disks of a single server hold of its secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareStatus {
    /// The working disks that have a share.
    pub disks: u32,
    /// The number of disks that give the secret together.
    pub needed: u32,
    /// Why shares cannot be read or written.
    pub trouble: Option<String>,
}

/// One sentence from the fields of [`crate::Finding::SecretShares`].
pub(crate) fn shares_text(disks: u32, needed: u32) -> String {
    let holders = format_count(disks.into(), "data disk");
    if disks < needed {
        format!(
            "the data disks that work cannot recover the secret: they have {disks} of the {needed} shares that it takes"
        )
    } else if needed == 1 {
        "one data disk alone holds the whole secret, because there are too few disks to both split \
         it and survive the loss of one"
            .to_owned()
    } else {
        format!("any {needed} of {holders} hold the secret together, and no single one holds it")
    }
}
