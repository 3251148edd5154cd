//! For `CheckAccess`: the rules of the APIs that are not in the table of actions, and the denials that they lead to.
//! `tests/rights/test_check.py` compares these answers with those of the APIs.

use super::denied_because;
use model::{Action, Protocol, Right};
use proto::{Rpc, v1};

/// Users need no Allow for these actions on their own access keys, except through the IAM API.
pub(super) const KEY_ACTIONS: [Action; 4] = [
    Action::IamCreateAccessKey,
    Action::IamUpdateAccessKey,
    Action::IamDeleteAccessKey,
    Action::IamListAccessKeys,
];

/// The base role that the RPC of a `cairn:` action needs.
pub(super) fn cluster_right(action: Action) -> Right {
    match Rpc::all().find(|rpc| rpc.action == action) {
        Some(rpc) if rpc.right > Right::Known => rpc.right,
        // An RPC that is open to all users honours its `cairn:` action only for operators. For other users, the
        // actions of IAM decide.
        _ => Right::Cluster,
    }
}

/// Whether an RPC with this action is open to viewers.
pub(super) fn is_open_to_viewers(action: Action) -> bool {
    Rpc::all().any(|rpc| rpc.action == action && rpc.is_open_to_viewers)
}

/// The denial of an action that the protocol does not offer.
pub(super) fn no_request(protocol: Protocol, action: Action) -> v1::CheckAccessResponse {
    denied_because(&format!(
        "no request of the protocol {} has the action {action}",
        protocol.as_str()
    ))
}

/// The denial of an action that needs a base role with `right`.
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
