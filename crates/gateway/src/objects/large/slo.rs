//! Static large objects: manifests that list segments.
//!
//! A manifest is stored as a JSON object. Its property `swift:slo` holds the large object's ETag and size.

use crate::{
    http::range::RangeSpec,
    objects::{
        address::FullObjectName,
        attributes::properties,
        error::Error,
        large::segments::{ObjectSegment, SegmentChain},
        readable_data::ReadableData,
        reader::{ResolveOptions, ResolvingReader, own_data},
    },
};
use base64::{Engine, engine::general_purpose::STANDARD};
use client::{Object, OpenObject, Properties};
use futures::TryStreamExt;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The internal property that marks a manifest.
pub const PROPERTY: &str = "slo";

/// The maximum number of object segments in a manifest.
pub const MAX_SEGMENTS: usize = 1000;

/// The maximum size of a manifest as a client sends it.
pub const MAX_BYTES: usize = 8 * 1024 * 1024;

/// The maximum size of a stored manifest, which has more detail per segment than the client's.
pub const MAX_STORED_BYTES: u64 = MAX_BYTES as u64 + 4096 * MAX_SEGMENTS as u64;

const INVALID: Error = Error::Unreadable("The manifest is invalid");

/// The ETag and size of a static large object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SloSummary {
    /// The MD5 of the segments' ETags, in hexadecimal.
    pub etag: String,
    /// The total size of the segments.
    pub size: u64,
}

impl SloSummary {
    /// Reads the summary of an object, if it is a manifest.
    pub fn of(object: &Object) -> Option<Self> {
        let (etag, size) = properties::internal(&object.properties, PROPERTY)?.split_once(' ')?;
        Some(Self { etag: etag.to_owned(), size: size.parse().ok()? })
    }

    /// Removes the property that marks a manifest.
    pub fn remove_from(properties: &mut Properties) {
        properties.remove(&properties::internal_key(PROPERTY));
    }
}

/// A segment of a stored manifest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum SloEntry {
    /// Inline data, in base64.
    Data { data: String },
    /// An object, or a range of one.
    Object(SloObjectEntry),
}

/// A manifest entry that refers to an object, or to a range of one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SloObjectEntry {
    /// `/container/object`.
    pub name: String,
    /// The object's size.
    pub bytes: u64,
    /// The object's ETag.
    pub hash: String,
    /// Its media type.
    pub content_type: String,
    /// Its modification time.
    pub last_modified: String,
    /// The first and last byte of the range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub range: Option<String>,
    /// Whether the object is a manifest itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sub_slo: bool,
}

impl SloObjectEntry {
    /// The segment's full name, in the manifest's account.
    ///
    /// # Errors
    /// The stored name is invalid, because another program wrote the manifest.
    pub fn path(&self, manifest: &FullObjectName) -> Result<FullObjectName, Error> {
        let (container, object) =
            self.name.trim_start_matches('/').split_once('/').ok_or(INVALID)?;
        Ok(FullObjectName {
            account: manifest.account.clone(),
            container: container.parse().map_err(|_| INVALID)?,
            object: object.parse().map_err(|_| INVALID)?,
        })
    }

    /// The part of the object that belongs to the large object.
    pub fn byte_range(&self) -> Option<std::ops::Range<u64>> {
        match &self.range {
            Some(range) => RangeSpec::parse(range)?.resolve(self.bytes),
            None => Some(0..self.bytes),
        }
    }
}

/// Parses the entries of a stored manifest.
///
/// # Errors
/// The manifest is invalid or cannot be read.
pub async fn read_entries(manifest: &ReadableData) -> Result<Vec<SloEntry>, Error> {
    let source = manifest.source.as_ref().ok_or(INVALID)?;
    if manifest.size == 0 || manifest.size > MAX_STORED_BYTES {
        return Err(INVALID);
    }
    let mut stream = source.read(0..manifest.size)?;
    let mut bytes = Vec::with_capacity(manifest.size as usize);
    while let Some(frame) = stream.try_next().await? {
        bytes.extend_from_slice(&frame);
    }
    serde_json::from_slice(&bytes).map_err(|_| INVALID)
}

/// The data that a manifest describes. `opened` is the manifest object, if the data is to be read.
pub async fn resolve_data(
    reader: &ResolvingReader,
    full_name: &FullObjectName,
    object: &Object,
    opened: Option<Arc<OpenObject>>,
    summary: SloSummary,
    options: ResolveOptions,
) -> Result<ReadableData, Error> {
    let mut data = ReadableData {
        size: summary.size,
        is_open_ended: false,
        etag: Some(summary.etag),
        modified: object.entry.modified,
        supports_multi_range: true,
        part_ends: Vec::new(),
        source: None,
    };
    if let Some(opened) = opened {
        let source = reader.plaintext(full_name, opened).await?;
        let entries = read_entries(&own_data(object, Some(source))).await?;
        let segments = entries.iter().map(|entry| segment(entry, full_name));
        let options = ResolveOptions { depth: options.depth + 1, ..ResolveOptions::default() };
        let segments =
            SegmentChain::new(reader.clone(), options, segments.collect::<Result<_, Error>>()?)?;
        if segments.size() != data.size {
            return Err(Error::Unreadable(
                "The manifest's size differs from the total of its segments",
            ));
        }
        data.part_ends = segments.ends().to_vec();
        data.source = Some(Box::new(segments));
    }
    Ok(data)
}

fn segment(entry: &SloEntry, manifest: &FullObjectName) -> Result<ObjectSegment, Error> {
    Ok(match entry {
        SloEntry::Data { data } => {
            ObjectSegment::Data(STANDARD.decode(data).map_err(|_| INVALID)?.into())
        }
        SloEntry::Object(object) => ObjectSegment::Object {
            full_name: object.path(manifest)?,
            etag: object.hash.clone(),
            size: object.bytes,
            range: object.byte_range().ok_or(INVALID)?,
        },
    })
}
