//! The shares of a single server's secret on its data disks.

use crate::words::format_count;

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
