//! Reads the versions of one bucket.

use super::{
    attributes::Attributes,
    store::{Dialect, Store, http_time},
    swift,
};
use crate::error::Failure;
use futures::{StreamExt, stream};
use http::{HeaderMap, Method};
use provider::api::{
    ApiError, ApiRequest, ApiResponse, ApiResult, ByteStream, ListEntry, ListMarker, ListPage,
    ListQuery,
};
use s3::settings::tags;

/// A bucket, or a container of Swift.
pub struct Bucket {
    pub store: Store,
    pub name: String,
    /// Whether versioning is or was enabled. Some stores without versioning reject all version ids.
    pub has_versions: bool,
}

impl Bucket {
    pub async fn list(&self, marker: Option<ListMarker>) -> ApiResult<ListPage> {
        let metadata = self.store.dialect == Dialect::Minio;
        let query =
            ListQuery { versions: self.has_versions, marker, metadata, ..ListQuery::default() };
        self.store.list(&self.name, &query).await
    }

    /// A request for exactly this version.
    pub fn request(&self, method: Method, version: &ListEntry) -> ApiRequest {
        let request = ApiRequest::object(method, &self.name, &version.key);
        let id = version.version_id.as_deref().unwrap_or("null");
        match (self.has_versions, self.store.dialect) {
            (false, _) => request,
            (true, Dialect::Swift) => request.query("version-id", id),
            (true, _) => request.query("versionId", id),
        }
    }

    /// Keeps Swift from following manifests and symlinks.
    fn as_stored(&self, request: ApiRequest) -> ApiRequest {
        match self.store.dialect {
            Dialect::Swift => request.query("multipart-manifest", "get").query("symlink", "get"),
            _ => request,
        }
    }

    /// Sends a GET or HEAD, and checks that the response is about the listed data.
    pub async fn read(&self, method: Method, version: &ListEntry) -> Result<ApiResponse, Failure> {
        let response = self.read_with(method, version, ("x-amz-checksum-mode", "ENABLED")).await?;
        // A listing has the size of a large object, and not of its manifest.
        let is_manifest =
            self.store.dialect == Dialect::Swift && swift::is_static_manifest(&response.headers);
        match response.length() {
            Some(length) if length != version.size && !is_manifest => Err(Failure::Differs(
                format!("the source lists {} bytes, but sends {length}", version.size),
            )),
            _ => Ok(response),
        }
    }

    pub async fn read_range(
        &self,
        version: &ListEntry,
        offset: u64,
        size: u64,
    ) -> Result<ByteStream, Failure> {
        if size == 0 {
            return Ok(stream::empty().boxed());
        }
        let range = format!("{offset}-{}", offset + size - 1);
        let response =
            self.read_with(Method::GET, version, ("range", &format!("bytes={range}"))).await?;
        match size == version.size
            || response.header("content-range") == Some(&format!("bytes {range}/{}", version.size))
        {
            true => Ok(response.into_stream()),
            false => Err(ApiError::malformed("it has another range than the request").into()),
        }
    }

    /// Compares the response's ETag itself, because a store may ignore `If-Match`.
    async fn read_with(
        &self,
        method: Method,
        version: &ListEntry,
        (name, value): (&str, &str),
    ) -> Result<ApiResponse, Failure> {
        let request = || self.as_stored(self.request(method.clone(), version)).header(name, value);
        let response = self.store.send(&request).await?;
        if response.etag().unwrap_or_default() == version.etag {
            Ok(response)
        } else {
            Err(Failure::Changed)
        }
    }

    /// The attributes of a version, given the headers from [`Self::read`].
    pub async fn attributes(
        &self,
        version: &ListEntry,
        headers: &HeaderMap,
    ) -> ApiResult<Attributes> {
        if self.store.dialect == Dialect::Swift {
            return match swift::is_static_manifest(headers) {
                true => swift::attributes(
                    &self.store.send(&|| self.request(Method::HEAD, version)).await?.headers,
                ),
                false => swift::attributes(headers),
            };
        }
        let mut attributes = Attributes::from_s3(headers)?;
        if let Some(listed) = &version.tags {
            attributes.description.tags = tags::from_header(listed)?;
        } else if version.metadata.is_none() || headers.contains_key("x-amz-tagging-count") {
            // Not every store counts the tags in a header.
            match self.store.send(&|| self.request(Method::GET, version).query("tagging", "")).await
            {
                Ok(response) => {
                    attributes.description.tags =
                        tags::from_xml(&response.xml().await?, tags::MAX_PER_OBJECT)?
                }
                Err(error) if error.status == 501 || error.code.starts_with("NoSuchTagSet") => {}
                Err(error) => return Err(error),
            }
        }
        Ok(attributes)
    }

    /// Whether a version or delete marker exists, whatever the listing says.
    pub async fn exists(&self, version: &ListEntry) -> ApiResult<bool> {
        match self.store.send(&|| self.as_stored(self.request(Method::HEAD, version))).await {
            Ok(_) => Ok(true),
            Err(error) if error.status == 405 => Ok(true),
            Err(error) if error.is_not_found() => {
                Ok(version.is_marker && error.header("content-type") == Some(swift::MARKER_TYPE))
            }
            Err(error) => Err(error),
        }
    }

    /// The current version or delete marker of an object, whatever the listing says. Its time has whole seconds, and is 0
    /// if the store does not tell it.
    pub async fn current(&self, key: &str) -> ApiResult<Option<ListEntry>> {
        let request = || self.as_stored(ApiRequest::object(Method::HEAD, &self.name, key));
        let (headers, is_marker) = match self.store.send(&request).await {
            Ok(response) => (response.headers, false),
            Err(error) if error.header("x-amz-delete-marker") == Some("true") => {
                (*error.headers, true)
            }
            Err(error) if error.is_not_found() => return Ok(None),
            Err(error) => return Err(error),
        };
        let header = |name| headers.get(name).and_then(|value| value.to_str().ok());
        let id = header("x-amz-version-id").or(header("x-object-version-id"));
        Ok(Some(ListEntry {
            key: key.to_owned(),
            version_id: id.filter(|id| *id != "null").map(str::to_owned),
            is_latest: true,
            is_marker,
            modified_micros: header("last-modified").and_then(http_time).unwrap_or(0),
            size: header("content-length")
                .filter(|_| !is_marker)
                .and_then(|size| size.parse().ok())
                .unwrap_or(0),
            etag: header("etag").unwrap_or_default().trim_matches('"').to_owned(),
            ..ListEntry::default()
        }))
    }

    /// The attributes of a version that the key may not read. S3 omits those from its responses without an error.
    pub async fn denied_attributes(
        &self,
        version: &ListEntry,
        has_locks: bool,
    ) -> Vec<&'static str> {
        let mut denied = Vec::new();
        for (name, applies) in [
            ("tagging", self.store.dialect == Dialect::Minio),
            ("retention", has_locks),
            ("legal-hold", has_locks),
        ] {
            let request = || self.request(Method::GET, version).query(name, "");
            if applies && self.store.send(&request).await.is_err_and(|error| error.status == 403) {
                denied.push(name);
            }
        }
        denied
    }
}
