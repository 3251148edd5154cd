//! Changes the metadata nodes of a running cluster.
//!
//! 1. A joining node is recorded in the directory, and each group's leader adds it as a learner.
//! 2. Once enough learners have caught up, the directory's leader sets the goal: the next set of voters (`goal`).
//! 3. Each group's leader changes its voters to the goal, and drops the nodes that leave (`group`). The
//!    directory's group drops them last, because its members are the nodes that admit each other.
//! 4. The directory's leader removes them from the map.
//!
//! Every step follows from the logs, so a new leader continues where the old one stopped.

pub(super) mod balance;
mod goal;
mod group;
pub(super) mod succession;

pub(super) use {goal::GoalWorker, group::GroupWorker};
