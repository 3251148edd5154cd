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
    let known = [IF_MATCH, IF_NONE_MATCH, IF_MODIFIED_SINCE, IF_UNMODIFIED_SINCE];
    let sent = call.headers.iter().filter_map(|(name, value)| {
        let name = name.as_str().strip_prefix(prefix)?;
        Some((known.iter().find(|known| known.as_str() == name)?.clone(), value.clone()))
    });
    let mut sent: HeaderMap = sent.filter(|(_, value)| !value.is_empty()).collect();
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

/// Whether a PUT may leave its precondition to the commit. A small body that is sent anyway costs less than the round
/// trips of [`check_early`].
pub fn can_wait_for_commit(
    call: &S3Call,
    bucket: &S3Bucket,
    context: &ChangeContext,
    length: Option<u64>,
) -> bool {
    // Below feature level 13, the commit cannot exclude the ETag that S3 shows for an object without an MD5.
    let is_same_at_commit = matches!(
        context.conditions[..],
        [Condition::Absent | Condition::Present | Condition::Etag(_)]
    );
    is_same_at_commit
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
    let excludes_etag = context.conditions.iter().any(|it| matches!(it, Condition::NotEtag(_)));
    if context.conditions.is_empty() || (is_retry && !excludes_etag) {
        return Ok(());
    }
    let current = access.reader.head_if_exists(address).await?;
    // Below feature level 13, only the gateway knows the ETag of an object without an MD5, so a retry is checked too.
    if is_retry && current.as_ref().is_none_or(|object| object.entry.md5.is_some()) {
        return Ok(());
    }
    let etag = current.map(|object| response::etag(&object.entry));
    for condition in &context.conditions {
        let holds = match (condition, etag.as_deref().map(stored_etag)) {
            (Condition::Present | Condition::Etag(_), None) => return Err(S3Error::no_key()),
            (Condition::Absent, Some(_)) => false,
            (Condition::Etag(expected), Some(current_etag)) => {
                current_etag.eq_ignore_ascii_case(expected)
            }
            (Condition::NotEtag(excluded), Some(current_etag)) => {
                !current_etag.eq_ignore_ascii_case(excluded)
            }
            _ => true,
        };
        if !holds {
            let is_match = matches!(condition, Condition::Etag(_));
            return Err(S3Error::precondition_of(if is_match {
                "If-Match"
            } else {
                "If-None-Match"
            }));
        }
    }
    Ok(())
}
