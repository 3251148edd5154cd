//! Authorization: roles, policies, ACLs and ownership. [`decide()`] combines them.

pub mod acl;
mod action;
mod caller;
mod decide;
mod policy;
mod request;

pub use caller::{KeyUser, S3Caller};
pub use decide::decide;
pub use policy::{Policy, Principal};
pub use request::{AccessRequest, ConditionContext, ObjectFacts};
