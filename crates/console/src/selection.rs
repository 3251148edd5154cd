//! The names that a user has selected in a folder.

use crate::{
    failure::{ConsoleError, Result},
    links::Folder,
    markup::{self, Markup},
    request::UserRequest,
};
use gateway::http::path;
use std::time::Duration;

/// How long one request works on a selection. The browser then sends the rest again.
pub const ROUND_DURATION: Duration = Duration::from_secs(10);

/// An object, or all objects of a folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SelectedEntry {
    /// An object, by its full name.
    Object(String),
    /// A folder, by its prefix.
    Folder(String),
}

impl SelectedEntry {
    /// A request's selection, in the form's order.
    pub fn from_request(request: &UserRequest) -> Result<Vec<Self>> {
        let malformed = || ConsoleError::invalid("a selected name is malformed");
        let entries: Vec<_> = request
            .query
            .all("chosen")
            .map(Self::parse)
            .collect::<Option<_>>()
            .ok_or_else(malformed)?;
        match entries.is_empty() {
            true => {
                Err(ConsoleError::invalid("nothing is selected: select files or folders first"))
            }
            false => Ok(entries),
        }
    }

    /// The form value of its checkbox. The name is escaped, because browsers change line breaks in forms.
    pub fn form_value(&self) -> String {
        let kind = if matches!(self, Self::Object(_)) { 'o' } else { 'f' };
        format!("{kind}{}", path::escape(self.name()))
    }

    /// Its name or prefix.
    pub fn name(&self) -> &str {
        let (Self::Object(name) | Self::Folder(name)) = self;
        name
    }

    /// Its name within a folder, and whether it is a folder itself.
    pub fn label(&self, folder: &Folder) -> (Markup, bool) {
        let relative_name = self.name().strip_prefix(&folder.prefix).unwrap_or(self.name());
        (markup::name(relative_name), matches!(self, Self::Folder(_)))
    }

    fn parse(value: &str) -> Option<Self> {
        let (kind, name) = value.split_at_checked(1)?;
        match (kind, path::unescape(name).ok()?) {
            ("o", name) => Some(Self::Object(name)),
            ("f", prefix) => Some(Self::Folder(prefix)),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selection_round_trips_through_a_form() {
        for chosen in
            [SelectedEntry::Object("a\r\nb %41+/".into()), SelectedEntry::Folder(String::new())]
        {
            assert!(!chosen.form_value().contains(['\r', '\n']));
            assert_eq!(SelectedEntry::parse(&chosen.form_value()), Some(chosen));
        }
        assert_eq!(["", "x", "é", "o%ff"].map(SelectedEntry::parse), [None, None, None, None]);
    }
}
