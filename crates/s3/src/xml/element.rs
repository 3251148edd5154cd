//! A parsed XML element and its accessors.

use crate::{Code, Error, Result};
use std::{fmt, str::FromStr};

/// Elements of AWS and MinIO that request unsupported features.
const UNSUPPORTED: [(&str, &str); 11] = [
    ("AllVersionsExpiration", ALL_VERSIONS),
    ("Compression", "compression"),
    ("DefaultEventHold", "event holds"),
    ("DelMarkerExpiration", ALL_VERSIONS),
    ("EventHold", "event holds"),
    ("EventHoldDuration", "event holds"),
    ("ExcludeFolders", "exceptions from versioning"),
    ("ExcludedPrefixes", "exceptions from versioning"),
    ("ExpiredObjectAllVersions", ALL_VERSIONS),
    ("NoncurrentVersionCompression", "compression"),
    ("PurgeOnDelete", "exceptions from versioning"),
];

const ALL_VERSIONS: &str = "the expiry of all versions at once: use NoncurrentVersionExpiration";

/// An element. Names have no namespace prefixes, since some clients omit namespaces.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct XmlElement {
    pub name: String,
    /// Its text, with the spaces around it: they can be part of a key.
    pub text: String,
    /// Its child elements.
    pub children: Vec<XmlElement>,
}

/// Builds a `MalformedXML` error.
pub fn malformed(reason: impl fmt::Display) -> Error {
    Code::MalformedXML.summarized("The XML of the request is not valid", format_args!("{reason}."))
}

impl XmlElement {
    /// Rejects an element with another name.
    pub fn named(&self, name: &str) -> Result<&Self> {
        match self.name == name {
            true => Ok(self),
            false => Err(malformed(format_args!("it has <{}> in place of <{name}>", self.name))),
        }
    }

    /// Rejects children other than these, so that none is ignored.
    pub fn only(&self, names: &[&str]) -> Result<&Self> {
        match self.children.iter().find(|child| !names.contains(&child.name.as_str())) {
            Some(Self { name, .. }) => {
                Err(match UNSUPPORTED.iter().find(|(known, _)| known == name) {
                    Some((_, feature)) => Error::not_implemented(&format!("<{name}>, {feature}")),
                    None => malformed(format_args!("<{name}> is not known in <{}>", self.name)),
                })
            }
            None => Ok(self),
        }
    }

    /// The children with this name.
    pub fn all<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a Self> {
        self.children.iter().filter(move |child| child.name == name)
    }

    /// The child with this name, which must not be repeated.
    pub fn child(&self, name: &str) -> Result<Option<&Self>> {
        let mut matching = self.all(name);
        match (matching.next(), matching.next()) {
            (first, None) => Ok(first),
            _ => Err(malformed(format_args!("<{}> has more than one <{name}>", self.name))),
        }
    }

    /// The child with this name, which must occur exactly once.
    pub fn required(&self, name: &str) -> Result<&Self> {
        self.child(name)?.ok_or_else(|| malformed(format_args!("<{}> lacks <{name}>", self.name)))
    }

    /// The text of a child that has no elements in it.
    pub fn text_of(&self, name: &str) -> Result<Option<&str>> {
        self.child(name)?.map(|child| Ok(child.only(&[])?.text.as_str())).transpose()
    }

    /// Like `text_of`, for a required child.
    pub fn required_text(&self, name: &str) -> Result<&str> {
        Ok(&self.required(name)?.only(&[])?.text)
    }

    /// Parses a child's number or boolean, ignoring case and surrounding whitespace.
    pub fn value_of<T: FromStr>(&self, name: &str) -> Result<Option<T>> {
        let parse = |text: &str| {
            let value = text.trim().to_ascii_lowercase().parse();
            value.map_err(|_| malformed(format_args!("<{name}> cannot be \"{text:.40}\"")))
        };
        self.text_of(name)?.map(parse).transpose()
    }
}
