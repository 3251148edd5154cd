//! The HTTP client for a provider.

use crate::{Error, FailureKind, settings::is_safe};
use bytes::Bytes;
use http::{Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Full, Limited, combinators::UnsyncBoxBody};
use hyper::body::Incoming;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::{TokioExecutor, TokioTimer},
};
use std::{io, ops::Range, sync::Arc, time::Duration};
use tokio::time::timeout;
use tokio_rustls::rustls::{self, ClientConfig, RootCertStore, crypto::ring};

/// The timeout for connecting, and for the next bytes of a response.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Providers close idle connections after 20 s.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// Maximum size of a buffered response. A listing of a thousand files is smaller.
const MAX_BUFFERED_BYTES: usize = 8 << 20;

/// The body of a request.
pub type ProviderBody = UnsyncBoxBody<Bytes, io::Error>;

pub(crate) fn body(bytes: impl Into<Bytes>) -> ProviderBody {
    Full::new(bytes.into()).map_err(|never| match never {}).boxed_unsync()
}

/// The streaming body of a file.
pub struct DownloadStream(Incoming);

impl DownloadStream {
    /// Wraps a GET response, which must honor the requested range.
    pub(crate) fn from_response(
        response: Response<Incoming>,
        range: Option<&Range<u64>>,
    ) -> Result<Self, Error> {
        if range.is_some_and(|range| range.start > 0)
            && response.status() != StatusCode::PARTIAL_CONTENT
        {
            return Err(Error::new(FailureKind::Other, "the provider ignores ranges"));
        }
        Ok(Self(response.into_body()))
    }

    /// The next bytes; `None` at the end.
    ///
    /// # Errors
    /// The connection broke or stalled.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        match timeout(STALL_TIMEOUT, self.0.frame())
            .await
            .map_err(|_| Error::transient("the provider stopped sending"))?
        {
            Some(frame) => {
                Ok(Some(frame.map_err(connection_error)?.into_data().unwrap_or_default()))
            }
            None => Ok(None),
        }
    }

    pub(crate) async fn read_to_end(self) -> Result<Bytes, Error> {
        read_body(self.0).await
    }
}

pub(crate) struct ProviderHttp {
    client: Client<HttpsConnector<HttpConnector>, ProviderBody>,
    /// Extracts the provider's error code from a response body.
    code_of: fn(&[u8]) -> Option<String>,
    has_roots: bool,
}

impl ProviderHttp {
    /// Trusts the system's certificate authorities, or those in `SSL_CERT_FILE`.
    pub(crate) fn new(code_of: fn(&[u8]) -> Option<String>) -> Result<Self, Error> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        Self::with_roots(roots, code_of)
    }

    fn with_roots(
        roots: RootCertStore,
        code_of: fn(&[u8]) -> Option<String>,
    ) -> Result<Self, Error> {
        let has_roots = !roots.is_empty();
        let tls = tls_config(roots).map_err(connection_error)?;
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(STALL_TIMEOUT));
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(tcp);
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .build(connector);
        Ok(Self { client, code_of, has_roots })
    }

    /// Sends a request. Any status other than success becomes an error.
    pub(crate) async fn send(
        &self,
        request: http::Result<Request<ProviderBody>>,
    ) -> Result<Response<Incoming>, Error> {
        let request = request.ok().filter(|request| is_safe(request.uri()));
        let invalid = || {
            Error::new(
                FailureKind::Other,
                "cannot build a request: the key, or an address that the provider returned, \
                 is invalid or unsafe",
            )
        };
        let request = request.ok_or_else(invalid)?;
        if !self.has_roots && request.uri().scheme_str() == Some("https") {
            let why = "no certificate authority is known: install ca-certificates or set SSL_CERT_FILE, and restart \
                       the server";
            return Err(Error::new(FailureKind::Account, why));
        }
        let response = self.client.request(request).await;
        let response = response.map_err(|error| {
            certificate_error(&error).unwrap_or_else(|| connection_error(error))
        })?;
        if response.status().is_success() {
            return Ok(response);
        }
        let (status, retry_after) =
            (response.status(), numeric_header(&response, header::RETRY_AFTER).unwrap_or(0));
        let code = (self.code_of)(&read_body(response.into_body()).await.unwrap_or_default());
        Err(Error::from_response(
            status,
            &code.unwrap_or_default(),
            Duration::from_secs(retry_after.min(3600)),
        ))
    }
}

#[expect(deprecated, reason = "ring has no post-quantum key exchange, but builds without cmake")]
pub(crate) fn tls_config(roots: RootCertStore) -> Result<ClientConfig, rustls::Error> {
    let tls = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()));
    Ok(tls
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth())
}

pub(crate) async fn read_body(body: Incoming) -> Result<Bytes, Error> {
    let collected = Limited::new(body, MAX_BUFFERED_BYTES).collect().await;
    Ok(collected
        .map_err(|error| {
            Error::transient(format!("the provider's response was interrupted: {error}"))
        })?
        .to_bytes())
}

pub(crate) fn length(response: &Response<Incoming>) -> Result<u64, Error> {
    numeric_header(response, header::CONTENT_LENGTH).ok_or_else(parse_error)
}

fn numeric_header(response: &Response<Incoming>, name: header::HeaderName) -> Option<u64> {
    response.headers().get(name)?.to_str().ok()?.parse().ok()
}

pub(crate) fn range_header(range: &Range<u64>) -> String {
    format!("bytes={}-{}", range.start, range.end.saturating_sub(1))
}

pub(crate) fn parse_error() -> Error {
    Error::transient("cannot parse the provider's response")
}

/// The error for a certificate that is not trusted, if that is the cause. Retries do not help then.
fn certificate_error(error: &(dyn std::error::Error + 'static)) -> Option<Error> {
    if let Some(rustls::Error::InvalidCertificate(why)) = error.downcast_ref() {
        let why = format!(
            "the provider's certificate is not trusted ({why}): check the endpoint and this machine's clock, or add \
             the certificate authority to the system or to SSL_CERT_FILE, and restart the server"
        );
        return Some(Error::new(FailureKind::Account, why));
    }
    // `source()` of an `io::Error` skips the error that it wraps, so use `get_ref`.
    match error.downcast_ref::<io::Error>() {
        Some(wrapper) => certificate_error(wrapper.get_ref()?),
        None => certificate_error(error.source()?),
    }
}

fn connection_error(error: impl std::error::Error) -> Error {
    let cause = std::iter::successors(error.source(), |error| error.source()).last();
    Error::transient(format!("no response from the provider: {}", cause.unwrap_or(&error)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};
    use tokio::net::TcpListener;

    fn self_signed(name: &str) -> (CertificateDer<'static>, PrivateKeyDer<'static>) {
        let words = format!(
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN={name} -keyout - \
             -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE"
        );
        let output = std::process::Command::new("openssl").args(words.split(' ')).output();
        let pem = output.expect("openssl makes certificates: install it").stdout;
        (PemObject::from_pem_slice(&pem).unwrap(), PemObject::from_pem_slice(&pem).unwrap())
    }

    #[tokio::test]
    #[expect(deprecated, reason = "the same crypto provider as the client's")]
    async fn missing_authorities_and_untrusted_certificates_are_reported_and_not_retried() {
        let (certificate, key) = self_signed("provider");
        let config =
            rustls::ServerConfig::builder_with_provider(Arc::new(ring::default_provider()));
        let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let config = config.with_single_cert(vec![certificate], key).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}/", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
            acceptor.accept(listener.accept().await.unwrap().0).await.map(drop)
        });
        let mut other = RootCertStore::empty();
        other.add(self_signed("other").0).unwrap();
        for (roots, words) in [
            (RootCertStore::empty(), "no certificate authority is known"),
            (other, "certificate is not trusted (UnknownIssuer)"),
        ] {
            let client = ProviderHttp::with_roots(roots, |_| None).unwrap();
            let error = client.send(Request::get(&url).body(body(""))).await.unwrap_err();
            assert!(
                error.kind == FailureKind::Account && error.message.contains(words),
                "{error:?}"
            );
        }
    }
}
