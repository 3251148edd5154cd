//! Recognises the few conditions that release 0.5 reports only as text. No other module reads a message.
//!
//! The phrases must not change, because 0.5 recognises them too.

use crate::words::SILENT_MEMBER;
use model::SERVER_STOPPED;

/// The reason of a node that has never held metadata of a cluster.
pub const EMPTY_NODE: &str = "this metadata node is empty, and waits to join or form a cluster";

/// The reason of a node that waits for its peers at its start.
pub const NOT_ADMITTED: &str = "the other metadata nodes have not admitted this one yet";

/// The reason of a leader without followers.
pub const NO_MAJORITY: &str = "it cannot reach a majority of the metadata nodes";

/// The text of [`crate::Finding::NoVolumes`].
pub(crate) const NO_VOLUMES: &str = "there are no volumes";

/// Begins the trouble of a stalled node.
pub(crate) const STALLED: &str = "its work is stalled";

/// Whether a node's trouble is a stall.
pub(crate) fn is_stall(trouble: &str) -> bool {
    trouble.contains(STALLED)
}

/// Whether a node that is not ready only waits for other nodes.
pub(crate) fn is_for_lack_of_majority(reason: &str) -> bool {
    reason == NOT_ADMITTED || reason == NO_MAJORITY || reason.ends_with("no leader")
}

/// Whether the body of a readiness check warns that the cluster has no volumes.
pub(crate) fn warns_of_no_volumes(body: &str) -> bool {
    body.contains(NO_VOLUMES)
}

/// Whether a volume's trouble is that its server was shut down.
pub(crate) fn is_server_stopped(trouble: Option<&str>) -> bool {
    trouble == Some(SERVER_STOPPED)
}

/// Whether a member's trouble is that it does not respond.
pub(crate) fn is_silent_member(trouble: Option<&str>) -> bool {
    trouble == Some(SILENT_MEMBER)
}
