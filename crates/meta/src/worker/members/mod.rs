//! Changes the metadata nodes of a running cluster.
//!
//! 1. A joining node is recorded in the directory, and each group's leader adds it as a learner.
//! 2. Once enough learners have caught up, the directory's leader sets the goal: the next set of voters (`goal`).
//! 3. Each group's leader changes its voters to the goal, and drops the nodes that leave (`group`). The
//!    directory's group drops them last, because its members are the nodes that admit each other.
//! 4. The directory's leader removes them from the map.
//!
//! With several replica sets, each set takes these steps by itself, and partitions move between the sets:
//!
//! 1. The directory's leader begins a move that is planned (`planner`, `moves`) or that an operator asks for (`orders`).
//! 2. The target's nodes open replicas, and the group's leader adds them as learners (`group`).
//! 3. Once they have caught up (`reports`, `stages`), the group's leader makes them the voters, and hands over.
//! 4. The new leader drops the source's nodes. The directory then ends the move, and they discard their replicas.
//!
//! Every step follows from the logs, so a new leader continues where the old one stopped.

pub(super) mod balance;
mod goal;
mod group;
pub(super) mod load;
mod moves;
mod orders;
mod planner;
mod progress;
mod reports;
pub(crate) mod rules;
mod stages;
pub(super) mod succession;
#[cfg(test)]
mod tests;
mod waiting;

pub(crate) use goal::members_command;
pub(super) use {goal::GoalWorker, group::GroupWorker, moves::PartitionMover};
