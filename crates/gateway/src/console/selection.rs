//! The names that a user has chosen in a folder.

use crate::{
    console::{
        call::Call,
        failure::{Failure, Result},
    },
    http::path,
};

/// An object, or all objects of a folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Chosen {
    /// By its whole name.
    Object(String),
    /// By its prefix.
    Folder(String),
}

impl Chosen {
    /// Those of a request, in the form's order.
    pub fn all(call: &Call) -> Result<Vec<Self>> {
        let wrong = || Failure::invalid("a chosen name is malformed");
        let all: Vec<_> =
            call.query.all("chosen").map(Self::parse).collect::<Option<_>>().ok_or_else(wrong)?;
        match all.is_empty() {
            true => Err(Failure::invalid("nothing is chosen: tick the names first")),
            false => Ok(all),
        }
    }

    /// The value of its field. The name is escaped, because browsers change line breaks in forms.
    pub fn value(&self) -> String {
        let kind = if matches!(self, Self::Object(_)) { 'o' } else { 'f' };
        format!("{kind}{}", path::escape(self.name()))
    }

    /// Its name or prefix.
    pub fn name(&self) -> &str {
        let (Self::Object(name) | Self::Folder(name)) = self;
        name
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
    fn a_choice_survives_a_form() {
        for chosen in [Chosen::Object("a\r\nb %41+/".into()), Chosen::Folder(String::new())] {
            assert!(!chosen.value().contains(['\r', '\n']));
            assert_eq!(Chosen::parse(&chosen.value()), Some(chosen));
        }
        assert_eq!(["", "x", "é", "o%ff"].map(Chosen::parse), [None, None, None, None]);
    }
}
