//! The preconditions of a rename, on its source and on its target.

use crate::{
    objects::cluster_access::ClusterAccess,
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Error},
        object::conditions::failed_read_condition,
        response,
    },
};
use client::{Condition, Object, Which};
use model::Action;
use s3::object::condition::stored_etag;

pub fn check_source(call: &S3Call, source: &Object) -> Result<()> {
    check(call, "x-amz-rename-source-", source)
}

/// Evaluates the preconditions on the target. Returns the conditions under which the result holds at the commit.
pub async fn check_target(
    call: &S3Call,
    access: &ClusterAccess,
    bucket: &S3Bucket,
) -> Result<Vec<Condition>> {
    let has = |name: &str| call.headers.get(name).is_some_and(|value| !value.is_empty());
    let compares_date = has("If-Modified-Since") || has("If-Unmodified-Since");
    if !compares_date && !has("If-Match") && !has("If-None-Match") {
        return Ok(Vec::new());
    }
    let to = call.key()?;
    if compares_date {
        call.require(bucket, Action::GetObject, Some(to), None)?;
    }
    let Some(target) = access.reader.head_if_exists(bucket.address(to, Which::Current)).await?
    else {
        return match ["If-Match", "If-Modified-Since"].into_iter().find(|name| has(name)) {
            Some(header) => Err(S3Error::precondition_of(header)),
            None => Ok(vec![Condition::Absent]),
        };
    };
    check(call, "", &target)?;
    let entry = &target.entry;
    Ok(vec![
        Condition::Version(entry.version),
        Condition::Etag(stored_etag(&response::etag(entry)).to_owned()),
        Condition::Modified(entry.modified / 1_000_000),
    ])
}

/// Evaluates the preconditions whose header names begin with `prefix`.
fn check(call: &S3Call, prefix: &str, Object { entry, .. }: &Object) -> Result<()> {
    match failed_read_condition(call, prefix, &response::etag(entry), entry.modified) {
        Some((_, header)) => Err(S3Error::precondition_of(&header)),
        None => Ok(()),
    }
}
