//! The preconditions that the gateway evaluates itself.

use crate::{
    http::condition,
    objects::{
        address::VersionAddress, archive::VersionArchive, cluster_access::ClusterAccess,
        write_context::ChangeContext,
    },
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Error},
        response,
    },
};
use client::Condition;
use http::{
    HeaderMap, StatusCode,
    header::{EXPECT, IF_MATCH, IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_UNMODIFIED_SINCE},
};
use s3::object::condition::stored_etag;

/// Evaluates a read's preconditions, whose header names begin with `prefix`. Returns the status (304 or 412)
/// and header of one that fails. `modified` is in microseconds since 1970.
pub fn failed_read_condition(
    call: &S3Call,
    prefix: &str,
    etag: &str,
    modified: u64,
) -> Option<(StatusCode, String)> {
    let mut sent = read_condition_headers(call, prefix);
    if sent.contains_key(IF_MATCH) {
        sent.remove(IF_UNMODIFIED_SINCE);
    }
    let status =
        condition::failed_precondition(&sent, etag, s3::time::seconds(modified), call.now())?;
    let name = match status {
        StatusCode::NOT_MODIFIED if sent.contains_key(IF_NONE_MATCH) => "If-None-Match",
        StatusCode::NOT_MODIFIED => "If-Modified-Since",
        _ if sent.contains_key(IF_MATCH) => "If-Match",
        _ => "If-Unmodified-Since",
    };
    Some((status, format!("{prefix}{name}")))
}

/// The non-empty preconditions whose header names begin with `prefix`, under their names without the prefix.
fn read_condition_headers(call: &S3Call, prefix: &str) -> HeaderMap {
    let known = [IF_MATCH, IF_NONE_MATCH, IF_MODIFIED_SINCE, IF_UNMODIFIED_SINCE];
    let mut sent = HeaderMap::new();
    for (name, value) in call.headers.iter() {
        let Some(name) = name.as_str().strip_prefix(prefix) else { continue };
        let Some(header) = known.iter().find(|header| header.as_str() == name) else { continue };
        if !value.is_empty() {
            sent.append(header.clone(), value.clone());
        }
    }
    sent
}

/// Whether a PUT may leave its precondition to the commit. A small body that is sent anyway costs less than the round
/// trips of [`check_early`].
pub fn can_wait_for_commit(
    call: &S3Call,
    bucket: &S3Bucket,
    context: &ChangeContext,
    length: Option<u64>,
) -> bool {
    // Of two conditions, the commit's error does not say which one has failed.
    context.conditions.len() == 1
        && length.is_some_and(|length| length <= model::MAX_SMALL_BYTES)
        && !call.headers.contains_key(EXPECT)
        // The current version would be archived before the commit.
        && VersionArchive::of(&bucket.container).is_none()
}

/// Rejects a write with a failed precondition before its body is sent. The metadata nodes check again at the commit. An
/// SDK's retry passes, since the first attempt may have stored the current object.
pub async fn check_early(
    access: &ClusterAccess,
    address: VersionAddress<'_>,
    context: &ChangeContext,
) -> Result<()> {
    let is_retry = context.attempt.is_some_and(|(_, number)| number > 1);
    if context.conditions.is_empty() || is_retry {
        return Ok(());
    }
    let current = access.reader.head_if_exists(address).await?;
    let etag = current.map(|object| response::etag(&object.entry));
    for condition in &context.conditions {
        check_write_condition(condition, etag.as_deref().map(stored_etag))?;
    }
    Ok(())
}

/// `current_etag` is `None` if the object does not exist.
fn check_write_condition(condition: &Condition, current_etag: Option<&str>) -> Result<()> {
    match (condition, current_etag) {
        (Condition::Present | Condition::Etag(_), None) => Err(S3Error::no_key()),
        (Condition::Absent, Some(_)) => Err(S3Error::precondition_of("If-None-Match")),
        (Condition::Etag(expected), Some(etag)) if !etag.eq_ignore_ascii_case(expected) => {
            Err(S3Error::precondition_of("If-Match"))
        }
        (Condition::NotEtag(excluded), Some(etag)) if etag.eq_ignore_ascii_case(excluded) => {
            Err(S3Error::precondition_of("If-None-Match"))
        }
        _ => Ok(()),
    }
}
