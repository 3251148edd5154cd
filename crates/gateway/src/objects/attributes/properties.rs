//! The gateway's internal properties of objects and containers, which are stored beside the user metadata.

use client::Properties;

/// The prefix of internal properties. Header names cannot contain a colon, so no client can set one.
pub const INTERNAL_PREFIX: &str = "swift:";

/// The value of an internal property.
pub fn internal<'a>(properties: &'a Properties, name: &str) -> Option<&'a str> {
    if properties.is_empty() {
        return None;
    }
    properties.get(&internal_key(name)).map(String::as_str)
}

/// The key of an internal property.
pub fn internal_key(name: &str) -> String {
    [INTERNAL_PREFIX, name].concat()
}
