//! Filters and orders for listings of objects.

mod matcher;
#[cfg(test)]
mod tests;

pub use matcher::ObjectMatcher;

use crate::{Error, ListedName, ObjectEntry};

/// The most patterns and tags of a filter.
const MAX_CONDITIONS: usize = 100;

/// The most bytes of them together. This bounds the time that one name can take.
const MAX_CONDITION_BYTES: usize = 4096;

/// Removes rows from a listing. A row stays if it meets all conditions that are set.
///
/// In patterns, `*` is any text and `?` is one character. A letter with an accent equals its decomposed form, which
/// macOS writes.
///
/// A common prefix is tested by its own name, and meets no condition on size, time or tags. A delete marker has a time,
/// but no size.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObjectFilter {
    /// Patterns for the last part of the name, of which one must match.
    pub names: Vec<String>,
    /// A pattern for all of the name after the listing's prefix. `*` also matches slashes.
    pub path: Option<String>,
    /// Whether the patterns ignore case.
    pub ignore_case: bool,
    /// The [logical size](ObjectEntry::logical_size) is more than this many bytes.
    pub larger_than: Option<u64>,
    /// The logical size is less than this many bytes.
    pub smaller_than: Option<u64>,
    /// The last change was after this time, in microseconds since 1970.
    pub modified_after: Option<u64>,
    /// The last change was before this time.
    pub modified_before: Option<u64>,
    /// Tags that the object must all have. This needs the rights of a listing with tags.
    pub tags: Vec<TagCondition>,
}

/// A tag that an object must have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TagCondition {
    /// The tag's key.
    pub key: String,
    /// The tag's value; `None` for any.
    pub value: Option<String>,
}

impl ObjectFilter {
    /// The filter for what a person types into a search box. It ignores case.
    ///
    /// A text without `*` may be anywhere in the path. A text with `*` must match the last part of the name or, if it
    /// has a slash, the end of the path.
    pub fn for_search(text: &str) -> Self {
        if text.is_empty() {
            return Self::default();
        }
        let mut filter = Self { ignore_case: true, ..Self::default() };
        if !text.contains('*') {
            filter.path = Some(format!("*{text}*"));
        } else if text.contains('/') {
            filter.path = Some(format!("*{text}"));
        } else {
            filter.names.push(text.to_owned());
        }
        filter
    }

    /// Whether no condition is set.
    pub fn is_empty(&self) -> bool {
        *self == Self { ignore_case: self.ignore_case, ..Self::default() }
    }

    /// Rejects a filter with more than 100 patterns and tags, or more than 4,096 bytes of them.
    pub fn check(&self) -> Result<(), Error> {
        let patterns = self.names.iter().chain(&self.path).map(String::len);
        let tag_bytes =
            |tag: &TagCondition| tag.key.len() + tag.value.as_ref().map_or(0, String::len);
        let lengths = patterns.chain(self.tags.iter().map(tag_bytes));
        if lengths.clone().count() > MAX_CONDITIONS || lengths.sum::<usize>() > MAX_CONDITION_BYTES
        {
            return Err(Error::invalid(format!(
                "a search has at most {MAX_CONDITIONS} patterns and tags, of {MAX_CONDITION_BYTES} \
                 bytes together: use fewer or shorter ones"
            )));
        }
        Ok(())
    }
}

/// An order of objects other than by name. Rows without the size or the time come last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ObjectOrder {
    /// By falling [logical size](ObjectEntry::logical_size).
    Largest,
    /// By rising logical size.
    Smallest,
    /// By falling time of the last change.
    Newest,
    /// By rising time of the last change.
    Oldest,
}

impl ObjectOrder {
    /// A row's place in this order: the lowest rank comes first.
    pub fn rank(self, row: &ListedName<ObjectEntry>) -> u128 {
        let ListedName::Entry(entry) = row else { return u128::MAX };
        match self {
            Self::Largest | Self::Smallest if entry.marker => u128::MAX,
            Self::Largest => (u64::MAX - entry.logical_size()).into(),
            Self::Smallest => entry.logical_size().into(),
            Self::Newest => (u64::MAX - entry.modified).into(),
            Self::Oldest => entry.modified.into(),
        }
    }
}

/// Asks a leader for only the best rows of the range that a page covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ranking {
    /// Which rows are the best. Among equal rows, the earlier in the listing is better.
    pub order: ObjectOrder,
    /// How many rows to keep.
    pub count: u32,
}
