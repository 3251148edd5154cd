//! The copies of a single server's metadata.

use proto::v1;
use std::time::Duration;

/// What a single server reports about its copies.
pub(crate) fn status_of(status: &v1::NodeStatus) -> Option<diagnosis::CopyStatus> {
    let copies = status.copies.as_ref()?;
    Some(diagnosis::CopyStatus {
        volumes_on_system_disk: copies.volumes_on_system_disk,
        is_off: copies.off,
        current: copies.current,
        needed: copies.needed,
        lag: Duration::from_millis(copies.lag_millis),
        trouble: Some(copies.trouble.clone()).filter(|trouble| !trouble.is_empty()),
    })
}
