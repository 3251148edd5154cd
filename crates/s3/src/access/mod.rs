//! Rights: roles, policies, access lists and ownership. [`decide()`] weighs them all.

pub mod acl;
mod action;
mod caller;
mod decide;
mod policy;
mod request;

pub use caller::{Caller, Signer};
pub use decide::decide;
pub use policy::Policy;
pub use request::{Context, Facts, Request};
