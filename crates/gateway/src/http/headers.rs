//! Headers whose text need not be ASCII.

use http::{HeaderMap, HeaderName, HeaderValue};

/// A header value is not valid UTF-8.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a header value is not valid UTF-8")]
pub struct InvalidHeaderText;

/// Returns a header as text.
///
/// # Errors
/// The value is not valid UTF-8.
pub fn text<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<&'a str>, InvalidHeaderText> {
    headers.get(name).map(utf8).transpose()
}

/// Converts a header value to text.
///
/// # Errors
/// The value is not valid UTF-8.
pub fn utf8(value: &HeaderValue) -> Result<&str, InvalidHeaderText> {
    std::str::from_utf8(value.as_bytes()).map_err(|_| InvalidHeaderText)
}

/// Losslessly converts header bytes to text. Each invalid UTF-8 byte maps to a private-use character, from
/// `RAW_BYTE_BASE` on. Input characters in that range are mapped byte by byte, so the mapping is reversible.
pub fn from_bytes(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    let raw = |byte: &u8| char::from_u32(RAW_BYTE_BASE + u32::from(*byte));
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            match u32::from(c) < RAW_BYTE_BASE {
                true => text.push(c),
                false => text.extend(c.encode_utf8(&mut [0; 4]).as_bytes().iter().filter_map(raw)),
            }
        }
        text.extend(chunk.invalid().iter().filter_map(raw));
    }
    text
}

/// The first of the 256 code points that represent raw bytes.
const RAW_BYTE_BASE: u32 = 0x10_ff00;

/// Converts text to a header value, reversing `from_bytes`.
pub fn value(text: &str) -> Option<HeaderValue> {
    if text.is_ascii() {
        return HeaderValue::from_str(text).ok();
    }
    let mut bytes = Vec::with_capacity(text.len());
    for c in text.chars() {
        match u32::from(c).checked_sub(RAW_BYTE_BASE) {
            Some(raw) => bytes.push(raw as u8),
            None => bytes.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    HeaderValue::from_bytes(&bytes).ok()
}

/// An empty header map with capacity for a typical object response.
pub fn for_object() -> HeaderMap {
    HeaderMap::with_capacity(12)
}

/// Sets a header. Does nothing if the name or the value is invalid.
pub fn set(headers: &mut HeaderMap, name: &str, text: &str) {
    if let (Ok(name), Some(value)) = (HeaderName::from_bytes(name.as_bytes()), value(text)) {
        headers.insert(name, value);
    }
}

/// Builds a header map from pairs, for tests.
#[cfg(test)]
pub fn from_pairs(pairs: &[(&str, &str)]) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (name, text) in pairs {
        set(&mut headers, name, text);
    }
    headers
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn text_need_not_be_utf8() {
        for bytes in [&b"\xe0\xa4"[..], b"a\xffb", "é\u{1f600}".as_bytes(), b""] {
            assert_eq!(value(&from_bytes(bytes)).unwrap().as_bytes(), bytes);
        }
    }

    proptest! {
        #[test]
        fn values_round_trip(bytes in prop::collection::vec(any::<u8>(), 0..40), text in any::<String>()) {
            for bytes in [&bytes, text.as_bytes(), &[text.as_bytes(), &bytes].concat()] {
                if let Ok(original) = HeaderValue::from_bytes(bytes) {
                    prop_assert_eq!(value(&from_bytes(bytes)), Some(original));
                }
            }
        }
    }
}
