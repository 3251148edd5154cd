//! Policies of buckets and keys, and decisions under them: a key's policy never adds a right, and no
//! policy takes from the owner the right to delete it.

use crate::{NOW, accepted, known};
use http::HeaderMap;
use model::{Role, Tags};
use s3::{
    access::{Caller, Context, Policy, Request, Signer, decide},
    operation::{Operation, Setting},
    query::Query,
    settings::Settings,
};
use std::sync::Arc;

pub fn run(input: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(input) else { return false };
    let of_key = accepted(Policy::of_key(text)).map(check_of_key);
    accepted(Policy::of_bucket(text)).map(check_of_bucket).or(of_key).is_some()
}

fn check_of_key(policy: Policy) {
    let reader = caller("main:reader", Role::Reader, Some(policy));
    may(&reader, Operation::GetObject, &Settings::default());
    assert!(!may(&reader, Operation::PutObject, &Settings::default()));
}

fn check_of_bucket(policy: Policy) {
    accepted(policy.check_resources(&known("bucket")));
    let settings = Settings { policy: Some(policy), ..Settings::default() };
    settings.is_public();
    for caller in [Caller::Anonymous, caller("other:admin", Role::Admin, None)] {
        for operation in [Operation::GetObject, Operation::PutObject, Operation::ListObjects] {
            may(&caller, operation, &settings);
        }
    }
    let owner = caller("main:admin", Role::Admin, None);
    assert!(may(&owner, Operation::DeleteSetting(Setting::Policy), &settings));
}

fn caller(user: &str, role: Role, policy: Option<Policy>) -> Caller {
    Caller::Signed(Arc::new(Signer { key: known("access"), user: known(user), role, policy }))
}

fn may(caller: &Caller, operation: Operation, settings: &Settings) -> bool {
    let mut headers = HeaderMap::new();
    headers.insert("x-amz-acl", known("private"));
    headers.insert("x-amz-tagging", known("a=1&b=2"));
    let (headers, source) = (&headers, Some(known("192.0.2.1")));
    let query = &Query::parse("prefix=home/&max-keys=10").unwrap_or_default();
    let context = Context { caller, operation, headers, query, source, secure: true, now: NOW };
    let (account, bucket, key) = (known("main"), known("bucket"), known("home/admin/é.txt"));
    let tags = Tags::from([(known("a"), known("1"))]);
    let mut request = Request::new(context, operation.action(false), &account, Some(&bucket));
    if matches!(operation, Operation::GetObject | Operation::PutObject) {
        (request.key, request.facts.tags) = (Some(&key), Some(&tags));
    }
    accepted(decide(&request, settings)).is_some()
}
