//! Signs and sends requests.

use super::{
    endpoint::{Endpoint, EndpointConfig},
    error::{ApiError, ApiErrorKind, ApiResult},
    listing::{ListPage, ListQuery, parse_listing},
    request::{ApiRequest, Progress, SharedProgress},
    response::{ApiResponse, MAX_XML_BYTES, ResponseBody},
};
use crate::{ProviderBody, ProviderKey, signature};
use boxed::boxed;
use http::Request;
use hyper::body::Body;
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
    header: Option<(&'static str, &'static str)>,
}

impl ApiClient {
    /// A client that does not sign its requests. It connects when it is first used.
    pub fn new(
        endpoint: &EndpointConfig,
        connector: Arc<dyn Connect>,
        clock: Clock,
    ) -> ApiResult<Self> {
        let endpoint = Arc::new(Endpoint::new(endpoint, connector)?);
        let stall_timeout = Duration::from_secs(60);
        Ok(Self {
            endpoint,
            clock,
            key: None,
            region: "us-east-1".into(),
            stall_timeout,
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

    /// Sends this header with every request.
    pub fn with_header(self, name: &'static str, value: &'static str) -> Self {
        Self { header: Some((name, value)), ..self }
    }

    /// Sends a request once. Any status other than success is an error.
    #[boxed]
    pub async fn send(&self, request: ApiRequest) -> ApiResult<ApiResponse> {
        let progress = Arc::new(Mutex::new(Progress { at: Instant::now(), failure: None }));
        let request = self.sign(request, progress.clone()).map_err(|error| {
            ApiError::new(ApiErrorKind::Invalid, format!("cannot build a request: {error}"))
        })?;
        let deadline = || progress.lock().at + self.stall_timeout;
        let mut exchange = Box::pin(self.exchange(request));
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
        let response = outcome?;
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
        let response = self.send(query.request(bucket)).await?;
        let page = parse_listing(&response.collect(MAX_XML_BYTES).await?)?;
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

    async fn exchange(&self, mut request: Request<ProviderBody>) -> ApiResult<ApiResponse> {
        let has_body = !request.body().is_end_stream();
        let (response, connection) = loop {
            let (mut connection, was_idle) = match self.endpoint.take_idle() {
                Some(connection) => (connection, true),
                None => (self.endpoint.connect().await?, false),
            };
            if connection.sender.ready().await.is_err() && was_idle {
                continue;
            }
            let sent = connection.sender.try_send_request(request).await;
            match sent {
                Ok(response) => break (response, connection),
                Err(mut error) => match error.take_message().filter(|_| was_idle) {
                    Some(unsent) => request = unsent,
                    None => return Err(ApiError::interrupted(error.into_error())),
                },
            }
        };
        let (head, incoming) = response.into_parts();
        // A server may reject a request without reading its body.
        let is_reusable = head.status.is_success() || !has_body;
        let body = ResponseBody {
            incoming,
            has_ended: false,
            stall_timeout: self.stall_timeout,
            connection: Some(connection),
            owner: is_reusable.then(|| self.endpoint.clone()),
        };
        Ok(ApiResponse { status: head.status, headers: head.headers, body })
    }
}
