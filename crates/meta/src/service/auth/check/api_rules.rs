//! Which base role each API wants for an action. `tests/rights/test_check.py` compares the answers with the APIs.

use super::denied_because;
use crate::service::auth::needs::{Need, Scope};
use http::Method;
use model::{Protocol, Right};
use proto::{Rpc, v1};

/// The actions whose resource is an account.
pub(super) const ACCOUNT_ACTIONS: [&str; 3] =
    ["s3:ListAllMyBuckets", "cairn:UpdateAccount", "cairn:SetAccountQuota"];

/// Users do these on their own keys without an Allow, except through the IAM API.
pub(super) const KEY_ACTIONS: [&str; 4] =
    ["iam:CreateAccessKey", "iam:UpdateAccessKey", "iam:DeleteAccessKey", "iam:ListAccessKeys"];

/// How the native API or the console decides an action.
pub(super) enum NativeRule {
    /// A base role with the right suffices, and so does an Allow.
    RoleOrAllow(Right),
    /// No policy replaces the base role.
    Role(Right),
    /// The base role counts as in S3.
    AsInS3,
    /// The response to another action has the value, unless a policy denies this one.
    FilteredFrom(&'static str),
}

/// `None` if the API has no such call.
pub(super) fn native_rule(protocol: Protocol, action: &'static str) -> Option<NativeRule> {
    use NativeRule::*;
    let is_console = protocol == Protocol::Console;
    Some(match action.split_once(':')? {
        ("cairn", "CreateShareLink") if is_console => FilteredFrom("s3:GetObject"),
        ("cairn", "CreateShareLink") => return None,
        ("cairn", "CheckChunks" | "SetStoragePolicy") => Role(Right::Write),
        ("cairn", "SetQuota") => Role(Right::Manage),
        ("cairn", "SetAccountQuota") => Role(Right::Accounts),
        ("cairn", "SetFrozen") => Role(Right::Cluster),
        ("cairn", _) => Role(cluster_right(action)),
        (_, "GetBucketPolicy" | "PutBucketPolicy" | "DeleteBucketPolicy") if is_console => AsInS3,
        (_, "GetLifecycleConfiguration" | "PutLifecycleConfiguration") if is_console => AsInS3,
        (_, "GetBucketCORS" | "PutBucketCORS") if is_console => AsInS3,
        (_, "GetBucketNotification" | "PutBucketNotification") if is_console => AsInS3,
        (_, "GetEncryptionConfiguration" | "PutEncryptionConfiguration") if is_console => AsInS3,
        (_, name) => match name {
            "GetObjectTagging" | "GetObjectAcl" | "GetObjectRetention" | "GetObjectLegalHold" => {
                FilteredFrom("s3:GetObject")
            }
            "GetObjectVersionTagging" | "GetObjectVersionAcl" => {
                FilteredFrom("s3:GetObjectVersion")
            }
            // One call shows all settings, so each needs the earlier ones too.
            "GetBucketVersioning" => FilteredFrom("s3:GetBucketLocation"),
            "GetBucketObjectLockConfiguration" => FilteredFrom("s3:GetBucketVersioning"),
            "GetBucketTagging" | "GetBucketCORS" | "GetBucketWebsite" => {
                FilteredFrom("s3:GetBucketObjectLockConfiguration")
            }
            "GetBucketAcl" | "PutBucketAcl" => Role(Right::Manage),
            _ if is_listed(OPERATORS_ONLY, name) => Role(Right::Cluster),
            _ if is_listed(OPEN_TO_POLICIES, name) => {
                RoleOrAllow(Need::new(action, Scope::Bucket).right)
            }
            _ => return None,
        },
    })
}

const OPEN_TO_POLICIES: &str = "AbortMultipartUpload BypassGovernanceRetention CreateBucket \
    DeleteBucket DeleteObject DeleteObjectTagging DeleteObjectVersion DeleteObjectVersionTagging \
    GetBucketLocation GetObject GetObjectVersion GetReplicationConfiguration ListAllMyBuckets \
    ListBucket ListBucketMultipartUploads ListBucketVersions ListMultipartUploadParts \
    PutBucketCORS PutBucketObjectLockConfiguration PutBucketTagging PutBucketVersioning \
    PutBucketWebsite PutObject PutObjectLegalHold PutObjectRetention PutObjectTagging \
    PutObjectVersionTagging PutReplicationConfiguration";

/// S3's ACLs and bucket configurations, which the metadata nodes accept only from gateways and operators.
const OPERATORS_ONLY: &str = "DeleteBucketPolicy DeleteBucketWebsite GetBucketNotification \
    GetBucketOwnershipControls GetBucketPolicy GetBucketPublicAccessBlock \
    GetEncryptionConfiguration GetLifecycleConfiguration PutBucketNotification \
    PutBucketOwnershipControls PutBucketPolicy PutBucketPublicAccessBlock \
    PutEncryptionConfiguration PutLifecycleConfiguration PutObjectAcl PutObjectVersionAcl";

fn is_listed(names: &str, name: &str) -> bool {
    names.split_whitespace().any(|listed| listed == name)
}

/// The base role that the RPC of a `cairn:` action needs.
pub(super) fn cluster_right(action: &str) -> Right {
    let right = Rpc::all().find(|rpc| rpc.action == action).map(|rpc| rpc.right);
    // With `Known`, the actions of IAM decide for all but operators.
    right.filter(|right| *right > Right::Known).unwrap_or(Right::Cluster)
}

/// The method of Swift's request for an action; `None` if Swift has none.
pub(super) fn swift_method(action: &str) -> Option<Method> {
    Some(match action.split_once(':')?.1 {
        "GetObject" | "GetObjectVersion" | "ListBucket" | "ListBucketVersions"
        | "ListAllMyBuckets" => Method::GET,
        "GetObjectTagging" => Method::GET,
        "GetBucketLocation"
        | "GetBucketAcl"
        | "GetBucketVersioning"
        | "GetBucketTagging"
        | "GetBucketWebsite"
        | "GetBucketCORS" => Method::HEAD,
        "PutObject" | "PutObjectTagging" | "CreateBucket" | "SetStoragePolicy" => Method::PUT,
        "DeleteObject" | "DeleteObjectVersion" | "DeleteBucket" => Method::DELETE,
        "PutBucketAcl"
        | "PutBucketTagging"
        | "PutBucketVersioning"
        | "PutBucketWebsite"
        | "PutBucketCORS"
        | "SetQuota"
        | "UpdateAccount"
        | "SetAccountQuota" => Method::POST,
        _ => return None,
    })
}

pub(super) fn no_request(protocol: Protocol, action: &str) -> v1::CheckAccessResponse {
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
