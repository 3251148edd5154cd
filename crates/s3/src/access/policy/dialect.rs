//! The kinds of policy, which differ in the parts of the language that they may use.

use super::json::{JsonMembers, PolicyJson};
use std::{cell::RefCell, collections::BTreeSet};

/// The `Id` of a policy whose actions and condition keys have MinIO's meaning.
pub const MINIO_POLICY_ID: &str = "cairn:minio";

/// The `Id` of such a policy that also makes its holders [follow MinIO's rules](crate::access::follows_minio).
pub const MINIO_RULES_ID: &str = "cairn:minio-rules";

/// What the `Id` of a policy marks it as.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PolicyOrigin {
    Unmarked,
    Minio,
    MinioRules,
}

impl PolicyOrigin {
    pub fn of(policy: &JsonMembers) -> Self {
        match policy.get("Id") {
            Some(PolicyJson::Text(id)) if id == MINIO_POLICY_ID => Self::Minio,
            Some(PolicyJson::Text(id)) if id == MINIO_RULES_ID => Self::MinioRules,
            _ => Self::Unmarked,
        }
    }

    pub fn is_minio(self) -> bool {
        self != Self::Unmarked
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PolicyKind {
    /// Has principals and resources, and only actions of S3.
    Bucket,
    /// The policy of a user, group, IAM role, access key or session. Has no principals.
    Identity,
    /// Has principals but no resources, and only actions of STS.
    Trust,
}

/// What the evaluation of a policy depends on.
#[derive(Debug, Clone, Default)]
pub struct PolicyNeeds {
    /// The names in `jwt:CLAIM`.
    pub claims: BTreeSet<String>,
    /// Whether the policy uses `s3:ExistingObjectTag`.
    pub object_tags: bool,
    /// Whether the policy uses `s3:TlsVersion`.
    pub tls_version: bool,
    /// Whether an identity policy has the principal `*`, which Ceph accepts there and which changes nothing.
    pub lenient_principal: bool,
}

/// The rules for parsing one policy.
pub struct PolicyDialect {
    pub kind: PolicyKind,
    pub variables: bool,
    pub origin: PolicyOrigin,
    /// The providers that a trust policy names. Their claims are condition keys.
    pub issuers: Vec<String>,
    /// Collected during parsing.
    pub needs: RefCell<PolicyNeeds>,
}
