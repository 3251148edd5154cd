//! The body of DeleteObjects.

use super::condition;
use crate::{
    Result,
    xml::{XmlElement, malformed},
};
use model::Condition;

/// Maximum number of keys per request.
const MAX_KEYS: usize = 1000;

/// A request to delete objects.
#[derive(Debug)]
pub struct DeleteObjectsBody<'a> {
    /// Whether the response lists only the failures.
    pub quiet: bool,
    pub items: Vec<DeleteItem<'a>>,
}

/// An object in the request.
#[derive(Debug)]
pub struct DeleteItem<'a> {
    pub key: &'a str,
    /// The version ID.
    pub version: Option<&'a str>,
    /// The ETag that the object must have, or `*`.
    pub etag: Option<&'a str>,
    /// The conditions of its deletion.
    pub conditions: Vec<Condition>,
}

impl<'a> DeleteObjectsBody<'a> {
    /// Reads the body. Unknown elements are skipped, since SDKs add new ones.
    pub fn from_xml(root: &'a XmlElement) -> Result<Self> {
        if !(1..=MAX_KEYS).contains(&root.named("Delete")?.all("Object").count()) {
            return Err(malformed(format_args!("Delete must have 1 to {MAX_KEYS} objects")));
        }
        let item = |object: &'a XmlElement| {
            Ok(DeleteItem {
                key: object.required_text("Key")?,
                version: object.text_of("VersionId")?.filter(|id| !id.is_empty()),
                etag: object.text_of("ETag")?.map(str::trim).filter(|tag| !tag.is_empty()),
                conditions: condition::for_delete_item(object)?,
            })
        };
        let items = root.all("Object").map(item).collect::<Result<_>>()?;
        Ok(Self { quiet: root.value_of("Quiet")?.unwrap_or(false), items })
    }
}
