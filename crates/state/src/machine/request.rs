//! Replies recorded by request id, so that a retried request gets its first reply and is not applied again.

use super::ApplyContext;
use crate::{
    CommandResponse, Entry, Fatal, Reply,
    compat::messages,
    kv::{
        self, IndexEntry,
        request::{self, RecordedOutcome},
    },
    reason::Reason,
};
use model::level;

/// How long a reply is kept, in microseconds of log time.
pub(crate) const REPLY_TTL: u64 = 10 * 60 * 1_000_000;

/// With more recorded replies than this, they are kept for only [`MIN_REPLY_TTL`].
pub(crate) const MAX_REPLIES: u64 = 100_000;

/// How long a reply is always kept, in microseconds of log time: longer than a caller retries a request.
pub(crate) const MIN_REPLY_TTL: u64 = 60 * 1_000_000;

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
        Err(reason) if cx.partition.feature_level >= level::REASON_CODES => {
            RecordedOutcome::Rejected(reason)
        }
        Err(reason) => messages::error(&reason)
            .map_or(RecordedOutcome::Rejected(reason), RecordedOutcome::RejectedWithMessage),
    };
    let Some(id) = &entry.request else { return Ok(outcome.into_reply()) };
    let (at, index) = (cx.now(), cx.index);
    cx.partition.requests += 1;
    let record = request::RequestRecord { at, outcome };
    kv::put(&mut cx.txn, request::key(id), &record)?;
    kv::put(&mut cx.txn, request::expiry_key(at, index, id), &IndexEntry)?;
    Ok(record.outcome.into_reply())
}

/// Removes the oldest replies if they have expired.
pub(super) fn expire(cx: &mut ApplyContext) -> Result<(), Fatal> {
    // Several are removed together, because the scan for them costs as much as all the rest of a small command.
    let ttl = if cx.partition.requests > MAX_REPLIES { MIN_REPLY_TTL } else { REPLY_TTL };
    let is_expired = |cx: &ApplyContext, at: u64| at.saturating_add(ttl) <= cx.now();
    if !is_expired(cx, cx.partition.oldest_request) {
        return Ok(());
    }
    let (from, end) = (request::expiry().u64(cx.partition.oldest_request), request::expiry());
    let oldest: Vec<_> =
        kv::between(&cx.txn, &from, &end).take(MAX_EXPIRED_REPLIES).collect::<Result<_, _>>()?;
    // Future replies cannot be older than the current log time.
    let mut oldest_remaining = cx.now();
    for (key, _) in oldest {
        let (at, id) = request::parse_expiry(&key)?;
        oldest_remaining = at;
        if !is_expired(cx, at) {
            break;
        }
        cx.txn.delete(key);
        cx.txn.delete(request::key(&id).into_bytes());
        cx.partition.requests = cx.partition.requests.saturating_sub(1);
    }
    cx.partition.oldest_request = oldest_remaining;
    Ok(())
}
