//! The kinds of policy, which differ in the parts of the language that they may use.

use std::{cell::RefCell, collections::BTreeSet};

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
    /// Whether the policy uses a part of the language that came with the feature level of IAM.
    pub iam_level: bool,
    /// Whether the policy uses a condition key that came with [`model::level::CONDITION_KEYS`].
    pub condition_keys_level: bool,
    /// Whether the policy uses `s3:TlsVersion`.
    pub tls_version: bool,
    /// Whether the policy names a `cairn:` action.
    pub cairn_actions: bool,
    /// Whether an identity policy has the principal `*`, which Ceph accepts there and which changes nothing.
    pub lenient_principal: bool,
}

/// The rules for parsing one policy.
pub struct PolicyDialect {
    pub kind: PolicyKind,
    pub variables: bool,
    /// The providers that a trust policy names. Their claims are condition keys.
    pub issuers: Vec<String>,
    /// Collected during parsing.
    pub needs: RefCell<PolicyNeeds>,
}

impl PolicyDialect {
    pub fn require_iam_level(&self) {
        self.needs.borrow_mut().iam_level = true;
    }

    pub fn require_condition_keys_level(&self) {
        self.needs.borrow_mut().condition_keys_level = true;
    }
}
