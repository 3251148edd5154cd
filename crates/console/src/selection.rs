//! The names that a user has selected in a folder, and the walk over their objects.

use crate::{
    failure::{ConsoleError, Result},
    links::{Folder, link},
    request::UserRequest,
    search::Search,
};
use client::{Client, Error, ListObjects, ListedName, ObjectEntry, ObjectName, Version};
use gateway::http::{path, query::Query};
use serde::{Deserialize, Serialize};

/// An object, or many.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SelectedEntry {
    /// An object, by its full name.
    Object(String),
    /// A folder, by its prefix.
    Folder(String),
    /// The matches of a search in the selection's folder.
    Matches(Box<Search>),
}

impl SelectedEntry {
    /// The form value of its checkbox. The name is escaped, because browsers change line breaks in forms.
    pub fn form_value(&self) -> String {
        match self {
            Self::Object(name) => format!("o{}", path::escape(name)),
            Self::Folder(prefix) => format!("f{}", path::escape(prefix)),
            Self::Matches(search) => link("", &search.parameters()),
        }
    }

    /// Its name or prefix; `None` for a search.
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Object(name) | Self::Folder(name) => Some(name),
            Self::Matches(_) => None,
        }
    }

    fn parse(value: &str) -> Option<Self> {
        match value.split_at_checked(1)? {
            ("o", name) => Some(Self::Object(path::unescape(name).ok()?)),
            ("f", prefix) => Some(Self::Folder(path::unescape(prefix).ok()?)),
            ("?", fields) => {
                let search = Search::parse(&Query::parse(fields).ok()?).ok()?;
                (!search.is_empty()).then(|| Self::Matches(Box::new(search)))
            }
            _ => None,
        }
    }
}

/// A place in a selection.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Cursor {
    /// The index of the first unfinished entry.
    pub index: usize,
    /// The marker in that entry's listing.
    marker: String,
    marker_version: Option<u64>,
}

/// One object of a selection.
pub struct SelectedObject {
    pub name: ObjectName,
    /// The index of its entry.
    pub index: usize,
    /// `None` if it was selected by its name.
    pub listed: Option<ObjectEntry>,
}

/// The selected entries of a folder, and how far they have been walked.
#[derive(Clone)]
pub struct Selection {
    pub folder: Folder,
    pub entries: Vec<SelectedEntry>,
    pub cursor: Cursor,
}

impl Selection {
    pub fn new(folder: Folder, entries: Vec<SelectedEntry>) -> Self {
        Self { folder, entries, cursor: Cursor::default() }
    }

    /// A request's selection, in the form's order.
    pub fn of(request: &UserRequest) -> Result<Self> {
        let entries: Option<Vec<_>> =
            request.query.all("chosen").map(SelectedEntry::parse).collect();
        let entries =
            entries.ok_or_else(|| ConsoleError::invalid("a selected name is malformed"))?;
        if entries.is_empty() {
            return Err(ConsoleError::invalid(
                "nothing is selected: select files or folders first",
            ));
        }
        Ok(Self::new(request.folder()?, entries))
    }

    /// The values of the field `chosen`.
    pub fn form_values(&self) -> Vec<String> {
        self.entries.iter().map(SelectedEntry::form_value).collect()
    }

    /// Whether it has neither a folder nor a search.
    pub fn has_only_objects(&self) -> bool {
        self.entries.iter().all(|entry| matches!(entry, SelectedEntry::Object(_)))
    }

    /// Whether the walk is still at its start.
    pub fn is_at_start(&self) -> bool {
        self.cursor.index == 0 && self.cursor.marker.is_empty()
    }

    pub fn is_finished(&self) -> bool {
        self.cursor.index >= self.entries.len()
    }

    /// Skips the rest of the current entry.
    pub fn skip_entry(&mut self) {
        self.cursor = Cursor { index: self.cursor.index + 1, ..Cursor::default() };
    }

    /// A listing of its bucket, for [`Self::next_batch`].
    pub fn list(&self, client: &Client) -> ListObjects {
        client.list_objects(&self.folder.account, &self.folder.container)
    }

    /// Returns up to `limit` objects: a run of selected names, or a page of `list`. A batch before the last may be empty.
    pub async fn next_batch(
        &mut self,
        list: ListObjects,
        limit: u32,
    ) -> std::result::Result<Vec<SelectedObject>, Error> {
        let index = self.cursor.index;
        let (list, is_search) = match self.entries.get(index) {
            Some(SelectedEntry::Folder(prefix)) => (list.prefix(prefix), false),
            Some(SelectedEntry::Matches(search)) => {
                (list.prefix(&self.folder.prefix).filter(search.filter.clone()), true)
            }
            Some(SelectedEntry::Object(_)) | None => return self.next_names(limit),
        };
        let marker = (self.cursor.marker.clone(), self.cursor.marker_version.map(Version));
        let page = list.resume(marker).limit(limit).page().await?;
        match page.next {
            Some((marker, version)) => {
                let marker_version = version.map(|version| version.0);
                self.cursor = Cursor { index, marker, marker_version };
            }
            None => self.skip_entry(),
        }
        let entries = page.items.into_iter().filter_map(ListedName::entry);
        let entries = entries.filter(|entry| !(is_search && self.folder.is_marked_by(entry)));
        let object = |entry: ObjectEntry| SelectedObject {
            name: entry.name.clone(),
            index,
            listed: Some(entry),
        };
        Ok(entries.map(object).collect())
    }

    fn next_names(&mut self, limit: u32) -> std::result::Result<Vec<SelectedObject>, Error> {
        let mut batch = Vec::new();
        while batch.len() < limit as usize
            && let Some(SelectedEntry::Object(name)) = self.entries.get(self.cursor.index)
        {
            let index = self.cursor.index;
            batch.push(SelectedObject { name: name.parse()?, index, listed: None });
            self.skip_entry();
        }
        Ok(batch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selection_round_trips_through_a_form() {
        let search = Search::parse(&Query::parse("search=a%0A%26*&larger=1k").unwrap()).unwrap();
        for chosen in [
            SelectedEntry::Object("a\r\nb %41+/".into()),
            SelectedEntry::Folder(String::new()),
            SelectedEntry::Matches(Box::new(search)),
        ] {
            assert!(!chosen.form_value().contains(['\r', '\n']));
            assert_eq!(SelectedEntry::parse(&chosen.form_value()), Some(chosen));
        }
        for malformed in ["", "x", "é", "o%ff", "?", "?larger=x"] {
            assert_eq!(SelectedEntry::parse(malformed), None, "{malformed}");
        }
    }
}
