//! Work that a chunk server does in the background.
//!
//! - [`heartbeat`]: registers the volumes with the metadata nodes, and reports their state.
//! - [`probe`]: detects dead, hung or unmounted disks.
//! - [`scrub`]: verifies every chunk periodically.
//! - [`rebuild`]: reconstructs a lost chunk from the remaining ones.
//! - [`reload`]: changes the list of volumes, and adds replacement disks.

pub mod heartbeat;
pub(crate) mod probe;
pub mod rebuild;
pub(crate) mod reload;
pub(crate) mod scrub;
