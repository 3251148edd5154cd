//! Fuzzes bucket policies, access key policies and their evaluation. A key's policy must never add a permission, and no
//! bucket policy may prevent the owner from deleting it.

use crate::{NOW, accepted, constant};
use http::HeaderMap;
use model::{AccessKey, Protocol, Role, Tags};
use s3::{
    access::{AccessRequest, ConditionContext, Policy, S3Caller, decide},
    operation::{BucketSetting, Operation},
    query::Query,
    settings::BucketSettings,
};

pub fn run(input: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(input) else { return false };
    let key_result = accepted(Policy::parse_for_key(text)).map(|_| check_key_policy(text));
    accepted(Policy::parse_for_bucket(text)).map(check_bucket_policy).or(key_result).is_some()
}

fn check_key_policy(policy: &str) {
    let reader = caller("main:reader", Role::Reader, Some(policy));
    is_allowed(&reader, Operation::GetObject, &BucketSettings::default());
    assert!(!is_allowed(&reader, Operation::PutObject, &BucketSettings::default()));
}

fn check_bucket_policy(policy: Policy) {
    accepted(policy.check_for_bucket(&constant("bucket")));
    let settings = BucketSettings { policy: Some(policy), ..BucketSettings::default() };
    settings.is_public();
    for caller in [S3Caller::Anonymous, caller("other:admin", Role::Admin, None)] {
        for operation in [Operation::GetObject, Operation::PutObject, Operation::ListObjects] {
            is_allowed(&caller, operation, &settings);
        }
    }
    let owner = caller("main:admin", Role::Admin, None);
    assert!(is_allowed(&owner, Operation::DeleteSetting(BucketSetting::Policy), &settings));
}

fn caller(user: &str, role: Role, policy: Option<&str>) -> S3Caller {
    let (id, user, policy) = (constant("access"), constant(user), policy.map(str::to_owned));
    S3Caller::signed(&AccessKey::new(id, user, policy), role)
}

fn is_allowed(caller: &S3Caller, operation: Operation, settings: &BucketSettings) -> bool {
    let mut headers = HeaderMap::new();
    headers.insert("x-amz-acl", constant("private"));
    headers.insert("x-amz-tagging", constant("a=1&b=2"));
    let (headers, source) = (&headers, Some(constant("192.0.2.1")));
    let query = &Query::parse("prefix=home/&max-keys=10").unwrap_or_default();
    let context = ConditionContext::new(caller, Protocol::S3, source, true, NOW);
    let context = ConditionContext { operation, headers, query, ..context };
    let (account, bucket, key) =
        (constant("main"), constant("bucket"), constant("home/admin/é.txt"));
    let tags = Tags::from([(constant("a"), constant("1"))]);
    let mut request = AccessRequest::new(context, operation.action(false), &account, Some(&bucket));
    if matches!(operation, Operation::GetObject | Operation::PutObject) {
        (request.key, request.facts.tags) = (Some(&key), Some(&tags));
    }
    accepted(decide(&request, settings)).is_some()
}
