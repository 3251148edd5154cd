//! Attributes and tags, stored as the S3 gateway stores the corresponding headers, and within its limits.

use crate::error::invalid;
use cairn_client::{Description, Header, PolicyName, Properties, Tags};
use object_store::{Attribute, Attributes, Error, Result, TagSet};

const DEFAULT_MEDIA_TYPE: &str = "binary/octet-stream";
const MAX_MEDIA_TYPE_BYTES: usize = 256;
const MAX_HEADER_BYTES: usize = 8192;
const MAX_METADATA_BYTES: usize = 2048;

/// The start of the keys of the gateway's own properties.
const INTERNAL_PREFIX: &str = "swift:";

/// The start of the gateway's own parameters of a media type.
const INTERNAL_PARAMETER: &str = ";swift_";

const HEADERS: [(Attribute, Header); 4] = [
    (Attribute::CacheControl, Header::CacheControl),
    (Attribute::ContentDisposition, Header::Disposition),
    (Attribute::ContentEncoding, Header::Encoding),
    (Attribute::ContentLanguage, Header::Language),
];

/// What the options of a write say about the new object.
pub(crate) struct ObjectSettings {
    pub(crate) description: Description,
    /// `None` selects the bucket's storage policy.
    pub(crate) policy: Option<PolicyName>,
}

impl ObjectSettings {
    pub(crate) fn new(attributes: &Attributes, tags: &TagSet) -> Result<Self> {
        let description = Description {
            media_type: DEFAULT_MEDIA_TYPE.to_owned(),
            tags: parse_tags(tags)?,
            ..Description::default()
        };
        let mut settings = Self { description, policy: None };
        for (attribute, value) in attributes {
            settings.set(attribute, value)?;
        }

        let Description { media_type, headers, properties, .. } = &settings.description;
        let header_bytes = headers.values().map(String::len).sum();
        let metadata_bytes = properties.iter().map(|(key, value)| key.len() + value.len()).sum();
        check_size("the content type", media_type.len(), MAX_MEDIA_TYPE_BYTES)?;
        check_size("the text of the headers", header_bytes, MAX_HEADER_BYTES)?;
        check_size("the user metadata", metadata_bytes, MAX_METADATA_BYTES)?;
        Ok(settings)
    }

    fn set(&mut self, attribute: &Attribute, value: &str) -> Result<()> {
        if value.contains(|c: char| c.is_ascii_control() && c != '\t') {
            return Err(invalid("an attribute's value must not contain control characters"));
        }
        match attribute {
            Attribute::ContentType if value.contains(INTERNAL_PARAMETER) => {
                return Err(invalid(format!(
                    "a content type must not contain `{INTERNAL_PARAMETER}`, which is reserved"
                )));
            }
            Attribute::ContentType if value.is_empty() => {}
            Attribute::ContentType => self.description.media_type = value.to_owned(),
            Attribute::StorageClass if value == "STANDARD" => {}
            Attribute::StorageClass => self.policy = Some(value.parse().map_err(invalid)?),
            Attribute::Metadata(key) => add_property(&mut self.description.properties, key, value)?,
            _ => {
                self.description.headers.insert(header_of(attribute)?, value.to_owned());
            }
        }
        Ok(())
    }
}

fn header_of(attribute: &Attribute) -> Result<Header> {
    let known = HEADERS.into_iter().find(|(known, _)| known == attribute);
    known.map(|(_, header)| header).ok_or_else(|| Error::NotSupported {
        source: "Cairn cannot store one of the attributes; its adapter's README lists those it can"
            .into(),
    })
}

/// The key must fit into a header's name, or S3 clients would not see it. That also excludes the internal keys.
fn add_property(properties: &mut Properties, key: &str, value: &str) -> Result<()> {
    const SIGNS: &str = "!#$%&'*+-.^_`|~";
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || SIGNS.contains(c);
    if key.is_empty() || !key.chars().all(is_allowed) {
        return Err(invalid(format!(
            "the metadata key {key:?} is not allowed: use ASCII letters, digits and {SIGNS}"
        )));
    }
    if properties.insert(key.to_ascii_lowercase(), value.to_owned()).is_some() {
        return Err(invalid(format!(
            "the metadata key {key:?} differs from another only in case: rename one of them"
        )));
    }
    Ok(())
}

/// The client library checks the number and the lengths of the tags.
fn parse_tags(set: &TagSet) -> Result<Tags> {
    let mut tags = Tags::new();
    for (key, value) in form_urlencoded::parse(set.encoded().as_bytes()) {
        if key.starts_with("aws:") || key.chars().chain(value.chars()).any(char::is_control) {
            return Err(invalid(format!(
                "the tag {key:?} must neither begin with aws: nor contain control characters"
            )));
        }
        if tags.insert(key.to_string(), value.into_owned()).is_some() {
            return Err(invalid(format!("two tags have the key {key:?}: remove one of them")));
        }
    }
    Ok(tags)
}

fn check_size(subject: &str, bytes: usize, max: usize) -> Result<()> {
    if bytes > max {
        return Err(invalid(format!("{subject} has {bytes} bytes; at most {max} are allowed")));
    }
    Ok(())
}

/// The attributes of a stored object.
pub(crate) fn attributes_of(description: &Description) -> Attributes {
    let mut attributes = Attributes::new();
    attributes.insert(Attribute::ContentType, description.media_type.clone().into());
    for (attribute, header) in HEADERS {
        if let Some(value) = description.headers.get(&header) {
            attributes.insert(attribute, value.clone().into());
        }
    }
    for (key, value) in &description.properties {
        if !key.starts_with(INTERNAL_PREFIX) {
            let key = key.to_ascii_lowercase();
            attributes.insert(Attribute::Metadata(key.into()), value.clone().into());
        }
    }
    attributes
}
