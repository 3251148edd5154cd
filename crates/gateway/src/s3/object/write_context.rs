//! Identifies the sender of a write, and SDK retries.

use crate::{
    objects::write_context::ChangeContext,
    s3::{bucket_lookup::S3Bucket, call::S3Call},
};
use client::{Cause, Condition, Via};
use s3::operation::Operation;
use sha2::{Digest, Sha256};

/// The conditions, sender and idempotency key that accompany a request's metadata command.
pub fn from_request(call: &S3Call, bucket: &S3Bucket, conditions: Vec<Condition>) -> ChangeContext {
    ChangeContext { conditions, cause: cause(call, bucket), attempt: attempt(call) }
}

/// The sender, if the bucket has notifications, which report it.
pub fn cause(call: &S3Call, bucket: &S3Bucket) -> Option<Cause> {
    bucket.settings.notifications.as_ref()?;
    let via = match call.route.operation {
        Operation::PostObject => Via::Form,
        Operation::CopyObject | Operation::RenameObject => Via::Copy,
        _ => Via::Request,
    };
    Some(Cause { user: call.caller.user().cloned(), address: Some(call.info.remote), via })
}

/// The idempotency key and attempt number. SDKs give each call an ID and number its attempts, so the metadata nodes can
/// recognize a retry of an applied call and return the same result.
fn attempt(call: &S3Call) -> Option<([u8; 32], u32)> {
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
    Some((key_of(&fields), number))
}

/// The idempotency key of the request that these values identify.
pub fn key_of(fields: &[&str]) -> [u8; 32] {
    let mut hash = Sha256::new();
    for field in fields {
        hash.update((field.len() as u64).to_be_bytes());
        hash.update(field);
    }
    hash.finalize().into()
}
