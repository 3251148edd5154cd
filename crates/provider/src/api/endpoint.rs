//! A server's address, and the connections to it.

use super::error::{ApiError, ApiErrorKind, ApiResult};
use crate::{
    ProviderBody,
    http_client::{IDLE_TIMEOUT, tls_config},
    settings::is_safe,
};
use http::Uri;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, timeout};
use tokio_rustls::{
    TlsConnector,
    rustls::{
        self, InvalidMessage, RootCertStore,
        pki_types::{CertificateDer, ServerName, pem::PemObject},
    },
};
use tokio_util::task::AbortOnDropHandle;
use transport::Connect;

/// The timeout for connecting, including the TLS handshake.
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
    fn uri(&self) -> ApiResult<Uri> {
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
            Some(_) => Err(invalid("http:// is allowed only for localhost: use https://")),
            None => Err(invalid("a URL must be like https://HOST:PORT, without a user or a query")),
        }
    }
}

/// An HTTP/1.1 connection. Dropping it closes it, even during a request.
pub(super) struct Connection {
    pub(super) sender: SendRequest<ProviderBody>,
    _driver: AbortOnDropHandle<hyper::Result<()>>,
}

/// A server, with its idle connections.
pub(super) struct Endpoint {
    /// The value of the `Host` header.
    pub(super) host: String,
    /// The URL's path, without a final slash.
    pub(super) base_path: String,
    address: String,
    tls: Option<(TlsConnector, ServerName<'static>)>,
    connector: Arc<dyn Connect>,
    /// The most recently used last. There are never more than there were concurrent requests.
    idle: Mutex<Vec<(Instant, Connection)>>,
}

impl Endpoint {
    pub(super) fn new(config: &EndpointConfig, connector: Arc<dyn Connect>) -> ApiResult<Self> {
        let uri = config.uri()?;
        let (host, uses_tls) = (uri.host().unwrap_or_default(), uri.scheme_str() == Some("https"));
        let default_port = if uses_tls { 443 } else { 80 };
        let port = uri.port_u16().unwrap_or(default_port);
        let address = format!("{host}:{port}");
        Ok(Self {
            host: if port == default_port { host.to_owned() } else { address.clone() },
            base_path: uri.path().trim_end_matches('/').to_owned(),
            address,
            tls: uses_tls.then(|| tls_for(host, config.ca_file.as_deref())).transpose()?,
            connector,
            idle: Mutex::default(),
        })
    }

    /// An idle connection. The server may have closed it.
    pub(super) fn take_idle(&self) -> Option<Connection> {
        let mut idle = self.idle.lock();
        let expired = idle.partition_point(|(since, _)| since.elapsed() > IDLE_TIMEOUT);
        idle.drain(..expired);
        idle.pop().map(|(_, connection)| connection)
    }

    pub(super) fn keep_idle(&self, connection: Connection) {
        self.idle.lock().push((Instant::now(), connection));
    }

    pub(super) async fn connect(&self) -> ApiResult<Connection> {
        let opened = timeout(CONNECT_TIMEOUT, self.open()).await;
        opened.unwrap_or_else(|elapsed| Err(elapsed.into())).map_err(|error| self.explain(&error))
    }

    async fn open(&self) -> io::Result<Connection> {
        let mut io = self.connector.connect(&self.address).await?;
        if let Some((tls, name)) = &self.tls {
            io = Box::new(tls.connect(name.clone(), io).await?);
        }
        let mut builder = http1::Builder::new();
        let handshake = builder.max_headers(MAX_HEADERS).handshake(TokioIo::new(io));
        let (sender, driver) = handshake.await.map_err(io::Error::other)?;
        Ok(Connection { sender, _driver: AbortOnDropHandle::new(tokio::spawn(driver)) })
    }

    fn explain(&self, error: &io::Error) -> ApiError {
        let address = &self.address;
        match error.get_ref().and_then(|cause| cause.downcast_ref()) {
            Some(rustls::Error::InvalidCertificate(why)) => invalid(format!(
                "the certificate of {address} is not trusted ({why}): check the URL and this machine's clock, or \
                 name the file of its certificate authority"
            )),
            Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
                invalid(format!("{address} does not use TLS: correct the port, or use http://"))
            }
            _ => ApiError::new(
                ApiErrorKind::Unreachable,
                format!("cannot connect to {address}: {error}"),
            ),
        }
    }
}

fn tls_for(host: &str, ca_file: Option<&Path>) -> ApiResult<(TlsConnector, ServerName<'static>)> {
    let mut roots = RootCertStore::empty();
    let if_empty = match ca_file {
        Some(path) => {
            let file = path.display();
            let text = std::fs::read(path)
                .map_err(|error| invalid(format!("cannot read {file}: {error}")))?;
            roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&text).flatten());
            format!("{file} has no PEM certificate")
        }
        None => {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            "no certificate authority is known: install ca-certificates or set SSL_CERT_FILE".into()
        }
    };
    if roots.is_empty() {
        return Err(invalid(if_empty));
    }
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
    let name = name.map_err(|_| invalid(format!("{host} is not a valid host name")))?;
    let config = tls_config(roots).map_err(|error| invalid(error.to_string()))?;
    Ok((Arc::new(config).into(), name))
}

fn invalid(message: impl Into<String>) -> ApiError {
    ApiError::new(ApiErrorKind::Invalid, message)
}
