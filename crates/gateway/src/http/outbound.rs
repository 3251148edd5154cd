//! Requests that the gateway sends itself, over HTTP or TLS. They follow no redirects.

use crate::http::tls;
use boxed::boxed;
use bytes::Bytes;
use http::{HeaderMap, Method, Request, Response, StatusCode, Uri, header};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use std::{fmt, io, path::PathBuf, sync::Arc, time::Duration};
use tokio::{sync::OnceCell, time::timeout};
use tokio_rustls::{
    TlsConnector,
    rustls::{self, InvalidMessage, pki_types::ServerName},
};
use tokio_util::task::AbortOnDropHandle;
use transport::{BoxError, Connect, TcpConnector};

/// The timeout of one request, including the connect.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The largest body that `fetch` returns.
const MAX_FETCHED_BYTES: usize = 1 << 20;

/// A webhook's response body is read only to keep the connection, and only within these limits.
const MAX_RESPONSE_BYTES: usize = 64 * 1024;
const BODY_TIMEOUT: Duration = Duration::from_secs(1);

/// The network for connecting to webhooks, remotes, OIDC providers and Vaults: TCP, or a simulated one.
#[derive(Clone)]
pub struct OutboundNetwork {
    connector: Arc<dyn Connect>,
    ca_file: Option<PathBuf>,
    /// The root certificates are loaded on first use.
    tls: Arc<OnceCell<TlsConnector>>,
}

impl OutboundNetwork {
    /// Uses `connector` for its connections.
    pub fn new(connector: Arc<dyn Connect>) -> Self {
        Self { connector, ca_file: None, tls: Arc::default() }
    }

    pub(crate) fn connector(&self) -> Arc<dyn Connect> {
        self.connector.clone()
    }

    /// The same network, trusting only the certificates in `ca_file` if there is one.
    pub(crate) fn trusting(&self, ca_file: Option<PathBuf>) -> Self {
        Self { ca_file, ..Self::new(self.connector.clone()) }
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
        let request = new_request(method, url, headers, body)?;
        with_timeout(async {
            let mut connection = self.connect(url).await?;
            let (head, body) = connection.sender.send_request(request).await?.into_parts();
            let body = Limited::new(body, MAX_FETCHED_BYTES).collect().await?.to_bytes();
            Ok(Response::from_parts(head, body))
        })
        .await
    }

    async fn connect(&self, url: &Uri) -> Result<OutboundConnection, BoxError> {
        let host = url.host().ok_or("the URL has no host")?;
        let uses_tls = url.scheme_str() != Some("http");
        let port = url.port_u16().unwrap_or(if uses_tls { 443 } else { 80 });
        let mut io = self.connector.connect(&format!("{host}:{port}")).await?;
        if uses_tls {
            let load = || async { tls::connector(self.ca_file.as_deref()) };
            let tls = self.tls.get_or_try_init(load).await?;
            let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned())?;
            io = Box::new(tls.connect(name, io).await.map_err(explain_handshake)?);
        }
        let (sender, driver) = http1::handshake(TokioIo::new(io)).await?;
        Ok(OutboundConnection { sender, _driver: AbortOnDropHandle::new(tokio::spawn(driver)) })
    }
}

impl Default for OutboundNetwork {
    fn default() -> Self {
        Self::new(Arc::new(TcpConnector))
    }
}

impl fmt::Debug for OutboundNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OutboundNetwork(..)")
    }
}

fn explain_handshake(error: io::Error) -> BoxError {
    match error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>()) {
        Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            "the server does not use TLS at this port: correct the port, or use http://".into()
        }
        _ => error.into(),
    }
}

fn new_request(
    method: Method,
    url: &Uri,
    headers: HeaderMap,
    body: Bytes,
) -> http::Result<Request<Full<Bytes>>> {
    let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
    let mut request = Request::builder()
        .method(method)
        .uri(format!("{}{query}", url.path()))
        .header(header::HOST, url.authority().map_or("", |authority| authority.as_str()))
        // Firewalls in front of providers reject requests without one.
        .header(header::USER_AGENT, "cairn")
        .body(Full::new(body))?;
    request.headers_mut().extend(headers);
    Ok(request)
}

async fn with_timeout<T>(work: impl Future<Output = Result<T, BoxError>>) -> Result<T, BoxError> {
    let timed_out = |_| format!("no response within {} s", REQUEST_TIMEOUT.as_secs());
    timeout(REQUEST_TIMEOUT, work).await.map_err(timed_out)?
}

struct OutboundConnection {
    sender: SendRequest<Full<Bytes>>,
    _driver: AbortOnDropHandle<hyper::Result<()>>,
}

/// A URL, with the keep-alive connection of the last request.
pub struct HttpEndpoint<'a> {
    outbound: &'a OutboundNetwork,
    url: &'a Uri,
    idle_connection: Option<OutboundConnection>,
}

impl<'a> HttpEndpoint<'a> {
    /// An endpoint that connects when it is first used.
    pub fn new(outbound: &'a OutboundNetwork, url: &'a Uri) -> Self {
        Self { outbound, url, idle_connection: None }
    }

    /// Posts a body, which may arrive twice. Errors do not quote the URL: it may hold a token.
    pub async fn post(&mut self, headers: HeaderMap, body: Bytes) -> Result<StatusCode, BoxError> {
        let request = new_request(Method::POST, self.url, headers, body)?;
        with_timeout(Box::pin(self.send(request))).await
    }

    async fn send(&mut self, request: Request<Full<Bytes>>) -> Result<StatusCode, BoxError> {
        // The server may have closed the idle connection.
        if let Some(open) = self.idle_connection.take()
            && let Ok(status) = self.exchange(open, request.clone()).await
        {
            return Ok(status);
        }
        let new = self.outbound.connect(self.url).await?;
        Ok(self.exchange(new, request).await?)
    }

    async fn exchange(
        &mut self,
        mut connection: OutboundConnection,
        request: Request<Full<Bytes>>,
    ) -> hyper::Result<StatusCode> {
        connection.sender.ready().await?;
        let (head, body) = connection.sender.send_request(request).await?.into_parts();
        let body = timeout(BODY_TIMEOUT, Limited::new(body, MAX_RESPONSE_BYTES).collect()).await;
        self.idle_connection = matches!(body, Ok(Ok(_))).then_some(connection);
        Ok(head.status)
    }
}
