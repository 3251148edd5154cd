//! Changes to a selection of any size. Each shows a `summary` first, and then works in the time-limited requests of
//! `round`. `copy` also moves and renames.

pub mod copy;
pub mod delete;
pub mod restore;
mod round;
mod summary;
