//! Authorization for every API: base roles, policies, ACLs and ownership. [`decide()`] combines them.

pub mod acl;
mod action;
pub mod arn;
mod bucket_key;
mod caller;
mod decide;
mod policy;
mod request;
pub mod swift;
mod web_trust;

pub use action::known_action;
pub use bucket_key::{BucketAccess, bucket_key_policy};
pub use caller::parsed_principal::{
    MAX_PARSED_POLICY_BYTES, ParsedPrincipal, PolicyParser, TOO_MANY_POLICIES,
};
pub use caller::{CallerIdentity, S3Caller, session_claims};
pub use decide::{
    Decision, decide, decide_not_denied, decide_service, explain, explain_assume, explain_service,
    find_deny, follows_minio, has_policies, needs_object_tags, shows_bucket,
};
pub use policy::{CidrRange, MINIO_POLICY_ID, MINIO_RULES_ID, Policy, Principal, TrustPolicy};
pub use request::{
    AccessRequest, ApiGrant, AssumeRequest, ConditionContext, Keys, ObjectFacts, ServiceRequest,
    WebIdentity,
};
pub use web_trust::{WebTrust, issuer_name};
