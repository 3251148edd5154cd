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

/// The beginnings of the `x-amz-` headers that are copied, or that describe the response or the storage.
const KNOWN: [&str; 25] = [
    "acl",
    "archive-status",
    "bucket-region",
    "cf-",
    "checksum-",
    "content-sha256",
    "date",
    "decoded-content-length",
    "delete-marker",
    "expiration",
    "id-",
    "meta-",
    "mp-parts-count",
    "object-size",
    "replication-status",
    "request-",
    "restore",
    "sdk-",
    "server-side-encryption",
    "storage-class",
    "tagging",
    "trailer",
    "transition-",
    "version-id",
    "website-redirect-location",
];

/// A version's metadata, tags, lock and expiry, in the form that a gateway stores.
#[derive(Debug, Default)]
pub struct Attributes {
    pub description: Description,
    pub lock: Lock,
    pub delete_at: Option<u64>,
    /// The reasons for which this version's copy differs from it.
    pub faults: Vec<String>,
    /// Features that Cairn does not understand. All objects may have them, so they are differences of the bucket.
    pub unknown: Vec<String>,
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
        let names = headers.keys().map(HeaderName::as_str);
        for name in names.filter(|name| name.starts_with("x-amz-") || name.starts_with("x-goog-")) {
            if let Some(value) = text(headers, name) {
                attributes.check_header(name, &value);
            }
        }
        Ok(attributes)
    }

    /// Records a header that is not understood.
    fn check_header(&mut self, name: &str, value: &str) {
        let is_off = ["OFF", "false"].iter().any(|off| value.eq_ignore_ascii_case(off));
        let is_unknown_lock = match name {
            MODE => false,
            UNTIL => self.lock.retention.is_none(),
            HOLD => !is_off && !value.eq_ignore_ascii_case("ON"),
            _ if name.starts_with("x-amz-meta-") || name.starts_with("x-goog-meta-") => false,
            _ => !is_off && (name.starts_with("x-amz-object-lock-") || name.ends_with("-hold")),
        };
        if is_unknown_lock {
            // Without it, an accepted difference would leave the version open to deletion.
            self.lock.hold = true;
            self.faults
                .push(format!("{name}: {value} is not supported; the copy gets a legal hold"));
        } else if name == "x-amz-missing-meta" {
            self.faults.push("has metadata that the source cannot send in headers".into());
        } else if let Some(rest) = name.strip_prefix("x-amz-")
            && !rest.starts_with("object-lock-")
            && !KNOWN.iter().any(|known| rest.starts_with(known))
        {
            self.unknown.push(format!("the header {name}"));
        }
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
            (attributes.faults.is_empty() && attributes.unknown.is_empty()).then_some(attributes)
        };
        Some(parse().is_some_and(|attributes| attributes.applied_to(stored.clone()) == *stored))
    }

    /// The entry with these attributes. The checksum and the ETag belong to the data, and stay.
    pub fn applied_to(self, entry: Entry) -> Entry {
        let Self { mut description, lock, delete_at, .. } = self;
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
