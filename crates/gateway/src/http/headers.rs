//! Headers whose text need not be ASCII.

use http::{HeaderMap, HeaderName, HeaderValue};

/// A header whose text is no UTF-8.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the text of a header is no UTF-8")]
pub struct NotUtf8;

/// The text of a header.
///
/// # Errors
/// It is no UTF-8.
pub fn text<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<&'a str>, NotUtf8> {
    headers.get(name).map(utf8).transpose()
}

/// The text of a value.
///
/// # Errors
/// It is no UTF-8.
pub fn utf8(value: &HeaderValue) -> Result<&str, NotUtf8> {
    std::str::from_utf8(value.as_bytes()).map_err(|_| NotUtf8)
}

/// Bytes of a header that need not be UTF-8, as text: each byte that is none is a character of the
/// last private plane, from [`ODD`] on. One that comes as such a character is kept byte by byte, so
/// that these stand for nothing else.
pub fn from_bytes(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    let odd = |byte: &u8| char::from_u32(ODD + u32::from(*byte));
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            match u32::from(c) < ODD {
                true => text.push(c),
                false => text.extend(c.encode_utf8(&mut [0; 4]).as_bytes().iter().filter_map(odd)),
            }
        }
        text.extend(chunk.invalid().iter().filter_map(odd));
    }
    text
}

/// The character that stands for a byte 0 that is no UTF-8.
const ODD: u32 = 0x10_ff00;

/// A header of text that may not be ASCII, nor UTF-8.
pub fn value(text: &str) -> Option<HeaderValue> {
    if text.is_ascii() {
        return HeaderValue::from_str(text).ok();
    }
    let mut bytes = Vec::with_capacity(text.len());
    for c in text.chars() {
        match u32::from(c).checked_sub(ODD) {
            Some(odd) => bytes.push(odd as u8),
            None => bytes.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    HeaderValue::from_bytes(&bytes).ok()
}

/// No headers, with room for those of a usual answer about an object.
pub fn for_object() -> HeaderMap {
    HeaderMap::with_capacity(12)
}

/// Sets a header, unless the text cannot be one.
pub fn set(headers: &mut HeaderMap, name: &str, text: &str) {
    if let (Ok(name), Some(value)) = (HeaderName::from_bytes(name.as_bytes()), value(text)) {
        headers.insert(name, value);
    }
}

/// Headers by name and text, in tests.
#[cfg(test)]
pub fn of(pairs: &[(&str, &str)]) -> HeaderMap {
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
        fn values_come_back(bytes in prop::collection::vec(any::<u8>(), 0..40), text in any::<String>()) {
            for bytes in [&bytes, text.as_bytes(), &[text.as_bytes(), &bytes].concat()] {
                if let Ok(kept) = HeaderValue::from_bytes(bytes) {
                    prop_assert_eq!(value(&from_bytes(bytes)), Some(kept));
                }
            }
        }
    }
}
