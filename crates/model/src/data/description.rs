//! An object's metadata (`Description`): media type, headers, tags, checksum and user properties.
//!
//! Release 0.1 had only a media type and properties. Its gateway stored listing attributes as parameters of the media
//! type, and headers as properties. This is the *flat* form, which the records, commands and clients of release 0.1
//! use.

use crate::{Error, Properties, check_properties};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt};

/// The longest media type in the flat form, in bytes.
const MAX_MEDIA_TYPE_BYTES: usize = 512;

/// The longest checksum, in bytes: a SHA-512.
const MAX_CHECKSUM_BYTES: usize = 64;

/// The properties that make a version a Swift manifest or symlink. Gateways then serve other objects in place of its
/// data, so a change of these counts as a change of the data.
pub fn redirects_of(properties: &Properties) -> Vec<(&String, &String)> {
    let is_redirect = |key: &str| {
        matches!(key, "swift:slo" | "swift:x-object-manifest")
            || key.starts_with("swift:x-symlink-target")
    };
    properties.iter().filter(|(key, _)| is_redirect(key)).collect()
}

/// S3's limits: tags per object, characters per key, and characters per value.
const MAX_TAGS: (usize, usize, usize) = (10, 128, 256);

/// The prefix of the keys that headers have in the flat form.
const HEADER_PREFIX: &str = "swift:";

/// Object tags. Changing them does not modify the object, and is allowed under object lock.
pub type Tags = BTreeMap<String, String>;

/// Headers that gateways send with an object.
pub type Headers = BTreeMap<Header, String>;

/// An object's metadata.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    /// The media type.
    pub media_type: String,
    /// Listing attributes, set by a gateway.
    pub notes: Notes,
    /// The checksum that the writer supplied. An append or a truncation drops it.
    pub checksum: Option<Checksum>,
    /// Headers that gateways send with the object.
    pub headers: Headers,
    /// Tags.
    pub tags: Tags,
    /// User properties.
    pub properties: Properties,
}

/// Listing attributes: values that listings show in place of the object's own. They describe the data that a Swift
/// manifest or symlink refers to; a multipart object has its ETag here.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notes {
    /// The size of the data that the object refers to, in bytes.
    pub bytes: Option<u64>,
    /// The ETag of that data.
    pub etag: Option<String>,
    /// Whether the object is a symbolic link.
    pub link: bool,
}

/// A checksum of an object's data. The metadata nodes record it without verifying it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checksum {
    /// Its algorithm.
    pub algorithm: ChecksumAlgorithm,
    /// Whether it is computed over the checksums of the parts instead of the data.
    pub composite: bool,
    /// Its bytes, at most 64.
    pub value: Vec<u8>,
}

/// S3's checksum algorithms. Stored records identify them by number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "the names are those of the algorithms")]
pub enum ChecksumAlgorithm {
    Crc32,
    Crc32c,
    Crc64Nvme,
    Sha1,
    Sha256,
    Sha512,
    Md5,
    XxHash64,
    XxHash3,
    XxHash128,
}

impl ChecksumAlgorithm {
    /// Every algorithm, in the order of its number.
    pub const ALL: [Self; 10] = [
        Self::Crc32,
        Self::Crc32c,
        Self::Crc64Nvme,
        Self::Sha1,
        Self::Sha256,
        Self::Sha512,
        Self::Md5,
        Self::XxHash64,
        Self::XxHash3,
        Self::XxHash128,
    ];
}

/// An HTTP header that is stored with an object. Stored records identify the headers by number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "`Header::name` returns the HTTP names")]
pub enum Header {
    Encoding,
    Disposition,
    Language,
    CacheControl,
    Expires,
    Robots,
    Redirect,
}

impl Header {
    /// Every header, in the order of its number.
    pub const ALL: [Self; 7] = [
        Self::Encoding,
        Self::Disposition,
        Self::Language,
        Self::CacheControl,
        Self::Expires,
        Self::Robots,
        Self::Redirect,
    ];

    /// The lower-case HTTP name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Encoding => "content-encoding",
            Self::Disposition => "content-disposition",
            Self::Language => "content-language",
            Self::CacheControl => "cache-control",
            Self::Expires => "expires",
            Self::Robots => "x-robots-tag",
            Self::Redirect => "x-amz-website-redirect-location",
        }
    }

    /// Looks up a header by its lower-case HTTP name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|header| header.name() == name)
    }
}

impl Notes {
    /// Whether no attribute is set.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Splits a flat media type into the media type and the listing attributes. Parameters that would not
    /// round-trip byte for byte stay in the media type.
    pub fn split(flat: &str) -> (&str, Self) {
        let names = [";swift_bytes=", ";swift_etag=", ";swift_link="];
        let at = names.iter().filter_map(|name| flat.find(name)).min();
        let Some((media_type, parameters)) = at.map(|at| flat.split_at(at)) else {
            return (flat, Self::default());
        };
        let mut notes = Self::default();
        for parameter in parameters.split(';') {
            match parameter.split_once('=') {
                Some(("swift_bytes", bytes)) => notes.bytes = bytes.parse().ok(),
                Some(("swift_etag", etag)) => notes.etag = Some(etag.to_owned()),
                Some(("swift_link", _)) => notes.link = true,
                _ => {}
            }
        }
        if notes.to_string() == parameters { (media_type, notes) } else { (flat, Self::default()) }
    }
}

/// The parameters that follow the media type in the flat form.
impl fmt::Display for Notes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(bytes) = self.bytes {
            write!(f, ";swift_bytes={bytes}")?;
        }
        if let Some(etag) = &self.etag {
            write!(f, ";swift_etag={etag}")?;
        }
        f.write_str(if self.link { ";swift_link=" } else { "" })
    }
}

impl Description {
    /// Parses the flat form. [`Self::flat_media_type`] and [`Self::flat_properties`] reproduce it exactly.
    pub fn from_flat(media_type: &str, properties: Properties) -> Self {
        let (media_type, notes) = Notes::split(media_type);
        let mut description = Self { media_type: media_type.to_owned(), notes, ..Self::default() };
        description.set_flat_properties(properties);
        description
    }

    /// Replaces the properties and headers with those of the flat form.
    pub fn set_flat_properties(&mut self, mut properties: Properties) {
        self.headers.clear();
        properties.retain(|key, value| {
            let header = key.strip_prefix(HEADER_PREFIX).and_then(Header::named);
            self.headers.extend(header.map(|header| (header, std::mem::take(value))));
            header.is_none()
        });
        self.properties = properties;
    }

    /// The media type, followed by the listing attributes.
    pub fn flat_media_type(&self) -> String {
        format!("{}{}", self.media_type, self.notes)
    }

    /// The properties in the flat form, which includes the headers.
    pub fn flat_properties(&self) -> Properties {
        let mut properties = self.properties.clone();
        for (header, value) in &self.headers {
            properties.insert(format!("{HEADER_PREFIX}{}", header.name()), value.clone());
        }
        properties
    }

    /// Rejects metadata that exceeds the limits. The limits apply to the flat form, so that every caller can
    /// write back what it has read.
    pub fn check(&self) -> Result<(), Error> {
        check_properties(&self.flat_properties())?;
        let length = self.flat_media_type().len();
        if length > MAX_MEDIA_TYPE_BYTES {
            return Err(Error::invalid(format!(
                "the media type has {length} bytes; at most {MAX_MEDIA_TYPE_BYTES} are allowed"
            )));
        }
        let sizes = 1..=MAX_CHECKSUM_BYTES;
        if self.checksum.as_ref().is_some_and(|sum| !sizes.contains(&sum.value.len())) {
            return Err(Error::invalid(format!("a checksum has 1 to {MAX_CHECKSUM_BYTES} bytes")));
        }
        let (tags, key, value) = MAX_TAGS;
        let fits = |(k, v): (&String, &String)| {
            (1..=key).contains(&k.chars().count()) && v.chars().count() <= value
        };
        if self.tags.len() > tags || !self.tags.iter().all(fits) {
            return Err(Error::invalid(format!(
                "an object has at most {tags} tags, with keys of 1 to {key} characters and values \
                 of at most {value}"
            )));
        }
        Ok(())
    }
}

/// An update of an object's metadata. Each field that is set replaces the old value as a whole.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescriptionChanges {
    /// The media type.
    pub media_type: Option<String>,
    /// The listing attributes.
    pub notes: Option<Notes>,
    /// The headers.
    pub headers: Option<Headers>,
    /// The tags.
    pub tags: Option<Tags>,
    /// The properties.
    pub properties: Option<Properties>,
}

impl DescriptionChanges {
    /// Returns the metadata with these changes applied.
    pub fn apply_to(self, before: Description) -> Description {
        Description {
            media_type: self.media_type.unwrap_or(before.media_type),
            notes: self.notes.unwrap_or(before.notes),
            checksum: before.checksum,
            headers: self.headers.unwrap_or(before.headers),
            tags: self.tags.unwrap_or(before.tags),
            properties: self.properties.unwrap_or(before.properties),
        }
    }
}
