//! A bucket's policy, lifecycle rules, CORS rules, notifications, encryption and object lock.
//!
//! A form edits one rule in the XML of the S3 API, whose parsers then read the whole document.
//!
//! - `kinds`: the configurations and their forms. `form`: converts between a rule and the fields of a form.
//! - `tree`: reads and builds XML by paths. `stored`: a bucket's present document.
//! - `page` shows a configuration, `edit` reads a change, and `save` stores it.
//! - `expiry`: what lifecycle rules would delete. `public`: the sign of a public bucket, and making it private.

pub mod edit;
mod expiry;
mod form;
pub mod kinds;
pub mod page;
pub mod public;
mod save;
pub mod stored;
mod tree;
