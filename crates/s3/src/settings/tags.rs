//! Tags of buckets and of objects.

use crate::{
    Code, Result,
    query::Query,
    xml::{XmlElement, XmlWriter},
};
use model::Tags;

/// Maximum number of tags per object.
pub const MAX_PER_OBJECT: usize = 10;
/// Maximum number of tags per bucket.
pub const MAX_PER_BUCKET: usize = 50;

const MAX_KEY_CHARACTERS: usize = 128;
const MAX_VALUE_CHARACTERS: usize = 256;

/// Parses a `Tagging` document.
pub fn from_xml(root: &XmlElement, max: usize) -> Result<Tags> {
    from_set(root.named("Tagging")?.only(&["TagSet"])?.required("TagSet")?, max)
}

/// Parses the `Tag` children of an element.
pub(super) fn from_set(set: &XmlElement, max: usize) -> Result<Tags> {
    let mut tags = Tags::new();
    for tag in &set.only(&["Tag"])?.children {
        tag.only(&["Key", "Value"])?;
        add(&mut tags, tag.required_text("Key")?, tag.required_text("Value")?, max)?;
    }
    Ok(tags)
}

/// The tags of an object, from `x-amz-tagging`.
pub fn from_header(text: &str) -> Result<Tags> {
    let invalid =
        |_| Code::InvalidArgument.because("x-amz-tagging must be like key=value&key2=value2.");
    let mut tags = Tags::new();
    for (key, value) in Query::parse(text).map_err(invalid)?.iter() {
        add(&mut tags, key, value, MAX_PER_OBJECT)?;
    }
    Ok(tags)
}

fn add(tags: &mut Tags, key: &str, value: &str, max: usize) -> Result<()> {
    let fits = |text: &str, max| text.chars().count() <= max && !text.contains(char::is_control);
    let fault = if key.is_empty() || !fits(key, MAX_KEY_CHARACTERS) {
        format!("A tag's key must have 1 to {MAX_KEY_CHARACTERS} printable characters.")
    } else if !fits(value, MAX_VALUE_CHARACTERS) {
        format!("A tag's value can have at most {MAX_VALUE_CHARACTERS} printable characters.")
    } else if key.starts_with("aws:") {
        "Tag keys that begin with aws: are reserved.".to_owned()
    } else if tags.insert(key.to_owned(), value.to_owned()).is_some() {
        format!("Two tags have the key {key:?}.")
    } else if tags.len() > max {
        format!("At most {max} tags are allowed.")
    } else {
        return Ok(());
    };
    Err(Code::InvalidTag.because(fault))
}

/// Renders a `Tagging` document.
pub fn to_xml(tags: &Tags) -> String {
    let mut xml = XmlWriter::new("Tagging");
    xml.element("TagSet", |xml| {
        for (key, value) in tags {
            xml.element("Tag", |xml| {
                xml.text("Key", key).text("Value", value);
            });
        }
    });
    xml.finish()
}
