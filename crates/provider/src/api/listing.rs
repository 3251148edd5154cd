//! ListObjectsV2 and ListObjectVersions. The parser is strict, because callers take a name that is not listed for one
//! that does not exist.

use super::{
    error::{ApiError, ApiResult},
    request::ApiRequest,
};
use http::Method;
use s3::xml::XmlElement;
use serde::{Deserialize, Serialize};

/// The parameters of a listing.
#[derive(Debug, Clone, Default)]
pub struct ListQuery {
    /// Whether to list all versions and delete markers, or only current versions.
    pub versions: bool,
    /// Only names that start with this.
    pub prefix: String,
    /// Only names after this one. Ignored with a `marker`.
    pub start_after: String,
    /// The previous page's [`ListPage::next`].
    pub marker: Option<ListMarker>,
    /// Maximum number of entries.
    pub limit: Option<u32>,
    /// Whether to request metadata and tags, which MinIO and Cairn list.
    pub metadata: bool,
}

/// Where a listing continues, in the server's terms.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ListMarker {
    /// The key marker, which need not be a name, or the continuation token.
    pub key: String,
    /// The version id marker; empty without one.
    pub version: String,
}

/// A page of a listing. It may be empty and still not be the last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListPage {
    /// Versions and delete markers by name, and those of one name in the server's order. A later page may have earlier
    /// names: SeaweedFS lists folder by folder.
    pub entries: Vec<ListEntry>,
    /// `None` in the last page.
    pub next: Option<ListMarker>,
}

/// A version or a delete marker.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListEntry {
    /// The object's name.
    pub key: String,
    /// The version id, which may be `null`. Only listings of versions have one.
    pub version_id: Option<String>,
    /// Whether this is the current version, or the delete marker in its place.
    pub is_latest: bool,
    /// Whether this is a delete marker.
    pub is_marker: bool,
    /// The modification time, in microseconds since 1970.
    pub modified_micros: u64,
    /// The size in bytes.
    pub size: u64,
    /// The ETag, without quotes.
    pub etag: String,
    /// The storage class; empty if none is listed.
    pub storage_class: String,
    /// The names and values of headers, if the server lists them.
    pub metadata: Option<Vec<(String, String)>>,
    /// The tags as a query string, if the server lists any.
    pub tags: Option<String>,
}

/// The parts of a listing on which a caller relies.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Required {
    /// All that S3 lists, as an import compares it.
    Everything,
    /// The names, and whether more follow. A remote volume also works at a provider that lists little else.
    Names,
}

impl Required {
    /// The value of an element, or its default if the caller can do without.
    fn value<T: Default>(self, value: Option<T>, element: &str) -> ApiResult<T> {
        match self {
            Self::Everything => value.ok_or_else(|| lacks(element)),
            Self::Names => Ok(value.unwrap_or_default()),
        }
    }
}

impl ListQuery {
    pub(super) fn request(&self, bucket: &str) -> ApiRequest {
        let request = ApiRequest::object(Method::GET, bucket, "");
        let request = match self.versions {
            // Without this header Google Cloud Storage lists no `VersionId`.
            true => {
                request.query("versions", "").header("x-amz-interop-list-objects-format", "enabled")
            }
            false => request.query("list-type", "2"),
        };
        let limit = self.limit.map(|limit| limit.to_string()).unwrap_or_default();
        // Garage lists nothing after a name that sorts before the prefix.
        let start_after = if self.start_after < self.prefix { "" } else { &*self.start_after };
        let parameters = [
            ("encoding-type", "url"),
            ("prefix", &*self.prefix),
            ("max-keys", &*limit),
            ("metadata", if self.metadata { "true" } else { "" }),
            match (self.versions, &self.marker) {
                (true, Some(marker)) => ("key-marker", &*marker.key),
                (true, None) => ("key-marker", start_after),
                (false, Some(marker)) => ("continuation-token", &*marker.key),
                (false, None) => ("start-after", start_after),
            },
            ("version-id-marker", self.marker.as_ref().map_or("", |marker| &*marker.version)),
        ];
        let given = parameters.into_iter().filter(|(_, value)| !value.is_empty());
        given.fold(request, |request, (name, value)| request.query(name, value))
    }
}

/// Parses a page of either listing, and sorts it by name.
pub fn parse_listing(xml: &[u8]) -> ApiResult<ListPage> {
    parse_page(xml, Required::Everything)
}

/// With [`Required::Names`], the marker of a truncated page may be empty.
pub(super) fn parse_page(xml: &[u8], required: Required) -> ApiResult<ListPage> {
    let root = XmlElement::parse_response(xml)?;
    let is_escaped = root.text_of("EncodingType")?.is_some_and(|kind| kind.trim() == "url");
    let mut entries = Vec::<ListEntry>::new();
    for element in &root.children {
        if !matches!(&*element.name, "Contents" | "Version" | "DeleteMarker") {
            continue;
        }
        entries.push(parse_entry(element, is_escaped, required)?);
    }
    let is_truncated = root.value_of::<bool>("IsTruncated")?.ok_or_else(|| lacks("IsTruncated"))?;
    let key = match root.text_of("NextContinuationToken")? {
        Some(token) => token.to_owned(),
        None => {
            key_marker(root.text_of("NextKeyMarker")?.unwrap_or_default(), is_escaped, &entries)
        }
    };
    entries.sort_by(|a, b| a.key.cmp(&b.key));
    if !is_truncated {
        return Ok(ListPage { entries, next: None });
    }
    if key.is_empty() && required == Required::Everything {
        return Err(ApiError::malformed("the listing is truncated, but has no marker"));
    }
    let version = root.text_of("NextVersionIdMarker")?.unwrap_or_default().to_owned();
    Ok(ListPage { entries, next: Some(ListMarker { key, version }) })
}

/// Ceph encodes the names and not the marker, so the form that fits a listed name is taken. MinIO appends to the name.
fn key_marker(text: &str, is_escaped: bool, listed: &[ListEntry]) -> String {
    let Ok(decoded) = decode(text, is_escaped) else { return text.to_owned() };
    let named = listed.iter().rev().find(|entry| entry.key == text || entry.key == decoded);
    match (named, listed.last()) {
        (Some(entry), _) => entry.key.clone(),
        (None, Some(last)) if text.starts_with(&last.key) && !decoded.starts_with(&last.key) => {
            text.to_owned()
        }
        _ => decoded,
    }
}

fn parse_entry(element: &XmlElement, is_escaped: bool, required: Required) -> ApiResult<ListEntry> {
    let is_marker = element.name == "DeleteMarker";
    let modified = element.text_of("LastModified")?.and_then(|text| text.trim().parse().ok());
    let modified: jiff::Timestamp = required.value(modified, "LastModified")?;
    let is_latest = element.value_of("IsLatest")?.or((element.name == "Contents").then_some(true));
    let size = if is_marker { Some(0) } else { element.value_of("Size")? };
    let pair = |header: &XmlElement| (header.name.clone(), header.text.clone());
    Ok(ListEntry {
        key: decode(element.required_text("Key")?, is_escaped)?,
        version_id: element.text_of("VersionId")?.filter(|id| !id.is_empty()).map(str::to_owned),
        is_latest: required.value(is_latest, "IsLatest")?,
        is_marker,
        modified_micros: modified.as_microsecond().try_into().unwrap_or(0),
        size: required.value(size, "Size")?,
        etag: element.text_of("ETag")?.unwrap_or_default().trim_matches('"').to_owned(),
        storage_class: element.text_of("StorageClass")?.unwrap_or_default().to_owned(),
        metadata: element.child("UserMetadata")?.map(|all| all.children.iter().map(pair).collect()),
        tags: element.text_of("UserTags")?.map(str::to_owned),
    })
}

fn decode(name: &str, is_escaped: bool) -> ApiResult<String> {
    if !is_escaped {
        return Ok(name.to_owned());
    }
    let decoded = s3::query::unescape(&name.replace('+', " ")).map(String::from);
    decoded.map_err(|_| ApiError::malformed(format!("the name {name} is not UTF-8")))
}

fn lacks(element: &str) -> ApiError {
    ApiError::malformed(format!("the listing lacks a valid <{element}>"))
}
