//! The connection to a store, and its list of buckets.

use super::{drives, swift};
use crate::{
    config::{Config, SourceLogin},
    retry::{self, SourceAccess},
};
use http::Method;
use provider::ProviderKey;
use provider::api::{
    ApiClient, ApiError, ApiRequest, ApiResponse, ApiResult, EndpointConfig, ListPage, ListQuery,
    MAX_XML_BYTES,
};
use std::{rc::Rc, sync::Arc, time::UNIX_EPOCH};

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
    /// With these, `api` is not used.
    pub drives: Option<Arc<minio::Drives>>,
    /// `None` for the gateway, whose key is in `api` and does not change.
    access: Option<Rc<SourceAccess>>,
}

impl Store {
    /// A client without credentials.
    pub fn anonymous(endpoint: &EndpointConfig) -> ApiResult<Self> {
        let clock = || UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64;
        let api = ApiClient::new(
            endpoint,
            Arc::new(provider::api::Internet::from_environment()),
            Arc::new(clock),
        )?;
        Ok(Self { api, dialect: Dialect::S3, connected: clock(), drives: None, access: None })
    }

    /// Connects to the gateway, and checks the key.
    pub async fn gateway(endpoint: &EndpointConfig, key: ProviderKey) -> ApiResult<Self> {
        let store = Self::anonymous(endpoint)?;
        Self { api: store.api.with_key(key), ..store }.identified().await
    }

    /// Connects to the source. With S3, it checks the credentials.
    pub async fn source(config: &Config, access: Rc<SourceAccess>) -> ApiResult<Self> {
        if let SourceLogin::Drives { drives, .. } = &config.login {
            let drives = Some(drives.clone());
            return Ok(Self {
                dialect: Dialect::Minio,
                drives,
                ..Self::anonymous(&config.gateway)?
            });
        }
        let mut store = Self { access: Some(access), ..Self::anonymous(&config.source)? };
        if let SourceLogin::Swift(_) = config.login {
            return Ok(Self { dialect: Dialect::Swift, ..store });
        }
        store.api = store.api.in_region(&config.region);
        if config.requester_pays {
            store.api = store.api.with_header("x-amz-request-payer", "requester");
        }
        store.identified().await
    }

    /// Finds out the region, the dialect and the time.
    async fn identified(self) -> ApiResult<Self> {
        let mut store = self;
        let mut listed = store.send_in_any_region(&|| ApiRequest::new(Method::GET, "/")).await;
        if listed.as_ref().is_err_and(may_need_paging) {
            listed = store.send(&|| bucket_page_request("")).await.or(listed);
        }
        let (headers, root) = match listed {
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
        self.retried(async || self.send_once(request()).await).await
    }

    /// The whole body of a response.
    pub async fn fetch(
        &self,
        request: &dyn Fn() -> ApiRequest,
        max_bytes: usize,
    ) -> ApiResult<bytes::Bytes> {
        self.retried(async || self.send_once(request()).await?.collect(max_bytes).await).await
    }

    async fn retried<T>(&self, attempt: impl AsyncFn() -> ApiResult<T>) -> ApiResult<T> {
        match &self.access {
            Some(access) => access.retried(attempt).await,
            None => retry::retried(attempt).await,
        }
    }

    async fn send_once(&self, mut request: ApiRequest) -> ApiResult<ApiResponse> {
        if let Some(found) = &self.drives {
            return Box::pin(drives::answer(found.clone(), request)).await;
        }
        if self.dialect == Dialect::Swift
            && let Some(SourceLogin::Swift(token)) = self.login()
        {
            // Without `x-newest`, Swift answers from any replica, which may be stale.
            request = request.header("x-auth-token", &token).header("x-newest", "true");
        }
        let error = match self.signed_api().send(request).await {
            Err(error) if matches!(error.status, 400 | 403) && error.code.is_empty() => error,
            other => return other,
        };
        // The response to a HEAD has no error code. A GET shows whether temporary credentials have expired.
        if let Some(SourceLogin::S3(ProviderKey { token: Some(_), .. })) = self.login()
            && let Err(cause) = self.signed_api().send(ApiRequest::new(Method::GET, "/")).await
            && retry::is_expired(&cause)
        {
            return Err(cause);
        }
        Err(error)
    }

    fn signed_api(&self) -> ApiClient {
        match self.login() {
            Some(SourceLogin::S3(key)) => self.api.clone().with_key(key),
            _ => self.api.clone(),
        }
    }

    fn login(&self) -> Option<SourceLogin> {
        self.access.as_ref().map(|access| access.login())
    }

    /// A page of a bucket's listing. The null version has no id.
    pub async fn list(&self, bucket: &str, query: &ListQuery) -> ApiResult<ListPage> {
        let mut page = match self.dialect {
            Dialect::Swift => swift::parse_listing(
                &self.fetch(&|| swift::list(bucket, query), MAX_XML_BYTES).await?,
            )?,
            _ => self.retried(async || self.signed_api().list(bucket, query).await).await?,
        };
        if self.dialect == Dialect::Swift {
            page.entries.sort_by(|a, b| a.key.cmp(&b.key));
        }
        for entry in &mut page.entries {
            entry.version_id.take_if(|id| id == "null" || id.is_empty());
        }
        Ok(page)
    }

    pub async fn buckets(&self) -> ApiResult<Vec<String>> {
        if let Some(found) = &self.drives {
            return found.buckets().map_err(drives::unreadable);
        }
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
                &self.fetch(&|| swift::page("", marker, None), MAX_XML_BYTES).await?,
            )?;
            let last = names.last().cloned().unwrap_or_default();
            return Ok((names, last));
        }
        let request = || match marker {
            "" => ApiRequest::new(Method::GET, "/"),
            _ => bucket_page_request(marker),
        };
        let mut listed = self.send(&request).await;
        if marker.is_empty() && listed.as_ref().is_err_and(may_need_paging) {
            listed = self.send(&|| bucket_page_request("")).await.or(listed);
        }
        let root = listed?.xml().await?;
        let mut names = Vec::new();
        for bucket in root.required("Buckets")?.all("Bucket") {
            names.push(bucket.required_text("Name")?.to_owned());
        }
        Ok((names, root.text_of("ContinuationToken")?.unwrap_or_default().to_owned()))
    }
}

/// AWS rejects a ListBuckets without `max-buckets` if the account may have more than 10,000 buckets.
fn may_need_paging(error: &ApiError) -> bool {
    matches!(error.status, 400 | 403)
}

fn bucket_page_request(marker: &str) -> ApiRequest {
    let request = ApiRequest::new(Method::GET, "/").query("max-buckets", "10000");
    if marker.is_empty() { request } else { request.query("continuation-token", marker) }
}

/// Parses the time of a header into microseconds since 1970.
pub fn http_time(text: &str) -> Option<u64> {
    Some(httpdate::parse_http_date(text).ok()?.duration_since(UNIX_EPOCH).ok()?.as_micros() as u64)
}
