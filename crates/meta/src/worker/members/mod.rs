//! Changes the metadata nodes of a cluster while it serves.
//!
//! 1. A node that joins is written into the directory, and each group's leader adds it as a learner.
//! 2. Once enough learners have caught up, the directory's leader sets the next goal (`goal`).
//! 3. Each group's leader changes its voters to the goal, and drops those that leave (`group`). The
//!    directory's group drops them last, because its nodes are the ones that admit each other.
//! 4. The directory's leader removes them from the map.
//!
//! Every step follows from the logs, so the next leader goes on where one dies.

mod goal;
mod group;
pub(super) mod succession;

pub(super) use {goal::Goal, group::Group};
