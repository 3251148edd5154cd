//! Percent-encoding of names in URL paths.

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

/// The characters of names that are escaped in URLs; slashes are not.
const ESCAPED: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'%')
    .add(b'<')
    .add(b'>')
    .add(b'?')
    .add(b'`')
    .add(b'{')
    .add(b'}')
    .add(b'\\')
    .add(b'^')
    .add(b'|')
    .add(b'[')
    .add(b']')
    .add(b'@')
    .add(b'!')
    .add(b'$')
    .add(b'&')
    .add(b'\'')
    .add(b'(')
    .add(b')')
    .add(b'*')
    .add(b'+')
    .add(b',')
    .add(b';')
    .add(b'=')
    .add(b':');

/// A URL path does not decode to a valid name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a name in the URL is not valid UTF-8 or contains NUL")]
pub struct InvalidPathName;

/// Percent-encodes a name for a URL path.
pub fn escape(name: &str) -> String {
    utf8_percent_encode(name, ESCAPED).to_string()
}

/// Decodes a name from a URL path.
///
/// # Errors
/// The name is not valid UTF-8, or contains NUL.
pub fn unescape(text: &str) -> Result<String, InvalidPathName> {
    match percent_decode_str(text).decode_utf8() {
        Ok(name) if !name.contains('\0') => Ok(name.into_owned()),
        _ => Err(InvalidPathName),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn names_round_trip_through_urls(name in any::<String>()) {
            match name.contains('\0') {
                true => prop_assert!(unescape(&escape(&name)).is_err()),
                false => prop_assert_eq!(unescape(&escape(&name)).unwrap(), name),
            }
        }
    }
}
