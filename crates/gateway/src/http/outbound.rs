//! Requests that the gateway sends itself, over HTTP or TLS. They follow no redirects.

use crate::http::tls;
use bytes::Bytes;
use http::{HeaderMap, Request, StatusCode, Uri, header};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use std::{fmt, sync::Arc, time::Duration};
use tokio::{sync::OnceCell, time::timeout};
use tokio_rustls::{TlsConnector, rustls::pki_types::ServerName};
use tokio_util::task::AbortOnDropHandle;
use transport::{BoxError, Connect, TcpConnector};

/// The longest time for one request, connecting included.
const PATIENCE: Duration = Duration::from_secs(10);

/// The body of an answer is read only to keep the connection, and only within these bounds.
const MOST_ANSWER_BYTES: usize = 64 * 1024;
const BODY_PATIENCE: Duration = Duration::from_secs(1);

/// The network over which a gateway reaches webhooks: TCP, unless a simulation brings its own.
#[derive(Clone)]
pub struct Outbound {
    connector: Arc<dyn Connect>,
    /// The system's authorities are read when they are first needed.
    tls: Arc<OnceCell<TlsConnector>>,
}

impl Outbound {
    /// Makes its connections with `connector`.
    pub fn new(connector: Arc<dyn Connect>) -> Self {
        Self { connector, tls: Arc::default() }
    }

    async fn connect(&self, url: &Uri) -> Result<Connection, BoxError> {
        let host = url.host().ok_or("the URL has no host")?;
        let is_secured = url.scheme_str() != Some("http");
        let port = url.port_u16().unwrap_or(if is_secured { 443 } else { 80 });
        let mut io = self.connector.connect(&format!("{host}:{port}")).await?;
        if is_secured {
            let tls = self.tls.get_or_try_init(|| async { tls::connector() }).await?;
            let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned())?;
            io = Box::new(tls.connect(name, io).await?);
        }
        let (sender, driver) = http1::handshake(TokioIo::new(io)).await?;
        Ok(Connection { sender, _driver: AbortOnDropHandle::new(tokio::spawn(driver)) })
    }
}

impl Default for Outbound {
    fn default() -> Self {
        Self::new(Arc::new(TcpConnector))
    }
}

impl fmt::Debug for Outbound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Outbound(..)")
    }
}

struct Connection {
    sender: SendRequest<Full<Bytes>>,
    _driver: AbortOnDropHandle<hyper::Result<()>>,
}

/// A URL, and the connection to it that the last request left open.
pub struct Endpoint<'a> {
    outbound: &'a Outbound,
    url: &'a Uri,
    open: Option<Connection>,
}

impl<'a> Endpoint<'a> {
    /// An endpoint that connects when it is first used.
    pub fn new(outbound: &'a Outbound, url: &'a Uri) -> Self {
        Self { outbound, url, open: None }
    }

    /// Posts a body, which may arrive twice. Errors do not quote the URL: it may hold a token.
    pub async fn post(&mut self, headers: HeaderMap, body: Bytes) -> Result<StatusCode, BoxError> {
        let query = self.url.query().map(|query| format!("?{query}")).unwrap_or_default();
        let mut request = Request::post(format!("{}{query}", self.url.path()))
            .header(header::HOST, self.url.authority().map_or("", |it| it.as_str()))
            .body(Full::new(body))?;
        request.headers_mut().extend(headers);
        let late = |_| format!("no answer within {} s", PATIENCE.as_secs());
        timeout(PATIENCE, Box::pin(self.send(request))).await.map_err(late)?
    }

    async fn send(&mut self, request: Request<Full<Bytes>>) -> Result<StatusCode, BoxError> {
        // The other side may have closed the connection meanwhile.
        if let Some(open) = self.open.take()
            && let Ok(status) = self.exchange(open, request.clone()).await
        {
            return Ok(status);
        }
        let new = self.outbound.connect(self.url).await?;
        Ok(self.exchange(new, request).await?)
    }

    async fn exchange(
        &mut self,
        mut connection: Connection,
        request: Request<Full<Bytes>>,
    ) -> hyper::Result<StatusCode> {
        connection.sender.ready().await?;
        let (head, body) = connection.sender.send_request(request).await?.into_parts();
        let body = timeout(BODY_PATIENCE, Limited::new(body, MOST_ANSWER_BYTES).collect()).await;
        self.open = matches!(body, Ok(Ok(_))).then_some(connection);
        Ok(head.status)
    }
}
