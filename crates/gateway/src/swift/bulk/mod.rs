//! Bulk operations: `delete`, and `extract` for `tar` archives. Both respond with a `report`.

pub mod delete;
pub mod extract;
pub mod report;
pub mod tar;
