//! The pages of IAM's listings.

use super::parameters::Parameters;
use crate::{Result, xml::XmlWriter};

/// The most entries in a response, whatever `MaxItems` allows. An entry can cost a look-up.
const MAX_ENTRIES: u32 = 100;

/// The part of a listing that a call requests.
#[derive(Debug, Clone)]
pub struct Page {
    /// The first name of the page.
    pub marker: String,
    /// The most entries.
    pub size: usize,
    /// Only identities whose path begins with this text are listed.
    pub path_prefix: String,
}

impl Page {
    pub(super) fn parse(parameters: &mut Parameters) -> Result<Self> {
        let size = parameters.number("MaxItems", 1..=1000)?.unwrap_or(MAX_ENTRIES).min(MAX_ENTRIES);
        let marker = parameters.optional("Marker").unwrap_or_default();
        Ok(Self { marker, size: size as usize, path_prefix: String::new() })
    }

    /// Returns the names on this page, sorted regardless of case, and writes where the next page begins.
    pub fn select(&self, mut names: Vec<String>, xml: &mut XmlWriter) -> Vec<String> {
        let start = name_order(&self.marker);
        names.retain(|name| name_order(name) >= start);
        names.sort_by_cached_key(|name| name_order(name));
        Self::write_next(names.get(self.size), xml);
        names.truncate(self.size);
        names
    }

    /// Writes the marker of the next page, if there is one.
    pub fn write_next(next: Option<&String>, xml: &mut XmlWriter) {
        xml.text("IsTruncated", next.is_some()).optional("Marker", next);
    }
}

/// The position of a name in a listing, which ignores case.
pub fn name_order(name: &str) -> (String, String) {
    (name.to_ascii_lowercase(), name.to_owned())
}
