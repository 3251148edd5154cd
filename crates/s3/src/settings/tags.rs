//! Tags of buckets and of objects.

use crate::{
    Code, Result,
    query::Query,
    xml::{Element, Writer},
};
use model::Tags;

/// Most tags of an object.
pub const MOST_OF_OBJECT: usize = 10;
/// Most tags of a bucket.
pub const MOST_OF_BUCKET: usize = 50;

const MOST_KEY_CHARACTERS: usize = 128;
const MOST_VALUE_CHARACTERS: usize = 256;

/// From a document `Tagging`.
pub fn from_xml(root: &Element, most: usize) -> Result<Tags> {
    from_set(root.named("Tagging")?.only(&["TagSet"])?.required("TagSet")?, most)
}

/// From the elements `Tag` in another.
pub(super) fn from_set(set: &Element, most: usize) -> Result<Tags> {
    let mut tags = Tags::new();
    for tag in &set.only(&["Tag"])?.children {
        tag.only(&["Key", "Value"])?;
        add(&mut tags, tag.required_text("Key")?, tag.required_text("Value")?, most)?;
    }
    Ok(tags)
}

/// The tags of an object, from `x-amz-tagging`.
pub fn from_header(text: &str) -> Result<Tags> {
    let odd =
        |_| Code::InvalidArgument.because("x-amz-tagging must be like key=value&key2=value2.");
    let mut tags = Tags::new();
    for (key, value) in Query::parse(text).map_err(odd)?.iter() {
        add(&mut tags, key, value, MOST_OF_OBJECT)?;
    }
    Ok(tags)
}

fn add(tags: &mut Tags, key: &str, value: &str, most: usize) -> Result<()> {
    let fits = |text: &str, most| text.chars().count() <= most && !text.contains(char::is_control);
    let fault = if key.is_empty() || !fits(key, MOST_KEY_CHARACTERS) {
        format!("The key of a tag has 1 to {MOST_KEY_CHARACTERS} printable characters.")
    } else if !fits(value, MOST_VALUE_CHARACTERS) {
        format!("The value of a tag has at most {MOST_VALUE_CHARACTERS} printable characters.")
    } else if key.starts_with("aws:") {
        "Keys of tags that begin with aws: are reserved.".to_owned()
    } else if tags.insert(key.to_owned(), value.to_owned()).is_some() {
        format!("Two tags have the key {key:?}.")
    } else if tags.len() > most {
        format!("At most {most} tags are allowed.")
    } else {
        return Ok(());
    };
    Err(Code::InvalidTag.because(fault))
}

/// As a document `Tagging`.
pub fn to_xml(tags: &Tags) -> String {
    let mut xml = Writer::new("Tagging");
    xml.element("TagSet", |xml| {
        for (key, value) in tags {
            xml.element("Tag", |xml| {
                xml.text("Key", key).text("Value", value);
            });
        }
    });
    xml.finish()
}
