//! The parameters of a URL, and the escaping that AWS uses in URLs.

use crate::{Code, Result};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use std::{borrow::Cow, fmt};

/// Maximum number of parameters per request. A presigned URL can carry each user metadata item as one.
const MAX_PARAMETERS: usize = 256;

/// All characters but the unreserved ones of RFC 3986.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const ESCAPED_IN_PATHS: &AsciiSet = &ESCAPED.remove(b'/');

/// Decoded parameters, in the order in which they were sent.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Query(Vec<(String, String)>);

impl Query {
    /// Reads the text after `?`. A plus is a space, and a name without `=` has an empty value.
    ///
    /// # Errors
    /// `InvalidURI`: a parameter is not UTF-8, or there are too many.
    pub fn parse(text: &str) -> Result<Self> {
        if split(text).count() > MAX_PARAMETERS {
            let message = format!("A URL can have at most {MAX_PARAMETERS} parameters.");
            return Err(Code::InvalidURI.because(message));
        }
        let decoded = |part: &str| unescape(&part.replace('+', " ")).map(Cow::into_owned);
        let pairs = split(text).map(|(name, value)| Ok((decoded(name)?, decoded(value)?)));
        pairs.collect::<Result<_>>().map(Self)
    }

    /// The value of the first parameter with this name.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.iter().find(|(given, _)| *given == name).map(|(_, value)| value)
    }

    /// Whether a parameter has this name.
    pub fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// Whether the URL claims to be presigned, with SigV4 or SigV2.
    pub fn is_presigned(&self) -> bool {
        const MARKS: [&str; 4] =
            ["X-Amz-Algorithm", "X-Amz-Signature", "AWSAccessKeyId", "Signature"];
        self.iter().any(|(name, _)| MARKS.contains(&name))
    }

    /// All names and values.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }
}

/// Shows only the names: the values of a presigned URL grant access.
impl fmt::Debug for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter().map(|(name, _)| name)).finish()
    }
}

/// Names and values as they were sent.
pub(crate) fn split(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let pairs = text.split('&').filter(|pair| !pair.is_empty());
    pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")))
}

/// The name or the value of a parameter in AWS's normal form.
pub fn escape(text: &str) -> Cow<'_, str> {
    utf8_percent_encode(text, ESCAPED).into()
}

/// A path in AWS's normal form: like [`escape`], but slashes stay.
pub fn escape_path(text: &str) -> Cow<'_, str> {
    utf8_percent_encode(text, ESCAPED_IN_PATHS).into()
}

/// Decodes `%XX` once. A plus stays.
///
/// # Errors
/// `InvalidURI`: the result is not UTF-8.
pub fn unescape(text: &str) -> Result<Cow<'_, str>> {
    let decoded = percent_decode_str(text).decode_utf8();
    decoded.map_err(|_| Code::InvalidURI.because("The URL has escapes that are not UTF-8."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_decoded_once() {
        let query = Query::parse("acl&&prefix=a+b%2B%2541=&prefix=second").unwrap();
        assert_eq!(query.get("acl"), Some(""));
        assert_eq!(query.get("prefix"), Some("a b+%41="));
        assert_eq!(format!("{query:?}"), r#"["acl", "prefix", "prefix"]"#);
    }

    #[test]
    fn bad_queries_are_rejected() {
        for text in ["a=%ff", &"a&".repeat(MAX_PARAMETERS + 1)] {
            assert_eq!(Query::parse(text).unwrap_err().code, Code::InvalidURI);
        }
    }
}
