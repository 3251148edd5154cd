//! Tests the rows of a listing against a filter. Leaders and clients share this code.

use super::{ObjectFilter, TagCondition};
use crate::{
    Error, ListedName, ObjectEntry,
    wildcard::{self, StepBudget},
};
use caseless::Caseless;
use unicode_normalization::UnicodeNormalization;

/// The cost of normalizing a byte of a text that is not ASCII, in the steps of a [`StepBudget`].
const NORMALIZATION_STEPS: usize = 16;

/// An [`ObjectFilter`] that is prepared for the rows of a listing. Testing a name allocates nothing.
#[derive(Debug)]
pub struct ObjectMatcher<'a> {
    filter: &'a ObjectFilter,
    prefix: &'a str,
    /// The filter's patterns, normalized and encoded.
    names: Vec<Vec<u8>>,
    path: Option<Vec<u8>>,
    normalizer: Normalizer,
    steps: StepBudget,
}

impl<'a> ObjectMatcher<'a> {
    /// Prepares a filter for a listing of the names with `prefix`. Fails as [`ObjectFilter::check`] does.
    pub fn new(filter: &'a ObjectFilter, prefix: &'a str) -> Result<Self, Error> {
        filter.check()?;
        let steps = StepBudget::unlimited();
        let mut normalizer = Normalizer { ignore_case: filter.ignore_case, buffer: String::new() };
        let mut encode = |pattern: &String| wildcard::encode(normalizer.apply(pattern, &steps));
        let names = filter.names.iter().map(&mut encode).collect();
        let path = filter.path.as_ref().map(encode);
        Ok(Self { filter, prefix, names, path, normalizer, steps })
    }

    /// The work on names so far, in the steps of a [`StepBudget`].
    pub fn steps(&self) -> usize {
        self.steps.used()
    }

    /// Whether a row meets all conditions.
    pub fn matches(&mut self, row: &ListedName<ObjectEntry>) -> bool {
        match row {
            ListedName::Entry(entry) => self.matches_entry(entry),
            ListedName::Prefix(prefix) => self.matches_prefix(prefix),
        }
    }

    /// Whether an entry meets all conditions.
    pub fn matches_entry(&mut self, entry: &ObjectEntry) -> bool {
        self.matches_without_tags(entry) && self.filter.tags.iter().all(|tag| has_tag(entry, tag))
    }

    /// Whether an entry meets the conditions on name, size and time.
    pub fn matches_without_tags(&mut self, entry: &ObjectEntry) -> bool {
        let filter = self.filter;
        let has_size = !entry.marker;
        filter.larger_than.is_none_or(|bytes| has_size && entry.logical_size() > bytes)
            && filter.smaller_than.is_none_or(|bytes| has_size && entry.logical_size() < bytes)
            && filter.modified_after.is_none_or(|time| entry.modified > time)
            && filter.modified_before.is_none_or(|time| entry.modified < time)
            && self.matches_name(entry.name.as_str())
    }

    /// Whether a common prefix meets all conditions.
    pub fn matches_prefix(&mut self, prefix: &str) -> bool {
        let filter = self.filter;
        let bounds = [
            filter.larger_than,
            filter.smaller_than,
            filter.modified_after,
            filter.modified_before,
        ];
        bounds.iter().all(Option::is_none) && filter.tags.is_empty() && self.matches_name(prefix)
    }

    /// Whether the patterns match a name.
    pub fn matches_name(&mut self, name: &str) -> bool {
        let steps = &self.steps;
        if let Some(pattern) = &self.path {
            let path = name.strip_prefix(self.prefix).unwrap_or(name);
            if !wildcard::matches_encoded(pattern, self.normalizer.apply(path, steps), steps) {
                return false;
            }
        }
        if self.names.is_empty() {
            return true;
        }
        let last_part = self.normalizer.apply(last_part(name), steps);
        self.names.iter().any(|pattern| wildcard::matches_encoded(pattern, last_part, steps))
    }
}

/// The name of a file or folder within its parent.
fn last_part(name: &str) -> &str {
    let name = name.trim_end_matches('/');
    name.rsplit_once('/').map_or(name, |(_, last)| last)
}

fn has_tag(entry: &ObjectEntry, tag: &TagCondition) -> bool {
    let value = entry.tags.as_ref().and_then(|tags| tags.get(&tag.key));
    value.is_some_and(|value| tag.value.as_ref().is_none_or(|wanted| wanted == value))
}

/// Brings texts that look alike into one form. That form is composed, so that `?` matches a letter with its accent.
#[derive(Debug)]
struct Normalizer {
    ignore_case: bool,
    buffer: String,
}

impl Normalizer {
    fn apply<'a>(&'a mut self, text: &'a str, steps: &StepBudget) -> &'a str {
        steps.charge_bytes(text.len());
        self.buffer.clear();
        if text.is_ascii() {
            if !self.ignore_case {
                return text;
            }
            self.buffer.push_str(text);
            self.buffer.make_ascii_lowercase();
            return &self.buffer;
        }
        steps.charge(text.len() * NORMALIZATION_STEPS);
        if self.ignore_case {
            self.buffer.extend(text.nfd().default_case_fold().nfc());
        } else {
            self.buffer.extend(text.nfc());
        }
        &self.buffer
    }
}
