//! An account's policies, groups and roles, and its users' policies. Users need the same `iam:` actions as in the IAM
//! API; operators need none.

mod changes;
mod identity;
mod list;
mod selection;

pub use {changes::change, identity::show, list::list};
