//! Trace IDs, which identify an application's request in the logs of all servers.

use crate::Error;
use std::{fmt, str::FromStr, sync::Arc};

/// An ID that an application assigns to its request: 1 to 128 letters, digits and `-_.:/=+`. It contains no spaces or
/// quotes, so it is a single word in every log.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct TraceId(Arc<str>);

impl TraceId {
    /// The longest id, in bytes.
    pub const MAX_BYTES: usize = 128;

    /// The id.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for TraceId {
    type Err = Error;
    fn from_str(s: &str) -> Result<Self, Error> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:/=+".contains(&byte);
        match (1..=Self::MAX_BYTES).contains(&s.len()) && s.bytes().all(is_allowed) {
            true => Ok(Self(s.into())),
            false => Err(Error::invalid(format!(
                "{:?} is not a trace id: use 1 to {} letters, digits and -_.:/=+",
                s.chars().take(80).collect::<String>(),
                Self::MAX_BYTES
            ))),
        }
    }
}

impl fmt::Display for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trace_ids_are_short_words() {
        let longest = "x".repeat(TraceId::MAX_BYTES);
        for good in ["tx5b6f-0065d2-web.1", "Root=1-67:a/b+c", &longest] {
            assert_eq!(good.parse::<TraceId>().unwrap().as_str(), good);
        }
        for bad in ["", "a b", "a\n", "a\"b", "é", &format!("{longest}x")] {
            assert!(bad.parse::<TraceId>().is_err(), "{bad}");
        }
    }
}
