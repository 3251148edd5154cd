//! Work that gateways share: lifecycle passes and the delivery of events.
//!
//! The store keeps the jobs. A gateway takes one that is due (`schedule`) for a turn of some seconds
//! (`lease`), and any gateway can take the next turn.

mod deliver;
mod lease;
mod lifecycle;
mod schedule;
pub mod webhook;

pub use schedule::run;
