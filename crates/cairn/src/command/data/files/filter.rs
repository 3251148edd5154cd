//! The conditions of `cairn find`.

use super::folder;
use crate::{
    arguments::FindArgs,
    command::common::timestamp,
    failure::usage,
    output::{Output, printable},
};
use model::ObjectEntry;

/// Selects entries of a listing. An entry must meet all conditions that are set.
pub struct ObjectFilter {
    /// Patterns for the last part of the name, of which one must match.
    names: Vec<String>,
    larger_than_bytes: Option<u64>,
    smaller_than_bytes: Option<u64>,
    /// In microseconds since 1970, like `modified_before`.
    modified_after: Option<u64>,
    modified_before: Option<u64>,
    /// Keys, with the value if only that one matches.
    tags: Vec<(String, Option<String>)>,
}

impl ObjectFilter {
    /// `now` is in microseconds since 1970.
    pub fn new(args: &FindArgs, now: u64, output: Output) -> anyhow::Result<Self> {
        if let Some(pattern) = args.name.iter().find(|pattern| pattern.contains('/')) {
            return Err(usage!(
                "--name '{}' has a slash, but only the last part of a name is compared: put the \
                 folder into the URL",
                printable(pattern)
            ));
        }
        let time = |text: &Option<String>| {
            text.as_deref().map(|text| timestamp::parse_past(text, now, output)).transpose()
        };
        let tag = |text: &String| match text.split_once('=') {
            Some((key, value)) => (key.to_owned(), Some(value.to_owned())),
            None => (text.clone(), None),
        };
        Ok(Self {
            names: args.name.clone(),
            larger_than_bytes: args.larger.map(|size| size.0),
            smaller_than_bytes: args.smaller.map(|size| size.0),
            modified_after: time(&args.newer_than)?,
            modified_before: time(&args.older_than)?,
            tags: args.tag.iter().map(tag).collect(),
        })
    }

    /// Whether the listing must include tags, which takes more rights.
    pub fn needs_tags(&self) -> bool {
        !self.tags.is_empty()
    }

    pub fn matches(&self, entry: &ObjectEntry) -> bool {
        let name = entry.name.as_str().trim_end_matches('/');
        let last_part = name.rsplit('/').next().unwrap_or(name);
        let has_tag = |(key, wanted): &(String, Option<String>)| {
            let value = entry.tags.as_ref().and_then(|tags| tags.get(key));
            value.is_some() && (wanted.is_none() || wanted.as_ref() == value)
        };
        let is_name = |pattern: &String| import::matches_wildcards(pattern, last_part);
        (self.names.is_empty() || self.names.iter().any(is_name))
            && self.larger_than_bytes.is_none_or(|bytes| folder::size_of_entry(entry) > bytes)
            && self.smaller_than_bytes.is_none_or(|bytes| folder::size_of_entry(entry) < bytes)
            && self.modified_after.is_none_or(|time| entry.modified > time)
            && self.modified_before.is_none_or(|time| entry.modified < time)
            && self.tags.iter().all(has_tag)
    }
}
