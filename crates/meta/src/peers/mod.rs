//! The other metadata nodes: connections to them, the peer set, clock skew, load, and whether they have admitted this node.

pub(crate) mod admission_state;
pub(crate) mod clock_skew;
pub(crate) mod connections;
pub(crate) mod load;
pub(crate) mod outage_log;
pub(crate) mod peer_set;
pub(crate) mod set_voters;
pub mod window;
