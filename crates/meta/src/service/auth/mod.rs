//! Authentication and authorization: users, access keys, tokens, capabilities, and the rights that each call needs.
//!
//! The `supervisor` runs around every call of a user. It finds the request's actions (`needs`, `service_needs`),
//! decides them (`authorize`) from the local replicas (`rights_cache`), and writes the `audit_lines`.

pub(crate) mod access_keys;
mod activity;
mod audit_changes;
mod audit_lines;
mod authorize;
pub(crate) mod caller;
pub(crate) mod capabilities;
pub(crate) mod check;
mod console;
mod encryption;
mod key_login;
mod limits;
pub(crate) mod master_key;
mod needs;
pub(crate) mod object_names;
pub(crate) mod policy_checks;
pub(crate) mod properties;
pub(crate) mod rights;
mod rights_cache;
mod service_needs;
mod share_links;
mod shared_secrets;
mod supervisor;
pub(super) mod suspensions;
pub(crate) mod tokens;
pub(crate) mod users;

/// A `match` on the type of `$message`, which is a `&dyn Any`. Each arm names a message of `proto::v1`, and sees the
/// downcast message as `$name`.
macro_rules! match_message {
    ($message:ident as $name:ident { $($type:ident => $arm:expr,)+ _ => $other:expr, }) => {
        $(if let Some($name) = $message.downcast_ref::<proto::v1::$type>() { $arm } else)+ { $other }
    };
}
use match_message;
