//! A document that was read, and the questions that handlers ask of it.

use crate::{Code, Error, Result};
use std::{fmt, str::FromStr};

/// An element. Its names are without prefixes, since some clients leave namespaces out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Element {
    /// Its name.
    pub name: String,
    /// Its text, with the blanks around it: they can be part of a key.
    pub text: String,
    /// The elements in it.
    pub children: Vec<Element>,
}

/// The refusal of a document.
pub fn malformed(why: impl fmt::Display) -> Error {
    Code::MalformedXML.because(format!("The XML of the request is not valid: {why}."))
}

impl Element {
    /// Refuses an element of another name.
    pub fn named(&self, name: &str) -> Result<&Self> {
        match self.name == name {
            true => Ok(self),
            false => Err(malformed(format_args!("it has <{}> in place of <{name}>", self.name))),
        }
    }

    /// Refuses children other than these, so that none is ignored.
    pub fn only(&self, names: &[&str]) -> Result<&Self> {
        match self.children.iter().find(|child| !names.contains(&child.name.as_str())) {
            Some(Self { name, .. }) => {
                Err(malformed(format_args!("<{name}> is not known in <{}>", self.name)))
            }
            None => Ok(self),
        }
    }

    /// The children of a name.
    pub fn all<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a Self> {
        self.children.iter().filter(move |child| child.name == name)
    }

    /// The child of a name, which must not be there twice.
    pub fn child(&self, name: &str) -> Result<Option<&Self>> {
        let mut all = self.all(name);
        match (all.next(), all.next()) {
            (first, None) => Ok(first),
            _ => Err(malformed(format_args!("<{}> has more than one <{name}>", self.name))),
        }
    }

    /// The child of a name, which must be there once.
    pub fn required(&self, name: &str) -> Result<&Self> {
        self.child(name)?.ok_or_else(|| malformed(format_args!("<{}> lacks <{name}>", self.name)))
    }

    /// The text of a child that has no elements in it.
    pub fn text_of(&self, name: &str) -> Result<Option<&str>> {
        self.child(name)?.map(|child| Ok(child.only(&[])?.text.as_str())).transpose()
    }

    /// The same, of a child that must be there.
    pub fn required_text(&self, name: &str) -> Result<&str> {
        Ok(&self.required(name)?.only(&[])?.text)
    }

    /// The number or the truth value in a child, whatever its case and the blanks around it.
    pub fn value_of<T: FromStr>(&self, name: &str) -> Result<Option<T>> {
        let parse = |text: &str| {
            let value = text.trim().to_ascii_lowercase().parse();
            value.map_err(|_| malformed(format_args!("<{name}> cannot be \"{text:.40}\"")))
        };
        self.text_of(name)?.map(parse).transpose()
    }
}
