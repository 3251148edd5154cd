//! The rules and denials of the APIs that the table of actions does not have. `tests/rights/test_check.py` compares
//! the answers with the APIs.

use super::denied_because;
use model::{Action, Protocol, Right};
use proto::{Rpc, v1};

/// Users do these on their own keys without an Allow, except through the IAM API.
pub(super) const KEY_ACTIONS: [Action; 4] = [
    Action::IamCreateAccessKey,
    Action::IamUpdateAccessKey,
    Action::IamDeleteAccessKey,
    Action::IamListAccessKeys,
];

/// The base role that the RPC of a `cairn:` action needs.
pub(super) fn cluster_right(action: Action) -> Right {
    let right = Rpc::all().find(|rpc| rpc.action == action).map(|rpc| rpc.right);
    // With `Known`, the actions of IAM decide for all but operators.
    right.filter(|right| *right > Right::Known).unwrap_or(Right::Cluster)
}

pub(super) fn no_request(protocol: Protocol, action: Action) -> v1::CheckAccessResponse {
    denied_because(&format!(
        "no request of the protocol {} has the action {action}",
        protocol.as_str()
    ))
}

pub(super) fn needs_role(right: Right) -> v1::CheckAccessResponse {
    let role = match right {
        Right::Anyone | Right::Known | Right::Read => "reader",
        Right::Write => "writer",
        Right::Manage => "admin",
        Right::Accounts => "reseller",
        Right::Cluster | Right::Daemon => "operator",
    };
    denied_because(&format!("it needs the base role {role}, which no policy replaces"))
}
