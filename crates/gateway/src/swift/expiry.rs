//! Expiring objects: `X-Delete-At` and `X-Delete-After`.

use crate::{http::headers, swift::error::SwiftError};
use http::HeaderMap;

/// The maximum value of `X-Delete-At`.
const MAX_DELETE_AT: u64 = 9_999_999_999;

/// Whether a request sets an expiry.
pub fn is_set(headers: &HeaderMap) -> bool {
    headers.contains_key("x-delete-at") || headers.contains_key("x-delete-after")
}

/// The expiry that a request made at `now` sets, in seconds since 1970.
///
/// # Errors
/// 400 for a value that is not a number, or is in the past.
pub fn from_headers(headers: &HeaderMap, now: u64) -> Result<Option<u64>, SwiftError> {
    let seconds = |name: &str, display_name: &str| -> Result<Option<u64>, SwiftError> {
        let Some(text) = headers::text(headers, name)? else { return Ok(None) };
        let text = text.trim();
        let invalid = |problem: &str| SwiftError::bad_request(format!("{problem}{display_name}"));
        match text.strip_prefix('-') {
            Some(digits) if is_number(digits) => {
                Err(SwiftError::bad_request(format!("{display_name} in past")))
            }
            None if is_number(text) => {
                Ok(Some(text.parse().unwrap_or(MAX_DELETE_AT).min(MAX_DELETE_AT)))
            }
            _ => Err(invalid("Non-integer ")),
        }
    };
    let after = seconds("x-delete-after", "X-Delete-After")?;
    let at = seconds("x-delete-at", "X-Delete-At")?;
    match (after, at) {
        (Some(0), _) => Err(SwiftError::bad_request("X-Delete-After in past")),
        (Some(after), _) => Ok(Some((now + after).min(MAX_DELETE_AT))),
        (None, Some(at)) if at <= now => Err(SwiftError::bad_request("X-Delete-At in past")),
        (None, at) => Ok(at),
    }
}

/// The expiry time that an object must have for a DELETE with `X-If-Delete-At`.
///
/// # Errors
/// 400 if the value is not a number.
pub fn if_delete_at(headers: &HeaderMap) -> Result<Option<u64>, SwiftError> {
    let Some(text) = headers::text(headers, "x-if-delete-at")? else { return Ok(None) };
    match text.trim().parse() {
        Ok(at) => Ok(Some(at)),
        Err(_) => Err(SwiftError::bad_request("Bad X-If-Delete-At header value")),
    }
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::{HeaderName, HeaderValue};
    use proptest::prelude::*;

    #[test]
    fn expiry_is_parsed_as_in_swift() {
        let now = 1000;
        let cases = [
            (None, None, Ok(None)),
            (Some("1001"), None, Ok(Some(1001))),
            (Some("1000"), None, Err("X-Delete-At in past")),
            (Some("-1"), None, Err("X-Delete-At in past")),
            (Some("x"), None, Err("Non-integer X-Delete-At")),
            (Some("1.5"), None, Err("Non-integer X-Delete-At")),
            (None, Some("5"), Ok(Some(1005))),
            (None, Some("0"), Err("X-Delete-After in past")),
            (None, Some("*"), Err("Non-integer X-Delete-After")),
            (Some("2000"), Some("5"), Ok(Some(1005))),
            (Some("11111111111111111111111111"), None, Ok(Some(MAX_DELETE_AT))),
        ];
        for (at, after, expected) in cases {
            let mut headers = HeaderMap::new();
            for (name, text) in [("x-delete-at", at), ("x-delete-after", after)] {
                if let Some(text) = text {
                    let value = HeaderValue::from_static(text);
                    headers.insert(HeaderName::from_static(name), value);
                }
            }
            let read = from_headers(&headers, now).map_err(|error| error.text().into_owned());
            assert_eq!(read, expected.map_err(str::to_owned), "{at:?} {after:?}");
        }
    }

    proptest! {
        #[test]
        fn accepted_expiry_is_in_the_future(at in "-?[0-9]{0,25}|\\PC{0,9}", after in prop::option::of("-?[0-9]{0,25}"), now in 0..MAX_DELETE_AT) {
            let mut headers = HeaderMap::new();
            headers::set(&mut headers, "x-delete-at", &at);
            if let Some(after) = after {
                headers::set(&mut headers, "x-delete-after", &after);
            }
            if let Ok(Some(at)) = from_headers(&headers, now) {
                prop_assert!(at > now && at <= MAX_DELETE_AT);
            }
        }
    }
}
