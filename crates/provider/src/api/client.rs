//! Signs and sends requests.

use super::{
    endpoint::{Endpoint, EndpointConfig, Network, STALL_TIMEOUT},
    error::{ApiError, ApiErrorKind, ApiResult},
    listing::{ListPage, ListQuery, Required, parse_page},
    request::{ApiRequest, Progress, SharedProgress},
    response::{ApiResponse, MAX_XML_BYTES, ResponseBody},
    throttle::Throttle,
};
use crate::{ProviderBody, ProviderKey, signature};
use boxed::boxed;
use http::Request;
use model::Clock;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, timeout_at};
use transport::Connect;

/// A client for one server. Clones share its connections.
#[derive(Clone)]
pub struct ApiClient {
    endpoint: Arc<Endpoint>,
    clock: Clock,
    key: Option<Arc<ProviderKey>>,
    region: Arc<str>,
    stall_timeout: Duration,
    throttle: Option<Arc<dyn Throttle>>,
    header: Option<(&'static str, &'static str)>,
}

impl ApiClient {
    /// A client that does not sign its requests. It connects when it is first used.
    pub fn new(
        endpoint: &EndpointConfig,
        connector: Arc<dyn Connect>,
        clock: Clock,
    ) -> ApiResult<Self> {
        Self::in_network(&Network::new(connector, endpoint.ca_file.clone()), endpoint, clock)
    }

    /// Like [`Self::new`], but trusts only the certificates in `pem`.
    pub fn trusting(
        endpoint: &EndpointConfig,
        pem: &str,
        connector: Arc<dyn Connect>,
        clock: Clock,
    ) -> ApiResult<Self> {
        Self::in_network(&Network::trusting(connector, pem)?, endpoint, clock)
    }

    fn in_network(network: &Network, endpoint: &EndpointConfig, clock: Clock) -> ApiResult<Self> {
        let endpoint = network.endpoint(&endpoint.uri()?)?;
        Ok(Self {
            endpoint,
            clock,
            key: None,
            region: "us-east-1".into(),
            stall_timeout: STALL_TIMEOUT,
            throttle: None,
            header: None,
        })
    }

    /// Signs requests with `key`.
    pub fn with_key(self, key: ProviderKey) -> Self {
        Self { key: Some(Arc::new(key)), ..self }
    }

    /// Signs requests for `region`; by default for `us-east-1`.
    pub fn in_region(self, region: &str) -> Self {
        Self { region: region.into(), ..self }
    }

    /// Gives up on a request or a response after this time without progress; by default after a minute.
    pub fn with_stall_timeout(self, stall_timeout: Duration) -> Self {
        Self { stall_timeout, ..self }
    }

    /// Limits the rate of the requests' bodies.
    pub fn with_throttle(self, throttle: Arc<dyn Throttle>) -> Self {
        Self { throttle: Some(throttle), ..self }
    }

    /// Sends this header with every request.
    pub fn with_header(self, name: &'static str, value: &'static str) -> Self {
        Self { header: Some((name, value)), ..self }
    }

    /// Sends a request once. Any status other than success is an error.
    #[boxed]
    pub async fn send(&self, request: ApiRequest) -> ApiResult<ApiResponse> {
        let request = match &self.throttle {
            Some(throttle) => request.throttled(throttle).await,
            None => request,
        };
        let progress = Arc::new(Mutex::new(Progress { at: Instant::now(), failure: None }));
        let request = self.sign(request, progress.clone()).map_err(ApiError::unbuildable)?;
        let deadline = || progress.lock().at + self.stall_timeout;
        let mut exchange = Box::pin(self.endpoint.clone().send(request));
        let outcome = loop {
            match timeout_at(deadline(), &mut exchange).await {
                Ok(outcome) => break outcome,
                Err(_) if deadline() <= Instant::now() => break Err(ApiError::stalled()),
                Err(_) => {}
            }
        };
        let failure = progress.lock().failure.take();
        if let Some(cause) = failure {
            return Err(ApiError::new(ApiErrorKind::Body, cause));
        }
        let mut response = outcome?;
        if let ResponseBody::Http(body) = &mut response.body {
            body.stall_timeout = self.stall_timeout;
        }
        if response.status.is_success() {
            return Ok(response);
        }
        let mut error = response.into_error().await;
        // The secret key is never sent, but a server may quote the token.
        let token = self.key.as_ref().and_then(|key| key.token.as_deref());
        if token.is_some_and(|token| error.message.contains(token.get(..16).unwrap_or(token))) {
            error.message.clear();
        }
        Err(error)
    }

    /// Reads one page of a bucket's listing.
    #[boxed]
    pub async fn list(&self, bucket: &str, query: &ListQuery) -> ApiResult<ListPage> {
        self.list_with(bucket, query, Required::Everything).await
    }

    pub(crate) async fn list_with(
        &self,
        bucket: &str,
        query: &ListQuery,
        required: Required,
    ) -> ApiResult<ListPage> {
        let response = self.send(query.request(bucket)).await?;
        let page = parse_page(&response.collect(MAX_XML_BYTES).await?, required)?;
        if page.next.is_some() && page.next == query.marker {
            return Err(ApiError::malformed("the listing does not advance"));
        }
        if !page.entries.iter().all(|entry| entry.key.starts_with(&query.prefix)) {
            return Err(ApiError::malformed("the listing ignores the prefix"));
        }
        Ok(page)
    }

    fn sign(
        &self,
        mut request: ApiRequest,
        progress: SharedProgress,
    ) -> http::Result<Request<ProviderBody>> {
        if let Some((name, value)) = self.header {
            request = request.header(name, value);
        }
        let (request, payload) = request.build(&self.endpoint, progress)?;
        let Some(key) = &self.key else { return Ok(request) };
        let now = jiff::Timestamp::from_microsecond((self.clock)() as i64).unwrap_or_default();
        signature::sign(request, &payload, key, &self.region, now)
    }
}
