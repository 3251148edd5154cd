//! The gateways' own properties of objects and containers, beside those of users.

use client::Properties;

/// The prefix of the gateways' own properties. No header's name has a colon, so no client sets one.
pub const OWN: &str = "swift:";

/// The value of one of the gateways' own properties.
pub fn own<'a>(properties: &'a Properties, name: &str) -> Option<&'a str> {
    if properties.is_empty() {
        return None;
    }
    properties.get(&own_key(name)).map(String::as_str)
}

/// The key under which gateways keep something.
pub fn own_key(name: &str) -> String {
    [OWN, name].concat()
}
