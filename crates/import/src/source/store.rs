//! The connection to a store, and its list of buckets.

use super::swift;
use crate::{
    config::SourceLogin,
    error::{self, RETRIES},
};
use http::Method;
use provider::api::{
    ApiClient, ApiError, ApiRequest, ApiResponse, ApiResult, EndpointConfig, ListPage, ListQuery,
    MAX_XML_BYTES,
};
use std::{sync::Arc, time::UNIX_EPOCH};

/// AWS's limit of buckets in an account.
const MAX_BUCKETS: usize = 1_000_000;

/// The owner of all buckets at MinIO.
const MINIO_OWNER: &str = "02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4";

/// The kind of a store. Its number is part of the identity of a source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    S3,
    /// S3, with metadata in listings and an admin API.
    Minio,
    Swift,
}

/// A client that retries its requests, which must therefore be idempotent.
#[derive(Clone)]
pub struct Store {
    pub api: ApiClient,
    pub dialect: Dialect,
    /// The store's time at the first request, in microseconds since 1970.
    pub connected: u64,
    token: Option<Arc<str>>,
}

impl Store {
    /// A client without credentials.
    pub fn anonymous(endpoint: &EndpointConfig) -> ApiResult<Self> {
        let clock = || UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64;
        let api = ApiClient::new(endpoint, Arc::new(transport::TcpConnector), Arc::new(clock))?;
        Ok(Self { api, dialect: Dialect::S3, connected: clock(), token: None })
    }

    /// Checks the credentials, and finds out the region and the dialect.
    pub async fn connect(
        endpoint: &EndpointConfig,
        login: &SourceLogin,
        region: &str,
    ) -> ApiResult<Self> {
        let mut store = Self::anonymous(endpoint)?;
        match login {
            SourceLogin::S3(key) => store.api = store.api.with_key(key.clone()).in_region(region),
            SourceLogin::Swift(token) => {
                return Ok(Self {
                    dialect: Dialect::Swift,
                    token: Some(token.as_str().into()),
                    ..store
                });
            }
        }
        let (headers, root) =
            match store.send_in_any_region(&|| ApiRequest::new(Method::GET, "/")).await {
                Ok(response) => (response.headers.clone(), response.xml().await?),
                // The key may be limited to some buckets.
                Err(error) if error.code == "AccessDenied" => (*error.headers, Default::default()),
                Err(error) => return Err(error),
            };
        // A proxy may replace the header.
        if headers.get("server").is_some_and(|name| name.as_bytes().starts_with(b"MinIO"))
            || root.all("Owner").flat_map(|owner| owner.all("ID")).any(|id| id.text == MINIO_OWNER)
        {
            store.dialect = Dialect::Minio;
        }
        store.connected = headers
            .get("date")
            .and_then(|date| http_time(date.to_str().ok()?))
            .unwrap_or(store.connected);
        Ok(store)
    }

    /// Sends a request. If the error names a region, switches to it and sends the request again.
    pub async fn send_in_any_region(
        &mut self,
        request: &dyn Fn() -> ApiRequest,
    ) -> ApiResult<ApiResponse> {
        let error = match self.send(request).await {
            Err(error) if error.status == 400 => error,
            other => return other,
        };
        let Some(region) = error.header("x-amz-bucket-region") else { return Err(error) };
        self.api = self.api.clone().in_region(region);
        self.send(request).await
    }

    pub async fn send(&self, request: &dyn Fn() -> ApiRequest) -> ApiResult<ApiResponse> {
        retried(async || self.api.send(self.with_token(request())).await).await
    }

    /// The whole body of a response.
    pub async fn fetch(
        &self,
        request: &dyn Fn() -> ApiRequest,
        max_bytes: usize,
    ) -> ApiResult<bytes::Bytes> {
        retried(async || self.api.send(self.with_token(request())).await?.collect(max_bytes).await)
            .await
    }

    fn with_token(&self, request: ApiRequest) -> ApiRequest {
        match &self.token {
            // Without `x-newest`, Swift answers from any replica, which may be stale.
            Some(token) => request.header("x-auth-token", token).header("x-newest", "true"),
            None => request,
        }
    }

    /// A page of a bucket's listing. The null version has no id.
    pub async fn list(&self, bucket: &str, query: &ListQuery) -> ApiResult<ListPage> {
        let mut page = match self.dialect {
            Dialect::Swift => swift::parse_listing(
                &self.fetch(&|| swift::list(bucket, query), MAX_XML_BYTES).await?,
            )?,
            _ => retried(async || self.api.list(bucket, query).await).await?,
        };
        for entry in &mut page.entries {
            entry.version_id.take_if(|id| id == "null" || id.is_empty());
        }
        Ok(page)
    }

    pub async fn buckets(&self) -> ApiResult<Vec<String>> {
        let (mut names, mut marker) = (Vec::new(), String::new());
        loop {
            let (page, next) = self.bucket_page(&marker).await?;
            names.extend(page);
            if next.is_empty() {
                return Ok(names);
            }
            if next == marker || names.len() > MAX_BUCKETS {
                return Err(ApiError::malformed("the list of buckets does not end"));
            }
            marker = next;
        }
    }

    async fn bucket_page(&self, marker: &str) -> ApiResult<(Vec<String>, String)> {
        if self.dialect == Dialect::Swift {
            let names = swift::parse_containers(
                &self.fetch(&|| swift::page("", marker), MAX_XML_BYTES).await?,
            )?;
            let last = names.last().cloned().unwrap_or_default();
            return Ok((names, last));
        }
        let request = || match marker {
            "" => ApiRequest::new(Method::GET, "/"),
            _ => ApiRequest::new(Method::GET, "/").query("continuation-token", marker),
        };
        let root = self.send(&request).await?.xml().await?;
        let mut names = Vec::new();
        for bucket in root.required("Buckets")?.all("Bucket") {
            names.push(bucket.required_text("Name")?.to_owned());
        }
        Ok((names, root.text_of("ContinuationToken")?.unwrap_or_default().to_owned()))
    }
}

async fn retried<T>(attempt: impl AsyncFn() -> ApiResult<T>) -> ApiResult<T> {
    for retry in 0..RETRIES {
        match attempt().await {
            Err(error) if error.is_transient() => error::pause(retry).await,
            other => return other,
        }
    }
    attempt().await
}

/// Parses the time of a header into microseconds since 1970.
pub fn http_time(text: &str) -> Option<u64> {
    Some(httpdate::parse_http_date(text).ok()?.duration_since(UNIX_EPOCH).ok()?.as_micros() as u64)
}
