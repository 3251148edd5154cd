//! Requests that the gateway sends itself, over HTTP or TLS. They follow no redirects.

use boxed::boxed;
use bytes::Bytes;
use http::{HeaderMap, Method, Request, Response, StatusCode, Uri};
use provider::{
    ProviderBody,
    api::{ApiErrorKind, Endpoint, Internet, Network},
};
use std::{fmt, path::PathBuf, sync::Arc, time::Duration};
use tokio::time::timeout;
use transport::{BoxError, Connect};

/// The timeout of one request, including the connect.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The largest body that `fetch` returns.
const MAX_FETCHED_BYTES: usize = 1 << 20;

/// A webhook's response body is read only to keep the connection, and only within these limits.
const MAX_RESPONSE_BYTES: usize = 64 * 1024;
const BODY_TIMEOUT: Duration = Duration::from_secs(1);

/// The network for connecting to webhooks, remotes, OIDC providers and Vaults: a real or a simulated one. The default
/// is TCP without a proxy.
#[derive(Clone)]
pub struct OutboundNetwork(Network);

impl OutboundNetwork {
    /// Uses `connector` for its connections.
    pub fn new(connector: Arc<dyn Connect>) -> Self {
        Self(Network::new(connector, None))
    }

    pub(crate) fn connector(&self) -> Arc<dyn Connect> {
        self.0.connector()
    }

    /// The same network, trusting only the certificates in `ca_file` if there is one.
    pub(crate) fn trusting(&self, ca_file: Option<PathBuf>) -> Self {
        Self(Network::new(self.connector(), ca_file))
    }

    /// Sends a request once, on a new connection, and returns the response's body. Errors do not quote the request.
    #[boxed]
    pub(crate) async fn fetch(
        &self,
        method: Method,
        url: &Uri,
        headers: HeaderMap,
        body: Bytes,
    ) -> Result<(StatusCode, Bytes), BoxError> {
        let response = self.fetch_response(method, url, headers, body).await?;
        Ok((response.status(), response.into_body()))
    }

    /// Like [`Self::fetch`], with the response's headers.
    #[boxed]
    pub(crate) async fn fetch_response(
        &self,
        method: Method,
        url: &Uri,
        headers: HeaderMap,
        body: Bytes,
    ) -> Result<Response<Bytes>, BoxError> {
        let endpoint = self.0.endpoint(url)?;
        with_timeout(async {
            let received = endpoint.send(new_request(method, url, headers, body)).await?;
            let mut response = Response::new(Bytes::new());
            *response.status_mut() = received.status;
            *response.headers_mut() = received.headers.clone();
            *response.body_mut() = received.collect(MAX_FETCHED_BYTES).await?;
            Ok(response)
        })
        .await
    }
}

impl Default for OutboundNetwork {
    fn default() -> Self {
        Self::new(Arc::new(Internet::default()))
    }
}

impl fmt::Debug for OutboundNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OutboundNetwork(..)")
    }
}

fn new_request(
    method: Method,
    url: &Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Request<ProviderBody> {
    let mut request = Request::new(provider::full_body(body));
    *request.method_mut() = method;
    *request.uri_mut() = url.clone();
    *request.headers_mut() = headers;
    request
}

async fn with_timeout<T>(work: impl Future<Output = Result<T, BoxError>>) -> Result<T, BoxError> {
    let timed_out = |_| format!("no response within {} s", REQUEST_TIMEOUT.as_secs());
    timeout(REQUEST_TIMEOUT, work).await.map_err(timed_out)?
}

/// A URL, with the keep-alive connection of the last request.
pub struct HttpEndpoint<'a> {
    outbound: &'a OutboundNetwork,
    url: &'a Uri,
    /// The server, once it has responded.
    server: Option<Arc<Endpoint>>,
}

impl<'a> HttpEndpoint<'a> {
    /// An endpoint that connects when it is first used.
    pub fn new(outbound: &'a OutboundNetwork, url: &'a Uri) -> Self {
        Self { outbound, url, server: None }
    }

    /// Posts a body, which may arrive twice. Errors do not quote the URL: it may hold a token.
    pub async fn post(&mut self, headers: HeaderMap, body: Bytes) -> Result<StatusCode, BoxError> {
        with_timeout(Box::pin(self.send(headers, body))).await
    }

    async fn send(&mut self, headers: HeaderMap, body: Bytes) -> Result<StatusCode, BoxError> {
        loop {
            let (server, has_responded) = match self.server.take() {
                Some(server) => (server, true),
                None => (self.outbound.0.endpoint(self.url)?, false),
            };
            let request = new_request(Method::POST, self.url, headers.clone(), body.clone());
            let response = match server.clone().send(request).await {
                // The server may have closed the idle connection.
                Err(error) if has_responded && error.kind == ApiErrorKind::Interrupted => continue,
                sent => sent?,
            };
            let status = response.status;
            let _ = timeout(BODY_TIMEOUT, response.collect(MAX_RESPONSE_BYTES)).await;
            self.server = Some(server);
            return Ok(status);
        }
    }
}
