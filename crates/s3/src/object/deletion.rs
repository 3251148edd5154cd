//! The body of DeleteObjects.

use super::condition;
use crate::{
    Result, route, version,
    xml::{Element, malformed},
};
use model::{Condition, ObjectName, Which};

/// Most keys of one request.
const MOST_KEYS: usize = 1000;

/// A request to delete objects.
#[derive(Debug)]
pub struct Deletion<'a> {
    /// Whether the answer names only the failures.
    pub quiet: bool,
    /// The objects.
    pub items: Vec<Item<'a>>,
}

/// An object as the request names it.
#[derive(Debug)]
pub struct Item<'a> {
    /// Its key.
    pub key: &'a str,
    /// The id of one of its revisions.
    pub version: Option<&'a str>,
    /// The conditions of its deletion.
    pub conditions: Vec<Condition>,
}

impl<'a> Deletion<'a> {
    /// Reads the body. Unknown elements are skipped, since SDKs add new ones.
    pub fn from_xml(root: &'a Element) -> Result<Self> {
        if !(1..=MOST_KEYS).contains(&root.named("Delete")?.all("Object").count()) {
            return Err(malformed(format_args!("Delete must have 1 to {MOST_KEYS} objects")));
        }
        let item = |object: &'a Element| {
            Ok(Item {
                key: object.required_text("Key")?,
                version: object.text_of("VersionId")?.filter(|id| !id.is_empty()),
                conditions: condition::of_element(object)?,
            })
        };
        let items = root.all("Object").map(item).collect::<Result<_>>()?;
        Ok(Self { quiet: root.value_of("Quiet")?.unwrap_or(false), items })
    }
}

impl Item<'_> {
    /// The revision that it names. A refusal concerns this item alone.
    pub fn revision(&self) -> Result<(ObjectName, Which)> {
        Ok((route::object_name(self.key)?, version::parse(self.version)?))
    }
}
