//! Chunk placement: a pure function of the volumes, the method and a seed.
//!
//! [`place()`] draws `width` volumes such that
//! - every volume is drawn with a probability proportional to its weight, capacity x score, so that space is used in
//!   proportion and a new disk of any size needs no rebalancing first;
//! - no volume is drawn twice;
//! - no failure domain, at any level, gets more than its *fair share*: the width times its share of the weight, rounded
//!   up;
//! - no host gets more than m chunks (n-1 of n copies), even if its weight calls for more. The excess is divided among
//!   the other hosts, again in proportion, and raises their fair shares. If there are too few hosts for that, the limit
//!   is the lowest one that they can meet, and the placement is marked *misplaced*. A redundancy goal may lower the
//!   limit ([`model::Spread`]);
//! - no disk gets more chunks than it must, within the hosts' limit: one, if there are enough disks. Where a disk has
//!   more volumes than that, some are drawn first, and stand in for the others with the weight of all.
//!
//! The algorithm is systematic sampling (W. G. Madow, 1949). Every volume gets a *quota*: its expected number of
//! chunks, at most 1. The volumes are laid on a line, as intervals as long as their quotas. A comb with teeth 1 apart
//! is laid over the line at a random offset, and the volumes that its teeth hit are drawn. A volume is hit with a
//! probability of exactly its quota. Each domain is contiguous on the line, so a domain whose quotas sum to q gets
//! floor(q) or ceil(q) chunks, and this holds at every level. The order on the line is random within each domain, so
//! that all sets of volumes occur.
//!
//! [`plan_move()`] finds a chunk of a stored metachunk that should move, for drains and rebalances.
//! [`choose_code()`] picks the code for a goal, and [`GoalRules`] compares stored data with the goals.
//! [`better_default()`] picks the default policy of a single server.
//! [`plan_partition_moves()`] spreads the partitions of the metadata over the replica sets.
//!
//! The crate does no I/O and reads no clock, and the seed is its only source of randomness.
#![forbid(unsafe_code)]

mod balance;
mod candidate;
mod choose;
mod default_policy;
mod disks;
mod domains;
mod error;
mod goal;
mod moves;
mod place;
mod quota;
mod seed;
mod sets;
mod spare;

#[cfg(test)]
mod tests;

pub use balance::VolumeBalance;
pub use choose::{CodeChoice, assess_code, choose_code};
pub use default_policy::better_default;
pub use disks::disk_losses_after_placing;
pub use domains::FailureDomains;
pub use error::Error;
pub use goal::GoalRules;
pub use moves::{MoveDecision, plan_move};
pub use place::{Placement, VolumeLine, place};
pub use sets::{plan_partition_moves, room_for_partition};
pub use spare::replacements;
