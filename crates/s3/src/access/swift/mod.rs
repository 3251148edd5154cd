//! Swift's own rules: base roles and ACLs. The gateway applies them, and `cairn iam check` explains them.

pub mod acl;
mod user;

pub use user::{
    AccessDecision, AuthenticatedUser, SERVICE_PREFIX, SwiftAccessRequest, decide, grant,
    keystone_roles,
};

use http::Method;
use model::{Action, Quota, TEMP_URL_KEYS};

/// The header, and the internal property, with a container's read ACL.
pub const READ_ACL: &str = "x-container-read";
/// The same for a container's write ACL.
pub const WRITE_ACL: &str = "x-container-write";
/// The same for an account's ACL.
pub const ACCOUNT_ACL: &str = "x-account-access-control";

/// The container ACL that applies to a request.
pub fn acl_property(method: &Method, targets_object: bool) -> Option<&'static str> {
    let reads = matches!(*method, Method::GET | Method::HEAD);
    match (reads, targets_object) {
        (true, _) => Some(READ_ACL),
        (false, true) => Some(WRITE_ACL),
        (false, false) => None,
    }
}

/// Whether roles and ACLs grant an action only to the account's owners. As in OpenStack, that holds for versions.
pub fn needs_owner(action: Action) -> bool {
    matches!(
        action,
        Action::GetObjectVersion | Action::DeleteObjectVersion | Action::ListBucketVersions
    )
}

/// Whether a Deny can hide a container's property from a response, and of which action.
pub fn action_to_read(property: &str) -> Option<Action> {
    Some(match property.to_ascii_lowercase().as_str() {
        "swift:x-versions-enabled" | "swift:x-versions-location" | "swift:x-history-location" => {
            Action::GetBucketVersioning
        }
        key if key.starts_with("swift:") => return None,
        key if TEMP_URL_KEYS.contains(&key) || Quota::CONTAINER_PROPERTIES.contains(&key) => {
            return None;
        }
        key if key.starts_with("web-") => Action::GetBucketWebsite,
        key if key.starts_with("access-control-") => Action::GetBucketCORS,
        _ => Action::GetBucketTagging,
    })
}
