//! The S3 protocol, with path-style addressing.

use crate::{
    DownloadStream, Error, FailureKind, ListingPage, ProviderDriver, ProviderFile, ProviderKey,
    ProviderSettings, UploadChecksum, UploadContent,
    api::{
        ApiClient, ApiErrorKind, ApiRequest, ApiResponse, EndpointConfig, ListEntry, ListMarker,
        ListQuery, Required,
    },
    download::range_header,
};
use async_trait::async_trait;
use futures::StreamExt;
use http::Method;
use http_body_util::BodyExt;
use parking_lot::Mutex;
use std::{ops::Range, sync::Arc};
use transport::Connect;

pub(crate) struct S3Driver {
    settings: ProviderSettings,
    connector: Arc<dyn Connect>,
    /// Created by the first login, so that a server starts without certificate authorities.
    api: Mutex<Option<ApiClient>>,
}

impl S3Driver {
    pub(crate) fn new(settings: ProviderSettings, connector: Arc<dyn Connect>) -> Self {
        Self { settings, connector, api: Mutex::default() }
    }

    fn new_client(&self) -> Result<ApiClient, Error> {
        let endpoint = EndpointConfig { url: self.settings.endpoint.clone(), ..Default::default() };
        let clock = || jiff::Timestamp::now().as_microsecond() as u64;
        let api = ApiClient::new(&endpoint, self.connector.clone(), Arc::new(clock))?;
        Ok(api.in_region(&self.settings.region))
    }

    fn api(&self) -> Result<ApiClient, Error> {
        self.api.lock().clone().ok_or_else(|| Error::new(FailureKind::Denied, "there is no key"))
    }

    fn request(&self, method: Method, name: &str) -> ApiRequest {
        ApiRequest::object(method, &self.settings.bucket, name)
    }

    async fn send(&self, request: ApiRequest) -> Result<ApiResponse, Error> {
        Ok(self.api()?.send(request).await?)
    }

    async fn listing(&self, query: ListQuery, marker: ListMarker) -> Result<ListingPage, Error> {
        let query = ListQuery { marker: (!marker.key.is_empty()).then_some(marker), ..query };
        let listed = self.api()?.list_with(&self.settings.bucket, &query, Required::Names).await;
        let page = listed.map_err(|error| match error.kind {
            // The response was complete, and retries would get the same one until the volume's lease expires.
            ApiErrorKind::Malformed => Error::new(FailureKind::Other, error.message),
            _ => error.into(),
        })?;
        let file = |entry: ListEntry| ProviderFile {
            name: entry.key,
            bytes: entry.size,
            version: entry.version_id,
            is_latest: query.versions && entry.is_latest,
        };
        Ok(ListingPage { files: page.entries.into_iter().map(file).collect(), next: page.next })
    }
}

#[async_trait]
impl ProviderDriver for S3Driver {
    fn new_checksum(&self) -> UploadChecksum {
        UploadChecksum::new(&ring::digest::SHA256)
    }

    async fn log_in(&self, key: ProviderKey) -> Result<(), Error> {
        let api = self.api().or_else(|_| self.new_client())?;
        *self.api.lock() = Some(api.with_key(key));
        Ok(())
    }

    async fn put(&self, name: &str, upload: &UploadContent) -> Result<(), Error> {
        let body = StreamExt::boxed((upload.open)().into_data_stream());
        let request = self.request(Method::PUT, name).stream(upload.bytes, body);
        let request = request.sha256(upload.checksum.clone().finish().as_ref());
        self.send(request).await.map(drop)
    }

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<DownloadStream, Error> {
        let mut request = self.request(Method::GET, name);
        if let Some(range) = &range {
            request = request.header("range", &range_header(range));
        }
        DownloadStream::new(self.send(request).await?, range.as_ref())
    }

    async fn head(&self, name: &str) -> Result<u64, Error> {
        self.send(self.request(Method::HEAD, name)).await?.length().ok_or_else(Error::malformed)
    }

    async fn copy(&self, from: &str, to: &str) -> Result<(), Error> {
        let source = format!("/{}/{from}", self.settings.bucket);
        let request = self.request(Method::PUT, to).header("x-amz-copy-source", &source);
        // A copy can fail within a 200 response.
        let result = self.send(request).await?.xml().await;
        if result.is_ok_and(|result| result.required("ETag").is_ok()) {
            return Ok(());
        }
        Err(Error::transient("the provider started a copy, but did not complete it"))
    }

    async fn list(
        &self,
        prefix: &str,
        after: &str,
        limit: usize,
        marker: ListMarker,
    ) -> Result<ListingPage, Error> {
        let query = ListQuery {
            prefix: prefix.to_owned(),
            start_after: after.to_owned(),
            limit: Some(limit as u32),
            ..ListQuery::default()
        };
        self.listing(query, marker).await
    }

    async fn versions(&self, prefix: &str, marker: ListMarker) -> Result<ListingPage, Error> {
        let query = ListQuery { versions: true, prefix: prefix.to_owned(), ..ListQuery::default() };
        self.listing(query, marker).await
    }

    async fn delete(&self, file: &ProviderFile) -> Result<(), Error> {
        let mut request = self.request(Method::DELETE, &file.name);
        if let Some(id) = &file.version {
            request = request.query("versionId", id);
        }
        self.send(request).await.map(drop)
    }
}
