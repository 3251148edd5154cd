//! Replies recorded by request id, so that a retried request gets its first reply and is not applied again.

use super::ApplyContext;
use crate::{
    CommandResponse, Entry, Fatal, LogTime, Reply,
    kv::{
        self, IndexEntry,
        request::{self, RecordedOutcome},
    },
    reason::Reason,
};
use std::time::Duration;

/// How long a reply is kept.
pub(crate) const REPLY_TTL: Duration = Duration::from_mins(10);

/// With more recorded replies than this, they are kept for only [`MIN_REPLY_TTL`].
pub(crate) const MAX_REPLIES: u64 = 100_000;

/// How long a reply is always kept: longer than a caller retries a request.
pub(crate) const MIN_REPLY_TTL: Duration = Duration::from_mins(1);

/// Maximum number of replies that one command removes. Each command adds only one, so they never pile up.
const MAX_EXPIRED_REPLIES: usize = 8;

/// The recorded reply to the request, if it is a retry.
pub(super) fn recall(cx: &ApplyContext, entry: &Entry) -> Result<Option<Reply>, Fatal> {
    let Some(id) = &entry.request else { return Ok(None) };
    let recorded: Option<request::RequestRecord> = kv::get(&cx.txn, request::key(id).as_bytes())?;
    Ok(recorded.map(|recorded| recorded.outcome.into_reply()))
}

/// Records the result of a command under its request id, and returns the reply. A retry gets the same reply.
pub(super) fn record(
    cx: &mut ApplyContext,
    entry: &Entry,
    result: Result<CommandResponse, Reason>,
) -> Result<Reply, Fatal> {
    let outcome = match result {
        Ok(response) => RecordedOutcome::Accepted(response),
        Err(reason) => RecordedOutcome::Rejected(reason),
    };
    let Some(id) = &entry.request else { return Ok(outcome.into_reply()) };
    let at = cx.log_time();
    cx.partition.requests += 1;
    let record = request::RequestRecord { at, outcome };
    kv::put(&mut cx.txn, request::key(id), &record)?;
    kv::put(&mut cx.txn, request::expiry_key(at, cx.index, id), &IndexEntry)?;
    Ok(record.outcome.into_reply())
}

/// Removes the oldest replies if they have expired.
pub(super) fn expire(cx: &mut ApplyContext) -> Result<(), Fatal> {
    let now = cx.log_time();
    let ttl = if cx.partition.requests > MAX_REPLIES { MIN_REPLY_TTL } else { REPLY_TTL };
    let is_expired = |at: LogTime| at + ttl <= now;
    if !is_expired(cx.partition.oldest_request) {
        return Ok(());
    }
    // Several are removed together, because the scan for them costs as much as all the rest of a small command.
    let from = request::expiry().log_time(cx.partition.oldest_request);
    let oldest: Vec<_> = kv::between(&cx.txn, &from, &request::expiry())
        .take(MAX_EXPIRED_REPLIES)
        .collect::<Result<_, _>>()?;
    // The next scan starts at the last reply that this one visits. If there is none, no future reply is older than now.
    let mut next_start = now;
    for (key, _) in oldest {
        let (at, id) = request::parse_expiry(&key)?;
        next_start = at;
        if !is_expired(at) {
            break;
        }
        cx.txn.delete(key);
        cx.txn.delete(request::key(&id).into_bytes());
        cx.txn.decrease("partition.requests", &mut cx.partition.requests, 1);
    }
    cx.partition.oldest_request = next_start;
    Ok(())
}
