//! Static large objects: manifests that name segments.
//!
//! A manifest is stored as an object whose content is JSON. The property `swift:slo` says what it
//! stands for: its entity tag and its bytes.

use crate::{
    http::range::Wanted,
    objects::{
        content::Content,
        error::Error,
        large::segments::{Segment, Segments},
        place::Names,
        properties,
        reader::{How, Reader, itself},
    },
};
use base64::{Engine, engine::general_purpose::STANDARD};
use client::{Object, OpenObject, Properties};
use futures::TryStreamExt;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The gateway's own property that marks a manifest.
pub const OWN: &str = "slo";

/// The most objects that a manifest names.
pub const MOST_SEGMENTS: usize = 1000;

/// The largest manifest that clients send, in bytes.
pub const MOST_BYTES: usize = 8 * 1024 * 1024;

/// The most bytes of a stored manifest. It says more of each segment than the client did.
const STORED_BYTES: u64 = MOST_BYTES as u64 + 4096 * MOST_SEGMENTS as u64;

const BROKEN: Error = Error::Unreadable("The manifest cannot be read");

/// The content that a manifest describes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Large {
    /// The MD5 over what its segments are, in hexadecimal.
    pub etag: String,
    /// Bytes of its segments.
    pub size: u64,
}

impl Large {
    /// Of an object, if it is a manifest.
    pub fn of(object: &Object) -> Option<Self> {
        let (etag, size) = properties::own(&object.properties, OWN)?.split_once(' ')?;
        Some(Self { etag: etag.to_owned(), size: size.parse().ok()? })
    }

    /// Takes from properties what makes them those of a manifest.
    pub fn remove_from(properties: &mut Properties) {
        properties.remove(&properties::own_key(OWN));
    }
}

/// A segment of a stored manifest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Entry {
    /// Bytes, in base64.
    Data { data: String },
    /// An object, or a part of one.
    Object(ObjectEntry),
}

/// An object, or a part of one, of a stored manifest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectEntry {
    /// `/container/object`.
    pub name: String,
    /// Bytes of the object.
    pub bytes: u64,
    /// The entity tag of the object.
    pub hash: String,
    /// Its media type.
    pub content_type: String,
    /// When it was changed.
    pub last_modified: String,
    /// First and last byte of the part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub range: Option<String>,
    /// Whether it is a manifest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sub_slo: bool,
}

impl ObjectEntry {
    /// Where it is: in the manifest's account.
    ///
    /// # Errors
    /// It can be no object: somebody else wrote the manifest.
    pub fn named(&self, manifest: &Names) -> Result<Names, Error> {
        let (container, object) =
            self.name.trim_start_matches('/').split_once('/').ok_or(BROKEN)?;
        Ok(Names {
            account: manifest.account.clone(),
            container: container.parse().map_err(|_| BROKEN)?,
            object: object.parse().map_err(|_| BROKEN)?,
        })
    }

    /// The part of the object that belongs to the large object.
    pub fn part(&self) -> Option<std::ops::Range<u64>> {
        match &self.range {
            Some(range) => Wanted::parse(range)?.of(self.bytes),
            None => Some(0..self.bytes),
        }
    }
}

/// The entries of a stored manifest.
///
/// # Errors
/// It is none, or cannot be read.
pub async fn read(manifest: &Content) -> Result<Vec<Entry>, Error> {
    let origin = manifest.origin.as_ref().ok_or(BROKEN)?;
    if manifest.size == 0 || manifest.size > STORED_BYTES {
        return Err(BROKEN);
    }
    let mut flow = origin.read(0..manifest.size)?;
    let mut bytes = Vec::with_capacity(manifest.size as usize);
    while let Some(more) = flow.try_next().await? {
        bytes.extend_from_slice(&more);
    }
    serde_json::from_slice(&bytes).map_err(|_| BROKEN)
}

/// The content that a manifest describes; `opened` is the manifest, if bytes are wanted.
pub async fn content(
    reader: &Reader,
    named: &Names,
    object: &Object,
    opened: Option<Arc<OpenObject>>,
    large: Large,
    how: How,
) -> Result<Content, Error> {
    let mut content = Content {
        size: large.size,
        open_ended: false,
        etag: Some(large.etag),
        modified: object.entry.modified,
        in_parts: true,
        parts: Vec::new(),
        origin: None,
    };
    if let Some(opened) = opened {
        let entries = read(&itself(object, Some(reader.origin(opened)))).await?;
        let segments = entries.iter().map(|entry| segment(entry, named));
        let how = How { depth: how.depth + 1, ..How::default() };
        let segments = Segments::new(reader.clone(), how, segments.collect::<Result<_, Error>>()?)?;
        if segments.size() != content.size {
            return Err(Error::Unreadable("The manifest contradicts itself"));
        }
        content.parts = segments.ends().to_vec();
        content.origin = Some(Box::new(segments));
    }
    Ok(content)
}

fn segment(entry: &Entry, manifest: &Names) -> Result<Segment, Error> {
    Ok(match entry {
        Entry::Data { data } => Segment::Data(STANDARD.decode(data).map_err(|_| BROKEN)?.into()),
        Entry::Object(object) => Segment::Part {
            named: object.named(manifest)?,
            etag: object.hash.clone(),
            size: object.bytes,
            range: object.part().ok_or(BROKEN)?,
        },
    })
}
