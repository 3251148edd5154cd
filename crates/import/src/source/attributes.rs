//! The attributes of a version that can change without its data.

use http::{HeaderMap, HeaderName, HeaderValue};
use model::{Description, Header, Lock, Retention};
use provider::api::{ApiError, ApiResult, ListEntry};
use replication::Entry;
use s3::{
    object::lock::{HOLD, MODE, UNTIL},
    settings::{lock, tags},
};

/// The first of the 256 code points by which gateways store the bytes of a header that are not UTF-8.
const RAW_BYTE_BASE: u32 = 0x10_ff00;

/// A version's metadata, tags, lock and expiry, in the form that a gateway stores.
#[derive(Debug, Default)]
pub struct Attributes {
    pub description: Description,
    pub lock: Lock,
    pub delete_at: Option<u64>,
}

impl Attributes {
    /// Reads the headers that S3 and Swift share, and the user metadata, whose names have this prefix.
    pub fn with_metadata(headers: &HeaderMap, prefix: &str) -> Self {
        let property = |name: &HeaderName| {
            Some((
                name.as_str().strip_prefix(prefix)?.to_owned(),
                text(headers, name.as_str()).unwrap_or_default(),
            ))
        };
        let description = Description {
            media_type: text(headers, "content-type")
                .unwrap_or_else(|| "binary/octet-stream".into()),
            headers: Header::ALL
                .into_iter()
                .filter_map(|header| Some((header, text(headers, header.name())?)))
                .collect(),
            properties: headers.keys().filter_map(property).collect(),
            ..Description::default()
        };
        Self { description, ..Self::default() }
    }

    /// Reads the headers of an S3 response. They do not include the tags.
    pub fn from_s3(headers: &HeaderMap) -> ApiResult<Self> {
        let mut attributes = Self::with_metadata(headers, "x-amz-meta-");
        attributes.lock.hold =
            text(headers, HOLD).is_some_and(|status| status.eq_ignore_ascii_case("ON"));
        if let Some(mode) = text(headers, MODE) {
            let until = text(headers, UNTIL).and_then(|time| s3::time::parse_iso_up(&time));
            let (mode, until) = lock::mode(&mode.to_ascii_uppercase())
                .zip(until)
                .ok_or_else(|| ApiError::malformed("the retention has an unknown mode or time"))?;
            attributes.lock.retention = Some(Retention { mode, until });
        }
        Ok(attributes)
    }

    /// Whether MinIO's listing shows the attributes of `stored`. `None` if the listing has no metadata.
    pub fn listing_matches(listed: &ListEntry, stored: &Entry) -> Option<bool> {
        let metadata = listed.metadata.as_ref()?;
        let parse = || {
            let mut headers = HeaderMap::new();
            for (name, value) in metadata {
                let value = HeaderValue::from_bytes(value.as_bytes()).ok()?;
                headers.try_append(name.parse::<HeaderName>().ok()?, value).ok()?;
            }
            let mut attributes = Self::from_s3(&headers).ok()?;
            attributes.description.tags =
                tags::from_header(listed.tags.as_deref().unwrap_or_default()).ok()?;
            // The listing omits `Expires`, which changes only together with the version's time.
            let expires = stored.description.headers.get(&Header::Expires);
            attributes
                .description
                .headers
                .extend(expires.map(|time| (Header::Expires, time.clone())));
            Some(attributes)
        };
        Some(parse().is_some_and(|attributes| attributes.applied_to(stored.clone()) == *stored))
    }

    /// The entry with these attributes. The checksum and the ETag belong to the data, and stay.
    pub fn applied_to(self, entry: Entry) -> Entry {
        let Self { mut description, lock, delete_at } = self;
        description.checksum = entry.description.checksum;
        description.notes.etag = description.notes.etag.or(entry.description.notes.etag);
        Entry { description, lock, delete_at, ..entry }
    }
}

/// All values of a header as one list, unless that is empty.
pub fn text(headers: &HeaderMap, name: &str) -> Option<String> {
    let values: Vec<_> = headers.get_all(name).iter().map(HeaderValue::as_bytes).collect();
    let mut text = String::new();
    for chunk in values.join(&b',').utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(
            chunk
                .invalid()
                .iter()
                .filter_map(|byte| char::from_u32(RAW_BYTE_BASE + u32::from(*byte))),
        );
    }
    Some(text).filter(|text| !text.is_empty())
}
