//! The description of an object: all that it says beside its content.
//!
//! The first release knew only a media type and properties, and its gateway kept notes as parameters
//! of the one and headers among the others. Its records, commands and callers have this *flat* form.

use crate::{Error, Properties, check_properties};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt};

/// The longest media type in the flat form, in bytes.
const MAX_MEDIA_TYPE_BYTES: usize = 512;

/// The longest checksum, in bytes: a SHA-512.
const MAX_CHECKSUM_BYTES: usize = 64;

/// Most tags of an object, and most characters of a key and of a value, as in S3.
const MAX_TAGS: (usize, usize, usize) = (10, 128, 256);

/// The prefix of the keys that headers have in the flat form.
const HEADER_PREFIX: &str = "swift:";

/// Labels of an object. They can change without modifying it, also under a lock.
pub type Tags = BTreeMap<String, String>;

/// Headers that gateways send with an object.
pub type Headers = BTreeMap<Header, String>;

/// All that an object says beside its content.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    /// The media type.
    pub media_type: String,
    /// A gateway's notes for listings.
    pub notes: Notes,
    /// The checksum that the writer gave. An append or a truncation drops it.
    pub checksum: Option<Checksum>,
    /// Headers that gateways send with the object.
    pub headers: Headers,
    /// Tags.
    pub tags: Tags,
    /// User properties.
    pub properties: Properties,
}

/// Facts about the content that a manifest or a link stands for. Listings show them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notes {
    /// Bytes of that content.
    pub bytes: Option<u64>,
    /// Its entity tag.
    pub etag: Option<String>,
    /// Whether the object is a symbolic link.
    pub link: bool,
}

/// A checksum of a content. The store keeps it and does not verify it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checksum {
    /// Its algorithm.
    pub algorithm: ChecksumAlgorithm,
    /// Whether it is a sum over the sums of parts, not over the bytes.
    pub composite: bool,
    /// Its bytes, at most 64.
    pub value: Vec<u8>,
}

/// The checksum algorithms of S3. Records know them by their numbers.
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

/// A header that is kept with an object. Records know them by their numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "`Header::name` spells them out")]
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

    /// Its name in HTTP, in small letters.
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

    /// The header that has a name in HTTP, given in small letters.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|header| header.name() == name)
    }
}

impl Notes {
    /// Whether nothing is noted.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Splits a media type of the flat form. Parameters that would not come back byte for byte stay
    /// in the media type.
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

/// The parameters behind the media type in the flat form.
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
    /// Reads the flat form. [`Self::flat_media_type`] and [`Self::flat_properties`] give it back
    /// unchanged.
    pub fn from_flat(media_type: &str, properties: Properties) -> Self {
        let (media_type, notes) = Notes::split(media_type);
        let mut description = Self { media_type: media_type.to_owned(), notes, ..Self::default() };
        description.set_flat_properties(properties);
        description
    }

    /// Replaces properties and headers by those of the flat form.
    pub fn set_flat_properties(&mut self, mut properties: Properties) {
        self.headers.clear();
        properties.retain(|key, value| {
            let header = key.strip_prefix(HEADER_PREFIX).and_then(Header::named);
            self.headers.extend(header.map(|header| (header, std::mem::take(value))));
            header.is_none()
        });
        self.properties = properties;
    }

    /// The media type with the notes behind it.
    pub fn flat_media_type(&self) -> String {
        format!("{}{}", self.media_type, self.notes)
    }

    /// The properties with the headers among them.
    pub fn flat_properties(&self) -> Properties {
        let mut properties = self.properties.clone();
        for (header, value) in &self.headers {
            properties.insert(format!("{HEADER_PREFIX}{}", header.name()), value.clone());
        }
        properties
    }

    /// Refuses a description that is out of bounds. The bounds are those of the flat form, so that
    /// every caller can write back a description that it has read.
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

/// Changes of a description. Each part that is given replaces that part as a whole.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescriptionChanges {
    /// The media type.
    pub media_type: Option<String>,
    /// The notes.
    pub notes: Option<Notes>,
    /// The headers.
    pub headers: Option<Headers>,
    /// The tags.
    pub tags: Option<Tags>,
    /// The properties.
    pub properties: Option<Properties>,
}

impl DescriptionChanges {
    /// The description after the changes.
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
