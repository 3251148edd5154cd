//! Reads the versions of one bucket.

use super::{
    attributes::Attributes,
    documents,
    pages::Pages,
    store::{Dialect, Store, http_time},
    swift,
};
use crate::error::Failure;
use futures::{StreamExt, stream};
use http::{HeaderMap, Method};
use model::Error;
use provider::api::{
    ApiError, ApiRequest, ApiResponse, ApiResult, ByteStream, ListEntry, ListQuery,
};
use s3::{settings::tags, time::seconds};
use std::cell::Cell;

/// A bucket, or a container of Swift.
#[derive(Clone)]
pub struct Bucket {
    pub store: Store,
    pub name: String,
    /// Whether versioning is or was enabled. Some stores without versioning reject all version ids.
    pub has_versions: bool,
    /// Whether its pages are known to be out of order. SeaweedFS lists folder by folder.
    pub is_unordered: Cell<bool>,
}

impl Bucket {
    pub fn new(store: Store, name: String, has_versions: bool) -> Self {
        let is_unordered = Cell::new(store.drives.is_some());
        Self { store, name, has_versions, is_unordered }
    }

    /// Checks that the bucket exists, and finds its region. The response has the metadata of a Swift container.
    pub async fn head(&mut self) -> ApiResult<ApiResponse> {
        let request = |method| ApiRequest::object(method, &self.name, "");
        match self.store.send_in_any_region(&|| request(Method::HEAD)).await {
            // SeaweedFS returns 404 for its internal errors too. The response to a GET names the cause.
            Err(error) if error.status == 404 && self.store.dialect != Dialect::Swift => {
                self.store.send(&|| request(Method::GET).query("max-keys", "1")).await
            }
            other => other,
        }
    }

    /// The listing of all versions.
    pub fn pages(&self, limit: Option<u32>) -> Pages {
        let metadata = self.store.dialect == Dialect::Minio;
        Pages::new(ListQuery {
            versions: self.has_versions,
            limit,
            metadata,
            ..ListQuery::default()
        })
    }

    /// Runs a walk over the listing, and runs it again if the listing turns out to need sorting.
    pub async fn in_any_order<T>(
        &self,
        walk: impl AsyncFn() -> Result<T, Error>,
    ) -> Result<T, Error> {
        let was_unordered = self.is_unordered.get();
        match Box::pin(walk()).await {
            Err(_) if self.is_unordered.get() != was_unordered => Box::pin(walk()).await,
            other => other,
        }
    }

    /// All versions of one name, if one page with that prefix has them. SeaweedFS omits names from its whole listing of
    /// versions that it lists with a prefix.
    pub async fn versions_of(&self, key: &str) -> ApiResult<Option<Vec<ListEntry>>> {
        if self.store.dialect != Dialect::S3 || !self.has_versions {
            return Ok(None);
        }
        let query = ListQuery { versions: true, prefix: key.to_owned(), ..ListQuery::default() };
        let mut page = match self.store.list(&self.name, &query).await {
            Ok(page) => page,
            Err(error) if error.is_transient() => return Err(error),
            Err(_) => return Ok(None),
        };
        let is_complete = page.next.is_none_or(|next| next.key != key);
        page.entries.retain(|entry| entry.key == key);
        Ok((is_complete && !page.entries.is_empty()).then_some(page.entries))
    }

    /// Swift's count of the objects in a container without versioning.
    pub async fn swift_count(&self) -> ApiResult<Option<u64>> {
        if self.store.dialect != Dialect::Swift || self.has_versions {
            return Ok(None);
        }
        let response =
            self.store.send(&|| ApiRequest::object(Method::HEAD, &self.name, "")).await?;
        Ok(response.header("x-container-object-count").and_then(|count| count.parse().ok()))
    }

    /// R2 and Google Cloud Storage unpack an object with `Content-Encoding: gzip`, unless the request accepts gzip. Only
    /// the second request says so, because a proxy would then compress other objects.
    async fn send_for_stored_bytes(
        &self,
        request: &dyn Fn() -> ApiRequest,
        size: Option<u64>,
    ) -> ApiResult<ApiResponse> {
        let response = self.store.send(request).await?;
        let has_other_size = size.is_some() && response.status == 200 && response.length() != size;
        let may_be_unpacked = response.etag().is_none_or(|etag| etag.starts_with("W/"))
            || response.header("x-goog-stored-content-encoding") == Some("gzip")
            || has_other_size;
        if self.store.dialect != Dialect::S3
            || !may_be_unpacked
            || response.header("content-encoding").is_some()
        {
            return Ok(response);
        }
        let packed = self.store.send(&|| request().header("accept-encoding", "gzip")).await?;
        let is_stored_form = packed.header("content-encoding").is_some()
            && packed.etag().is_some_and(|etag| !etag.starts_with("W/"));
        Ok(if is_stored_form { packed } else { response })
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

    /// Ceph lists a static large object with the MD5 of no data, and does not return its manifest. Gives such an entry
    /// the size and the ETag of its contents.
    pub async fn assemble(&self, version: &mut ListEntry) -> ApiResult<()> {
        if self.store.dialect != Dialect::Swift || version.etag != swift::EMPTY_MD5 {
            return Ok(());
        }
        let response = match self.store.send(&|| self.request(Method::HEAD, version)).await {
            Ok(response) => response,
            Err(error) if error.is_transient() => return Err(error),
            // The transfer reports this object.
            Err(_) => return Ok(()),
        };
        if swift::is_static_manifest(&response.headers) {
            version.size = response.length().unwrap_or(version.size);
            version.etag = response.etag().unwrap_or_default().to_owned();
            version.storage_class = swift::ASSEMBLED.to_owned();
        }
        Ok(())
    }

    /// Sends a GET or HEAD, and checks that the response is about the listed data.
    pub async fn read(&self, method: Method, version: &ListEntry) -> Result<ApiResponse, Failure> {
        let response = self.read_with(method, version, ("x-amz-checksum-mode", "ENABLED")).await?;
        // A listing has the size of a large object, and not of its manifest.
        let is_manifest = self.store.dialect == Dialect::Swift
            && swift::is_static_manifest(&response.headers)
            && !swift::is_assembled(version);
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
        let request = || {
            let request = self.request(method.clone(), version).header(name, value);
            if swift::is_assembled(version) { request } else { self.as_stored(request) }
        };
        let response = self.send_for_stored_bytes(&request, Some(version.size)).await?;
        // MinIO lists an encrypted folder with its MD5, but sends the sealed ETag.
        let modified = response.header("last-modified").and_then(http_time).map(seconds);
        let is_same_folder = version.key.ends_with('/')
            && (version.size, response.length()) == (0, Some(0))
            && modified == Some(seconds(version.modified_micros));
        if is_same_folder || response.etag().unwrap_or_default() == version.etag {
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
        if swift::is_assembled(version) {
            let mut headers = headers.clone();
            headers.remove("x-static-large-object");
            headers.remove("x-object-meta-static-large-object");
            return swift::attributes(&headers);
        }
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
                    let mut root = response.xml().await?;
                    if documents::remove_system_tags(&mut root) {
                        attributes.unknown.push("tags that begin with aws:".into());
                    }
                    attributes.description.tags = tags::from_xml(&root, tags::MAX_PER_OBJECT)?;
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
        let (headers, is_marker) = match self.send_for_stored_bytes(&request, None).await {
            Ok(response) => (response.headers, false),
            Err(error) if error.header("x-amz-delete-marker") == Some("true") => {
                (*error.headers, true)
            }
            Err(error) if error.is_not_found() => return Ok(None),
            Err(error) => return Err(error),
        };
        let header = |name| headers.get(name).and_then(|value| value.to_str().ok());
        let id = header("x-amz-version-id").or(header("x-object-version-id"));
        let mut current = ListEntry {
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
        };
        if headers.contains_key("x-object-meta-static-large-object") {
            self.assemble(&mut current).await?;
        }
        Ok(Some(current))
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
