//! The conditions that the gateway checks itself.

use crate::{
    http::condition,
    objects::{authority::Authority, place::Place, request::Request},
    s3::{
        call::Call,
        refusal::{Refusal, Result},
        reply,
    },
};
use client::Condition;
use http::{
    HeaderMap, StatusCode,
    header::{IF_MATCH, IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_UNMODIFIED_SINCE},
};
use s3::object::condition::stored_tag;

/// The status, 304 or 412, if the conditions of a read do not hold. The names of their headers begin
/// with `prefix`. `modified` is in microseconds since 1970.
pub fn of_read(call: &Call, prefix: &str, etag: &str, modified: u64) -> Option<StatusCode> {
    let known = [IF_MATCH, IF_NONE_MATCH, IF_MODIFIED_SINCE, IF_UNMODIFIED_SINCE];
    let asked = call.headers.iter().filter_map(|(name, value)| {
        let name = name.as_str().strip_prefix(prefix)?;
        Some((known.iter().find(|known| known.as_str() == name)?.clone(), value.clone()))
    });
    let mut asked: HeaderMap = asked.filter(|(_, value)| !value.is_empty()).collect();
    if asked.contains_key(IF_MATCH) {
        asked.remove(IF_UNMODIFIED_SINCE);
    }
    condition::outcome(&asked, etag, s3::time::seconds(modified), call.now())
}

/// Refuses a write before its bytes are sent for nothing. The store checks the conditions again. A
/// repeated call passes, since its first try may have stored the object that is there now.
pub async fn check_early(authority: &Authority, place: Place<'_>, request: &Request) -> Result<()> {
    if request.conditions.is_empty() || request.attempt.is_some_and(|(_, number)| number > 1) {
        return Ok(());
    }
    let shown = authority.reader.there(place).await?.map(|object| reply::etag(&object.entry));
    for condition in &request.conditions {
        let holds = match (condition, shown.as_deref().map(stored_tag)) {
            (Condition::Present | Condition::Etag(_), None) => return Err(Refusal::no_key()),
            (Condition::Absent, Some(_)) => false,
            (Condition::Etag(wanted), Some(tag)) => tag.eq_ignore_ascii_case(wanted),
            (Condition::NotEtag(unwanted), Some(tag)) => !tag.eq_ignore_ascii_case(unwanted),
            _ => true,
        };
        if !holds {
            return Err(Refusal::precondition());
        }
    }
    Ok(())
}
