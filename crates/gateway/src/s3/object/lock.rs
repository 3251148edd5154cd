//! Retention and legal hold of a version. The metadata nodes decide which changes a lock allows.

use crate::{
    objects::{cluster_access::ClusterAccess, resolve::IndirectKind},
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Result},
        object::fields,
        response,
    },
};
use client::{Lock, ObjectEntry, requests::LockObject};
use http::StatusCode;
use model::Action;
use s3::{Code, access::AccessRequest, describe, object::lock};

/// Whether the request asks to bypass governance retention, and is allowed to. Without the permission the request
/// continues, and the metadata nodes reject it if a retention applies.
pub fn bypasses_governance(call: &S3Call, bucket: &S3Bucket, request: AccessRequest<'_>) -> bool {
    let header = call.headers.get("x-amz-bypass-governance-retention");
    let request = AccessRequest { action: Action::BypassGovernanceRetention, ..request };
    header.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"true"))
        && call.authorize_request(bucket, &request).is_ok()
}

/// GetObjectRetention.
pub async fn get_retention(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let (_, entry) = find(call, bucket, None).await?;
    let no_retention =
        || Code::NoSuchObjectLockConfiguration.because("The version has no retention.");
    Ok(response::xml(lock::retention_to_xml(entry.lock.retention.ok_or_else(no_retention)?)))
}

/// GetObjectLegalHold.
pub async fn get_hold(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let (_, entry) = find(call, bucket, None).await?;
    Ok(response::xml(lock::hold_to_xml(entry.lock.hold)))
}

/// PutObjectRetention.
pub async fn put_retention(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let retention = lock::retention_from_xml(&call.read_xml().await?, call.now())?;
    let request = call.access_request(bucket, call.action(), Some(call.key()?), None);
    let bypass = bypasses_governance(call, bucket, request);
    call.gateway.note_change(&describe::retention(retention));
    if bypass {
        call.gateway.note_change(describe::BYPASS);
    }
    change(call, bucket, Lock { retention, hold: false }, |lock| match bypass {
        true => lock.retention(retention).bypass_governance(),
        false => lock.retention(retention),
    })
    .await
}

/// PutObjectLegalHold.
pub async fn put_hold(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let hold = lock::hold_from_xml(&call.read_xml().await?)?;
    call.gateway.note_change(&describe::legal_hold(hold));
    change(call, bucket, Lock { retention: None, hold }, |lock| lock.hold(hold)).await
}

/// Looks up the addressed version. `new_lock` is the lock that the request sets, which bucket policies can test.
async fn find(
    call: &S3Call,
    bucket: &S3Bucket,
    new_lock: Option<Lock>,
) -> Result<(ClusterAccess, ObjectEntry)> {
    let (key, which) = (call.key()?, call.which()?);
    let request = AccessRequest {
        which,
        lock: new_lock,
        ..call.access_request(bucket, call.action(), Some(key), None)
    };
    let (access, object) = call.find_version_for(bucket, key, request).await?;
    lock::check_bucket(&bucket.container)?;
    // A symlink's or manifest's data is in other objects, which the lock would not protect.
    if new_lock.is_some_and(|lock| !lock.is_empty())
        && let Some(kind) = IndirectKind::of(&object.entry, &object.properties)
    {
        return Err(s3::Error::not_implemented(&format!("locking a Swift {kind}")).into());
    }
    Ok((access, object.entry))
}

async fn change(
    call: &S3Call,
    bucket: &S3Bucket,
    new_lock: Lock,
    change: impl FnOnce(LockObject) -> LockObject,
) -> S3Result {
    let (access, entry) = find(call, bucket, Some(new_lock)).await?;
    let lock = access.client().lock_object(bucket.account(), bucket.name(), &entry.name);
    change(lock.version(entry.version)).await?;
    let mut response = response::empty(StatusCode::OK);
    fields::set_version_id(response.headers_mut(), entry.id);
    Ok(response)
}
