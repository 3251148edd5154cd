//! Conditional requests. No I/O.

use crate::http::time;
use http::{HeaderMap, HeaderName, StatusCode, header};
use std::borrow::Cow;

/// Whether a list of ETags contains `etag` or `*`.
fn matches(list: &str, etag: &str) -> bool {
    list.split(',').map(str::trim).any(|item| {
        let item = item.strip_prefix("W/").unwrap_or(item);
        item == "*" || item.trim_matches('"') == etag
    })
}

/// A header as lossy UTF-8, so that invalid text matches no ETag or date.
fn text(headers: &HeaderMap, name: HeaderName) -> Option<Cow<'_, str>> {
    headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()))
}

/// Whether the request has `If-Match: *`.
pub fn requires_existence(headers: &HeaderMap) -> bool {
    let list = text(headers, header::IF_MATCH);
    list.is_some_and(|list| list.split(',').any(|item| item.trim() == "*"))
}

/// Returns 304 or 412 if a precondition of a GET or HEAD fails. `modified` and `now` are in seconds since 1970.
pub fn failed_precondition(
    headers: &HeaderMap,
    etag: &str,
    modified: u64,
    now: u64,
) -> Option<StatusCode> {
    let text = |name| text(headers, name);
    if let Some(list) = text(header::IF_MATCH)
        && !matches(&list, etag)
    {
        return Some(StatusCode::PRECONDITION_FAILED);
    }
    if let Some(list) = text(header::IF_NONE_MATCH)
        && matches(&list, etag)
    {
        return Some(StatusCode::NOT_MODIFIED);
    }
    let date = |name| text(name).and_then(|text| time::parse_http(&text));
    // While the Raft log's time is ahead of the clocks, objects have future timestamps although they were changed in
    // the past. The extra second allows for `modified` being rounded up.
    let is_dated_ahead = |since| since >= now && modified > now + 1;
    if let Some(since) = date(header::IF_UNMODIFIED_SINCE)
        && modified > since
        && !is_dated_ahead(since)
    {
        return Some(StatusCode::PRECONDITION_FAILED);
    }
    if let Some(since) = date(header::IF_MODIFIED_SINCE)
        && modified <= since
        && !headers.contains_key(header::IF_NONE_MATCH)
    {
        return Some(StatusCode::NOT_MODIFIED);
    }
    None
}

/// Whether `If-Range` is absent or matches, so that `Range` applies.
pub fn range_applies(headers: &HeaderMap, etag: &str, modified: u64) -> bool {
    let Some(value) = text(headers, header::IF_RANGE) else { return true };
    match time::parse_http(&value) {
        Some(since) => modified <= since,
        None => matches(&value, etag),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;
    use proptest::prelude::*;

    #[test]
    fn conditions_follow_http() {
        let at = 1_000_000_000;
        let date = |seconds| time::format_http_seconds(seconds);
        let cases: [(header::HeaderName, String, Option<u16>); 14] = [
            (header::IF_MATCH, "abc".into(), None),
            (header::IF_MATCH, "\"x\", \"abc\"".into(), None),
            (header::IF_MATCH, "*".into(), None),
            (header::IF_MATCH, "x".into(), Some(412)),
            (header::IF_NONE_MATCH, "x".into(), None),
            (header::IF_NONE_MATCH, "\"abc\"".into(), Some(304)),
            (header::IF_NONE_MATCH, "*".into(), Some(304)),
            (header::IF_MODIFIED_SINCE, date(at - 1), None),
            (header::IF_MODIFIED_SINCE, date(at), Some(304)),
            (header::IF_UNMODIFIED_SINCE, date(at), None),
            (header::IF_UNMODIFIED_SINCE, date(at - 1), Some(412)),
            (header::IF_MODIFIED_SINCE, "nonsense".into(), None),
            (header::IF_UNMODIFIED_SINCE, "nonsense".into(), None),
            (header::RANGE, "bytes=0-1".into(), None),
        ];
        for (name, value, expected) in cases {
            let mut headers = HeaderMap::new();
            headers.insert(&name, HeaderValue::from_str(&value).unwrap());
            let status = failed_precondition(&headers, "abc", at, at).map(|status| status.as_u16());
            assert_eq!(status, expected, "{name}: {value}");
        }
        let mut headers = HeaderMap::new();
        headers.insert(header::IF_MATCH, HeaderValue::from_bytes(b"\xff").unwrap());
        assert_eq!(
            failed_precondition(&headers, "abc", at, at),
            Some(StatusCode::PRECONDITION_FAILED)
        );
        let mut headers = HeaderMap::new();
        assert!(range_applies(&headers, "abc", at));
        for (value, applies) in
            [("\"abc\"".into(), true), ("x".into(), false), (date(at), true), (date(at - 1), false)]
        {
            headers.insert(header::IF_RANGE, HeaderValue::from_str(&value).unwrap());
            assert_eq!(range_applies(&headers, "abc", at), applies, "{value}");
        }
    }

    #[test]
    fn future_dated_object_counts_as_unmodified_since_now() {
        let now = 1_000_000_000;
        let status = |modified, since| {
            let mut headers = HeaderMap::new();
            let value = HeaderValue::from_str(&time::format_http_seconds(since)).unwrap();
            headers.insert(header::IF_UNMODIFIED_SINCE, value);
            failed_precondition(&headers, "abc", modified, now).map(|status| status.as_u16())
        };
        let ahead = now + 7200;
        for (modified, since, expected) in [
            (ahead, ahead, None),
            (ahead, now, None),
            (ahead, now - 1, Some(412)),
            // Modified within this second, after the client looked.
            (now + 1, now, Some(412)),
        ] {
            assert_eq!(status(modified, since), expected, "{modified} {since}");
        }
    }

    #[test]
    fn if_match_star_requires_existence() {
        for (value, expected) in [("*", true), ("\"a\", *", true), ("\"*\"", false), ("a", false)] {
            let mut headers = HeaderMap::new();
            assert!(!requires_existence(&headers));
            headers.insert(header::IF_MATCH, HeaderValue::from_static(value));
            assert_eq!(requires_existence(&headers), expected, "{value}");
        }
    }

    proptest! {
        #[test]
        fn arbitrary_conditions_do_not_panic(
            name in prop::sample::select(vec![
                header::IF_MATCH,
                header::IF_NONE_MATCH,
                header::IF_MODIFIED_SINCE,
                header::IF_UNMODIFIED_SINCE,
                header::IF_RANGE,
            ]),
            value in prop::collection::vec(any::<u8>(), 0..40),
            modified in any::<u64>(),
            now in 0..u64::MAX,
        ) {
            let mut headers = HeaderMap::new();
            if let Ok(value) = HeaderValue::from_bytes(&value) {
                headers.insert(name, value);
            }
            let _ = failed_precondition(&headers, "abc", modified, now);
            let _ = range_applies(&headers, "abc", modified);
        }

        #[test]
        fn etag_is_found_anywhere_in_a_list(
            before in "((W/)?\"[a-z]{0,3}\" ?, ?){0,3}",
            weak in "(W/)?",
            after in "( ?, ?[a-z]{0,3}){0,3}",
        ) {
            let list = format!("{before}{weak}\"etag\"{after}");
            prop_assert!(matches(&list, "etag"), "{list}");
            let list = format!("{before}x{after}");
            prop_assert!(!matches(&list, "etag"));
        }
    }
}
