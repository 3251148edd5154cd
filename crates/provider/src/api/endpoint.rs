//! A server's address, and the connections to it.

use super::{
    error::{ApiError, ApiErrorKind, ApiResult},
    proxy, rejection,
    response::{ApiResponse, HttpBody, ResponseBody},
    trust,
};
use crate::{ProviderBody, settings::is_safe};
use boxed::boxed;
use http::{HeaderValue, Request, StatusCode, Uri, header};
use hyper::{
    body::Body,
    client::conn::http1::{self, SendRequest},
};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use std::{io, path::PathBuf, sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};
use tokio_rustls::{
    TlsConnector,
    rustls::{self, InvalidMessage, pki_types::ServerName},
};
use tokio_util::task::AbortOnDropHandle;
use transport::{BoxIo, Connect, Renewable};

/// A replica recognises a source of release 0.5 or older by the missing version.
const USER_AGENT: &str = concat!("cairn/", env!("CARGO_PKG_VERSION"));

/// Providers close idle connections after 20 s.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// By default, a response may make no progress for this long.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The timeout for connecting, including the tunnel through a proxy and the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// An object's 2 KiB of metadata can be hundreds of headers; hyper accepts 100 by default.
const MAX_HEADERS: usize = 1200;

/// Where a server is, and whom to trust.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EndpointConfig {
    /// `https://HOST[:PORT][/PATH]`.
    pub url: String,
    /// The trusted certificate authorities, in PEM. By default, the system's or those in `SSL_CERT_FILE`.
    pub ca_file: Option<PathBuf>,
    /// Whether `http://` is allowed to other hosts than this one.
    pub allow_http: bool,
}

impl EndpointConfig {
    /// Rejects an invalid URL, and plain HTTP unless it is allowed.
    pub fn check(&self) -> ApiResult<()> {
        self.uri().map(drop)
    }

    /// Errors do not quote the URL: it may contain a password.
    pub(super) fn uri(&self) -> ApiResult<Uri> {
        let uri = self.url.parse().ok().filter(|uri: &Uri| {
            let host = uri.host().unwrap_or_default();
            let authority = uri.port().map_or(host.to_owned(), |port| format!("{host}:{port}"));
            matches!(uri.scheme_str(), Some("http" | "https"))
                && !host.is_empty()
                && uri.authority().is_some_and(|given| given.as_str() == authority)
                && uri.query().is_none()
        });
        match uri {
            Some(uri) if self.allow_http || is_safe(&uri) => Ok(uri),
            Some(_) => {
                Err(ApiError::invalid("http:// is allowed only for localhost: use https://"))
            }
            None => Err(ApiError::invalid(
                "a URL must be like https://HOST:PORT, without a user or a query",
            )),
        }
    }
}

/// An HTTP/1.1 connection. Dropping it closes it, even during a request.
pub(super) struct Connection {
    pub(super) sender: SendRequest<ProviderBody>,
    _driver: AbortOnDropHandle<hyper::Result<()>>,
}

/// A network, and the certificates to trust in it. Clones share the certificates, which are loaded on first use, and
/// again for a new connection if their files have changed.
#[derive(Clone)]
pub struct Network {
    connector: Arc<dyn Connect>,
    tls: Renewable<TlsConnector>,
}

impl Network {
    /// Trusts only the certificates in `ca_file`; by default the system's, or those in `SSL_CERT_FILE`.
    pub fn new(connector: Arc<dyn Connect>, ca_file: Option<PathBuf>) -> Self {
        Self { connector, tls: trust::renewable(ca_file) }
    }

    /// Trusts only the certificates in `pem`.
    pub(super) fn trusting(connector: Arc<dyn Connect>, pem: &str) -> ApiResult<Self> {
        Ok(Self { connector, tls: Renewable::fixed(trust::connector_for_pem(pem)?) })
    }

    pub fn connector(&self) -> Arc<dyn Connect> {
        self.connector.clone()
    }

    /// The server of a URL, without a connection yet.
    pub fn endpoint(&self, url: &Uri) -> ApiResult<Arc<Endpoint>> {
        let proxy = match self.connector.proxy(url) {
            Some(text) => {
                let (url, authorization) = proxy::parse_url(text)?;
                // `ca_file` is for the server alone.
                let server = Self::new(self.connector(), None).server(&url)?;
                Some(Proxy { server, authorization })
            }
            None => None,
        };
        Ok(Arc::new(Endpoint {
            base_path: url.path().trim_end_matches('/').to_owned(),
            server: self.server(url)?,
            proxy,
            connector: self.connector(),
            idle: Mutex::default(),
        }))
    }

    fn server(&self, url: &Uri) -> ApiResult<Server> {
        let host = url.host().ok_or_else(|| ApiError::invalid("the URL has no host"))?;
        let uses_tls = url.scheme_str() != Some("http");
        let default_port = if uses_tls { 443 } else { 80 };
        let port = url.port_u16().unwrap_or(default_port);
        let address = format!("{host}:{port}");
        Ok(Server {
            host: if port == default_port { host.to_owned() } else { address.clone() },
            address,
            tls: uses_tls.then(|| self.tls_for(host)).transpose()?,
        })
    }

    fn tls_for(&self, host: &str) -> ApiResult<(Renewable<TlsConnector>, ServerName<'static>)> {
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
        let name =
            name.map_err(|_| ApiError::invalid(format!("{host} is not a valid host name")))?;
        if self.tls.loaded().is_none() {
            self.tls.read().map_err(ApiError::invalid)?;
        }
        Ok((self.tls.clone(), name))
    }
}

/// A server or a proxy.
struct Server {
    /// The value of the `Host` header.
    host: String,
    address: String,
    tls: Option<(Renewable<TlsConnector>, ServerName<'static>)>,
}

struct Proxy {
    server: Server,
    authorization: Option<HeaderValue>,
}

/// A server, with its idle connections. Every request that leaves the cluster passes through one.
pub struct Endpoint {
    /// The URL's path, without a final slash.
    pub(super) base_path: String,
    server: Server,
    proxy: Option<Proxy>,
    connector: Arc<dyn Connect>,
    /// The most recently used last. There are never more than there were concurrent requests.
    idle: Mutex<Vec<(Instant, Connection)>>,
}

impl Endpoint {
    /// The value of the `Host` header.
    pub(super) fn host(&self) -> &str {
        &self.server.host
    }

    /// Sends a request once, and returns the response with any status. Of the request's URL, only the path and the
    /// query count, and no error quotes them. The caller limits the wait for the response's head.
    #[boxed]
    pub async fn send(self: Arc<Self>, request: Request<ProviderBody>) -> ApiResult<ApiResponse> {
        let mut request = self.address(request).map_err(ApiError::unbuildable)?;
        let has_body = !request.body().is_end_stream();
        let (response, connection) = loop {
            let (mut connection, was_idle) = match self.take_idle() {
                Some(connection) => (connection, true),
                None => (self.connect().await?, false),
            };
            if connection.sender.ready().await.is_err() && was_idle {
                continue;
            }
            match connection.sender.try_send_request(request).await {
                Ok(response) => break (response, connection),
                Err(mut error) => match error.take_message() {
                    Some(unsent) if was_idle => request = unsent,
                    _ => return Err(ApiError::interrupted(error.into_error())),
                },
            }
        };
        let (head, incoming) = response.into_parts();
        if let Some(proxy) = self.forwarding_proxy()
            && head.status == StatusCode::PROXY_AUTHENTICATION_REQUIRED
        {
            return Err(proxy::refusal(&proxy.server.address, &self.server.address, 407));
        }
        // A server may reject a request without reading its body.
        let is_reusable = head.status.is_success() || !has_body;
        let body = ResponseBody::Http(HttpBody {
            incoming,
            has_ended: false,
            stall_timeout: STALL_TIMEOUT,
            connection: Some(connection),
            owner: is_reusable.then_some(self),
        });
        Ok(ApiResponse { status: head.status, headers: head.headers, body })
    }

    /// The proxy, if it gets the requests themselves. Plain HTTP takes no tunnel, because most proxies allow tunnels
    /// only to port 443.
    fn forwarding_proxy(&self) -> Option<&Proxy> {
        if self.server.tls.is_some() { None } else { self.proxy.as_ref() }
    }

    /// Gives a request the target and the headers that the other end of the connection expects.
    fn address(&self, request: Request<ProviderBody>) -> http::Result<Request<ProviderBody>> {
        let (mut head, body) = request.into_parts();
        let mut target = String::new();
        if let Some(proxy) = self.forwarding_proxy() {
            target = format!("http://{}", self.host());
            if let Some(authorization) = &proxy.authorization {
                head.headers.insert(header::PROXY_AUTHORIZATION, authorization.clone());
            }
        }
        target += head.uri.path();
        if let Some(query) = head.uri.query() {
            target.extend(["?", query]);
        }
        head.uri = target.parse()?;
        head.headers.insert(header::HOST, self.host().parse()?);
        // Firewalls in front of providers reject requests without one.
        head.headers.insert(header::USER_AGENT, HeaderValue::from_static(USER_AGENT));
        Ok(Request::from_parts(head, body))
    }

    /// An idle connection. The server may have closed it.
    fn take_idle(&self) -> Option<Connection> {
        let mut idle = self.idle.lock();
        let expired = idle.partition_point(|(since, _)| since.elapsed() > IDLE_TIMEOUT);
        idle.drain(..expired);
        idle.pop().map(|(_, connection)| connection)
    }

    pub(super) fn keep_idle(&self, connection: Connection) {
        self.idle.lock().push((Instant::now(), connection));
    }

    async fn connect(&self) -> ApiResult<Connection> {
        let opened = timeout(CONNECT_TIMEOUT, self.open()).await;
        opened.map_err(|_| self.explain(&io::ErrorKind::TimedOut.into()))?
    }

    async fn open(&self) -> ApiResult<Connection> {
        let io = match &self.proxy {
            Some(proxy) => self.open_proxy(proxy).await?,
            None => {
                let connected = self.connector.connect(&self.server.address).await;
                connected.map_err(|error| self.explain(&error))?
            }
        };
        let io = self.server.secure(io).await.map_err(|error| self.explain(&error))?;
        let mut builder = http1::Builder::new();
        let handshake = builder.max_headers(MAX_HEADERS).handshake(TokioIo::new(io)).await;
        let (sender, driver) = handshake.map_err(|error| self.explain(&io::Error::other(error)))?;
        Ok(Connection { sender, _driver: AbortOnDropHandle::new(tokio::spawn(driver)) })
    }

    /// Connects to the proxy, and for a server with TLS opens a tunnel.
    async fn open_proxy(&self, proxy: &Proxy) -> ApiResult<BoxIo> {
        let address = &self.server.address;
        let failed = |error| explain(&format!("the proxy {}", proxy.server.address), &error);
        let io = self.connector.connect(&proxy.server.address).await.map_err(failed)?;
        let mut io = proxy.server.secure(io).await.map_err(failed)?;
        if self.server.tls.is_none() {
            return Ok(io);
        }
        let status = proxy::request_tunnel(&mut io, address, proxy.authorization.as_ref()).await;
        match status.map_err(failed)? {
            200..300 => Ok(io),
            status => Err(proxy::refusal(&proxy.server.address, address, status)),
        }
    }

    fn explain(&self, error: &io::Error) -> ApiError {
        let address = &self.server.address;
        match &self.proxy {
            Some(proxy) => {
                explain(&format!("{address} (behind the proxy {})", proxy.server.address), error)
            }
            None => explain(address, error),
        }
    }
}

impl Server {
    /// Starts TLS, if the server uses it.
    async fn secure(&self, io: BoxIo) -> io::Result<BoxIo> {
        let Some((tls, name)) = &self.tls else { return Ok(io) };
        let tls = tls.current().await.map_err(io::Error::other)?;
        Ok(Box::new(tls.connect(name.clone(), io).await?))
    }
}

fn explain(server: &str, error: &io::Error) -> ApiError {
    match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(why)) => {
            let kind = match rejection::ChainProblem::of(why) {
                Some(_) => super::ApiErrorKind::Untrusted,
                None => super::ApiErrorKind::Invalid,
            };
            ApiError::new(kind, rejection::explain(server, why))
        }
        Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            ApiError::invalid(format!(
                "{server} does not use TLS: correct the port, or use http://"
            ))
        }
        _ => {
            let problem = transport::connection_problem(error);
            ApiError::new(
                ApiErrorKind::Unreachable,
                format!("cannot connect to {server}: {problem}"),
            )
        }
    }
}
