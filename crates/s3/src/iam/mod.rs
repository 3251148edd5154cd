//! AWS's query protocol, which IAM and STS share, and the requests and responses of IAM.
//!
//! - `parameters`: the form of a call. `service`: its service, and the envelope of its response.
//! - `actions`: the table of IAM's actions, which parses a form into the [`IamRequest`] of `request`.
//! - `edit`: the changes of an identity. `page`, `render`: responses.

mod actions;
mod edit;
mod page;
mod parameters;
pub mod render;
mod request;
mod service;
#[cfg(test)]
mod tests;

pub use actions::action_named;
pub use edit::{Edit, no_such};
pub use page::{Page, name_order};
pub use parameters::{MAX_FORM_BYTES, Parameters};
pub use request::{Change, CredentialChange, IamOperation, IamRequest, Listing, Reference, View};
pub use service::Service;
