//! The sender of a change, and the tries of one call of an SDK.

use crate::{
    objects::request::Request,
    s3::{buckets::Bucket, call::Call},
};
use client::{Cause, Condition, Via};
use s3::operation::Operation;
use sha2::{Digest, Sha256};

/// The facts of a call that go with its command.
pub fn of(call: &Call, bucket: &Bucket, conditions: Vec<Condition>) -> Request {
    Request { conditions, cause: cause(call, bucket), attempt: attempt(call) }
}

/// The sender, if the bucket has notifications that tell it.
pub fn cause(call: &Call, bucket: &Bucket) -> Option<Cause> {
    bucket.settings.notifications.as_ref()?;
    let via = match call.route.operation {
        Operation::PostObject => Via::Form,
        Operation::CopyObject => Via::Copy,
        _ => Via::Request,
    };
    Some(Cause { user: call.caller.user().cloned(), address: Some(call.front.remote), via })
}

/// SDKs give each call an id and number its tries. The store knows a try that it has applied by these,
/// and gives a later one the same answer.
fn attempt(call: &Call) -> Option<([u8; 32], u32)> {
    let header = |name: &str| call.headers.get(name)?.to_str().ok();
    let mut fields = header("amz-sdk-request")?.split(';');
    let number = fields.find_map(|field| field.trim().strip_prefix("attempt="))?.parse().ok()?;
    let fields = [
        call.caller.key()?.as_str(),
        header("amz-sdk-invocation-id")?,
        call.method.as_str(),
        call.route.bucket.as_ref()?.as_str(),
        call.route.key.as_ref()?.as_str(),
        call.uri.query().unwrap_or_default(),
    ];
    let mut hash = Sha256::new();
    for field in fields {
        hash.update((field.len() as u64).to_be_bytes());
        hash.update(field);
    }
    Some((hash.finalize().into(), number))
}
