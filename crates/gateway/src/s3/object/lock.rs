//! Retention and legal hold of a version. The store decides which changes they allow.

use crate::{
    objects::{authority::Authority, whole::Kind},
    s3::{
        buckets::Bucket,
        call::Call,
        object::shown,
        refusal::{Outcome, Result},
        reply,
    },
};
use client::{Lock, LockObject, ObjectEntry, ObjectName};
use http::StatusCode;
use s3::{Code, access::Request, object::lock};

/// Whether a request asks to bypass a retention in governance mode, and may. Without the right the
/// request goes on, and the store refuses it if a retention is in its way.
pub fn bypasses(call: &Call, bucket: &Bucket, key: &ObjectName) -> bool {
    let asked = call.headers.get("x-amz-bypass-governance-retention");
    asked.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"true"))
        && call.may(bucket, "s3:BypassGovernanceRetention", Some(key), None)
}

/// GetObjectRetention.
pub async fn get_retention(call: &mut Call, bucket: &Bucket) -> Outcome {
    let (_, entry) = find(call, bucket, None).await?;
    let none = || Code::NoSuchObjectLockConfiguration.because("The version has no retention.");
    Ok(reply::xml(lock::retention_to_xml(entry.lock.retention.ok_or_else(none)?)))
}

/// GetObjectLegalHold.
pub async fn get_hold(call: &mut Call, bucket: &Bucket) -> Outcome {
    let (_, entry) = find(call, bucket, None).await?;
    Ok(reply::xml(lock::hold_to_xml(entry.lock.hold)))
}

/// PutObjectRetention.
pub async fn put_retention(call: &mut Call, bucket: &Bucket) -> Outcome {
    let retention = lock::retention_from_xml(&call.xml().await?, call.now())?;
    let bypass = bypasses(call, bucket, call.key()?);
    change(call, bucket, Lock { retention, hold: false }, |lock| match bypass {
        true => lock.retention(retention).bypass_governance(),
        false => lock.retention(retention),
    })
    .await
}

/// PutObjectLegalHold.
pub async fn put_hold(call: &mut Call, bucket: &Bucket) -> Outcome {
    let hold = lock::hold_from_xml(&call.xml().await?)?;
    change(call, bucket, Lock { retention: None, hold }, |lock| lock.hold(hold)).await
}

/// The version that is named. Policies can have conditions on the `new` lock.
async fn find(call: &Call, bucket: &Bucket, new: Option<Lock>) -> Result<(Authority, ObjectEntry)> {
    let (key, which) = (call.key()?, call.which()?);
    let request =
        Request { which, lock: new, ..call.asking(bucket, call.action(), Some(key), None) };
    let (authority, object) = call.locate_for(bucket, key, request).await?;
    lock::check_bucket(&bucket.container)?;
    // Its content is in other objects, which the lock would not protect.
    if new.is_some_and(|lock| !lock.is_empty())
        && let Some(kind) = Kind::of(&object.entry, &object.properties)
    {
        return Err(s3::Error::not_implemented(&format!("locking a {kind} of Swift")).into());
    }
    Ok((authority, object.entry))
}

async fn change(
    call: &Call,
    bucket: &Bucket,
    new: Lock,
    change: impl FnOnce(LockObject) -> LockObject,
) -> Outcome {
    let (authority, entry) = find(call, bucket, Some(new)).await?;
    let lock = authority.client().lock_object(bucket.account(), bucket.name(), &entry.name);
    change(lock.version(entry.version)).await?;
    let mut response = reply::empty(StatusCode::OK);
    shown::set_id(response.headers_mut(), entry.id);
    Ok(response)
}
